#include "agent/view/tree_transition.h"

#include "common/model/pool/label.h"
#include "common/model/pool/transition.h"

/* clang-format off */
#define SELF struct reported_transition
static const struct schema reported_transition_schema = SCHEMA(
	MEMBER_OF(step, step_report, .key = WHOLE_VALUE), MEMBER(has_data));
#undef SELF

#define SELF struct coordinator_report
static const struct schema coordinator_report_schema = SCHEMA(
	MEMBER(spec_version), MEMBER(epoch), MEMBER(step), MEMBER(since_ms, .key = "since"),
	MEMBER_WORD(state, spec_state_words),
	MEMBER_OF(rejected, spec_problem),
	MEMBER_OF(problem, spec_problem),
	MEMBER(problem_text, .key = "problem"),
	MEMBER(server_problem), MEMBER(blocked_on), MEMBER(warnings), MEMBER(deregistered_at),
	MEMBER_OF(split, split_status),
	MEMBER_OF(transition, reported_transition));
#undef SELF
/* clang-format on */

struct coordinator_report coordinator_report_of(struct arena *a, const struct pool_view *v)
{
	struct coordinator_report report = { 0 };
	READ_AS(coordinator_report, a, v->status, &report);
	return report;
}

/* True if the new address of this server has its data, by the spec or as the coordinator found. */
static bool has_data_at_new_address(const struct pool_view *v,
				    const struct coordinator_report *report, const char *name)
{
	const struct server_spec *next =
	    v->next != NULL ? pool_spec_server(&v->next->pools[0], name) : NULL;
	if (next == NULL) return false;
	return (v->spec != NULL && spec_has_data(v->spec, next) &&
		!pool_state_doubts(&v->state, next)) ||
	       array_find(report->transition.has_data, name) != NULL;
}

static void count_slices(struct arena *a, const struct transition_rules *r,
			 struct transition_status *out)
{
	for (int i = 0; i < TRANSITION_SLICES; i++) {
		struct slice_count *slices = array_find(out->slices, phase_name(r->phases[i]));
		if (slices == NULL) slices = array_add(a, &out->slices);
		slices->phase = phase_name(r->phases[i]);
		slices->count++;
	}
}

static struct server_diff *change_of(struct arena *a, const struct pool_view *v)
{
	const struct pool_spec *from = view_pool(v);
	const bool is_same = strcmp(v->state.transition->next, v->state.ring) == 0;
	if (from == NULL || (v->next == NULL && !is_same)) return NULL;
	struct server_diff *diff =
	    server_diff_of(a, from, v->next != NULL ? &v->next->pools[0] : from);
	diff->has_returning = true;
	for (uint32_t i = 0; i < v->state.ejected_count; i++)
		if (v->state.ejected[i].returning)
			texts_add(a, &diff->returning, arena_text(a, v->state.ejected[i].server));
	return diff;
}

/* What the spec wants beyond this transition. A ring that is being aborted is not tried again. */
static struct server_diff *next_change_of(struct arena *a, const struct pool_view *v)
{
	const struct pool_spec *goal = view_goal(v);
	char wanted[LABEL_RING_CHARS + 1], aborted[LABEL_RING_CHARS + 1];
	if (v->spec == NULL || goal == NULL) return NULL;
	if (v->state.transition->back && v->next != NULL) {
		pool_label_ring(v->spec->pool, wanted);
		pool_label_ring(&v->next->pools[0], aborted);
		if (strcmp(wanted, aborted) == 0) return NULL;
	}
	struct server_diff *diff = server_diff_of(a, goal, v->spec->pool);
	return server_diff_is_empty(diff) ? NULL : diff;
}

static void add_running(struct arena *a, const struct pool_view *v, struct transition_status *out)
{
	const struct state_transition *t = v->state.transition;
	const struct coordinator_report report = coordinator_report_of(a, v);
	const bool is_whole = transition_is_whole(&t->rules);
	out->is_running = out->is_in_tree = true;
	out->epoch = (int64_t)v->state.epoch;
	out->step = v->state.step;
	out->phase = is_whole ? phase_name(t->rules.phases[0]) : "rolling";
	out->goal = t->back ? GOAL_BACK : GOAL_FORWARD;
	out->paused = t->paused;
	out->mode = t->rules.storage ? "storage" : "cache";
	out->from = arena_text(a, v->state.ring);
	out->to = arena_text(a, t->next);
	/* The state calls each server lost that is no longer read, also one that loses no key. */
	for (uint32_t i = 0; i < t->rules.lost_count; i++) {
		const char *name = arena_text(a, t->rules.lost[i]);
		texts_add(a,
			  has_data_at_new_address(v, &report, name) ? &out->has_data : &out->lost,
			  name);
	}
	if (!is_whole) count_slices(a, &t->rules, out);
	if (report.epoch == out->epoch && report.step == out->step)
		out->report = report.transition.step;
	out->change = change_of(a, v);
	out->then = next_change_of(a, v);
}

struct transition_status *tree_transition_of(struct arena *a, const struct pool_view *v)
{
	struct transition_status *out = arena_new(a, struct transition_status);
	const struct pool_spec *ring = v->has_state && v->state.unswept[0] ? view_pool(v) : NULL;
	out->pool = arena_text(a, v->name);
	out->phase = "stable";
	for (uint32_t i = 0; ring != NULL && i < ring->server_count; i++)
		if (pool_state_is_unswept(&v->state, &ring->servers[i]))
			texts_add(a, &out->unswept, arena_text(a, ring->servers[i].ring_name));
	if (v->has_state && v->state.transition != NULL) add_running(a, v, out);
	return out;
}
