/* switchover.h - the rules of a planned promotion, which loses no write.
 *
 * The target is the follower that is to become the primary. The primary pauses its writes until the
 * target has reached the same replication offset. Then the coordinator detaches the primary and the
 * followers, and writes the target into the record as the new primary. Suppose that the coordinator
 * fails between the detaching and that write. The next coordinator then finds that the recorded
 * primary is detached, makes that instance a master again, and starts over.
 *
 * A planned promotion, or "switchover", begins at an operator's request. It also begins if the
 * primary:
 * - cannot write to its disk,
 * - is not in one of the preferred racks (the option `primary_racks`), or
 * - has an address that is no longer in the ring.
 *
 * Threads, ownership: as server_case.h.
 * Errors:    the old primary stays, and the operator's request is refused with the reason.
 */
#ifndef TWINRING_AGENT_PROMOTE_SWITCHOVER_H
#define TWINRING_AGENT_PROMOTE_SWITCHOVER_H

#include "agent/promote/server_case.h"

/* Begin a switchover if one is due, and put its first step in *out. Returns false if no switchover
 * begins now. Call it when the primary is healthy, and healthy_primary_next() has no step. */
bool switchover_begin(struct server_case *c, struct step *out);
/* Put the next step in *out. Returns false if the rules must wait. Call it while a switchover is
 * under way and the primary answers. */
bool switchover_next(struct server_case *c, struct step *out);

#endif
