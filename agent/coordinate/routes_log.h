/* routes_log.h - writes each change of the tree's node `routes` to the decision log, in which
 * operators read what the coordinator has done.
 *
 * Agents read `routes` by themselves, so the coordinator decides nothing here. It only logs whether
 * the agents will apply or refuse the new routes. Edits that were made to the node by hand are
 * logged too.
 *
 * Threads:   the event loop's thread.
 * Ownership: begin with a zeroed struct; routes_log_forget() frees what it holds.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_COORDINATE_ROUTES_LOG_H
#define TWINRING_AGENT_COORDINATE_ROUTES_LOG_H

#include "agent/coordinate/pool/managed_pool.h"

struct routes_log {
	json_t *routes; /* the last routes that could be parsed; NULL before the first read */
	int64_t id;	/* the node's modification id; 0: there is no node */
};

/* Log the routes if they have changed. Call it in each pass of the coordinator over its pools.
 * Right after an election, the existing routes are logged only if they are invalid. */
void routes_log_update(struct routes_log *l, struct coordination *c);
void routes_log_forget(struct routes_log *l);

#endif
