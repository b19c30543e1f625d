/* rules.h - decides the next step for one server with replicas, without I/O.
 *
 * Each call decides from the record and from the latest poll of each instance. So if a coordinator
 * stops after any step, its successor can continue with the next step. The rules are in these
 * modules:
 * - admission.h makes the first record.
 * - healthy_primary.h acts while the primary is healthy.
 * - failover.h acts when the primary has failed.
 * - switchover.h runs a planned promotion.
 *
 * Threads, ownership, errors: as server_case.h.
 */
#ifndef TWINRING_AGENT_PROMOTE_RULES_H
#define TWINRING_AGENT_PROMOTE_RULES_H

#include "agent/promote/server_case.h"

/* Put the next step in *out. Returns false if there is nothing to do until a fact changes or time
 * passes. If the step is a write to the tree, do not call again until that write has finished. If
 * the step is for an instance, the caller must keep the instance's `is_busy` set until the instance
 * has been polled after the batch. */
bool rules_next(struct server_case *c, struct step *out);
/* Call it when `instance` has carried out a step of this kind without an error. Some steps for the
 * primary concern one follower; pass that follower as `follower`. For other steps, pass NULL. Set
 * c->now_us first. */
void rules_on_done(struct server_case *c, enum step_kind kind, struct instance *instance,
		   struct instance *follower);

#endif
