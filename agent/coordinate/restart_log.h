/* restart_log.h - announces each restart of a server in the log and through the webhooks. It does
 * so only once, even if several nannies saw the restart.
 *
 * A nanny is an agent that probes servers. Its node agents/ID in the tree lists the restarts that
 * it has seen. The coordinator merges these lists.
 *
 * Threads:   the event loop's thread.
 * Ownership: begin with a zeroed struct; restart_log_forget() frees what it holds.
 * Errors:    none. A new coordinator may report the restarts of the last half minute again.
 */
#ifndef TWINRING_AGENT_COORDINATE_RESTART_LOG_H
#define TWINRING_AGENT_COORDINATE_RESTART_LOG_H

#include "agent/coordinate/pool/managed_pool.h"

struct restart_log {
	struct mirror_notes changes; /* tracks changes of the nannies' nodes */
	/* the lists of all nannies, concatenated; restarts.h has the format */
	json_t *reported;
	/* The restarts that are already handled: {"POOL SERVER PROCESS": when a nanny last listed
	 * the restart, in ms on the monotonic clock}. */
	json_t *told;
	uint64_t checked_ms;
};

/* Announce new restarts. Call it at the end of each pass of the coordinator over its pools. */
void restart_log_update(struct restart_log *l, struct coordination *c);
/* How many servers of this pool have restarted within RESTARTS_KEPT_MS. */
size_t restart_log_count(const struct restart_log *l, const struct managed_pool *mp);
void restart_log_forget(struct restart_log *l);

#endif
