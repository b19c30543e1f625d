/* rack_fan.h - the handle of routes whose children are replicas of the same keys: rack_plan.h.
 *
 * Threads:   any; see handle.h.
 * Ownership: part of a snapshot.
 * Errors:    become the reply to the request: rack_errors.h.
 */
#ifndef TWINRING_PROXY_ROUTES_TYPES_RACK_FAN_H
#define TWINRING_PROXY_ROUTES_TYPES_RACK_FAN_H

#include "proxy/routes/handle.h"

/* Replaces the type's own handle in each route for which route_has_copies() is true. */
extern const struct handle_type rack_fan_handle;

/* Append a struct heal_route for each route at or below `entry` that uses this handle and can be
 * healed. */
void rack_fan_list_routes(const struct route *entry, struct scratch *routes);
/* Append a `const struct server_pool *` for each other replica of the memcached pool `name`, unless
 * `pools` already has it. Only replicas whose missed writes this proxy spools as deletes are
 * listed. */
void rack_fan_list_others(const struct route *entry, const char *name, struct scratch *pools);
/* The route that the writes from `entry` take, if they need a quorum there; else NULL. */
const struct tree_route *rack_fan_quorum_of_writes(const struct route *entry,
						   const struct snapshot_view *view);

#endif
