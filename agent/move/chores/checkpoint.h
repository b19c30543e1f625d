/* checkpoint.h - a store's servers that run out of memory free kept copies and records before
 * the move is over. common/proto/redis/redis_checkpoint.h says why that is safe.
 *
 * The job begins no key during a checkpoint. Proxies go on: their records wait for the next one.
 * They also add records while the job is paused, so checkpoints go on then.
 *
 * Threads, ownership: as chore.h.
 * Errors:    a checkpoint ends early if a connection breaks or a server cannot save. The keys then
 *            go on, and the next checkpoint comes some seconds later.
 */
#ifndef TWINRING_AGENT_MOVE_CHORES_CHECKPOINT_H
#define TWINRING_AGENT_MOVE_CHORES_CHECKPOINT_H

#include "agent/move/chores/copying.h"
#include "agent/move/chores/saving.h"

struct mover_checkpoint;

struct mover_checkpoint *mover_checkpoint_new(struct mover_job *m, struct mover_saving *saving,
					      struct mover_copying *copying);
void mover_checkpoint_free(struct mover_checkpoint *c);
/* In each turn beside the pipeline: look at the servers' memory, or go on with the checkpoint. */
void mover_checkpoint_turn(struct mover_checkpoint *c, uint64_t now_us);
/* May a key begin to move? If so, it counts against the memory of both servers until the next look.
 */
bool mover_checkpoint_admits(struct mover_checkpoint *c, const struct mover_node *source,
			     const struct mover_node *target, size_t name_bytes);
/* Between two turns: send the next requests to the servers that have time. */
void mover_checkpoint_more(struct mover_checkpoint *c);
/* A server may have restarted. */
void mover_checkpoint_on_down(struct mover_checkpoint *c);
bool mover_checkpoint_runs(const struct mover_checkpoint *c);

#endif
