/* joining.h - the rules for instances that become followers, and for followers that need a full
 * sync.
 *
 * Each follower logs in to the primary with an ACL user of its own. A replica is added to the
 * record before it gets that user.
 *
 * A promotion must detach all followers, so that no replica confirms further writes of the old
 * primary. But a follower that is loading a full sync cannot be detached, because Redis refuses
 * REPLICAOF while it loads data. After loading, that follower would confirm the old primary's
 * writes again. Clients could then get acknowledgements for writes that the new primary does not
 * have.
 *
 * To prevent this, the coordinator "holds" a follower that is in a full sync, provided that another
 * replica is in sync. Holding takes four steps:
 * 1. CLIENT PAUSE keeps the follower from applying the writes that come after its snapshot.
 * 2. The coordinator changes the follower's password on the primary, and does not tell the
 *    follower. So the follower cannot log in again to get a newer snapshot.
 * 3. The coordinator waits until another follower has all writes in the current snapshot. The
 *    paused follower will confirm those writes once it has loaded them, and must not be the only
 *    follower that has them.
 * 4. The paused follower is recorded as held. From then on, a promotion may ignore it.
 *
 * To release a held follower, the coordinator first records it as no longer held. Only then does it
 * give the follower a working password, or end its pause. If the record were changed last, a
 * promotion in between could ignore a follower that already confirms new writes.
 *
 * A follower that is new, or needs another full sync, may be recorded as "joining". A joining
 * follower is paused too, so it confirms only the writes that it has loaded in a full sync. But
 * unlike a held follower, it can log in for a newer snapshot, which may contain writes that no
 * other follower has. So a promotion may ignore a joining follower only while that follower is
 * still empty.
 *
 * Threads, ownership, errors: as server_case.h. Call these functions only while the recorded
 * primary answers.
 */
#ifndef TWINRING_AGENT_PROMOTE_JOINING_H
#define TWINRING_AGENT_PROMOTE_JOINING_H

#include "agent/promote/server_case.h"

/* Count the full syncs of each follower. If a follower's syncs fail repeatedly, it counts as unfit
 * for a back-off period. */
void joining_watch(struct server_case *c);
/* Put the next step in *out. Returns false if there is nothing to do now. The primary must not be
 * busy with a batch. */
bool joining_next(struct server_case *c, struct step *out);

/* Put in *out the next step that ends a follower's pause. This is needed when another program, such
 * as Sentinel, takes over the promotions. Returns false if there is no step now. In that case,
 * *must_wait_out says whether some follower cannot take its batch yet, for example because that
 * follower is in a full sync. */
bool joining_end_pauses(struct server_case *c, struct step *out, bool *must_wait_out);

#endif
