/* restart_log.h - reports each restart of a server to the log and the webhooks once, however many
 * nannies saw it.
 *
 * Threads:   the loop's.
 * Ownership: begin with a zeroed struct; restart_log_forget() frees what it holds.
 * Errors:    none. A new coordinator may repeat a restart of the last half minute.
 */
#ifndef TWINRING_AGENT_COORDINATE_RESTART_LOG_H
#define TWINRING_AGENT_COORDINATE_RESTART_LOG_H

#include "agent/coordinate/pool/managed_pool.h"

struct restart_log {
	struct mirror_notes notes; /* the nodes of the nannies */
	json_t *reported;	   /* the lists of all nannies, joined: restarts.h */
	json_t *told; /* {"POOL SERVER PROCESS": when it was last reported; monotonic, in ms} */
	uint64_t looked_ms;
};

/* Call it in each pass, after all pools have been processed. */
void restart_log_note(struct restart_log *l, struct coordination *c);
/* How many servers of this pool have restarted within RESTARTS_KEPT_MS. */
size_t restart_log_count(const struct restart_log *l, const struct managed_pool *mp);
void restart_log_forget(struct restart_log *l);

#endif
