#include "agent/view/report.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/store/chain.h"
#include "agent/view/cost.h"
#include "agent/view/out.h"
#include "common/base/clock.h"
#include "common/model/pool/label.h"
#include "common/model/pool/ring_body.h"
#include "common/model/pool/transition.h"

/* --- a transition ------------------------------------------------------------------------- */

static json_t *lost_json(const struct transition_rules *r)
{
	json_t *out = json_array();
	for (uint32_t i = 0; i < r->lost_count; i++)
		json_array_append_new(out, json_string(r->lost[i]));
	return out;
}

/* {"dual": 3, "hold": 1, ...} */
static json_t *slices_json(const struct transition_rules *r)
{
	json_t *out = json_object();
	for (int i = 0; i < TRANSITION_SLICES; i++) {
		const char *name = phase_name(r->phases[i]);
		json_int_t n = json_integer_value(json_object_get(out, name));
		json_object_set_new(out, name, json_integer(n + 1));
	}
	return out;
}

/* Servers that an ejection had taken out, and that are back in the ring after the transition. */
static json_t *returning_json(const struct pool_state *s)
{
	json_t *out = json_array();
	for (uint32_t i = 0; i < s->ejected_count; i++)
		if (s->ejected[i].returning)
			json_array_append_new(out, json_string(s->ejected[i].server));
	return out;
}

/* What the transition makes of the servers; null: a ring cannot be read. */
static json_t *change_json(const struct pool_view *v)
{
	const struct pool_spec *from = view_pool(v);
	bool same = strcmp(v->state.transition->next, v->state.ring) == 0;
	if (from == NULL || (v->next == NULL && !same)) return json_null();
	json_t *out = compare_servers(from, v->next != NULL ? &v->next->pools[0] : from);
	json_object_set_new(out, "returning", returning_json(&v->state));
	return out;
}

/* What the spec wants beyond this transition, and begins after it; null: nothing. A ring that is
 * being aborted is not tried again. */
static json_t *then_json(const struct pool_view *v)
{
	const struct pool_spec *goal = view_goal(v);
	char wanted[LABEL_RING_CHARS + 1], aborted[LABEL_RING_CHARS + 1];
	if (v->spec == NULL || goal == NULL) return json_null();
	if (v->state.transition->back && v->next != NULL) {
		pool_label_ring(v->spec->pool, wanted);
		pool_label_ring(&v->next->pools[0], aborted);
		if (strcmp(wanted, aborted) == 0) return json_null();
	}
	json_t *out = compare_servers(goal, v->spec->pool);
	if (compare_differs(out)) return out;
	json_decref(out);
	return json_null();
}

/* Servers that may still have old copies from a transition that is over. */
static json_t *unswept_json(const struct pool_view *v)
{
	const struct pool_spec *ring = v->has_state ? view_pool(v) : NULL;
	json_t *out = json_array();
	for (uint32_t i = 0; ring != NULL && i < ring->server_count; i++)
		if (pool_state_is_unswept(&v->state, &ring->servers[i]))
			json_array_append_new(out, json_string(ring->servers[i].ring_name));
	return out;
}

json_t *walk_json(const struct pool_view *v)
{
	const struct state_transition *t = v->has_state ? v->state.transition : NULL;
	json_t *unswept = v->has_state && v->state.unswept[0] ? unswept_json(v) : NULL;
	if (!t)
		return json_pack("{s:s, s:s, s:o*}", "pool", v->name, "phase", "stable", "unswept",
				 unswept);
	json_t *told = json_object_get(v->status, "transition");
	bool fresh =
	    json_integer_value(json_object_get(v->status, "epoch")) == (json_int_t)v->state.epoch &&
	    json_integer_value(json_object_get(v->status, "step")) == v->state.step;
	bool whole = transition_is_whole(&t->rules);
	json_t *out =
	    json_pack("{s:s, s:I, s:I, s:s, s:s, s:b, s:s, s:s, s:s, s:o}", "pool", v->name,
		      "epoch", (json_int_t)v->state.epoch, "step", (json_int_t)v->state.step,
		      "phase", whole ? phase_name(t->rules.phases[0]) : "rolling", "goal",
		      t->back ? "back" : "forward", "paused", t->paused, "mode",
		      t->rules.storage ? "storage" : "cache", "from", v->state.ring, "to", t->next,
		      "lost", lost_json(&t->rules));
	if (unswept) json_object_set_new(out, "unswept", unswept);
	if (!whole) json_object_set_new(out, "slices", slices_json(&t->rules));
	json_t *blocked = fresh ? json_object_get(told, "blocked_on") : NULL;
	json_t *job = fresh ? json_object_get(told, "job") : NULL;
	json_t *hits = fresh ? json_object_get(told, "hit_percent") : NULL;
	json_object_set_new(out, "hit_percent", hits ? json_incref(hits) : json_null());
	json_object_set_new(out, "blocked_on", blocked ? json_incref(blocked) : json_array());
	json_object_set_new(out, "job", job ? json_incref(job) : json_null());
	json_t *obstacles = fresh ? json_object_get(told, "obstacles") : NULL;
	json_object_set_new(out, "obstacles", obstacles ? json_incref(obstacles) : json_array());
	json_t *way_out = fresh ? json_object_get(told, "way_out") : NULL;
	json_object_set_new(out, "way_out", way_out ? json_incref(way_out) : json_array());
	json_t *notes = fresh ? json_object_get(told, "notes") : NULL;
	json_object_set_new(out, "notes", notes ? json_incref(notes) : json_null());
	json_object_set_new(out, "change", change_json(v));
	json_object_set_new(out, "then", then_json(v));
	return out;
}

