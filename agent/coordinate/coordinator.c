#include "agent/coordinate/coordinator.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/coordinate/barrier.h"
#include "agent/coordinate/ejector.h"
#include "agent/coordinate/managed_pool.h"
#include "agent/coordinate/newer.h"
#include "agent/coordinate/options.h"
#include "agent/coordinate/walker.h"
#include "agent/move/epoch_mark.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/base/mutation.h"

enum {
	IDLE_PASS_MS = 30000, /* even when nothing seems to happen */
	YIELD_AGAIN_US = 60000000,
	STATUS_POLL_MS = 200, /* while somebody is waited for, or after a failed write */
	STATUS_US = 500000,   /* in a transition the status is not written more often  */
};

struct coordinator {
	struct coordination shared; /* all that the parts see */
	uint64_t yielded_us;	    /* when we last let another agent be elected; monotonic */
};

/* --- what operators read ------------------------------------------------------------------- */

/* pools/P/status as we wrote it last. */
struct pool_status {
	char *text; /* without its time; NULL: not written, or not known */
	uint64_t written_us;
	bool writing;
	uint32_t agents_behind; /* for the gauge */
};

static void status_forget(struct pool_status *s)
{
	free(s->text);
	s->text = NULL;
}

static void status_on_written(void *ctx, enum store_rc rc, const struct store_stat *stat,
			      const char *path)
{
	(void)stat;
	(void)path;
	struct managed_pool *mp = ctx;
	mp->status->writing = false;
	if (rc == STORE_OK) return;
	status_forget(mp->status);
	coordination_run_in(mp->c, STATUS_POLL_MS);
}

static void status_write(struct managed_pool *mp, json_t *doc)
{
	char path[STORE_PATH_MAX];
	struct pool_status *s = mp->status;
	char *text = json_dumps(doc, JSON_COMPACT | JSON_SORT_KEYS);
	pool_path(path, mp->name, "status");
	const struct mirror_node *node = mirror_data(mp->c->mirror, path);
	if (!text) abort();
	uint64_t now = clock_now_us();
	bool same = s->text && strcmp(s->text, text) == 0;
	/* The progress of a mover changes all the time. */
	bool early = mp->state.transition && now - s->written_us < STATUS_US;
	if (early && !same) coordination_run_in(mp->c, STATUS_US / 1000);
	if (node->state == MIRROR_PENDING || s->writing || early || same) {
		free(text);
		return;
	}
	free(s->text);
	s->text = text;
	json_object_set_new(doc, "since", json_integer((json_int_t)(clock_wall_us() / 1000)));
	char *dated = json_dumps(doc, JSON_COMPACT | JSON_SORT_KEYS);
	if (!dated) abort();
	s->writing = true;
	s->written_us = now;
	if (node->state == MIRROR_OK)
		store_put(mp->c->store, path, slice_of(dated), STORE_ANY_VERSION, status_on_written,
			  mp);
	else
		store_create(mp->c->store, path, slice_of(dated), STORE_PARENTS, status_on_written,
			     mp);
	free(dated);
}

static const char *status_word(struct managed_pool *mp, bool waiting)
{
	if (mp->problem.why[0]) return "broken";
	if (options_refusal(mp)->why[0]) return "rejected";
	if (mp->state.transition) return "moving";
	if (waiting || !mp->has_state) return "waiting";
	return options_is_undone(mp) ? "undone" : "ok";
}

static json_t *err_to_json(const struct err_at *at)
{
	if (!at->why[0]) return json_null();
	return json_pack("{s:s, s:s}", "where", at->where, "why", at->why);
}

static json_t *status_warnings(const struct managed_pool *mp)
{
	json_t *out = options_shared_servers(mp);
	if (ejector_notices(mp)) json_array_extend(out, ejector_notices(mp));
	walker_add_warnings(mp, out);
	if (mp->body && mp->body->pools[0].tls.insecure)
		json_array_append_new(out,
				      json_string("`tls` has `insecure: true`: the certificates of "
						  "its servers are not checked"));
	return out;
}

