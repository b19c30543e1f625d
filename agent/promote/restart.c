#include "agent/promote/restart.h"

#include "agent/promote/new_term.h"
#include "agent/promote/progress.h"

bool restart_has_happened(const struct server_case *c)
{
	const struct copy *primary = case_primary(c);
	return primary && primary->is_answering && !copy_is(primary, c->record.primary.process);
}

const struct copy *restart_obstacle(const struct server_case *c)
{
	const struct copy *primary = case_primary(c);
	for (uint32_t i = 0; i < c->copy_count; i++) {
		const struct copy *copy = c->copies[i];
		if (!copy->is_listed && !primary_record_follower(&c->record, copy->address))
			continue;
		const bool can_be_asked = copy->is_answering && !copy->view.is_loading;
		if (can_be_asked ? !progress_contains(c, primary, copy)
				 : !progress_covers(c, primary, copy))
			return copy;
	}
	return NULL;
}

bool restart_may_go_on(const struct server_case *c)
{
	if (c->record.is_doubted || !restart_has_happened(c)) return false;
	const struct copy *primary = case_primary(c);
	const struct replica_view *v = &primary->view;
	/* Another Redis, with other keys, may have got the address. */
	const bool is_ours =
	    v->has_label ? progress_is_known(c, primary) : !replica_view_has_data(v);
	return is_ours && !v->is_loading && !v->has_bad_label && !restart_obstacle(c);
}

/* A replica that has stalled may still have writes of the old process to apply. */
static bool cut_replicas(const struct server_case *c, struct step *out)
{
	bool all = true;
	for (uint32_t i = 0; i < c->copy_count && out->kind == STEP_NONE; i++) {
		struct copy *copy = c->copies[i];
		const struct replica_view *v = &copy->view;
		if (!copy->is_answering || !v->role.is_replica || v->is_loading) continue;
		if (copy == case_primary(c) || case_is_follower(c, copy) ||
		    (copy->is_listed && progress_is_known(c, copy) && !copy->forbidden[0]))
			all &= new_term_cut(c, copy, out);
	}
	return all;
}

bool restart_go_on(struct server_case *c, bool is_whole, struct step *out)
{
	const struct copy *primary = case_primary(c);
	if (new_term_raise(c, out)) return true;
	if (!cut_replicas(c, out)) return out->kind != STEP_NONE;
	struct primary_record next = new_term_record(c, primary);
	if (is_whole)
		return step_record(out, &next,
				   "the primary %s has restarted with every acknowledged write",
				   primary->address);
	next.intact_since = next.term;
	primary_record_add_gap(&next,
			       (struct data_gap){ progress_position(c, primary), next.term });
	return step_record(out, &next,
			   "the primary %s has restarted, and goes on with the data that it saved",
			   primary->address);
}