/* --- one pool as JSON ---------------------------------------------------------------------- */

/* As the coordinator names a spec: by the change that made it. */
static int64_t spec_id(const struct pool_view *v)
{
	return v->spec_node.stat.mzxid;
}

/* What to call it, worst first. */
static const char *pool_condition(const struct pool_view *v)
{
	const char *told = out_string(v->status, "state");
	int64_t seen = json_integer_value(json_object_get(v->status, "spec_version"));
	bool current =
	    json_is_integer(json_object_get(v->status, "spec_version")) && seen == spec_id(v);
	if (v->spec_node.rc != STORE_OK) return "no spec";
	if (strcmp(told, "broken") == 0) return told;
	if (v->spec == NULL) return "rejected";
	if (!v->has_state || v->ring == NULL)
		return v->state_node.rc == STORE_OK ? "broken" : "new";
	if (!current && v->state.spec_version != (uint64_t)spec_id(v)) return "pending";
	return *told != '\0' ? told : "ok";
}

/* The record of this server in pools/P/verdict, or NULL: when it may return, at the earliest. */
static const json_t *verdict_record(const json_t *verdict, const char *server)
{
	size_t i;
	const json_t *record;
	json_array_foreach (json_object_get(verdict, "ejected"), i, record)
		if (strcmp(out_string(record, "server"), server) == 0) return record;
	return NULL;
}

/* What clients get for the keys of a server that is out. */
static const char *keys_meanwhile(const struct pool_view *v)
{
	const struct pool_spec *p = view_pool(v);
	if (p == NULL) return "";
	switch (p->failover) {
	case FAILOVER_RING: return "other servers take its keys";
	case FAILOVER_ERROR: return "clients get errors for its keys";
	case FAILOVER_POOL: return "another pool takes its keys";
	}
	return "";
}

static json_t *ejection_json(const struct pool_view *v, const struct ejection *e,
			     const json_t *verdict)
{
	const json_t *record = verdict_record(verdict, e->server);
	json_t *until = json_object_get(record, "until");
	bool by_hand = v->spec != NULL && spec_pin(v->spec, e->server) == PIN_OUT;
	return json_pack("{s:s, s:I, s:s?, s:o, s:b, s:b, s:b, s:s}", "server", e->server, "since",
			 (json_int_t)e->since_ms, "why", e->why, "until",
			 until != NULL ? json_incref(until) : json_null(), "by_hand", by_hand,
			 "quarantined", json_is_true(json_object_get(record, "quarantined")),
			 "returning", e->returning, "meanwhile", keys_meanwhile(v));
}

static json_t *pool_ejected(struct store_client *c, const struct pool_view *v)
{
	json_t *out = json_array();
	if (!v->has_state || v->state.ejected_count == 0) return out;
	char path[STORE_PATH_MAX];
	view_path(v->name, "verdict", path);
	struct client_node n = client_get(c, path, CLIENT_ONCE);
	json_t *verdict = n.rc == STORE_OK ? json_loadb(n.data, n.n, 0, NULL) : NULL;
	for (uint32_t i = 0; i < v->state.ejected_count; i++)
		json_array_append_new(out, ejection_json(v, &v->state.ejected[i], verdict));
	json_decref(verdict);
	client_node_fini(&n);
	return out;
}

/* The coordinator's word, or our own when it has not come to it. */
static json_t *pool_rejected(const struct pool_view *v)
{
	json_t *told = json_object_get(v->status, "rejected");
	if (json_is_object(told) &&
	    json_integer_value(json_object_get(v->status, "spec_version")) == spec_id(v))
		return json_incref(told);
	for (uint32_t i = 0; v->spec == NULL && i < v->issues.count; i++)
		if (!v->issues.items[i].warning)
			return json_pack("{s:s, s:s}", "where", v->issues.items[i].at.where, "why",
					 v->issues.items[i].at.why);
	return json_null();
}

/* A list of the coordinator's; empty when it has not written one. */
static json_t *told_list(const struct pool_view *v, const char *key)
{
	json_t *told = json_object_get(v->status, key);
	return json_is_array(told) ? json_incref(told) : json_array();
}

/* {"where", "why"}; null: nothing is wrong. */
static json_t *pool_problem(const struct pool_view *v)
{
	json_t *told = json_object_get(v->status, "problem");
	if (json_is_object(told)) return json_incref(told);
	if (json_is_string(told)) return json_pack("{s:s, s:O}", "where", "pool", "why", told);
	if (v->state_node.rc != STORE_OK || v->problem.why[0] == '\0') return json_null();
	return json_pack("{s:s, s:s}", "where", v->problem.where, "why", v->problem.why);
}

static json_t *integer_or_null(bool known, uint64_t n)
{
	return known ? json_integer((json_int_t)n) : json_null();
}

