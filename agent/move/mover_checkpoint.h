/* mover_checkpoint.h - a store's servers that run out of memory free kept copies and records before
 * the move is over. common/proto/redis/redis_checkpoint.h says why that is safe.
 *
 * The job begins no key during a checkpoint. Proxies go on: their records wait for the next one.
 * They also add records while the job is paused, so checkpoints go on then.
 *
 * Threads:   the loop's.
 * Ownership: the job owns all state (mover_impl.h).
 * Errors:    a checkpoint ends early if a connection breaks or a server cannot save. The keys then
 *            go on, and the next checkpoint comes some seconds later.
 */
#ifndef TWINRING_AGENT_MOVE_MOVER_CHECKPOINT_H
#define TWINRING_AGENT_MOVE_MOVER_CHECKPOINT_H

#include "agent/move/mover_impl.h"

/* In each turn of STAGE_KEYS: look at the servers' memory, or go on with the checkpoint. */
void mover_checkpoint_turn(struct mover *m, uint64_t now_us);
/* May a key begin to move? If so, it counts against the memory of both servers until the next look.
 */
bool mover_checkpoint_admits(struct mover_node *src, struct mover_node *dst, size_t name_bytes);
/* Between two turns: send the next request of this server, if it has time. */
void mover_checkpoint_more(struct mover_node *n);
void mover_checkpoint_fini(struct mover_node *n);

static inline bool mover_checkpoint_runs(const struct mover *m)
{
	return m->checkpoint.step != STEP_NO_CHECKPOINT;
}

#endif
