#include "agent/view/tree_status.h"

#include <stdio.h>

#include "agent/store/old_words.h"
#include "agent/view/ejection_times.h"
#include "agent/view/lost_node.h"
#include "agent/view/older_host.h"
#include "agent/view/pool_faults.h"
#include "agent/view/pool_gutter.h"
#include "agent/view/replica_status.h"
#include "agent/view/tree_transition.h"
#include "common/model/pool/advice.h"
#include "common/model/pool/origin.h"
#include "common/model/pool/restarts.h"
#include "common/model/status/fleet_verdict.h"

/* --- the spec ------------------------------------------------------------------------------ */

/* As the coordinator names a spec: by the change that made it. */
static int64_t spec_id(const struct pool_view *v)
{
	return v->spec_node.stat.mzxid;
}

static bool is_about_spec(const struct coordinator_report *report, const struct pool_view *v)
{
	return report->spec_version.is_known && report->spec_version.value == spec_id(v);
}

static enum spec_state state_of(const struct pool_view *v, const struct coordinator_report *report)
{
	if (v->spec_node.rc != STORE_OK) return SPEC_MISSING;
	if (report->state == SPEC_BROKEN) return SPEC_BROKEN;
	if (v->spec == NULL) return SPEC_REJECTED;
	if (!v->has_state || v->ring == NULL)
		return v->state_node.rc == STORE_OK ? SPEC_BROKEN : SPEC_NEW;
	if (!is_about_spec(report, v) && v->state.spec_version != (uint64_t)spec_id(v))
		return SPEC_PENDING;
	return report->state;
}

static struct spec_problem *problem_new(struct arena *a, const char *where, const char *why)
{
	struct spec_problem *problem = arena_new(a, struct spec_problem);
	*problem = (struct spec_problem){ arena_text(a, where), arena_text(a, why) };
	return problem;
}

/* The coordinator's reason, or our own if the coordinator has not read this spec yet. */
static struct spec_problem *rejection_of(struct arena *a, const struct pool_view *v,
					 const struct coordinator_report *report)
{
	if (report->rejected != NULL && is_about_spec(report, v)) return report->rejected;
	for (uint32_t i = 0; v->spec == NULL && i < v->issues.count; i++)
		if (!v->issues.items[i].warning)
			return problem_new(a, v->issues.items[i].at.where,
					   v->issues.items[i].at.why);
	return NULL;
}

static struct spec_problem *problem_of(struct arena *a, const struct pool_view *v,
				       const struct coordinator_report *report)
{
	if (report->problem != NULL) return report->problem;
	if (text_is_set(report->problem_text)) return problem_new(a, "pool", report->problem_text);
	if (v->state_node.rc != STORE_OK || v->problem.why[0] == '\0') return NULL;
	return problem_new(a, v->problem.where, v->problem.why);
}

/* Servers that are pinned out and still have their keys, or are pinned in and still out. */
static struct texts pins_pending(struct arena *a, const struct pool_view *v)
{
	const struct pool_spec *ring = v->has_state && v->spec != NULL ? view_pool(v) : NULL;
	struct texts out = { 0 };
	for (uint32_t i = 0; ring != NULL && i < ring->server_count; i++) {
		const char *name = ring->servers[i].ring_name;
		const struct ejection *e = pool_state_ejection(&v->state, name);
		const enum pin pin = spec_pin(v->spec, name);
		if ((pin == PIN_OUT && (e == NULL || e->held)) || (pin == PIN_IN && e != NULL))
			texts_add(a, &out, arena_text(a, name));
	}
	return out;
}

