/* cmd_trace.c - twinringctl trace and ring: which server has a key. */
#include <stdio.h>
#include <stdlib.h>

#include "agent/ctl/args.h"
#include "agent/ctl/commands/commands.h"
#include "agent/ctl/routes_node.h"
#include "agent/ctl/spec/spec_change.h"
#include "agent/store/store_client.h"
#include "agent/view/local_proxies.h"
#include "agent/view/out.h"
#include "agent/view/replica_status.h"
#include "agent/view/view.h"
#include "common/base/memory.h"
#include "common/model/pool/label.h"
#include "common/model/pool/pool_text.h"
#include "common/model/pool/ring_body.h"
#include "common/model/status/cluster_report.h"
#include "common/ring/slot.h"

/* --- one ring ------------------------------------------------------------------------------ */

static void trace_set_server(json_t *out, const char *key, const struct pool_spec *p, uint32_t i)
{
	json_object_set_new(out, key,
			    i != RING_NONE ? json_string(p->servers[i].ring_name) : json_null());
}

/* By a ring without verdicts. */
static json_t *trace_plain(const struct pool_spec *p, struct slice key)
{
	struct ring *ring;
	json_t *out =
	    json_pack("{s:s, s:s, s:n, s:s}", "distribution", ring_kind_name(p->distribution),
		      "hash", hash_kind_name(p->hash), "server", "rule", "ring");
	if (p->distribution == RING_RANDOM)
		json_object_set_new(out, "rule", json_string("random: any server"));
	else if (pool_is_cluster(p)) {
		json_object_set_new(out, "slot", json_integer(slot_of_key(key)));
		json_object_set_new(out, "rule",
				    json_sprintf("slot %u of the Redis Cluster", slot_of_key(key)));
	} else if (pool_ring_build(p, &ring) == ERR_NONE) {
		uint32_t i = ring_lookup(ring, key, NULL);
		trace_set_server(out, "server", p, i);
		if (i != RING_NONE)
			json_object_set_new(out, "address", address_json(&p->servers[i]));
		ring_free(&ring);
	}
	return out;
}

static json_t *trace_now(const struct pool_view *v, struct slice key, const struct pool_views *all,
			 unsigned depth);

/* The key's server is ejected and keeps its keys: where do requests go? */
static void trace_failover(const struct pool_spec *p, struct slice key,
			   const struct pool_views *all, unsigned depth, json_t *out)
{
	json_object_set_new(out, "server", json_null());
	json_object_del(out, "address");
	if (p->failover != FAILOVER_POOL) {
		json_object_set_new(out, "rule", json_string("ejected, failover: error"));
		return;
	}
	json_object_set_new(out, "rule",
			    json_sprintf("ejected, failover: pool:%s", p->failover_pool));
	for (uint32_t i = 0; i < all->count && depth > 0; i++) {
		if (strcmp(all->items[i].name, p->failover_pool) != 0) continue;
		json_t *there = trace_now(&all->items[i], key, all, depth - 1);
		json_object_set(out, "server", json_object_get(there, "server"));
		json_object_set(out, "address", json_object_get(there, "address"));
		json_object_set_new(out, "by", there);
	}
}

/* By the ring in force with its verdicts; null when there is none. */
static json_t *trace_now(const struct pool_view *v, struct slice key, const struct pool_views *all,
			 unsigned depth)
{
	const struct pool_spec *p = view_pool(v);
	struct ring *ring = NULL;
	if (p == NULL) return json_null();
	json_t *out = trace_plain(p, key);
	json_object_set_new(out, "pool", json_string(v->name));
	json_object_set_new(out, "epoch", json_integer((json_int_t)v->state.epoch));
	json_object_set_new(out, "ring", json_string(v->state.ring));
	json_object_set(out, "home", json_object_get(out, "server"));
	if (p->distribution == RING_RANDOM || pool_is_cluster(p) ||
	    view_ring(v, VIEW_EJECTED, &ring) != ERR_NONE)
		return out;
	uint32_t i = ring_lookup(ring, key, NULL);
	ring_free(&ring);
	const char *home = out_string(out, "home");
	if (i == RING_NONE) {
		json_object_set_new(out, "rule", json_string("every server is ejected"));
		trace_set_server(out, "server", p, i);
		json_object_del(out, "address");
	} else if (pool_state_ejection(&v->state, p->servers[i].ring_name) != NULL) {
		trace_failover(p, key, all, depth, out);
	} else if (strcmp(home, p->servers[i].ring_name) != 0) {
		bool out_of_ring = pool_state_ejection(&v->state, home) != NULL;
		json_object_set_new(out, "rule",
				    json_string(out_of_ring ? "ejected, failover: ring"
							    : "ring, moved by an ejection"));
		trace_set_server(out, "server", p, i);
		json_object_set_new(out, "address", address_json(&p->servers[i]));
	}
	return out;
}

