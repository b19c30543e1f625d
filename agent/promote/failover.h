/* failover.h - decides what the coordinator does when a Redis primary has failed.
 *
 * In a failover, the coordinator first raises the term and detaches every follower. From then on,
 * no replica confirms the old primary's writes. A proxy waits for a confirmation before it
 * acknowledges a write to its client, so it acknowledges no more writes, even if it still reaches
 * the old primary. Each write that was acknowledged earlier is on some follower. So an instance
 * that has the data of all followers has every acknowledged write: we say that it "has proof". A
 * fit instance with proof can take over.
 *
 * If there is no such instance and the primary has restarted, the most up-to-date instance may
 * become the primary (restart.h). If that is not possible either, the coordinator waits until an
 * operator accepts that writes may be lost (forced.h).
 *
 * Threads, ownership: as server_case.h.
 * Errors:    c->why says why no instance is promoted.
 */
#ifndef TWINRING_AGENT_PROMOTE_FAILOVER_H
#define TWINRING_AGENT_PROMOTE_FAILOVER_H

#include "agent/promote/server_case.h"

/* Put the next step of the failover in *out. Returns false if nothing can be done now. `fault` says
 * what is wrong with the primary, such as "has restarted".
 */
bool failover_next(struct server_case *c, const char *fault, struct step *out);
/* True if the instance answers, and is known to have every acknowledged write. */
bool failover_has_proof(const struct server_case *c, const struct instance *instance);
/* True if a fit instance is known to have every acknowledged write. */
bool failover_is_possible(const struct server_case *c);

#endif