static void pool_report(struct managed_pool *mp, const struct mirror_node *spec,
			const struct barrier_result *b)
{
	bool waiting = json_array_size(b->agents) > 0;
	/* All agents may have acknowledged what was in force before this spec. */
	if (mp->has_state && !options_spec_is_applied(mp)) waiting = true;
	if (waiting) coordination_run_in(mp->c, STATUS_POLL_MS);
	if (b->pending || mp->writing) return;
	mp->status->agents_behind = b->missing;
	/* What a person has to look at, though agents follow the state all the same. */
	const char *conflict = walker_label_conflict(mp);
	json_t *doc = json_pack(
	    "{s:I, s:s, s:o, s:o, s:o, s:I, s:i, s:o, s:o, s:o, s:o}", "spec_version",
	    (json_int_t)spec->stat.mzxid, "state", status_word(mp, waiting), "rejected",
	    err_to_json(options_refusal(mp)), "problem", err_to_json(&mp->problem), "blocked_on",
	    b->agents ? json_incref(b->agents) : json_array(), "epoch",
	    (json_int_t)(mp->has_state ? mp->state.epoch : mp->epoch_floor), "step",
	    (int)mp->state.step, "transition", walker_describe(mp, b), "warnings",
	    status_warnings(mp), "server_problem", conflict ? json_string(conflict) : json_null(),
	    "deregistered_at", barrier_deregistrations(mp->c));
	if (!doc) abort();
	status_write(mp, doc);
	json_decref(doc);
}

/* --- gauges -------------------------------------------------------------------------------- */

static void pool_observe(const struct managed_pool *mp, struct agent_pool_metrics *m)
{
	bool cap_reached;
	uint64_t stalled_us, *managed = m->managed;
	double progress = walker_progress(mp, &stalled_us);
	m->is_managed = true;
	managed[AGENT_MANAGED_broken] = mp->problem.why[0] != 0;
	managed[AGENT_MANAGED_spec_rejected] = options_refusal(mp)->why[0] != 0;
	managed[AGENT_MANAGED_degraded] = mp->state.ejected_count > 0;
	managed[AGENT_MANAGED_ejections_left] = ejector_spare(mp, &cap_reached);
	managed[AGENT_MANAGED_cap_reached] = cap_reached;
	managed[AGENT_MANAGED_agents_behind] = mp->status->agents_behind;
	managed[AGENT_MANAGED_in_transition] = mp->state.transition != NULL;
	managed[AGENT_MANAGED_transition_progress_ratio] = (uint64_t)(progress * 1e6);
	managed[AGENT_MANAGED_transition_stalled_seconds] = stalled_us;
}

void coordinator_observe(const struct coordinator *c, struct agent_metrics *m)
{
	if (!c->shared.elected) return;
	for (const struct managed_pool *mp = c->shared.pools; mp; mp = mp->next)
		if (mp->has_spec) pool_observe(mp, agent_metrics_pool(m, mp->name));
}

/* --- a pass -------------------------------------------------------------------------------- */

static void pool_add(struct coordination *c, const char *name)
{
	struct managed_pool *mp = managed_pool_new(c, name);
	mp->options = options_new();
	mp->barrier = barrier_new();
	mp->ejector = ejector_new();
	mp->walker = walker_new();
	mp->status = xcalloc(1, sizeof(*mp->status));
}

static void pool_forget(struct managed_pool *mp)
{
	options_forget(mp);
	ejector_forget(mp);
	barrier_forget(mp);
	walker_forget(mp);
	managed_pool_forget(mp);
	status_forget(mp->status);
}

static void pool_free(struct managed_pool *mp)
{
	pool_forget(mp);
	free(mp->options);
	free(mp->ejector);
	free(mp->barrier);
	free(mp->walker);
	free(mp->status);
	managed_pool_free(mp);
}

