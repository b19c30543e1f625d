/* replicas.h - tells a pool's promoter (agent/promote) which servers have replicas.
 *
 * The promoter works on its own timers. The coordinator's pass only tells it which servers the
 * rings in force and a pending spec have, and how the nannies vote. So a promotion never waits for
 * other agents, for a transition, or for a write of the pool's state.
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
/* Leave the servers alone: this agent no longer coordinates, or the pool is gone. */
void replicas_forget(struct managed_pool *mp);
void replicas_free(struct replicas **r);

/* Call it in each pass. `in_force`: the options in force, or NULL if they are not known. `wanted`:
 * a pending spec, or NULL. */
void replicas_update(struct managed_pool *mp, const struct spec *in_force,
		     const struct spec *wanted);

enum replicas_verdict { REPLICAS_READY, REPLICAS_NOT_YET, REPLICAS_REFUSED };

/* Check the instances that `wanted` adds, and label the first primaries. Call it in each pass until
 * the spec is applied. With REPLICAS_REFUSED, *where_out says why. */
enum replicas_verdict replicas_admit(struct managed_pool *mp, const struct spec *in_force,
				     const struct spec *wanted, struct err_at *where_out);
/* Why no replica can be promoted in this pool at all; NULL: there is no such reason. */
const char *replicas_problem(const struct managed_pool *mp);
/* Add the metrics of the servers with replicas. */
void replicas_observe(const struct managed_pool *mp, struct agent_metrics *m);
/* {SERVER: as in replica_report.h}: a new reference. */
json_t *replicas_reports(const struct managed_pool *mp);

#endif
