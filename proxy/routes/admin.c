#include "proxy/routes/admin.h"

#include <stdlib.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/import/mcrouter/macros.h"
#include "proxy/routes/dialect.h"
#include "proxy/routes/tree_trace.h"

struct admin_route {
	struct route base;
	struct route *below;
	const json_t *about;
};

/* "name(op,key)" */
struct admin_question {
	const struct admin_route *admin;
	const struct snapshot_view *view;
	struct slice name, op, key;
};

static const struct admin_route *admin_of(const struct route *r)
{
	return (const struct admin_route *)r;
}

/* --- where a request would go -------------------------------------------------------------- */

static void put_address(const json_t *server, struct scratch *out)
{
	const char *host = json_string_value(json_object_get(server, "host"));
	const int port = (int)json_integer_value(json_object_get(server, "port"));
	scratch_printf(out, strchr(host, ':') ? "[%s]" : "%s", host);
	if (port > 0) scratch_printf(out, ":%d", port);
}

/* Is it one of the lines of `text`? */
static bool has_line(struct slice text, struct slice line)
{
	const char *end = text.p + text.n;
	for (const char *p = text.p; p && p < end;) {
		const char *newline = memmem(p, (size_t)(end - p), "\r\n", 2);
		const char *behind = newline ? newline : end;
		if (slice_eq((struct slice){ p, (size_t)(behind - p) }, line)) return true;
		p = newline ? newline + 2 : end;
	}
	return false;
}

/* Each server once, as "host:port". */
static void put_servers(const json_t *route, struct scratch *out)
{
	const json_t *child;
	struct scratch line = { 0 };
	size_t i;
	if (json_object_get(route, "host")) put_address(route, &line);
	if (line.n > 0 && !has_line(scratch_slice(out), scratch_slice(&line))) {
		if (out->n > 0) scratch_puts(out, SLICE("\r\n"));
		scratch_puts(out, scratch_slice(&line));
	}
	scratch_fini(&line);
	json_array_foreach (json_object_get(route, "children"), i, child) put_servers(child, out);
}

static void put_handles(const json_t *route, int depth, struct scratch *out)
{
	const json_t *child;
	size_t i;
	if (out->n > 0) scratch_puts(out, SLICE("\r\n"));
	scratch_printf(out, "%*s%s", depth, "", json_string_value(json_object_get(route, "type")));
	if (json_object_get(route, "host")) {
		scratch_puts(out, SLICE("|"));
		put_address(route, out);
	}
	json_array_foreach (json_object_get(route, "children"), i, child)
		put_handles(child, depth + 1, out);
}

/* The handles that the request could come to; NULL: there is no such command. */
static json_t *trace(const struct admin_question *q)
{
	const struct op_info *info = NULL;
	for (unsigned i = 0; i < MC_OP_COUNT; i++)
		if (slice_eq(q->op, slice_of(mc_ops[i].name))) info = &mc_ops[i];
	return info && q->key.n > 0 ? route_tree_trace(q->admin->below, info, &q->key, q->view)
				    : NULL;
}

static void answer_route(const struct admin_question *q, struct scratch *out)
{
	json_t *route = trace(q);
	if (route) put_servers(route, out);
	else scratch_puts(out, SLICE("ERROR: ask for route(get,KEY)"));
	json_decref(route);
}

static void answer_route_handles(const struct admin_question *q, struct scratch *out)
{
	json_t *route = trace(q);
	if (route) put_handles(route, 0, out);
	else scratch_puts(out, SLICE("ERROR: ask for route_handles(get,KEY)"));
	json_decref(route);
}

/* --- others -------------------------------------------------------------------------------- */

static void answer_config_age(const struct admin_question *q, struct scratch *out)
{
	const json_t *at = json_object_get(q->admin->about, "config_last_success");
	scratch_put_u64(out, clock_wall_us() / 1000000 - (uint64_t)json_integer_value(at));
}

static void answer_hostid(const struct admin_question *q, struct scratch *out)
{
	(void)q;
	scratch_put_u64(out, mcrouter_host_id());
}

/* How much more than usual the log says. */
static void answer_verbosity(const struct admin_question *q, struct scratch *out)
{
	uint32_t more = 0;
	while (LOG_LEVEL_NOTICE + more < LOG_LEVEL_MAX &&
	       log_on((int)(LOG_LEVEL_NOTICE + more + 1)))
		more++;
	if (q->op.n == 0) scratch_put_u64(out, more);
	else scratch_puts(out, SLICE("ERROR: clients may not change it; use --verbosity"));
}

static void put_option(const char *name, const json_t *value, struct scratch *out)
{
	if (out->n > 0) scratch_puts(out, SLICE("\r\n"));
	scratch_printf(out, "%s %s", name, json_string_value(value));
}

/* All of them, or the one that is named. */
static void answer_options(const struct admin_question *q, struct scratch *out)
{
	json_t *options = json_object_get(q->admin->about, "options"), *value;
	const char *name;
	json_object_foreach (options, name, value)
		if (q->op.n == 0) put_option(name, value, out);
		else if (slice_eq(q->op, slice_of(name)))
			scratch_puts(out, slice_of(json_string_value(value)));
	if (out->n == 0) scratch_puts(out, SLICE("ERROR: there is no such option"));
}

