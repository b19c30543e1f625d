/* mover_half_copies.h - deletes half copies of Redis keys that nobody will finish.
 *
 * A half copy takes room that other keys may need. Its key may have gone without a word to the
 * target: the source has evicted it, or somebody has deleted it there. So the mover lists the half
 * copies of each server now and then, and asks the sources whether they still have the keys.
 *
 * Threads:   the loop's.
 * Ownership: the job owns all state (mover_impl.h).
 * Errors:    none; after a failure the next look tries again.
 */
#ifndef TWINRING_AGENT_MOVE_MOVER_HALF_COPIES_H
#define TWINRING_AGENT_MOVE_MOVER_HALF_COPIES_H

#include "agent/move/mover_impl.h"

/* Call it in each turn of a job that works on keys. */
void mover_half_copies_turn(struct mover_node *n, uint64_t now_us);
void mover_half_copies_free(struct mover_node *n);

#endif
