/* joining.c - adds followers, and guides them through a full sync. */
#include "agent/promote/joining.h"

#include "agent/promote/admission.h"
#include "agent/promote/fitness.h"
#include "agent/promote/lag.h"
#include "agent/promote/leaving.h"
#include "agent/promote/progress.h"

enum {
	REJOIN_US = 5000000, /* repeat REPLICAOF after this time if a follower has not connected */
	JOINING_US = 2000000,
	/* A back-off starts when a follower needs more than this many full syncs in a row. */
	FULL_SYNCS_MAX = 3,
	REST_MAX_MINUTES = 32,
};

static void count_full_sync(const struct server_case *c, struct instance_memory *n)
{
	if (++n->full_sync_count <= FULL_SYNCS_MAX) return;
	n->full_sync_count = 0;
	if (n->rest_minutes < REST_MAX_MINUTES)
		n->rest_minutes += n->rest_minutes + !n->rest_minutes;
	n->rest_until_us = c->now_us + n->rest_minutes * 60000000ULL;
}

void joining_watch(struct server_case *c)
{
	const struct replica_view *primary = &case_primary(c)->view;
	const bool has_begun_one = primary->full_sync_count > c->memory.full_sync_count;
	/* If the primary's count of INFO calls has dropped, somebody has run CONFIG RESETSTAT. That
	 * command also resets the count of CONFIG REWRITE calls. So we may have missed a rewrite
	 * that saved the replication passwords to the configuration file. With those saved
	 * passwords, a replica could sync from a primary that has restarted empty. So renew the
	 * passwords, which makes the saved ones useless. */
	const bool was_reset = primary->info_calls < c->memory.info_calls;
	c->memory.full_sync_count = primary->full_sync_count;
	c->memory.info_calls = primary->info_calls;
	for (uint32_t i = 0; i < c->record.follower_count; i++) {
		const struct follower_entry *follower = &c->record.followers[i];
		const struct replica_client *client =
		    replica_view_replica(primary, follower->process);
		struct instance *instance = case_instance(c, follower->address);
		if (!instance) continue;
		struct instance_memory *n = &instance->memory;
		/* INFO does not say which replica got the full sync. A full sync needs a new
		 * connection, so assume that each follower whose connection has changed got one. */
		if (has_begun_one && n->joined_us != 0 &&
		    (!client || client->id != n->connection_id))
			count_full_sync(c, n);
		else if (instance->view.role.is_linked &&
			 lag_has_kept_up(c, instance, case_stale_us(c)))
			n->full_sync_count = n->rest_minutes = 0;
		n->connection_id = client ? client->id : 0;
		if (was_reset) n->joined_us = 0;
	}
}

static bool points_at(const struct instance *instance, const struct instance *primary)
{
	const struct replica_view *v = &instance->view;
	return v->role.is_replica && v->master_port == primary->port &&
	       strcmp(v->master_host, primary->host) == 0;
}

static bool is_linked(const struct instance *instance, const struct instance *primary)
{
	const struct replica_view *v = &instance->view;
	return v->role.is_linked && !v->is_loading &&
	       strcmp(v->role.history, primary->view.role.history) == 0;
}

/* --- the record ---------------------------------------------------------------------------- */

static bool record_state(const struct server_case *c, const struct instance *instance,
			 enum follower_state state, const char *what, struct step *out)
{
	struct primary_record next = c->record;
	const struct instance_process process = instance_process_of(instance);
	primary_record_set_follower(&next, &process, state);
	return step_record(out, &next, "replica %s %s", instance->address, what);
}

/* True if the unfit `instance` should follow anyway. If no replica is fit, an unfit follower that
 * can still replicate is better than no follower. */
static bool is_last_resort(const struct server_case *c, const struct instance *instance)
{
	for (uint32_t i = 0; i < c->instance_count; i++) {
		const struct instance *other = c->instances[i];
		if (other != case_primary(c) && other->is_listed && other->is_answering &&
		    fitness_is_good(c, other))
			return false;
	}
	return leaving_nobody_waits(c) && fitness_can_follow(c, instance);
}

static bool admit(struct server_case *c, struct instance *instance, struct step *out)
{
	const struct instance *primary = case_primary(c);
	char why[REPORT_WHY_SIZE];
	if (instance->view.is_loading) return false;
	/* Detach an unfit replica. Otherwise it would try to log in to the primary once a
	 * second. */
	if (!fitness_is_good(c, instance) && !is_last_resort(c, instance))
		return points_at(instance, primary) && step_command(out, STEP_DETACH, instance);
	if (c->record.follower_count == PRIMARIES_FOLLOWERS_MAX ||
	    !admission_may_join(c, primary, instance, why))
		return false;
	instance->memory.granted_us = 0;
	instance->memory.is_new = true;
	return record_state(c, instance, c->record.alone ? FOLLOWER_ACTIVE : FOLLOWER_JOINING,
			    "joins", out);
}

