/* tree.h - a tree of handles as a route: how requests enter it, and how it is freed.
 *
 * Threads:   any; see handle.h.
 * Ownership: route_free() frees a handle with all handles below it.
 * Errors:    requests are answered with them.
 */
#ifndef TWINRING_PROXY_ROUTES_TREE_H
#define TWINRING_PROXY_ROUTES_TREE_H

#include "proxy/routes/handle.h"

/* The `base.type` of every handle. */
extern const struct route_ops tree_ops;

#endif
