/* leftovers.h - deletes what finished transitions have left at one Redis server.
 *
 * The keys that a transition creates have its epoch in their names, so no scan is needed to find
 * them. The server is scanned only if one of these keys says that kept copies of moved keys are
 * left. The work is throttled like a mover on a server with clients (pace.h).
 *
 * Begin only when no server of the pool has a transition's mark any more: see redis_import.h.
 *
 * Threads:   the loop's; nothing blocks.
 * Ownership: the caller embeds the struct and owns the connection.
 * Errors:    on_step gets the server's refusal. When the connection breaks, no call follows.
 */
#ifndef TWINRING_AGENT_MOVE_MARKS_LEFTOVERS_H
#define TWINRING_AGENT_MOVE_MARKS_LEFTOVERS_H

#include "common/client/server_conn.h"

enum leftovers_step { LEFTOVERS_MORE, LEFTOVERS_GONE, LEFTOVERS_REFUSED };

/* Called for each answer of the server, which is borrowed. */
typedef void (*leftovers_fn)(void *ctx, enum leftovers_step step, struct slice answer);

struct leftovers {
	struct server_conn *conn;
	struct io_timer pause;
	uint64_t epoch, cursor; /* of the next step */
	uint64_t end_epoch;	/* the search ends before this epoch */
	uint64_t asked_us;
	leftovers_fn on_step;
	void *ctx;
};

void leftovers_init(struct leftovers *l, struct io_loop *loop, struct server_conn *conn,
		    leftovers_fn on_step, void *ctx);
/* Begin, or begin again, with the transitions up to `epoch`. The connection must be up. */
void leftovers_delete(struct leftovers *l, uint64_t epoch);
/* Call it when the connection breaks, and before the connection is freed. */
void leftovers_stop(struct leftovers *l);

#endif