/* True if the primary has begun a snapshot for this instance, and the instance has not finished
 * loading it. */
static bool gets_snapshot(const struct instance *instance)
{
	return instance->view.role.is_syncing || instance->view.is_loading;
}

static bool has_other_in_sync(const struct server_case *c, const struct instance *instance)
{
	for (uint32_t i = 0; i < c->instance_count; i++)
		if (c->instances[i] != instance && c->instances[i]->view.role.is_linked &&
		    lag_is_in_sync(c, c->instances[i], case_stale_us(c)))
			return true;
	return false;
}

/* Take the next step to hold a follower that is in a full sync. joining.h lists the steps. */
static bool hold(struct server_case *c, struct instance *instance, struct step *out)
{
	struct instance_memory *n = &instance->memory;
	case_hurry(c, JOINING_POLL_MS);
	out->follower = instance;
	if (n->held_us == 0) return step_command(out, STEP_HOLD, instance);
	if (n->granted_us == 0) return step_command(out, STEP_GRANT, case_primary(c));
	if (instance->view.asked_us < n->granted_us) return false;
	if (n->sealed_us < n->granted_us || n->sealed_us < n->held_us) n->sealed_us = c->now_us;
	return lag_any_has_all(c, n->sealed_us) &&
	       record_state(c, instance, FOLLOWER_HELD, "is held until it has its full sync", out);
}

/* A follower that has become empty blocks a promotion, because it may have been the only follower
 * to confirm some writes. To allow promotions again, pause the empty follower, and wait until
 * another follower has all writes. Then record the empty follower as joining: a promotion ignores a
 * joining follower that is empty. */
static bool set_aside(struct server_case *c, struct instance *instance, struct step *out)
{
	if (c->record.alone || !case_follows_as(c, instance, FOLLOWER_ACTIVE) ||
	    progress_has_data(c, instance) || instance->view.role.is_linked ||
	    gets_snapshot(instance) || !has_other_in_sync(c, instance))
		return false;
	if (instance->memory.held_us == 0) return step_command(out, STEP_HOLD, instance);
	return lag_any_has_all(c, instance->memory.held_us) &&
	       record_state(c, instance, FOLLOWER_JOINING, "has not synced yet", out);
}

static bool change_state(struct server_case *c, struct instance *instance,
			 enum follower_state state, struct step *out)
{
	const bool has_link = is_linked(instance, case_primary(c));
	const bool is_damaged = primary_record_is_damaged(&c->record, instance->address);
	if (is_damaged && has_link && instance->memory.has_lost_history) {
		struct primary_record next = c->record;
		primary_record_remove_damaged(&next, instance->address);
		return step_record(out, &next, "replica %s has all data again", instance->address);
	}
	if (state == FOLLOWER_DISCONNECTED)
		return record_state(c, instance, FOLLOWER_ACTIVE, "is back", out);
	if (state != FOLLOWER_ACTIVE && has_link && !is_damaged) {
		/* The follower is still paused, and follow() ends a pause only if `held_us` is set.
		 * But `held_us` may be 0, for example if another coordinator began the pause. So
		 * set it here. */
		instance->memory.held_us = c->now_us;
		return record_state(c, instance, FOLLOWER_ACTIVE, "has finished its sync", out);
	}
	return state == FOLLOWER_HELD && !gets_snapshot(instance) &&
	       record_state(c, instance, FOLLOWER_JOINING, "needs another full sync", out);
}

/* --- commands ------------------------------------------------------------------------------ */

static bool needs_command_to_follow(const struct server_case *c, const struct instance *primary,
				    const struct instance *instance)
{
	const struct replica_view *v = &instance->view;
	const uint64_t age_us = c->now_us - instance->memory.joined_us;
	if (instance->memory.joined_us == 0 || instance->memory.granted_us != 0 ||
	    age_us >= RENEW_US)
		return true;
	if (!points_at(instance, primary) ||
	    !replica_view_has_user(&primary->view, v->role.process))
		return true;
	return !v->role.is_linked && !v->role.is_syncing && age_us >= REJOIN_US;
}

