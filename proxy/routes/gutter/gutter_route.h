/* gutter_route.h - sends a request to the gutter servers after its own server has failed.
 * gutter_gate.h defines the terms.
 *
 * This is a failover with renamed keys: each key goes to its gutter server under its gutter key. If
 * that server is unavailable too, the request goes to the next one. A request waits for at most two
 * servers that do not respond, and then fails.
 *
 * Threads:   the worker's own; a route never changes once it is built.
 * Ownership: the route is part of a snapshot.
 * Errors:    a request that no gutter server answers gets the error of its own server.
 */
#ifndef TWINRING_PROXY_ROUTES_GUTTER_GUTTER_ROUTE_H
#define TWINRING_PROXY_ROUTES_GUTTER_GUTTER_ROUTE_H

#include "proxy/core/route.h"

/* For server_pool.gutter. */
struct route *route_gutter_new(const struct server_pool *pool);

/* Send `req` to the gutter, after it has failed with `e` at server number `server` of the pool.
 * `req` must still have its bytes and its first key. It is sent at the end of the loop iteration,
 * after the requests that failed earlier. */
void gutter_route_take(const struct server_pool *pool, uint32_t server, struct request *req,
		       enum err e);

#endif