/* By the ring of the spec, when that is another one. */
static json_t *trace_wanted(const struct pool_view *v, struct slice key)
{
	const struct pool_spec *now = view_pool(v);
	if (v->spec == NULL || v->spec->pool->server_count == 0) return json_null();
	json_t *wanted = pool_spec_to_json(v->spec->pool);
	json_t *current = now != NULL ? pool_spec_to_json(now) : NULL;
	bool same = current != NULL && json_equal(wanted, current);
	json_decref(wanted);
	json_decref(current);
	return same ? json_null() : trace_plain(v->spec->pool, key);
}

/* --- proxies ------------------------------------------------------------------------------- */

static json_t *trace_proxy(struct ctl *c, const char *name, const char *pool, const char *key)
{
	char path[512];
	struct err_at why;
	snprintf(path, sizeof(path), "%s/%s", c->run_dir, name);
	json_t *got =
	    proxy_call(path, "route.trace", json_pack("{s:s, s:s}", "pool", pool, "key", key),
		       c->timeout_ms, &why);
	json_t *out = json_pack("{s:s#, s:n, s:n}", "proxy", name, (int)(strlen(name) - 5),
				"server", "error");
	if (got == NULL) json_object_set_new(out, "error", json_string(why.why));
	else {
		json_object_set(out, "server", json_object_get(got, "server"));
		json_object_set(out, "route", json_object_get(got, "route"));
	}
	json_decref(got);
	return out;
}

/* Ask the proxies of this host to log what happens to the next `requests` for the key. */
static enum ctl_exit trace_log(struct ctl *c, const char *key, uint32_t requests)
{
	struct client_names names;
	enum ctl_exit e = CTL_OK;
	proxy_sockets(c->run_dir, &names);
	for (uint32_t i = 0; i < names.count; i++) {
		char path[512];
		struct err_at why;
		snprintf(path, sizeof(path), "%s/%s", c->run_dir, names.names[i]);
		json_t *got =
		    proxy_call(path, "client.trace",
			       json_pack("{s:s, s:i}", "key", key, "requests", (int)requests),
			       c->timeout_ms, &why);
		if (got == NULL) {
			ctl_say("%s: %s", path, why.why);
			e = CTL_FAILED;
		}
		json_decref(got);
	}
	client_names_fini(&names);
	return e;
}

static json_t *trace_proxies(struct ctl *c, const char *pool, const char *key)
{
	struct client_names names;
	json_t *out = json_array();
	proxy_sockets(c->run_dir, &names);
	for (uint32_t i = 0; i < names.count; i++)
		json_array_append_new(out, trace_proxy(c, names.names[i], pool, key));
	client_names_fini(&names);
	return out;
}

/* --- through a route ----------------------------------------------------------------------- */

/* Only a proxy knows the way: some routes choose by the host, or by the time. */

/* What is special about a server at the end of a way. */
static void trace_put_state(const json_t *leaf, const struct pool_views *all, struct scratch *why)
{
	const char *entered = out_string(leaf, "entered");
	if (json_is_true(json_object_get(leaf, "ejected"))) scratch_printf(why, " (ejected now)");
	else if (json_is_true(json_object_get(leaf, "down"))) scratch_printf(why, " (down now)");
	for (const struct pool_view *v = all->items; v < all->items + all->count; v++) {
		if (strcmp(v->name, entered) != 0) continue;
		json_t *now = trace_now(v, slice_of(out_string(leaf, "key")), all, all->count);
		const char *home = out_string(now, "home");
		if (pool_state_ejection(&v->state, home) != NULL &&
		    !json_is_true(json_object_get(leaf, "ejected")))
			scratch_printf(why, " (instead of %s, which is ejected)", home);
		json_decref(now);
	}
}

