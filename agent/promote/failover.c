/* failover.c - replaces a failed primary. */
#include "agent/promote/failover.h"

#include <stdio.h>

#include "agent/promote/fitness.h"
#include "agent/promote/forced.h"
#include "agent/promote/new_term.h"
#include "agent/promote/progress.h"
#include "agent/promote/restart.h"
#include "common/model/pool/advice.h"

enum { WAITING_POLL_MS = 100, REASON_SIZE = REPORT_WHY_SIZE / 2 };

#define SAY(why, ...) snprintf(why, REASON_SIZE, __VA_ARGS__)

/* --- who has every acknowledged write ------------------------------------------------------ */

/* True if the follower has kept the data that it got from the primary. It can lose that data in two
 * ways: a failed full sync leaves the follower empty, and a full sync from a restarted primary
 * overwrites the data. */
static bool has_kept_data(const struct server_case *c, const struct instance *instance)
{
	return progress_has_data(c, instance) &&
	       !(restart_has_happened(c) &&
		 strcmp(instance->view.role.history, case_primary(c)->view.role.history) == 0 &&
		 case_primary(c)->view.role.is_master);
}

/* True if the new primary must have all writes of this follower. Two kinds of followers can be
 * ignored: held followers, and new followers (FOLLOWER_JOINING) that are still empty. Every write
 * that they have confirmed is on another follower too.
 *
 * There is one exception. With `write_copies: 1`, proxies do not wait for replicas, and a primary
 * accepts writes as long as any replica is connected to it. Suppose that the coordinator can reach
 * neither the primary nor a held follower. Those two may still be connected to each other, so the
 * primary may still be accepting writes. In this case the held follower matters, not for its data,
 * but because it keeps the old primary writable. */
static bool matters(const struct server_case *c, const struct follower_entry *follower)
{
	const struct instance *primary = case_primary(c),
			      *instance = case_instance(c, follower->address);
	if (follower->state == FOLLOWER_JOINING && instance_is(instance, follower->process))
		return instance->view.is_loading || progress_is_known(c, instance) ||
		       replica_view_is_at_offset(&instance->view);
	if (follower->state != FOLLOWER_HELD) return true;
	return c->settings.confirm_ms == 0 && primary && !primary->is_answering &&
	       !primary->is_refusing && !(instance && instance->is_answering);
}

static bool has_writes_of(const struct server_case *c, const struct instance *instance,
			  const struct follower_entry *follower)
{
	const struct instance *other = case_instance(c, follower->address);
	if (instance_is(other, follower->process) && has_kept_data(c, other))
		return progress_contains(c, instance, other);
	return other && progress_covers(c, instance, other);
}

bool failover_has_proof(const struct server_case *c, const struct instance *instance)
{
	uint32_t count = 0;
	if (c->record.alone || c->record.is_unverified || !instance->is_answering ||
	    !progress_has_data(c, instance) || fitness_is_damaged(c, instance) ||
	    primary_record_is_damaged(&c->record, instance->address))
		return false;
	for (uint32_t i = 0; i < c->record.follower_count; i++) {
		const struct follower_entry *follower = &c->record.followers[i];
		if (!matters(c, follower)) continue;
		if (!has_writes_of(c, instance, follower)) return false;
		count++;
	}
	return count > 0;
}

/* True if `instance` may become the primary. The failed primary cannot be asked, so `instance` is
 * compared with the primary's version and settings as saved in the record. */
static bool may_succeed(const struct server_case *c, const struct instance *instance, char *why)
{
	return (instance->is_listed || case_is_follower(c, instance)) &&
	       !instance_is(instance, c->record.primary.process) &&
	       fitness_check(c, NULL, instance, why);
}

static bool is_wished(const struct server_case *c, const struct instance *instance)
{
	return c->has_wish && strcmp(c->wish.to, instance->address) == 0;
}

/* True if `last` has replica-priority 0, and `other` can be promoted instead at no risk. Equal
 * progress counters are not enough for that, because some writes do not increment the counter. */
static bool can_stand_in(const struct server_case *c, const struct instance *other,
			 const struct instance *last)
{
	return last->view.is_last_choice && !other->view.is_last_choice && other->is_listed &&
	       progress_surely_contains(c, other, last);
}

