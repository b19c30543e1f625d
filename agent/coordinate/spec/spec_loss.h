/* spec_loss.h - notices that a pool's spec was deleted from the tree by hand, and writes that to
 * the decision log.
 *
 * `twinringctl pool remove` also deletes the spec, and then writes a tombstone (removed/POOL). So a
 * spec counts as deleted by hand only if no tombstone follows within a second.
 *
 * Threads:   the agent's loop.
 * Ownership: the module keeps its state in the pool's `spec_loss`.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_COORDINATE_SPEC_SPEC_LOSS_H
#define TWINRING_AGENT_COORDINATE_SPEC_SPEC_LOSS_H

#include "agent/coordinate/pool/managed_pool.h"

/* Call it in each pass of the coordinator over the pool, with the pool's nodes `spec` and
 * `state`. */
void spec_loss_check(struct managed_pool *mp, const struct mirror_node *spec,
		     const struct mirror_node *state);

#endif
