/* leaving.h - the rules for followers that fail, restart, become unfit or are removed.
 *
 * - A follower loses its ACL user on the primary before it leaves the record.
 * - It leaves only when another follower has all writes that it may have confirmed, or when the
 *   record says `alone`.
 * - If the primary may not continue alone, a silent follower that nobody can replace stays in the
 *   record, because it has every acknowledged write.
 * - A follower in a full sync may be silent for a long time. It stays while it is connected.
 * - While no write waits for a replica, a silent follower stays. So does an unfit one that can
 *   still replicate. Both must leave before writes wait again, because WAIT counts any replica.
 *
 * Threads, ownership, errors, terms: as server_case.h.
 */
#ifndef TWINRING_AGENT_PROMOTE_LEAVING_H
#define TWINRING_AGENT_PROMOTE_LEAVING_H

#include "agent/promote/server_case.h"

/* All functions but the last one need a recorded primary that answers. */

/* True if the follower must not confirm writes: it has failed, restarted, become unfit or been
 * removed. */
bool leaving_is_useless(const struct server_case *c, const struct follower_entry *follower);
/* True if the primary continues alone, and no replica is about to protect it. */
bool leaving_nobody_waits(const struct server_case *c);
/* True if no useless or disconnected follower still has a user on the primary, so that WAIT cannot
 * count it. */
bool leaving_is_done(const struct server_case *c);
/* True if the follower has to leave the record. */
bool leaving_is_due(const struct server_case *c, const struct follower_entry *follower);
/* The primary must not be busy. False: there is nothing to do now. */
bool leaving_next(struct server_case *c, struct step *out);
/* Make *out the step that records `alone`, which lets the primary acknowledge writes without a
 * replica. Returns true. */
bool leaving_set_alone(const struct server_case *c, const char *why, struct step *out);

#endif
