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
/* When the next SCAN may go by the server's pace. The last one was due at `last_us`, and counts as
 * so many moved keys. */
uint64_t mover_next_at(const struct mover_node *n, uint64_t last_us, double keys);
/* The job fails: the server was restarted, or another transition has begun. */
void mover_mark_gone(struct mover_node *n);
/* In each turn after the last key of a cache has moved. True: the targets refuse all dumps that are
 * on their way, or the job needs no such step. */
bool mover_redis_refuse_dumps(struct mover *m);

#endif
