#include "proxy/routes/types/rack_plan.h"

#include <stdlib.h>

#include "common/base/memory.h"

/* When replicas return a TTL, two replies count as agreeing if they differ by at most this much. If
 * all replicas have answered and there is still no majority, the votes are counted again without
 * this limit. */
enum { TTL_SLACK_MS = 2000 };

enum rule_kind { RULE_OF_REPLICA, RULE_OF_FIRST, RULE_OF_ANY, RULE_OF_EACH, RULE_OF_MAJORITY };

/* A node of the plan's tree. In rack_plan.rules, each rule is followed by the rules of its
 * children. */
struct plan_rule {
	enum rule_kind kind;
	enum on_mismatch on_mismatch;
	uint32_t replica;     /* for RULE_OF_REPLICA: the replica */
	uint32_t child_count; /* for the other kinds */
	uint32_t size;	      /* the number of rules in its subtree, including itself */
};

#define RULE_FOREACH_CHILD(child, rule)                                                 \
	for (const struct plan_rule *child = (rule) + 1; child < (rule) + (rule)->size; \
	     child += child->size)

/* --- the plan -------------------------------------------------------------------------------- */

static enum rule_kind kind_of(const struct route_spec *s)
{
	if (s->type == ROUTE_ALL_INITIAL && s->options.all_initial.has_copies) return RULE_OF_FIRST;
	if (s->type == ROUTE_ALL_FASTEST && s->options.all_fastest.has_copies) return RULE_OF_ANY;
	if (s->type == ROUTE_ALL_SYNC && s->options.all_sync.has_copies) return RULE_OF_EACH;
	if (s->type == ROUTE_ALL_MAJORITY && s->options.all_majority.compare == COMPARE_BYTES)
		return RULE_OF_MAJORITY;
	return RULE_OF_REPLICA;
}

bool route_has_replicas(const struct route_spec *s)
{
	return kind_of(s) != RULE_OF_REPLICA;
}

static void plan_add(struct rack_plan *plan, struct rack_plan_place place)
{
	const struct tree_route *t = tree_of(place.route);
	const uint32_t at = plan->rule_count++;
	struct plan_rule rule = { .kind = t ? kind_of(t->spec) : RULE_OF_REPLICA };
	plan->rules = xreallocarray(plan->rules, plan->rule_count, sizeof(*plan->rules));
	if (!t || rule.kind == RULE_OF_REPLICA) {
		rule.replica = plan->replica_count++;
		plan->replicas =
		    xreallocarray(plan->replicas, plan->replica_count, sizeof(*plan->replicas));
		place.is_remote = tree_pool_below(place.route)->pool->spec->site_digest != 0;
		plan->replicas[rule.replica] = place;
		plan->compares |= place.is_compared;
	} else {
		const bool is_majority = rule.kind == RULE_OF_MAJORITY;
		rule.child_count = t->count;
		if (is_majority) rule.on_mismatch = t->spec->options.all_majority.on_mismatch;
		for (uint32_t i = 0; i < t->count; i++) {
			const bool is_needed = is_majority
						   ? t->count < 3
						   : rule.kind == RULE_OF_EACH ||
							 (rule.kind == RULE_OF_FIRST && i == 0);
			plan_add(plan, (struct rack_plan_place){
					   t->to[i], place.is_needed && is_needed,
					   place.is_compared || is_majority, false });
		}
	}
	rule.size = plan->rule_count - at;
	plan->rules[at] = rule;
}

void rack_plan_init(struct rack_plan *plan, const struct tree_route *t)
{
	*plan = (struct rack_plan){ 0 };
	plan_add(plan, (struct rack_plan_place){ .route = &t->base, .is_needed = true });
}

void rack_plan_fini(struct rack_plan *plan)
{
	free(plan->replicas);
	free(plan->rules);
}

/* --- the verdict ----------------------------------------------------------------------------- */

static struct rack_verdict judge_route(const struct plan_rule *rule, const struct rack_ballot *b);

static struct rack_verdict verdict_of(enum rack_outcome outcome)
{
	return (struct rack_verdict){ .outcome = outcome };
}

