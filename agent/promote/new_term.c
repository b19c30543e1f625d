#include "agent/promote/new_term.h"

enum { EXPECT_US = 700000 };

bool new_term_raise(struct server_case *c, struct step *out)
{
	if (c->notes.raised_term == c->record.term) return false;
	struct primary_record next = c->record;
	c->notes.raised_term = ++next.term;
	c->notes.raised_us = c->now_us;
	return step_record(out, &next, "term %llu begins", (unsigned long long)next.term);
}

bool new_term_cut(const struct server_case *c, struct copy *copy, struct step *out)
{
	if (copy->is_busy) return false;
	if (replica_view_is_cut(&copy->view) && copy->view.asked_us >= c->notes.raised_us)
		return true;
	step_order(out, STEP_CUT, copy);
	return false;
}

/* A Redis that is loading data refuses REPLICAOF, so it cannot be cut. Pause it instead. */
static bool silence_follower(const struct server_case *c, struct copy *copy, struct step *out)
{
	if (!copy->view.is_loading) return new_term_cut(c, copy, out);
	if (copy->notes.held_us != 0) return true;
	if (!copy->is_busy) step_order(out, STEP_HOLD, copy);
	return false;
}

bool new_term_cut_followers(const struct server_case *c, struct step *out)
{
	bool all = true;
	for (uint32_t i = 0; i < c->copy_count && out->kind == STEP_NONE; i++) {
		struct copy *copy = c->copies[i];
		if (case_is_follower(c, copy) && !case_follows_as(c, copy, FOLLOWER_HELD))
			all &= silence_follower(c, copy, out);
	}
	return all;
}

struct primary_record new_term_record(const struct server_case *c, const struct copy *copy)
{
	struct primary_record next = c->record;
	next.primary = copy_process_of(copy);
	next.primary_since = next.term;
	next.heir_of[0] = next.history[0] = '\0';
	next.heir_since = 0;
	next.follower_count = 0;
	next.alone = true;
	next.is_unverified = false;
	next.cutoff = (struct data_position){ next.term, 0 };
	next.has_uncounted_writes |= c->notes.counting.uncounted_us != 0;
	primary_record_remove_damaged(&next, copy->address);
	return next;
}

void new_term_keep_follower(struct primary_record *record, const struct copy *copy)
{
	const struct instance_process process = copy_process_of(copy);
	if (!copy->is_listed || record->follower_count == PRIMARIES_FOLLOWERS_MAX ||
	    strcmp(process.process, record->primary.process) == 0 ||
	    primary_record_is_damaged(record, copy->address))
		return;
	primary_record_set_follower(record, &process, FOLLOWER_ACTIVE);
	record->alone = false;
}

void new_term_expect_replica(struct server_case *c)
{
	c->expect_until_us = c->now_us + EXPECT_US;
}

bool new_term_prefers(const struct copy *a, const struct copy *b)
{
	if (!b) return true;
	if (a->is_listed != b->is_listed) return a->is_listed;
	/* Prefer the older version. A newer Redis can replicate from an older one, but not the
	 * other way round. */
	if (a->view.traits.version != b->view.traits.version)
		return a->view.traits.version < b->view.traits.version;
	return a->rack_rank < b->rack_rank;
}
