/* counting.c - maintains the progress counter. */
#include "agent/promote/counting.h"

enum {
	/* If the primary's data has changed but the counter has not, wait this long before
	 * concluding that the write is uncounted. A proxy's increment can arrive this late if it is
	 * queued behind a WAIT. */
	SUSPECT_US = 1000000,
	/* the agent deletes its own keys within this time after a ring change */
	CLEAN_UP_US = 10000000,
	/* After this time without an uncounted write, assume that all writers count their
	 * writes. */
	FORGET_US = 600000000,
};

static void remember_view(struct counting_memory *n, const struct replica_view *v)
{
	n->asked_us = v->asked_us;
	n->change_count = v->change_count;
	n->progress = v->progress;
	n->label_epoch = v->label.epoch;
	n->label_step = v->label.step;
}

/* True during and shortly after a ring change. The agent then makes some writes without raising the
 * counter. That is harmless, because no client waits for those writes. */
static bool agent_writes(const struct server_case *c)
{
	return c->settings.moves_keys ||
	       (c->moved_us != 0 && c->now_us < c->moved_us + CLEAN_UP_US);
}

void counting_watch(struct server_case *c)
{
	const struct replica_view *v = &case_primary(c)->view;
	struct counting_memory *n = &c->memory.counting;
	if (c->settings.moves_keys) c->moved_us = c->now_us;
	if (v->asked_us == n->asked_us) return;
	const bool is_first = n->asked_us == 0;
	const bool has_new_label = label_compare(&v->label, n->label_epoch, n->label_step) != 0;
	/* change_count is Redis's count of writes. Two kinds of change in it must not be mistaken
	 * for a client's write. It rises by one when the coordinator increments the progress
	 * counter, and it drops to 0 when Redis saves a snapshot. */
	const uint64_t own = n->is_counting && v->progress != n->progress;
	n->is_counting &= !own;
	n->change_count += own;
	n->needs_count |= is_first || (v->change_count != n->change_count && v->change_count > 0);
	n->is_counted = !is_first && v->progress != n->progress + own;
	if (n->is_counted || agent_writes(c)) {
		n->suspect_us = 0;
	} else if (n->suspect_us != 0 && v->asked_us >= n->suspect_us + SUSPECT_US) {
		n->uncounted_us = c->now_us;
		n->suspect_us = 0;
	} else if (n->suspect_us == 0 && !is_first && !has_new_label &&
		   v->change_count > n->change_count) {
		n->suspect_us = c->now_us;
	}
	remember_view(n, v);
}

bool counting_is_due(const struct server_case *c)
{
	const struct instance *primary = case_primary(c);
	const struct counting_memory *n = &c->memory.counting;
	return n->needs_count && !n->is_counted && c->settings.mode == CASE_IN_FORCE &&
	       c->memory.well_us != 0 && c->memory.switchover.phase == SWITCHOVER_NONE &&
	       instance_is(primary, c->record.primary.process) &&
	       case_is_labelled_primary(c, primary) &&
	       !replica_view_refuses_writes(&primary->view) &&
	       (primary->view.min_replicas == 0 || primary->view.acking_count > 0);
}

void counting_on_sent(struct server_case *c)
{
	c->memory.counting.needs_count = false;
	c->memory.counting.is_counting = true;
}

void counting_on_own_count(struct server_case *c)
{
	const struct replica_view *v = &case_primary(c)->view;
	struct counting_memory *n = &c->memory.counting;
	if (v->progress > n->progress + 1) n->suspect_us = 0;
	n->needs_count = false;
	n->counted_us = c->now_us;
	remember_view(n, v);
}

struct data_position counting_cutoff(const struct server_case *c)
{
	const struct replica_view *v = &case_primary(c)->view;
	if (v->progress == 0) return (struct data_position){ 0 };
	return (struct data_position){ v->label.term, v->progress + 1 };
}

static bool record_writers(struct server_case *c, struct step *out)
{
	struct counting_memory *n = &c->memory.counting;
	if (agent_writes(c) && c->record.has_uncounted_writes) return false;
	if (n->uncounted_us != 0 && c->now_us >= n->uncounted_us + FORGET_US) n->uncounted_us = 0;
	const bool is_early = c->now_us < c->memory.well_us + FORGET_US || n->suspect_us != 0;
	const bool exist = n->uncounted_us != 0 || (c->record.has_uncounted_writes && is_early);
	if (exist == c->record.has_uncounted_writes) return false;
	struct primary_record next = c->record;
	next.has_uncounted_writes = exist;
	return step_record(out, &next, "%s writes raise the progress counter",
			   exist ? "not all" : "all");
}

bool counting_next(struct server_case *c, struct step *out)
{
	struct instance *primary = case_primary(c);
	const struct replica_view *v = &primary->view;
	const struct counting_memory *n = &c->memory.counting;
	if (record_writers(c, out)) return true;
	if (c->record.cutoff.term == 0 && v->progress != 0) {
		struct primary_record next = c->record;
		next.cutoff = counting_cutoff(c);
		return step_record(out, &next, "only the followers get the primary's writes");
	}
	const struct data_position at = { v->label.term, v->progress };
	if (v->progress != 0 && data_position_compare(at, c->record.cutoff) >= 0) return false;
	case_hurry(c, JOINING_POLL_MS);
	out->copies = (uint32_t)v->copies;
	return c->now_us >= n->counted_us + JOINING_POLL_MS * 1000ULL &&
	       step_command(out, STEP_MARK, primary);
}
