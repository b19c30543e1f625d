/* replica_edits.h - edits of a spec that change the instances of a server, and move no key. An
 * instance is one Redis of the server: its primary or a replica.
 *
 * Such edits add or remove replicas, change racks, or put another instance into the server's `host`
 * field. They come into force at once. If the same spec also needs a transition, these edits are
 * applied first. If a transition is already running, they are applied to its old and its new ring
 * (moving_edits.h). So a server has the same instances in both rings.
 *
 * Threads:   the agent's loop.
 * Ownership: see replica_edits_apply(); everything else is borrowed for the call.
 * Errors:    replica_edits_check() gives the reason why an edit is refused.
 */
#ifndef TWINRING_AGENT_COORDINATE_SPEC_REPLICA_EDITS_H
#define TWINRING_AGENT_COORDINATE_SPEC_REPLICA_EDITS_H

#include "agent/coordinate/pool/managed_pool.h"
#include "common/model/pool/spec.h"

enum replica_edits_verdict {
	REPLICA_EDITS_GOOD,
	REPLICA_EDITS_REFUSED,
	REPLICA_EDITS_NOT_READ_YET
};

/* Refuses a spec that drops the address of a primary, or that renames or replaces a server with
 * replicas. `current` is the ring in force. */
enum replica_edits_verdict replica_edits_check(const struct managed_pool *mp,
					       const struct pool_spec *current,
					       const struct spec *wanted, struct err_at *why_out);

/* Returns a copy of `current` in which each server has the instances that `wanted` lists for it.
 * The caller frees the result's `servers` with free(); the rest is borrowed. */
struct pool_spec replica_edits_apply(const struct pool_spec *current, const struct spec *wanted);
/* The reverse of replica_edits_apply(): returns the pool of `wanted`, but each server keeps the
 * instances that it has in `current`. */
struct pool_spec replica_edits_leave_out(const struct pool_spec *current,
					 const struct spec *wanted);

#endif