/* True if `a` is a better successor than `b`. Both must have proof. The operator's choice wins.
 * Otherwise prefer the instance that is further ahead, because the other followers can replicate
 * from it without a full sync. */
static bool is_better(const struct server_case *c, const struct instance *a,
		      const struct instance *b)
{
	if (is_wished(c, a) || is_wished(c, b)) return is_wished(c, a);
	if (can_stand_in(c, a, b) || can_stand_in(c, b, a)) return can_stand_in(c, a, b);
	const bool follows = case_is_follower(c, a);
	const int order = progress_rank(c, a, b);
	/* Prefer a follower. But with `write_copies: 1`, prefer the instance with newer data, even
	 * if it is not a follower. Such an instance can be the old primary after a restart. With
	 * that setting, proxies do not wait for replicas, so it may hold acknowledged writes that
	 * no follower has. */
	if (follows != case_is_follower(c, b) && (c->settings.confirm_ms != 0 || order == 0))
		return follows;
	return order != 0 ? order > 0 : new_term_prefers(a, b);
}

/* Returns the best fit instance that has proof, or NULL. */
static struct instance *best_successor(const struct server_case *c)
{
	struct instance *best = NULL;
	char why[REPORT_WHY_SIZE];
	for (uint32_t i = 0; i < c->instance_count; i++) {
		struct instance *instance = c->instances[i];
		if (failover_has_proof(c, instance) && may_succeed(c, instance, why) &&
		    (!best || is_better(c, instance, best)))
			best = instance;
	}
	return best;
}

bool failover_is_possible(const struct server_case *c)
{
	return best_successor(c) != NULL;
}

/* --- would a promotion lose writes? -------------------------------------------------------- */

enum outlook {
	OUTLOOK_SAFE,
	OUTLOOK_UNKNOWN, /* not known yet, but will be soon */
	OUTLOOK_LOSSY,
};

static enum outlook judge_follower(const struct server_case *c,
				   const struct follower_entry *follower, char *why)
{
	const struct instance *instance = case_instance(c, follower->address);
	const bool is_same = instance && instance_is(instance, follower->process);
	const char *fault = "does not answer";
	if (instance) fault = instance->is_answering ? "has restarted" : instance_silence(instance);
	if (is_same && instance->view.is_loading) {
		SAY(why, "replica %.100s is loading its data", follower->address);
		return OUTLOOK_UNKNOWN;
	}
	if (is_same) {
		if (has_kept_data(c, instance)) return OUTLOOK_SAFE;
		fault = "has lost its data";
	}
	SAY(why, "replica %.100s %s, and may have been the only one with some writes",
	    follower->address, fault);
	return !instance || instance->is_answering || case_has_failed(c, instance)
		   ? OUTLOOK_LOSSY
		   : OUTLOOK_UNKNOWN;
}

/* Called when the followers have kept their data, but no fit instance has proof. The timing of the
 * polls may be the only cause. Followers keep receiving writes until they are detached, so a
 * follower that was polled earlier seems to be behind one that was polled later. Therefore, if some
 * follower is fit and not all followers are detached yet, a promotion still counts as safe.
 * promote() then detaches all followers, and looks for proof again before it promotes any
 * instance. */
static enum outlook judge_fitness(const struct server_case *c, char *why)
{
	char reason[REPORT_WHY_SIZE];
	bool any_fit = false, all_detached = true;
	SAY(why, "no replica has its data");
	for (uint32_t i = 0; i < c->instance_count; i++) {
		const struct instance *instance = c->instances[i];
		if (!case_is_follower(c, instance) || case_follows_as(c, instance, FOLLOWER_HELD))
			continue;
		all_detached &= replica_view_is_detached(&instance->view);
		if (may_succeed(c, instance, reason)) any_fit = true;
		else SAY(why, "replica %.80s %.200s", instance->address, reason);
	}
	return any_fit && !all_detached ? OUTLOOK_SAFE : OUTLOOK_LOSSY;
}

