/* replica_status.h - the primary and the replicas of each server of a pool, as a document.
 *
 * With `promoted_by: agent` and `operator` the facts come from the coordinator's report in the
 * tree. With `sentinel` and `other`, and while no agent coordinates, the servers are asked.
 *
 * Threads:   one; calls block.
 * Ownership: arguments are borrowed. Documents are new references.
 * Errors:    a server of which nothing is known is not protected, and says why.
 */
#ifndef TWINRING_AGENT_VIEW_REPLICA_STATUS_H
#define TWINRING_AGENT_VIEW_REPLICA_STATUS_H

#include "agent/view/view.h"

/* {SERVER: {"primary", "term", "protected", "why", "needs_operator", "copies"}}, as in
 * replica_report.h, for each server with replicas in the pool's rings. Empty for other pools. The
 * view needs VIEW_STATE. */
json_t *replica_status(struct store_client *c, const struct pool_view *v);

/* As one entry of replica_status(), for a Redis server without replicas: it is its own primary. */
json_t *replica_status_of_plain_server(const struct server_spec *s);

/* "HOST:PORT" */
json_t *replica_address_json(const struct endpoint *endpoint);

#endif