static const struct {
	const char *name;
	void (*answer)(const struct admin_question *q, struct scratch *out);
} questions[] = {
	{ "route", answer_route },	     { "route_handles", answer_route_handles },
	{ "config_age", answer_config_age }, { "hostid", answer_hostid },
	{ "options", answer_options },	     { "verbosity", answer_verbosity },
};

static void answer(const struct admin_question *q, struct scratch *out)
{
	char name[64];
	snprintf(name, sizeof(name), "%.*s", (int)q->name.n, q->name.p);
	for (size_t i = 0; i < sizeof(questions) / sizeof(questions[0]); i++) {
		if (strcmp(questions[i].name, name) != 0) continue;
		questions[i].answer(q, out);
		return;
	}
	const json_t *said = json_object_get(q->admin->about, name);
	if (json_is_string(said)) scratch_puts(out, slice_of(json_string_value(said)));
	else scratch_printf(out, "ERROR: there is no command '%s'", name);
}

/* --- the handle ---------------------------------------------------------------------------- */

#define QUESTION "__mcrouter__."

static bool is_question(const struct request *req)
{
	return req->key.n > sizeof(QUESTION) - 1 && req->key.p[0] == '_' &&
	       req->info->id == MC_GET && slice_begins(req->key, SLICE(QUESTION));
}

/* "name(op,key)": the key may have commas and brackets. */
static struct admin_question read_question(const struct route *r, const struct request *req)
{
	struct admin_question q = { .admin = admin_of(r), .view = req->view, .name = req->key };
	q.name.p += sizeof(QUESTION) - 1;
	q.name.n -= sizeof(QUESTION) - 1;
	const char *open = memchr(q.name.p, '(', q.name.n);
	if (!open || q.name.p[q.name.n - 1] != ')') return q;
	q.op = (struct slice){ open + 1, (size_t)(q.name.p + q.name.n - open) - 2 };
	q.name.n = (size_t)(open - q.name.p);
	const char *comma = memchr(q.op.p, ',', q.op.n);
	if (!comma) return q;
	q.key = (struct slice){ comma + 1, (size_t)(q.op.p + q.op.n - comma) - 1 };
	q.op.n = (size_t)(comma - q.op.p);
	return q;
}

static void admin_send(const struct route *r, struct request *req)
{
	dialect_watch(req);
	if (!is_question(req)) {
		route_send(admin_of(r)->below, req);
		return;
	}
	const struct admin_question q = read_question(r, req);
	struct scratch value = { 0 }, reply = { 0 };
	answer(&q, &value);
	scratch_printf(&reply, "VALUE %.*s 0 %zu\r\n", (int)req->key.n, req->key.p, value.n);
	scratch_puts(&reply, scratch_slice(&value));
	scratch_puts(&reply, SLICE("\r\nEND\r\n"));
	request_say_later(req->view->core, req, REPLY_HIT, scratch_slice(&reply));
	scratch_fini(&value);
	scratch_fini(&reply);
}

/* --- everything else goes to the routes below ------------------------------------------------ */

static const struct route *admin_locate(const struct route *r, struct slice key, uint64_t *rng)
{
	return route_locate(admin_of(r)->below, key, rng);
}

static void admin_locate_keys(const struct route *r, const struct command *cmd,
			      const struct snapshot_view *view, const struct route **out)
{
	const struct route *below = admin_of(r)->below;
	below->type->locate_keys(below, cmd, view, out);
}

static bool admin_send_keys(const struct route *r, struct request *req, const struct command *cmd)
{
	const struct route *below = admin_of(r)->below;
	dialect_watch(req);
	return below->type->send_keys(below, req, cmd);
}

static void admin_each(const struct route *r, void (*fn)(const struct route *, void *), void *ctx)
{
	const struct route *below = admin_of(r)->below;
	below->type->each(below, fn, ctx);
}

static void admin_each_pool(const struct route *r, void (*fn)(const struct server_pool *, void *),
			    void *ctx)
{
	const struct route *below = admin_of(r)->below;
	below->type->each_pool(below, fn, ctx);
}

static json_t *admin_describe(const struct route *r, const struct slice *key)
{
	const struct route *below = admin_of(r)->below;
	return below->type->describe(below, key);
}

static void admin_free(struct route *r)
{
	route_free(admin_of(r)->below);
	free(r);
}

static const struct route_ops admin_ops = {
	.name = "AdminRoute",
	.send = admin_send,
	.locate = admin_locate,
	.locate_keys = admin_locate_keys,
	.send_keys = admin_send_keys,
	.each = admin_each,
	.each_pool = admin_each_pool,
	.describe = admin_describe,
	.free = admin_free,
};

struct route *route_admin_new(struct route *below, const json_t *about)
{
	struct admin_route *a = xcalloc(1, sizeof(*a));
	a->base = *below;
	a->base.type = &admin_ops;
	a->base.is_handle = false;
	a->below = below;
	a->about = about;
	return &a->base;
}