static struct tree_facts facts_of(struct arena *a, const struct pool_view *v,
				  const struct coordinator_report *report)
{
	const struct pool_state *s = &v->state;
	return (struct tree_facts){
		.spec_version = { v->spec_node.rc == STORE_OK, spec_id(v) },
		.applied_version = { v->has_state, (int64_t)s->spec_version },
		.epoch = { v->has_state, (int64_t)s->epoch },
		.step = { v->has_state, s->step },
		.reported_version = report->spec_version,
		.ring = v->has_state ? arena_text(a, s->ring) : "",
		.spec_in_force = view_spec_is_in_force(v),
		.is_step_reported =
		    v->has_state && report->epoch == (int64_t)s->epoch && report->step == s->step,
		.aborted = v->has_state && s->undone[0] != '\0',
		.is_storage = v->spec != NULL ? v->spec->mode == MODE_STORAGE : s->labelled,
		.rejected = rejection_of(a, v, report),
		.problem = problem_of(a, v, report),
		.server_problem = report->server_problem,
		.blocked_on = report->blocked_on,
		.pins_pending = pins_pending(a, v),
		.reported_ms = report->since_ms,
	};
}

/* --- servers ------------------------------------------------------------------------------- */

static struct ejected_server ejection_of(struct arena *a, const struct pool_view *v,
					 const struct ejection *e,
					 const struct ejection_verdict *verdict)
{
	static const struct ejection_record none = { 0 };
	const struct ejection_record *record = array_find(verdict->ejected, e->server);
	const struct pool_spec *p = view_pool(v);
	const struct server_spec *s = p != NULL ? pool_spec_server(p, e->server) : NULL;
	const bool has_gutter = p != NULL && p->gutter_ms > 0;
	if (record == NULL) record = &none;
	struct ejected_server out = {
		.server = arena_text(a, e->server),
		.address = s != NULL ? server_address(a, s) : "",
		.since_ms = (int64_t)e->since_ms,
		.until_ms = record->until_ms,
		.why = arena_text(a, e->why),
		.by_hand = v->spec != NULL && spec_pin(v->spec, e->server) == PIN_OUT,
		.quarantined = record->quarantined,
		.returning = e->returning,
		.meanwhile = p != NULL ? pool_status_keys_meanwhile(p) : "",
		.keys_fail =
		    (e->held && !has_gutter) || (p != NULL && p->failover == FAILOVER_ERROR),
	};
	/* The verdict is written before the state, and so may be of a later ejection. */
	if (text_is_set(record->reason) && text_eq(record->why, e->why))
		out.reason = record->reason;
	else if (e->why != NULL) out.reason = arena_text(a, old_words_ejection_reason(e->why));
	if (e->held)
		out.meanwhile =
		    has_gutter ? "its keys stay at the gutter until they can change their server"
			       : "its keys are held, and fail until they can change their server";
	return out;
}

static void add_ejected(struct store_client *c, struct arena *a, const struct pool_view *v,
			struct pool_status *out)
{
	if (!v->has_state || v->state.ejected_count == 0) return;
	const struct ejection_verdict verdict = ejection_verdict_read(c, a, v->name);
	for (uint32_t i = 0; i < v->state.ejected_count; i++)
		*array_add(a, &out->ejected) = ejection_of(a, v, &v->state.ejected[i], &verdict);
}

/* Reads the nodes pools/P/KIND/SERVER/AGENT. `kind` is "votes", "suspects" or "gutter". */
static struct server_votes read_votes(struct store_client *c, struct arena *a, const char *pool,
				      const char *kind)
{
	char path[STORE_PATH_MAX];
	struct client_names servers, agents;
	struct server_votes out = { 0 };
	view_path(pool, kind, path);
	client_list(c, path, CLIENT_ONCE, &servers);
	for (uint32_t i = 0; i < servers.count; i++) {
		const char *folder = arena_printf(a, "%s/%s", path, servers.names[i]);
		client_list(c, folder, CLIENT_ONCE, &agents);
		for (uint32_t k = 0; k < agents.count; k++) {
			const char *node = arena_printf(a, "%s/%s", folder, agents.names[k]);
			if (strlen(node) >= STORE_PATH_MAX) continue;
			json_t *vote = view_read_object(c, a, node);
			json_object_set_new(vote, "server", json_string(servers.names[i]));
			json_object_set_new(vote, "agent", json_string(agents.names[k]));
			READ_AS(server_vote, a, vote, array_add(a, &out));
		}
		client_names_fini(&agents);
	}
	client_names_fini(&servers);
	return out;
}

/* --- one pool ------------------------------------------------------------------------------ */

