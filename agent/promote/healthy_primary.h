/* healthy_primary.h - decides what the coordinator does while a Redis primary is healthy. These
 * rules maintain the primary's ACL users, and two keys that proxies read: the label and the "number
 * of copies". They also run the rules of leaving.h, joining.h and counting.h.
 *
 * The number of copies is a key on the primary that proxies read. It is 2 if a write must wait for
 * a replica, and 1 if not.
 *
 * This module and the three that it calls maintain one invariant: each acknowledged write is on at
 * least one follower that is not held. The invariant is suspended while the record says `alone`.
 *
 * To keep the invariant, the coordinator sets `alone` in the record before it lowers the number of
 * copies to 1. On the way back, the coordinator first raises the number to 2. Then it waits until a
 * follower has all writes that were made while the number was 1. Only then does it clear `alone`.
 *
 * Threads, ownership, errors: as server_case.h.
 */
#ifndef TWINRING_AGENT_PROMOTE_HEALTHY_PRIMARY_H
#define TWINRING_AGENT_PROMOTE_HEALTHY_PRIMARY_H

#include "agent/promote/server_case.h"

/* Put the next step in *out. Returns false if there is nothing to do now. The recorded primary must
 * answer, and must not be busy with a batch. */
bool healthy_primary_next(struct server_case *c, struct step *out);
/* True if the recorded primary is a master, and its label has the same term as the record. */
bool healthy_primary_is_active(const struct server_case *c);

#endif
