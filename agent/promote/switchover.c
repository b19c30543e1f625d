/* switchover.c - a planned promotion. */
#include "agent/promote/switchover.h"

#include <stdio.h>

#include "agent/promote/fitness.h"
#include "agent/promote/lag.h"
#include "agent/promote/leaving.h"
#include "agent/promote/new_term.h"
#include "agent/promote/progress.h"
#include "common/model/pool/advice.h"

enum {
	DRAIN_US = 1000000, /* writes pause at most this long for the target to catch up */
	/* Once the target has caught up, this limit replaces DRAIN_US. Both count from the start of
	 * the pause. The remaining steps exceed this limit only if an instance stops answering. */
	FINISH_US = 3000000,
	/* an operator's request waits this long for its target to be in sync */
	PATIENCE_US = 10000000,
	RETRY_US = 60000000,	 /* wait this long after an automatic switchover has failed */
	SICK_RETRY_US = 2000000, /* replaces RETRY_US if the primary refuses writes */
	/* the old primary's clients are disconnected after this delay, so that proxies can read its
	 * last replies */
	DISMISS_US = 300000,
	DRAIN_POLL_MS = 5,
	TARGET_POLL_MS = 50,
};

/* True if the primary refuses writes, and `instance` has all of the primary's data. A primary that
 * refuses writes also refuses to sync replicas, so a replica's lag cannot be measured. Compare the
 * data instead. */
static bool has_all_of_sick_primary(const struct server_case *c, const struct instance *instance)
{
	const struct instance *primary = case_primary(c);
	return replica_view_refuses_writes(&primary->view) && progress_has_data(c, instance) &&
	       !primary_record_is_damaged(&c->record, instance->address) &&
	       progress_contains(c, instance, primary);
}

static bool can_take_over(const struct server_case *c, const struct instance *instance,
			  uint64_t age_us)
{
	if (!case_is_follower(c, instance) ||
	    leaving_is_useless(c, primary_record_follower(&c->record, instance->address)))
		return false;
	return has_all_of_sick_primary(c, instance) ||
	       (instance->view.role.is_linked && lag_is_in_sync(c, instance, age_us));
}

/* Returns the best follower that is in sync, or NULL. If `address` is not "", only that instance is
 * considered. If the last switchover failed, its target is chosen only if no other follower
 * qualifies. A follower with replica-priority 0 comes even after that target, unless the primary
 * refuses writes and must be replaced soon. */
static struct instance *choose_target(const struct server_case *c, const char *address,
				      uint64_t age_us)
{
	struct instance *best = NULL, *failed = NULL;
	for (uint32_t i = 0; i < c->instance_count; i++) {
		struct instance *instance = c->instances[i];
		if (address[0] && strcmp(address, instance->address) != 0) continue;
		if (!can_take_over(c, instance, age_us)) continue;
		if (instance_is(instance, c->memory.switchover.target.process)) failed = instance;
		else if (new_term_prefers(instance, best)) best = instance;
	}
	if (!best || !failed) return best ? best : failed;
	const bool is_urgent = replica_view_refuses_writes(&case_primary(c)->view);
	return best->view.is_last_choice && !failed->view.is_last_choice && !is_urgent ? failed
										       : best;
}

/* Followers are polled one by one, so a better follower may be found in sync a moment later. */
static bool has_better_follower(const struct server_case *c, const struct instance *target)
{
	for (uint32_t i = 0; i < c->instance_count; i++) {
		const struct instance *instance = c->instances[i];
		if (case_follows_as(c, instance, FOLLOWER_ACTIVE) &&
		    new_term_prefers(instance, target))
			return true;
	}
	return false;
}

static bool start(struct server_case *c, const struct instance *target, struct step *out)
{
	c->memory.switchover = (struct planned_switchover){ .phase = SWITCHOVER_PAUSING,
							    .target = instance_process_of(target) };
	c->memory.raised_term = 0;
	return new_term_raise(c, out);
}