static void warn_of_kept_transactions(struct arena *a, const struct pool_view *v,
				      struct pool_status *p)
{
	if (v->spec == NULL || !v->spec->has_default_transactions) return;
	const enum transactions kept = v->spec->pool->transactions;
	if (kept == TRANSACTIONS_UNSAID || kept == TRANSACTIONS_ATOMIC) return;
	texts_printf(a, &p->warnings,
		     "the spec omits 'transactions', so the pool keeps the value %s. Clients can "
		     "see half of a MULTI whose keys are on several servers",
		     transactions_name(kept));
	texts_printf(a, &p->warnings, "%s", ADVISE(STATE_TRANSACTIONS, .pool = v->name));
}

static void warn_of_escaping_users(struct arena *a, const struct pool_spec *active,
				   struct pool_status *p)
{
	for (uint32_t i = 0; active != NULL && i < active->users.count; i++)
		if (redis_user_escapes_by_scripts(active->users.list[i]))
			texts_printf(a, &p->warnings, ESCAPING_USER_FORMAT,
				     redis_user_name(active->users.list[i]));
}

/* What the pool's own nodes say. */
static void add_pool(struct store_client *c, const struct pool_view *v, struct fleet_status *f,
		     json_t *deregistered_at)
{
	struct arena *a = &f->arena;
	const struct coordinator_report report = coordinator_report_of(a, v);
	const struct pool_spec *now = view_pool(v);
	struct pool_status *p = array_add(a, &f->pools);
	*p = (struct pool_status){
		.pool = arena_text(a, v->name),
		.state = state_of(v, &report),
		.servers = { now != NULL, now != NULL ? now->server_count : 0 },
		.is_from_tree = true,
		.tree = facts_of(a, v, &report),
		.shards = replica_status(c, a, v),
		.is_rack = now != NULL && (now->rack != NULL || now->site != NULL || now->filling),
		.split = report.split,
		.warnings = report.warnings,
		.helm_release = v->spec != NULL ? arena_text(a, v->spec->helm_release) : "",
	};
	if (v->has_state && v->state.transition != NULL) p->transition = tree_transition_of(a, v);
	if (p->shards.count > 0) p->promoted_by = promoted_by_name(pool_promoted_by(view_goal(v)));
	if (p->is_rack) {
		p->rack = arena_text(a, text_or(now->rack, now->name));
		p->site = arena_text(a, now->site);
		p->filling = now->filling;
	}
	if (v->state_node.rc == STORE_NO_NODE && view_lacks_init(c))
		texts_printf(a, &p->warnings, "%s", ADVISE(INIT_LATE, 0));
	warn_of_kept_transactions(a, v, p);
	warn_of_escaping_users(a, now, p);
	add_ejected(c, a, v, p);
	p->tree.votes = read_votes(c, a, v->name, "votes");
	p->tree.suspects = read_votes(c, a, v->name, "suspects");
	json_object_update(deregistered_at, report.deregistered_at);
	if (v->has_state && v->state_node.stat.mzxid > f->version)
		f->version = v->state_node.stat.mzxid;
}

static void add_warnings_of_hosts(const struct pool_view *v, struct fleet_status *f,
				  struct pool_status *p)
{
	struct arena *a = &f->arena;
	json_t *restarted = arena_hold(a, json_object()), *slow = arena_hold(a, json_object());
	const json_t *at = NULL;
	const char *server = NULL;
	array_each (host, f->hosts) {
		restarts_of_pool(host->reports.restarts, view_pool(v), restarted);
		slow_servers_add(slow, json_object_get(host->reports.slow_servers, v->name),
				 host->agent);
	}
	json_object_foreach (restarted, server, at)
		*array_add(a, &p->restarted) =
		    (struct server_time){ server, json_integer_value(at) };
	pool_status_set_slow(a, p, slow);
}

