#include "agent/promote/forced.h"

#include "agent/promote/fitness.h"
#include "agent/promote/new_term.h"
#include "agent/promote/progress.h"

/* True if `instance` may be promoted. An instance that has keys but no label may have been restored
 * from a backup, or may be an unrelated Redis. Promote such an instance only in two cases: the
 * operator has named it, or all instances answer. In the second case no better candidate can have
 * been overlooked. */
static bool may_be_forced(const struct server_case *c, const struct instance *instance,
			  bool is_named)
{
	const struct replica_view *v = &instance->view;
	if (!instance->is_listed || !instance->is_answering || v->is_loading ||
	    instance->forbidden[0])
		return false;
	return progress_has_data(c, instance) ||
	       (!v->has_label && (!replica_view_has_data(v) || is_named || case_all_answer(c)));
}

static bool is_sound(const struct server_case *c, const struct instance *instance)
{
	return fitness_is_good(c, instance) &&
	       !primary_record_is_damaged(&c->record, instance->address);
}

static bool is_better(const struct server_case *c, const struct instance *a,
		      const struct instance *b)
{
	const int order = progress_rank(c, a, b);
	if (order != 0) return order > 0;
	return is_sound(c, a) != is_sound(c, b) ? is_sound(c, a) : new_term_prefers(a, b);
}

struct instance *forced_choice(const struct server_case *c)
{
	struct instance *best = NULL;
	for (uint32_t i = 0; i < c->instance_count; i++) {
		struct instance *instance = c->instances[i];
		if (may_be_forced(c, instance, false) && (!best || is_better(c, instance, best)))
			best = instance;
	}
	return best;
}

const struct instance *forced_loading_instance(const struct server_case *c)
{
	for (uint32_t i = 0; i < c->instance_count; i++) {
		const struct instance *instance = c->instances[i];
		if (instance->is_listed && instance->is_answering && instance->view.is_loading)
			return instance;
	}
	return NULL;
}

bool forced_next(struct server_case *c, const char *fault, struct step *out)
{
	const char *to = c->wish.to;
	for (uint32_t i = 0; i < c->instance_count; i++)
		if (!c->instances[i]->is_tried || c->instances[i]->is_in_handshake) return false;
	struct instance *choice = to[0] ? case_instance(c, to) : forced_choice(c);
	if (!choice || !may_be_forced(c, choice, true))
		return step_refuse(out,
				   "%s does not answer, is loading, or is not an instance of %s",
				   to[0] ? to : "each candidate either", c->settings.server);
	if (new_term_raise(c, out)) return true;
	if (!new_term_detach_followers(c, out) || choice->is_busy ||
	    (choice->view.role.is_replica && !new_term_detach(c, choice, out)))
		return out->kind != STEP_NONE;
	struct primary_record next = new_term_record(c, choice);
	next.intact_since = next.term;
	next.gap_count = 0;
	out->is_promotion = c->is_wish_granted = true;
	return step_record(out, &next,
			   "%s is the primary in term %llu: %s %s, and an operator accepts that "
			   "writes may be lost",
			   choice->address, (unsigned long long)next.term,
			   c->record.primary.address, fault);
}
