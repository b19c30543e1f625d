#include "agent/promote/succession.h"

#include <stdio.h>

enum { EXPECT_US = 700000, WAITING_POLL_MS = 100 };

#define SAY(why, ...) snprintf(why, COPIES_WHY_SIZE / 2, __VA_ARGS__)

bool succession_raise_term(struct server_case *c, struct step *out)
{
	if (c->notes.raised_term == c->record.term) return false;
	struct primary_record next = c->record;
	c->notes.raised_term = ++next.term;
	c->notes.raised_us = c->now_us;
	return step_record(out, &next, "term %llu begins", (unsigned long long)next.term);
}

struct primary_record succession_record(const struct server_case *c, const struct copy *copy)
{
	struct primary_record next = c->record;
	next.primary = copy_process_of(copy);
	next.follower_count = 0;
	next.alone = true;
	next.is_doubted = false;
	return next;
}

bool succession_prefers(const struct copy *a, const struct copy *b)
{
	if (!b) return true;
	return a->is_listed != b->is_listed ? a->is_listed : a->rack_rank < b->rack_rank;
}

void succession_expect_replica(struct server_case *c)
{
	c->expect_until_us = c->now_us + EXPECT_US;
}

/* False for a follower that has not finished its first copy: its offset is of another history. */
static bool has_primarys_data(const struct server_case *c, const struct copy *copy)
{
	const struct copy_view *v = &copy->view;
	if (c->notes.history[0] && strcmp(v->role.history, c->notes.history) == 0) return true;
	if (strcmp(v->label.process, c->record.primary.process) != 0) return false;
	/* The same process may have been the primary in an earlier term, too. */
	for (uint32_t i = 0; i < c->copy_count; i++) {
		const struct label *other = &c->copies[i]->view.label;
		if (case_is_follower(c, c->copies[i]) && other->term > v->label.term &&
		    strcmp(other->process, v->label.process) == 0)
			return false;
	}
	return true;
}

static bool is_wished(const struct server_case *c, const struct copy *copy)
{
	return c->has_wish && strcmp(c->wish.to, copy->address) == 0;
}

/* NULL: no follower has the primary's data. */
static struct copy *furthest_follower(const struct server_case *c)
{
	struct copy *best = NULL;
	for (uint32_t i = 0; i < c->copy_count; i++) {
		struct copy *copy = c->copies[i];
		if (!case_is_follower(c, copy) || !has_primarys_data(c, copy)) continue;
		const uint64_t offset = copy->view.role.offset;
		if (best && offset < best->view.role.offset) continue;
		if (!best || offset > best->view.role.offset || is_wished(c, copy) ||
		    (!is_wished(c, best) && succession_prefers(copy, best)))
			best = copy;
	}
	return best;
}

enum outlook {
	OUTLOOK_SAFE,
	OUTLOOK_UNKNOWN, /* it will be known soon */
	OUTLOOK_LOSSY,
};

static enum outlook judge_followers(const struct server_case *c, char *why)
{
	enum outlook outlook = OUTLOOK_SAFE;
	for (uint32_t i = 0; i < c->record.follower_count; i++) {
		const struct copy_process *follower = &c->record.followers[i];
		const struct copy *copy = case_copy(c, follower->address);
		if (copy_is(copy, follower->process) && !copy->view.is_loading) continue;
		if (copy_is(copy, follower->process)) {
			SAY(why, "replica %.100s is loading its data", follower->address);
			outlook = OUTLOOK_UNKNOWN;
			continue;
		}
		SAY(why, "replica %.100s %s, and may have been the only one with some writes",
		    follower->address,
		    copy && copy->is_answering ? "has restarted" : "does not answer");
		if (!copy || copy->is_answering || case_has_failed(c, copy)) return OUTLOOK_LOSSY;
		outlook = OUTLOOK_UNKNOWN;
	}
	return outlook;
}