static bool begin_for_wish(struct server_case *c, struct step *out)
{
	struct planned_switchover *h = &c->memory.switchover;
	const char *to = c->wish.to;
	const struct instance *named = to[0] ? case_instance(c, to) : NULL;
	if (to[0] && (!named || !named->is_listed))
		return step_refuse(out, "%s is not an address of %s", to, c->settings.server);
	if (named && case_has_failed(c, named))
		return step_refuse(out, "%s does not answer: %s", to, named->why);
	char why[REPORT_WHY_SIZE];
	if (named && named->is_answering && !fitness_check(c, case_primary(c), named, why))
		return step_refuse(out, "%.100s %.450s", to, why);
	const struct instance *target = choose_target(c, to, IN_SYNC_US);
	if (h->wanted_us == 0) h->wanted_us = c->now_us;
	if (target && (named || !has_better_follower(c, target) ||
		       c->now_us >= h->wanted_us + case_stale_us(c)))
		return start(c, target, out);
	case_hurry(c, TARGET_POLL_MS);
	if (target || (c->record.follower_count > 0 && c->now_us < h->wanted_us + PATIENCE_US))
		return false;
	h->wanted_us = 0;
	if (to[0]) return step_refuse(out, "%s is not in sync with the primary", to);
	return step_refuse(out, "no replica is in sync with the primary");
}

static bool could_follow(const struct server_case *c, const struct instance *instance,
			 const struct instance *primary)
{
	char why[REPORT_WHY_SIZE];
	return fitness_check(c, primary, instance, why);
}

static void explain_broken_disk(struct server_case *c, const struct instance *target)
{
	const struct case_settings *s = &c->settings;
	const int n =
	    snprintf(c->why, sizeof(c->why), "the primary %.100s cannot write to its disk; ",
		     c->record.primary.address);
	char *rest = c->why + n;
	const size_t size = sizeof(c->why) - (size_t)n;
	c->needs_operator = target && !s->is_automatic;
	if (c->needs_operator)
		snprintf(rest, size, "%.400s",
			 ADVISE(PROMOTE, .pool = s->pool, .server = s->server));
	else if (target) snprintf(rest, size, "a replica is being promoted");
	else snprintf(rest, size, "no fit replica has all its writes, so fix the disk");
}

bool switchover_begin(struct server_case *c, struct step *out)
{
	if (c->has_wish) return begin_for_wish(c, out);
	c->memory.switchover.wanted_us = 0;
	const struct instance *primary = case_primary(c);
	const struct case_memory *n = &c->memory;
	const struct instance *target = choose_target(c, "", case_stale_us(c));
	const bool is_sick =
	    c->settings.mode == CASE_IN_FORCE && replica_view_refuses_writes(&primary->view);
	const uint64_t retry_us = is_sick ? SICK_RETRY_US : RETRY_US;
	if (is_sick) explain_broken_disk(c, target);
	if (!target ||
	    (n->switchover.failed_us != 0 && c->now_us < n->switchover.failed_us + retry_us))
		return false;
	const bool leads_back =
	    primary->rack_rank == RACK_NOT_PREFERRED && target->rack_rank != RACK_NOT_PREFERRED &&
	    (!target->view.is_last_choice || primary->view.is_last_choice) &&
	    n->protected_us != 0 && c->now_us >= n->protected_us + case_stale_us(c) &&
	    could_follow(c, primary, target);
	if (primary->is_listed && !(c->settings.is_automatic && (is_sick || leads_back)))
		return false;
	case_hurry(c, TARGET_POLL_MS);
	return can_take_over(c, target, IN_SYNC_US) && start(c, target, out);
}

/* Abort the switchover. If the primary is already detached, healthy_primary.c makes it a master
 * again. */
static bool undo(struct server_case *c, struct instance *primary, const char *why, struct step *out)
{
	struct planned_switchover *h = &c->memory.switchover;
	h->phase = SWITCHOVER_UNDOING;
	snprintf(h->why, sizeof(h->why), "%.100s %s", h->target.address, why);
	return step_command(out, STEP_UNPAUSE, primary);
}

static bool end_undone(struct server_case *c, struct step *out)
{
	const struct planned_switchover was = c->memory.switchover;
	c->memory.switchover =
	    (struct planned_switchover){ .target = was.target, .failed_us = c->now_us };
	case_hurry(c, DRAIN_POLL_MS);
	return c->has_wish && step_refuse(out, "%s; the primary continues", was.why);
}