/* What hosts and nannies say of the pool. */
static void add_reports(struct store_client *c, const struct pool_view *v, const json_t *origins,
			struct fleet_status *f, struct pool_status *p)
{
	struct arena *a = &f->arena;
	pool_status_set_origin(a, p, origins);
	if (view_pool(v) != NULL && pool_is_cluster(view_pool(v)))
		pool_status_set_cluster(a, p, view_pool(v),
					hosts_cluster_report(a, f->hosts, v->name));
	pool_faults_add(c, v, f, p);
	lost_node_warn(a, p);
	pool_gutter_add(v, read_votes(c, a, v->name, "gutter"), f, p);
	ejection_times_add(v, f, p);
	add_warnings_of_hosts(v, f, p);
}

/* --- the whole ----------------------------------------------------------------------------- */

static void complete_hosts(struct fleet_status *f, const json_t *deregistered_at)
{
	struct older_host older = { 0 };
	array_each (host, f->hosts) {
		older_host_check(&older, host);
		if (!host->live)
			host->deregistered_at_ms =
			    json_integer_value(json_object_get(deregistered_at, host->agent));
		/* Proxies report listeners without a pool themselves, but not if the tree has no
		 * pool at all: then agents send them nothing. */
		array_each (p, host->proxies)
			if (f->pools.count == 0 && p->listens.count > 0 && !text_is_set(p->error))
				p->error =
				    arena_printf(&f->arena,
						 "it listens for pool '%s', but there are no "
						 "pools: its clients wait, or are served as "
						 "before",
						 p->listens.items[0]);
	}
	if (older.kind == OLDER_HOST_FOUND) f->older_host = arena_text(&f->arena, older.text);
}

enum store_rc tree_status_of(struct store_client *c, const struct pool_views *views,
			     struct fleet_status *out)
{
	*out = (struct fleet_status){ .is_from_tree = true };
	struct arena *a = &out->arena;
	json_t *deregistered_at = arena_hold(a, json_object()), *coordinator = NULL;
	bool has_dns = false;
	for (uint32_t i = 0; i < views->count; i++) {
		add_pool(c, &views->items[i], out, deregistered_at);
		has_dns |= view_has_dns(&views->items[i]);
	}
	enum store_rc rc = coordinator_read(c, &coordinator);
	out->coordinator = json_string_value(arena_hold(a, coordinator));
	if (rc == STORE_OK) rc = nannies_read(c, a, &out->nannies);
	if (rc == STORE_OK) rc = hosts_read(c, a, out->version, &out->hosts);
	complete_hosts(out, deregistered_at);
	const json_t *origins =
	    rc == STORE_OK && has_dns ? view_read_object(c, a, ORIGINS_PATH) : NULL;
	for (uint32_t i = 0; i < views->count; i++)
		add_reports(c, &views->items[i], origins, out, &out->pools.items[i]);
	fleet_judge(out);
	return rc;
}

enum store_rc tree_status_read(struct store_client *c, const char *pool, enum client_watch watch,
			       struct fleet_status *out)
{
	struct pool_views views;
	const unsigned parts = REPORT_PARTS | (watch == CLIENT_WATCH ? VIEW_WATCH : 0);
	enum store_rc rc = pools_read(c, pool, parts, &views);
	*out = (struct fleet_status){ 0 };
	if (rc == STORE_OK) rc = tree_status_of(c, &views, out);
	views_fini(&views);
	return rc;
}

struct server_lists tree_status_servers(struct fleet_status *f, const struct pool_views *views,
					const json_t *traffic, struct share_cache *cache)
{
	struct server_lists lists = { 0 };
	for (uint32_t i = 0; i < views->count; i++) {
		const struct pool_view *v = &views->items[i];
		const struct server_sources from = {
			.now = view_pool(v),
			.next = view_goal(v) != view_pool(v) ? view_goal(v) : NULL,
			.traffic = traffic,
			.cache = cache,
			.version = v->state_node.stat.mzxid,
		};
		*array_add(&f->arena, &lists) =
		    server_list_of(&f->arena, &f->pools.items[i], &from);
	}
	if (cache != NULL) share_cache_trim(cache, views->count);
	return lists;
}

void tree_status_set_silent_coordinator(struct fleet_status *f)
{
	array_each (p, f->pools) p->coordinator_silent = true;
	fleet_judge(f);
}
