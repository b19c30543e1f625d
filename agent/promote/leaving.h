/* leaving.h - the rules for followers that fail, restart, become unfit or are removed.
 *
 * The rules are:
 * - Each follower logs in to the primary with an ACL user of its own. Before a follower is removed
 *   from the record, the coordinator deletes that user, which closes the follower's connection.
 * - A follower is removed from the record only in two cases: the primary is alone, or another
 *   follower has all writes that the leaving follower may have confirmed.
 * - If the primary is not allowed to continue alone, a follower that stops answering may be the
 *   only replica with every acknowledged write. So the silent follower stays in the record until
 *   another follower has caught up.
 * - During a full sync, a follower may not answer for a long time. It stays in the record as long
 *   as it is connected to the primary.
 * - While the primary is alone, a silent follower may stay in the record. An unfit follower may
 *   stay too, if it can still replicate. But either follower may still confirm writes to the
 *   primary, and WAIT would count that. So the coordinator must remove them before it makes writes
 *   wait for a replica again.
 *
 * Threads, ownership, errors: as server_case.h.
 */
#ifndef TWINRING_AGENT_PROMOTE_LEAVING_H
#define TWINRING_AGENT_PROMOTE_LEAVING_H

#include "agent/promote/server_case.h"

/* Except for leaving_set_alone(), call these functions only while the recorded primary answers. */

/* True if the follower is "useless": it must not confirm writes, because it has failed, restarted,
 * become unfit or been removed. */
bool leaving_is_useless(const struct server_case *c, const struct follower_entry *follower);
/* True if no write waits for a replica: the primary continues alone, and no replica is in sync. */
bool leaving_nobody_waits(const struct server_case *c);
/* True if all useless followers, and all followers recorded as disconnected, have lost their ACL
 * users on the primary. Without its user, a follower cannot connect, so WAIT cannot count it. */
bool leaving_is_done(const struct server_case *c);
/* True if the follower has to leave the record. */
bool leaving_is_due(const struct server_case *c, const struct follower_entry *follower);
/* Put the next step in *out. Returns false if there is nothing to do now. The primary must not be
 * busy with a batch. */
bool leaving_next(struct server_case *c, struct step *out);
/* Make *out the step that records `alone`, which lets the primary acknowledge writes without a
 * replica. Returns true. */
bool leaving_set_alone(const struct server_case *c, const char *why, struct step *out);

#endif
