/* pool_status.h - what operators see of a pool: the node pools/P/status, and gauges.
 *
 * Threads:   the loop's.
 * Ownership: the managed pool owns its pool_status.
 * Errors:    a write that fails is repeated in a later pass.
 */
#ifndef TWINRING_AGENT_COORDINATE_POOL_STATUS_H
#define TWINRING_AGENT_COORDINATE_POOL_STATUS_H

#include "agent/coordinate/pool/barrier.h"
#include "agent/coordinate/pool/managed_pool.h"
#include "agent/notify/agent_metrics.h"

/* pools/P/status as we wrote it last. */
struct status_node {
	char *text; /* without its time; NULL: not written, or not known */
	uint64_t written_us;
	bool writing;
	uint32_t agents_behind; /* for the gauge */
};

/* The next pool_report() writes the node, even if nothing has changed. */
void status_forget(struct status_node *s);
/* Writes the status of the pool, if it has changed. */
void pool_report(struct managed_pool *mp, const struct mirror_node *spec,
		 const struct barrier_result *b);
/* Sets the gauges that only the coordinator knows. */
void pool_observe(const struct managed_pool *mp, struct agent_pool_metrics *m);

#endif
