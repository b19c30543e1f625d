#include "proxy/process/control/methods.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/model/pool/pool_text.h"
#include "common/model/topology_change.h"
#include "common/model/topology_message.h"
#include "common/ring/slot.h"
#include "proxy/core/trace.h"
#include "proxy/process/cluster_status.h"
#include "proxy/process/control/own_report.h"
#include "proxy/process/missed_changes.h"
#include "proxy/process/replica_report.h"
#include "proxy/process/control/notable_json.h"
#include "proxy/process/control/usage_json.h"
#include "proxy/process/dns_warnings.h"
#include "proxy/process/fault_watch.h"
#include "proxy/process/lease.h"
#include "proxy/process/proxy.h"
#include "proxy/process/publish.h"
#include "proxy/spool/pending_deletes.h"
#include "proxy/process/saved_topology.h"
#include "proxy/process/takeover.h"
#include "proxy/process/unreached.h"
#include "proxy/snapshot/searches.h"
#include "proxy/stats/faults.h"
#include "proxy/stats/history.h"
#include "proxy/stats/json.h"
#include "proxy/stats/slowness.h"

enum { ADOPT_WAIT_MS = 2000, ADOPT_POLL_US = 50 };

static enum err control_refuse(struct err_at *where_out, const char *where, const char *why)
{
	snprintf(where_out->where, sizeof(where_out->where), "%s", where);
	snprintf(where_out->why, sizeof(where_out->why), "%s", why);
	return ERR_INVALID;
}

/* Servers that may still execute requests that timed out. Older snapshots stay in use until they
 * answer. */
static json_t *control_blocked_on(const struct proxy *p)
{
	json_t *names = json_object(); /* a pool and what it becomes share most */
	uint64_t unresolved = 0;
	for (uint32_t w = 0; p->undrained && w < p->worker_count; w++)
		unresolved += metric_get(&p->workers[w]->core.servers.unresolved);
	for (uint32_t i = 0; unresolved > 0 && i < p->snapshot->pool_count; i++) {
		const struct server_pool *pool = p->snapshot->pools[i];
		for (uint32_t k = 0; k < pool->spec->server_count; k++)
			if (stats_server_sum(pool->servers[k].stats, SERVER_unresolved) > 0)
				json_object_set_new(names, pool->servers[k].spec->ring_name,
						    json_true());
	}
	json_t *list = json_array(), *ignored;
	const char *name;
	json_object_foreach (names, name, ignored) {
		json_array_append_new(list, json_string(name));
	}
	json_decref(names);
	return list;
}

/* Names of the pools that clients reach by this proxy's listeners. */
static json_t *control_listens(const struct proxy *p)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < p->listeners.count; i++) {
		const struct listener *l = p->listeners.by_number[i];
		if (l && l->spec.pool && listener_is_first(l))
			json_array_append_new(list, json_string(l->spec.pool));
	}
	return list;
}

static const struct server_pool *failover_of(const struct server_pool *pool)
{
	return pool->failover != NULL ? pool->failover->pool : NULL;
}

/* `names` is a set: an object whose values are true. */
static void add_routed_pool(const struct server_pool *pool, void *names)
{
	for (; pool != NULL; pool = failover_of(pool))
		json_object_set_new(names, pool->spec->name, json_true());
}

/* The pools that clients reach by a route, by a failover, or because they were split off. */
static json_t *control_routed(const struct proxy *p)
{
	json_t *names = json_object(), *list = json_array(), *value = NULL;
	const char *name = NULL;
	for (uint32_t i = 0; p->snapshot != NULL && i < p->snapshot->entry_count; i++) {
		const struct route *entry = p->snapshot->entries[i];
		if (entry == NULL) continue;
		if (p->snapshot->named_pools[i] != NULL)
			add_routed_pool(failover_of(entry->pool), names);
		else if (entry->type->each_pool != NULL)
			entry->type->each_pool(entry, add_routed_pool, names);
		else add_routed_pool(entry->pool, names);
	}
	json_object_foreach (names, name, value) json_array_append_new(list, json_string(name));
	json_decref(names);
	return list;
}