static struct primary_record record_of(const struct server_case *c, const struct instance *target,
				       bool has_every_write)
{
	const struct instance *primary = case_primary(c);
	struct primary_record next = new_term_record(c, target);
	for (uint32_t i = 0; i < c->instance_count; i++) {
		const struct instance *instance = c->instances[i];
		if (instance == primary || (case_is_follower(c, instance) && !instance->is_busy &&
					    progress_contains(c, instance, target)))
			new_term_keep_follower(&next, instance);
	}
	if (!has_every_write) return next;
	memcpy(next.heir_of, c->record.primary.process, sizeof(next.heir_of));
	next.heir_since =
	    c->record.primary_since ? c->record.primary_since : primary->view.label.term;
	return next;
}

/* The last steps: detach the followers, check the target's data, and record the target as the
 * primary. The old primary is already detached, so its data is final. */
static bool finish(struct server_case *c, struct instance *primary, struct instance *target,
		   struct step *out)
{
	const struct planned_switchover *h = &c->memory.switchover;
	for (uint32_t i = 0; i < c->instance_count; i++) {
		struct instance *instance = c->instances[i];
		if (case_is_follower(c, instance) && !instance->is_busy &&
		    !instance->view.is_loading && !replica_view_is_detached(&instance->view) &&
		    (instance == target || !case_follows_as(c, instance, FOLLOWER_HELD)))
			return step_command(out, STEP_DETACH, instance);
	}
	if (target->is_busy || !replica_view_is_detached(&target->view)) return false;
	/* The target caught up while the primary was paused (`is_exact`). But the pause expires by
	 * itself after SWITCHOVER_PAUSE_MS, and the primary then runs writes again.
	 * - If the primary was detached before the pause expired, the target has every write. The
	 *   primary's offset may still be higher, but only because of replication pings.
	 * - If the primary was detached later, the target must have reached the primary's
	 *   offset. */
	const bool has_every_write =
	    h->is_exact &&
	    (h->is_detached_in_time || target->view.role.offset >= primary->view.role.offset);
	if (!progress_has_data(c, target) ||
	    (!has_every_write && !has_all_of_sick_primary(c, target)))
		return undo(c, primary, "is missing writes that came after the pause", out);
	const struct primary_record next = record_of(c, target, has_every_write);
	new_term_expect_replica(c);
	c->retired = c->record.primary;
	c->dismiss_us = c->now_us + DISMISS_US;
	out->is_promotion = true;
	return step_record(
	    out, &next, "%s is the primary in term %llu: planned, in place of %s%s",
	    target->address, (unsigned long long)next.term, primary->address,
	    replica_view_refuses_writes(&primary->view) ? ", which cannot write to its disk" : "");
}

bool switchover_next(struct server_case *c, struct step *out)
{
	struct planned_switchover *h = &c->memory.switchover;
	struct instance *primary = case_primary(c), *target = case_instance(c, h->target.address);
	case_hurry(c, DRAIN_POLL_MS);
	if (h->phase == SWITCHOVER_UNDOING) return end_undone(c, out);
	if (!instance_is(target, h->target.process))
		return undo(c, primary, "does not answer", out);
	if (h->phase == SWITCHOVER_PAUSING) {
		if (h->pause_sent_us != 0)
			return undo(c, primary,
				    "cannot take over: the primary's CLIENT PAUSE failed", out);
		h->pause_sent_us = c->now_us;
		return step_command(out, STEP_PAUSE, primary);
	}
	h->is_exact |= target->memory.progress.proven_us >= h->paused_us;
	h->is_drained |= h->is_exact || has_all_of_sick_primary(c, target);
	if (c->now_us > h->pause_sent_us + (h->is_drained ? FINISH_US : DRAIN_US))
		return undo(c, primary, "has not caught up in time", out);
	if (!h->is_drained) return false;
	if (!replica_view_is_detached(&primary->view))
		return step_command(out, STEP_DETACH, primary);
	return finish(c, primary, target, out);
}
