#include "agent/promote/progress.h"

bool progress_is_known(const struct server_case *c, const struct instance *instance)
{
	const struct replica_view *v = &instance->view;
	if (v->is_loading || !v->has_label) return false;
	/* A label also has the pool's name, which is out of date for a moment after the pool is
	 * renamed. So also accept any label that has the run_id of the primary in the record. */
	return case_owns_label(c, &v->label) ||
	       (c->has_record && strcmp(v->label.process, c->record.primary.process) == 0);
}

/* True if the instance's offset alone says how many of the recorded primary's writes it has. */
static bool is_on_stream(const struct server_case *c, const struct instance *instance)
{
	const struct replica_view *v = &instance->view;
	return (case_is_follower(c, instance) ||
		instance_is(instance, c->record.primary.process)) &&
	       c->record.history[0] && strcmp(v->role.history, c->record.history) == 0 &&
	       replica_view_is_at_offset(v);
}

/* True if the application has deleted or evicted the instance's label. */
static bool is_wiped(const struct server_case *c, const struct instance *instance)
{
	return !instance->view.has_label && is_on_stream(c, instance);
}

bool progress_has_data(const struct server_case *c, const struct instance *instance)
{
	return progress_is_known(c, instance) || is_wiped(c, instance);
}

struct data_position progress_position(const struct server_case *c, const struct instance *instance)
{
	if (!progress_is_known(c, instance)) return (struct data_position){ 0 };
	return (struct data_position){ instance->view.label.term, instance->view.progress };
}

static bool same_history(const struct replica_view *a, const struct replica_view *b)
{
	return strcmp(a->role.history, b->role.history) == 0;
}

/* True if the replication offsets show that `a` has all writes of `b`. A master gets a new
 * replication id when it is promoted, or restarts from a snapshot. Its previous id is then in
 * `history_before`. */
static bool has_offset_of(const struct replica_view *a, const struct replica_view *b)
{
	if (same_history(a, b)) return a->role.offset >= b->role.offset;
	if (a->offset_before <= b->role.offset) return false;
	/* `a` has all writes of `b` in two cases:
	 * - The previous replication id of `a` is the present id of `b`.
	 * - Both have the same previous id, and `b` has written nothing under its present id. */
	return strcmp(a->history_before, b->role.history) == 0 ||
	       (strcmp(a->history_before, b->history_before) == 0 &&
		b->offset_before > b->role.offset);
}

bool progress_can_resume(const struct server_case *c, const struct instance *instance,
			 const struct instance *primary)
{
	/* If both have the same replication id, ignore the offsets. A connected replica can seem to
	 * be ahead of its primary, merely because it was polled later. */
	return progress_has_data(c, instance) && (same_history(&primary->view, &instance->view) ||
						  has_offset_of(&primary->view, &instance->view));
}

/* Returns the number of keys without a TTL. A master drops expired keys when it loads its data. So
 * if keys with a TTL were counted too, two instances could differ even though they have received
 * the same writes. */
static uint64_t lasting_keys(const struct replica_view *v)
{
	return v->key_count > v->expiring_count ? v->key_count - v->expiring_count : 0;
}

static bool all_writes_are_counted(const struct server_case *c)
{
	return !c->record.has_uncounted_writes && c->memory.counting.suspect_us == 0 &&
	       c->memory.counting.uncounted_us == 0;
}

static bool contains(const struct server_case *c, const struct instance *a,
		     const struct instance *b, bool trusts_equal_counters)
{
	const struct replica_view *x = &a->view, *y = &b->view;
	if (x->is_loading || y->is_loading || !x->knows_keys || !y->knows_keys) return false;
	if (a == b) return true;
	if ((is_wiped(c, a) || is_wiped(c, b)) && is_on_stream(c, a) && is_on_stream(c, b))
		return x->role.offset >= y->role.offset;
	if (is_wiped(c, b)) return false;
	if (!progress_is_known(c, b)) return progress_has_data(c, a) || !replica_view_has_data(y);
	/* The recorded primary began with all acknowledged writes of earlier terms. */
	if (is_wiped(c, a)) return y->label.term < c->record.primary_since;
	if (!progress_is_known(c, a)) return false;
	if (x->label.term != y->label.term) return x->label.term > y->label.term;
	const bool has_counters = x->progress != 0 && y->progress != 0;
	if (has_counters && x->progress != y->progress) return x->progress > y->progress;
	if (has_offset_of(x, y)) return true;
	/* Equal counters do not quite prove equal data. Just before the primary failed, a client
	 * may have begun to write without incrementing the counter, and the coordinator may not
	 * have noticed. So compare the key counts too. */
	return trusts_equal_counters && has_counters && lasting_keys(x) >= lasting_keys(y);
}

bool progress_contains(const struct server_case *c, const struct instance *a,
		       const struct instance *b)
{
	return contains(c, a, b, all_writes_are_counted(c));
}

bool progress_surely_contains(const struct server_case *c, const struct instance *a,
			      const struct instance *b)
{
	return contains(c, a, b, false);
}

bool progress_covers(const struct server_case *c, const struct instance *a,
		     const struct instance *silent)
{
	const struct follower_entry *follower =
	    primary_record_follower(&c->record, silent->address);
	if (silent == case_primary(c) || (follower && follower->state != FOLLOWER_DISCONNECTED))
		return false;
	return !c->record.is_unverified && c->record.cutoff.term != 0 &&
	       data_position_compare(progress_position(c, a), c->record.cutoff) >= 0;
}

static int compare(uint64_t a, uint64_t b)
{
	return a < b ? -1 : a > b;
}

int progress_rank(const struct server_case *c, const struct instance *a, const struct instance *b)
{
	const struct replica_view *x = &a->view, *y = &b->view;
	if (is_wiped(c, a) || is_wiped(c, b))
		return is_on_stream(c, a) && is_on_stream(c, b)
			   ? compare(x->role.offset, y->role.offset)
			   : compare(is_wiped(c, a), is_wiped(c, b));
	const struct data_position at_a = progress_position(c, a), at_b = progress_position(c, b);
	int order = compare(progress_is_known(c, a), progress_is_known(c, b));
	if (order == 0) order = compare(at_a.term, at_b.term);
	if (order == 0 && at_a.progress != 0 && at_b.progress != 0)
		order = compare(at_a.progress, at_b.progress);
	if (order == 0 && progress_is_known(c, a))
		order = compare(has_offset_of(x, y), has_offset_of(y, x));
	return order != 0 ? order : compare(lasting_keys(x), lasting_keys(y));
}

bool progress_is_in_gap(const struct server_case *c, const struct instance *instance)
{
	const struct data_position at = progress_position(c, instance);
	for (uint32_t i = 0; i < c->record.gap_count; i++) {
		const struct data_gap *gap = &c->record.gaps[i];
		if (at.term < gap->until_term && data_position_compare(at, gap->from) > 0)
			return true;
	}
	return false;
}
