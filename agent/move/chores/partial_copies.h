/* partial_copies.h - deletes partial copies of Redis keys that nobody will finish.
 *
 * A large key is copied in pieces, and an unfinished copy takes memory that other keys may need.
 * Its key may have gone without the target's knowledge: the source has evicted it, or somebody has
 * deleted it there. So the mover lists the partial copies of each server now and then, and asks the
 * sources whether they still have the keys.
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
/* Call it in each turn while keys move. This chore is never done. */
void mover_partial_copies_turn(struct mover_partial_copies *c, uint64_t now_us);

#endif
