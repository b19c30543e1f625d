/* lost_deletes.h - finds the servers that have permanently missed deletes, and so have stale
 * values.
 *
 * While a server is silent, proxies keep its deletes pending. Each agent A reports them for server
 * S in the node pools/P/gutter/S/A. The deletes are lost if the node says "lost". They are also
 * lost if the node has pending deletes, and its agent has had no session for some seconds. That
 * grace period lets an agent restart, or reconnect after an outage of the tree's back end. It
 * starts again with each election, and so after each such outage. While the ring changes, there is
 * no grace period.
 *
 * A node is deleted once its server is out of the ring, or was flushed while in the ring.
 *
 * Threads:   the agent's loop.
 * Ownership: begin with a zeroed struct, and end with lost_deletes_forget().
 * Errors:    a node that cannot be deleted is found again in a later pass.
 */
#ifndef TWINRING_AGENT_COORDINATE_EJECT_LOST_DELETES_H
#define TWINRING_AGENT_COORDINATE_EJECT_LOST_DELETES_H

#include <jansson.h>

#include "agent/coordinate/pool/managed_pool.h"

struct lost_deletes {
	json_t *silent_us; /* {AGENT: since when it has had no session; monotonic} */
	json_t *turns_us;  /* {SERVER: when its turn to be flushed began; monotonic} */
	json_t *found;	   /* {SERVER: {"why", "nodes": {PATH: version}}}, of this pass */
	/* {SERVER: {"nodes", "is_told"}}: the nodes that its flush without ejection resolves */
	json_t *emptied;
};

/* Read the nodes, and delete those that no longer matter. `flushes`: the pool's servers are flushed
 * before they return. False: some are not read yet. */
bool lost_deletes_read(struct lost_deletes *l, struct managed_pool *mp, const struct members *all,
		       bool flushes);
/* Why the server must be flushed; NULL: it need not. Valid until the next pass. */
const char *lost_deletes_why(const struct lost_deletes *l, const char *server);
/* Flush a server that has missed deletes, and leave it in the ring. This is for a server that
 * cannot be ejected, such as the last one. Call it in each pass. */
void lost_deletes_flush_in_place(struct lost_deletes *l, struct managed_pool *mp,
				 const struct pool_member *m);
void lost_deletes_forget(struct lost_deletes *l);

#endif
