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

/* Charge one more use of the route `name` to the book's budget. False: the budget is used up. */
bool route_count_use(struct route_book *book, const char *name);

/* The pool that the route `name` asks first, borrowed from `t`. That pool decides what clients of
 * the route may do. NULL: there is no such route, the route has no pool, or it has Redis pools but
 * does not work with Redis. */
const struct pool_spec *route_first_pool(const struct topology *t, const char *name);

/* For a route that names no pool, such as a NullRoute: the first pool of `t` with this protocol,
 * which then decides what clients may do. NULL: there is no such route or pool, the route names a
 * pool, or it does not work with this protocol. */
const struct pool_spec *route_stand_in_pool(const struct topology *t, const char *name,
					    enum protocol protocol);

/* The first pool of `t` that the tree names, or NULL. */
const struct pool_spec *route_spec_first_pool(const struct topology *t, const struct route_spec *s);

/* Is there a route of this type in the route `name`? */
bool route_has_type(const struct topology *t, const char *name, enum route_type type);

/* Check the mapping NAME -> route against t's pools and keep it in t->routes. The first route that
 * exceeds a limit ends the check. */
void topology_read_routes(struct topology *t, const struct node *routes, struct report *r);
/* The same, but only for the routes whose names `t` has already. */
void topology_read_routes_again(struct topology *t, const struct node *routes, struct report *r);
/* The same for routes from the fleet's shared state. A route that is invalid, or whose pool was
 * removed, is left out, and the log says why. Otherwise one bad route would keep all proxies from
 * getting the pools. */
void topology_read_good_routes(struct topology *t, const struct node *routes);
/* Check the route at `n`, and add it as `name`. It may refer to the routes in `routes`, which may
 * be NULL. */
void topology_read_route(struct topology *t, const char *name, const struct node *n,
			 const struct node *routes, struct report *r);

/* False: the pool cannot be one of the replicas below a route, because it is a Redis Cluster or has
 * a gutter. */
bool routes_allow_anywhere(const struct pool_spec *pool);
/* False: one of the named routes uses `pool` as a replica although it cannot be one; *where_out
 * says where. `routes` may be NULL. */
bool routes_allow_pool(json_t *routes, const struct pool_spec *pool, struct err_at *where_out);

#endif