static json_t *pool_json(struct store_client *c, const struct pool_view *v)
{
	const struct pool_spec *now = view_pool(v);
	bool there = v->spec_node.rc == STORE_OK;
	json_t *out = json_pack("{s:s, s:s, s:o, s:o, s:o, s:o, s:s?, s:o, s:o, s:o, s:o}", "pool",
				v->name, "state", pool_condition(v), "spec_version",
				integer_or_null(there, (uint64_t)spec_id(v)), "applied_version",
				integer_or_null(v->has_state, v->state.spec_version), "epoch",
				integer_or_null(v->has_state, v->state.epoch), "step",
				integer_or_null(v->has_state, v->state.step), "ring",
				v->has_state ? v->state.ring : NULL, "servers",
				integer_or_null(now != NULL, now != NULL ? now->server_count : 0),
				"ejected", pool_ejected(c, v), "rejected", pool_rejected(v),
				"blocked_on", told_list(v, "blocked_on"));
	json_object_set_new(out, "aborted",
			    json_boolean(v->has_state && v->state.undone[0] != '\0'));
	json_object_set_new(out, "problem", pool_problem(v));
	json_t *label = json_object_get(v->status, "server_problem");
	json_object_set(out, "server_problem", label != NULL ? label : json_null());
	json_object_set_new(out, "warnings", told_list(v, "warnings"));
	json_object_set_new(out, "transition",
			    v->has_state && v->state.transition ? walk_json(v) : json_null());
	return out;
}

/* --- votes --------------------------------------------------------------------------------- */

static void votes_read_server(struct store_client *c, const char *pool, const char *kind,
			      const char *server, json_t *out)
{
	char path[STORE_PATH_MAX];
	struct client_names names;
	snprintf(path, sizeof(path), "pools/%s/%s/%s", pool, kind, server);
	client_list(c, path, CLIENT_ONCE, &names);
	for (uint32_t i = 0; i < names.count; i++) {
		char voter[STORE_PATH_MAX];
		if (snprintf(voter, sizeof(voter), "%s/%s", path, names.names[i]) >=
		    (int)sizeof(voter))
			continue;
		struct client_node n = client_get(c, voter, CLIENT_ONCE);
		json_t *body = n.rc == STORE_OK ? json_loadb(n.data, n.n, 0, NULL) : NULL;
		if (!json_is_object(body)) {
			json_decref(body);
			body = json_object();
		}
		json_object_set_new(body, "server", json_string(server));
		json_object_set_new(body, "agent", json_string(names.names[i]));
		json_array_append_new(out, body);
		client_node_fini(&n);
	}
	client_names_fini(&names);
}

/* `kind`: "votes" or "suspects". */
static json_t *votes_json(struct store_client *c, const char *pool, const char *kind)
{
	char path[STORE_PATH_MAX];
	struct client_names servers;
	json_t *out = json_array();
	view_path(pool, kind, path);
	client_list(c, path, CLIENT_ONCE, &servers);
	for (uint32_t i = 0; i < servers.count; i++)
		votes_read_server(c, pool, kind, servers.names[i], out);
	client_names_fini(&servers);
	return out;
}

/* `server`: as the tree has it. */
static bool is_ejected(const json_t *pool, const char *server)
{
	size_t i;
	const json_t *e;
	json_array_foreach (json_object_get(pool, "ejected"), i, e) {
		char node[NODE_NAME_MAX];
		node_name(node, out_string(e, "server"));
		if (strcmp(node, server) == 0) return true;
	}
	return false;
}

/* Add to pool["silent"] the servers that more than half of the voters have in this list. */
static void find_silent(json_t *pool, const json_t *list, const json_t *voters)
{
	json_t *silent = json_object_get(pool, "silent");
	size_t i, k;
	const json_t *one, *other;
	json_array_foreach (list, i, one) {
		const char *server = out_string(one, "server"), *why = out_string(one, "why");
		size_t count = 0;
		json_array_foreach (list, k, other)
			count += strcmp(out_string(other, "server"), server) == 0 &&
				 json_object_get(voters, out_string(other, "agent")) != NULL;
		if (count * 2 > json_object_size(voters) && !is_ejected(pool, server))
			json_object_set_new(silent, server, json_string(why));
	}
}

/* Servers that do not answer, and stay in the ring: votes never take out the last one, for
 * instance, nor more than cap_percent. */
static void note_silent(const json_t *doc)
{
	size_t i;
	json_t *one, *agents = json_object(), *nannies = json_object();
	json_array_foreach (json_object_get(doc, "agents"), i, one)
		if (json_is_true(json_object_get(one, "live")))
			json_object_set_new(agents, out_string(one, "agent"), json_true());
	json_array_foreach (json_object_get(doc, "nannies"), i, one)
		if (!json_is_true(json_object_get(one, "abstains")))
			json_object_set_new(nannies, out_string(one, "agent"), json_true());
	json_array_foreach (json_object_get(doc, "pools"), i, one) {
		json_object_set_new(one, "silent", json_object());
		find_silent(one, json_object_get(one, "suspects"), agents);
		find_silent(one, json_object_get(one, "votes"), nannies);
	}
	json_decref(agents);
	json_decref(nannies);
}

/* --- the whole ----------------------------------------------------------------------------- */

bool report_is_good(const json_t *doc)
{
	size_t i, k;
	json_t *one, *p;
	json_array_foreach (json_object_get(doc, "pools"), i, one)
		if (strcmp(out_string(one, "state"), "ok") != 0 ||
		    json_is_object(json_object_get(one, "problem")) ||
		    json_array_size(json_object_get(one, "blocked_on")) > 0 ||
		    json_object_size(json_object_get(one, "silent")) > 0 ||
		    json_array_size(json_object_get(one, "ejected")) > 0)
			return false;
	json_array_foreach (json_object_get(doc, "agents"), i, one) {
		if (!json_is_true(json_object_get(one, "live")) ||
		    *out_string(one, "problem") != '\0')
			return false;
		json_array_foreach (json_object_get(one, "proxies"), k, p)
			if (json_integer_value(json_object_get(p, "lag")) > 0 ||
			    *out_string(p, "error") != '\0')
				return false;
	}
	return true;
}

