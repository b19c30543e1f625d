/* cmd_look.c - what only looks: status, watch, log, trace, ring. */
#include <stdio.h>
#include <stdlib.h>

#include "agent/view/cost.h"
#include "agent/ctl/cmd_route.h"
#include "agent/view/out.h"
#include "agent/view/report.h"
#include "agent/ctl/spec_change.h"
#include "agent/view/view.h"
#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/model/pool/label.h"
#include "common/model/pool/pool_text.h"
#include "common/model/pool/ring_body.h"

/* --- everything that there is to know, with --verbose -------------------------------------- */

static void print_notes(const json_t *pool)
{
	const char *name = out_string(pool, "pool");
	const json_t *rejected = json_object_get(pool, "rejected");
	const json_t *problem = json_object_get(pool, "problem");
	size_t i;
	json_t *e;
	if (json_is_object(rejected))
		out_line("%s: spec rejected: %s: %s", name, out_string(rejected, "where"),
			 out_string(rejected, "why"));
	if (json_is_object(problem))
		out_line("%s: %s: %s", name, out_string(problem, "where"),
			 out_string(problem, "why"));
	json_array_foreach (json_object_get(pool, "ejected"), i, e) {
		char since[32];
		const char *why = out_string(e, "why");
		out_time((uint64_t)json_integer_value(json_object_get(e, "since")), since);
		out_line("%s: %s ejected since %s%s%s", name, out_string(e, "server"), since,
			 *why != '\0' ? ": " : "", why);
	}
	json_array_foreach (json_object_get(pool, "blocked_on"), i, e) {
		const char *text = json_is_string(e) ? json_string_value(e) : "?";
		/* an agent's name, or a sentence */
		out_line("%s: waits for %s%s", name, strchr(text, ' ') == NULL ? "agent " : "",
			 text);
	}
	json_array_foreach (json_object_get(pool, "warnings"), i, e)
		out_line("%s: warning: %s", name, json_is_string(e) ? json_string_value(e) : "?");
	json_array_foreach (json_object_get(pool, "votes"), i, e)
		out_line("%s: nanny %s votes against %s: %s", name, out_string(e, "agent"),
			 out_string(e, "server"), out_string(e, "why"));
	json_array_foreach (json_object_get(pool, "suspects"), i, e)
		out_line("%s: proxies of agent %s have %s marked down", name,
			 out_string(e, "agent"), out_string(e, "server"));
}

static void print_pools(const json_t *pools)
{
	static const char *const headings[] = { "POOL",	 "STATE",   "SPEC",    "APPLIED",
						"EPOCH", "SERVERS", "EJECTED", "RING" };
	struct table t;
	size_t i;
	json_t *p;
	table_begin(&t, headings, 8);
	json_array_foreach (pools, i, p) {
		char epoch[48] = "";
		if (json_is_integer(json_object_get(p, "epoch")))
			snprintf(epoch, sizeof(epoch), "%lld.%lld",
				 (long long)json_integer_value(json_object_get(p, "epoch")),
				 (long long)json_integer_value(json_object_get(p, "step")));
		table_text(&t, out_string(p, "pool"));
		table_text(&t, out_string(p, "state"));
		table_json(&t, json_object_get(p, "spec_version"));
		table_json(&t, json_object_get(p, "applied_version"));
		table_text(&t, epoch);
		table_json(&t, json_object_get(p, "servers"));
		table_printf(&t, "%zu", json_array_size(json_object_get(p, "ejected")));
		table_printf(&t, "%.12s", out_string(p, "ring"));
	}
	table_print(&t, "no pools");
	json_array_foreach (pools, i, p) print_notes(p);
	json_t *moving = json_array();
	json_array_foreach (pools, i, p)
		if (json_is_object(json_object_get(p, "transition")))
			json_array_append(moving, json_object_get(p, "transition"));
	if (json_array_size(moving) > 0) tell_walks(moving);
	json_decref(moving);
}

