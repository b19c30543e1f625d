#include "agent/coordinate/split/split_switch.h"

#include <stdarg.h>
#include <stdio.h>

#include "agent/config/agent_events.h"
#include "agent/coordinate/pool/replicas.h"
#include "agent/coordinate/spec/apply_spec.h"
#include "common/base/clock.h"
#include "common/base/mutation.h"

enum {
	FAST_POLL_MS = 5,
	/* After this time without a session, a host's proxies know that they may be outdated. They
	 * then need a label to use the database, so a flush of the label does not lift the fence.
	 */
	UNATTENDED_MS = 5000,
	ACKNOWLEDGE_US = 1500000,
	CUT_US = 3000000,
	MAP_US = 10000000, /* longer, because a failure after the cut aborts the split */
	FRESH_US = 100000,
	RETRY_US = 3000000, /* doubled after each failure... */
	DOUBLINGS_MAX = 4,  /* ... so often */
};

/* Each fence has an epoch of its own, so that the label changes, and hosts acknowledge it. */
static void write_fence(struct split *s, const struct split_pass *pass, uint32_t database)
{
	struct pool_state next;
	pool_state_copy(&next, &s->mp->state);
	next.fenced_database = database;
	next.ring_epoch = next.epoch = s->mp->epoch_floor + 1;
	next.step = 0;
	managed_pool_commit(s->mp, managed_pool_chain(s->mp), &next, pass->state->stat.version);
	pool_state_fini(&next);
}

void split_switch_lift(struct split *s, const struct split_pass *pass, const char *format, ...)
{
	char why[REPORT_WHY_SIZE + 100];
	va_list ap;
	va_start(ap);
	vsnprintf(s->failure, sizeof(s->failure), format, ap);
	va_end(ap);
	s->retry_us = clock_now_us() + ((uint64_t)RETRY_US << s->failure_count);
	s->failure_count += s->failure_count < DOUBLINGS_MAX;
	snprintf(why, sizeof(why), "database %u serves requests again, without a switch: %s",
		 s->mp->state.fenced_database, s->failure);
	managed_pool_decide(s->mp, agent_event_name(AGENT_EVENT_SPLIT), NULL, why);
	write_fence(s, pass, 0);
}

/* The first host that may have a proxy which ignores the state in force, or NULL. */
static const char *find_unready_host(const struct split *s, const struct barrier_result *b)
{
	const char *silent = barrier_newly_silent(s->mp->c, UNATTENDED_MS);
	if (silent != NULL || (b->heard && !b->pending)) return silent;
	for (size_t i = 0; i < json_array_size(b->agents); i++) {
		const char *agent = json_string_value(json_array_get(b->agents, i));
		if (mirror_lists(mirror_list(s->mp->c->mirror, "live"), agent)) return agent;
	}
	return "";
}

void split_switch_fence(struct split *s, const struct split_pass *pass)
{
	const char *host = find_unready_host(s, pass->barrier);
	const uint64_t now_us = clock_now_us();
	if (now_us < s->retry_us) {
		split_say(s, SPLIT_COPYING,
			  "in sync; the switch is tried again soon, after: %.500s", s->failure);
		return;
	}
	const uint32_t lease_ms = s->mp->state.lease_ms != 0 ? s->mp->state.lease_ms : UINT32_MAX;
	const char *silent = barrier_newly_silent(s->mp->c, lease_ms);
	if (silent != NULL) {
		split_say(s, SPLIT_COPYING,
			  "in sync; waiting up to `lease_ms` for the silent agent %s. Start it: "
			  "after the switch, its proxies refuse pool %s until it is back",
			  silent, s->mp->name);
		return;
	}
	split_say(s, SPLIT_COPYING, "in sync%s%s", host != NULL ? "; waiting for agent " : "",
		  text_or(host, ""));
	if (host != NULL) return;
	/* The fence disconnects a client without a proxy, so look for one just before. */
	if (now_us > s->due_us + SPLIT_LIST_EVERY_US) s->due_us = now_us;
	if (s->primary->listed_us < s->due_us) {
		split_instance_poll(s->primary, FAST_POLL_MS, s->due_us);
		return;
	}
	s->mp->failpoint_after = "split fenced";
	write_fence(s, pass, s->plan.database);
}

