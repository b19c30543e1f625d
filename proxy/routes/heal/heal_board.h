/* heal_board.h - the board: memory that all workers share. Only the first worker polls the servers
 * of racks, and it publishes the results on the board. The results for one server are that server's
 * "facts".
 *
 * Threads:   any. The first worker writes the facts, and the others copy them four times a second.
 * Ownership: the process has one board; a zeroed board is empty. struct heal_entry and struct
 *            heal_list are reference counted.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_BOARD_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_BOARD_H

#include "proxy/routes/heal/key_table.h"

enum { HEAL_TEXT_MAX = 72 };

/* The keys for which a server holds hints or reports. Each key maps to two sets of racks, packed
 * into one number by heal_bits() (healer.h): the racks that have missed a write of the key, and the
 * racks whose value may differ. A list never changes once it is published. */
struct heal_list {
	uint32_t refs; /* atomic */
	struct key_table keys;
};

struct heal_facts {
	char run_id[HEAL_TEXT_MAX];
	/* The server's mark, or "" if it has none. redis_heal.h describes the format. */
	char mark[HEAL_TEXT_MAX];
	uint64_t polled_us; /* when the last completed poll was sent; 0: none yet */
	/* When the server last restarted, as far as we can tell. A request that began before this
	 * time may have gone to the previous server process. */
	uint64_t run_us;
	uint64_t back_us; /* when the first poll after its last outage was answered */
	/* `is_away`: the server is unreachable. `refuses_polls`: it answers polls with an error. */
	bool is_away, refuses_polls;
	/* The server is marked for filling, or the next poll will mark it. */
	bool is_filling;
	/* Three sets of racks. The server holds hints about the racks in `hinted`, reports about
	 * those in `reported`, and flags about those in `flagged`. */
	uint32_t hinted, reported, flagged;
	/* Two sets of racks, packed as in struct heal_list, that apply to all keys of the server.
	 * They are used when the affected keys are not known: the server has a flag, or has more
	 * hints than `list` can hold. */
	uint64_t of_all_keys;
	struct heal_list *list; /* one reference; or NULL */
};

/* The mark that the next poll will set on a server. If several are wanted, the highest value wins.
 * - WANT_EMPTY: fill the server, but only if it has no keys.
 * - WANT_COMPARE: compare it.
 * - WANT_FILL: fill it.
 * - WANT_RANGE: it now owns more keys than before, so fill it, and then compare it. */
enum heal_wanted_mark { WANT_NONE, WANT_EMPTY, WANT_COMPARE, WANT_FILL, WANT_RANGE };

struct heal_entry {
	struct heal_entry *next;
	uint64_t id;
	uint32_t refs;
	uint32_t serial; /* atomic; incremented whenever `facts` is written */
	/* Atomic. Any worker may set this field to request a comparison of the server. The first
	 * worker clears it. */
	bool wants_compare;
	/* Atomic; a set of racks. When a worker stores a hint on this server, the worker adds the
	 * rack that the hint is about. The first worker clears the set at each poll. */
	uint32_t named;
	struct heal_facts facts;
};

struct heal_board {
	struct heal_entry *entries;
	uint32_t alarms; /* atomic; each increment makes the first worker poll all servers */
	/* Atomic. Used only by a proxy that runs as Dynomite, in front of its own server. True
	 * while that server is being filled or repaired after a start. The proxy then reports that
	 * it is not ready. */
	bool store_is_behind;
};

/* Find or create the entry with this id. The caller gets a reference, which board_leave()
 * releases. */
struct heal_entry *board_enter(struct heal_board *board, uint64_t id);
void board_leave(struct heal_board *board, struct heal_entry *entry);
void board_write(struct heal_entry *entry, const struct heal_facts *facts);
/* Copy the entry's facts to `*facts`, if they have changed since the caller's last call. `*serial`
 * remembers which version the caller has. */
void board_read(struct heal_entry *entry, uint32_t *serial, struct heal_facts *facts);

static inline void board_alarm(struct heal_board *board)
{
	__atomic_add_fetch(&board->alarms, 1, __ATOMIC_RELAXED);
}

/* Takes ownership of `list`, which may be NULL. */
void heal_facts_set_list(struct heal_facts *facts, struct heal_list *list);

#endif