static json_t *topology_state(const struct proxy *p)
{
	const struct topology *t = p->topology;
	json_t *out = json_pack("{s:s, s:I, s:I, s:I, s:s, s:b, s:I, s:b, s:s?}", "lineage",
				t->lineage ? t->lineage : "", "epoch", (json_int_t)t->epoch, "step",
				(json_int_t)t->step, "version", (json_int_t)t->version, "source",
				p->pushed ? "control" : "file", "drained", !p->undrained,
				"lease_ms", (json_int_t)proxy_lease_left_ms(p), "fenced",
				proxy_is_fenced(p), "unsaved", p->unsaved[0] ? p->unsaved : NULL);
	json_t *blocked = control_blocked_on(p);
	if (json_array_size(blocked) > 0) json_object_set(out, "blocked_on", blocked);
	json_decref(blocked);
	json_object_set_new(out, "listens", control_listens(p));
	json_object_set_new(out, "routed", control_routed(p));
	return out;
}

static enum err control_hello(void *ctx, const json_t *params, json_t **result_out,
			      struct err_at *where_out)
{
	struct proxy *p = ctx;
	char why[200];
	if (!ctlmsg_agree(json_object_get(params, "protocol"), why, sizeof(why)))
		return control_refuse(where_out, "$.protocol", why);
	*result_out = json_pack(
	    "{s:s, s:s, s:o, s:i, s:s, s:s, s:I, s:i, s:o, s:o}", "service", "twinring-proxy",
	    "version", TWINRING_VERSION, "protocol", ctlmsg_protocol(), "pid", (int)getpid(),
	    "boot_id", p->boot_id, "client_name", p->client_name, "started_us",
	    (json_int_t)p->process.started_us, "threads", (int)p->worker_count, "listeners",
	    listeners_to_json(&p->listeners), "topology", topology_state(p));
	return ERR_NONE;
}

/* --- topology ------------------------------------------------------------------------------ */

/* (lineage, epoch, step, version) only grows. ERR_INVALID: refused; *again_out: applied already.
 * What was saved and never confirmed gives way to another lineage: the agent has the tree. */
static enum err control_check_order(const struct proxy *p, const struct topology *t, bool stale,
				    bool *again_out, struct err_at *where_out)
{
	const struct topology *have = p->topology;
	*again_out = false;
	if (!p->pushed) return ERR_NONE;
	if (have->lineage && have->lineage[0] && t->lineage &&
	    strcmp(have->lineage, t->lineage) != 0) {
		if (!p->confirmed && !stale) {
			log_warn("the saved topology belongs to another fleet: it is replaced");
			return ERR_NONE;
		}
		return control_refuse(where_out, "$.lineage",
				      "another lineage is in force: this topology belongs to "
				      "another cluster, or the tree was restored");
	}
	uint64_t old[3] = { have->epoch, have->step, have->version };
	uint64_t new[3] = { t->epoch, t->step, t->version };
	static const char *const names[3] = { "$.epoch", "$.step", "$.version" };
	for (int i = 0; i < 3; i++) {
		if (new[i] > old[i]) return ERR_NONE;
		if (new[i] < old[i])
			return control_refuse(where_out, names[i],
					      "lower than that of the topology in force");
	}
	*again_out = true;
	return ERR_NONE;
}

/* Until every worker routes by it; they take it between two turns of their loops, so within
 * microseconds. */
static bool control_await_adoption(const struct proxy *p)
{
	for (int polls = ADOPT_WAIT_MS * 1000 / ADOPT_POLL_US; polls > 0; polls--) {
		if (proxy_all_adopted(p)) return true;
		clock_sleep_us(ADOPT_POLL_US);
	}
	return false;
}

/* From now on. A message may have waited in our socket, while we were stopped: "lease_until_us", by
 * the clock that all processes of a host share (clock_boot_us), is when it ends at the latest. */
static bool control_lease_ms(const json_t *params, uint32_t *ms_out, struct err_at *where_out)
{
	const json_t *ms = json_object_get(params, "lease_ms");
	const json_t *until = json_object_get(params, "lease_until_us");
	json_int_t n = json_integer_value(ms), now = (json_int_t)clock_boot_us();
	if (!json_is_integer(ms) || n < 0 || n > LEASE_MAX_MS) {
		control_refuse(where_out, "$.lease_ms", "milliseconds, up to a day");
		return false;
	}
	if (json_is_integer(until)) {
		json_int_t left_us = json_integer_value(until) - now;
		if (left_us < n * 1000) n = left_us > 0 ? left_us / 1000 : 0;
	}
	*ms_out = (uint32_t)n;
	return true;
}

