/* mover_redis.h - lists, moves and deletes the keys of a Redis server.
 *
 * Threads:   the loop's.
 * Ownership: the job owns all state (mover_impl.h).
 * Errors:    reported through mover_outcome.h.
 */
#ifndef TWINRING_AGENT_MOVE_MOVER_REDIS_H
#define TWINRING_AGENT_MOVE_MOVER_REDIS_H

#include "agent/move/mover_impl.h"

extern const struct mover_ops mover_redis_ops;

struct redis_import mover_import(const struct mover *m);
/* An answer without its line end, and not too long for a message. */
struct slice mover_text(struct slice answer);
/* The job fails: the server was restarted, or another transition has begun. */
void mover_mark_gone(struct mover_node *n);

#endif
