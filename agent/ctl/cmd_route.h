/* cmd_route.h - the node `routes` of the tree: a mapping of names to routes.
 *
 * Threads:   one; calls block.
 * Ownership: returned JSON is a new reference.
 * Errors:    printed on stderr; the exit status is returned.
 */
#ifndef TWINRING_AGENT_CTL_CMD_ROUTE_H
#define TWINRING_AGENT_CTL_CMD_ROUTE_H

#include "agent/ctl/routes_node.h"

/* Add the routes of `changes` to those that were read, or replace them. Refused if a route would be
 * invalid, or would put stored keys out of reach without `lose_keys`. `coming` has pools that are
 * about to be made, or is NULL. With --dry-run, or if nothing differs, nothing is written. */
enum ctl_exit routes_write(struct ctl *c, const struct tree_routes *now, json_t *changes,
			   const struct topology *coming, bool lose_keys);
/* Say what routes_write() has done with each route; with --json append it to `list`. */
void routes_tell(const struct ctl *c, const struct tree_routes *now, json_t *changes, json_t *list);

/* A copy with `prefix` before the name of each route and pool. */
json_t *routes_with_prefix(json_t *routes, const char *prefix);
/* The name of a route that uses this pool, borrowed from `routes`; NULL: none does. */
const char *routes_find_user(json_t *routes, const char *pool);
/* Is the route `name` a part of another one? */
bool routes_have_as_part(json_t *routes, const char *name);

/* [{"at": "children.0.exptime", "from", "to"}]: where two routes differ. Either may be NULL. */
json_t *route_compare(json_t *from, json_t *to);
void route_compare_print(const json_t *differences);

#endif
