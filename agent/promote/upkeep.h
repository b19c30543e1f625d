/* upkeep.h - the rules while the primary is well: its label, its users, who follows it, and how
 * many copies a write needs.
 *
 * They keep this true: unless `alone` is set, each acknowledged write is on a recorded follower.
 *
 *   - A replica is in the record before it gets a user, and loses its user before it leaves.
 *   - A follower leaves when another one has all that it may have acknowledged, or with `alone`.
 *   - `alone` is set before the primary asks for one copy. It is cleared when the primary asks for
 *     two, and a follower has all that was written until then.
 *
 * Threads, ownership, errors: as server_case.h.
 */
#ifndef TWINRING_AGENT_PROMOTE_UPKEEP_H
#define TWINRING_AGENT_PROMOTE_UPKEEP_H

#include "agent/promote/server_case.h"

/* A follower that lags by less than this can be waited for, and can take over. */
enum { IN_STEP_US = 500000 };

/* Note how far each follower has come. The recorded primary answers. */
void upkeep_measure(struct server_case *c);
/* The recorded primary answers, and is not busy. False: there is nothing to do now. */
bool upkeep_next(struct server_case *c, struct step *out);
/* True if the recorded primary is a master with the label of the recorded term. */
bool upkeep_is_in_office(const struct server_case *c);

#endif
