/* mover_left.h - how many keys a job has left.
 *
 * Threads:   the loop's.
 * Ownership: the job owns all state (mover_impl.h).
 * Errors:    reported through mover_outcome.h.
 */
#ifndef TWINRING_AGENT_MOVE_MOVER_LEFT_H
#define TWINRING_AGENT_MOVE_MOVER_LEFT_H

#include "agent/move/mover_impl.h"

/* Update n->left: how many moving keys of this server are not moved. */
void mover_node_estimate(struct mover_node *n);

#endif
