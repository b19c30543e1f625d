/* rules.c - chooses the next step for one server. */
#include "agent/promote/rules.h"

#include <stdio.h>

#include "agent/promote/admission.h"
#include "agent/promote/counting.h"
#include "agent/promote/failover.h"
#include "agent/promote/fitness.h"
#include "agent/promote/healthy_primary.h"
#include "agent/promote/joining.h"
#include "agent/promote/lag.h"
#include "agent/promote/new_term.h"
#include "agent/promote/switchover.h"

enum {
	FAILING_POLL_MS = 100,
	/* a new primary that refuses its commands counts as failed after this time */
	TAKING_OFFICE_US = 2000000,
};

/* What the rules remember is valid for one Redis process, not for its address. So clear an
 * instance's memory when its run_id changes, and clear all memory when the record has a new run_id
 * for the primary. */
static void refresh_memory(struct server_case *c)
{
	const bool is_new = strcmp(c->memory.process, c->record.primary.process) != 0;
	if (is_new) {
		c->memory = (struct case_memory){ .recorded_us = c->now_us };
		memcpy(c->memory.process, c->record.primary.process, sizeof(c->memory.process));
	}
	for (uint32_t i = 0; i < c->instance_count; i++) {
		struct instance *instance = c->instances[i];
		if (!is_new &&
		    (!instance->is_answering || instance_is(instance, instance->memory.process)))
			continue;
		instance->memory = (struct instance_memory){ 0 };
		memcpy(instance->memory.process, instance_process_of(instance).process,
		       INSTANCE_PROCESS_SIZE);
	}
	if (c->record.alone) c->memory.protected_us = 0;
	else if (c->memory.protected_us == 0) c->memory.protected_us = c->now_us;
	if (!c->record.alone) c->memory.needs_replica_since_us = 0;
	if (c->settings.mode == CASE_IN_FORCE || c->settings.mode == CASE_CANDIDATE) {
		c->memory.plain_us = 0;
		c->memory.is_released = false;
	} else if (c->memory.plain_us == 0) {
		c->memory.plain_us = c->now_us;
	}
	if (!c->has_wish) c->is_wish_granted = false;
}

static bool set_up(struct server_case *c, struct step *out)
{
	struct primary_record first;
	const struct case_settings *s = &c->settings;
	if (s->mode != CASE_IN_FORCE && s->mode != CASE_CANDIDATE) return false;
	const enum admission verdict = admission_first_record(c, &first, c->why);
	if (verdict == ADMISSION_PENDING) case_hurry(c, FAILING_POLL_MS);
	if (verdict != ADMISSION_GOOD)
		return c->has_wish && step_refuse(out, "replication is not set up: %s", c->why);
	c->why[0] = '\0';
	if (s->mode == CASE_CANDIDATE && !s->may_set_up) return false;
	if (first.is_unverified)
		return step_record(out, &first, "the labels name a primary that is unreachable");
	return step_record(out, &first, "%s is the first primary", first.primary.address);
}

/* If the labels show a later primary or term than the record does, update the record. That can
 * happen after the tree was restored from a backup. */
static bool follow_labels(const struct server_case *c, struct step *out)
{
	const uint64_t term = case_highest_term(c);
	if (term < c->record.term) return false;
	for (uint32_t i = 0; i < c->instance_count; i++) {
		const struct instance *instance = c->instances[i];
		const struct label *label = &instance->view.label;
		if (!case_is_labelled_primary(c, instance) || label->term != term) continue;
		if (!instance->is_listed && instance != case_primary(c)) continue;
		if (term == c->record.term && instance_is(instance, c->record.primary.process))
			return false;
		struct primary_record next = new_term_record(c, instance);
		next.term = next.primary_since = term;
		next.cutoff = (struct data_position){ 0 };
		next.intact_since = label->intact_since <= term ? label->intact_since : term;
		next.is_unverified = c->record.is_unverified;
		return step_record(out, &next, "the tree is behind: %s is the primary of term %llu",
				   instance->address, (unsigned long long)term);
	}
	if (term == c->record.term) return false;
	struct primary_record next = c->record;
	next.term = term;
	next.is_unverified = true;
	return step_record(out, &next, "the tree is behind: an instance has a label of term %llu",
			   (unsigned long long)term);
}