/* Judge whether a promotion would keep every acknowledged write. If not, `why` gets the reason. */
static enum outlook judge(const struct server_case *c, char *why)
{
	enum outlook outlook = OUTLOOK_SAFE;
	if (failover_is_possible(c)) return OUTLOOK_SAFE;
	if (c->record.is_unverified) {
		SAY(why, "the tree is older than the servers, as if it came from a backup");
		return OUTLOOK_LOSSY;
	}
	if (c->record.alone) {
		SAY(why,
		    "no replica was in sync, so the primary may have the only copy of some writes");
		return OUTLOOK_LOSSY;
	}
	for (uint32_t i = 0; i < c->record.follower_count; i++) {
		const struct follower_entry *follower = &c->record.followers[i];
		const struct instance *instance = case_instance(c, follower->address);
		/* Once `outlook` is OUTLOOK_LOSSY, it cannot change any more. The loop then judges
		 * only the followers that do not answer, so that `why` names such a follower if
		 * there is one. */
		if (!matters(c, follower) ||
		    (outlook == OUTLOOK_LOSSY && instance && instance->is_answering))
			continue;
		const enum outlook one = judge_follower(c, follower, why);
		if (one != OUTLOOK_SAFE && outlook != OUTLOOK_LOSSY) outlook = one;
	}
	return outlook != OUTLOOK_SAFE ? outlook : judge_fitness(c, why);
}

/* --- steps --------------------------------------------------------------------------------- */

static bool record_successor(struct server_case *c, const struct instance *best, const char *fault,
			     struct step *out)
{
	struct primary_record next = new_term_record(c, best);
	for (uint32_t i = 0; i < c->instance_count; i++) {
		const struct instance *instance = c->instances[i];
		if (instance == best || instance_is(instance, c->record.primary.process)) continue;
		if (failover_has_proof(c, instance)) new_term_keep_follower(&next, instance);
		if (case_is_follower(c, instance) || !next.alone) new_term_expect_replica(c);
	}
	c->retired = c->record.primary;
	c->dismiss_us = c->now_us;
	out->is_promotion = true;
	return step_record(out, &next, "%s is the primary in term %llu: %s %s", best->address,
			   (unsigned long long)next.term, c->record.primary.address, fault);
}

static bool refuse_wished(const struct server_case *c, const struct instance *best,
			  struct step *out)
{
	const struct instance *wished = case_instance(c, c->wish.to);
	char why[REPORT_WHY_SIZE];
	if (wished && wished->is_answering && !fitness_check(c, NULL, wished, why))
		return step_refuse(out, "%.100s %.300s. %.100s can take over", c->wish.to, why,
				   best->address);
	return step_refuse(out, "%s may be missing acknowledged writes, and %s has them all",
			   c->wish.to, best->address);
}

static bool promote(struct server_case *c, const char *fault, struct step *out)
{
	if (new_term_raise(c, out)) return true;
	if (!new_term_detach_followers(c, out)) return out->kind != STEP_NONE;
	struct instance *best = best_successor(c);
	if (!best) return false;
	if (c->has_wish && c->wish.to[0] && !is_wished(c, best))
		return c->wish.lose_writes ? forced_next(c, fault, out)
					   : refuse_wished(c, best, out);
	if (best == case_primary(c)) return restart_go_on(c, best, true, out);
	if (best->view.role.is_replica && !new_term_detach(c, best, out))
		return out->kind != STEP_NONE;
	return record_successor(c, best, fault, out);
}

static void explain(struct server_case *c, const char *fault, const char *why)
{
	snprintf(c->why, sizeof(c->why), "the primary %.80s %.80s; %.280s",
		 c->record.primary.address, fault, why);
}

/* Flag that an operator must act, and append `text` to the reason. Call it after explain(). */
static void call_operator(struct server_case *c, const char *text)
{
	c->needs_operator = true;
	strlcat(c->why, "; ", sizeof(c->why));
	strlcat(c->why, text, sizeof(c->why));
}

/* Tell the operator how to continue. If some instance is running but refuses the coordinator's
 * commands, do not suggest `--lose-writes`: that instance may have the missing writes. */