/* A running proxy takes over an old topology, too: the one that it has is older still. */
static enum err control_take(struct proxy *p, struct topology *t, const json_t *change, bool stale,
			     struct err_at *where_out)
{
	bool was_pushed = p->pushed, was_stale = p->stale;
	const char *old = p->topology->lineage, *new = t->lineage;
	/* The labels that are known belong to another cluster and cannot be compared with this one:
	 * ask the servers again. */
	if (was_pushed && strcmp(old ? old : "", new ? new : "") != 0) labels_clear(&p->labels);
	p->pushed = true;
	p->stale = stale && (was_stale || !was_pushed);
	enum err e = proxy_apply(p, t, where_out);
	if (e == ERR_NONE) {
		proxy_save_change(p, change);
		p->confirmed |= !stale;
	} else {
		p->pushed = was_pushed;
		p->stale = was_stale;
	}
	return e;
}

static bool topology_equal(const struct topology *a, const struct topology *b)
{
	json_t *x = topology_to_json(a), *y = topology_to_json(b);
	const bool is_equal = json_equal(x, y);
	json_decref(x);
	json_decref(y);
	return is_equal;
}

/* The message without what it says beside the topology: a new reference. */
static json_t *control_topology_of(const json_t *params)
{
	static const char *const others[] = { "stale", "labelled", "lease_ms", "lease_until_us" };
	json_t *doc = json_copy((json_t *)(uintptr_t)params);
	for (size_t i = 0; i < sizeof(others) / sizeof(*others); i++)
		json_object_del(doc, others[i]);
	return doc;
}

/* "stale": true says that the agent itself has not been able to confirm it for too long.
 * "labelled": see labelled.h. `change`: what `params` say of the topology; NULL: they have a whole
 * one. */
static enum err control_put_in_force(struct proxy *p, const json_t *params, const json_t *change,
				     json_t **result_out, struct err_at *where_out)
{
	struct topology *t;
	bool again, leased = json_object_get(params, "lease_ms") != NULL;
	bool stale = json_is_true(json_object_get(params, "stale"));
	uint32_t lease_ms = 0;
	if (leased && !control_lease_ms(params, &lease_ms, where_out)) return ERR_INVALID;
	const json_t *labelled = json_object_get(params, "labelled");
	if (!labelled_is_valid(labelled))
		return control_refuse(where_out, "$.labelled", "a list of names of pools");
	json_t *doc = control_topology_of(params);
	enum err e = change ? topology_change_apply(p->topology, change, &t, where_out)
			    : topology_from_json(doc, &t, where_out);
	json_decref(doc);
	if (e != ERR_NONE) return e;
	e = control_check_order(p, t, stale, &again, where_out);
	/* Under the same number, a saved topology may differ from the agent's. No change fits it.
	 */
	const bool differs = e == ERR_NONE && again && !topology_equal(t, p->topology);
	const bool other_labelled =
	    e == ERR_NONE && labelled_set(&p->labelled, t->lineage, labelled);
	if (e != ERR_NONE || again) {
		topology_free(&t);
		/* The names can change while the version stays. */
		if (other_labelled) proxy_save(p);
		if (other_labelled) e = proxy_publish(p, where_out);
	} else {
		if (leased && !proxy_lease_has_lapsed(p)) proxy_lease(p, lease_ms);
		e = control_take(p, t, change, stale, where_out);
	}
	if (e == ERR_NONE && !stale) e = proxy_confirm(p, where_out);
	if (e != ERR_NONE) {
		log_warn("refused a topology: %s: %s", where_out->where, where_out->why);
		return e;
	}
	if (leased) proxy_lease(p, lease_ms);
	if (!control_await_adoption(p)) {
		control_refuse(where_out, "", "a worker has not taken it over yet");
		return ERR_TIMEOUT;
	}
	*result_out = topology_state(p);
	json_object_set_new(*result_out, "state", json_string("applied"));
	if (differs) json_object_set_new(*result_out, "differs", json_true());
	log_notice("topology %lld %s", (long long)p->topology->version,
		   again ? "was in force already" : "applied");
	return ERR_NONE;
}

static enum err control_apply(void *ctx, const json_t *params, json_t **result_out,
			      struct err_at *where_out)
{
	return control_put_in_force(ctx, params, NULL, result_out, where_out);
}

static enum err control_change(void *ctx, const json_t *params, json_t **result_out,
			       struct err_at *where_out)
{
	struct proxy *p = ctx;
	if (!p->pushed)
		return control_refuse(where_out, "$.base_version",
				      "no topology has been applied yet: send a whole one");
	json_t *change = control_topology_of(params);
	const enum err e = control_put_in_force(p, params, change, result_out, where_out);
	json_decref(change);
	return e;
}