static struct split_attempt *attempt_of(struct split *s)
{
	if (s->attempt.ring_epoch != s->mp->state.ring_epoch)
		s->attempt = (struct split_attempt){ .ring_epoch = s->mp->state.ring_epoch,
						     .begun_us = clock_now_us() };
	s->percent = 100;
	return &s->attempt;
}

/* --- the cut ------------------------------------------------------------------------------- */

/* Each of these stages returns true when it is over. Otherwise it says what it waits for, or lifts
 * the fence. */

static bool keeps_primary(struct split *s, const struct split_pass *pass)
{
	struct split_attempt *a = &s->attempt;
	const struct primary_record *record = split_source_record(s);
	split_say(s, SPLIT_SWITCHING, "waiting for the primary of pool %s", s->mp->name);
	if (!split_instance_is_ready(s->primary, 0)) return false;
	const struct redis_role *role = &s->primary->instance.view.role;
	if (a->primary[0] == '\0') snprintf(a->primary, sizeof(a->primary), "%.40s", role->process);
	if (role->is_master && strcmp(a->primary, role->process) == 0 &&
	    (record == NULL || strcmp(record->primary.process, role->process) == 0))
		return true;
	split_switch_lift(s, pass, "pool %s has a new primary", s->mp->name);
	return false;
}

static bool has_stopped_proxies(struct split *s, const struct split_pass *pass)
{
	struct split_attempt *a = &s->attempt;
	const char *host = a->closed_us == 0 ? find_unready_host(s, pass->barrier) : NULL;
	if (host != NULL && clock_now_us() > a->begun_us + ACKNOWLEDGE_US)
		split_switch_lift(s, pass, "agent %s has not confirmed the pause in time", host);
	else if (host != NULL) split_say(s, SPLIT_SWITCHING, "waiting for agent %s", host);
	else if (!pass->has_closed) split_say(s, SPLIT_SWITCHING, "writing the label");
	else if (a->closed_us == 0) a->closed_us = clock_now_us();
	return a->closed_us != 0;
}

static bool knows_last_write(struct split *s, const struct split_pass *pass)
{
	struct split_attempt *a = &s->attempt;
	const struct replica_view *v = &s->primary->instance.view;
	char why[REPORT_WHY_SIZE];
	if (a->last_write.taken_us != 0) return true;
	split_say(s, SPLIT_SWITCHING, "reading the primary's offset");
	if (!split_instance_is_ready(s->primary, a->closed_us) ||
	    s->primary->listed_us < a->closed_us)
		return false;
	if (!v->has_label || v->label.epoch != a->ring_epoch)
		split_switch_lift(s, pass, "the primary has lost its label");
	else if (!split_survey_has_only_proxies(&s->primary->survey, why))
		split_switch_lift(s, pass, "%s", why);
	else a->last_write = split_mark_take(s);
	return a->last_write.taken_us != 0;
}

static bool has_made_master(struct split *s)
{
	struct split_attempt *a = &s->attempt;
	struct split_instance *first = s->instances[0];
	if (a->led_us != 0) return split_instance_is_ready(first, a->led_us);
	const struct split_instance *late = split_mark_find_late(s, &a->last_write);
	if (late != NULL) {
		split_say(s, SPLIT_SWITCHING, "%s catches up", late->instance.address);
		return false;
	}
	snprintf(a->first, sizeof(a->first), "%.40s", first->instance.view.role.process);
	a->led_us = clock_now_us();
	split_instance_lead(first, SPLIT_KEEP_DATABASE);
	return false;
}

