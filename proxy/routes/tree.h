/* tree.h - mcrouter's routes: handles above pools, which choose among them or ask several.
 *
 * common/model/routes/route_spec.h has the kinds. Each handle either names one child for a request,
 * which then goes there as if the handle did not exist, or it has to see the request. Then it
 * changes it, answers it, or asks several children, one after the other or all at once (struct
 * fan).
 *
 * Threads:   any; a handle never changes once it is built. A fan belongs to its worker.
 * Ownership: part of a snapshot. The pools' own routes are borrowed.
 * Errors:    requests are answered with them.
 */
#ifndef TWINRING_PROXY_ROUTES_TREE_H
#define TWINRING_PROXY_ROUTES_TREE_H

#include "common/model/routes/route_spec.h"
#include "proxy/core/route.h"

/* Where requests of a pool enter; `ctx` is the caller's. */
typedef const struct route *tree_pool_fn(void *ctx, const char *pool);

/* Takes `spec`, which topology_read_routes() has checked and which is no ROUTE_POOL. Its first pool
 * says what clients may do, and counts their requests; if it has no pool, `otherwise` does. */
struct route *route_tree_new(struct route_spec *spec, tree_pool_fn *find, void *ctx,
			     const struct server_pool *otherwise);

/* The handles and servers that such a request for *key could come to, each as describe() of
 * route_ops makes it, with `children`: a new reference. `r` is a tree, or part of one. */
json_t *route_tree_trace(const struct route *r, const struct op_info *info, const struct slice *key,
			 const struct snapshot_view *view);

/* For the worker, when its clients are gone: no LatencyInjectionRoute holds an answer back any
 * more.
 */
void route_trees_close(struct core *core);

/* Texts of errors that routes answer with. */
#define TREE_NO_ROUTE  "no route for this command and key"
#define TREE_NO_PREFIX "no route for this prefix"

/* --- tree_admin.c --------------------------------------------------------------------------- */

/* A handle above all others of a listener, when the program is called mcrouter. It answers what its
 * operators ask by `get __mcrouter__.NAME`. Takes `below`, where all else goes. `about` has an
 * answer for each name; it is borrowed, and lasts as long as the snapshot. */
struct route *route_admin_new(struct route *below, const json_t *about);

#endif
