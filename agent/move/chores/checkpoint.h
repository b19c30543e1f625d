/* checkpoint.h - frees memory on a storage pool's servers while keys are still moving. The "mover"
 * is the part of the coordinator that moves keys, and a "job" is one run of the mover.
 *
 * A key moves from a source server to a target. Each move leaves data behind on both servers. The
 * source keeps a backup of the key, the "kept copy", in case the target crashes. The target stores
 * a "record" of the key's arrival, so that a delayed transfer cannot overwrite a newer value. A
 * checkpoint makes the servers replicate and save their data, and then deletes the kept copies and
 * the records.
 *
 * During a checkpoint, the job does not start moving any more keys. Checkpoints run even while the
 * job is paused, because proxies still move the keys that clients ask for.
 * common/proto/redis/redis_checkpoint.h explains why each step is safe.
 *
 * The target can also need a record for a key that a client creates there. Suppose that a key of
 * the same name was deleted at the source, after the source's last snapshot. If the source
 * restarts, it loads the deleted key again. Without a record, that stale value would then move to
 * the target. So new keys get records until the source has saved a snapshot during the move.
 *
 * These extra records take memory too. So if a target has a maxmemory, the job begins with a short
 * checkpoint that deletes nothing. Each source only replicates and saves its data. It then stores a
 * flag to show that it has saved.
 *
 * Threads, ownership: as chore.h.
 * Errors:    a checkpoint fails if a connection breaks, if a request or a snapshot fails, or if the
 *            job's limits.may_checkpoint becomes false. Keys then continue to move. A checkpoint
 *            waits for replicas without a time limit.
 */
#ifndef TWINRING_AGENT_MOVE_CHORES_CHECKPOINT_H
#define TWINRING_AGENT_MOVE_CHORES_CHECKPOINT_H

#include "agent/move/chores/replicating.h"
#include "agent/move/chores/saving.h"

struct mover_checkpoint;

struct mover_checkpoint *mover_checkpoint_new(struct mover_job *m, struct mover_saving *saving,
					      struct mover_replicating *replicating);
void mover_checkpoint_free(struct mover_checkpoint *c);
/* Call this on each tick of the job while keys move. The call checks the servers' memory, and
 * begins or continues a checkpoint. */
void mover_checkpoint_turn(struct mover_checkpoint *c, uint64_t now_us);
/* True if a key may begin to move now. If so, the key is added to the estimated memory use of both
 * servers. That estimate applies until the next INFO gives the real figure.
 */
bool mover_checkpoint_admits(struct mover_checkpoint *c, const struct mover_node *source,
			     const struct mover_node *target, size_t name_bytes);
/* Call this between the job's ticks. It sends the next requests, as far as the rate limits
 * allow. */
void mover_checkpoint_more(struct mover_checkpoint *c);
/* Call this when a connection breaks. A running checkpoint then fails, because the server may have
 * restarted. */
void mover_checkpoint_on_down(struct mover_checkpoint *c);
bool mover_checkpoint_runs(const struct mover_checkpoint *c);

#endif