/* Append a row for each end of the ways below `step`. `above`: the reasons up to here. */
static void trace_flatten(const json_t *step, const char *above, const struct pool_views *all,
			  json_t *rows)
{
	const json_t *children = json_object_get(step, "children");
	const char *own = out_string(step, "why"), *host = out_string(step, "host");
	char *why = xasprintf("%s%s%s", above, *above != '\0' && *own != '\0' ? "; " : "", own);
	for (size_t i = 0; i < json_array_size(children); i++)
		trace_flatten(json_array_get(children, i), why, all, rows);
	if (json_array_size(children) == 0) {
		struct scratch text = { 0 };
		const struct server_spec s = { .endpoint = { (char *)host, (uint16_t)out_integer(
									       step, "port") } };
		scratch_printf(&text, "%s", *why != '\0' ? why : "the only way");
		if (*host != '\0') trace_put_state(step, all, &text);
		else scratch_printf(&text, " (%s names no server)", out_string(step, "type"));
		json_array_append_new(rows, json_pack("{s:O?, s:o?, s:O?, s:O?, s:s%}", "server",
						      json_object_get(step, "server"), "address",
						      *host != '\0' ? address_json(&s) : NULL,
						      "pool", json_object_get(step, "pool"), "key",
						      json_object_get(step, "key"), "why", text.p,
						      text.n));
		scratch_fini(&text);
	}
	free(why);
}

static void trace_print_way(const json_t *proxy)
{
	static const char *const headings[] = { "POOL", "ADDRESS", "KEY", "WHY" };
	static const char *const keys[] = { "pool", "address", "key", "why" };
	struct table t;
	size_t i;
	json_t *row;
	out_line("proxy %s:", out_string(proxy, "proxy"));
	table_begin(&t, headings, 4);
	json_array_foreach (json_object_get(proxy, "servers"), i, row)
		for (int k = 0; k < 4; k++) table_json(&t, json_object_get(row, keys[k]));
	table_print(&t, out_string(proxy, "error"));
}

/* How each proxy of this host would send it. *answered_out: so many know the route. */
static json_t *trace_ways(struct ctl *c, json_t *params, const struct pool_views *all,
			  uint32_t *answered_out)
{
	struct client_names names;
	json_t *out = json_array();
	proxy_sockets(c->run_dir, &names);
	for (uint32_t i = 0; i < names.count; i++) {
		struct err_at why;
		const char *name = names.names[i];
		char *path = xasprintf("%s/%s", c->run_dir, name);
		json_t *rows = json_array();
		json_t *way =
		    proxy_call(path, "route.trace", json_incref(params), c->timeout_ms, &why);
		if (way != NULL) trace_flatten(way, "", all, rows);
		*answered_out += way != NULL;
		json_array_append_new(out, json_pack("{s:s#, s:o, s:s?}", "proxy", name,
						     (int)(strlen(name) - 5), "servers", rows,
						     "error", way != NULL ? NULL : why.why));
		json_decref(way);
		free(path);
	}
	client_names_fini(&names);
	return out;
}

/* The route may also be one of a proxy's own file. */
static enum ctl_exit trace_route(struct ctl *c, const struct args *a, const struct pool_views *all)
{
	struct tree_routes routes;
	const char *name = a->operands[0], *command = args_option(a, "command");
	uint32_t answered = 0;
	json_t *doc = json_pack("{s:s, s:s, s:s}", "route", name, "key", a->operands[1], "command",
				command != NULL ? command : "get");
	if (doc == NULL) {
		ctl_say("the key is not UTF-8");
		return CTL_USAGE;
	}
	json_t *ways = trace_ways(c, doc, all, &answered);
	json_object_set_new(doc, "proxies", ways);
	enum ctl_exit e = routes_read(c, &routes);
	if (e == CTL_OK && answered == 0) {
		const bool exists = json_object_get(routes.all, name) != NULL;
		if (!exists) ctl_say("there is no pool '%s', and no route of this name", name);
		else if (json_array_size(ways) == 0)
			ctl_say("only a proxy can trace a route, and there is none in %s",
				c->run_dir);
		else ctl_say("%s", out_string(json_array_get(ways, 0), "error"));
		e = exists ? CTL_FAILED : CTL_REFUSED;
	}
	if (e == CTL_OK && c->json) out_json(json_incref(doc));
	for (size_t i = 0; e == CTL_OK && !c->json && i < json_array_size(ways); i++)
		trace_print_way(json_array_get(ways, i));
	json_decref(routes.all);
	json_decref(doc);
	return e;
}

