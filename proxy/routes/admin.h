/* admin.h - the topmost handle of a listener when the program is called mcrouter.
 *
 * It answers `get __mcrouter__.NAME`, where an error is a value too: "ERROR: ...". All requests
 * pass dialect.h on their way.
 *
 * Threads:   any; the handle never changes once it is built.
 * Ownership: part of a snapshot.
 * Errors:    become the reply to the request.
 */
#ifndef TWINRING_PROXY_ROUTES_ADMIN_H
#define TWINRING_PROXY_ROUTES_ADMIN_H

#include "proxy/core/route.h"

/* Takes `below`, where all other requests go. `about` has an answer for each name; it is borrowed,
 * and lasts as long as the snapshot. */
struct route *route_admin_new(struct route *below, const json_t *about);

#endif