/* Detach a former primary that still has the Redis role "master". Otherwise a proxy might start
 * while the new primary is unreachable, find only the former primary, and read stale values from
 * it. Detaching deletes no data. */
static bool detach_deposed(const struct server_case *c, struct step *out)
{
	if (c->record.is_unverified || c->settings.mode != CASE_IN_FORCE) return false;
	for (uint32_t i = 0; i < c->instance_count; i++) {
		struct instance *instance = c->instances[i];
		if (instance->is_listed && !instance->is_busy && instance != case_primary(c) &&
		    case_is_labelled_primary(c, instance) &&
		    !instance_is(instance, c->record.primary.process) &&
		    instance->view.label.term < c->record.term)
			return step_command(out, STEP_DETACH, instance);
	}
	return false;
}

/* A promotion must be able to read each instance's label, and that depends on a few Redis settings.
 * Operators can change these settings at any time, so restore them if they are wrong. */
static bool adjust_instances(const struct server_case *c, struct step *out)
{
	for (uint32_t i = 0; i < c->instance_count && c->settings.mode == CASE_IN_FORCE; i++) {
		struct instance *instance = c->instances[i];
		const struct replica_view *v = &instance->view;
		if (instance->is_listed && instance->is_answering && !instance->is_busy &&
		    ((v->role.is_replica && v->is_set_wrongly) || case_evicts_own_keys(c, v)))
			return step_command(out, STEP_ADJUST, instance);
	}
	return false;
}

/* True if the unverified record turns out to be right. Asking the primary that the record names is
 * not enough: if that primary had been replaced, it would not know. So all other instances must
 * answer, and none may have a label of a later term. */
static bool is_record_verified(const struct server_case *c, const struct instance *primary)
{
	return case_all_answer(c) && primary->is_listed &&
	       primary->view.label.term >= case_highest_term(c);
}

static bool refuses_office(const struct server_case *c, const struct instance *primary)
{
	return primary->why[0] && !case_is_labelled_primary(c, primary) &&
	       c->now_us >= c->memory.recorded_us + TAKING_OFFICE_US && failover_is_possible(c);
}

/* True if the primary cannot write to its disk, no follower is connected, and a failover is
 * possible. Such a primary lets no replica reconnect, so a planned promotion cannot begin, and only
 * a failover helps. The failover is safe even if a follower is missing the primary's last writes:
 * no replica confirmed those writes, so clients got no acknowledgement for them. */
static bool is_stranded(const struct server_case *c, const struct instance *primary)
{
	if (!replica_view_refuses_writes(&primary->view) || c->settings.mode != CASE_IN_FORCE ||
	    c->settings.confirm_ms == 0 || c->memory.switchover.phase != SWITCHOVER_NONE)
		return false;
	for (uint32_t i = 0; i < c->instance_count; i++)
		if (case_follows_as(c, c->instances[i], FOLLOWER_ACTIVE) &&
		    c->instances[i]->view.role.is_linked)
			return false;
	return failover_is_possible(c);
}

/* True if the replicas and the nannies cannot reach the primary, so that a failover should begin
 * although the coordinator still reaches the primary. If a failover could lose acknowledged writes,
 * the result is true only while an operator's request that accepts the loss has not been granted.
 * The request may choose the present primary, and the votes against it would then repeat the
 * promotion without end. */
