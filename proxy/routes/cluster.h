/* cluster.h - ClusterRoute: the slot of a key decides which node of a Redis Cluster gets it.
 *
 * A pool that is a Cluster has this route instead of a PoolRoute. The route does not handle MOVED
 * and ASK replies; retry/slot_policy.h does.
 *
 * A *leaf route* is the last route on a request's path. An ordinary pool has one leaf route for
 * each server. A Cluster has three kinds of leaf route:
 * - A slot route, one for each slot, takes requests for that slot. For a key, route_locate()
 *   returns the key's slot route. The proxy splits a multi-key request by grouping the keys that
 *   have the same leaf route, so a Cluster's requests are split by slot.
 * - A shard route, one for each node, takes a request with keys from any of the node's slots, and
 *   splits that request by slot. The routes above the pool use shard routes to group keys by node
 *   (legs.h).
 * - A node route, one for each node, takes requests without keys, such as DBSIZE.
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
/* The slot route of `slot`. `root` is a result of route_cluster_new(). */
const struct route *route_cluster_slot(const struct route *root, uint32_t slot);
/* The shard route of the primary that owns `key`. */
const struct route *route_cluster_shard(const struct route *root, struct slice key);

/* True if `r` is a slot route, a shard route or a node route. For such a route, r->leaf is the
 * node's index in snapshot_view.dests. */
bool route_is_cluster_leaf(const struct route *r);

#endif