/* Note in the state that a store's servers have labels. From then on a proxy that starts without
 * its agent refuses a server that has none. The note stays until the pool is no store any more. */
static void pool_note_labels(struct managed_pool *mp, const struct mirror_node *state)
{
	const struct spec *options = options_in_force(mp);
	if (!options || mp->state.transition) return;
	const struct label_keeper *keeper = walker_labels(mp);
	const bool has_written = keeper && label_keeper_has_labelled(keeper);
	const bool labelled = options->mode == MODE_STORAGE && (mp->state.labelled || has_written);
	if (labelled == mp->state.labelled) return;
	struct pool_state next;
	struct scratch text = { 0 };
	pool_state_copy(&next, &mp->state);
	next.labelled = labelled;
	/* A state that is full of ejections has no room for the note. */
	if (pool_state_print(&next, &text) == ERR_NONE)
		managed_pool_commit(mp, managed_pool_chain(mp), &next, state->stat.version);
	scratch_fini(&text);
	pool_state_fini(&next);
}

/* Which agents have followed, and what comes next. */
static void pool_go_on(struct managed_pool *mp, const struct mirror_node *state,
		       struct barrier_result *b)
{
	barrier_ask(mp, b);
	ejector_note_acked(mp, b);
	if (mp->state.transition && options_in_force(mp)) walker_run(mp, state, b);
	else if (!mp->state.transition) walker_rest(mp, state, b);
	if (!mp->writing) ejector_release_held(mp, state, b);
	if (!mp->writing) pool_note_labels(mp, state);
	if (!mp->writing) barrier_delete_old(mp, b);
}

static void pool_pass(struct managed_pool *mp)
{
	char spec_path[STORE_PATH_MAX], state_path[STORE_PATH_MAX];
	pool_path(spec_path, mp->name, "spec");
	pool_path(state_path, mp->name, "state");
	const struct mirror_node *spec = mirror_data(mp->c->mirror, spec_path);
	const struct mirror_node *state = mirror_data(mp->c->mirror, state_path);
	mp->has_spec = spec->state == MIRROR_OK;
	mp->known |= spec->state == MIRROR_NONE;
	if (mp->writing || spec->state == MIRROR_PENDING) return;
	if (!mp->has_spec && !newer_is_lost(mp, state)) {
		walker_stop_watching(mp);
		return;
	}
	bool good = managed_pool_read_state(mp, state);
	if ((!good && !mp->problem.why[0]) || !managed_pool_read_epoch(mp)) return;
	struct barrier_result b = { 0 };
	mp->known |= !good || managed_pool_knows_rings(mp);
	if (good && !newer_put_back(mp, spec, state)) {
		managed_pool_tell_problem(mp);
		if (mp->problem.why[0]) pool_report(mp, spec, &b);
		return;
	}
	if (good) options_read_spec(mp, spec);
	if (good && !options_read_in_force(mp, spec)) return;
	if (good && !newer_all_heard(mp, &b)) {
		walker_forget(mp); /* its jobs were for an earlier state */
		managed_pool_tell_problem(mp);
		pool_report(mp, spec, &b);
		barrier_result_fini(&b);
		return;
	}
	if (!mp->has_spec) {
		if (good) newer_write_spec(mp);
		barrier_result_fini(&b);
		return;
	}
	if (good && !options_apply_spec(mp, state)) return;
	if (good && !mp->writing) options_write_in_force(mp, state);
	/* Also under a spec that is refused: the one before is in force, and its servers may fail.
	 */
	if (good && options_in_force(mp) && !mp->writing) ejector_judge(mp, state);
	if (good && mp->has_state && !mp->writing) pool_go_on(mp, state, &b);
	if (good && !mp->writing) managed_pool_delete_unused(mp, state);
	managed_pool_tell_problem(mp);
	pool_report(mp, spec, &b);
	barrier_result_fini(&b);
}