/* Would a promotion keep every acknowledged write? */
static enum outlook judge(const struct server_case *c, char *why)
{
	if (c->record.is_doubted) {
		SAY(why, "the tree is older than the servers, as if it came from a backup");
		return OUTLOOK_LOSSY;
	}
	if (c->record.alone) {
		SAY(why, "no replica was in step, so it may have the only copy of some writes");
		return OUTLOOK_LOSSY;
	}
	const enum outlook outlook = judge_followers(c, why);
	if (outlook != OUTLOOK_SAFE || furthest_follower(c)) return outlook;
	SAY(why, "no replica has its data");
	return OUTLOOK_LOSSY;
}

/* True if the copy is known to be cut. Else *out may be the order that cuts it. */
static bool is_cut(const struct server_case *c, struct copy *copy, struct step *out)
{
	if (copy->is_busy) return false;
	if (copy_view_is_cut(&copy->view) && copy->view.asked_us >= c->notes.raised_us) return true;
	step_order(out, STEP_CUT, copy);
	return false;
}

/* True if all followers that answer are cut. Else *out may be an order. */
static bool cut_followers(const struct server_case *c, struct step *out)
{
	bool all = true;
	for (uint32_t i = 0; i < c->copy_count && out->kind == STEP_NONE; i++)
		if (case_is_follower(c, c->copies[i]) && !c->copies[i]->view.is_loading)
			all &= is_cut(c, c->copies[i], out);
	return all;
}

/* --- with loss ----------------------------------------------------------------------------- */

static bool has_more_data(const struct server_case *c, const struct copy *a, const struct copy *b)
{
	const struct copy_view *x = &a->view, *y = &b->view;
	const uint64_t x_term = case_owns_label(c, &x->label) ? x->label.term : 0;
	const uint64_t y_term = case_owns_label(c, &y->label) ? y->label.term : 0;
	if (x_term != y_term) return x_term > y_term;
	if (x->role.offset != y->role.offset) return x->role.offset > y->role.offset;
	return x->key_count != y->key_count ? x->key_count > y->key_count
					    : succession_prefers(a, b);
}

/* A Redis with other keys than this server's must not be promoted. */
static bool may_be_forced(const struct server_case *c, const struct copy *copy)
{
	const struct copy_view *v = &copy->view;
	if (!copy->is_listed || !copy->is_answering || v->is_loading || copy->forbidden[0])
		return false;
	if (v->has_label) return case_owns_label(c, &v->label);
	return !copy_view_has_data(v) || is_wished(c, copy);
}

static struct copy *forced_choice(const struct server_case *c)
{
	struct copy *best = NULL;
	for (uint32_t i = 0; i < c->copy_count; i++) {
		struct copy *copy = c->copies[i];
		if (!may_be_forced(c, copy) || (c->wish.to[0] && !is_wished(c, copy))) continue;
		if (!best || has_more_data(c, copy, best)) best = copy;
	}
	return best;
}

static bool promote_with_loss(struct server_case *c, const char *fault, struct step *out)
{
	for (uint32_t i = 0; i < c->copy_count; i++)
		if (!c->copies[i]->is_tried || c->copies[i]->is_greeting) return false;
	struct copy *choice = forced_choice(c);
	if (!choice)
		return step_refuse(out, "%s does not answer, is loading, or is no copy of %s",
				   c->wish.to[0] ? c->wish.to : "each address", c->settings.server);
	if (succession_raise_term(c, out)) return true;
	if (!cut_followers(c, out) || choice->is_busy ||
	    (choice->view.role.is_replica && !is_cut(c, choice, out)))
		return out->kind != STEP_NONE;
	struct primary_record next = succession_record(c, choice);
	next.intact_since = next.term;
	out->is_promotion = c->is_wish_granted = true;
	return step_record(out, &next,
			   "%s is the primary in term %llu: %s %s, and an operator accepts that "
			   "writes may be lost",
			   choice->address, (unsigned long long)next.term,
			   c->record.primary.address, fault);
}

