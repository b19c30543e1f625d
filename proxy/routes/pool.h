/* pool.h - PoolRoute: the ring of one pool decides which of its servers gets a key.
 *
 * Threads:   any; a route never changes once it is built.
 * Ownership: part of a snapshot.
 * Errors:    requests are answered with them.
 */
#ifndef TWINRING_PROXY_ROUTES_POOL_H
#define TWINRING_PROXY_ROUTES_POOL_H

#include "proxy/core/route.h"

/* `pool` belongs to the snapshot that the route will be part of. NULL: out of memory. */
struct route *route_hash_new(const struct server_pool *pool);

/* The pieces, for handles above that choose the server themselves. `i` is one of the pool's
 * servers, or RING_NONE. */
void route_hash_send_to(const struct route *r, struct request *req, uint32_t i);
const struct route *route_hash_leaf(const struct route *r, uint32_t i);

/* Would a request to this handle, which locate() of a pool has named, be sent to a server now? */
bool route_leaf_is_up(const struct route *leaf, const struct snapshot_view *view);

/* Is it a PoolRoute, and not a handle that stands in its place, as while keys move? */
bool route_is_hash(const struct route *r);
/* The server that the PoolRoute `r` has for the request; NULL: it is marked down or ejected,
 * or the request must pass a local cache. */
struct dest *route_hash_living_dest(const struct route *r, const struct request *req);

/* Which server of `pool` that handle is; UINT32_MAX: none of them, or it is still open. */
uint32_t route_leaf_server(const struct route *leaf, const struct server_pool *pool);

/* --- FenceRoute ---------------------------------------------------------------------------- */

/* Nothing passes, because what is behind may be out of date. */

/* Every request fails with `why`. Takes `behind`, which is what people are told of. NULL: out of
 * memory. */
struct route *route_fence_new(struct route *behind, enum err why);

#endif
