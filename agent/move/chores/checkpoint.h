/* checkpoint.h - frees memory on a storage pool's servers before the move is over, by deleting kept
 * copies and records (see chore.h).
 *
 * common/proto/redis/redis_checkpoint.h has the steps, and why each is safe. No key begins to move
 * during a checkpoint. If a target has a maxmemory, the job begins with a short checkpoint of only
 * steps 4 and 5. After that, keys that clients create need no record. Checkpoints also run while
 * the job is paused, because proxies keep moving keys.
 *
 * Threads, ownership: as chore.h.
 * Errors:    a checkpoint is aborted when a connection breaks, a request or a snapshot fails, or
 *            `may_checkpoint` becomes false. Keys then continue to move. A checkpoint waits for
 *            replicas without a time limit.
 */
#ifndef TWINRING_AGENT_MOVE_CHORES_CHECKPOINT_H
#define TWINRING_AGENT_MOVE_CHORES_CHECKPOINT_H

#include "agent/move/chores/copying.h"
#include "agent/move/chores/saving.h"

struct mover_checkpoint;

struct mover_checkpoint *mover_checkpoint_new(struct mover_job *m, struct mover_saving *saving,
					      struct mover_copying *copying);
void mover_checkpoint_free(struct mover_checkpoint *c);
/* Call it in each turn while keys move. It checks the servers' memory, or continues the
 * checkpoint. */
void mover_checkpoint_turn(struct mover_checkpoint *c, uint64_t now_us);
/* May a key begin to move? If so, it counts against the memory of both servers until the next
 * check.
 */
bool mover_checkpoint_admits(struct mover_checkpoint *c, const struct mover_node *source,
			     const struct mover_node *target, size_t name_bytes);
/* Call it between two turns. It sends the next requests, where the pace allows. */
void mover_checkpoint_more(struct mover_checkpoint *c);
/* Call it when a connection breaks. It aborts the checkpoint, because the server may have
 * restarted. */
void mover_checkpoint_on_down(struct mover_checkpoint *c);
bool mover_checkpoint_runs(const struct mover_checkpoint *c);

#endif
