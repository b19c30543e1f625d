/* partial_copies.h - deletes partial copies of large Redis keys that nobody will finish.
 *
 * During a ring change, a large key is copied in pieces from its old server (the source) to its new
 * one (the target). If the source evicts or deletes the key meanwhile, the target is not told, and
 * the partial copy wastes the target's memory. So this module periodically lists the partial copies
 * on each target, and deletes those whose key no longer exists at the source.
 *
 * Threads, ownership: as chore.h.
 * Errors:    none; after a failure the next check tries again.
 */
#ifndef TWINRING_AGENT_MOVE_CHORES_PARTIAL_COPIES_H
#define TWINRING_AGENT_MOVE_CHORES_PARTIAL_COPIES_H

#include "agent/move/chores/chore.h"

struct mover_partial_copies;

struct mover_partial_copies *mover_partial_copies_new(struct mover_job *m);
void mover_partial_copies_free(struct mover_partial_copies *c);
/* Call this on each tick of the job's timer while keys move. The checks continue for as long as the
 * job runs, so there is no result to return. */
void mover_partial_copies_turn(struct mover_partial_copies *c, uint64_t now_us);

#endif
