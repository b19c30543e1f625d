/* healthy_primary.c - the rules for a healthy primary. */
#include "agent/promote/healthy_primary.h"

#include <stdio.h>

#include "agent/promote/counting.h"
#include "agent/promote/fitness.h"
#include "agent/promote/joining.h"
#include "agent/promote/lag.h"
#include "agent/promote/leaving.h"

/* When the coordinator stops managing a server, it waits this long before deleting the key with the
 * number of copies. Proxies that have not got the new ring yet still read that key. */
enum { RELEASE_US = 5000000 };

/* --- the primary --------------------------------------------------------------------------- */

bool healthy_primary_is_active(const struct server_case *c)
{
	const struct instance *primary = case_primary(c);
	if (!instance_is(primary, c->record.primary.process)) return false;
	const struct replica_view *v = &primary->view;
	return v->role.is_master && v->label.term == c->record.term &&
	       strcmp(v->label.process, v->role.process) == 0 &&
	       strcmp(v->label.server, c->settings.server) == 0;
}

/* Make sure that only followers can replicate from the primary: disconnect unknown replicas, and
 * delete the ACL users of replicas that are no longer followers. WAIT counts any replica, so an
 * unknown replica could be the only one that confirms a write. A promotion would then lose that
 * write. */
static bool guard(struct server_case *c, struct instance *primary, struct step *out)
{
	const struct replica_view *v = &primary->view;
	for (uint32_t i = 0; i < v->replica_count; i++) {
		if (case_has_follower_process(c, v->replicas[i].process)) continue;
		c->memory.needs_replica_since_us = 0;
		if (c->record.alone && c->record.cutoff.term == 0)
			return step_command(out, STEP_GUARD, primary);
		leaving_set_alone(c, "an unknown replica may have confirmed writes", out);
		out->record.cutoff = (struct data_position){ 0 };
		return true;
	}
	for (uint32_t i = 0; i < v->user_count; i++) {
		if (case_has_follower_process(c, v->users[i])) continue;
		c->memory.needs_replica_since_us = 0;
		memcpy(out->process, v->users[i], sizeof(out->process));
		return step_command(out, STEP_REVOKE, primary);
	}
	if (c->memory.guarded_us != 0 && c->now_us < c->memory.guarded_us + RENEW_US) return false;
	return step_command(out, STEP_GUARD, primary);
}

static uint32_t wanted_copies(struct server_case *c, const struct replica_view *primary)
{
	if (!c->record.alone) return 2;
	if (c->settings.mode != CASE_IN_FORCE) return 1;
	if (primary->copies == 1 && !leaving_is_done(c)) return 1;
	if (c->settings.needs_two) return 2;
	if (c->now_us < c->expect_until_us) {
		case_hurry(c, JOINING_POLL_MS);
		return 2;
	}
	const bool asks_two = primary->copies == 2 && healthy_primary_is_active(c);
	return lag_any_in_sync(c, asks_two ? case_stale_us(c) : IN_SYNC_US) ? 2 : 1;
}

static bool mark(struct server_case *c, struct instance *primary, struct step *out)
{
	const struct replica_view *v = &primary->view;
	const uint32_t copies = wanted_copies(c, v);
	if (v->copies != 2 || copies != 2) c->memory.needs_replica_since_us = 0;
	if (v->copies == 1 && !c->record.alone && healthy_primary_is_active(c))
		return leaving_set_alone(c, "somebody else has set its number of copies to 1", out);
	if (healthy_primary_is_active(c) && v->copies == copies && v->min_replicas == copies - 1 &&
	    v->max_lag_s == REPLICA_LAG_MAX_S)
		return false;
	if (replica_view_refuses_writes(v)) return false;
	out->copies = copies;
	return step_command(out, STEP_MARK, primary);
}

/* Record the primary's version, settings and replication id. If the primary dies, even a new
 * coordinator can then check which replicas are fit, and which have its data. */
static bool record_traits(const struct server_case *c, const struct instance *primary,
			  struct step *out)
{
	const struct replica_view *v = &primary->view;
	if (!healthy_primary_is_active(c) || (fitness_same_traits(&c->record.traits, &v->traits) &&
					      strcmp(c->record.history, v->role.history) == 0))
		return false;
	struct primary_record next = c->record;
	next.traits = v->traits;
	snprintf(next.history, sizeof(next.history), "%.40s", v->role.history);
	return step_record(out, &next,
			   "the version, the settings and the replication id of %s are recorded",
			   primary->address);
}

