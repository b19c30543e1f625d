/* heal_board.h - the board: shared memory in which the first worker publishes what its polls have
 * found about each server. healer.h defines the terms.
 *
 * Threads:   any. The first worker writes the facts, and the others copy them at each tick.
 * Ownership: the process has one board; a zeroed board is empty. An entry and a list are reference
 *            counted.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_BOARD_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_BOARD_H

#include "proxy/routes/heal/key_table.h"

enum { HEAL_TEXT_MAX = 72 };

/* The keys for which a server has hints or reports, each with its heal_bits(). Immutable. */
struct heal_list {
	uint32_t refs; /* atomic */
	struct key_table keys;
};

struct heal_facts {
	char run_id[HEAL_TEXT_MAX];
	/* The server's mark (the field `restart` in redis_heal.h), or "". */
	char mark[HEAL_TEXT_MAX];
	uint64_t polled_us; /* when the last completed poll was sent; 0: none yet */
	/* Requests from before this time may have reached the server before its restart. */
	uint64_t run_us;
	uint64_t back_us; /* when the first poll after its last outage was answered */
	bool is_away, refuses_polls;
	/* The server has the mark for filling, or is about to get it. */
	bool is_filling;
	/* The racks for which it has hints, reports and flags. */
	uint32_t hinted, reported, flagged;
	/* heal_bits() that apply to every key, even one that is not in `list`. */
	uint64_t of_all_keys;
	struct heal_list *list; /* one reference; or NULL */
};

/* The mark that the next poll will set on a server. If several are wanted, the highest value wins.
 * heal_poll.lua explains the names. */
enum heal_wanted_mark { WANT_NONE, WANT_EMPTY, WANT_COMPARE, WANT_FILL, WANT_RANGE };

struct heal_entry {
	struct heal_entry *next;
	uint64_t id;
	uint32_t refs;
	uint32_t serial;    /* atomic; incremented whenever `facts` is written */
	bool wants_compare; /* atomic; any worker sets it, and the first worker clears it */
	/* Atomic: the racks for which workers have stored hints on this server. Any worker adds
	 * racks, and the first worker clears them. */
	uint32_t named;
	struct heal_facts facts;
};

struct heal_board {
	struct heal_entry *entries;
	uint32_t alarms; /* atomic; each increment makes the first worker poll all servers */
	/* Atomic: the node's own server is being filled, or repaired after a start. */
	bool store_is_behind;
};

struct heal_entry *board_enter(struct heal_board *board, uint64_t id);
void board_leave(struct heal_board *board, struct heal_entry *entry);
void board_write(struct heal_entry *entry, const struct heal_facts *facts);
/* Copy the entry's facts to `*facts` and update `*serial`, unless `*serial` is up to date. */
void board_read(struct heal_entry *entry, uint32_t *serial, struct heal_facts *facts);

static inline void board_alarm(struct heal_board *board)
{
	__atomic_add_fetch(&board->alarms, 1, __ATOMIC_RELAXED);
}

/* Takes ownership of `list`, which may be NULL. */
void heal_facts_set_list(struct heal_facts *facts, struct heal_list *list);

#endif