static bool is_cut_off(const struct server_case *c)
{
	if (c->nannies != NANNIES_FIND_BAD || c->settings.mode != CASE_IN_FORCE ||
	    c->memory.switchover.phase != SWITCHOVER_NONE || lag_any_in_sync(c, case_stale_us(c)) ||
	    c->now_us < c->memory.recorded_us + TAKING_OFFICE_US + case_stale_us(c))
		return false;
	/* Wait if the primary was recently silent, because it may only have run a slow command. The
	 * nannies may have cast their votes against the primary during that command. And the
	 * replicas may lag only because they are now running the same slow command. */
	if (c->memory.silent_us != 0 && c->now_us < c->memory.silent_us + 3 * case_stale_us(c))
		return false;
	return failover_is_possible(c) ||
	       (c->has_wish && c->wish.lose_writes && !c->is_wish_granted);
}

/* Returns what is wrong with the primary, or NULL if it has not failed. */
static const char *fault_of(const struct server_case *c, const struct instance *primary)
{
	if (!primary) return "does not answer";
	if (case_has_failed(c, primary)) return instance_silence(primary);
	if (!primary->is_answering) return NULL;
	if (!instance_is(primary, c->record.primary.process)) return "has restarted";
	if (!primary->view.role.is_master && !replica_view_is_detached(&primary->view))
		return "has become a replica";
	if (refuses_office(c, primary)) return "refuses to take over";
	if (is_stranded(c, primary)) return "cannot write to its disk";
	if (is_cut_off(c)) return "is cut off from replicas and nannies";
	return c->record.is_unverified && !is_record_verified(c, primary) ? "may have been replaced"
									  : NULL;
}

static bool on_failure(struct server_case *c, const char *fault, struct step *out)
{
	const struct instance *primary = case_primary(c);
	const enum case_mode mode = c->settings.mode;
	c->memory.well_us = c->memory.needs_replica_since_us = 0;
	c->memory.switchover = (struct planned_switchover){ 0 };
	/* CASE_CANDIDATE means that a new spec adds replicas to the server, but has not been
	 * applied yet. In that mode, a failure of the primary normally deletes the record (see the
	 * next statement). But deleting an unverified record is useless: set_up() would just create
	 * the same record again. */
	if (mode == CASE_CANDIDATE && c->record.is_unverified) return false;
	/* In these modes, no proxy relies on the record, so delete it instead of promoting. */
	if (mode == CASE_HANDED_OVER || mode == CASE_CANDIDATE ||
	    (mode == CASE_PLAIN && primary && primary->is_listed))
		return (mode != CASE_PLAIN || primary->is_answering) &&
		       step_command(out, STEP_FORGET, NULL);
	if (c->has_wish && strcmp(c->wish.process, c->record.primary.process) != 0)
		return step_refuse(out, "%s has become the primary meanwhile, and %s",
				   c->record.primary.address, fault);
	return failover_next(c, fault, out);
}

static bool grant_wish(const struct server_case *c, struct step *out)
{
	const struct instance *primary = case_primary(c);
	char why[REPORT_WHY_SIZE];
	for (uint32_t i = 0; i < c->instance_count; i++) {
		const struct instance *instance = c->instances[i];
		if (instance == primary || !instance->is_listed || !instance->is_answering)
			continue;
		if (fitness_check(c, primary, instance, why)) {
			out->warning[0] = '\0';
			break;
		}
		snprintf(out->warning, sizeof(out->warning), "%s: %.100s %.400s",
			 c->settings.needs_two ? "writes fail until a replica is fit"
					       : "the server is not protected",
			 instance->address, why);
	}
	text_make_valid(out->warning);
	return step_command(out, STEP_ANSWER, NULL);
}

/* Answer an operator's request for a promotion (a "wish"). The answer is due once the requested
 * instance is the primary, or once any other instance has replaced the old primary. */
static bool answer_wish(const struct server_case *c, struct step *out)
{
	if (!c->has_wish || !healthy_primary_is_active(c)) return false;
	const bool is_replaced =
	    c->is_wish_granted || strcmp(c->wish.process, c->record.primary.process) != 0;
	if (strcmp(c->wish.to, c->record.primary.address) == 0 || (is_replaced && !c->wish.to[0]))
		return grant_wish(c, out);
	return is_replaced &&
	       step_refuse(out, "%s has become the primary meanwhile", c->record.primary.address);
}