static bool follow(struct server_case *c, struct instance *instance, struct step *out)
{
	struct instance *primary = case_primary(c);
	struct instance_memory *n = &instance->memory;
	const bool has_link = is_linked(instance, primary);
	const bool holds =
	    case_follows_as(c, instance, FOLLOWER_JOINING) || (n->held_us != 0 && !has_link);
	const bool needs_full_sync =
	    primary_record_is_damaged(&c->record, instance->address) && !n->has_lost_history;
	out->follower = instance;
	if (!needs_full_sync && (holds || n->held_us == 0) &&
	    !needs_command_to_follow(c, primary, instance))
		return has_link && n->nudged_us == 0 &&
		       case_follows_as(c, instance, FOLLOWER_ACTIVE) &&
		       !primary_record_is_damaged(&c->record, instance->address) &&
		       step_command(out, STEP_NUDGE, primary);
	if (n->granted_us == 0) return step_command(out, STEP_GRANT, primary);
	n->granted_us = 0;
	if (!holds) n->held_us = 0;
	out->holds = holds;
	out->needs_full_sync = needs_full_sync;
	return step_command(out, STEP_FOLLOW, instance);
}

static bool join(struct server_case *c, struct instance *instance, struct step *out)
{
	const struct follower_entry *follower =
	    primary_record_follower(&c->record, instance->address);
	if (!follower) return admit(c, instance, out);
	if (leaving_is_due(c, follower))
		return follower->state == FOLLOWER_DISCONNECTED && !instance->view.is_loading &&
		       points_at(instance, case_primary(c)) &&
		       step_command(out, STEP_DETACH, instance);
	if (fitness_is_good(c, instance) && (!lag_has_kept_up(c, instance, case_stale_us(c)) ||
					     (c->record.alone && !instance->memory.is_slow)))
		case_hurry(c, c->now_us < instance->memory.joined_us + JOINING_US
				  ? JOINING_POLL_MS
				  : SYNCING_POLL_MS);
	if (change_state(c, instance, follower->state, out) || set_aside(c, instance, out))
		return true;
	if (follower->state == FOLLOWER_HELD) return false;
	if (gets_snapshot(instance) && points_at(instance, case_primary(c)) &&
	    has_other_in_sync(c, instance))
		return hold(c, instance, out);
	return !instance->view.is_loading && follow(c, instance, out);
}

bool joining_end_pauses(struct server_case *c, struct step *out, bool *must_wait_out)
{
	*must_wait_out = false;
	for (uint32_t i = 0; i < c->record.follower_count; i++) {
		const struct follower_entry *follower = &c->record.followers[i];
		struct instance *instance = case_instance(c, follower->address);
		if (!instance || instance->memory.is_unpaused) continue;
		if (!instance_is(instance, follower->process) || instance->is_busy) {
			*must_wait_out |= !leaving_is_useless(c, follower);
			continue;
		}
		if (follower->state != FOLLOWER_ACTIVE)
			return record_state(c, instance, FOLLOWER_ACTIVE, "is no longer held", out);
		instance->memory.held_us = 0;
		return step_command(out, STEP_UNPAUSE, instance);
	}
	return false;
}

/* Turn an instance that was removed from the spec into a standalone master. If the instance is a
 * former primary and has not synced from its successor, its label still names it as the primary.
 * Change that label first. Otherwise a proxy that has missed the promotion would use this
 * instance. */
static bool make_standalone(struct instance *instance, struct step *out)
{
	const struct replica_view *v = &instance->view;
	const bool names_itself = v->has_label && strcmp(v->label.process, v->role.process) == 0;
	return step_command(out, names_itself ? STEP_DISOWN : STEP_STANDALONE, instance);
}

bool joining_next(struct server_case *c, struct step *out)
{
	for (uint32_t i = 0; i < c->instance_count; i++) {
		struct instance *instance = c->instances[i];
		if (instance == case_primary(c) || !instance->is_answering || instance->is_busy)
			continue;
		if (instance->is_listed)
			instance->memory.must_become_standalone =
			    points_at(instance, case_primary(c)) ||
			    replica_view_is_detached(&instance->view);
		/* After a promotion, clients may still read from the old primary. Until they are
		 * disconnected, only the old primary may follow the new one. Otherwise another
		 * replica could confirm a write first. That write would be acknowledged before the
		 * old primary has it, and those clients would miss it. */
		if (c->dismiss_us != 0 && !instance_is(instance, c->retired.process)) continue;
		if (instance->is_listed && join(c, instance, out)) return true;
		if (!instance->is_listed && instance->memory.must_become_standalone &&
		    !instance->view.is_loading &&
		    !primary_record_follower(&c->record, instance->address))
			return make_standalone(instance, out);
	}
	return false;
}
