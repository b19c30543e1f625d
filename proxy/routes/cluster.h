/* cluster.h - ClusterRoute: the slot of a key decides which node of a Redis Cluster gets it.
 *
 * It takes the place of a pool's PoolRoute. Each slot has its own leaf route (a handle). So the
 * code that groups a request's keys by server groups them by slot here. retry/slot_policy.h follows
 * the redirections.
 *
 * Threads:   any; a route never changes once it is built.
 * Ownership: part of a snapshot.
 * Errors:    become the reply to the request.
 */
#ifndef TWINRING_PROXY_ROUTES_CLUSTER_H
#define TWINRING_PROXY_ROUTES_CLUSTER_H

#include "proxy/core/route.h"

/* `pool` must have `slots`, and belong to the snapshot that the route will be part of. */
struct route *route_cluster_new(const struct server_pool *pool);
/* The handle of a slot. `root`: from route_cluster_new(). */
const struct route *route_cluster_slot(const struct route *root, uint32_t slot);
/* A handle that takes all keys of this key's primary, and splits them by slot. */
const struct route *route_cluster_shard(const struct route *root, struct slice key);

/* True for the handle of a slot or of a primary. Its field `leaf` is the index of its
 * destination. */
bool route_is_cluster_leaf(const struct route *r);

#endif
