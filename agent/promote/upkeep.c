#include "agent/promote/upkeep.h"

#include <stdio.h>

#include "agent/promote/admission.h"

enum {
	RENEW_US = 60000000,  /* CONFIG REWRITE saves the users, so their passwords change */
	REJOIN_US = 5000000,  /* a follower without a link is told again */
	RELEASE_US = 5000000, /* proxies with the old ring still read the number of copies */
	JOINING_US = 2000000,
	JOINING_POLL_MS = 20,
	SYNCING_POLL_MS = 200,
};

/* --- how far the followers have come ------------------------------------------------------- */

static void measure(struct copy *copy, const struct copy_view *primary)
{
	struct copy_notes *n = &copy->notes;
	const struct copy_view *v = &copy->view;
	if (!v->role.is_linked || v->is_loading ||
	    strcmp(v->role.history, primary->role.history) != 0) {
		n->nudged_us = n->goal_us = 0;
		return;
	}
	/* After a full copy the link is up for a while before the primary sends anything. */
	if (n->nudged_us == 0 || primary->asked_us < n->nudged_us) return;
	if (n->goal_us != 0 && v->role.offset < n->goal) return;
	if (n->goal_us > n->proven_us) n->proven_us = n->goal_us;
	if (v->role.offset >= primary->role.offset) n->proven_us = primary->asked_us;
	n->goal = primary->role.offset;
	n->goal_us = primary->asked_us;
}

void upkeep_measure(struct server_case *c)
{
	const struct copy_view *primary = &case_primary(c)->view;
	const bool is_new_history = strcmp(c->notes.history, primary->role.history) != 0;
	snprintf(c->notes.history, sizeof(c->notes.history), "%.40s", primary->role.history);
	for (uint32_t i = 0; i < c->copy_count; i++) {
		struct copy *copy = c->copies[i];
		if (is_new_history) copy->notes.goal_us = 0;
		if (case_is_follower(c, copy)) measure(copy, primary);
	}
}

static bool any_in_step(const struct server_case *c, uint64_t age_us)
{
	for (uint32_t i = 0; i < c->copy_count; i++)
		if (case_is_in_step(c, c->copies[i], age_us)) return true;
	return false;
}

/* True if a follower that stays has all that the primary had at this time. */
static bool any_has_all(const struct server_case *c, uint64_t at_us)
{
	for (uint32_t i = 0; at_us != 0 && i < c->copy_count; i++)
		if (case_is_in_step(c, c->copies[i], case_stale_us(c)) &&
		    c->copies[i]->notes.proven_us >= at_us)
			return true;
	return false;
}

/* --- the primary --------------------------------------------------------------------------- */

bool upkeep_is_in_office(const struct server_case *c)
{
	const struct copy *primary = case_primary(c);
	if (!copy_is(primary, c->record.primary.process)) return false;
	const struct copy_view *v = &primary->view;
	return v->role.is_master && v->label.term == c->record.term &&
	       strcmp(v->label.process, v->role.process) == 0 &&
	       strcmp(v->label.server, c->settings.server) == 0;
}

static bool set_alone(const struct server_case *c, const char *why, struct step *out)
{
	struct primary_record next = c->record;
	next.alone = true;
	return step_record(out, &next, "the primary goes on alone: %s", why);
}

/* WAIT counts any replica, so only recorded followers may be connected. */
static bool guard(struct server_case *c, struct copy *primary, struct step *out)
{
	const struct copy_view *v = &primary->view;
	for (uint32_t i = 0; i < v->replica_count; i++) {
		if (case_has_follower_process(c, v->replicas[i].process)) continue;
		c->notes.two_us = 0;
		if (!c->record.alone)
			return set_alone(c, "an unknown replica may have confirmed writes", out);
		return step_order(out, STEP_GUARD, primary);
	}
	for (uint32_t i = 0; i < v->user_count; i++) {
		if (case_has_follower_process(c, v->users[i])) continue;
		c->notes.two_us = 0;
		memcpy(out->process, v->users[i], sizeof(out->process));
		return step_order(out, STEP_REVOKE, primary);
	}
	if (c->notes.guarded_us != 0 && c->now_us < c->notes.guarded_us + RENEW_US) return false;
	return step_order(out, STEP_GUARD, primary);
}

