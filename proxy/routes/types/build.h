/* build.h - builds the handles of a route from its spec. Only this file knows all types.
 *
 * Threads:   the main thread, while it builds a snapshot.
 * Ownership: the caller frees the tree with route_free().
 * Errors:    none. A pool that is missing becomes a handle that answers with an error.
 */
#ifndef TWINRING_PROXY_ROUTES_TYPES_BUILD_H
#define TWINRING_PROXY_ROUTES_TYPES_BUILD_H

#include "common/model/routes/route_spec.h"
#include "proxy/core/route.h"

/* Returns the route at which requests enter the named pool. `ctx` is the caller's. */
typedef const struct route *tree_pool_fn(void *ctx, const char *pool);

/* Takes ownership of `spec`, which topology_read_routes() has checked, and which is not a
 * ROUTE_POOL. The tree's first pool decides what clients may do, and counts their requests. If the
 * tree has no pool, `otherwise` is used for that. */
struct route *route_tree_new(struct route_spec *spec, tree_pool_fn *find, void *ctx,
			     const struct server_pool *otherwise);

#endif
