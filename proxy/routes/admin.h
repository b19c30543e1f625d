/* admin.h - the topmost route of a listener when the proxy is started under the name `mcrouter`.
 *
 * It answers mcrouter's admin requests, `get __mcrouter__.NAME`. If such a request fails, the error
 * is returned as the key's value: "ERROR: ...". The route also passes every request through
 * dialect.h, which counts requests and formats errors as mcrouter does.
 *
 * Threads:   any; the route never changes once it is built.
 * Ownership: part of a snapshot.
 * Errors:    become the reply to the request.
 */
#ifndef TWINRING_PROXY_ROUTES_ADMIN_H
#define TWINRING_PROXY_ROUTES_ADMIN_H

#include "proxy/core/route.h"

/* Takes ownership of `below`, the route for all other requests. `about` has the answer for each
 * NAME. `about` is borrowed, and must live as long as the snapshot. */
struct route *route_admin_new(struct route *below, const json_t *about);

#endif
