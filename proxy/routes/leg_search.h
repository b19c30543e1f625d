/* leg_search.h - finds the legs (legs.h) for all keys of a request in one pass through a route
 * tree.
 *
 * The keys descend the tree together. A handle (a node of the tree) that does not look at keys is
 * asked once. Where a handle chooses by the key, the keys are grouped by the chosen child. Each
 * pool then locates its keys in one call. The result for each key is the same as that of
 * legs_find().
 *
 * Threads:   the worker's own.
 * Ownership: see legs.h.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_ROUTES_LEG_SEARCH_H
#define TWINRING_PROXY_ROUTES_LEG_SEARCH_H

#include "proxy/routes/handle.h"

/* route_ops.locate_keys of a handle. */
void leg_search(const struct route *r, const struct command *cmd, const struct snapshot_view *view,
		const struct route **out);

#endif
