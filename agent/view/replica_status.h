/* replica_status.h - describes the primary and the replicas of each server of a pool, as JSON.
 *
 * If the pool's option `promoted_by` is `agent` or `operator`, the facts come from the
 * coordinator's report in the tree. If it is `sentinel` or `other`, this module asks the servers
 * themselves. If there is no coordinator, the module asks the servers regardless of that option.
 *
 * Threads:   one; calls block.
 * Ownership: arguments are borrowed. Documents are new references.
 * Errors:    if nothing is known about a server, it is reported as not protected, and "why"
 *            explains that.
 */
#ifndef TWINRING_AGENT_VIEW_REPLICA_STATUS_H
#define TWINRING_AGENT_VIEW_REPLICA_STATUS_H

#include "agent/view/view.h"

/* Returns {SERVER: {"primary", "term", "protected", "why", "needs_operator", "copies"}}, as in
 * replica_report.h, for each server with replicas in the pool's rings. The result is empty for a
 * pool without replicas. `v` must have been read with VIEW_STATE. */
json_t *replica_status(struct store_client *c, const struct pool_view *v);

/* Returns an entry like those of replica_status() for a Redis server without replicas, which is its
 * own primary. */
json_t *replica_status_of_plain_server(const struct server_spec *s);

/* Returns the JSON string "HOST:PORT". */
json_t *replica_address_json(const struct endpoint *endpoint);

#endif