/* `gone`: gets {AGENT: when the coordinator deregisters it}. */
static json_t *report_pools(struct store_client *c, const struct pool_views *views,
			    int64_t *version, json_t *gone)
{
	json_t *out = json_array();
	for (uint32_t i = 0; i < views->count; i++) {
		const struct pool_view *v = &views->items[i];
		json_t *one = pool_json(c, v),
		       *times = json_object_get(v->status, "deregistered_at");
		if (json_is_object(times)) json_object_update(gone, times);
		json_object_set_new(one, "votes", votes_json(c, v->name, "votes"));
		json_object_set_new(one, "suspects", votes_json(c, v->name, "suspects"));
		json_array_append_new(out, one);
		if (v->has_state && v->state_node.stat.mzxid > *version)
			*version = v->state_node.stat.mzxid;
	}
	return out;
}

/* Proxies report listeners without a pool themselves, but not if the tree has no pool at all: then
 * agents send them nothing. */
static void note_no_pools(const json_t *agents)
{
	size_t i, k;
	const json_t *agent;
	json_t *p;
	json_array_foreach (agents, i, agent) {
		json_array_foreach (json_object_get(agent, "proxies"), k, p) {
			const json_t *first = json_array_get(json_object_get(p, "listens"), 0);
			if (!json_is_string(first) || *out_string(p, "error") != '\0') continue;
			json_object_set_new(
			    p, "error",
			    json_sprintf("it listens for pool '%s', but there are no pools: its "
					 "clients wait, or are served as before",
					 json_string_value(first)));
		}
	}
}

enum store_rc report_of(struct store_client *c, const struct pool_views *views, json_t **out)
{
	int64_t version = 0;
	size_t i;
	json_t *doc = *out = json_object(), *part = NULL, *agent, *gone = json_object();
	json_object_set_new(doc, "pools", report_pools(c, views, &version, gone));
	json_object_set_new(doc, "version", json_integer(version));
	enum store_rc e = coordinator_read(c, &part);
	json_object_set_new(doc, "coordinator", part);
	if (e == STORE_OK) {
		e = nannies_read(c, &part);
		json_object_set_new(doc, "nannies", part);
	}
	if (e == STORE_OK) {
		e = hosts_read(c, version, &part);
		json_object_set_new(doc, "agents", part);
		if (views->count == 0) note_no_pools(part);
		json_array_foreach (part, i, agent) {
			json_t *at = json_object_get(gone, out_string(agent, "agent"));
			if (at != NULL && !json_is_true(json_object_get(agent, "live")))
				json_object_set(agent, "deregistered_at", at);
		}
	}
	json_decref(gone);
	note_silent(doc);
	return e;
}

enum store_rc report_make(struct store_client *c, const char *pool, enum client_watch watch,
			  json_t **out)
{
	struct pool_views views;
	unsigned parts = REPORT_PARTS | (watch == CLIENT_WATCH ? VIEW_WATCH : 0);
	enum store_rc e = pools_read(c, pool, parts, &views);
	*out = NULL;
	if (e == STORE_OK) e = report_of(c, &views, out);
	views_fini(&views);
	return e;
}

/* --- in an operator's words ---------------------------------------------------------------- */

enum { NAMES_SHOWN = 6 };

/* --- numbers and times --------------------------------------------------------------------- */

/* "77,000" */
static void put_number(json_int_t n, struct scratch *out)
{
	char digits[32];
	int count = snprintf(digits, sizeof(digits), "%lld", (long long)n);
	for (int i = 0; i < count; i++)
		scratch_printf(out, "%s%c", i > 0 && (count - i) % 3 == 0 ? "," : "", digits[i]);
}

static void put_count(json_int_t n, const char *one, const char *many, struct scratch *out)
{
	put_number(n, out);
	scratch_printf(out, " %s", n == 1 ? one : many);
}

/* Only the time of a moment today, else also the date. */
static const char *moment(json_int_t ms, char text_out[32])
{
	char today[32];
	out_time((uint64_t)ms, text_out);
	out_time(clock_wall_us() / 1000, today);
	size_t date = strcspn(today, " ");
	return strncmp(today, text_out, date) == 0 ? text_out + date + 1 : text_out;
}

static void put_duration(json_int_t s, struct scratch *out)
{
	if (s < 120) scratch_printf(out, "%lld s", (long long)s);
	else if (s < 7200) scratch_printf(out, "%lld min", (long long)(s + 30) / 60);
	else scratch_printf(out, "%lld h", (long long)(s + 1800) / 3600);
}

/* --- what happens to the servers ----------------------------------------------------------- */

static void put_separator(size_t start, struct scratch *out)
{
	if (out->n > start) scratch_printf(out, "; ");
}

/* "+ s4, s5 and 7 more". `list`: of texts, or of objects with "server". */
static void put_names(const char *before, const json_t *list, size_t start, struct scratch *out)
{
	size_t i, count = json_array_size(list);
	const json_t *e;
	if (count == 0) return;
	put_separator(start, out);
	scratch_printf(out, "%s", before);
	json_array_foreach (list, i, e) {
		if (i == NAMES_SHOWN) break;
		const char *name =
		    json_is_string(e) ? json_string_value(e) : out_string(e, "server");
		scratch_printf(out, "%s%s", i > 0 ? ", " : "", name);
	}
	if (count > NAMES_SHOWN) scratch_printf(out, " and %zu more", count - NAMES_SHOWN);
}