/* --- the other instances ------------------------------------------------------------------- */

/* Each follower logs in to the primary with an ACL user of its own, named in the follower's
 * `masteruser` setting. These logins must not survive a restart. Otherwise the followers could log
 * in to a primary that has restarted empty, sync from it, and so lose their data.
 *
 * But when an operator runs CONFIG REWRITE or ACL SAVE, Redis saves the logins to a file. So the
 * coordinator saves the file again, with the logins disabled. The coordinator saves only right
 * after the operator has saved, because a save at any other time could overwrite a manual edit of
 * the file. */
static bool resave(const struct server_case *c, struct step *out)
{
	for (uint32_t i = 0; i < c->instance_count; i++) {
		struct instance *instance = c->instances[i];
		const struct replica_view *v = &instance->view;
		if (!instance->is_listed || !instance->is_answering || instance->is_busy ||
		    (instance != case_primary(c) && !case_is_follower(c, instance)))
			continue;
		if (replica_view_has_new_rewrite(v) || replica_view_has_new_acl_save(v) ||
		    replica_view_has_lost_saved_user(v))
			return step_command(out, STEP_RESAVE, instance);
	}
	return false;
}

/* Disconnect the clients of the old primary, so that a proxy that has missed the promotion stops
 * reading from that instance. Wait until `dismiss_us`, so that proxies can first receive the
 * replies that are still outstanding. */
static bool dismiss(struct server_case *c, struct step *out)
{
	struct instance *retired = case_instance(c, c->retired.address);
	if (!instance_is(retired, c->retired.process) || retired == case_primary(c))
		c->dismiss_us = 0;
	if (c->dismiss_us == 0) return false;
	case_hurry(c, JOINING_POLL_MS);
	if (c->now_us < c->dismiss_us || retired->is_busy) return false;
	c->dismiss_us = 0;
	return step_command(out, STEP_DISMISS, retired);
}

static bool clear_alone(struct server_case *c, const struct instance *primary, struct step *out)
{
	if (!c->record.alone || primary->view.copies != 2) return false;
	if (c->memory.needs_replica_since_us == 0)
		c->memory.needs_replica_since_us = primary->view.asked_us;
	if (!lag_any_has_all(c, c->memory.needs_replica_since_us)) return false;
	struct primary_record next = c->record;
	next.alone = false;
	return step_record(out, &next, "a replica has every acknowledged write");
}

/* --- a server that the coordinator no longer manages --------------------------------------- */

static bool release(struct server_case *c, struct instance *primary, struct step *out)
{
	if (c->now_us < c->memory.plain_us + RELEASE_US) return false;
	if (c->memory.is_released) return step_command(out, STEP_FORGET, NULL);
	return step_command(out, STEP_RELEASE, primary);
}

bool healthy_primary_next(struct server_case *c, struct step *out)
{
	struct instance *primary = case_primary(c);
	const enum case_mode mode = c->settings.mode;
	if (mode == CASE_HANDED_OVER) {
		bool must_wait = false;
		return joining_end_pauses(c, out, &must_wait) ||
		       (!must_wait && release(c, primary, out));
	}
	if (!primary->view.role.is_master) return step_command(out, STEP_LEAD, primary);
	if (mode == CASE_CANDIDATE) return mark(c, primary, out);
	const bool is_over = mode == CASE_PLAIN && primary->is_listed && c->record.alone &&
			     c->record.follower_count == 0;
	if (is_over && release(c, primary, out)) return true;
	if (guard(c, primary, out) || mark(c, primary, out) || resave(c, out) || dismiss(c, out))
		return true;
	/* Do not run the rules of leaving.h until the old primary's clients are disconnected. Those
	 * rules could let the new primary acknowledge writes without a replica. Clients that still
	 * read from the old primary would not see those writes. */
	if ((c->dismiss_us == 0 && leaving_next(c, out)) || joining_next(c, out) ||
	    record_traits(c, primary, out) || clear_alone(c, primary, out))
		return true;
	return mode == CASE_IN_FORCE && healthy_primary_is_active(c) &&
	       !replica_view_refuses_writes(&primary->view) && counting_next(c, out);
}