/* --- the command --------------------------------------------------------------------------- */

static void trace_row(struct table *t, const char *who, const json_t *trace)
{
	const char *by = out_string(json_object_get(trace, "by"), "rule");
	table_text(t, who);
	table_text(t, out_string(trace, "server"));
	table_text(t, out_string(trace, "address"));
	table_printf(t, "%s%s%s", out_string(trace, "rule"), *by != '\0' ? "; there: " : "", by);
}

static void trace_print(const struct pool_view *v, const json_t *doc)
{
	static const char *const headings[] = { "BY", "SERVER", "ADDRESS", "RULE" };
	const json_t *now = json_object_get(doc, "current"), *spec = json_object_get(doc, "spec");
	struct table t;
	size_t i;
	json_t *p;
	table_begin(&t, headings, 4);
	if (json_is_object(now)) trace_row(&t, "current ring", now);
	if (json_is_object(spec)) trace_row(&t, "the spec's ring", spec);
	json_array_foreach (json_object_get(doc, "proxies"), i, p) {
		const char *to = out_string(json_object_get(p, "route"), "failover");
		const char *error = out_string(p, "error");
		table_printf(&t, "proxy %s", out_string(p, "proxy"));
		table_text(&t, out_string(p, "server"));
		table_text(&t, NULL);
		table_printf(&t, "%s%s",
			     *error != '\0' ? error
			     : *to != '\0'  ? "pool:"
					    : "route",
			     *error != '\0' ? "" : to);
	}
	if (json_is_object(now) && strcmp(out_string(now, "home"), out_string(now, "server")) != 0)
		out_line("home: %s", out_string(now, "home"));
	table_print(&t, "no server has it");
	if (!json_is_object(now))
		out_note("note: nothing is in force (%s: %s)", v->problem.where, v->problem.why);
}

/* The ring knows only a server's `host`, which need not be its primary. */
static void trace_show_primary(struct ctl *c, const struct pool_view *v, const json_t *doc)
{
	static const char *const rings[] = { "current", "spec" };
	struct arena a = { 0 };
	const struct shard_statuses shards = replica_status(c->client, &a, v);
	for (size_t i = 0; i < sizeof(rings) / sizeof(rings[0]); i++) {
		json_t *trace = json_object_get(doc, rings[i]);
		const struct shard_status *shard = array_find(shards, out_string(trace, "server"));
		if (shard != NULL && json_object_get(trace, "by") == NULL)
			json_object_set_new(trace, "address",
					    json_pack("s?", text_or(shard->primary, NULL)));
	}
	arena_fini(&a);
}

/* The tree has only the seeds of a Redis Cluster. The hosts report which shard has a slot. */
static void trace_show_shard(struct ctl *c, const struct pool_view *v, const json_t *doc)
{
	static const char *const keys[] = { "server", "home", "address" };
	json_t *trace = json_object_get(doc, "current");
	struct arena a = { 0 };
	struct host_statuses hosts;
	struct cluster_report report;
	if (json_object_get(trace, "slot") == NULL) return;
	hosts_read(c->client, &a, 0, &hosts);
	READ_AS(cluster_report, &a, hosts_cluster_report(&a, hosts, v->name), &report);
	const struct cluster_shard_report *shard =
	    cluster_report_owner(&report, (uint32_t)out_integer(trace, "slot"));
	for (size_t i = 0; shard != NULL && i < sizeof(keys) / sizeof(keys[0]); i++)
		json_object_set_new(trace, keys[i], json_string(shard->server));
	arena_fini(&a);
}

enum { TRACE_LOG_MAX = 10000 };

