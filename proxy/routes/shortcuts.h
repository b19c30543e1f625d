/* shortcuts.h - finds the commands that can skip a route tree, and go from a handle (handle.h)
 * straight to a pool.
 *
 * Threads:   the main thread fills the table while it builds a snapshot.
 * Ownership: the handle owns its table.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_ROUTES_SHORTCUTS_H
#define TWINRING_PROXY_ROUTES_SHORTCUTS_H

#include "proxy/routes/handle.h"

/* Set t->shortcuts. `t` and all handles below it must already have their state. */
void tree_fill_shortcuts(struct tree_route *t);

/* A key that may have a routing prefix takes no shortcut. */
static inline bool may_have_prefix(struct slice key)
{
	return key.n == 0 || key.p[0] == '/';
}

#endif