static void print_people(const json_t *doc)
{
	size_t i;
	json_t *n;
	out_line("%s", "");
	json_array_foreach (json_object_get(doc, "nannies"), i, n) {
		const char *abstains = out_string(n, "abstains");
		out_line("nanny: %s%s%s", out_string(n, "agent"),
			 *abstains != '\0' ? ", abstains: " : "", abstains);
	}
	out_line("version: %lld\n", (long long)json_integer_value(json_object_get(doc, "version")));
	agents_print(json_object_get(doc, "agents"));
}

/* --- status -------------------------------------------------------------------------------- */

static enum ctl_exit status_run(struct ctl *c, const struct args *a)
{
	json_t *doc;
	enum ctl_exit e = report_read(c, a->count > 0 ? a->operands[0] : NULL, CLIENT_ONCE, &doc);
	if (e == CTL_OK && c->json) out_json(json_incref(doc));
	else if (e == CTL_OK) tell_report(doc);
	if (e == CTL_OK && !c->json && args_option(a, "verbose") != NULL) {
		out_line("%s", "");
		print_pools(json_object_get(doc, "pools"));
		print_people(doc);
	}
	if (e == CTL_OK && args_option(a, "check") != NULL && !report_is_good(doc)) e = CTL_FAILED;
	if (e == CTL_AWAY)
		ctl_say(
		    "if that address is right: proxies keep serving the pools that they have, and "
		    "every change waits until it answers");
	json_decref(doc);
	return e;
}

static const struct ctl_option status_options[] = {
	{ "check", 'c', NULL,
	  "exit with 1 when a pool, an agent or a proxy is not as it should be" },
	{ "verbose", 'v', NULL, "also print versions, epochs, votes, and every proxy" },
	{ NULL, 0, NULL, NULL },
};

const struct ctl_command cmd_status = {
	.name = "status",
	.operands = "[POOL]",
	.help = "show the state of pools, servers and hosts",
	.more =
	    "One line for each pool, and more where something is wrong, with the command that "
	    "helps:\n"
	    "  OK        all servers are in use\n"
	    "  MOVING    servers come or go, and keys move meanwhile; PAUSED: until an operator "
	    "resumes\n"
	    "  DEGRADED  servers are out of the ring, or do not answer\n"
	    "  WAITING   for hosts that do not follow yet, or for a coordinator\n"
	    "  ABORTED   the spec wants other servers than those in force\n"
	    "  REJECTED  the spec is invalid; what was good before stays in force\n"
	    "  BROKEN    the pool's state cannot be used; proxies keep the last good one\n"
	    "  NEW, NO SPEC, PROBLEM: see the text beside it\n"
	    "With --check the exit status is 1 when any pool is not ok, has a problem, waits for\n"
	    "something or has ejected servers, and when an agent is dead or has a problem, or a\n"
	    "proxy lags or has an error. Warnings do not count.\n",
	.most = 1,
	.first = OPERAND_POOL,
	.options = status_options,
	.run = status_run,
};

/* --- watch --json: what changes, as it changes --------------------------------------------- */

/* What was seen last: {POOL: {"spec", "state", "status"}}. */
struct watched {
	struct ctl *ctl;
	json_t *seen;
};

static json_t *watch_value(const struct client_node *n)
{
	if (n->rc != STORE_OK) return json_null();
	json_t *doc = json_loadb(n->data, n->n, 0, NULL);
	return doc != NULL ? doc : json_string("(cannot be read)");
}

static json_t *watch_pool(const struct pool_view *v)
{
	bool there = v->spec_node.rc == STORE_OK;
	return json_pack(
	    "{s:o, s:o, s:o}", "spec",
	    there ? json_pack("{s:i}", "version", (int)v->spec_node.stat.version) : json_null(),
	    "state", watch_value(&v->state_node), "status", watch_value(&v->status_node));
}

static json_t *watch_snapshot(const struct pool_views *views)
{
	json_t *out = json_object();
	for (uint32_t i = 0; i < views->count; i++)
		json_object_set_new(out, views->items[i].name, watch_pool(&views->items[i]));
	return out;
}

