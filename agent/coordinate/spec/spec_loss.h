/* spec_loss.h - put into the decision log that a pool's spec was deleted by hand.
 *
 * `twinringctl pool remove` also deletes the spec, and then writes a tombstone (removed/POOL). So a
 * spec counts as lost only if no tombstone follows within a second.
 *
 * Threads:   the loop's.
 * Ownership: it keeps its notes in the pool's `spec_loss`.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_COORDINATE_SPEC_SPEC_LOSS_H
#define TWINRING_AGENT_COORDINATE_SPEC_SPEC_LOSS_H

#include "agent/coordinate/pool/managed_pool.h"

/* Call it in each pass over the pool, with its nodes `spec` and `state`. */
void spec_loss_note(struct managed_pool *mp, const struct mirror_node *spec,
		    const struct mirror_node *state);

#endif
