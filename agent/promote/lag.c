#include "agent/promote/lag.h"

#include <stdio.h>

#include "agent/promote/fitness.h"

enum {
	/* A follower becomes slow when it was late in this many of the last eight tests. */
	SLOW_AFTER_LATE = 3,
	SLOW_WINDOW_BITS = 0xff, /* the window: the last eight tests */
	/* a slow follower recovers when it is on time in three tests in a row */
	QUICK_AFTER_BITS = 0x7,
};

static void measure(struct instance *instance, const struct replica_view *primary)
{
	struct instance_memory *n = &instance->memory;
	const struct replica_view *v = &instance->view;
	if (!v->role.is_linked || v->is_loading ||
	    strcmp(v->role.history, primary->role.history) != 0) {
		n->nudged_us = n->progress.goal_us = 0;
		return;
	}
	/* After a full sync, the replication link shows as up for a while before the primary sends
	 * any writes over it. So measure the lag only after the coordinator has made the primary
	 * send data (STEP_NUDGE). */
	if (n->nudged_us == 0 || primary->asked_us < n->nudged_us) return;
	replica_progress_record(&n->progress, v->role.offset, primary->role.offset,
				primary->asked_us);
}

/* True if the follower's confirmations can be trusted. They cannot if the follower is "damaged": it
 * has skipped writes or evicted keys, so it is missing data even though its replication offset is
 * right. */
static bool can_confirm(const struct server_case *c, const struct instance *instance)
{
	return case_follows_as(c, instance, FOLLOWER_ACTIVE) &&
	       !primary_record_is_damaged(&c->record, instance->address);
}

/* While the primary or the coordinator stalls, no lag is measured. So just after a stall, even
 * followers that have kept up seem to lag. This function detects a stall, and stores the current
 * time in `unseen_us`. leaving.c then waits for new measurements before it concludes that no
 * follower is in sync. */
static void remember_stall(struct server_case *c, const struct replica_view *primary)
{
	struct case_memory *n = &c->memory;
	const uint64_t interval_us = c->settings.interval_ms * 1000ULL;
	if (primary->asked_us == n->asked_us) return;
	if (primary->asked_us > n->asked_us + interval_us * 3 / 2 ||
	    c->now_us > primary->asked_us + interval_us / 2)
		n->unseen_us = c->now_us;
	n->asked_us = primary->asked_us;
}

void lag_measure(struct server_case *c)
{
	const struct replica_view *primary = &case_primary(c)->view;
	const bool is_new_history = strcmp(c->memory.history, primary->role.history) != 0;
	snprintf(c->memory.history, sizeof(c->memory.history), "%.40s", primary->role.history);
	remember_stall(c, primary);
	for (uint32_t i = 0; i < c->instance_count; i++) {
		struct instance *instance = c->instances[i];
		if (is_new_history) instance->memory.progress.goal_us = 0;
		if (can_confirm(c, instance)) measure(instance, primary);
	}
}

bool lag_has_kept_up(const struct server_case *c, const struct instance *instance, uint64_t age_us)
{
	const struct replica_view *primary = &case_primary(c)->view;
	const struct follower_entry *follower =
	    primary_record_follower(&c->record, instance->address);
	if (!follower || follower->state != FOLLOWER_ACTIVE || !instance->is_listed ||
	    case_has_failed(c, instance))
		return false;
	if (instance->is_answering && (!can_confirm(c, instance) || !fitness_is_good(c, instance)))
		return false;
	return primary->acking_count > 0 && instance->memory.progress.proven_us != 0 &&
	       instance->memory.progress.proven_us + age_us >= primary->asked_us;
}

bool lag_is_in_sync(const struct server_case *c, const struct instance *instance, uint64_t age_us)
{
	return !instance->memory.is_slow && lag_has_kept_up(c, instance, age_us);
}

bool lag_any_in_sync(const struct server_case *c, uint64_t age_us)
{
	for (uint32_t i = 0; i < c->instance_count; i++)
		if (lag_is_in_sync(c, c->instances[i], age_us)) return true;
	return false;
}

