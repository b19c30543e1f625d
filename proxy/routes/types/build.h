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

/* Where requests of a pool enter; `ctx` is the caller's. */
typedef const struct route *tree_pool_fn(void *ctx, const char *pool);

/* Takes `spec`, which topology_read_routes() has checked and which is no ROUTE_POOL. Its first pool
 * says what clients may do, and counts their requests; if it has no pool, `otherwise` does. */
struct route *route_tree_new(struct route_spec *spec, tree_pool_fn *find, void *ctx,
			     const struct server_pool *otherwise);

#endif