/* Pools that others fail over to matter too: read all of them. */
static enum ctl_exit trace_run(struct ctl *c, const struct args *a)
{
	struct pool_views all;
	const struct pool_view *v = NULL;
	uint32_t requests = 0;
	const char *log = args_option(a, "log");
	if (log != NULL && !args_number("--log", log, 1, TRACE_LOG_MAX, &requests))
		return CTL_USAGE;
	enum ctl_exit e = views_read(c, NULL, VIEW_SPEC | VIEW_STATE, &all);
	for (uint32_t i = 0; i < all.count; i++)
		if (strcmp(all.items[i].name, a->operands[0]) == 0) v = &all.items[i];
	if (e == CTL_OK && (v == NULL || args_option(a, "command") != NULL)) {
		e = trace_route(c, a, &all);
	} else if (e == CTL_OK) {
		struct slice key = slice_of(a->operands[1]);
		json_t *doc = json_pack(
		    "{s:s, s:s?, s:o, s:o, s:o}", "pool", v->name, "key", a->operands[1], "current",
		    trace_now(v, key, &all, all.count), "spec", trace_wanted(v, key), "proxies",
		    trace_proxies(c, v->name, a->operands[1]));
		trace_show_primary(c, v, doc);
		trace_show_shard(c, v, doc);
		if (doc == NULL) {
			ctl_say("the key is not UTF-8");
			e = CTL_USAGE;
		} else if (c->json) out_json(json_incref(doc));
		else trace_print(v, doc);
		json_decref(doc);
	}
	if (e == CTL_OK && requests > 0) e = trace_log(c, a->operands[1], requests);
	views_fini(&all);
	return e;
}

static const struct ctl_option trace_options[] = {
	{ "command", 'c', "WORD", "the command to trace through a route; default get" },
	{ "log", 0, "N",
	  "the proxies log what happens to the next N requests for the key, for a minute" },
	{ NULL, 0, NULL, NULL },
};

const struct ctl_command cmd_trace = {
	.name = "trace",
	.operands = "POOL|ROUTE KEY",
	.help = "show which server has a key, and why",
	.more =
	    "Looks the key up in the active ring, including ejections, and in the spec's ring if\n"
	    "that differs. It also asks each proxy of this host (--run-dir). For a route, each "
	    "proxy\n"
	    "lists the servers that the key may reach, in the order it would try them, and why.\n",
	.least = 2,
	.most = 2,
	.first = OPERAND_POOL,
	.options = trace_options,
	.run = trace_run,
};

/* the ring that a coordinator would make of a spec; for tests and for the curious. */

static enum ctl_exit ring_print(struct ctl *c, const struct spec *spec)
{
	char hex[RING_HEX_CHARS + 1];
	char identity[LABEL_RING_CHARS + 1];
	struct ring *ring = NULL;
	struct scratch body = { 0 };
	enum err e = ring_body_print(spec->pool, &body, hex);
	if (e == ERR_NONE) e = pool_ring_build(spec->pool, &ring);
	if (e == ERR_NONE) label_ring(spec->pool, ring, identity);
	ring_free(&ring);
	if (e != ERR_NONE) ctl_say("no ring: %s", err_text(e));
	else if (c->json)
		out_json(json_pack("{s:s, s:s, s:o}", "ring", hex, "identity", identity, "body",
				   json_stringn(body.p, body.n)));
	else fwrite(body.p, 1, body.n, stdout);
	scratch_fini(&body);
	return e == ERR_NONE ? CTL_OK : CTL_FAILED;
}

static enum ctl_exit ring_run(struct ctl *c, const struct args *a)
{
	struct scratch text = { 0 };
	struct spec *spec = NULL;
	struct config_issues issues = { 0 };
	enum ctl_exit e = text_read(a->operands[1], &text);
	if (e == CTL_OK &&
	    spec_parse_as(scratch_slice(&text), OMITTED_FOLLOWS_OPTIONS, a->operands[0],
			  a->operands[1], &spec, &issues) != ERR_NONE)
		e = CTL_REFUSED;
	out_issues(&issues);
	if (e == CTL_OK && spec->pool->server_count == 0) {
		ctl_say("%s takes its servers from DNS, so the file alone has no ring",
			a->operands[1]);
		e = CTL_REFUSED;
	}
	if (e == CTL_OK) e = ring_print(c, spec);
	config_issues_fini(&issues);
	spec_free(&spec);
	scratch_fini(&text);
	return e;
}

const struct ctl_command cmd_ring = {
	.name = "ring",
	.operands = "POOL FILE",
	.help = "print the body of the ring that FILE, as the spec of POOL, would have",
	.least = 2,
	.most = 2,
	.hidden = true,
	.run = ring_run,
};
