#include "agent/promote/new_term.h"

enum { EXPECT_US = 700000 };

bool new_term_raise(struct server_case *c, struct step *out)
{
	if (c->memory.raised_term == c->record.term) return false;
	struct primary_record next = c->record;
	c->memory.raised_term = ++next.term;
	c->memory.raised_us = c->now_us;
	return step_record(out, &next, "term %llu begins", (unsigned long long)next.term);
}

bool new_term_detach(const struct server_case *c, struct instance *instance, struct step *out)
{
	if (instance->is_busy) return false;
	if (replica_view_is_detached(&instance->view) &&
	    instance->view.asked_us >= c->memory.raised_us)
		return true;
	step_command(out, STEP_DETACH, instance);
	return false;
}

/* A Redis that is loading data refuses REPLICAOF, so it cannot be detached. Pause it instead. */
static bool silence_follower(const struct server_case *c, struct instance *instance,
			     struct step *out)
{
	if (!instance->view.is_loading) return new_term_detach(c, instance, out);
	if (instance->memory.held_us != 0) return true;
	if (!instance->is_busy) step_command(out, STEP_HOLD, instance);
	return false;
}

bool new_term_detach_followers(const struct server_case *c, struct step *out)
{
	bool all = true;
	for (uint32_t i = 0; i < c->instance_count && out->kind == STEP_NONE; i++) {
		struct instance *instance = c->instances[i];
		if (case_is_follower(c, instance) && !case_follows_as(c, instance, FOLLOWER_HELD))
			all &= silence_follower(c, instance, out);
	}
	return all;
}

struct primary_record new_term_record(const struct server_case *c, const struct instance *instance)
{
	struct primary_record next = c->record;
	next.primary = instance_process_of(instance);
	next.primary_since = next.term;
	next.heir_of[0] = next.history[0] = '\0';
	next.heir_since = 0;
	next.follower_count = 0;
	next.alone = true;
	next.is_unverified = false;
	next.cutoff = (struct data_position){ next.term, 0 };
	next.has_uncounted_writes |= c->memory.counting.uncounted_us != 0;
	primary_record_remove_damaged(&next, instance->address);
	return next;
}

void new_term_keep_follower(struct primary_record *record, const struct instance *instance)
{
	const struct instance_process process = instance_process_of(instance);
	if (!instance->is_listed || record->follower_count == PRIMARIES_FOLLOWERS_MAX ||
	    strcmp(process.process, record->primary.process) == 0 ||
	    primary_record_is_damaged(record, instance->address))
		return;
	primary_record_set_follower(record, &process, FOLLOWER_ACTIVE);
	record->alone = false;
}

void new_term_expect_replica(struct server_case *c)
{
	c->expect_until_us = c->now_us + EXPECT_US;
}

bool new_term_prefers(const struct instance *a, const struct instance *b)
{
	if (!b) return true;
	if (a->is_listed != b->is_listed) return a->is_listed;
	if (a->view.is_last_choice != b->view.is_last_choice) return b->view.is_last_choice;
	/* Prefer the older version. A newer Redis can replicate from an older one, but not the
	 * other way round. */
	if (a->view.traits.version != b->view.traits.version)
		return a->view.traits.version < b->view.traits.version;
	if (a->rack_rank != b->rack_rank) return a->rack_rank < b->rack_rank;
	return a->view.priority < b->view.priority;
}
