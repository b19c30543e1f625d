/* mark_check.h - a new connection to a Redis begins with the job's mark.
 *
 * Threads:   the loop's.
 * Ownership: the chore has no state.
 * Errors:    the job fails if the mark is gone.
 */
#ifndef TWINRING_AGENT_MOVE_CHORES_MARK_CHECK_H
#define TWINRING_AGENT_MOVE_CHORES_MARK_CHECK_H

#include "agent/move/chores/chore.h"

/* A scrub deletes what the server has under the marks of this transition. A store's move asks
 * whether its source still has the mark. */
void mover_mark_check(struct mover_node *n);

#endif
