/* ejector.h - which servers are out of a pool's ring: votes, suspicions and operators' pins come
 * in, ejections and returns go out.
 *
 * In a cache neither waits for a transition: a server leaves or enters both rings. On either way it
 * is held first. Its keys fail then, until all proxies have stopped using the server that had them.
 * tests/model/ejection.pml has the rules.
 *
 * Threads:   the agent's loop.
 * Ownership: what is returned stays here, and is good until the next pass.
 * Errors:    a server that must not or cannot be emptied stays out of the ring; the pool's notices
 *            say why.
 */
#ifndef TWINRING_AGENT_COORDINATE_EJECTOR_H
#define TWINRING_AGENT_COORDINATE_EJECTOR_H

#include <jansson.h>

#include "agent/coordinate/pool/barrier.h"
#include "agent/coordinate/pool/managed_pool.h"

struct ejector *ejector_new(void);
void ejector_forget(struct managed_pool *mp);

/* Decide, and begin to write the new state if it differs. The options in force are known. */
void ejector_judge(struct managed_pool *mp, const struct mirror_node *state,
		   const struct barrier_result *b);
/* How many more servers may be ejected? *cap_reached_out: one that fails is in the ring, because
 * too many others are out. */
uint32_t ejector_spare(const struct managed_pool *mp, bool *cap_reached_out);
/* See verdict_regained(); NULL: the verdict is not read yet. */
const json_t *ejector_regained(const struct managed_pool *mp);
/* If an ejection or a return of a cache has waited for some seconds, add the servers that the
 * coordinator has to reach for it to `out`, as {SERVER: true}. */
void ejector_awaited(const struct managed_pool *mp, json_t *out);
/* By vote or by hand. While the keys of a store move, such a server stays in the ring. */
bool ejector_finds_bad(const struct managed_pool *mp, const char *server);

/* --- pools/P/verdict, which successors go on from ------------------------------------------ */

/* It was not written, or another agent's is newer: read it again. */
void ejector_forget_verdict(struct managed_pool *mp);
/* Write one that has nothing but the ejections of `s`: those servers stay out until they prove to
 * be well. For a state that is put back, as the votes in the tree are as old as the backup.
 * `verdict`: the node. */
void ejector_chain_verdict(struct managed_pool *mp, struct chain *chain, const struct pool_state *s,
			   const struct mirror_node *verdict);

#endif
