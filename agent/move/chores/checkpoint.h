/* checkpoint.h - a storage pool's servers that run out of memory free kept copies and records
 * before the move is over. common/proto/redis/redis_checkpoint.h has the steps, and why each is
 * safe. If a target has a limit, the job begins with steps 4 and 5 alone, once: new keys then need
 * no record. No key begins meanwhile. Proxies keep moving keys while the job is paused, so
 * checkpoints continue too.
 *
 * Threads, ownership: as chore.h.
 * Errors:    it ends early when a connection breaks, a request or a snapshot fails, or
 *            `may_checkpoint` ends. The keys then continue. It waits for replicas without a time
 *            limit.
 */
#ifndef TWINRING_AGENT_MOVE_CHORES_CHECKPOINT_H
#define TWINRING_AGENT_MOVE_CHORES_CHECKPOINT_H

#include "agent/move/chores/copying.h"
#include "agent/move/chores/saving.h"

struct mover_checkpoint;

struct mover_checkpoint *mover_checkpoint_new(struct mover_job *m, struct mover_saving *saving,
					      struct mover_copying *copying);
void mover_checkpoint_free(struct mover_checkpoint *c);
/* In each turn beside the pipeline: check the servers' memory, or continue with the checkpoint. */
void mover_checkpoint_turn(struct mover_checkpoint *c, uint64_t now_us);
/* May a key begin to move? If so, it counts against the memory of both servers until the next
 * check.
 */
bool mover_checkpoint_admits(struct mover_checkpoint *c, const struct mover_node *source,
			     const struct mover_node *target, size_t name_bytes);
/* Between two turns: send the next requests to the servers that have time. */
void mover_checkpoint_more(struct mover_checkpoint *c);
/* A server may have restarted. */
void mover_checkpoint_on_down(struct mover_checkpoint *c);
bool mover_checkpoint_runs(const struct mover_checkpoint *c);

#endif