void proxy_control_drained(struct proxy *p)
{
	json_t *event = topology_state(p);
	json_object_set_new(event, "event", json_string("drained"));
	control_broadcast(p->control, CONTROL_TOPOLOGY, event);
	json_decref(event);
}

/* The agent says for how long this proxy may go on as it is, from now. It renews in time; a
 * topology in transition stops serving the keys that move when it does not. Once it has run out,
 * only what is in force and drained can be leased again: `version` says what the agent means. */
static enum err control_lease_renew(void *ctx, const json_t *params, json_t **result_out,
				    struct err_at *where_out)
{
	struct proxy *p = ctx;
	uint32_t ms;
	const json_t *version = json_object_get(params, "version");
	if (!control_lease_ms(params, &ms, where_out)) return ERR_INVALID;
	if (json_is_integer(version) && proxy_lease_has_lapsed(p) &&
	    (uint64_t)json_integer_value(version) != p->topology->version) {
		control_refuse(where_out, "$.version",
			       "the lease has run out, and another "
			       "topology is in force");
		return ERR_INVALID;
	}
	proxy_lease(p, ms);
	const json_int_t attended_us =
	    json_integer_value(json_object_get(params, "attended_until_us"));
	__atomic_store_n(&p->shared.attended_until_us, (uint64_t)attended_us, __ATOMIC_RELAXED);
	enum err e = ms > 0 ? proxy_confirm(p, where_out) : ERR_NONE;
	if (e == ERR_NONE) *result_out = topology_state(p);
	return e;
}

static enum err control_agent_state(void *ctx, const json_t *params, json_t **result_out,
				    struct err_at *where_out)
{
	struct proxy *p = ctx;
	const json_t *cut_off = json_object_get(params, "cut_off");
	if (!json_is_boolean(cut_off)) {
		control_refuse(where_out, "$.cut_off", "true or false");
		return ERR_INVALID;
	}
	searches_hear_agent(p->searches, json_is_true(cut_off), json_object_get(params, "terms"),
			    json_object_get(params, "primaries"));
	json_t *origins = json_object_get(params, "origins");
	if (json_is_object(origins)) {
		json_decref(p->origins);
		p->origins = json_incref(origins);
	}
	*result_out = json_object();
	return ERR_NONE;
}

static enum err control_server_verdict(void *ctx, const json_t *params, json_t **result_out,
				       struct err_at *where_out)
{
	const char *pool = json_string_value(json_object_get(params, "pool"));
	const json_t *address = json_object_get(params, "address");
	const json_t *cut_off = json_object_get(params, "cut_off");
	if (!pool || !json_is_string(address) || !json_is_boolean(cut_off)) {
		control_refuse(where_out, "$", "pool, address and cut_off");
		return ERR_INVALID;
	}
	unreached_set_verdict(ctx, pool, address, json_is_true(cut_off));
	*result_out = json_object();
	return ERR_NONE;
}

static enum err control_topology_show(void *ctx, const json_t *params, json_t **result_out,
				      struct err_at *where_out)
{
	(void)params;
	(void)where_out;
	struct proxy *p = ctx;
	/* As it is routed by: with the ejections of this proxy. */
	*result_out = topology_to_json(p->snapshot->topology);
	const char *name;
	json_t *member;
	/* A Redis Cluster has its seeds, so that the answer is a valid topology. */
	for (uint32_t i = 0; i < p->topology->pool_count; i++) {
		const struct pool_spec *pool = &p->topology->pools[i];
		if (pool_is_cluster(pool))
			json_object_set_new(json_object_get(*result_out, "pools"), pool->name,
					    pool_spec_to_json(pool));
	}
	json_object_foreach (json_object_get(*result_out, "pools"), name, member)
		pool_json_add_auto(member);
	json_object_foreach (json_object_get(*result_out, "transitions"), name, member)
		pool_json_add_auto(json_object_get(member, "next"));
	return *result_out ? ERR_NONE : ERR_NOMEM;
}

/* --- pools and servers --------------------------------------------------------------------- */

static const struct server_pool *control_pool(const struct proxy *p, const json_t *params,
					      struct err_at *where_out)
{
	const char *name = json_string_value(json_object_get(params, "pool"));
	for (uint32_t i = 0; name && i < p->snapshot->topology->pool_count; i++)
		if (strcmp(p->snapshot->topology->pools[i].name, name) == 0)
			return p->snapshot->pools[i];
	control_refuse(where_out, "$.pool", name ? "no such pool" : "a pool's name is needed");
	return NULL;
}

