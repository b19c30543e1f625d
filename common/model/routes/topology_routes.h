/* topology_routes.h - the named routes of a topology, checked against its pools.
 *
 * A topology keeps its routes as JSON, as they were written.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: the caller frees a spec with route_spec_free(). Pools are borrowed from the topology.
 * Errors:    go into the report, with their place.
 */
#ifndef TWINRING_COMMON_MODEL_ROUTES_TOPOLOGY_ROUTES_H
#define TWINRING_COMMON_MODEL_ROUTES_TOPOLOGY_ROUTES_H

#include "common/model/pool/topology.h"
#include "common/model/routes/route_reader.h"

/* The route tree called `name` in a topology that has been checked; NULL: there is none. */
struct route_spec *route_spec_get(const struct topology *t, const char *name);

/* Charge one more expansion of the route `name` to the book's budget, which limits the total size
 * of expanded routes (route_book.h). Returns false if the budget is used up. */
bool route_count_use(struct route_book *book, const char *name);

/* Returns the first pool of the route `name`, borrowed from `t`. That pool's options decide which
 * commands the route's clients may use. Returns NULL if there is no such route, or if the route has
 * no pool. Also returns NULL if the route leads to Redis pools, but works only with memcached. */
const struct pool_spec *route_first_pool(const struct topology *t, const char *name);

/* A listener always needs a pool, from which it takes its limits and counters. But some routes,
 * such as NullRoute, name no pool. For such a route, use this function in place of
 * route_first_pool(). Returns the first pool of `t` with this protocol, or NULL if there is none.
 * Also returns NULL if the route does not exist, names a pool, or does not support the protocol. */
const struct pool_spec *route_stand_in_pool(const struct topology *t, const char *name,
					    enum protocol protocol);

/* Returns the first pool that the route tree `s` names, or NULL. */
const struct pool_spec *route_spec_first_pool(const struct topology *t, const struct route_spec *s);

/* True if the route tree called `name` contains a route of this type. */
bool route_has_type(const struct topology *t, const char *name, enum route_type type);

/* `routes` is a mapping of names to routes. Check each route against the pools of `t`, and store it
 * in t->routes. The first route that exceeds a limit ends the check. */
void topology_read_routes(struct topology *t, const struct node *routes, struct report *r);
/* As topology_read_routes(), but skips each route whose name is not in t->routes yet. The agent
 * uses this to find out whether an edit would break a route that is in use. */
void topology_read_routes_again(struct topology *t, const struct node *routes, struct report *r);
/* As topology_read_routes(), for routes from the fleet's shared state. If a route is invalid, or
 * its pool was removed, the route is left out, and the log says why. No error is reported, because
 * one error would make all proxies refuse the whole topology. */
void topology_read_good_routes(struct topology *t, const struct node *routes);
/* Check the route at `n`, and add it as `name`. It may refer to the routes in `routes`, which may
 * be NULL. */
void topology_read_route(struct topology *t, const char *name, const struct node *n,
			 const struct node *routes, struct report *r);

/* True if every type of route may use this pool. False for a Redis Cluster, a pool with
 * `distribution: single`, and a pool with a stated gutter. Some routes store the same keys in
 * several pools, which then act as replicas of each other. Such routes cannot use these three kinds
 * of pool. */
bool routes_allow_anywhere(const struct pool_spec *pool);
/* Returns false if a route in `routes` uses `pool` as a replica, although the pool cannot be one.
 * *where_out then says where. `routes` may be NULL. */
bool routes_allow_pool(json_t *routes, const struct pool_spec *pool, struct err_at *where_out);

/* What `routes`, which may be NULL, do with each pool: a new reference for routes_uses_of(). */
json_t *routes_find_uses(json_t *routes);
/* Returns bits of enum pool_use (pool_defaults.h). */
unsigned routes_uses_of(const json_t *uses, const char *pool);

#endif
