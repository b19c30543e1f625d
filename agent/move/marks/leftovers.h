/* leftovers.h - deletes the helper keys that finished transitions have left on one Redis server.
 *
 * A transition keeps its bookkeeping in helper keys. Their names contain the transition's number,
 * its "epoch", so they can be found without a scan. A transition can also leave backup copies of
 * moved keys. Finding the copies does take a scan, which runs only if a helper key says that copies
 * are left. This module pauses between requests, so that it takes only a share of the server's time
 * (pace.h).
 *
 * Begin only after the transition's mark has been deleted from all servers of the pool. The mark is
 * the key that allows keys to move. While the mark exists, a delayed transfer of a key could still
 * arrive, and the server needs the helper keys to refuse that transfer (redis_import.h).
 *
 * Threads:   the event loop's thread; nothing blocks.
 * Ownership: the caller embeds the struct and owns the connection.
 * Errors:    if the server refuses a request, `on_step` gets LEFTOVERS_REFUSED. If the connection
 *            breaks, `on_step` is not called.
 */
#ifndef TWINRING_AGENT_MOVE_MARKS_LEFTOVERS_H
#define TWINRING_AGENT_MOVE_MARKS_LEFTOVERS_H

#include "common/client/server_conn.h"

enum leftovers_step { LEFTOVERS_MORE, LEFTOVERS_GONE, LEFTOVERS_REFUSED };

/* Called for each reply of the server. `answer` is valid only during the call. */
typedef void (*leftovers_fn)(void *ctx, enum leftovers_step step, struct slice answer);

struct leftovers {
	struct server_conn *conn;
	struct io_timer pause;
	uint64_t epoch, cursor; /* where the next request continues */
	uint64_t end_epoch; /* the search goes down through the epochs, and stops before this one */
	uint64_t asked_us;
	leftovers_fn on_step;
	void *ctx;
};

void leftovers_init(struct leftovers *l, struct io_loop *loop, struct server_conn *conn,
		    leftovers_fn on_step, void *ctx);
/* Begin, or begin again, to delete the helper keys of `epoch` and earlier epochs. The connection
 * must be up. */
void leftovers_delete(struct leftovers *l, uint64_t epoch);
/* Call it when the connection breaks, and before the connection is freed. */
void leftovers_stop(struct leftovers *l);

#endif
