/* lost_deletes.h - finds the servers that have permanently missed deletes, and so have stale
 * values.
 *
 * While a cache server is silent, proxies keep a pending delete for each key that is written. These
 * deletes remove the stale values when the server returns. If the pending deletes are lost, the
 * server must be flushed.
 *
 * Agent A reports its host's pending deletes for server S in the node pools/P/gutter/S/A. The
 * deletes are lost in two cases:
 * - The node says "lost".
 * - The node has pending deletes, and its agent has had no ZooKeeper session for a grace period of
 *   some seconds.
 *
 * The grace period lets an agent restart, or reconnect after an outage of ZooKeeper. The period
 * begins when the present coordinator finds the session missing. After a long outage of ZooKeeper,
 * a coordinator is elected anew, so the period starts again. While the ring changes, there is no
 * grace period.
 *
 * When deletes are lost, the coordinator either ejects the server, or flushes it without an
 * ejection. Only afterwards does the coordinator delete the agent's node.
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
	/* the servers to flush, from the last read: {SERVER: {"why", "nodes": {PATH: version}}} */
	json_t *found;
	/* The servers that are flushed without an ejection: {SERVER: {"nodes", "is_told"}}. "nodes"
	 * lists the agents' nodes that caused the flush. "is_told" is set once the flush has been
	 * announced. */
	json_t *emptied;
};

/* Read the agents' nodes, and delete those that no longer matter. `flushes` is true if the pool
 * flushes its servers before they return. Returns false if some nodes have not been read yet. */
bool lost_deletes_read(struct lost_deletes *l, struct managed_pool *mp, const struct members *all,
		       bool flushes);
/* Returns why the server must be flushed, or NULL if it needs no flush. The text is valid until the
 * next lost_deletes_read(). */
const char *lost_deletes_why(const struct lost_deletes *l, const char *server);
/* Flush a server that has missed deletes, and leave it in the ring. This is for a server that
 * cannot be ejected, such as the last server in the ring. Call it in each pass of the coordinator
 * over the pool. */
void lost_deletes_flush_in_place(struct lost_deletes *l, struct managed_pool *mp,
				 const struct pool_member *m);
void lost_deletes_forget(struct lost_deletes *l);

#endif
