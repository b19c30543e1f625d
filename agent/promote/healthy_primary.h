/* healthy_primary.h - decides what the coordinator does while a Redis primary is healthy. These
 * rules maintain the primary's ACL users, and two keys that proxies read: the label and the "number
 * of copies". They also run the rules of leaving.h, joining.h and counting.h.
 *
 * Terms:
 * - An instance ("copy" in the code) is one Redis of a server: its primary or a replica.
 * - A server's record is its entry in the tree. The record names the primary and its replicas.
 * - The recorded primary is the instance that the record names as the primary.
 * - A follower is a replica that is listed in the server's record.
 * - A "held" follower is one that the coordinator has paused during a full sync, so that it cannot
 *   confirm writes that are newer than its snapshot. The paused follower is recorded as held only
 *   once another follower has all writes in that snapshot. joining.h explains why.
 * - The term is a number that grows with each promotion.
 * - A label is a key that each instance stores. It holds the server's name, the term, and the
 *   primary's run_id.
 * - A primary is alone if its record allows it to acknowledge writes that no replica has.
 * - The number of copies is a key on the primary that proxies read. It is 2 if a write must wait
 *   for a replica, and 1 if not.
 * - An instance is fit if its settings, version and disk allow it to take over from the primary.
 * - An order is a batch of commands that changes an instance.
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
 * answer, and must not be busy with an order. */
bool healthy_primary_next(struct server_case *c, struct step *out);
/* True if the recorded primary is a master, and its label has the same term as the record. */
bool healthy_primary_is_active(const struct server_case *c);

#endif
