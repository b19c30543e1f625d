/* joining.h - the rules for instances that become followers, and for followers that need a full
 * sync.
 *
 * A replica is in the record before it gets a user at the primary.
 *
 * WAIT counts any replica, and a Redis that loads its data cannot be cut off. It would confirm the
 * writes of an old primary as soon as it has loaded. So while another replica protects the server,
 * a follower in a full sync is held, in four steps:
 *
 *   1. CLIENT PAUSE keeps it from applying the writes that come after its snapshot.
 *   2. Its password at the primary changes, so it gets no later snapshot.
 *   3. Another follower gets all that is in its snapshot, which it will confirm.
 *   4. The record says "held".
 *
 * The record says something else again before it gets a password, or its pause ends.
 *
 * Threads, ownership, errors: as server_case.h. The recorded primary answers.
 */
#ifndef TWINRING_AGENT_PROMOTE_JOINING_H
#define TWINRING_AGENT_PROMOTE_JOINING_H

#include "agent/promote/server_case.h"

/* Count the full syncs of each follower. One that fails repeatedly becomes unfit. */
void joining_watch(struct server_case *c);
/* The primary is not busy. False: there is nothing to do now. */
bool joining_next(struct server_case *c, struct step *out);

/* Another program promotes from now on: end the pause of each follower. False: none is left, or
 * *must_wait_out, because one is in a full sync and does not answer. */
bool joining_end_pauses(struct server_case *c, struct step *out, bool *must_wait_out);

#endif
