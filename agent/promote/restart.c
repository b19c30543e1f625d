#include "agent/promote/restart.h"

#include "agent/promote/fitness.h"
#include "agent/promote/new_term.h"
#include "agent/promote/progress.h"

bool restart_has_happened(const struct server_case *c)
{
	const struct instance *primary = case_primary(c);
	return primary && primary->is_answering && !instance_is(primary, c->record.primary.process);
}

const struct instance *restart_obstacle(const struct server_case *c, const struct instance *leader)
{
	for (uint32_t i = 0; i < c->instance_count; i++) {
		const struct instance *instance = c->instances[i];
		if (!instance->is_listed &&
		    !primary_record_follower(&c->record, instance->address) &&
		    instance != case_primary(c))
			continue;
		/* Keys without a label may be newer than the leader's. */
		const bool has_only_keys = !instance->view.has_label &&
					   !progress_has_data(c, instance) &&
					   replica_view_has_data(&instance->view);
		const bool can_be_compared =
		    instance->is_answering && !instance->view.is_loading && !has_only_keys;
		if (can_be_compared ? !progress_contains(c, leader, instance)
				    : !progress_covers(c, leader, instance))
			return instance;
	}
	return NULL;
}

static bool may_lead(const struct server_case *c, const struct instance *instance)
{
	const struct instance *primary = case_primary(c);
	const struct replica_view *v = &instance->view;
	if (!instance->is_answering || v->is_loading || v->has_bad_label) return false;
	/* An unverified record may be out of date, for example because the tree was restored from a
	 * backup. Another primary may have been promoted since that backup, and the labels would
	 * then hold that primary's run_id. So accept `instance` only if its label holds the run_id
	 * of the recorded primary. */
	if (c->record.is_unverified && strcmp(v->label.process, c->record.primary.process) != 0)
		return false;
	/* Check that the keys are this server's. An unrelated Redis may have taken over the
	 * address. */
	if (instance == primary)
		return v->has_label ? progress_is_known(c, instance) : !replica_view_has_data(v);
	/* If the record is `alone` or unverified, the replicas may be missing acknowledged writes.
	 * If the primary has also restarted without its data, those writes may exist only in a
	 * snapshot or AOF that the primary has not loaded. An operator could still restore that
	 * file, so promote no replica. */
	if ((c->record.alone || c->record.is_unverified) && !progress_is_known(c, primary))
		return false;
	return c->settings.is_automatic && instance->is_listed && progress_is_known(c, instance) &&
	       fitness_is_good(c, instance) &&
	       !primary_record_is_damaged(&c->record, instance->address);
}

/* True if `a` is the better leader of two instances that seem to have the same data. The two can
 * still differ by writes that did not increment the progress counter, and a restart may have lost
 * those writes. So prefer a follower. A follower still has the run_id that is in the record, which
 * proves that it has not restarted. */
static bool wins_tie(const struct server_case *c, const struct instance *a,
		     const struct instance *b)
{
	if (case_is_follower(c, a) != case_is_follower(c, b)) return case_is_follower(c, a);
	if (a == case_primary(c) || b == case_primary(c)) return a == case_primary(c);
	const int order = progress_rank(c, a, b);
	return order != 0 ? order > 0 : new_term_prefers(a, b);
}

const struct instance *restart_leader(const struct server_case *c)
{
	const struct instance *best = NULL;
	if (!restart_has_happened(c)) return NULL;
	for (uint32_t i = 0; i < c->instance_count; i++) {
		const struct instance *instance = c->instances[i];
		if (may_lead(c, instance) && !restart_obstacle(c, instance) &&
		    (!best || wins_tie(c, instance, best)))
			best = instance;
	}
	return best;
}

/* Detach the replicas before comparing their data. Otherwise their data could still change: a
 * stalled replica may hold writes that it received before the primary restarted, but has not
 * applied yet. */
static bool detach_replicas(const struct server_case *c, struct step *out)
{
	bool all = true;
	for (uint32_t i = 0; i < c->instance_count && out->kind == STEP_NONE; i++) {
		struct instance *instance = c->instances[i];
		const struct replica_view *v = &instance->view;
		if (!instance->is_answering || !v->role.is_replica || v->is_loading) continue;
		if (instance == case_primary(c) || case_is_follower(c, instance) ||
		    (instance->is_listed && progress_is_known(c, instance) &&
		     !instance->forbidden[0]))
			all &= new_term_detach(c, instance, out);
	}
	return all;
}

bool restart_go_on(struct server_case *c, const struct instance *leader, bool is_whole,
		   struct step *out)
{
	if (new_term_raise(c, out)) return true;
	if (!detach_replicas(c, out)) return out->kind != STEP_NONE;
	struct primary_record next = new_term_record(c, leader);
	if (is_whole)
		return step_record(out, &next,
				   "the primary %s has restarted with every acknowledged write",
				   leader->address);
	next.intact_since = next.term;
	primary_record_add_gap(&next, (struct data_gap){ progress_position(c, leader), next.term });
	if (leader == case_primary(c))
		return step_record(
		    out, &next,
		    "the primary %s has restarted, and continues with the data that it saved",
		    leader->address);
	out->is_promotion = true;
	return step_record(
	    out, &next,
	    "%s is the primary in term %llu: %s has restarted, and no instance has more data than "
	    "the new primary; writes that no instance had saved are lost",
	    leader->address, (unsigned long long)next.term, c->record.primary.address);
}
