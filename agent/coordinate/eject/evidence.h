/* evidence.h - reads the votes and suspicions against a pool's servers from the tree, as input for
 * verdict_decide().
 *
 * Nannies, the agents that probe servers, vote. A suspicion means that a host's proxies have marked
 * the server down. A vote because of a brief silence (nanny.h) does not count while gutter servers,
 * the stand-ins for a silent server, can answer all requests of all clients.
 *
 * Threads:   the agent's loop.
 * Ownership: it borrows from the members and the mirror, so it lasts for one pass.
 * Errors:    none; what has not been read yet is `pending`.
 */
#ifndef TWINRING_AGENT_COORDINATE_EJECT_EVIDENCE_H
#define TWINRING_AGENT_COORDINATE_EJECT_EVIDENCE_H

#include "agent/coordinate/pool/managed_pool.h"
#include "agent/health/verdict.h"

/* All that verdict_decide() borrows. */
struct evidence {
	struct verdict_input in;
	struct verdict_server *servers; /* one for each member */
	struct verdict_nanny *nannies;
	char (*addresses)[300];
	json_t *reasons; /* votes: their texts are borrowed */
	bool pending;
	bool knows_gutter, has_gutter; /* see gutter_covers_pool() */
};

/* The caller fills in the rest of ev->in: settings, pins, and which servers are ready to return. */
void evidence_read(struct evidence *ev, struct managed_pool *mp, const struct members *all);
void evidence_fini(struct evidence *ev);

#endif
