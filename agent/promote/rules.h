/* rules.h - decides the next step for one server with replicas, without I/O.
 *
 * Terms:
 * - The server consists of a Redis primary and its replicas. Each is an instance (`struct copy`).
 * - The record is the server's entry in the tree. The record names the primary, and the replicas
 *   that follow that primary (the followers). The record is "unverified" if the tree may have been
 *   restored from a backup.
 * - A step is either a write to the tree, or an order: a batch of commands that changes an
 *   instance.
 * - The term is a number that grows with each promotion.
 * - The label is a key that each instance stores. It holds the server's name, the term and the
 *   primary's run_id.
 * - To cut an instance is to make it a replica of port 0. The instance then refuses writes from
 *   clients, and gets none from a primary.
 * - The notes are what the rules remember between calls.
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
 * the step is an order, the caller must keep the instance's `is_busy` set until the instance has
 * been polled after the order. */
bool rules_next(struct server_case *c, struct step *out);
/* Call it when the instance `copy` has carried out an order of this kind without an error. Some
 * orders to the primary concern one follower; pass that follower as `follower`. For other orders,
 * pass NULL. Set c->now_us first. */
void rules_on_done(struct server_case *c, enum step_kind kind, struct instance *instance,
		   struct instance *follower);

#endif
