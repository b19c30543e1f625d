/* rules.h - the next step for one server with replicas.
 *
 * Each call looks at the record and at what the instances say now, so a coordinator can stop after
 * any step, and its successor continues from there. admission.h makes the first record,
 * healthy_primary.h acts while the primary is healthy, failover.h when it has failed, and
 * switchover.h for a planned promotion.
 *
 * Threads, ownership, errors, terms: as server_case.h.
 */
#ifndef TWINRING_AGENT_PROMOTE_RULES_H
#define TWINRING_AGENT_PROMOTE_RULES_H

#include "agent/promote/server_case.h"

/* Put the next step in *out. False: there is nothing to do until a fact changes or time passes. If
 * the step is a write to the tree, do not call again until that write has finished. If it is an
 * order, set the instance's `is_busy` until the instance has been polled after the order. */
bool rules_next(struct server_case *c, struct step *out);
/* The instance has carried out this order without an error, by c->now_us. */
void rules_note_done(struct server_case *c, enum step_kind kind, struct copy *copy,
		     struct copy *follower);

#endif
