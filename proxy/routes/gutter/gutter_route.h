/* gutter_route.h - sends a request to the gutter after the server that owns its keys has failed.
 *
 * This is a failover with renamed keys: each key goes to its gutter server under its gutter key. If
 * that gutter server is unavailable too, the request goes to the next gutter server. But a server
 * that does not answer is marked down only after `silence_us`, and each such server can delay the
 * request for that long. So a request tries another gutter server only if it has waited less than 2
 * * `silence_us` in total.
 *
 * Threads:   the worker's own; a route never changes once it is built.
 * Ownership: the route is part of a snapshot.
 * Errors:    if no gutter server answers, the request gets the error of the server that failed
 *            first.
 */
#ifndef TWINRING_PROXY_ROUTES_GUTTER_GUTTER_ROUTE_H
#define TWINRING_PROXY_ROUTES_GUTTER_GUTTER_ROUTE_H

#include "proxy/core/route.h"

/* Create the route that is stored in server_pool.gutter. */
struct route *route_gutter_new(const struct server_pool *pool);

/* Send `req` to the gutter, after it has failed with `e` at the pool's server with the index
 * `server`. req->head, req->body and req->key must still be valid. The request is not sent until
 * the end of the event loop's iteration, so that it does not overtake requests that failed
 * earlier. */
void gutter_route_take(const struct server_pool *pool, uint32_t server, struct request *req,
		       enum err e);

#endif
