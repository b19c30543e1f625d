/* mover_strays.h - deletes old copies at a Redis cache after its transition.
 *
 * Threads:   the loop's.
 * Ownership: the job owns all state (mover_impl.h).
 * Errors:    reported through mover_outcome.h.
 */
#ifndef TWINRING_AGENT_MOVE_MOVER_STRAYS_H
#define TWINRING_AGENT_MOVE_MOVER_STRAYS_H

#include "agent/move/mover_impl.h"

/* Redis: delete the key at the server that was listed. */
void mover_stray_unlink(struct mover_key *k);

#endif
