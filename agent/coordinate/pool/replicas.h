/* replicas.h - tells a pool's promoter (agent/promote) which servers have replicas.
 *
 * The promoter sets up replication and promotes replicas. It runs one state machine, a "driver",
 * for each server with replicas. The drivers have their own timers. This module only supplies their
 * input: the votes of the nannies (agents that probe servers), and the servers in the pool's rings
 * or in a pending spec. Because the drivers run by themselves, a promotion never waits for other
 * agents, for a transition, or for a write of the pool's state.
 *
 * Threads:   the agent's loop.
 * Ownership: the coordinator owns the struct, and frees it after the store.
 * Errors:    a spec with a bad instance is refused with the reason, before any instance is changed.
 */
#ifndef TWINRING_AGENT_COORDINATE_POOL_REPLICAS_H
#define TWINRING_AGENT_COORDINATE_POOL_REPLICAS_H

#include "agent/coordinate/pool/managed_pool.h"
#include "agent/notify/agent_metrics.h"
#include "common/model/pool/spec.h"

struct replicas *replicas_new(struct managed_pool *mp);
/* Stop managing the pool's servers, because this agent is no longer the coordinator, or the pool is
 * gone. */
void replicas_forget(struct managed_pool *mp);
void replicas_free(struct replicas **r);

/* Give the promoter the current servers. Call it in each pass. `in_force` has the options in force,
 * or is NULL if they are not known. `wanted` is a pending spec, or NULL. */
void replicas_update(struct managed_pool *mp, const struct spec *in_force,
		     const struct spec *wanted);

enum replicas_verdict { REPLICAS_READY, REPLICAS_NOT_YET, REPLICAS_REFUSED };

/* Check the instances that are added by the pending spec `wanted`. If the spec gives a server its
 * first replicas, also choose that server's primary, and write the label to the primary. The label
 * is the key by which proxies recognize a primary. Call this function in each pass until the spec
 * is applied. With REPLICAS_REFUSED, *where_out says why. */
enum replicas_verdict replicas_admit(struct managed_pool *mp, const struct spec *in_force,
				     const struct spec *wanted, struct err_at *where_out);
/* The server's record as it is in the tree, or NULL. */
const struct primary_record *replicas_record(const struct managed_pool *mp, const char *server);
/* Returns the problem that blocks all promotions in this pool, or NULL if there is none. */
const char *replicas_problem(const struct managed_pool *mp);
/* Add the metrics of the servers with replicas. */
void replicas_observe(const struct managed_pool *mp, struct agent_metrics *m);
/* Returns a new reference to {SERVER: REPORT}. replica_report.h has the format of a report. */
json_t *replicas_reports(const struct managed_pool *mp);

#endif
