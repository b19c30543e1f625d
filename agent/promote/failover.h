/* failover.h - the rules when the primary has failed.
 *
 * The coordinator raises the term, and cuts every follower off. After that the old primary cannot
 * acknowledge a write, even to proxies that still reach it. Each write that it has acknowledged is
 * on some follower. So an instance that has the data of all followers has every acknowledged write:
 * it "has proof". A fit instance with proof can take over.
 *
 * If there is no such instance and the primary has restarted, the most up-to-date instance may
 * become the primary (restart.h). Otherwise no instance is promoted until an operator accepts the
 * loss (forced.h).
 *
 * Threads, ownership, terms: as server_case.h.
 * Errors:    the case's `why` says why no instance is promoted.
 */
#ifndef TWINRING_AGENT_PROMOTE_FAILOVER_H
#define TWINRING_AGENT_PROMOTE_FAILOVER_H

#include "agent/promote/server_case.h"

/* `fault`: what is wrong with the primary, such as "has restarted". False: nothing can be done now.
 */
bool failover_next(struct server_case *c, const char *fault, struct step *out);
/* True if the instance answers, and is known to have every acknowledged write. */
bool failover_has_proof(const struct server_case *c, const struct copy *copy);
/* True if a fit instance is known to have every acknowledged write. */
bool failover_is_possible(const struct server_case *c);

#endif
