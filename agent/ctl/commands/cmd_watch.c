/* cmd_watch.c - twinringctl watch: the status, again whenever it changes. */
#include <stdio.h>

#include "agent/ctl/commands/commands.h"
#include "agent/store/store_client.h"
#include "agent/view/out.h"
#include "agent/view/status_text.h"
#include "agent/view/view.h"
#include "common/base/clock.h"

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
	struct fleet_status status;
	char time[32];
	enum ctl_exit e = report_read(c, pool, CLIENT_WATCH, &status);
	json_t *doc = JSON_OF(fleet_status, &status);
	bool same = *seen != NULL && json_equal(*seen, doc);
	if (e == CTL_OK && (out_is_terminal() || !same)) {
		if (out_is_terminal()) fputs(clear_screen, stdout);
		out_time(clock_wall_us() / 1000, time);
		out_line("%s", time);
		tell_report(&status);
		if (!out_is_terminal()) out_line("%s", "");
		fflush(stdout);
	}
	json_decref(*seen);
	*seen = doc;
	fleet_status_fini(&status);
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
	.help = "show the status and refresh it on changes, until Ctrl-C",
	.more = "With --json it prints the current values and then each change, for all pools, as "
		"one\n"
		"object per line. The fields are time, pool, what, old and new. `what` is spec, "
		"state\n"
		"or status, or pool if the pool was removed.\n",
	.most = 1,
	.first = OPERAND_POOL,
	.run = watch_run,
};