static bool read_cluster(struct coordination *c)
{
	const struct mirror_node *n = mirror_data(c->mirror, "cluster");
	if (n->state != MIRROR_OK) return false;
	json_t *doc = json_loadb(n->data.p, n->data.n, 0, NULL);
	const char *lineage = json_string_value(json_object_get(doc, "lineage"));
	snprintf(c->lineage, sizeof(c->lineage), "%s", lineage ? lineage : "");
	json_int_t floor = json_integer_value(json_object_get(doc, "epoch_floor"));
	c->epoch_floor = floor > 0 ? (uint64_t)floor : 0;
	json_decref(doc);
	if (!c->lineage[0]) log_error("cluster has no lineage; twinringctl init makes one");
	return c->lineage[0] != 0;
}

/* Some state may only be written by a newer program: let an agent of that version be elected. */
static void coordinator_stand_back(struct coordinator *c)
{
	const struct coordinator_events *events = &c->shared.events;
	uint64_t now = clock_now_us();
	if (!events->stand_back || (c->yielded_us && now - c->yielded_us < YIELD_AGAIN_US)) return;
	c->yielded_us = now;
	events->stand_back(events->ctx);
}

static void coordinator_pass(void *ctx)
{
	struct coordinator *coordinator = ctx;
	struct coordination *c = &coordinator->shared;
	if (!c->elected || !c->connected) return;
	mirror_mark(c->mirror);
	barrier_note_silent(c);
	const struct mirror_node *pools = mirror_list(c->mirror, "pools");
	if (read_cluster(c) && pools->state == MIRROR_OK) {
		/* Each has to know which others there are: two may use one server. */
		for (uint32_t i = 0; i < pools->count; i++)
			if (!managed_pool_find(c, pools->names[i])) pool_add(c, pools->names[i]);
		c->outdated = false;
		for (struct managed_pool *mp = c->pools; mp; mp = mp->next) pool_pass(mp);
		barrier_deregister_silent(c);
		if (c->outdated) coordinator_stand_back(coordinator);
	}
	mirror_sweep(c->mirror);
	coordination_run_in(c, IDLE_PASS_MS);
}

/* --- life ---------------------------------------------------------------------------------- */

struct coordinator *coordinator_new(struct io_loop *l, struct store *s, const char *agent_id,
				    const struct coordinator_times *times,
				    const struct coordinator_events *events)
{
	struct coordinator *c = calloc(1, sizeof(*c));
	if (!c) return NULL;
	c->shared = (struct coordination){ .loop = l,
					   .store = s,
					   .agent_id = strdup(agent_id),
					   .events = *events,
					   .times = *times,
					   .on_write_failed = ejector_forget_verdict };
	coordination_init(&c->shared, coordinator_pass, c);
	return c;
}

void coordinator_elect(struct coordinator *coordinator, bool elected)
{
	struct coordination *c = &coordinator->shared;
	coordination_elect(c, elected);
	if (elected) failpoint("elected");
	barrier_forget_silent(c);
	for (struct managed_pool *mp = c->pools; mp; mp = mp->next) pool_forget(mp);
	if (elected) {
		mirror_changed(c->mirror, NULL);
		coordination_run_in(c, 0);
		return;
	}
	mirror_mark(c->mirror);
	mirror_sweep(c->mirror);
}

void coordinator_session(struct coordinator *c, enum store_session session)
{
	c->shared.connected = session != STORE_LOST;
	if (!c->shared.connected) return;
	barrier_watch_anew(&c->shared);
	mirror_changed(c->shared.mirror, NULL);
}

void coordinator_changed(struct coordinator *c, const char *path)
{
	if (c->shared.elected) mirror_changed(c->shared.mirror, path);
}

/* After the store: no write is under way any more. */
void coordinator_free(struct coordinator **c)
{
	if (!*c) return;
	struct coordination *shared = &(*c)->shared;
	while (shared->pools) {
		struct managed_pool *mp = shared->pools;
		shared->pools = mp->next;
		pool_free(mp);
	}
	barrier_forget_silent(shared);
	coordination_fini(shared);
	free(*c);
	*c = NULL;
}