static uint32_t wanted_copies(struct server_case *c, const struct copy_view *primary)
{
	if (!c->record.alone) return 2;
	if (c->settings.mode != CASE_IN_FORCE) return 1;
	if (c->settings.needs_two) return 2;
	if (c->now_us < c->expect_until_us) {
		case_hurry(c, JOINING_POLL_MS);
		return 2;
	}
	const bool asks_two = primary->copies == 2 && upkeep_is_in_office(c);
	return any_in_step(c, asks_two ? case_stale_us(c) : IN_STEP_US) ? 2 : 1;
}

static bool mark(struct server_case *c, struct copy *primary, struct step *out)
{
	const struct copy_view *v = &primary->view;
	const uint32_t copies = wanted_copies(c, v);
	if (v->copies != 2 || copies != 2) c->notes.two_us = 0;
	if (v->copies == 1 && !c->record.alone && upkeep_is_in_office(c))
		return set_alone(c, "somebody else has set its number of copies to 1", out);
	if (upkeep_is_in_office(c) && v->copies == copies && v->min_replicas == copies - 1 &&
	    v->max_lag_s == REPLICA_LAG_MAX_S)
		return false;
	out->copies = copies;
	return step_order(out, STEP_MARK, primary);
}

/* --- followers that leave ------------------------------------------------------------------ */

static const char *why_leaving(const struct copy *copy)
{
	if (!copy || !copy->is_listed) return "was removed";
	return copy->is_answering ? "has restarted" : "does not answer";
}

/* True if writes can still expect a follower to confirm them. */
static bool expects_follower(const struct server_case *c)
{
	const uint64_t stale_us = case_stale_us(c);
	bool any_stays = false;
	for (uint32_t i = 0; i < c->record.follower_count; i++)
		any_stays |= !case_is_leaving(c, &c->record.followers[i]);
	const bool is_early = case_primary(c)->view.asked_us < c->notes.well_us + stale_us;
	return any_stays && (is_early || any_in_step(c, stale_us));
}

static bool drop_follower(struct server_case *c, struct copy *primary, uint32_t index,
			  struct step *out)
{
	const struct copy_process *follower = &c->record.followers[index];
	struct copy *copy = case_copy(c, follower->address);
	if (copy_view_has_user(&primary->view, follower->process)) {
		if (copy) copy->notes.revoked_us = 0;
		memcpy(out->process, follower->process, sizeof(out->process));
		return step_order(out, STEP_REVOKE, primary);
	}
	if (copy && copy->notes.revoked_us == 0) copy->notes.revoked_us = primary->view.asked_us;
	struct primary_record next = c->record;
	if (!next.alone && !(copy && any_has_all(c, copy->notes.revoked_us))) {
		case_hurry(c, JOINING_POLL_MS);
		if (copy && expects_follower(c)) return false;
		next.alone = true;
	}
	next.followers[index] = next.followers[--next.follower_count];
	return step_record(out, &next, "replica %s %s", follower->address, why_leaving(copy));
}

static bool drop_followers(struct server_case *c, struct copy *primary, struct step *out)
{
	/* First, so that writes need no replica when the last one is disconnected. With
	 * `write_copies_min: 2` no write goes on alone, so a follower that lags has them all. */
	if (!c->record.alone && !c->settings.needs_two && !expects_follower(c))
		return set_alone(c, "no replica is in step", out);
	for (uint32_t i = 0; i < c->record.follower_count; i++) {
		const struct copy_process *follower = &c->record.followers[i];
		if (case_is_leaving(c, follower)) {
			if (drop_follower(c, primary, i, out)) return true;
		} else {
			case_copy(c, follower->address)->notes.revoked_us = 0;
		}
	}
	return false;
}

/* --- replicas that join -------------------------------------------------------------------- */

