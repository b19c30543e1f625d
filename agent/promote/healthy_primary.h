/* healthy_primary.h - the rules while the primary is healthy: its label, its users, and how many
 * copies a write needs. They call leaving.h, joining.h and counting.h.
 *
 * Together they keep this true: unless `alone` is set, each acknowledged write is on a recorded
 * follower that is not held.
 *
 * `alone` is set before the primary asks for one copy. It is cleared when the primary asks for two,
 * and a follower has all that was written until then.
 *
 * Threads, ownership, errors: as server_case.h.
 */
#ifndef TWINRING_AGENT_PROMOTE_HEALTHY_PRIMARY_H
#define TWINRING_AGENT_PROMOTE_HEALTHY_PRIMARY_H

#include "agent/promote/server_case.h"

/* The recorded primary answers, and is not busy. False: there is nothing to do now. */
bool healthy_primary_next(struct server_case *c, struct step *out);
/* True if the recorded primary is a master with the label of the recorded term. */
bool healthy_primary_is_active(const struct server_case *c);

#endif
