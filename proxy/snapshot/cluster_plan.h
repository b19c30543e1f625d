/* cluster_plan.h - converts the map of a Redis Cluster into a plan, which describes the Cluster as
 * a pool.
 *
 * The map is what the Cluster's nodes report: the list of nodes, and the owner of each slot. The
 * seeds are the nodes that the configuration lists. In the plan, the Cluster's primaries are the
 * pool's servers, named by their addresses. Even a primary without slots is a server, because it
 * may be about to get slots.
 *
 * Threads:   only the main thread makes, references and frees a plan. Workers read `slots` and the
 *            strings.
 * Ownership: plans are reference-counted. A built pool (built_pool.h) holds one reference.
 * Errors:    none. Without a map, the seeds are the servers, and `slots.are_known` is false.
 */
#ifndef TWINRING_PROXY_SNAPSHOT_CLUSTER_PLAN_H
#define TWINRING_PROXY_SNAPSHOT_CLUSTER_PLAN_H

#include "common/client/cluster_map.h"
#include "common/model/pool/server_set.h"
#include "proxy/core/server_pool.h"

struct planned_node {
	char id[NODE_ID_CHARS + 1];
	char *ip, *hostname;
	uint32_t server; /* the index of the node's primary among the pool's servers */
	uint32_t slot_count, last_slot;
	bool has_failed, is_lost;
};

struct cluster_plan {
	uint32_t refs;
	/* The pool, with the primaries as its servers. Several topologies may share this spec. */
	struct pool_spec spec;
	struct pool_slots slots;
	struct server_set replicas; /* the replicas that may serve reads */
	/* One entry for each of the pool's servers, and then one for each of `replicas`. */
	struct planned_node *nodes;
};

/* `seeds` is the pool as it is configured. `map` may be NULL. */
struct cluster_plan *cluster_plan_new(const struct pool_spec *seeds, const struct cluster_map *map);
/* Returns a hash of the plan that cluster_plan_new() would make, to detect when a new plan is
 * needed. */
uint64_t cluster_plan_digest(const struct pool_spec *seeds, const struct cluster_map *map);
struct cluster_plan *cluster_plan_ref(struct cluster_plan *plan);
/* Does nothing for NULL. */
void cluster_plan_unref(struct cluster_plan *plan);

/* Returns a number that identifies this node of the pool. When a request or a connection fails at
 * the node, the worker sends this number to the main thread. The main thread then polls the node
 * again (clusters_recheck()). Workers find the number in server_copy.search. */
uint64_t cluster_node_number(const char *pool, const char *node_id);

#endif
