#include "agent/coordinate/pool_status.h"

#include <stdlib.h>

#include "agent/coordinate/ejector.h"
#include "agent/coordinate/pool/barrier.h"
#include "agent/coordinate/pool/managed_pool.h"
#include "agent/coordinate/pool/replicas.h"
#include "agent/coordinate/spec/apply_spec.h"
#include "agent/coordinate/spec/dns_spec.h"
#include "agent/coordinate/spec/options.h"
#include "agent/coordinate/spec/shared_servers.h"
#include "agent/coordinate/split/splitter.h"
#include "agent/coordinate/walker.h"
#include "common/base/clock.h"

enum {
	STATUS_POLL_MS = 200, /* while somebody is waited for, or after a failed write */
	STATUS_US = 500000,   /* in a transition the status is not written more often  */
};

void status_forget(struct status_node *s)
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
	managed_pool_run_in(mp, STATUS_POLL_MS);
}

static void status_write(struct managed_pool *mp, json_t *doc)
{
	char path[STORE_PATH_MAX];
	struct status_node *s = mp->status;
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
	json_t *out = shared_servers_warnings(mp);
	if (mp->notices) json_array_extend(out, mp->notices);
	walker_add_warnings(mp, out);
	dns_spec_add_warnings(mp, out);
	if (mp->body && mp->body->pools[0].tls.insecure)
		json_array_append_new(out,
				      json_string("`tls` has `insecure: true`: the certificates of "
						  "its servers are not checked"));
	return out;
}

void pool_report(struct managed_pool *mp, const struct mirror_node *spec,
		 const struct barrier_result *b)
{
	/* All agents may have acknowledged what was in force before this spec. */
	const bool has_change = mp->has_state && !options_spec_is_applied(mp);
	/* Without a change nothing waits for a silent host that has followed. */
	const bool needs_all = (has_change && !options_refusal(mp)->why[0]) || !b->agents_behind;
	json_t *blocked_on = needs_all ? b->agents : b->agents_behind;
	const bool waiting = has_change || json_array_size(blocked_on) > 0;
	if (waiting) managed_pool_run_in(mp, STATUS_POLL_MS);
	if (b->pending || mp->writing) return;
	mp->status->agents_behind = needs_all ? b->missing : b->behind;
	/* What a person has to look at, though agents follow the state all the same. */
	const char *conflict = walker_label_conflict(mp);
	if (replicas_problem(mp)) conflict = replicas_problem(mp);
	json_t *doc = json_pack(
	    "{s:I, s:s, s:o, s:o, s:o, s:I, s:i, s:o, s:o, s:o, s:o}", "spec_version",
	    (json_int_t)spec->stat.mzxid, "state", status_word(mp, waiting), "rejected",
	    err_to_json(options_refusal(mp)), "problem", err_to_json(&mp->problem), "blocked_on",
	    blocked_on ? json_copy(blocked_on) : json_array(), "epoch",
	    (json_int_t)(mp->has_state ? mp->state.epoch : mp->epoch_floor), "step",
	    (int)mp->state.step, "transition", walker_describe(mp, b), "warnings",
	    status_warnings(mp), "server_problem", conflict ? json_string(conflict) : json_null(),
	    "deregistered_at", barrier_deregistrations(mp->c));
	if (!doc) abort();
	if (splitter_is_active(mp)) json_object_set_new(doc, "split", splitter_describe(mp));
	if (apply_spec_waits_for(mp))
		json_array_append_new(json_object_get(doc, "blocked_on"),
				      json_string(apply_spec_waits_for(mp)));
	status_write(mp, doc);
	json_decref(doc);
}

void pool_observe(const struct managed_pool *mp, struct agent_pool_metrics *m)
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
	managed[AGENT_MANAGED_agents_silent] = barrier_silent_count(mp->c);
	managed[AGENT_MANAGED_in_transition] = mp->state.transition != NULL;
	managed[AGENT_MANAGED_transition_progress_ratio] = (uint64_t)(progress * 1e6);
	managed[AGENT_MANAGED_transition_stalled_seconds] = stalled_us;
}