void tell_change(const json_t *change, struct scratch *out)
{
	size_t i, start = out->n;
	const json_t *e;
	put_names("+ ", json_object_get(change, "added"), start, out);
	put_names("- ", json_object_get(change, "removed"), start, out);
	json_array_foreach (json_object_get(change, "moved"), i, e) {
		put_separator(start, out);
		scratch_printf(out, "%s %s -> %s", out_string(e, "server"), out_string(e, "from"),
			       out_string(e, "to"));
	}
	json_array_foreach (json_object_get(change, "reweighted"), i, e) {
		put_separator(start, out);
		scratch_printf(out, "%s weight %lld -> %lld", out_string(e, "server"),
			       (long long)out_integer(e, "from"), (long long)out_integer(e, "to"));
	}
	put_names("back in the ring: ", json_object_get(change, "returning"), start, out);
	if (out->n == start) scratch_printf(out, "keys are placed by other rules");
}

/* --- how far a transition is --------------------------------------------------------------- */

static const char *phase_text(const char *phase)
{
	if (strcmp(phase, "prepare") == 0) return "preparing the servers that get keys";
	if (strncmp(phase, "hold", 4) == 0) return "handing over, writes wait for a moment";
	if (strncmp(phase, "drain", 5) == 0) return "all keys moved, cleaning up";
	return "keys are moving";
}

/* False: the keys that move are not counted, or not yet. */
static bool moved_keys(const json_t *t, json_int_t *moved_out, json_int_t *all_out)
{
	const json_t *job = json_object_get(t, "job"), *left = json_object_get(job, "left");
	*moved_out = out_integer(job, "moved");
	*all_out = *moved_out + json_integer_value(left);
	return strcmp(out_string(job, "kind"), "move") == 0 && json_is_integer(left) &&
	       *all_out > 0;
}

static json_t *moved_percent(const json_t *t)
{
	json_int_t moved, all;
	if (strncmp(out_string(t, "phase"), "drain", 5) == 0) return json_integer(100);
	return moved_keys(t, &moved, &all) ? json_integer(moved * 100 / all) : json_null();
}

void tell_progress(const json_t *t, struct scratch *out)
{
	const json_t *eta = json_object_get(json_object_get(t, "job"), "eta_s");
	json_int_t moved, all;
	bool counted = moved_keys(t, &moved, &all),
	     paused = json_is_true(json_object_get(t, "paused"));
	if (paused || !counted) {
		scratch_printf(out, "%s",
			       paused ? "stopped half-way" : phase_text(out_string(t, "phase")));
		return;
	}
	scratch_printf(out, "%lld %% of ", (long long)(moved * 100 / all));
	put_count(all, "key", "keys", out);
	scratch_printf(out, " moved");
	if (!json_is_integer(eta) || moved == all) return;
	scratch_printf(out, ", about ");
	put_duration(json_integer_value(eta) + 1, out);
	scratch_printf(out, " left");
}

/* --- a pool's story ------------------------------------------------------------------------ */

/* The first word counts: so the worst comes first. */
static void say(struct pool_story *s, enum out_color color, const char *word, const char *format,
		...) __attribute__((format(printf, 4, 5)));

static void say(struct pool_story *s, enum out_color color, const char *word, const char *format,
		...)
{
	char *text = NULL;
	va_list ap;
	va_start(ap, format);
	if (vasprintf(&text, format, ap) < 0) abort();
	va_end(ap);
	if (s->word == NULL) {
		s->word = word;
		s->color = color;
	}
	json_array_append_new(s->lines, json_string(text));
	free(text);
}

static void say_refused(const json_t *pool, struct pool_story *s)
{
	const char *name = out_string(pool, "pool"), *state = out_string(pool, "state");
	const json_t *rejected = json_object_get(pool, "rejected");
	const json_t *problem = json_object_get(pool, "problem");
	if (json_is_object(problem))
		say(s, COLOR_RED, strcmp(state, "broken") == 0 ? "BROKEN" : "PROBLEM", "%s: %s",
		    out_string(problem, "where"), out_string(problem, "why"));
	if (strcmp(state, "broken") == 0)
		say(s, COLOR_RED, "BROKEN",
		    "its state cannot be used: proxies keep the last good one, and changes wait");
	if (json_is_object(rejected)) {
		say(s, COLOR_RED, "REJECTED", "%s: %s", out_string(rejected, "where"),
		    out_string(rejected, "why"));
		say(s, COLOR_RED, "REJECTED",
		    "the last good spec stays in force until this one is corrected");
	}
	if (strcmp(state, "no spec") == 0)
		say(s, COLOR_RED, "NO SPEC",
		    "its spec was deleted; the last good one stays in force. To write it again: "
		    "twinringctl pool rollback %s",
		    name);
}

/* "2 of 3 nannies: timeout": how they voted is for --verbose. */
static const char *without_votes(const char *why)
{
	const char *voters = strstr(why, " nannies"),
		   *reason = voters ? strstr(voters, ": ") : NULL;
	return reason != NULL ? reason + 2 : why;
}