static inline struct rack_verdict judge(const struct plan_rule *rule, const struct rack_ballot *b)
{
	if (rule->kind != RULE_OF_REPLICA) return judge_route(rule, b);
	const enum vote_state state = b->votes[rule->replica].state;
	if (state == VOTE_OPEN) return verdict_of(RACK_OPEN);
	if (state == VOTE_FAILED) return verdict_of(RACK_TOO_FEW);
	return (struct rack_verdict){ RACK_ANSWERS, rule->replica };
}

static bool may_stand_in(const struct plan_rule *rule, const struct rack_ballot *b)
{
	return b->is_read || (rule->kind == RULE_OF_REPLICA && rule->replica < 32 &&
			      (b->stand_ins >> rule->replica & 1) != 0);
}

static struct rack_verdict judge_first(const struct plan_rule *rule, const struct rack_ballot *b)
{
	RULE_FOREACH_CHILD(child, rule)
	{
		if (child != rule + 1 && !may_stand_in(child, b)) continue;
		const struct rack_verdict v = judge(child, b);
		/* If the child that has failed is a replica, the next child may answer instead. If
		 * it is a nested route, such as an AllMajorityRoute, the request fails. */
		if (v.outcome != RACK_TOO_FEW || child->kind != RULE_OF_REPLICA) return v;
		if (!b->is_read && b->votes[child->replica].still_serves) break;
	}
	return verdict_of(RACK_TOO_FEW);
}

/* Choose any good answer. An error reply, such as WRONGTYPE, is chosen only when no good answer can
 * come any more. */
static struct rack_verdict judge_any(const struct plan_rule *rule, const struct rack_ballot *b)
{
	struct rack_verdict rest = verdict_of(RACK_TOO_FEW);
	RULE_FOREACH_CHILD(child, rule)
	{
		const struct rack_verdict v = judge(child, b);
		if (v.outcome == RACK_ANSWERS && b->votes[v.replica].state == VOTE_GOOD) return v;
		if (v.outcome == RACK_OPEN || rest.outcome == RACK_TOO_FEW) rest = v;
	}
	return rest;
}

/* Wait for all children. If some child has replied with an error, choose that error. Otherwise
 * choose the first child's answer. */
static struct rack_verdict judge_each(const struct plan_rule *rule, const struct rack_ballot *b)
{
	struct rack_verdict worst = verdict_of(RACK_OPEN);
	bool is_open = false;
	RULE_FOREACH_CHILD(child, rule)
	{
		const struct rack_verdict v = judge(child, b);
		if (v.outcome == RACK_OPEN) is_open = true;
		else if (v.outcome != RACK_ANSWERS) return v;
		else if (worst.outcome == RACK_OPEN ||
			 b->votes[v.replica].state < b->votes[worst.replica].state)
			worst = v;
	}
	return is_open ? verdict_of(RACK_OPEN) : worst;
}

static bool abstains(const struct plan_rule *child, const struct rack_ballot *b)
{
	return b->abstaining != 0 && child->kind == RULE_OF_REPLICA &&
	       (b->abstaining >> child->replica & 1);
}

/* How an AllMajorityRoute counts the votes of its children. */
struct electorate {
	uint32_t needed; /* more than half of all children */
	/* If true, the vote of an abstaining replica counts when it agrees with a replica that does
	 * not abstain. The flag is set in either of two cases:
	 * - Without the replicas that abstain or have failed, too few are left for a majority.
	 * - rack_ballot.may_side allows a tie-break.
	 * `needed` is never lowered, so a majority is always a majority of all replicas. */
	bool is_short;
	/* So many replicas abstain that the others cannot form a majority. If the answers to a read
	 * then differ, the client gets the first good answer. */
	bool has_few_voters;
};

static bool counts(const struct plan_rule *child, const struct rack_ballot *b, struct electorate e)
{
	return e.is_short || !abstains(child, b);
}