static bool needs_order_to_follow(const struct server_case *c, const struct copy *primary,
				  const struct copy *copy)
{
	const struct copy_view *v = &copy->view;
	const uint64_t age_us = c->now_us - copy->notes.joined_us;
	if (copy->notes.joined_us == 0 || copy->notes.granted_us != 0 || age_us >= RENEW_US)
		return true;
	if (!v->role.is_replica || v->master_port != primary->port ||
	    strcmp(v->master_host, primary->host) != 0)
		return true;
	if (!copy_view_has_user(&primary->view, v->role.process)) return true;
	return !v->role.is_linked && !v->role.is_syncing && age_us >= REJOIN_US;
}

static bool join(struct server_case *c, struct copy *primary, struct copy *copy, struct step *out)
{
	char why[COPIES_WHY_SIZE];
	if (!primary_record_follower(&c->record, copy->address)) {
		if (c->record.follower_count == PRIMARIES_FOLLOWERS_MAX ||
		    !admission_may_join(c, primary, copy, why))
			return false;
		struct primary_record next = c->record;
		next.followers[next.follower_count++] = copy_process_of(copy);
		return step_record(out, &next, "replica %s joins", copy->address);
	}
	if (!case_is_follower(c, copy)) return false;
	if (!case_is_in_step(c, copy, case_stale_us(c)) || c->record.alone)
		case_hurry(c, c->now_us < copy->notes.joined_us + JOINING_US ? JOINING_POLL_MS
									     : SYNCING_POLL_MS);
	if (copy->view.is_loading) return false;
	out->follower = copy;
	if (needs_order_to_follow(c, primary, copy))
		return copy->notes.granted_us != 0 ? step_order(out, STEP_FOLLOW, copy)
						   : step_order(out, STEP_GRANT, primary);
	const bool is_linked = copy->view.role.is_linked &&
			       strcmp(copy->view.role.history, primary->view.role.history) == 0;
	return is_linked && copy->notes.nudged_us == 0 && step_order(out, STEP_NUDGE, primary);
}

static bool join_replicas(struct server_case *c, struct copy *primary, struct step *out)
{
	for (uint32_t i = 0; i < c->copy_count; i++) {
		struct copy *copy = c->copies[i];
		if (copy == primary || !copy->is_answering || copy->is_busy) continue;
		if (copy->is_listed && join(c, primary, copy, out)) return true;
		if (!copy->is_listed && copy->notes.joined_us != 0 &&
		    !primary_record_follower(&c->record, copy->address))
			return step_order(out, STEP_DETACH, copy);
	}
	return false;
}

static bool clear_alone(struct server_case *c, const struct copy *primary, struct step *out)
{
	if (!c->record.alone || primary->view.copies != 2) return false;
	if (c->notes.two_us == 0) c->notes.two_us = primary->view.asked_us;
	if (!any_has_all(c, c->notes.two_us)) return false;
	struct primary_record next = c->record;
	next.alone = false;
	return step_record(out, &next, "a replica has every acknowledged write");
}

/* --- a server that the coordinator no longer manages --------------------------------------- */

static bool release(struct server_case *c, struct copy *primary, struct step *out)
{
	if (c->now_us < c->notes.plain_us + RELEASE_US) return false;
	if (c->notes.is_released) return step_order(out, STEP_FORGET, NULL);
	return step_order(out, STEP_RELEASE, primary);
}

bool upkeep_next(struct server_case *c, struct step *out)
{
	struct copy *primary = case_primary(c);
	const enum case_mode mode = c->settings.mode;
	if (mode == CASE_HANDED_OVER) return release(c, primary, out);
	if (!primary->view.role.is_master) return step_order(out, STEP_LEAD, primary);
	if (mode == CASE_CANDIDATE) return mark(c, primary, out);
	const bool is_over = mode == CASE_PLAIN && primary->is_listed && c->record.alone &&
			     c->record.follower_count == 0;
	if (is_over && release(c, primary, out)) return true;
	return guard(c, primary, out) || mark(c, primary, out) || drop_followers(c, primary, out) ||
	       join_replicas(c, primary, out) || clear_alone(c, primary, out);
}
