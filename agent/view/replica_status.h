/* replica_status.h - describes the primary and the replicas of each server of a pool.
 *
 * If the pool's option `promoted_by` is `agent` or `operator`, the facts come from the
 * coordinator's report in the tree. If it is `sentinel` or `other`, this module asks the servers
 * themselves. If there is no coordinator, the module asks the servers regardless of that option.
 *
 * Threads:   one; calls block.
 * Ownership: arguments are borrowed. The result is in the arena.
 * Errors:    if nothing is known about a server, it is reported as not protected, and "why"
 *            explains that.
 */
#ifndef TWINRING_AGENT_VIEW_REPLICA_STATUS_H
#define TWINRING_AGENT_VIEW_REPLICA_STATUS_H

#include "agent/view/view.h"

/* Returns each server with replicas in the pool's rings. `v` must have been read with VIEW_STATE.
 */
struct shard_statuses replica_status(struct store_client *c, struct arena *a,
				     const struct pool_view *v);

/* Returns the JSON string "HOST:PORT". */
json_t *replica_address_json(const struct endpoint *endpoint);

#endif
