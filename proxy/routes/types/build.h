/* build.h - builds a route tree from its configuration (its spec). Each node of the tree is called
 * a handle. This is the only file that knows all route types.
 *
 * Threads:   the main thread, while it builds a snapshot.
 * Ownership: the caller frees the tree with route_free().
 * Errors:    none. A PoolRoute whose pool does not exist becomes a handle that answers with an
 *            error.
 */
#ifndef TWINRING_PROXY_ROUTES_TYPES_BUILD_H
#define TWINRING_PROXY_ROUTES_TYPES_BUILD_H

#include "common/model/routes/route_spec.h"
#include "proxy/core/route.h"

/* Returns the route at which requests enter the named pool, or NULL if there is no such pool. `ctx`
 * is the pointer that was passed to route_tree_new(). */
typedef const struct route *tree_pool_fn(void *ctx, const char *pool);

/* Takes ownership of `spec`. The spec must have been validated by topology_read_routes(), and must
 * not be a ROUTE_POOL. The first pool in the tree acts as the pool of the whole tree: its options
 * decide what clients may do, and its metrics count their requests. If the tree has no pool, the
 * argument named `otherwise` supplies the pool for that role. */
struct route *route_tree_new(struct route_spec *spec, tree_pool_fn *find, void *ctx,
			     const struct server_pool *otherwise);

#endif