static void offer_loss(struct server_case *c)
{
	const struct advice_names names = { .pool = c->settings.pool,
					    .server = c->settings.server };
	const struct instance *choice = forced_choice(c);
	bool is_one_away = false;
	for (uint32_t i = 0; i < c->instance_count; i++) {
		const struct instance *instance = c->instances[i];
		is_one_away |= !instance->is_answering;
		const bool forbids = instance->is_answering && instance->is_listed &&
				     instance->forbidden[0] &&
				     !(choice && progress_contains(c, choice, instance));
		if (instance_refusal(instance) == FAULT_NONE && !forbids) continue;
		call_operator(
		    c, "no replica is promoted while an instance runs and refuses the coordinator");
		return;
	}
	if (is_one_away && !choice)
		call_operator(c, "no instance that could take over answers: bring one back");
	else
		call_operator(
		    c, advice_text_of(is_one_away ? ADVICE_LOSE_WRITES : ADVICE_ACCEPT_LOST_WRITES,
				      &names)
			   .text);
}

/* Called when no fit instance has proof: explain why, and refuse the operator's request if there is
 * one. */
static bool without_proof(struct server_case *c, const char *fault, char *why, struct step *out)
{
	const struct instance *loading = forced_loading_instance(c);
	if (loading) {
		SAY(why, "%.100s is loading its data",
		    loading == case_primary(c) ? "it" : loading->address);
		explain(c, fault, why);
		return false;
	}
	const struct instance *more =
	    restart_has_happened(c) ? restart_obstacle(c, case_primary(c)) : NULL;
	if (more && c->record.alone && !progress_is_known(c, case_primary(c)))
		SAY(why,
		    "it was alone, and is back without its data: if its files still exist, start "
		    "it with them");
	else if (more && c->record.alone && !c->record.is_unverified)
		SAY(why, "%.100s %s, but no instance is known to have every write", more->address,
		    more->is_answering ? "may have more writes"
				       : "does not answer and may have more");
	explain(c, fault, why);
	offer_loss(c);
	c->hurry_ms = 0;
	return c->has_wish && step_refuse(out, "%s", c->why);
}

/* True if a follower with proof should take over instead of the restarted primary. The follower has
 * not restarted, so it has every confirmed write. The restarted primary may have lost some. Equal
 * progress counters (progress.h) do not rule out such a loss, because some writes do not increment
 * the counter. */
static bool has_safer_successor(const struct server_case *c)
{
	const struct instance *best = best_successor(c);
	return best && case_is_follower(c, best) &&
	       !progress_surely_contains(c, case_primary(c), best);
}

bool failover_next(struct server_case *c, const char *fault, struct step *out)
{
	char why[REASON_SIZE] = "";
	const struct instance *primary = case_primary(c);
	const enum outlook outlook = judge(c, why);
	explain(c, fault, outlook == OUTLOOK_SAFE ? "a replica is being promoted" : why);
	case_hurry(c, WAITING_POLL_MS);
	if (c->nannies == NANNIES_FIND_GOOD && !c->has_wish && !c->record.is_unverified &&
	    !(primary && primary->is_answering)) {
		explain(c, fault, "most nannies still reach it, so no replica is promoted");
		c->is_vetoed = true;
		return false;
	}
	if (outlook == OUTLOOK_SAFE && (c->settings.is_automatic || c->has_wish))
		return promote(c, fault, out);
	const bool accepts_loss = c->has_wish && c->wish.lose_writes;
	if (accepts_loss && c->wish.to[0]) return forced_next(c, fault, out);
	const struct instance *leader = restart_leader(c);
	if (leader && !has_safer_successor(c))
		return restart_go_on(c, leader, leader == primary && failover_has_proof(c, leader),
				     out);
	if (outlook == OUTLOOK_SAFE) {
		explain(c, fault, "`promoted_by` is `operator`");
		call_operator(
		    c, ADVISE(PROMOTE, .pool = c->settings.pool, .server = c->settings.server));
	}
	if (outlook != OUTLOOK_LOSSY) return false;
	if (accepts_loss && !forced_loading_instance(c)) return forced_next(c, fault, out);
	return without_proof(c, fault, why, out);
}
