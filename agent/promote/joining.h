/* joining.h - the rules for instances that become followers, and for followers that need a full
 * sync.
 *
 * A replica is added to the record before it gets an ACL user on the primary.
 *
 * WAIT counts any replica, and a Redis that is loading data cannot be cut off. After a promotion,
 * such a replica would confirm the old primary's writes as soon as it has loaded. So while another
 * replica protects the server, a follower in a full sync is "held", in four steps:
 * 1. CLIENT PAUSE keeps the follower from applying the writes that come after its snapshot.
 * 2. Its password on the primary changes, so that it cannot get a later snapshot.
 * 3. The coordinator waits until another follower has all writes in that snapshot, because the
 *    paused follower will still confirm those.
 * 4. The record marks the follower as held.
 *
 * That mark is removed before the follower gets a new password, and before its pause ends.
 *
 * Threads, ownership, errors: as server_case.h. Call these functions only while the recorded
 * primary answers.
 */
#ifndef TWINRING_AGENT_PROMOTE_JOINING_H
#define TWINRING_AGENT_PROMOTE_JOINING_H

#include "agent/promote/server_case.h"

/* Count the full syncs of each follower. A follower whose syncs fail repeatedly is unfit for a
 * while. */
void joining_watch(struct server_case *c);
/* The primary is not busy. False: there is nothing to do now. */
bool joining_next(struct server_case *c, struct step *out);

/* End the followers' pauses, because another program, such as Sentinel, promotes from now on.
 * False: there is no step now. *must_wait_out is then true if a follower is left that cannot take
 * the order yet, as during a full sync. */
bool joining_end_pauses(struct server_case *c, struct step *out, bool *must_wait_out);

#endif