static bool on_well(struct server_case *c, struct instance *primary, struct step *out)
{
	if (c->memory.well_us == 0) c->memory.well_us = c->now_us;
	if (c->record.is_unverified) {
		struct primary_record next = c->record;
		next.is_unverified = false;
		next.alone = true;
		next.cutoff = (struct data_position){ 0 };
		return step_record(out, &next, "%s is still the primary", primary->address);
	}
	lag_measure(c);
	joining_watch(c);
	counting_watch(c);
	if (c->memory.switchover.phase != SWITCHOVER_NONE) return switchover_next(c, out);
	/* A promotion first raises the term in the record, say from 4 to 5. If the promotion is
	 * then aborted, the rules below write term 5 into the present primary's label. A later
	 * promotion must therefore use term 6. Clear `raised_term`, so that the next promotion
	 * raises the term again. */
	c->memory.raised_term = 0;
	if (healthy_primary_next(c, out) || answer_wish(c, out)) return true;
	const enum case_mode mode = c->settings.mode;
	return (mode == CASE_IN_FORCE || mode == CASE_PLAIN) && switchover_begin(c, out);
}

bool rules_next(struct server_case *c, struct step *out)
{
	*out = (struct step){ 0 };
	c->hurry_ms = 0;
	c->why[0] = '\0';
	c->needs_operator = c->is_vetoed = false;
	if (!c->has_record) return set_up(c, out);
	if (c->record.term > c->past_term) c->past_term = c->record.term;
	refresh_memory(c);
	/* Wait until every instance has been polled: any of them may have a label of a later
	 * term. */
	for (uint32_t i = 0; i < c->instance_count; i++)
		if (c->instances[i]->is_listed && !c->instances[i]->is_tried) return false;
	if (follow_labels(c, out) || detach_deposed(c, out) || adjust_instances(c, out))
		return true;
	struct instance *primary = case_primary(c);
	const char *fault = fault_of(c, primary);
	if (fault) return on_failure(c, fault, out);
	if (primary->is_answering) return !primary->is_busy && on_well(c, primary, out);
	c->memory.silent_us = c->now_us;
	case_hurry(c, FAILING_POLL_MS);
	return false;
}

void rules_on_done(struct server_case *c, enum step_kind kind, struct instance *instance,
		   struct instance *follower)
{
	struct planned_switchover *h = &c->memory.switchover;
	const bool at_primary =
	    instance == case_primary(c) && instance_is(instance, c->memory.process);
	if (kind == STEP_FOLLOW) {
		instance->memory.joined_us = c->now_us;
		instance->memory.is_new = false;
		instance->memory.has_lost_history =
		    primary_record_is_damaged(&c->record, instance->address);
	}
	instance->memory.is_unpaused = kind == STEP_UNPAUSE;
	if (kind == STEP_HOLD) instance->memory.held_us = c->now_us;
	if (kind == STEP_FOLLOW || kind == STEP_STANDALONE)
		instance->memory.must_become_standalone = kind == STEP_FOLLOW;
	if (kind == STEP_STANDALONE) instance->memory.joined_us = 0;
	if (!at_primary) return;
	if (kind == STEP_MARK) counting_on_own_count(c);
	if (kind == STEP_GUARD) c->memory.guarded_us = c->now_us;
	if (kind == STEP_RELEASE) c->memory.is_released = true;
	if (kind == STEP_GRANT && follower) follower->memory.granted_us = c->now_us;
	if (kind == STEP_NUDGE && follower) follower->memory.nudged_us = instance->view.asked_us;
	if (kind == STEP_PAUSE && h->phase == SWITCHOVER_PAUSING) {
		h->phase = SWITCHOVER_PAUSED;
		h->paused_us = instance->view.asked_us;
	}
	if (kind == STEP_DETACH && h->phase == SWITCHOVER_PAUSED)
		h->is_detached_in_time =
		    c->now_us < h->pause_sent_us + SWITCHOVER_PAUSE_MS * 1000ULL;
}