static json_t *control_describe_server(const struct proxy *p, const struct server_pool *pool,
				       uint32_t i)
{
	const struct pool_server *s = &pool->servers[i];
	json_t *d = json_object();
	char address[NET_NAME_MAX] = "unresolved";
	if (s->addr.len) net_addr_name(&s->addr, address);
	json_object_set_new(d, "server", json_string(s->spec->ring_name));
	json_object_set_new(d, "address", json_string(address));
	if (__atomic_load_n(&s->stats->is_cluster_node, __ATOMIC_RELAXED))
		json_object_set_new(d, "cluster_node", json_true());
	json_object_set_new(d, "weight", json_integer(s->spec->weight));
	json_object_set_new(d, "ejected", json_boolean(s->spec->ejected));
	json_object_set_new(
	    d, "tko_workers",
	    json_integer((json_int_t)stats_server_sum(s->stats, SERVER_tko_workers)));
	json_object_set_new(
	    d, "connections",
	    json_integer((json_int_t)stats_server_sum(s->stats, SERVER_server_connections)));
	json_t *copies = replica_report_of(p, pool->spec, s->spec);
	if (copies) json_object_update_new(d, copies);
	return d;
}

static enum err control_pool_show(void *ctx, const json_t *params, json_t **result_out,
				  struct err_at *where_out)
{
	const struct server_pool *pool = control_pool(ctx, params, where_out);
	if (!pool) return ERR_INVALID;
	const struct route *root =
	    snapshot_pool_route(((struct proxy *)ctx)->snapshot, pool->spec->name);
	*result_out = root->type->describe(root, NULL);
	json_t *servers = json_array();
	for (uint32_t i = 0; i < pool->spec->server_count; i++)
		json_array_append_new(servers, control_describe_server(ctx, pool, i));
	json_object_set_new(*result_out, "members", servers);
	json_t *cluster = cluster_status_of(ctx, pool->spec);
	if (cluster) json_object_set_new(*result_out, "cluster", cluster);
	return ERR_NONE;
}

static enum err control_server_show(void *ctx, const json_t *params, json_t **result_out,
				    struct err_at *where_out)
{
	const struct server_pool *pool = control_pool(ctx, params, where_out);
	if (!pool) return ERR_INVALID;
	const char *name = json_string_value(json_object_get(params, "server"));
	for (uint32_t i = 0; name && i < pool->spec->server_count; i++) {
		if (strcmp(pool->servers[i].spec->ring_name, name) != 0) continue;
		*result_out = control_describe_server(ctx, pool, i);
		return ERR_NONE;
	}
	return control_refuse(where_out, "$.server", "no such server in this pool");
}

/* Where would this key go? In a pool: the leaf's description, with the way to it under "route".
 * Through a route: all ways that the command may take. */
static enum err control_route_trace(void *ctx, const json_t *params, json_t **result_out,
				    struct err_at *where_out)
{
	struct proxy *p = ctx;
	const char *route = json_string_value(json_object_get(params, "route")),
		   *command = json_string_value(json_object_get(params, "command"));
	const struct server_pool *pool = route ? NULL : control_pool(p, params, where_out);
	if (!route && !pool) return ERR_INVALID;
	const json_t *text = json_object_get(params, "key");
	if (!json_is_string(text)) return control_refuse(where_out, "$.key", "a key is needed");
	struct slice key = { json_string_value(text), json_string_length(text) };
	if (route) {
		*result_out = snapshot_trace(p->snapshot, p->config->topology->routes, route,
					     command ? command : "get", key, where_out);
		return *result_out ? ERR_NONE : ERR_INVALID;
	}
	const struct route *root = snapshot_pool_route(p->snapshot, pool->spec->name);
	json_t *way = root->type->describe(root, &key);
	json_t *leaf = json_object_get(way, "child");
	*result_out = json_is_object(leaf) ? json_copy(leaf) : json_pack("{s:n}", "server");
	json_object_set_new(*result_out, "route", way);
	if (pool_is_cluster(pool->spec))
		json_object_set_new(*result_out, "slot", json_integer(slot_of_key(key)));
	return ERR_NONE;
}

/* --- health -------------------------------------------------------------------------------- */

static const struct {
	const char *name;
	enum server_metric metric;
} health_figures[] = {
	{ "tko_workers", SERVER_tko_workers },	{ "fenced_workers", SERVER_fenced_workers },
	{ "requests", SERVER_requests },	{ "responses", SERVER_responses },
	{ "timeouts", SERVER_server_timedout }, { "connect_errors", SERVER_connect_err },
	{ "errors", SERVER_server_err },	{ "desync", SERVER_desync },
};

