/* case_report.c - builds the status report of one server. */
#include "agent/promote/case_report.h"

#include <stdio.h>

#include "agent/promote/admission.h"
#include "agent/promote/failover.h"
#include "agent/promote/fitness.h"
#include "agent/promote/forced.h"
#include "agent/promote/lag.h"
#include "agent/promote/progress.h"

#define SAY(why, ...) snprintf(why, REPORT_WHY_SIZE, __VA_ARGS__)

/* `primary` is NULL if the server has no working primary. */
static void report_instance(const struct server_case *c, const struct instance *primary,
			    const struct instance *instance, struct replica_report *out)
{
	const struct replica_view *v = &instance->view;
	char why[REPORT_WHY_SIZE];
	*out = (struct replica_report){ .role = REPLICA_ROLE_AWAY, .lag_bytes = -1 };
	memcpy(out->address, instance->address, sizeof(out->address));
	memcpy(out->rack, instance->rack, sizeof(out->rack));
	SAY(out->problem, "%s", instance->why);
	out->failing_since_ms = instance->failing_since_ms;
	if (!instance->is_answering) return;
	if (instance == primary) {
		out->role = REPLICA_ROLE_PRIMARY;
		out->lag_bytes = 0;
	} else if (primary && !fitness_check(c, primary, instance, why)) {
		SAY(out->problem, "it %.590s", why);
	} else if (case_is_follower(c, instance)) {
		const bool is_in_step = (v->role.is_linked || !primary) &&
					lag_is_in_sync(c, instance, case_stale_us(c));
		out->role = is_in_step ? REPLICA_ROLE_REPLICA : REPLICA_ROLE_SYNCING;
		if (instance->memory.is_slow && v->role.is_linked && !out->problem[0])
			SAY(out->problem, "it confirms too slowly: later than %u ms",
			    c->settings.confirm_ms);
		else if (instance->memory.is_sluggish && is_in_step && !out->problem[0] &&
			 c->settings.confirm_ms > LAG_WARNING_MS)
			SAY(out->problem, "it needs more than %d ms to confirm a write",
			    LAG_WARNING_MS);
		if (!primary || strcmp(v->role.history, primary->view.role.history) != 0) return;
		const uint64_t all = primary->view.role.offset;
		out->lag_bytes = all > v->role.offset ? (int64_t)(all - v->role.offset) : 0;
	} else if (primary) {
		admission_may_join(c, primary, instance, out->problem);
	}
}

/* Report the instance's data, so that an operator sees what `promote --lose-writes` would keep and
 * lose. `newest` is the instance that this command would promote, or NULL. */
static void report_data(const struct server_case *c, const struct instance *newest,
			const struct instance *instance, struct replica_data *out)
{
	const struct replica_view *v = &instance->view;
	*out = (struct replica_data){ .is_reported = true,
				      .is_loading = instance->is_answering && v->is_loading,
				      .is_known = instance->is_answering && !v->is_loading };
	if (!out->is_known) {
		out->may_have_more = !newest || !progress_covers(c, newest, instance);
		return;
	}
	out->key_count = replica_view_data_keys(v);
	out->position = progress_position(c, instance);
	out->has_proof = failover_has_proof(c, instance);
	out->may_have_more = newest && !progress_contains(c, newest, instance);
}

/* If a promotion would have to wait until some follower has finished its full sync, returns that
 * follower. Otherwise returns NULL. */
static const struct instance *follower_in_the_way(const struct server_case *c)
{
	for (uint32_t i = 0; i < c->record.follower_count; i++) {
		const struct follower_entry *follower = &c->record.followers[i];
		const struct instance *instance = case_instance(c, follower->address);
		const struct replica_client *client =
		    replica_view_replica(&case_primary(c)->view, follower->process);
		if (!instance || follower->state == FOLLOWER_HELD) continue;
		if (follower->state == FOLLOWER_JOINING && instance->is_answering &&
		    !instance->view.is_loading)
			continue;
		if (instance_is(instance, follower->process)
			? !progress_has_data(c, instance)
			: case_has_failed(c, instance) && client && client->is_in_full_sync)
			return instance;
	}
	return NULL;
}

