/* cmd_route.c - routes in the tree: route list, show, set and remove. */

#include "agent/ctl/args.h"
#include "agent/ctl/commands/commands.h"
#include "agent/ctl/route_names.h"
#include "agent/ctl/spec/reach_guard.h"
#include "agent/ctl/spec/routes_write.h"
#include "agent/ctl/spec/spec_change.h"
#include "agent/view/out.h"

/* --- list and show ------------------------------------------------------------------------- */

/* Add the pools that the route `name` can reach, also through its parts. */
static void collect_pools(json_t *routes, const char *name, json_t *seen, json_t *pools)
{
	const char *part;
	json_t *route = json_object_get(routes, name), *unused;
	if (json_object_get(seen, name) != NULL) return;
	json_object_set_new(seen, name, json_true());
	json_t *parts = route_names(routes, route, NAME_OF_ROUTE);
	json_object_update_new(pools, route_names(routes, route, NAME_OF_POOL));
	json_object_foreach (parts, part, unused) collect_pools(routes, part, seen, pools);
	json_decref(parts);
}

static void route_list_one(json_t *routes, const char *name, json_t *list, struct table *t)
{
	const char *pool;
	struct scratch text = { 0 };
	json_t *seen = json_object(), *pools = json_object(), *names = json_array(), *unused;
	collect_pools(routes, name, seen, pools);
	json_object_foreach (pools, pool, unused) {
		json_array_append_new(names, json_string(pool));
		scratch_printf(&text, "%s%s", text.n > 0 ? ", " : "", pool);
	}
	json_array_append_new(list, json_pack("{s:s, s:o}", "route", name, "pools", names));
	if (t != NULL) {
		table_text(t, name);
		table_printf(t, "%.*s", (int)text.n, text.n > 0 ? text.p : "");
	}
	scratch_fini(&text);
	json_decref(seen);
	json_decref(pools);
}

static enum ctl_exit route_list_run(struct ctl *c, const struct args *a)
{
	static const char *const headings[] = { "ROUTE", "POOLS" };
	struct tree_routes now;
	struct table t;
	const char *name;
	json_t *route;
	(void)a;
	enum ctl_exit e = routes_read(c, &now);
	if (e == CTL_OK) {
		json_t *list = json_array();
		if (!c->json) table_begin(&t, headings, 2);
		json_object_foreach (now.all, name, route)
			route_list_one(now.all, name, list, c->json ? NULL : &t);
		if (c->json) out_json(json_incref(list));
		else table_print(&t, "no routes");
		json_decref(list);
	}
	json_decref(now.all);
	return e;
}

const struct ctl_command cmd_route_list = {
	.name = "route list",
	.operands = "",
	.help = "list the routes, each with the pools that it can reach",
	.run = route_list_run,
};

/* As routes_read(), for commands that need the route `name`, unless that is NULL. */
static enum ctl_exit routes_read_with(struct ctl *c, const char *name, struct tree_routes *out)
{
	enum ctl_exit e = routes_read(c, out);
	if (e != CTL_OK || name == NULL || json_object_get(out->all, name) != NULL) return e;
	ctl_say("there is no route '%s'", name);
	return CTL_REFUSED;
}

static enum ctl_exit route_show_run(struct ctl *c, const struct args *a)
{
	struct tree_routes now;
	const char *name = a->count > 0 ? a->operands[0] : NULL;
	enum ctl_exit e = routes_read_with(c, name, &now);
	if (e == CTL_OK) {
		json_t *shown = name ? json_pack("{s:O}", name, json_object_get(now.all, name))
				     : json_incref(now.all);
		if (c->json) out_json(shown);
		else routes_print(shown);
	}
	json_decref(now.all);
	return e;
}

const struct ctl_command cmd_route_show = {
	.name = "route show",
	.operands = "[NAME]",
	.help = "print all routes, or one, as `route set` takes them",
	.most = 1,
	.run = route_show_run,
};

/* --- set and remove ------------------------------------------------------------------------ */

static enum ctl_exit route_set_run(struct ctl *c, const struct args *a)
{
	struct tree_routes now = { 0 };
	struct scratch text = { 0 };
	json_t *changes = NULL, *list = json_array();
	enum ctl_exit e = text_read(a->operands[0], &text);
	if (e == CTL_OK) e = routes_parse(scratch_slice(&text), a->operands[0], &changes);
	if (e == CTL_OK) e = routes_read(c, &now);
	if (e == CTL_OK) e = routes_write(c, &now, changes, NULL, lose_keys_given(a));
	if (e == CTL_OK) routes_tell(c, &now, changes, list);
	if (e == CTL_OK && c->json) out_json(json_incref(list));
	json_decref(list);
	json_decref(changes);
	json_decref(now.all);
	scratch_fini(&text);
	return e;
}

const struct ctl_command cmd_route_set = {
	.name = "route set",
	.operands = "FILE",
	.help = "add or replace routes",
	.more =
	    "FILE is a mapping of names to routes, as `routes` in a proxy's configuration. Routes\n"
	    "that it does not name stay. All proxies use the new routes at once, and no keys\n"
	    "are moved: a change that sends the keys of a storage pool elsewhere\n"
	    "needs --lose-keys.\n",
	.options = lose_keys_options,
	.least = 1,
	.most = 1,
	.first = OPERAND_FILE,
	.writes = true,
	.run = route_set_run,
};

static enum ctl_exit route_remove(struct ctl *c, const struct args *a, struct tree_routes *now)
{
	const char *name = a->operands[0], *user = routes_find(now->all, NAME_OF_ROUTE, name);
	if (user != NULL && strcmp(user, name) != 0) {
		ctl_say("route '%s' uses '%s': change that first", user, name);
		return CTL_REFUSED;
	}
	if (!c->dry_run && args_option(a, "yes") == NULL) {
		ctl_say("route %s: clients of every listener that names it will get errors; add "
			"--yes to confirm",
			name);
		return CTL_REFUSED;
	}
	json_object_del(now->all, name);
	const struct reach_edit edit = { .routes = now->all };
	enum ctl_exit e = reach_guard(c, &edit, lose_keys_given(a));
	if (e == CTL_OK && !c->dry_run) e = routes_put(c, now, now->all);
	if (e != CTL_OK) return e;
	if (!c->dry_run) operator_log(c, name, "route removed", "");
	if (c->json) out_json(json_pack("{s:s, s:b}", "route", name, "removed", !c->dry_run));
	else out_line("route %s: %sremoved", name, c->dry_run ? "would be " : "");
	return CTL_OK;
}

static enum ctl_exit route_remove_run(struct ctl *c, const struct args *a)
{
	struct tree_routes now;
	enum ctl_exit e = routes_read_with(c, a->operands[0], &now);
	if (e == CTL_OK) e = route_remove(c, a, &now);
	json_decref(now.all);
	return e;
}

static const struct ctl_option remove_options[] = {
	{ "yes", 'y', NULL, "yes, remove it" },
	LOSE_KEYS_OPTION,
	{ NULL, 0, NULL, NULL },
};

const struct ctl_command cmd_route_remove = {
	.name = "route remove",
	.operands = "NAME",
	.help = "remove a route from every proxy; its pools stay",
	.least = 1,
	.most = 1,
	.writes = true,
	.options = remove_options,
	.run = route_remove_run,
};