static void watch_tell(const char *pool, const char *what, json_t *old, json_t *new)
{
	uint64_t ms = clock_wall_us() / 1000;
	out_json_line(json_pack("{s:I, s:s, s:s, s:O?, s:O?}", "time", (json_int_t)ms, "pool", pool,
				"what", what, "old", old, "new", new));
}

static void watch_compare(struct watched *w, json_t *now)
{
	static const char *const parts[] = { "spec", "state", "status" };
	const char *pool;
	json_t *value;
	json_object_foreach (now, pool, value) {
		json_t *before = json_object_get(w->seen, pool);
		for (int i = 0; i < 3; i++) {
			json_t *old = json_object_get(before, parts[i]);
			json_t *new = json_object_get(value, parts[i]);
			bool same = old != NULL ? json_equal(old, new) : json_is_null(new);
			if (!same) watch_tell(pool, parts[i], old, new);
		}
	}
	json_object_foreach (w->seen, pool, value)
		if (json_object_get(now, pool) == NULL)
			watch_tell(pool, "pool", value, json_null());
}

static enum ctl_exit watch_read(struct watched *w)
{
	struct pool_views views;
	enum ctl_exit e = views_read(w->ctl, NULL, VIEW_WATCH, &views);
	if (e == CTL_OK) {
		json_t *now = watch_snapshot(&views);
		watch_compare(w, now);
		json_decref(w->seen);
		w->seen = now;
	}
	views_fini(&views);
	return e;
}

static enum ctl_exit watch_events(struct ctl *c)
{
	struct watched w = { .ctl = c, .seen = json_object() };
	enum ctl_exit e = watch_read(&w);
	while (follow_goes_on(c, e) && follow_wait(c, 0)) e = watch_read(&w);
	json_decref(w.seen);
	return e;
}

/* --- watch: status, drawn again and again -------------------------------------------------- */

enum { REDRAW_MS = 1000 }; /* hosts are not watched, and times go by */

static const char clear_screen[] = "\033[H\033[2J";

/* *seen: what was drawn last. Without a terminal only news are printed. */
static enum ctl_exit watch_draw(struct ctl *c, const char *pool, json_t **seen)
{
	json_t *doc;
	char time[32];
	enum ctl_exit e = report_read(c, pool, CLIENT_WATCH, &doc);
	bool same = *seen != NULL && json_equal(*seen, doc);
	if (e == CTL_OK && (out_is_terminal() || !same)) {
		if (out_is_terminal()) fputs(clear_screen, stdout);
		out_time(clock_wall_us() / 1000, time);
		out_line("%s", time);
		tell_report(doc);
		if (!out_is_terminal()) out_line("%s", "");
		fflush(stdout);
	}
	json_decref(*seen);
	*seen = doc;
	return e;
}

static enum ctl_exit watch_run(struct ctl *c, const struct args *a)
{
	const char *pool = a->count > 0 ? a->operands[0] : NULL;
	json_t *seen = NULL;
	enum ctl_exit e = ctl_open(c);
	follow_begin();
	if (e != CTL_OK) return e;
	if (c->json) return watch_events(c);
	e = watch_draw(c, pool, &seen);
	while (follow_goes_on(c, e) && follow_wait(c, REDRAW_MS)) e = watch_draw(c, pool, &seen);
	json_decref(seen);
	return e;
}

const struct ctl_command cmd_watch = {
	.name = "watch",
	.operands = "[POOL]",
	.help = "show the status, and draw it again when it changes, until Ctrl-C",
	.more =
	    "With --json: the changes themselves, of all pools, one object a line: time, pool, "
	    "what\n"
	    "(spec, state, status, or pool when it is gone), old and new. First what there is.\n",
	.most = 1,
	.first = OPERAND_POOL,
	.run = watch_run,
};

/* --- what was decided lately, and by whom -------------------------------------------------- */

enum { LOG_LINES = 20, LOG_LINES_MAX = 100000 };