/* A server is protected if its primary can fail without harm. If this server is not protected,
 * write the reason to r->why. r->instances must already be filled in. */
static void explain_protection(const struct server_case *c, struct replica_set_report *r)
{
	const struct replica_report *in_step = NULL, *other = NULL;
	for (uint32_t i = 0; i < r->instance_count; i++) {
		const struct replica_report *instance = &r->instances[i];
		if (instance->role == REPLICA_ROLE_REPLICA) in_step = instance;
		else if (instance->role != REPLICA_ROLE_PRIMARY && (!other || instance->problem[0]))
			other = instance;
	}
	if (in_step && !c->record.alone) {
		const struct instance *busy = follower_in_the_way(c);
		if (busy)
			SAY(r->why, "a promotion would wait for the full sync of %s",
			    busy->address);
		return;
	}
	if (in_step || !other) SAY(r->why, "no replica has confirmed all writes yet");
	else if (other->problem[0])
		SAY(r->why, "no replica is in sync: %.100s: %.400s", other->address,
		    other->problem);
	else SAY(r->why, "no replica is in sync: %s is catching up", other->address);
}

bool case_report(const struct server_case *c, struct replica_set_report *out)
{
	const struct instance *primary = case_primary(c);
	for (uint32_t i = 0; i < c->instance_count; i++)
		if (c->instances[i]->is_listed && !c->instances[i]->is_tried) return false;
	if (primary && !primary->is_answering && !case_has_failed(c, primary)) return false;
	/* The primary counts as working if it is a master, and its run_id matches both the record
	 * and its label. The label is a key on each instance that names the primary. It may be
	 * missing, if the application has deleted it.
	 *
	 * The record and the label also have a term, which counts promotions. This check ignores
	 * the terms on purpose. A promotion first raises the term in the record. If the promotion
	 * is then aborted, the primary keeps working, but its label has the old term for a
	 * moment. */
	if (primary &&
	    !(instance_is(primary, c->record.primary.process) && primary->view.role.is_master &&
	      (primary->view.has_label
		   ? strcmp(primary->view.label.process, c->record.primary.process) == 0
		   : progress_has_data(c, primary))))
		primary = NULL;
	*out = (struct replica_set_report){ .term = c->has_record ? c->record.term : 0,
					    .needs_operator = c->needs_operator };
	const bool has_failed = c->has_record && !primary && c->why[0];
	const struct instance *newest = has_failed ? forced_choice(c) : NULL;
	for (uint32_t i = 0;
	     i < c->instance_count && out->instance_count <= PRIMARIES_FOLLOWERS_MAX; i++) {
		if (!c->instances[i]->is_listed) continue;
		struct replica_report *instance = &out->instances[out->instance_count++];
		report_instance(c, primary, c->instances[i], instance);
		foreign_report_add(&out->foreign, &c->instances[i]->foreign.found);
		if (has_failed) report_data(c, newest, c->instances[i], &instance->data);
	}
	if (newest) memcpy(out->newest, newest->address, sizeof(out->newest));
	if (primary) memcpy(out->primary, primary->address, sizeof(out->primary));
	if (c->why[0]) SAY(out->why, "%s", c->why);
	else if (primary) explain_protection(c, out);
	else if (c->memory.switchover.phase == SWITCHOVER_PAUSED)
		SAY(out->why, "%s is being made the primary", c->memory.switchover.target.address);
	else if (c->has_record)
		SAY(out->why, "%s is being made the primary%s%s", c->record.primary.address,
		    case_primary(c)->why[0] ? ": " : "", case_primary(c)->why);
	else SAY(out->why, "replication is being set up");
	out->is_protected = out->why[0] == '\0';
	return true;
}
