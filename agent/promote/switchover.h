/* switchover.h - the rules of a planned promotion, which loses no write.
 *
 * The primary pauses its writes until the target has its offset. Then the coordinator cuts the
 * primary and the followers, and records the target as the primary. If a new coordinator finds the
 * recorded primary cut, it makes that instance a master again, and starts over.
 *
 * A switchover begins at an operator's request. It also begins when the primary cannot write to its
 * disk, is outside `primary_racks`, or has an address that is no longer in the ring.
 *
 * Threads, ownership, terms: as server_case.h.
 * Errors:    the primary continues, and the request is refused with the reason.
 */
#ifndef TWINRING_AGENT_PROMOTE_SWITCHOVER_H
#define TWINRING_AGENT_PROMOTE_SWITCHOVER_H

#include "agent/promote/server_case.h"

/* Call it when the primary is active, and healthy_primary_next() has no step. False: no switchover
 * begins now. */
bool switchover_begin(struct server_case *c, struct step *out);
/* Call it while a switchover is under way and the primary answers. False: wait. */
bool switchover_next(struct server_case *c, struct step *out);

#endif
