/* tree_status.h - fills a status (common/model/status/) from the tree, and has it judged.
 *
 * Threads:   one; calls block.
 * Ownership: the caller ends *out with fleet_status_fini() in any case. It outlives the views.
 * Errors:    what is missing or invalid in the tree is part of the status. Only a store that does
 *            not answer, and a pool that does not exist, are errors.
 */
#ifndef TWINRING_AGENT_VIEW_TREE_STATUS_H
#define TWINRING_AGENT_VIEW_TREE_STATUS_H

#include "agent/view/view.h"
#include "common/model/status/fleet_status.h"
#include "common/model/status/server_list.h"

/* `pool`: only this one; NULL: all. CLIENT_WATCH: client_wait_change() returns when a pool changes.
 */
enum store_rc tree_status_read(struct store_client *c, const char *pool, enum client_watch watch,
			       struct fleet_status *out);

/* The same for pools that were read already, with at least REPORT_PARTS. */
enum { REPORT_PARTS = VIEW_SPEC | VIEW_STATE | VIEW_STATUS };
enum store_rc tree_status_of(struct store_client *c, const struct pool_views *views,
			     struct fleet_status *out);

/* The servers of each pool of `f`, which was made of `views`. `cache` may be NULL. */
struct server_lists tree_status_servers(struct fleet_status *f, const struct pool_views *views,
					const json_t *traffic, struct share_cache *cache);

/* The coordinator has not answered: see coordinator_ping.h. */
void tree_status_set_silent_coordinator(struct fleet_status *f);

#endif
