/* shortcuts.h - precomputes which commands can bypass a route tree and go straight to a pool.
 *
 * A handle (handle.h) is a node of the tree. While no server is down, a handle often sends every
 * request with a given command, such as every GET, to the same pool. The handle then stores that
 * pool as the command's shortcut. Requests then go straight to the pool, without asking each handle
 * on the way.
 *
 * Threads:   the main thread fills the table while it builds a snapshot.
 * Ownership: the handle owns its table.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_ROUTES_SHORTCUTS_H
#define TWINRING_PROXY_ROUTES_SHORTCUTS_H

#include "proxy/routes/handle.h"

/* Set t->shortcuts. The `state` of `t`, and of all handles below it, must already be
 * initialized. */
void tree_fill_shortcuts(struct tree_route *t);

/* True if the key may start with one of mcrouter's routing prefixes, "/region/cluster/". Such a key
 * takes no shortcut. */
static inline bool may_have_prefix(struct slice key)
{
	return key.n == 0 || key.p[0] == '/';
}

#endif
