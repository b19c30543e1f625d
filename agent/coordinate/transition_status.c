#include "agent/coordinate/transition_status.h"

#include "agent/coordinate/spec/options.h"
#include "agent/coordinate/transition/survey_warnings.h"
#include "agent/coordinate/transition/way_out.h"
#include "agent/server/failure.h"

static int hit_percent(const struct managed_pool *mp)
{
	const struct coordinator_events *e = &mp->c->events;
	return e->hit_percent ? e->hit_percent(e->ctx, mp->name) : -1;
}

/* What keeps the transition from going on, beyond the work that it always has to do. */
static json_t *describe_obstacles(const struct managed_pool *mp,
				  const struct transition_status_facts *s,
				  const struct barrier_result *b)
{
	const struct transition_choice *c = s->choice;
	json_t *out = json_array();
	if (c->move != MOVE_NONE) return out;
	/* Agents follow each step within a moment: only those are in the way that do not. */
	if (c->wait == WAIT_AGENTS && barrier_is_late(mp)) json_array_extend(out, b->reasons);
	if (s->restarted[0]) json_array_append_new(out, json_string(s->restarted));
	if (c->wait == WAIT_RETRY && s->hold_obstacle[0])
		json_array_append_new(out, json_sprintf("mark: %s", s->hold_obstacle));
	for (unsigned i = 0; i < TRANSITION_JOB_MAX; i++) {
		enum transition_job job = (enum transition_job)i;
		json_t *d = c->jobs >> i & 1 ? jobs_describe(s->jobs, job) : NULL;
		const char *why = json_string_value(json_object_get(d, "last_error"));
		const char *target = json_string_value(json_object_get(d, "unprotected"));
		if (target)
			json_array_append_new(out,
					      json_sprintf("%s has no replica in sync, and keys "
							   "move only to a protected server",
							   target));
		else if (why && why[0])
			json_array_append_new(
			    out, json_sprintf("%s: %s", transition_job_name(job), why));
		json_decref(d);
	}
	return out;
}

/* What the transition waits for, in words. */
static json_t *describe_waits(const struct managed_pool *mp,
			      const struct transition_status_facts *s,
			      const struct barrier_result *b, json_t *obstacles)
{
	const struct transition_choice *c = s->choice;
	json_t *out = json_array();
	if (c->move != MOVE_NONE) return out;
	if (c->wait != WAIT_AGENTS)
		json_array_append_new(out, json_string(transition_wait_text(c->wait)));
	else if (!barrier_is_late(mp)) json_array_extend(out, b->reasons);
	json_array_extend(out, obstacles);
	return out;
}

/* A mover keeps its last error after the cause has passed. */
static const char *server_without_replica(const json_t *job)
{
	const char *state = json_string_value(json_object_get(job, "state"));
	if (state && strcmp(state, "waiting") != 0) return NULL;
	return failure_server_in(job, FAILURE_NO_REPLICA);
}

static json_t *describe_way_out(const struct managed_pool *mp,
				const struct transition_status_facts *s,
				const struct barrier_result *b, const json_t *job)
{
	const struct transition_choice *c = s->choice;
	if (c->move != MOVE_NONE || !mp->body || !mp->next_body || !options_in_force(mp))
		return json_array();
	const struct way_out_facts f = {
		.wait = c->wait,
		.transition = mp->state.transition,
		.ring = &mp->body->pools[0],
		.next = &mp->next_body->pools[0],
		.moving = options_moving(mp),
		.wanted = options_wanted(mp) ? options_wanted(mp)->pool : NULL,
		.unprotected = json_string_value(json_object_get(job, "unprotected")),
		.agent = json_string_value(json_array_get(b->agents, 0)),
		.silent = c->wait == WAIT_RETRY ? s->hold_silent
						: json_string_value(json_object_get(job, "silent")),
		.lacks_replica = server_without_replica(job),
		.has_index = failure_server_in(job, FAILURE_INDEX)
	};
	return way_out_list(&f);
}

json_t *transition_status(const struct managed_pool *mp, const struct transition_status_facts *s,
			  const struct barrier_result *b)
{
	const struct state_transition *t = mp->state.transition;
	json_t *obstacles = describe_obstacles(mp, s, b);
	json_t *out = json_pack(
	    "{s:s, s:s, s:b, s:b, s:o, s:s, s:s, s:i}", "phase",
	    phase_name(transition_lead(t->rules.phases)), "goal", t->back ? "back" : "forward",
	    "paused", t->paused, "spec_waits", options_spec_waits(mp), "blocked_on",
	    describe_waits(mp, s, b, obstacles), "mode", t->rules.storage ? "storage" : "cache",
	    "next", t->next, "excluded", (int)b->excluded);
	json_object_set_new(out, "obstacles", obstacles);
	if (s->has_data) json_object_set(out, "has_data", s->has_data);
	int percent = hit_percent(mp);
	const char *notes = jobs_notes(s->jobs);
	json_object_set_new(out, "notes", survey_warnings_text(notes));
	json_object_set_new(out, "note_list", survey_warnings_list(notes));
	json_object_set_new(out, "hit_percent", percent < 0 ? json_null() : json_integer(percent));
	json_t *counts = json_object();
	for (int i = 0; i < TRANSITION_SLICES && !transition_is_whole(&t->rules); i++) {
		const char *name = phase_name(t->rules.phases[i]);
		json_int_t n = json_integer_value(json_object_get(counts, name));
		json_object_set_new(counts, name, json_integer(n + 1));
	}
	if (json_object_size(counts) > 0) json_object_set(out, "slices", counts);
	json_decref(counts);
	for (unsigned i = 0; i < TRANSITION_JOB_MAX; i++) {
		json_t *d = jobs_describe(s->jobs, (enum transition_job)i);
		if (d && (s->choice->jobs >> i & 1)) json_object_set(out, "job", d);
		json_decref(d);
	}
	json_object_set_new(out, "way_out",
			    describe_way_out(mp, s, b, json_object_get(out, "job")));
	return out;
}