static bool health_is_troubled(const struct stats_server *s)
{
	return stats_server_sum(s, SERVER_tko_workers) > 0 ||
	       stats_server_sum(s, SERVER_away) > 0 ||
	       stats_server_sum(s, SERVER_waiting_deletes) > 0 ||
	       stats_server_sum(s, SERVER_keeps_old_values) > 0;
}

static json_t *health_of(const struct server_pool *pool, const struct pool_server *server)
{
	const struct stats_server *s = server->stats;
	json_t *d = json_object();
	for (size_t k = 0; k < sizeof(health_figures) / sizeof(health_figures[0]); k++)
		json_object_set_new(
		    d, health_figures[k].name,
		    json_integer((json_int_t)stats_server_sum(s, health_figures[k].metric)));
	/* The agent has a server flushed if these are lost, so the optional ones do not count. */
	const uint64_t notes = stats_server_sum(s, SERVER_waiting_deletes) -
			       stats_server_sum(s, SERVER_optional_deletes);
	if (health_is_troubled(s)) json_object_set_new(d, "address", address_json(server->spec));
	if (stats_server_sum(s, SERVER_away) > 0) json_object_set_new(d, "away", json_true());
	if (stats_server_sum(s, SERVER_away) > 0 && faults_has_unanswered(pool->stats))
		json_object_set_new(d, "requests_fail", json_true());
	if (stats_server_sum(s, SERVER_cut_off) > 0) json_object_set_new(d, "cut_off", json_true());
	if (notes > 0) json_object_set_new(d, "notes", json_integer((json_int_t)notes));
	if (stats_server_sum(s, SERVER_keeps_old_values) > 0)
		json_object_set_new(d, "notes_lost", json_true());
	return d;
}

/* Servers that only the next ring has are listed for their notes. */
static void health_add_new_servers(const struct server_pool *pool, json_t *servers)
{
	for (uint32_t i = 0; pool->next && i < pool->next->spec->server_count; i++) {
		const struct pool_server *server = &pool->next->servers[i];
		const struct stats_server *s = server->stats;
		if (!json_object_get(servers, s->name) &&
		    (stats_server_sum(s, SERVER_waiting_deletes) > 0 ||
		     stats_server_sum(s, SERVER_keeps_old_values) > 0))
			json_object_set_new(servers, s->name, health_of(pool, server));
	}
}

/* {POOL: [moving_hits, moving_misses]} of pools in transition. */
static json_t *health_hits(const struct proxy *p)
{
	json_t *out = json_object();
	for (uint32_t i = 0; i < p->snapshot->topology->pool_count; i++) {
		const struct server_pool *pool = p->snapshot->pools[i];
		if (!pool->spec->transition) continue;
		json_object_set_new(
		    out, pool->spec->name,
		    json_pack("[I, I]", (json_int_t)stats_pool_sum(pool->stats, POOL_moving_hits),
			      (json_int_t)stats_pool_sum(pool->stats, POOL_moving_misses)));
	}
	return out;
}

/* The pools in which this metric has counted anything; left out if there is none. */
static void health_add_pools(const struct proxy *p, json_t *event, const char *name,
			     enum pool_metric metric)
{
	json_t *pools = json_object();
	for (uint32_t i = 0; i < p->snapshot->topology->pool_count; i++) {
		const struct server_pool *pool = p->snapshot->pools[i];
		if (stats_pool_sum(pool->stats, metric) > 0)
			json_object_set_new(pools, pool->spec->name, json_true());
	}
	if (json_object_size(pools) > 0) json_object_set(event, name, pools);
	json_decref(pools);
}

