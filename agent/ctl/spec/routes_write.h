/* routes_write.h - checks and writes the node `routes` of the tree.
 *
 * Threads:   one; calls block.
 * Ownership: arguments are borrowed.
 * Errors:    printed on stderr; the exit status is returned.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_ROUTES_WRITE_H
#define TWINRING_AGENT_CTL_SPEC_ROUTES_WRITE_H

#include "agent/ctl/routes_node.h"

/* Add the routes of `changes` to those that were read, or replace them. Refused if a route would be
 * invalid, or would put stored keys out of reach without `lose_keys`. `coming` has pools that are
 * about to be made, or is NULL. With --dry-run, or if nothing differs, nothing is written. */
enum ctl_exit routes_write(struct ctl *c, const struct tree_routes *now, json_t *changes,
			   const struct topology *coming, bool lose_keys);
/* Say what routes_write() has done with each route; with --json append it to `list`. */
void routes_tell(const struct ctl *c, const struct tree_routes *now, json_t *changes, json_t *list);
/* An empty mapping is written, too: agents keep their routes when the node is missing. */
enum ctl_exit routes_put(struct ctl *c, const struct tree_routes *now, json_t *routes);
/* Steals `routes`. */
void routes_print(json_t *routes);

#endif
