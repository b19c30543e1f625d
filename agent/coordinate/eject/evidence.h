/* evidence.h - reads the votes and suspicions against a pool's servers from the tree, as input for
 * verdict_decide().
 *
 * Nannies, the agents that probe servers, vote against servers that fail. A suspicion means that a
 * host's proxies have marked the server down. From the votes and suspicions, verdict_decide()
 * decides which servers are ejected, and which return to the ring.
 *
 * A nanny marks its vote as brief if the server has been silent only for a short time (nanny.h). A
 * brief vote is ignored as long as the gutter (the fallback cache on the other servers) can serve
 * all requests for that server, on all hosts.
 *
 * A member is a server of the pool's ring, or of the next ring during a transition.
 *
 * Threads:   the agent's loop.
 * Ownership: struct evidence borrows from the members and the mirror, so it is valid for one pass.
 * Errors:    none; `pending` is set if some node has not been read yet.
 */
#ifndef TWINRING_AGENT_COORDINATE_EJECT_EVIDENCE_H
#define TWINRING_AGENT_COORDINATE_EJECT_EVIDENCE_H

#include "agent/coordinate/pool/managed_pool.h"
#include "agent/health/verdict.h"

/* The input of verdict_decide(), and the memory to which that input points. */
struct evidence {
	struct verdict_input in;
	struct verdict_server *servers; /* one for each member */
	struct verdict_nanny *nannies;
	char (*addresses)[300];
	json_t *reasons; /* the parsed votes; they own the strings to which `in` points */
	bool pending;
	bool knows_gutter, has_gutter; /* caches the result of gutter_covers_pool() */
};

/* Fill *ev with the votes and suspicions. The caller fills in the rest of ev->in: the settings, the
 * pins (an operator's overrides of the votes), and which servers are ready to return. */
void evidence_read(struct evidence *ev, struct managed_pool *mp, const struct members *all);
void evidence_fini(struct evidence *ev);

#endif
