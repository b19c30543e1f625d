/* origins_node.h - keeps the tree's node of pool origins up to date. An origin says where a pool
 * comes from, such as DNS or a Helm release: see origin.h.
 *
 * Threads:   the loop's.
 * Ownership: begin with a zeroed struct; origins_node_forget() frees what it holds. The struct
 *            must outlive the store.
 * Errors:    after a failed write, the content is computed again.
 */
#ifndef TWINRING_AGENT_COORDINATE_ORIGINS_NODE_H
#define TWINRING_AGENT_COORDINATE_ORIGINS_NODE_H

#include "agent/coordinate/pod_names.h"
#include "agent/coordinate/pool/managed_pool.h"

struct origins_node {
	struct coordination *c;
	struct pod_names *pod_names; /* NULL until a pool needs them */
	uint64_t next_check_ms;	     /* monotonic */
	bool is_writing;
};

/* Call it in each pass, after all pools have been processed. */
void origins_node_run(struct origins_node *o, struct coordination *c);
void origins_node_forget(struct origins_node *o);

#endif
