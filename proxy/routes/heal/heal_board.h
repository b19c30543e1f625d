/* heal_board.h - shares the first worker's poll results for each server with all workers.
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

/* The keys of a server's hints and reports, with the bits of heal_bits(). It never changes. */
struct heal_list {
	uint32_t refs; /* atomic */
	struct key_table keys;
};

struct heal_facts {
	char run_id[HEAL_TEXT_MAX];
	char mark[HEAL_TEXT_MAX]; /* the field `restart` of redis_heal.h, or "" */
	uint64_t polled_us;	  /* when the last completed poll was sent; 0: none yet */
	uint64_t run_us;	  /* requests older than this may have reached an earlier process */
	uint64_t back_us;	  /* when the first poll after its last outage was answered */
	bool is_away, refuses_polls;
	bool is_filling;		    /* it has the mark for filling, or will get it */
	uint32_t hinted, reported, flagged; /* the racks that its hints, reports and flags name */
	uint64_t of_all_keys;		    /* heal_bits() that hold for keys beyond the list */
	struct heal_list *list;		    /* one reference; or NULL */
};

/* The mark that the next poll will set. The higher value wins. The names are those of
 * heal_poll.lua. */
enum heal_wanted_mark { WANT_NONE, WANT_EMPTY, WANT_COMPARE, WANT_FILL, WANT_RANGE };

struct heal_entry {
	struct heal_entry *next;
	uint64_t id;
	uint32_t refs;
	uint32_t serial;    /* atomic; it changes with the facts */
	bool wants_compare; /* atomic; any worker sets it, and the first worker clears it */
	uint32_t named;	    /* atomic, used likewise: the racks named by hints stored there */
	struct heal_facts facts;
};

struct heal_board {
	struct heal_entry *entries;
	uint32_t alarms; /* atomic; each increment makes the first worker poll all servers */
	/* atomic; the local server is being filled, or repaired after a start. */
	bool store_is_behind;
};

struct heal_entry *board_enter(struct heal_board *board, uint64_t id);
void board_leave(struct heal_board *board, struct heal_entry *entry);
void board_write(struct heal_entry *entry, const struct heal_facts *facts);
/* Replace `*facts`, unless `*serial` is still that of the entry. */
void board_read(struct heal_entry *entry, uint32_t *serial, struct heal_facts *facts);

static inline void board_alarm(struct heal_board *board)
{
	__atomic_add_fetch(&board->alarms, 1, __ATOMIC_RELAXED);
}

/* Takes ownership of `list`, which may be NULL. */
void heal_facts_set_list(struct heal_facts *facts, struct heal_list *list);

#endif
