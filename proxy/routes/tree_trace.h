/* tree_trace.h - shows where a request would go, without sending it.
 *
 * Threads:   any.
 * Ownership: each result is a new reference.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_ROUTES_TREE_TRACE_H
#define TWINRING_PROXY_ROUTES_TREE_TRACE_H

#include "proxy/routes/handle.h"

/* Returns a JSON tree of the routes and servers that a request could reach. The request has the
 * command `info` and the key `*key`, and enters at `r`, which is a route tree or a part of one.
 * Each JSON node is the result of route_ops.describe(), with an added member `children`. */
json_t *route_tree_trace(const struct route *r, const struct op_info *info, const struct slice *key,
			 const struct snapshot_view *view);

/* For use in handle_type.trace: append the trace of one child of `t` to `children`. `key` is the
 * key as that child sees it. */
void trace_child(const struct tree_route *t, uint32_t child, const struct ask *ask,
		 struct slice key, json_t *children);
/* A handle_type.trace that lists every child. */
void trace_all_children(const struct tree_route *t, const struct ask *ask, json_t *children);

#endif
