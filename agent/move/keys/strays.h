/* strays.h - deletes old copies at a Redis cache after its transition.
 *
 * Threads:   the loop's.
 * Ownership: the pipeline owns all state (pipeline_state.h).
 * Errors:    reported through servers/outcome.h.
 */
#ifndef TWINRING_AGENT_MOVE_KEYS_STRAYS_H
#define TWINRING_AGENT_MOVE_KEYS_STRAYS_H

#include "agent/move/keys/pipeline_state.h"

/* Redis: delete the key at the server that was listed. */
void mover_stray_unlink(struct mover_key *k);

#endif