static void log_print(const struct ctl *c, const char *name, const struct client_node *n)
{
	json_t *doc = json_loadb(n->data, n->n, 0, NULL);
	if (doc == NULL || !json_is_object(doc)) out_note("log/%s: cannot be read", name);
	else if (c->json) out_json_line(json_incref(doc));
	else {
		char time[32];
		const char *pool = out_string(doc, "pool"), *why = out_string(doc, "why");
		const char *server = out_string(doc, "server");
		out_time((uint64_t)json_integer_value(json_object_get(doc, "time")), time);
		out_line("%s  %s  %s%s%s%s%s%s%s", time, out_string(doc, "agent"), pool,
			 *pool != '\0' ? ": " : "", server, *server != '\0' ? " " : "",
			 out_string(doc, "what"), *why != '\0' ? ": " : "", why);
		fflush(stdout);
	}
	json_decref(doc);
}

/* Everything after `last`, or the latest `most` when that is empty; *last moves on. */
static enum ctl_exit log_read(struct ctl *c, enum client_watch watch, uint32_t most, char *last)
{
	struct client_names names;
	enum store_rc rc = client_list(c->client, "log", watch, &names);
	if (rc == STORE_NO_NODE) return CTL_OK;
	uint32_t i = names.count > most ? names.count - most : 0;
	for (; rc == STORE_OK && i < names.count; i++) {
		char path[STORE_PATH_MAX];
		if (strcmp(names.names[i], last) <= 0) continue;
		snprintf(path, sizeof(path), "log/%s", names.names[i]);
		struct client_node n = client_get(c->client, path, CLIENT_ONCE);
		if (n.rc == STORE_OK) log_print(c, names.names[i], &n);
		else if (n.rc != STORE_NO_NODE) rc = n.rc;
		client_node_fini(&n);
		snprintf(last, STORE_PATH_MAX, "%s", names.names[i]);
	}
	client_names_fini(&names);
	return ctl_exit_of(rc, "log");
}

static enum ctl_exit log_run(struct ctl *c, const struct args *a)
{
	char last[STORE_PATH_MAX] = "";
	uint32_t most = LOG_LINES;
	const char *lines = args_option(a, "lines");
	bool follow = args_option(a, "follow") != NULL;
	if (lines != NULL && !args_number("--lines", lines, 0, LOG_LINES_MAX, &most))
		return CTL_USAGE;
	enum ctl_exit e = ctl_open(c);
	follow_begin();
	if (e == CTL_OK) e = log_read(c, follow ? CLIENT_WATCH : CLIENT_ONCE, most, last);
	while (follow && follow_goes_on(c, e) && follow_wait(c, 0))
		e = log_read(c, CLIENT_WATCH, UINT32_MAX, last);
	return e;
}

static const struct ctl_option log_options[] = {
	{ "lines", 'n', "N", "how many of the latest; default 20" },
	{ "follow", 'f', NULL, "go on printing as decisions are made, until Ctrl-C" },
	{ NULL, 0, NULL, NULL },
};

const struct ctl_command cmd_log = {
	.name = "log",
	.operands = "",
	.help = "print the latest decisions",
	.options = log_options,
	.run = log_run,
};

/* --- who has a key ------------------------------------------------------------------------- */

/* By the ring in force, by the ring that is wanted, by each proxy. */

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
	else if (pool_ring_build(p, &ring) == ERR_NONE) {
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
	if (p->distribution == RING_RANDOM || view_ring(v, VIEW_EJECTED, &ring) != ERR_NONE)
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
	if (v->spec == NULL) return json_null();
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
	{ "command", 'c', "WORD", "through a route: set, delete and so on; default get" },
	{ "log", 0, "N",
	  "the proxies log what happens to the next N requests for the key, for a minute" },
	{ NULL, 0, NULL, NULL },
};

const struct ctl_command cmd_trace = {
	.name = "trace",
	.operands = "POOL|ROUTE KEY",
	.help = "which server has a key, and by which rule",
	.more =
	    "By the ring in force with its ejections, by the spec's ring when that is another\n"
	    "one, and by each proxy of this host (--run-dir). For a route each proxy names all\n"
	    "servers that the key may reach, in the order in which it would ask them, and why.\n",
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
	    spec_parse(text.p, text.n, a->operands[0], a->operands[1], &spec, &issues) != ERR_NONE)
		e = CTL_REFUSED;
	out_issues(&issues);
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