static void health_tell(struct proxy *p, enum control_topic topic)
{
	const bool lists_all = topic == CONTROL_HEALTH;
	uint64_t down = p->shows_notes;
	if (!control_has_subscribers(p->control, topic)) return;
	for (uint32_t w = 0; w < p->worker_count; w++)
		down += metric_get(&p->workers[w]->core.servers.down);
	json_t *pools = json_object();
	for (uint32_t i = 0; i < p->snapshot->topology->pool_count; i++) {
		const struct server_pool *pool = p->snapshot->pools[i];
		json_t *servers = json_object();
		for (uint32_t k = 0; (lists_all || down > 0) && k < pool->spec->server_count; k++)
			if (lists_all || health_is_troubled(pool->servers[k].stats))
				json_object_set_new(servers, pool->spec->servers[k].ring_name,
						    health_of(pool, &pool->servers[k]));
		health_add_new_servers(pool, servers);
		json_object_set_new(pools, pool->spec->name, servers);
	}
	json_t *event =
	    json_pack("{s:s, s:i, s:o, s:o, s:b, s:s?, s:s?}", "event", "health", "threads",
		      (int)p->worker_count, "pools", pools, "hits", health_hits(p), "fenced",
		      proxy_is_fenced(p), "unsaved", p->unsaved[0] ? p->unsaved : NULL, "no_pool",
		      p->no_pool[0] ? p->no_pool : NULL);
	json_t *warning = snapshot_cluster_warning(p->snapshot);
	if (warning) json_object_set_new(event, "server_warning", warning);
	json_t *faults = fault_watch_report(proxy_pools_file(p), p->snapshot);
	if (json_object_size(faults) > 0) json_object_set(event, "faults", faults);
	json_decref(faults);
	json_t *dns = dns_warnings(p);
	if (json_object_size(dns) > 0) json_object_set(event, "dns_warnings", dns);
	json_decref(dns);
	health_add_pools(p, event, "keys_by_chance", POOL_keys_by_chance);
	health_add_pools(p, event, "concatenating_scripts", POOL_concatenating_scripts);
	json_t *slow = slowness_report(p->stats);
	if (json_object_size(slow) > 0) json_object_set(event, "slow_servers", slow);
	json_decref(slow);
	json_t *clusters = cluster_status_all(p);
	if (json_object_size(clusters) > 0) json_object_set(event, "clusters", clusters);
	json_decref(clusters);
	json_t *unreached = down > 0 ? unreached_list(p) : NULL;
	if (unreached) json_object_set_new(event, "unreached", unreached);
	if (p->is_handing_over) json_object_set_new(event, "hands_over", json_true());
	if (pending_deletes_have_folder(p->notes))
		json_object_set_new(event, "saves_notes", json_true());
	if (p->predecessors) json_object_set(event, "took_notes_of", p->predecessors);
	if (!lists_all) json_object_set_new(event, "troubled", json_true());
	control_broadcast(p->control, topic, event);
	json_decref(event);
}

void proxy_control_health(struct proxy *p)
{
	p->health_told_us = clock_now_us();
	if (!p->snapshot) return;
	missed_changes_to_stats(p);
	health_tell(p, CONTROL_HEALTH);
	health_tell(p, CONTROL_TROUBLE);
	if (control_has_subscribers(p->control, CONTROL_HEALTH | CONTROL_TROUBLE))
		missed_changes_on_told(p);
}

static enum err control_faults(void *ctx, const json_t *params, json_t **result_out,
			       struct err_at *where_out)
{
	(void)params;
	(void)where_out;
	struct arena a = { 0 };
	const struct proxy_report report = own_report(&a, ctx);
	*result_out = JSON_OF(proxy_report, &report);
	arena_fini(&a);
	return ERR_NONE;
}

static enum err control_history(void *ctx, const json_t *params, json_t **result_out,
				struct err_at *where_out)
{
	(void)params;
	(void)where_out;
	*result_out = history_json(((const struct proxy *)ctx)->stats);
	return ERR_NONE;
}

/* --- slow requests, hot keys --------------------------------------------------------------- */

static enum err control_slow(void *ctx, const json_t *params, json_t **result_out,
			     struct err_at *where_out)
{
	(void)params;
	(void)where_out;
	*result_out = json_pack("{s:o}", "slow", slow_json(((struct proxy *)ctx)->snapshot));
	return ERR_NONE;
}

static enum err control_hot(void *ctx, const json_t *params, json_t **result_out,
			    struct err_at *where_out)
{
	(void)params;
	(void)where_out;
	*result_out = json_pack("{s:o}", "hot", hot_json(ctx));
	return ERR_NONE;
}

static enum err control_usage(void *ctx, const json_t *params, json_t **result_out,
			      struct err_at *where_out)
{
	(void)params;
	(void)where_out;
	*result_out = usage_json(ctx);
	return ERR_NONE;
}

/* --- the rest ------------------------------------------------------------------------------ */

