/* admin.h - the topmost route of a listener when the program is called mcrouter.
 *
 * It answers `get __mcrouter__.NAME`. An error is returned as a value too: "ERROR: ...". It also
 * passes every request through dialect.h.
 *
 * Threads:   any; the handle never changes once it is built.
 * Ownership: part of a snapshot.
 * Errors:    become the reply to the request.
 */
#ifndef TWINRING_PROXY_ROUTES_ADMIN_H
#define TWINRING_PROXY_ROUTES_ADMIN_H

#include "proxy/core/route.h"

/* Takes ownership of `below`, the route for all other requests. `about` has the answer for each
 * NAME. It is borrowed, and must live as long as the snapshot. */
struct route *route_admin_new(struct route *below, const json_t *about);

#endif