/* The instance may have restarted or begun a full sync just before it became a master. */
static bool has_last_write(const struct split *s)
{
	const struct split_attempt *a = &s->attempt;
	const struct split_instance *first = s->instances[0];
	const struct replica_view *v = &first->instance.view;
	return instance_is(&first->instance, a->first) && v->role.is_master &&
	       strcmp(v->history_before, a->last_write.history) == 0 &&
	       v->offset_before > a->last_write.offset && v->skipped_count == 0 &&
	       first->instance.why[0] == '\0' &&
	       (first->survey.key_count > 0 || a->last_write.key_count == 0);
}

static void record_cut(struct split *s)
{
	struct split_record record = s->plan;
	failpoint("split detached");
	record.ring_epoch = s->attempt.ring_epoch;
	memcpy(record.process, s->attempt.first, sizeof(record.process));
	split_node_write(&s->node, &record);
}

void split_switch_cut(struct split *s, const struct split_pass *pass)
{
	const struct split_attempt *a = attempt_of(s);
	const bool has_mark = a->last_write.taken_us != 0;
	if ((has_mark || (keeps_primary(s, pass) && has_stopped_proxies(s, pass) &&
			  knows_last_write(s, pass))) &&
	    has_made_master(s)) {
		if (has_last_write(s)) record_cut(s);
		else split_switch_lift(s, pass, "%s lacks writes", s->plan.instances[0]);
	} else if (!s->mp->writing && clock_now_us() > a->begun_us + CUT_US) {
		split_switch_lift(s, pass, "this took too long: %.500s", s->detail);
	}
	if (s->primary != NULL && a->last_write.taken_us == 0)
		split_instance_poll(s->primary, FAST_POLL_MS, a->closed_us);
	for (uint32_t i = 0; i < s->plan.instance_count; i++)
		split_instance_poll(s->instances[i],
				    a->closed_us != 0 ? FAST_POLL_MS : SPLIT_POLL_MS, 0);
}

/* --- the mapping --------------------------------------------------------------------------- */

/* True if the target serves the data of the cut, and would survive the loss of one instance. */
static bool is_target_ready(const struct split *s, const struct managed_pool *target)
{
	if (target == NULL || !target->has_state || target->body == NULL ||
	    target->state.transition != NULL)
		return false;
	const struct pool_spec *ring = target->body->pools;
	char address[INSTANCE_ADDRESS_SIZE];
	instance_address_of(&ring->servers->endpoint, address);
	if (strcmp(address, s->plan.instances[0]) != 0 || ring->redis_db != s->plan.database)
		return false;
	const struct primary_record *record = replicas_record(target, ring->servers->ring_name);
	if (!pool_is_replicated(ring)) return target->state.labelled;
	return record != NULL && !record->alone && !record->is_unverified &&
	       strcmp(record->primary.process, s->plan.process) == 0;
}

void split_switch_map(struct split *s, const struct split_pass *pass)
{
	struct split_attempt *a = attempt_of(s);
	struct split_instance *first = s->instances[0];
	struct managed_pool *target = split_target(s);
	const uint64_t now_us = clock_now_us();
	if (a->cut_us == 0) {
		failpoint("split cut");
		a->cut_us = now_us;
		if (target != NULL) managed_pool_run_in(target, 0);
	}
	split_say(s, SPLIT_SWITCHING, "waiting until pool %s is ready", s->plan.pool);
	/* A proxy that gets the mapping before it has subscribed at the target has to disconnect
	 * its subscribers. That is not worth an abort. */
	const bool is_known =
	    target != NULL && (target->is_heard || now_us > a->cut_us + ACKNOWLEDGE_US);
	if (first->instance.is_answering && !instance_is(&first->instance, s->plan.process)) {
		split_switch_lift(s, pass, "%s has restarted", s->plan.instances[0]);
	} else if (is_known && is_target_ready(s, target) &&
		   split_instance_is_ready(first, now_us - FRESH_US) &&
		   apply_spec_awaits_split(s->mp)) {
		s->mp->failpoint_after = "split mapped";
		apply_spec_end_split(s->mp, pass->state);
	} else if (now_us > a->cut_us + MAP_US) {
		split_switch_lift(s, pass, "pool %s was not ready in time", s->plan.pool);
	}
	split_instance_poll(first, SPLIT_POLL_MS / 4, 0);
}