static void say_ejected(const char *pool, const json_t *e, struct pool_story *s)
{
	char since[32], until[32];
	const char *server = out_string(e, "server"), *why = without_votes(out_string(e, "why"));
	const char *meanwhile = out_string(e, "meanwhile");
	json_int_t since_ms = out_integer(e, "since"), until_ms = out_integer(e, "until");
	struct scratch text = { 0 };
	scratch_printf(&text, "%s is out", server);
	if (since_ms > 0) scratch_printf(&text, " since %s", moment(since_ms, since));
	if (*why != '\0') scratch_printf(&text, " (%s)", why);
	if (json_is_true(json_object_get(e, "by_hand")))
		scratch_printf(&text, "; to use it again: twinringctl server restore %s %s", pool,
			       server);
	else if (json_is_true(json_object_get(e, "quarantined")))
		scratch_printf(&text,
			       "; it failed too often and does not return by itself: twinringctl "
			       "server pin %s %s brings it back",
			       pool, server);
	else if (until_ms > (json_int_t)(clock_wall_us() / 1000))
		scratch_printf(&text, ", back at %s at the earliest", moment(until_ms, until));
	else scratch_printf(&text, ", back when it answers again");
	say(s, COLOR_RED, "DEGRADED", "%.*s", (int)text.n, text.p);
	if (*meanwhile != '\0')
		say(s, COLOR_RED, "DEGRADED", "until %s is back, %s", server, meanwhile);
	scratch_fini(&text);
}

static void say_silent(const json_t *pool, struct pool_story *s)
{
	const char *server;
	json_t *why;
	json_object_foreach (json_object_get(pool, "silent"), server, why) {
		const char *text = json_string_value(why);
		say(s, COLOR_RED, "DEGRADED",
		    "%s does not answer%s%s%s, and is still in the ring: requests for its keys "
		    "fail",
		    server, *text ? " (" : "", text, *text ? ")" : "");
	}
}

static void say_transition(const char *pool, const json_t *t, struct pool_story *s)
{
	bool paused = json_is_true(json_object_get(t, "paused"));
	bool back = strcmp(out_string(t, "goal"), "back") == 0;
	struct scratch text = { 0 };
	size_t i;
	const json_t *e;
	if (!json_is_object(t)) return;
	if (back) scratch_printf(&text, "taking back: ");
	tell_change(json_object_get(t, "change"), &text);
	scratch_printf(&text, "   ");
	tell_progress(t, &text);
	say(s, COLOR_YELLOW, paused ? "PAUSED" : "MOVING", "%.*s", (int)text.n, text.p);
	if (paused)
		say(s, COLOR_YELLOW, "PAUSED", "to go on: twinringctl transition resume %s", pool);
	json_array_foreach (json_object_get(t, "obstacles"), i, e)
		say(s, COLOR_YELLOW, "MOVING", "waits: %s", json_string_value(e));
	if (!paused && json_array_size(json_object_get(t, "obstacles")) > 0)
		json_array_foreach (json_object_get(t, "way_out"), i, e)
			if (json_is_string(e))
				say(s, COLOR_YELLOW, "MOVING", "%s", json_string_value(e));
	json_array_foreach (json_object_get(t, "lost"), i, e)
		say(s, COLOR_YELLOW, "MOVING", "%s is lost: what it held is given up",
		    json_string_value(e));
	if (json_is_object(json_object_get(t, "then"))) {
		scratch_clear(&text);
		tell_change(json_object_get(t, "then"), &text);
		say(s, COLOR_YELLOW, "MOVING", "then: %.*s", (int)text.n, text.p);
	}
	scratch_fini(&text);
}

/* During a transition its obstacles say it better. */
static void say_waits(const json_t *pool, struct pool_story *s)
{
	const char *name = out_string(pool, "pool"), *state = out_string(pool, "state");
	const json_t *blocked = json_object_get(pool, "blocked_on"), *e;
	size_t i;
	if (json_is_object(json_object_get(pool, "transition"))) return;
	json_array_foreach (blocked, i, e) {
		const char *text = json_is_string(e) ? json_string_value(e) : "?";
		/* an agent's name, or a sentence */
		say(s, COLOR_YELLOW, "WAITING", "a change waits for %s%s",
		    strchr(text, ' ') == NULL ? "host " : "", text);
	}
	if (strcmp(state, "undone") == 0)
		say(s, COLOR_YELLOW, "ABORTED",
		    "the spec wants other servers, but that change was aborted. To begin it again: "
		    "twinringctl transition retry %s",
		    name);
	else if (strcmp(state, "new") == 0)
		say(s, COLOR_YELLOW, "NEW", "not in force yet: no agent has taken it up");
	else if (strcmp(state, "pending") == 0 ||
		 (strcmp(state, "waiting") == 0 && json_array_size(blocked) == 0))
		say(s, COLOR_YELLOW, "WAITING", "the latest change has not been taken up yet");
}

void pool_story(const json_t *pool, struct pool_story *out)
{
	const char *name = out_string(pool, "pool");
	size_t i;
	const json_t *e;
	*out = (struct pool_story){ .lines = json_array() };
	say_refused(pool, out);
	json_array_foreach (json_object_get(pool, "ejected"), i, e)
		if (!json_is_true(json_object_get(e, "returning"))) say_ejected(name, e, out);
	say_silent(pool, out);
	say_transition(name, json_object_get(pool, "transition"), out);
	say_waits(pool, out);
	if (out->word == NULL) {
		json_int_t servers = out_integer(pool, "servers");
		say(out, COLOR_GREEN, "OK", "%lld server%s", (long long)servers,
		    servers == 1 ? "" : "s");
	}
	if (*out_string(pool, "server_problem") != '\0')
		say(out, COLOR_NONE, "OK", "warning: %s", out_string(pool, "server_problem"));
	json_array_foreach (json_object_get(pool, "warnings"), i, e)
		say(out, COLOR_NONE, "OK", "warning: %s",
		    json_is_string(e) ? json_string_value(e) : "?");
}

