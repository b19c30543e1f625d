/* split_copy.h - makes the target's instances replicas of the source, or empty again.
 *
 * Threads, ownership, errors: as split.h.
 */
#ifndef TWINRING_AGENT_COORDINATE_SPLIT_SPLIT_COPY_H
#define TWINRING_AGENT_COORDINATE_SPLIT_SPLIT_COPY_H

#include "agent/coordinate/split/split.h"

/* Check the instances of the plan, and then write the node. */
void split_copy_begin(struct split *s);
/* True if the instances are in sync, and no client uses the database without a proxy. */
bool split_copy_run(struct split *s);
/* Empty the instances that no pool uses, and then delete the node. */
void split_copy_undo(struct split *s);

#endif
