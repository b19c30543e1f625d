/* progress.h - compares the data of two instances, to decide which one is more up to date.
 *
 * The label and the progress counter are ordinary keys, so they are in every replica, snapshot and
 * AOF. Within one term, all data comes from one primary, in one order. So the instance with the
 * higher counter has all writes of the other. If the terms differ, the instance with the higher
 * term is more up to date. The reason is that the primary of a new term starts with all writes that
 * were acknowledged in earlier terms.
 *
 * There is one exception: a primary that restarts may lose acknowledged writes. The record lists
 * each range of possibly lost writes as a "gap".
 *
 * A script or an eviction can delete the label and the counter, and writes go on. An instance
 * without a label is compared by its replication offset. That needs the run_id and the replication
 * id that the record has, and replica_view_is_at_offset(). Only another such instance can prove
 * that it has the same writes; a label does not.
 *
 * Threads, ownership, errors: as server_case.h. The instances that are passed in must have answered
 * their last poll, unless a function says otherwise.
 */
#ifndef TWINRING_AGENT_PROMOTE_PROGRESS_H
#define TWINRING_AGENT_PROMOTE_PROGRESS_H

#include "agent/promote/server_case.h"

/* True if the instance has a label of this server, and is not loading. */
bool progress_is_known(const struct server_case *c, const struct instance *instance);
/* Like progress_is_known(), but also true if the instance's offset can stand in for its label. */
bool progress_has_data(const struct server_case *c, const struct instance *instance);
/* The instance's term and counter. Zero unless progress_is_known(). */
struct data_position progress_position(const struct server_case *c,
				       const struct instance *instance);
/* True if `a` is known to have every acknowledged write that `b` has. */
bool progress_contains(const struct server_case *c, const struct instance *a,
		       const struct instance *b);
/* As progress_contains(), but equal counters never count as proof. So the result is right even if a
 * client that the coordinator has not noticed yet writes without incrementing the counter. */
bool progress_surely_contains(const struct server_case *c, const struct instance *a,
			      const struct instance *b);
/* True if the instance can replicate from `primary` by a partial resync instead of a full sync,
 * provided that the primary's backlog is long enough. */
bool progress_can_resume(const struct server_case *c, const struct instance *instance,
			 const struct instance *primary);
/* True if the record proves that `a` has all writes of `silent`, an instance that does not answer.
 * That is so if `silent` was disconnected from the primary, and `a` has data from after that
 * moment. */
bool progress_covers(const struct server_case *c, const struct instance *a,
		     const struct instance *silent);
/* Estimates which instance has more data. The result is positive if `a` seems to have more,
 * negative if `b` does, and 0 if they seem equal. It is not proof. */
int progress_rank(const struct server_case *c, const struct instance *a, const struct instance *b);
/* True if the instance may have writes from a gap. Those writes were acknowledged, but the primary
 * lost them when it restarted. */
bool progress_is_in_gap(const struct server_case *c, const struct instance *instance);

#endif