/* True if the primary has restarted with its data, and no follower can have more. */
static bool may_go_on(const struct server_case *c, const struct copy *primary)
{
	if (c->record.is_doubted || !primary || !primary->is_answering ||
	    copy_is(primary, c->record.primary.process) ||
	    strcmp(primary->view.label.process, c->record.primary.process) != 0)
		return false;
	for (uint32_t i = 0; i < c->record.follower_count; i++) {
		const struct copy_process *follower = &c->record.followers[i];
		const struct copy *copy = case_copy(c, follower->address);
		if (!copy || !copy->is_answering || copy_is(copy, follower->process)) return false;
	}
	return true;
}

static bool go_on(struct server_case *c, struct copy *primary, struct step *out)
{
	if (succession_raise_term(c, out)) return true;
	if (primary->view.role.is_replica && !is_cut(c, primary, out))
		return out->kind != STEP_NONE;
	struct primary_record next = succession_record(c, primary);
	next.intact_since = next.term;
	return step_record(out, &next,
			   "the primary %s has restarted, and goes on with the data that it saved",
			   primary->address);
}

/* --- without loss -------------------------------------------------------------------------- */

static bool promote(struct server_case *c, const char *fault, struct step *out)
{
	if (succession_raise_term(c, out)) return true;
	if (!cut_followers(c, out)) return out->kind != STEP_NONE;
	const struct copy *best = furthest_follower(c);
	if (!best) return false;
	if (c->has_wish && c->wish.to[0] && !is_wished(c, best)) {
		if (c->wish.lose_writes) return promote_with_loss(c, fault, out);
		return step_refuse(out, "%s may lack acknowledged writes, and %s has them all",
				   c->wish.to, best->address);
	}
	if (c->record.follower_count > 1) succession_expect_replica(c);
	const struct primary_record next = succession_record(c, best);
	out->is_promotion = true;
	return step_record(out, &next, "%s is the primary in term %llu: %s %s", best->address,
			   (unsigned long long)next.term, c->record.primary.address, fault);
}

static void explain(struct server_case *c, const char *fault, const char *why, const char *flag)
{
	const struct case_settings *s = &c->settings;
	const int n = snprintf(c->why, sizeof(c->why), "the primary %.80s %.60s; %.200s",
			       c->record.primary.address, fault, why);
	c->needs_operator = flag != NULL;
	if (!flag) return;
	snprintf(c->why + n, sizeof(c->why) - (size_t)n, "; %s: twinringctl promote %.80s %.80s%s",
		 flag[0] ? "bring it back, or stop it for good and run" : "run", s->pool, s->server,
		 flag);
}

bool succession_next(struct server_case *c, const char *fault, struct step *out)
{
	char why[COPIES_WHY_SIZE / 2] = "a replica is being promoted";
	struct copy *primary = case_primary(c);
	const enum outlook outlook = judge(c, why);
	explain(c, fault, why, NULL);
	case_hurry(c, WAITING_POLL_MS);
	if (c->is_vetoed && !c->has_wish && !c->record.is_doubted &&
	    !(primary && primary->is_answering)) {
		explain(c, fault, "most nannies still reach it, so nobody is promoted", NULL);
		return false;
	}
	if (outlook == OUTLOOK_UNKNOWN) return false;
	if (outlook == OUTLOOK_SAFE) {
		if (c->settings.is_automatic || c->has_wish) return promote(c, fault, out);
		explain(c, fault, "`promoted_by` is `operator`", "");
		return false;
	}
	if (c->has_wish && c->wish.lose_writes) return promote_with_loss(c, fault, out);
	if (may_go_on(c, primary)) return go_on(c, primary, out);
	if (primary && primary->is_answering && primary->view.is_loading) {
		explain(c, fault, "it is loading its data", NULL);
		return false;
	}
	explain(c, fault, why, " --lose-writes");
	c->hurry_ms = 0;
	return c->has_wish && step_refuse(out, "%s", c->why);
}
