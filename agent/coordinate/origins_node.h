/* origins_node.h - keeps the node with the origins of all pools up to date: origin.h.
 *
 * A tree in which no pool has ever had an origin does not get the node.
 *
 * Threads:   the loop's.
 * Ownership: begin with a zeroed struct; origins_node_forget() frees what it holds. The struct
 *            must outlive the store.
 * Errors:    a write that fails is decided anew.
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
