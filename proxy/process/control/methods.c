#include "proxy/process/proxy.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/model/pool/pool_text.h"
#include "proxy/core/trace.h"
#include "proxy/process/control/socket.h"

enum { ADOPT_WAIT_MS = 2000, ADOPT_POLL_US = 50, LEASE_MAX_MS = 86400000 };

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
	for (uint32_t i = 0; p->undrained && i < p->snapshot->pool_count; i++) {
		const struct server_pool *pool = &p->snapshot->pools[i];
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
	json_object_set_new(*result_out, "takes_labelled", json_true());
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
			log_warn("the saved topology is of another cluster: it is replaced");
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
static enum err control_take(struct proxy *p, struct topology *t, bool stale,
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
		proxy_save(p);
		p->confirmed |= !stale;
	} else {
		p->pushed = was_pushed;
		p->stale = was_stale;
	}
	return e;
}

/* "stale": true says that the agent itself has not been able to confirm it for too long.
 * "labelled": see labelled.h. */
static enum err control_apply(void *ctx, const json_t *params, json_t **result_out,
			      struct err_at *where_out)
{
	struct proxy *p = ctx;
	struct topology *t;
	bool again, leased = json_object_get(params, "lease_ms") != NULL;
	bool stale = json_is_true(json_object_get(params, "stale"));
	uint32_t lease_ms = 0;
	if (leased && !control_lease_ms(params, &lease_ms, where_out)) return ERR_INVALID;
	const json_t *labelled = json_object_get(params, "labelled");
	if (!labelled_is_valid(labelled))
		return control_refuse(where_out, "$.labelled", "a list of names of pools");
	json_t *doc = json_copy((json_t *)(uintptr_t)params);
	json_object_del(doc, "stale");
	json_object_del(doc, "labelled");
	enum err e = topology_from_json(doc, &t, where_out);
	json_decref(doc);
	if (e != ERR_NONE) return e;
	e = control_check_order(p, t, stale, &again, where_out);
	const bool other_labelled =
	    e == ERR_NONE && labelled_set(&p->labelled, t->lineage, labelled);
	if (e != ERR_NONE || again) {
		topology_free(&t);
		/* An older agent or an older proxy had this version without the names. */
		if (other_labelled) proxy_save(p);
		if (other_labelled) e = proxy_publish(p, where_out);
	} else {
		if (leased && !proxy_lease_has_lapsed(p)) proxy_lease(p, lease_ms);
		e = control_take(p, t, stale, where_out);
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
	log_notice("topology %lld %s", (long long)p->topology->version,
		   again ? "was in force already" : "applied");
	return ERR_NONE;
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
	enum err e = ms > 0 ? proxy_confirm(p, where_out) : ERR_NONE;
	if (e == ERR_NONE) *result_out = topology_state(p);
	return e;
}

static enum err control_topology_show(void *ctx, const json_t *params, json_t **result_out,
				      struct err_at *where_out)
{
	(void)params;
	(void)where_out;
	struct proxy *p = ctx;
	/* As it is routed by: with the ejections of this proxy. */
	*result_out = topology_to_json(p->snapshot->topology);
	return *result_out ? ERR_NONE : ERR_NOMEM;
}

/* --- pools and servers --------------------------------------------------------------------- */

static const struct server_pool *control_pool(const struct proxy *p, const json_t *params,
					      struct err_at *where_out)
{
	const char *name = json_string_value(json_object_get(params, "pool"));
	for (uint32_t i = 0; name && i < p->snapshot->topology->pool_count; i++)
		if (strcmp(p->snapshot->topology->pools[i].name, name) == 0)
			return &p->snapshot->pools[i];
	control_refuse(where_out, "$.pool", name ? "no such pool" : "a pool's name is needed");
	return NULL;
}

static json_t *control_describe_server(const struct server_pool *pool, uint32_t i)
{
	const struct pool_server *s = &pool->servers[i];
	json_t *d = json_object();
	char address[NET_NAME_MAX] = "unresolved";
	if (s->addr.len) net_addr_name(&s->addr, address);
	json_object_set_new(d, "server", json_string(s->spec->ring_name));
	json_object_set_new(d, "address", json_string(address));
	json_object_set_new(d, "weight", json_integer(s->spec->weight));
	json_object_set_new(d, "ejected", json_boolean(s->spec->ejected));
	json_object_set_new(
	    d, "tko_workers",
	    json_integer((json_int_t)stats_server_sum(s->stats, SERVER_tko_workers)));
	json_object_set_new(
	    d, "connections",
	    json_integer((json_int_t)stats_server_sum(s->stats, SERVER_server_connections)));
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
		json_array_append_new(servers, control_describe_server(pool, i));
	json_object_set_new(*result_out, "members", servers);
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
		*result_out = control_describe_server(pool, i);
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

static json_t *health_of(const struct stats_server *s)
{
	json_t *d = json_object();
	for (size_t k = 0; k < sizeof(health_figures) / sizeof(health_figures[0]); k++)
		json_object_set_new(
		    d, health_figures[k].name,
		    json_integer((json_int_t)stats_server_sum(s, health_figures[k].metric)));
	return d;
}

/* {POOL: [moving_hits, moving_misses]} of pools in transition. */
static json_t *health_hits(const struct proxy *p)
{
	json_t *out = json_object();
	for (uint32_t i = 0; i < p->snapshot->topology->pool_count; i++) {
		const struct server_pool *pool = &p->snapshot->pools[i];
		if (!pool->spec->transition) continue;
		json_object_set_new(
		    out, pool->spec->name,
		    json_pack("[I, I]", (json_int_t)stats_pool_sum(pool->stats, POOL_moving_hits),
			      (json_int_t)stats_pool_sum(pool->stats, POOL_moving_misses)));
	}
	return out;
}

void proxy_control_health(struct proxy *p)
{
	p->health_told_us = clock_now_us();
	if (!p->snapshot || !control_has_subscribers(p->control, CONTROL_HEALTH)) return;
	json_t *pools = json_object();
	for (uint32_t i = 0; i < p->snapshot->topology->pool_count; i++) {
		const struct server_pool *pool = &p->snapshot->pools[i];
		json_t *servers = json_object();
		for (uint32_t k = 0; k < pool->spec->server_count; k++)
			json_object_set_new(servers, pool->spec->servers[k].ring_name,
					    health_of(pool->servers[k].stats));
		json_object_set_new(pools, pool->spec->name, servers);
	}
	json_t *event =
	    json_pack("{s:s, s:i, s:o, s:o, s:b, s:s?, s:s?}", "event", "health", "threads",
		      (int)p->worker_count, "pools", pools, "hits", health_hits(p), "fenced",
		      proxy_is_fenced(p), "unsaved", p->unsaved[0] ? p->unsaved : NULL, "no_pool",
		      p->no_pool[0] ? p->no_pool : NULL);
	control_broadcast(p->control, CONTROL_HEALTH, event);
	json_decref(event);
}

/* --- slow requests, hot keys --------------------------------------------------------------- */

/* Printable, as keys may have any bytes. */
static json_t *noted_key_json(const struct noted_key *key)
{
	struct scratch raw = { 0 }, text = { 0 };
	noted_key_put(key, &raw);
	scratch_put_printable(&text, scratch_slice(&raw), raw.n * 4);
	json_t *out = json_stringn(text.p ? text.p : "", text.n);
	scratch_fini(&raw);
	scratch_fini(&text);
	return out;
}

struct pool_slow {
	const char *pool;
	struct slow_request request;
};

static int pool_slow_cmp(const void *a, const void *b)
{
	const struct slow_request *x = &((const struct pool_slow *)a)->request;
	const struct slow_request *y = &((const struct pool_slow *)b)->request;
	if (x->at_ms != y->at_ms) return x->at_ms < y->at_ms ? 1 : -1;
	return (x->id < y->id) - (x->id > y->id);
}

static json_t *pool_slow_json(const struct pool_slow *s)
{
	const struct slow_request *r = &s->request;
	char client[NET_NAME_MAX], server[sizeof(r->server)];
	net_addr_name(&r->client, client);
	memcpy(server, r->server, sizeof(server));
	text_make_valid(server);
	return json_pack("{s:I, s:s, s:s, s:o, s:i, s:s, s:I, s:I, s:s, s:s?}", "at_ms",
			 (json_int_t)r->at_ms, "pool", s->pool, "command", r->info->name, "key",
			 noted_key_json(&r->key), "keys", (int)r->key_count, "server", server,
			 "took_us", (json_int_t)r->took_us, "server_us", (json_int_t)r->server_us,
			 "client", client, "error", r->err ? err_text(r->err) : NULL);
}

/* The newest first, of all pools together as many as one pool keeps. */
static json_t *slow_json(const struct snapshot *s)
{
	uint32_t pools = s ? s->topology->pool_count : 0, count = 0;
	struct pool_slow *all = NULL;
	struct slow_request *list = xcalloc(NOTABLE_SLOW, sizeof(*list));
	for (uint32_t p = 0; p < pools; p++) {
		uint32_t n = notable_slow(s->pools[p].stats->notable, list);
		all = xreallocarray(all, count + n + 1, sizeof(*all));
		for (uint32_t i = 0; i < n; i++)
			all[count++] = (struct pool_slow){ s->pools[p].spec->name, list[i] };
	}
	if (count > 0) qsort(all, count, sizeof(*all), pool_slow_cmp);
	json_t *out = json_array();
	for (uint32_t i = 0; i < count && i < NOTABLE_SLOW; i++)
		json_array_append_new(out, pool_slow_json(&all[i]));
	free(list);
	free(all);
	return out;
}

/* Pool by pool, the hottest key first. */
static json_t *hot_json(const struct snapshot *s)
{
	struct hot_share list[NOTABLE_HOT];
	json_t *out = json_array();
	for (uint32_t p = 0; s && p < s->topology->pool_count; p++) {
		uint32_t n = notable_hot(s->pools[p].stats->notable, clock_now_us(), list);
		for (uint32_t i = 0; i < n; i++)
			json_array_append_new(out, json_pack("{s:s, s:o, s:f}", "pool",
							     s->pools[p].spec->name, "key",
							     noted_key_json(&list[i].key),
							     "percent", list[i].percent));
	}
	return out;
}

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
	*result_out = json_pack("{s:o}", "hot", hot_json(((struct proxy *)ctx)->snapshot));
	return ERR_NONE;
}

/* --- the web page -------------------------------------------------------------------------- */

/* {"from": "proxy", "name", "version", "at_ms", "serial", "words", "status": {"pools"}, "servers"}:
 * the shape that the agent's page has, with what a proxy knows. */

/* The pool of this name in a list; NULL: it is not there. */
static const json_t *describe_find(const json_t *pools, const char *name)
{
	size_t i;
	const json_t *pool;
	json_array_foreach (pools, i, pool) {
		const char *is = json_string_value(json_object_get(pool, "pool"));
		if (is && strcmp(is, name) == 0) return pool;
	}
	return NULL;
}

static const char *describe_state(const struct pool_server *s)
{
	if (s->spec->ejected) return "out";
	return stats_server_sum(s->stats, SERVER_tko_workers) > 0 ? "failing" : "up";
}

static json_t *describe_server(const struct pool_server *s, json_t *share, json_t *traffic)
{
	return json_pack("{s:s, s:o, s:i, s:s, s:n, s:n, s:o, s:n, s:o}", "server",
			 s->spec->ring_name, "address", address_json(s->spec), "weight",
			 (int)s->spec->weight, "state", describe_state(s), "since", "why",
			 "share_percent", share, "next_share_percent", "traffic",
			 traffic ? json_incref(traffic) : json_null());
}

/* `same`: the pool in the answer before, by the same snapshot; its shares still hold. NULL: compute
 * them. */
static json_t *describe_servers(const struct server_pool *pool, const json_t *traffic,
				const json_t *same)
{
	const json_t *measured = json_object_get(traffic, pool->spec->name);
	const json_t *before = json_object_get(same, "servers");
	json_t *hits = json_object_get(measured, "hit_percent"), *list = json_array();
	bool random = pool->spec->distribution == RING_RANDOM;
	double *shares = same || random ? NULL : ring_shares(pool->ring, pool->spec->server_count);
	for (uint32_t i = 0; i < pool->spec->server_count; i++) {
		const struct pool_server *s = &pool->servers[i];
		json_t *known = json_object_get(json_array_get(before, i), "share_percent");
		json_t *share = shares ? json_real(shares[i]) : known ? json_incref(known) : NULL;
		json_array_append_new(
		    list, describe_server(s, share ? share : json_null(),
					  json_object_get(json_object_get(measured, "servers"),
							  s->spec->ring_name)));
	}
	free(shares);
	return json_pack("{s:s, s:o, s:o}", "pool", pool->spec->name, "hit_percent",
			 hits ? json_incref(hits) : json_null(), "servers", list);
}

/* {"pool", "word", "color", "lines", "moved_percent"} */
static json_t *describe_story(const struct server_pool *pool)
{
	const struct pool_spec *spec = pool->spec;
	json_t *lines = json_array();
	const char *word = "OK", *color = "green";
	for (uint32_t i = 0; i < spec->server_count; i++) {
		const struct pool_server *s = &pool->servers[i];
		const char *state = describe_state(s);
		if (strcmp(state, "up") == 0) continue;
		word = "DEGRADED";
		color = "red";
		json_array_append_new(
		    lines, json_sprintf("%s %s", s->spec->ring_name,
					strcmp(state, "out") == 0
					    ? "is out of the ring, back when it answers again"
					    : "does not answer: requests for its keys fail until "
					      "it does. Look after that server"));
	}
	if (spec->transition) {
		if (json_array_size(lines) == 0) {
			word = "MOVING";
			color = "yellow";
		}
		json_array_append_new(lines, json_string("keys are moving; the agent's page and "
							 "twinringctl status say how far"));
	}
	if (json_array_size(lines) == 0)
		json_array_append_new(lines, json_sprintf("%u server%s", spec->server_count,
							  spec->server_count == 1 ? "" : "s"));
	return json_pack("{s:s, s:s, s:s, s:o, s:n}", "pool", spec->name, "word", word, "color",
			 color, "lines", lines, "moved_percent");
}

/* What is wrong with the process itself. */
static json_t *describe_troubles(const struct proxy *p)
{
	json_t *out = json_array();
	if (p->process.draining)
		json_array_append_new(out, json_string("this proxy is shutting down"));
	if (proxy_is_fenced(p))
		json_array_append_new(out, json_string("the topology may be out of date, and not "
						       "all is served: look after the agent"));
	if (!p->process.config_ok)
		json_array_append_new(out, json_string("the configuration was refused, and the one "
						       "before stays in force: see the log"));
	if (p->no_pool[0]) json_array_append_new(out, json_string(p->no_pool));
	if (p->unsaved[0])
		json_array_append_new(out, json_sprintf("the topology is not kept for the next "
							"start: %s",
							p->unsaved));
	return out;
}

/* As report_words() of the agent. */
static json_t *describe_words(const struct proxy *p, json_t *stories)
{
	json_t *troubles = describe_troubles(p), *text = NULL;
	const char *color = json_array_size(troubles) > 0 ? "yellow" : "green";
	const char *word = json_array_size(troubles) > 0 ? "ATTENTION" : "OK";
	size_t i, count = json_array_size(stories);
	const json_t *story;
	json_t *sum = json_sprintf("%zu pool%s", count, count == 1 ? "" : "s");
	json_array_foreach (stories, i, story) {
		const char *is = json_string_value(json_object_get(story, "color"));
		if (strcmp(is, "green") == 0 || strcmp(color, "red") == 0) continue;
		if (strcmp(is, "red") != 0 && text) continue;
		color = is;
		word = json_string_value(json_object_get(story, "word"));
		json_decref(text);
		text = json_sprintf(
		    "%s: %s", json_string_value(json_object_get(story, "pool")),
		    json_string_value(json_array_get(json_object_get(story, "lines"), 0)));
	}
	if (!text && json_array_size(troubles) > 0) text = json_copy(json_array_get(troubles, 0));
	if (!text) text = json_sprintf("%s, all servers answer", json_string_value(sum));
	return json_pack("{s:s, s:s, s:o, s:o, s:o, s:o}", "word", word, "color", color, "text",
			 text, "pools", stories, "hosts", troubles, "sum", sum);
}

/* Slow requests or hot keys for the page, which has no password. Takes `list`. */
static json_t *describe_keys(const struct proxy *p, json_t *list)
{
	size_t i;
	json_t *item;
	if (p->config->proxy.page_keys) return list;
	json_array_foreach (list, i, item)
		json_object_set_new(item, "key", json_string("(hidden)"));
	return list;
}

json_t *proxy_describe(void *ctx, const json_t *traffic, const json_t *last)
{
	const struct proxy *p = ctx;
	const struct snapshot *s = p->snapshot;
	json_t *stories = json_array(), *servers = json_array(), *pools = json_array();
	/* There is none while the proxy starts. */
	json_int_t serial = s ? (json_int_t)s->serial : 0;
	bool same = json_integer_value(json_object_get(last, "serial")) == serial;
	const json_t *before = same ? json_object_get(last, "servers") : NULL;
	for (uint32_t i = 0; s && i < s->topology->pool_count; i++) {
		const struct server_pool *pool = &s->pools[i];
		const char *name = pool->spec->name;
		json_array_append_new(stories, describe_story(pool));
		json_array_append_new(servers,
				      describe_servers(pool, traffic, describe_find(before, name)));
		json_array_append_new(pools, json_pack("{s:s, s:i}", "pool", name, "servers",
						       (int)pool->spec->server_count));
	}
	return json_pack("{s:s, s:s, s:s, s:I, s:I, s:o, s:{s:o}, s:o, s:o, s:o}", "from", "proxy",
			 "name", p->client_name, "version", TWINRING_VERSION, "at_ms",
			 (json_int_t)(clock_wall_us() / 1000), "serial", serial, "words",
			 describe_words(p, stories), "status", "pools", pools, "servers", servers,
			 "slow", describe_keys(p, slow_json(s)), "hot",
			 describe_keys(p, hot_json(s)));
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

static const struct control_ops ops = {
	.hello = control_hello,
	.topology_apply = control_apply,
	.topology_show = control_topology_show,
	.lease_renew = control_lease_renew,
	.pool_show = control_pool_show,
	.server_show = control_server_show,
	.route_trace = control_route_trace,
	.client_trace = control_client_trace,
	.stats_show = control_stats_show,
	.slow = control_slow,
	.hot = control_hot,
	.log_set = control_log_set,
	.drain = control_drain,
	.shutdown = control_shutdown,
	.takeover = control_takeover,
};

enum err proxy_control_start(struct proxy *p, const char *path, struct err_at *where_out)
{
	const char *group = p->config->proxy.control_group;
	return control_new(&p->loop, path, group, &ops, p, &p->control, where_out);
}

void proxy_control_restore_files(struct proxy *p)
{
	if (p->left) return;
	if (control_restore_files(p->control) && p->pushed) proxy_save(p);
}

void proxy_control_leave(struct proxy *p)
{
	p->left = true;
	control_leave(p->control);
}

void proxy_control_stay(struct proxy *p)
{
	p->left = false;
	proxy_control_restore_files(p);
}

void proxy_control_stop(struct proxy *p)
{
	control_free(&p->control);
}

/* --- auto_eject_hosts: servers that fail leave their ring for a while ---------------------- */

static struct local_ejection *ejections_find(const struct ejections *e, const char *pool,
					     const char *server)
{
	struct local_ejection *x;
	LIST_FOREACH (x, &e->list, list) {
		if (strcmp(x->pool, pool) == 0 && strcmp(x->server, server) == 0) return x;
	}
	return NULL;
}

static void ejection_free(struct local_ejection *x)
{
	LIST_REMOVE(x, list);
	free(x->pool);
	free(x->server);
	free(x->failing);
	free(x);
}

bool ejections_report(struct ejections *e, const struct pool_spec *pool, const char *server,
		      uint32_t worker, bool failing, uint64_t now_us)
{
	struct local_ejection *x = ejections_find(e, pool->name, server);
	if (x) {
		x->failing[worker] = failing;
		return false;
	}
	if (!failing || !pool->auto_eject_hosts) return false;
	x = calloc(1, sizeof(*x));
	if (!x || !(x->pool = strdup(pool->name)) || !(x->server = strdup(server)) ||
	    !(x->failing = calloc(e->worker_count, 1)))
		abort();
	x->failing[worker] = true;
	x->since_us = now_us;
	x->until_us = now_us + pool->server_retry_timeout_ms * 1000ull;
	LIST_INSERT_HEAD(&e->list, x, list);
	log_warn("pool %s: server %s leaves the ring for at least %u ms", pool->name, server,
		 pool->server_retry_timeout_ms);
	return true;
}

static bool ejection_may_end(const struct local_ejection *x, uint32_t worker_count, uint64_t now_us)
{
	for (uint32_t i = 0; i < worker_count; i++)
		if (x->failing[i]) return false;
	return now_us >= x->until_us;
}

bool ejections_expire(struct ejections *e, uint64_t now_us)
{
	bool any = false;
	struct local_ejection *x, *next;
	LIST_FOREACH_SAFE (x, &e->list, list, next) {
		if (!ejection_may_end(x, e->worker_count, now_us)) continue;
		log_notice("pool %s: server %s is back in the ring", x->pool, x->server);
		ejection_free(x);
		any = true;
	}
	return any;
}

void ejections_mark(const struct ejections *e, struct topology *t)
{
	for (uint32_t p = 0; p < t->pool_count; p++) {
		struct pool_spec *pool = &t->pools[p];
		for (uint32_t i = 0; pool->auto_eject_hosts && i < pool->server_count; i++) {
			struct server_spec *s = &pool->servers[i];
			if (!ejections_find(e, pool->name, s->ring_name)) continue;
			s->ejected = true;
			s->held = false; /* its keys have moved: nothing is left to wait for */
		}
	}
}

void ejections_fini(struct ejections *e)
{
	struct local_ejection *x, *next;
	LIST_FOREACH_SAFE (x, &e->list, list, next) {
		ejection_free(x);
	}
}