bool lag_any_has_all(const struct server_case *c, uint64_t at_us)
{
	for (uint32_t i = 0; at_us != 0 && i < c->instance_count; i++)
		if (lag_is_in_sync(c, c->instances[i], case_stale_us(c)) &&
		    c->instances[i]->memory.progress.proven_us >= at_us)
			return true;
	return false;
}

/* --- confirmations ------------------------------------------------------------------------- */

static bool is_tested(const struct server_case *c, const struct instance *instance)
{
	return can_confirm(c, instance) && instance->view.role.is_linked &&
	       instance->memory.nudged_us != 0;
}

uint32_t lag_plan_test(const struct server_case *c, uint32_t *limit_ms_out)
{
	const struct instance *primary = case_primary(c);
	uint32_t count = 0;
	*limit_ms_out = c->settings.confirm_ms;
	if (c->settings.mode != CASE_IN_FORCE || c->settings.confirm_ms == 0 ||
	    !instance_is(primary, c->record.primary.process) || !primary->view.role.is_master ||
	    replica_view_refuses_writes(&primary->view) ||
	    c->memory.switchover.phase != SWITCHOVER_NONE)
		return 0;
	for (uint32_t i = 0; i < c->instance_count; i++) {
		if (!is_tested(c, c->instances[i])) continue;
		count++;
		/* Use a stricter limit while a follower is slow. Otherwise a follower that is right
		 * at the limit would flap between slow and in sync. */
		if (c->instances[i]->memory.is_slow)
			*limit_ms_out = c->settings.confirm_ms - c->settings.confirm_ms / 4;
	}
	return count;
}

/* Find the line of the primary's INFO that has the instance's IP address and port. Returns NULL if
 * no line matches, or if several do. For example, no line matches if the instance announces a
 * different address to the primary. */
static const struct replica_ack *ack_of(const struct server_case *c,
					const struct instance *instance,
					const struct replica_view *after)
{
	const struct replica_client *client =
	    replica_view_replica(&case_primary(c)->view, instance->view.role.process);
	const struct replica_ack *found = NULL;
	for (uint32_t i = 0; client && i < after->ack_count; i++) {
		const struct replica_ack *ack = &after->acks[i];
		if (ack->port != instance->view.tcp_port || strcmp(ack->ip, client->ip) != 0)
			continue;
		if (found) return NULL;
		found = ack;
	}
	return found;
}

static void remember_confirmation(uint32_t *late_bits, bool *is_slow, bool is_late)
{
	*late_bits = (*late_bits << 1 | is_late) & SLOW_WINDOW_BITS;
	if (is_late && __builtin_popcount(*late_bits) >= SLOW_AFTER_LATE) *is_slow = true;
	if ((*late_bits & QUICK_AFTER_BITS) == 0) *is_slow = false;
}

static bool test_counts(const struct server_case *c, const struct replica_view *after)
{
	uint32_t limit_ms = 0;
	return lag_plan_test(c, &limit_ms) > 0 && after->ack_count > 0 &&
	       strcmp(after->role.history, c->memory.history) == 0;
}

static bool was_late(const struct server_case *c, const struct instance *instance, uint64_t goal,
		     const struct replica_view *after)
{
	const struct replica_ack *ack = ack_of(c, instance, after);
	if (ack) return ack->offset < goal;
	for (uint32_t i = 0; i < after->ack_count; i++)
		if (after->acks[i].offset >= goal) return false;
	return true;
}

void lag_on_test(struct server_case *c, uint64_t goal, const struct replica_view *after)
{
	for (uint32_t i = 0; i < c->instance_count && test_counts(c, after); i++) {
		struct instance *instance = c->instances[i];
		if (is_tested(c, instance))
			remember_confirmation(&instance->memory.late_bits,
					      &instance->memory.is_slow,
					      was_late(c, instance, goal, after));
	}
}

void lag_on_early_test(struct server_case *c, uint64_t goal, const struct replica_view *early)
{
	for (uint32_t i = 0; i < c->instance_count && test_counts(c, early); i++) {
		struct instance *instance = c->instances[i];
		if (is_tested(c, instance))
			remember_confirmation(&instance->memory.sluggish_bits,
					      &instance->memory.is_sluggish,
					      was_late(c, instance, goal, early));
	}
}