static uint32_t count_agreeing(const struct plan_rule *rule, const struct rack_ballot *b,
			       struct electorate e, const struct rack_vote *with, int64_t slack_ms)
{
	uint32_t count = 0;
	RULE_FOREACH_CHILD(child, rule)
	{
		const struct rack_verdict v = judge(child, b);
		count += v.outcome == RACK_ANSWERS && counts(child, b, e) &&
			 b->votes[v.replica].digest == with->digest &&
			 llabs(b->votes[v.replica].ms - with->ms) <= slack_ms;
	}
	return count;
}

/* Go through the children in order, and return the first answer that has a majority. Returns
 * RACK_OPEN if no answer has a majority yet. */
static struct rack_verdict find_majority(const struct plan_rule *rule, const struct rack_ballot *b,
					 struct electorate e, int64_t slack_ms)
{
	RULE_FOREACH_CHILD(child, rule)
	{
		const struct rack_verdict v = judge(child, b);
		if (abstains(child, b)) continue;
		if (v.outcome == RACK_OPEN && b->keeps_order) break;
		if (v.outcome == RACK_ANSWERS &&
		    count_agreeing(rule, b, e, &b->votes[v.replica], slack_ms) >= e.needed)
			return v;
	}
	return verdict_of(RACK_OPEN);
}

static struct rack_verdict judge_votes(const struct plan_rule *rule, const struct rack_ballot *b,
				       struct electorate e)
{
	struct rack_verdict first_good = verdict_of(RACK_MISMATCH);
	uint32_t open = 0, answered = 0, good = 0;
	RULE_FOREACH_CHILD(child, rule)
	{
		const struct rack_verdict v = judge(child, b);
		if (!counts(child, b, e)) continue;
		open += v.outcome == RACK_OPEN;
		answered += v.outcome == RACK_ANSWERS;
		if (v.outcome != RACK_ANSWERS || b->votes[v.replica].state != VOTE_GOOD) continue;
		good++;
		if (first_good.outcome != RACK_ANSWERS && !abstains(child, b)) first_good = v;
	}
	if (answered < e.needed)
		return verdict_of(answered + open < e.needed ? RACK_TOO_FEW : RACK_OPEN);
	struct rack_verdict v = find_majority(rule, b, e, TTL_SLACK_MS);
	if (v.outcome == RACK_ANSWERS || open > 0) return v;
	v = find_majority(rule, b, e, INT64_MAX);
	if (v.outcome == RACK_ANSWERS) return v;
	const bool takes_first =
	    rule->on_mismatch == MISMATCH_FIRST || (e.has_few_voters && b->is_read);
	/* A write that most replicas have refused must not be acknowledged. */
	return takes_first && good >= e.needed ? first_good : verdict_of(RACK_MISMATCH);
}

static struct rack_verdict judge_majority(const struct plan_rule *rule, const struct rack_ballot *b)
{
	struct electorate e = { .needed = rule->child_count / 2 + 1 };
	struct rack_ballot of_all;
	if (b->abstaining != 0) {
		uint32_t voters = 0, failed = 0;
		RULE_FOREACH_CHILD(child, rule)
		{
			voters += !abstains(child, b);
			failed += !abstains(child, b) && judge(child, b).outcome == RACK_TOO_FEW;
		}
		e.has_few_voters = voters < e.needed;
		e.is_short = voters - failed < e.needed || b->may_side;
		of_all = *b;
		of_all.abstaining = 0;
		/* If only abstaining replicas are left, let them vote. */
		if (failed == voters) b = &of_all;
	}
	return judge_votes(rule, b, e);
}

static struct rack_verdict judge_route(const struct plan_rule *rule, const struct rack_ballot *b)
{
	if (rule->kind == RULE_OF_FIRST) return judge_first(rule, b);
	if (rule->kind == RULE_OF_ANY) return judge_any(rule, b);
	return rule->kind == RULE_OF_EACH ? judge_each(rule, b) : judge_majority(rule, b);
}

struct rack_verdict rack_plan_judge(const struct rack_plan *plan, const struct rack_ballot *ballot)
{
	return judge(plan->rules, ballot);
}