static enum err control_stats_show(void *ctx, const json_t *params, json_t **result_out,
				   struct err_at *where_out)
{
	(void)params;
	(void)where_out;
	struct proxy *p = ctx;
	struct scratch text = { 0 };
	struct stats_process process;
	proxy_status(p, &process);
	stats_render_json(p->stats, &process, &text);
	*result_out = json_loadb(text.p, text.n, 0, NULL);
	scratch_fini(&text);
	return *result_out ? ERR_NONE : ERR_NOMEM;
}

enum { TRACE_REQUESTS = 10, TRACE_REQUESTS_MAX = 10000, TRACE_S = 60, TRACE_S_MAX = 3600 };

/* A number of 1 to `most` from `params`; `usual` when there is none. 0: it is wrong. */
static uint32_t control_number(const json_t *params, const char *name, uint32_t usual,
			       uint32_t most)
{
	const json_t *value = json_object_get(params, name);
	json_int_t n = value ? json_integer_value(value) : usual;
	return n > 0 && n <= most ? (uint32_t)n : 0;
}

/* The next requests of one client, or for one key, write to the log what happens to them. It
 * replaces an earlier wish. */
static enum err control_client_trace(void *ctx, const json_t *params, json_t **result_out,
				     struct err_at *where_out)
{
	struct proxy *p = ctx;
	const json_t *key = json_object_get(params, "key");
	const char *client = json_string_value(json_object_get(params, "client"));
	uint32_t requests = control_number(params, "requests", TRACE_REQUESTS, TRACE_REQUESTS_MAX);
	uint32_t seconds = control_number(params, "seconds", TRACE_S, TRACE_S_MAX);
	if (!client && !json_is_string(key))
		return control_refuse(where_out, "$", "a client's address or a key is needed");
	if (!requests) return control_refuse(where_out, "$.requests", "a number from 1 to 10000");
	if (!seconds) return control_refuse(where_out, "$.seconds", "a number from 1 to 3600");
	struct trace *t = xcalloc(1, sizeof(*t));
	*t = (struct trace){ .until_us = clock_now_us() + seconds * 1000000ull,
			     .left = requests,
			     .refs = p->worker_count };
	snprintf(t->client, sizeof(t->client), "%s", client ? client : "");
	if (json_is_string(key)) {
		t->key = strdup(json_string_value(key));
		t->key_bytes = json_string_length(key);
		if (!t->key) abort();
	}
	for (uint32_t i = 0; i < p->worker_count; i++)
		mailbox_post(&p->workers[i]->mail, &(struct mail){ .kind = WORKER_TRACE, .p = t });
	*result_out = json_pack("{s:i, s:i}", "requests", (int)requests, "seconds", (int)seconds);
	return ERR_NONE;
}

static enum err control_log_set(void *ctx, const json_t *params, json_t **result_out,
				struct err_at *where_out)
{
	(void)ctx;
	const json_t *level = json_object_get(params, "level");
	json_int_t n = json_integer_value(level);
	if (!json_is_integer(level) || n < 0 || n > LOG_LEVEL_MAX)
		return control_refuse(where_out, "$.level", "a number from 0 to 11 is needed");
	log_level_set((int)n);
	*result_out = json_pack("{s:I}", "level", n);
	return ERR_NONE;
}

static enum err control_drain(void *ctx, const json_t *params, json_t **result_out,
			      struct err_at *where_out)
{
	(void)params;
	(void)result_out;
	(void)where_out;
	proxy_drain(ctx);
	return ERR_NONE;
}

static enum err control_shutdown(void *ctx, const json_t *params, json_t **result_out,
				 struct err_at *where_out)
{
	(void)params;
	(void)result_out;
	(void)where_out;
	((struct proxy *)ctx)->stopped = true;
	return ERR_NONE;
}

static enum err control_takeover(void *ctx, const json_t *params, json_t **result_out,
				 struct err_at *where_out)
{
	(void)params;
	(void)result_out;
	return takeover_begin(ctx, where_out);
}

const struct control_ops control_methods = {
	.hello = control_hello,
	.topology_apply = control_apply,
	.topology_change = control_change,
	.topology_show = control_topology_show,
	.lease_renew = control_lease_renew,
	.agent_state = control_agent_state,
	.server_verdict = control_server_verdict,
	.pool_show = control_pool_show,
	.server_show = control_server_show,
	.route_trace = control_route_trace,
	.client_trace = control_client_trace,
	.stats_show = control_stats_show,
	.slow = control_slow,
	.hot = control_hot,
	.usage = control_usage,
	.faults = control_faults,
	.history = control_history,
	.log_set = control_log_set,
	.drain = control_drain,
	.shutdown = control_shutdown,
	.takeover = control_takeover,
};