void pool_story_fini(struct pool_story *s)
{
	json_decref(s->lines);
	*s = (struct pool_story){ 0 };
}

/* --- hosts --------------------------------------------------------------------------------- */

struct fleet {
	json_int_t hosts, proxies, silent, behind, in_trouble;
	json_t *lines; /* texts: what needs an operator */
};

static void say_host(struct fleet *f, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

static void say_host(struct fleet *f, const char *format, ...)
{
	va_list ap;
	va_start(ap, format);
	json_array_append_new(f->lines, json_vsprintf(format, ap));
	va_end(ap);
}

static void tell_proxies(const json_t *agent, struct fleet *f)
{
	size_t i;
	const json_t *p;
	bool live = json_is_true(json_object_get(agent, "live"));
	json_array_foreach (json_object_get(agent, "proxies"), i, p) {
		const char *error = out_string(p, "error");
		f->proxies++;
		if (!live) continue;
		if (*error != '\0') {
			f->in_trouble++;
			say_host(f, "host %s: proxy %s: %s", out_string(agent, "agent"),
				 out_string(p, "name"), error);
		} else if (out_integer(p, "lag") > 0) f->behind++;
	}
}

static void tell_host(const json_t *agent, struct fleet *f)
{
	const char *name = out_string(agent, "agent"), *problem = out_string(agent, "problem");
	f->hosts++;
	if (!json_is_true(json_object_get(agent, "live"))) {
		char at[32], by_itself[80] = "";
		json_int_t ms = out_integer(agent, "deregistered_at");
		if (ms > 0)
			snprintf(by_itself, sizeof(by_itself), "; that happens by itself at %s",
				 moment(ms, at));
		f->silent++;
		say_host(f,
			 "host %s is silent: start its agent. If the host is gone for good: "
			 "twinringctl agent deregister %s%s",
			 name, name, by_itself);
	} else if (*problem != '\0') say_host(f, "host %s: %s", name, problem);
	tell_proxies(agent, f);
}

static void put_trouble(json_int_t n, const char *one, const char *many, struct scratch *out)
{
	if (n == 0) return;
	scratch_printf(out, ", ");
	put_count(n, one, many, out);
}

/* "2 pools, 3 proxies on 3 hosts, all up to date" */
static void tell_sum(const json_t *report, const struct fleet *f, struct scratch *text)
{
	put_count((json_int_t)json_array_size(json_object_get(report, "pools")), "pool", "pools",
		  text);
	scratch_printf(text, ", ");
	if (f->hosts == 0) scratch_printf(text, "no agent has been here yet");
	else {
		put_count(f->proxies, "proxy", "proxies", text);
		scratch_printf(text, " on ");
		put_count(f->hosts, "host", "hosts", text);
	}
	size_t before = text->n;
	put_trouble(f->silent, "host is silent", "hosts are silent", text);
	put_trouble(f->behind, "proxy is behind", "proxies are behind", text);
	put_trouble(f->in_trouble, "has a problem", "have a problem", text);
	if (f->hosts > 0 && text->n == before) scratch_printf(text, ", all up to date");
}

/* Needs fleet_fini(). */
static void tell_fleet(const json_t *report, struct fleet *f, struct scratch *sum)
{
	size_t i;
	const json_t *one;
	*f = (struct fleet){ .lines = json_array() };
	json_array_foreach (json_object_get(report, "agents"), i, one) tell_host(one, f);
	if (*out_string(report, "coordinator") == '\0' && f->hosts > 0)
		say_host(f, "no agent coordinates: changes wait until one does");
	tell_sum(report, f, sum);
}

static void fleet_fini(struct fleet *f)
{
	json_decref(f->lines);
}

/* --- all of it ----------------------------------------------------------------------------- */

enum { WORD_WIDTH = 8 };

static void tell_pool(const json_t *pool, int width)
{
	struct pool_story s;
	size_t i;
	const json_t *line;
	pool_story(pool, &s);
	json_array_foreach (s.lines, i, line) {
		const char *name = out_string(pool, "pool");
		int blanks = width - (int)out_width(name);
		if (i == 0) {
			out_part(COLOR_NONE, "%s%*s  ", name, blanks, "");
			out_part(s.color, "%-*s", WORD_WIDTH, s.word);
		} else out_part(COLOR_NONE, "%*s", width + 2 + WORD_WIDTH, "");
		out_line("  %s", json_string_value(line));
	}
	pool_story_fini(&s);
}

void tell_report(const json_t *report)
{
	const json_t *pools = json_object_get(report, "pools"), *one;
	struct fleet f;
	struct scratch sum = { 0 };
	size_t i;
	int width = 0;
	json_array_foreach (pools, i, one) {
		int n = (int)out_width(out_string(one, "pool"));
		if (n > width) width = n;
	}
	json_array_foreach (pools, i, one) tell_pool(one, width);
	tell_fleet(report, &f, &sum);
	json_array_foreach (f.lines, i, one) out_line("%s", json_string_value(one));
	const char *coordinator = out_string(report, "coordinator");
	if (*coordinator != '\0') out_line("coordinator: %s", coordinator);
	out_line("%.*s", (int)sum.n, sum.p);
	scratch_fini(&sum);
	fleet_fini(&f);
}

/* --- the same as a document ---------------------------------------------------------------- */

static const char *const color_names[] = { [COLOR_NONE] = "none",
					   [COLOR_GREEN] = "green",
					   [COLOR_YELLOW] = "yellow",
					   [COLOR_RED] = "red" };

/* What comes first of all: the worst pool, else the first host that needs an operator. */
static json_t *first_words(const json_t *worst, const struct fleet *f, const struct scratch *sum)
{
	const json_t *line = json_array_get(f->lines, 0);
	if (worst != NULL) {
		const json_t *lines = json_object_get(worst, "lines");
		return json_sprintf("%s: %s", out_string(worst, "pool"),
				    json_string_value(json_array_get(lines, 0)));
	}
	return line != NULL ? json_copy((json_t *)(uintptr_t)line) : json_stringn(sum->p, sum->n);
}

static json_t *pool_words(const json_t *pool, enum out_color *color_out)
{
	struct pool_story s;
	pool_story(pool, &s);
	*color_out = s.color;
	json_t *out =
	    json_pack("{s:s, s:s, s:s, s:O, s:o}", "pool", out_string(pool, "pool"), "word", s.word,
		      "color", color_names[s.color], "lines", s.lines, "moved_percent",
		      moved_percent(json_object_get(pool, "transition")));
	pool_story_fini(&s);
	return out;
}

json_t *report_words(const json_t *report)
{
	struct fleet f;
	struct scratch sum = { 0 };
	enum out_color color = COLOR_GREEN, one;
	const json_t *pool, *worst = NULL;
	json_t *pools = json_array();
	size_t i;
	json_array_foreach (json_object_get(report, "pools"), i, pool) {
		json_array_append_new(pools, pool_words(pool, &one));
		if (one <= color) continue;
		color = one;
		worst = json_array_get(pools, i);
	}
	tell_fleet(report, &f, &sum);
	if (json_array_size(f.lines) > 0 && color == COLOR_GREEN) color = COLOR_YELLOW;
	const char *word = worst != NULL	   ? out_string(worst, "word")
			   : color == COLOR_YELLOW ? "ATTENTION"
						   : "OK";
	json_t *out = json_pack("{s:s, s:s, s:o, s:o, s:O, s:o}", "word", word, "color",
				color_names[color], "text", first_words(worst, &f, &sum), "pools",
				pools, "hosts", f.lines, "sum", json_stringn(sum.p, sum.n));
	scratch_fini(&sum);
	fleet_fini(&f);
	return out;
}

/* --- transitions with all their numbers ---------------------------------------------------- */

static void print_job(const char *pool, const json_t *job)
{
	static const char *const figures[] = { "scanned", "moved", "deleted", "left",
					       "rate",	  "eta_s", "errors" };
	char text[300];
	int n = snprintf(text, sizeof(text), "%s", out_string(job, "kind"));
	for (size_t i = 0; i < sizeof(figures) / sizeof(figures[0]); i++) {
		const json_t *v = json_object_get(job, figures[i]);
		if (json_is_number(v) && json_number_value(v) > 0)
			n += snprintf(text + n, sizeof(text) - (size_t)n, ", %s %.0f", figures[i],
				      json_number_value(v));
	}
	out_line("%s: %s", pool, text);
}

static void print_one(const json_t *w)
{
	const char *pool = out_string(w, "pool"), *name;
	json_t *e, *job = json_object_get(w, "job");
	size_t i;
	json_array_foreach (json_object_get(w, "unswept"), i, e)
		out_line(
		    "%s: server %s may have old copies: it is swept, or emptied before it gets "
		    "keys back",
		    pool, json_string_value(e));
	if (strcmp(out_string(w, "phase"), "stable") == 0) return;
	out_line("%s: transition %lld.%lld, %s, %s%s", pool,
		 (long long)json_integer_value(json_object_get(w, "epoch")),
		 (long long)json_integer_value(json_object_get(w, "step")), out_string(w, "phase"),
		 out_string(w, "goal"),
		 json_is_true(json_object_get(w, "paused")) ? ", paused" : "");
	json_object_foreach (json_object_get(w, "slices"), name, e)
		out_line("%s: %lld of %d slices in %s", pool, (long long)json_integer_value(e),
			 TRANSITION_SLICES, name);
	if (json_is_integer(json_object_get(w, "hit_percent")))
		out_line("%s: hits %lld %%", pool,
			 (long long)json_integer_value(json_object_get(w, "hit_percent")));
	json_array_foreach (json_object_get(w, "lost"), i, e)
		out_line("%s: server %s is lost", pool, json_string_value(e));
	json_array_foreach (json_object_get(w, "blocked_on"), i, e)
		if (json_is_string(e)) out_line("%s: waits for %s", pool, json_string_value(e));
	if (json_is_object(job)) print_job(pool, job);
	for (const char *p = out_string(w, "notes"); *p;) {
		const char *end = strstr(p, "; ");
		const size_t n = end ? (size_t)(end - p) : strlen(p);
		out_line("%s: note: %.*s", pool, (int)n, p);
		p += end ? n + 2 : n;
	}
	json_array_foreach (json_object_get(w, "way_out"), i, e)
		if (json_is_string(e)) out_line("%s: %s", pool, json_string_value(e));
}

void tell_walks(const json_t *all)
{
	size_t i;
	json_t *w;
	unsigned moving = 0;
	json_array_foreach (all, i, w) {
		moving += strcmp(out_string(w, "phase"), "stable") != 0;
		print_one(w);
	}
	if (!moving) out_line("no pool is in transition");
}
