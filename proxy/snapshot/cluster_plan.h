/* cluster_plan.h - a plan describes a Redis Cluster at one moment, in the terms of a pool.
 *
 * The Cluster's primaries are the pool's servers, named by their addresses. That includes a primary
 * without slots, because it may be about to get some.
 *
 * Threads:   made, counted and freed on the main thread. Workers read `slots` and the texts.
 * Ownership: counted references. A built pool has one.
 * Errors:    none. Without a map the seeds are the servers, and `slots.are_known` is false.
 */
#ifndef TWINRING_PROXY_SNAPSHOT_CLUSTER_PLAN_H
#define TWINRING_PROXY_SNAPSHOT_CLUSTER_PLAN_H

#include "common/client/cluster_map.h"
#include "common/model/pool/server_set.h"
#include "proxy/core/server_pool.h"

struct planned_node {
	char id[NODE_ID_CHARS + 1];
	char *ip, *hostname;
	uint32_t server; /* the index of its shard among the pool's servers */
	uint32_t slot_count, last_slot;
	bool has_failed, is_lost;
};

struct cluster_plan {
	uint32_t refs;
	struct pool_spec spec; /* may be shared */
	struct pool_slots slots;
	struct server_set replicas; /* those that may be read */
	/* One entry for each of the pool's servers, and then one for each of `replicas`. */
	struct planned_node *nodes;
};

/* `seeds` is the pool as it is configured. `map` may be NULL. */
struct cluster_plan *cluster_plan_new(const struct pool_spec *seeds, const struct cluster_map *map);
/* Returns a hash that is equal for two maps if they give `seeds` the same plan. */
uint64_t cluster_plan_digest(const struct pool_spec *seeds, const struct cluster_map *map);
struct cluster_plan *cluster_plan_ref(struct cluster_plan *plan);
/* Does nothing for NULL. */
void cluster_plan_unref(struct cluster_plan *plan);

/* Returns the number that identifies a node of this pool in server_copy.search. */
uint64_t cluster_node_number(const char *pool, const char *node_id);

#endif
