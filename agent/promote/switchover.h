/* switchover.h - the rules of a planned promotion, which loses no write.
 *
 * The primary pauses its writes until the target has its offset. Then the coordinator cuts the
 * primary and the followers, and records the target. A successor that finds the recorded primary
 * cut makes it a master again, and starts over.
 *
 * It begins at an operator's request, and when the primary cannot write to its disk, is outside
 * `primary_racks`, or has an address that is no longer in the ring.
 *
 * Threads, ownership: as server_case.h.
 * Errors:    the primary continues, and the request is refused with the reason.
 */
#ifndef TWINRING_AGENT_PROMOTE_SWITCHOVER_H
#define TWINRING_AGENT_PROMOTE_SWITCHOVER_H

#include "agent/promote/server_case.h"

/* The primary is active, and healthy_primary_next() has no step. False: no switchover begins
 * now. */
bool switchover_begin(struct server_case *c, struct step *out);
/* A switchover is under way, and the primary answers. False: wait. */
bool switchover_next(struct server_case *c, struct step *out);

#endif
