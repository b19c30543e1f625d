/* rack_fan.h - sends a request to all replicas of its keys, and answers the client when enough of
 * them have answered. This module implements the routes whose children are replicas of each other.
 *
 * The plan (rack_plan.h) lists the replicas, and says which of their answers are enough. If a
 * replica has missed a write of a key, an up-to-date replica answers for that key instead. The
 * up-to-date replica is called the stand-in. A SpoolRoute sits above one memcached replica. If that
 * replica misses a write, the SpoolRoute saves a delete of the key, and sends the delete later to
 * remove the stale value.
 *
 * Threads:   all workers share a handle; each request belongs to one worker.
 * Ownership: part of a snapshot.
 * Errors:    become the reply to the request; rack_errors.h builds the error texts.
 */
#ifndef TWINRING_PROXY_ROUTES_TYPES_RACK_FAN_H
#define TWINRING_PROXY_ROUTES_TYPES_RACK_FAN_H

#include "proxy/routes/handle.h"

/* A route for which route_has_replicas() is true uses this handle type instead of its own. */
extern const struct handle_type rack_fan_handle;

/* Append a struct heal_route to `routes` for each route that uses this handle type and can be
 * healed. The search covers `entry` and all routes below it. */
void rack_fan_list_routes(const struct route *entry, struct scratch *routes);
/* In the tree below `entry`, find the other memcached pools that hold replicas of the keys of the
 * pool `name`. Each is appended to `pools` as a `const struct server_pool *`, unless it is already
 * there. spool/spool_compare.h compares the items of `name` with those of the listed pools, and
 * must know whether those pools have missed writes too. So a pool is listed only if it is below a
 * SpoolRoute, which records missed writes. */
void rack_fan_list_others(const struct route *entry, const char *name, struct scratch *pools);
/* Finds the route at or below `entry` that handles Redis writes. Returns that route if it requires
 * a quorum, and NULL otherwise. */
const struct tree_route *rack_fan_quorum_of_writes(const struct route *entry,
						   const struct snapshot_view *view);

#endif
