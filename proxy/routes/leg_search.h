/* leg_search.h - finds the paths of all keys of a request through a route tree, in one pass.
 *
 * A *handle* is an inner node of the route tree, for example one that fails over. Its *children*
 * are the routes directly below it, in the order of the configuration. The search finds a *target*
 * for each key. Keys with the same target are then sent to that target as one request. A target has
 * the type `struct route`, and is one of these:
 * - A server.
 * - A *leg* (legs.h), which stands for a path, such as "through this failover handle to server A".
 * - A handle, if the search cannot follow the key any further. That handle then decides what to do
 *   with the request.
 *
 * The keys descend the tree together. Each handle chooses the child to which a key goes. If that
 * choice does not depend on the key, the handle is asked only once for all keys. Otherwise it is
 * asked for each key, and the keys are grouped by child. When a group reaches a pool, the pool
 * finds the servers of all its keys in one call. The result is the same as if legs_find() were
 * called for each key.
 *
 * Threads:   the worker's own.
 * Ownership: see legs.h.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_ROUTES_LEG_SEARCH_H
#define TWINRING_PROXY_ROUTES_LEG_SEARCH_H

#include "proxy/routes/handle.h"

/* Set out[i] to the target of key i of `cmd`. This is route_ops.locate_keys for a handle. */
void leg_search(const struct route *r, const struct command *cmd, const struct snapshot_view *view,
		const struct route **out);

#endif
