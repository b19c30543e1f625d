/* healthy_primary.h - the rules while the primary is healthy. They maintain its label, its users,
 * and how many copies a write needs. They call leaving.h, joining.h and counting.h.
 *
 * Together these rules guarantee: unless the record says `alone`, each acknowledged write is on a
 * follower that is not held.
 *
 * So `alone` is set before the primary's required number of copies drops to one. It is cleared only
 * when two copies are required again, and a follower has all writes from before that change.
 *
 * Threads, ownership, errors, terms: as server_case.h.
 */
#ifndef TWINRING_AGENT_PROMOTE_HEALTHY_PRIMARY_H
#define TWINRING_AGENT_PROMOTE_HEALTHY_PRIMARY_H

#include "agent/promote/server_case.h"

/* The recorded primary must answer and not be busy. False: there is nothing to do now. */
bool healthy_primary_next(struct server_case *c, struct step *out);
/* True if the recorded primary is a master with the label of the recorded term. */
bool healthy_primary_is_active(const struct server_case *c);

#endif
