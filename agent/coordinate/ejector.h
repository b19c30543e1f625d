/* ejector.h - which servers are out of a pool's ring: votes, suspicions and operators' pins come
 * in, ejections and returns go out. It is also the only part of the coordinator that empties a
 * server.
 *
 * Threads:   the agent's loop.
 * Ownership: what is returned stays here, and is good until the next pass.
 * Errors:    a server that must not or cannot be emptied stays out of the ring; ejector_notices()
 *            says why.
 */
#ifndef TWINRING_AGENT_COORDINATE_EJECTOR_H
#define TWINRING_AGENT_COORDINATE_EJECTOR_H

#include <jansson.h>

#include "agent/coordinate/pool/barrier.h"
#include "agent/coordinate/pool/managed_pool.h"

struct ejector *ejector_new(void);
void ejector_forget(struct managed_pool *mp);

/* Decide, and begin to write the new state if it differs. The options in force are known. */
void ejector_judge(struct managed_pool *mp, const struct mirror_node *state);
/* Note whether all agents have acknowledged that a server is to be ejected by hand. */
void ejector_note_acked(struct managed_pool *mp, const struct barrier_result *b);
/* Let other servers take over the keys of ejected ones, once no proxy uses those any more, and no
 * other server has old copies of them. */
void ejector_release_held(struct managed_pool *mp, const struct mirror_node *state,
			  const struct barrier_result *b);
/* What operators should know of servers, though the state is in force: why one stays out, or what
 * its ejection waits for. An array of texts; NULL: nothing. */
json_t *ejector_notices(const struct managed_pool *mp);
/* How many more servers may be ejected? *cap_reached_out: one that fails is in the ring, because
 * too many others are out. */
uint32_t ejector_spare(const struct managed_pool *mp, bool *cap_reached_out);

/* --- for transitions ----------------------------------------------------------------------- */

/* Names of servers that went out by verdict while keys are moving: they are to count as lost. NULL:
 * none. */
const json_t *ejector_newly_lost(const struct managed_pool *mp);
/* A server that was on its way back is out again. */
bool ejector_return_failed(const struct managed_pool *mp);
/* Is the server known not to be out, neither by vote nor by hand? */
bool ejector_is_well(const struct managed_pool *mp, const char *server);
/* May keys of this server be deleted: is it known that no store has keys there? */
bool ejector_may_empty(const struct managed_pool *mp, const struct server_spec *s);
/* Empty a server of `mp`. True: it is empty. */
bool ejector_empty(struct managed_pool *mp, const struct server_spec *s);
/* Empty a server of `mp`. True: it is empty, or has once refused or not answered. */
bool ejector_try_empty(struct managed_pool *mp, const struct server_spec *s);
bool ejector_has_emptied(struct managed_pool *mp, const char *server);
/* All servers of `mp` have to be emptied again before they serve. */
void ejector_forget_emptied(struct managed_pool *mp);

/* --- pools/P/verdict, which successors go on from ------------------------------------------ */

/* It was not written, or another agent's is newer: read it again. */
void ejector_forget_verdict(struct managed_pool *mp);
/* Write one that has nothing but the ejections of `s`: those servers stay out until they prove to
 * be well. For a state that is put back, as the votes in the tree are as old as the backup.
 * `verdict`: the node. */
void ejector_chain_verdict(struct managed_pool *mp, struct chain *chain, const struct pool_state *s,
			   const struct mirror_node *verdict);

#endif
