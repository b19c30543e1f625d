/* mover_redis_save.h - Redis targets save the moved keys to disk, and then the sources delete
 * their copies, and show that no moving key has stayed.
 *
 * Threads:   the loop's.
 * Ownership: the job owns all state (mover_impl.h).
 * Errors:    reported through mover_outcome.h.
 */
#ifndef TWINRING_AGENT_MOVE_MOVER_REDIS_SAVE_H
#define TWINRING_AGENT_MOVE_MOVER_REDIS_SAVE_H

#include "agent/move/mover_impl.h"

/* If another process of this target has taken the mark, the keys that it got may be lost, and the
 * job fails. A mark of an earlier release names no process: then the present one is noted. */
void mover_save_check_run(struct mover_node *n);
/* In a checkpoint: each server goes on from its `save`. True: all have saved. */
bool mover_save_all(struct mover *m, uint64_t now_us);
/* STAGE_SAVE and STAGE_DROP; true: both are done. */
bool mover_save_turn(struct mover *m, uint64_t now_us);
/* Between two turns: go on deleting copies, if this server is at that step and has time. */
void mover_save_drop_more(struct mover_node *n);

#endif
