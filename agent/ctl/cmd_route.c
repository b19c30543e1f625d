/* cmd_route.c - routes in the tree: route list, show, set and remove. */
#include "agent/ctl/cmd_route.h"

#include <stdlib.h>

#include "agent/ctl/reach_guard.h"
#include "agent/ctl/spec_change.h"
#include "agent/view/out.h"
#include "common/base/memory.h"
#include "common/model/routes/route_spec.h"
#include "common/model/document/yaml.h"

/* --- the names that a route uses ----------------------------------------------------------- */

/* A walk through one route, as it is written. It does not enter the routes that this one names. */
struct name_walk {
	const json_t *routes;  /* those that may be named   */
	const char *prefix;    /* for each name in the copy */
	json_t *pools, *parts; /* names that were met, as keys; or NULL */
};

static bool names_pool(const char *type, const char *key)
{
	return strcmp(type, route_type_name(ROUTE_POOL)) == 0 && strcmp(key, "pool") == 0;
}

static void walk_name(const struct name_walk *w, json_t *met, const char *name, struct scratch *out)
{
	if (met != NULL) json_object_set_new(met, name, json_true());
	scratch_printf(out, "%s%s", w->prefix, name);
}

/* "Type|Type|argument", or the name of a route. */
static json_t *walk_text(const struct name_walk *w, const char *text)
{
	struct scratch out = { 0 };
	bool goes_on = true;
	while (goes_on && json_object_get(w->routes, text) == NULL) {
		char *type = xstrndup(text, strcspn(text, "|"));
		const char *key = text[strlen(type)] == '|' ? route_first_key(type) : NULL;
		const enum route_value value = key ? route_value_of(type, key) : ROUTE_VALUE_NONE;
		goes_on = value == ROUTE_VALUE_ROUTE || value == ROUTE_VALUE_ROUTES;
		if (key != NULL) {
			scratch_printf(&out, "%s|", type);
			text += strlen(type) + 1;
		}
		if (key != NULL && names_pool(type, key)) walk_name(w, w->pools, text, &out);
		else if (!goes_on) scratch_printf(&out, "%s", text);
		free(type);
	}
	if (goes_on) walk_name(w, w->parts, text, &out);
	json_t *copy = json_stringn(out.n > 0 ? out.p : "", out.n);
	scratch_fini(&out);
	return copy;
}

static json_t *walk_route(const struct name_walk *w, json_t *route);

static json_t *walk_value(const struct name_walk *w, const char *type, const char *key,
			  json_t *value)
{
	const enum route_value kind = route_value_of(type, key);
	const char *word;
	json_t *child;
	if (kind == ROUTE_VALUE_ROUTE || kind == ROUTE_VALUE_ROUTES) return walk_route(w, value);
	if (names_pool(type, key) && json_is_string(value)) {
		struct scratch name = { 0 };
		walk_name(w, w->pools, json_string_value(value), &name);
		json_t *copy = json_stringn(name.n > 0 ? name.p : "", name.n);
		scratch_fini(&name);
		return copy;
	}
	if (kind != ROUTE_VALUE_CHOICES) return json_incref(value);
	json_t *choices = json_object();
	json_object_foreach (value, word, child)
		json_object_set_new(choices, word, walk_route(w, child));
	return choices;
}

/* One route, or a list of them. */
static json_t *walk_route(const struct name_walk *w, json_t *route)
{
	const char *key;
	json_t *value;
	size_t i;
	if (json_is_string(route)) return walk_text(w, json_string_value(route));
	json_t *copy = json_is_array(route) ? json_array() : json_object();
	json_array_foreach (route, i, value) json_array_append_new(copy, walk_route(w, value));
	json_object_foreach (route, key, value)
		json_object_set_new(copy, key,
				    walk_value(w, out_string(route, "type"), key, value));
	return copy;
}

json_t *routes_with_prefix(json_t *routes, const char *prefix)
{
	const struct name_walk w = { .routes = routes, .prefix = prefix };
	json_t *copy = json_object(), *route;
	const char *name;
	json_object_foreach (routes, name, route) {
		char *longer = xasprintf("%s%s", prefix, name);
		json_object_set_new(copy, longer, walk_route(&w, route));
		free(longer);
	}
	return copy;
}

enum name_kind { NAME_OF_POOL, NAME_OF_ROUTE };

/* The names of this kind that `route` itself uses, as keys. */
static json_t *route_names(const json_t *routes, json_t *route, enum name_kind kind)
{
	json_t *met = json_object();
	const struct name_walk w = { routes, "", kind == NAME_OF_POOL ? met : NULL,
				     kind == NAME_OF_ROUTE ? met : NULL };
	json_decref(walk_route(&w, route));
	return met;
}

static const char *routes_find(json_t *routes, enum name_kind kind, const char *wanted)
{
	const char *name;
	json_t *route;
	json_object_foreach (routes, name, route) {
		json_t *met = route_names(routes, route, kind);
		const bool uses = json_object_get(met, wanted) != NULL;
		json_decref(met);
		if (uses) return name;
	}
	return NULL;
}

const char *routes_find_user(json_t *routes, const char *pool)
{
	return routes_find(routes, NAME_OF_POOL, pool);
}

bool routes_have_as_part(json_t *routes, const char *name)
{
	return routes_find(routes, NAME_OF_ROUTE, name) != NULL;
}

/* --- differences --------------------------------------------------------------------------- */

static void compare_at(json_t *from, json_t *to, const char *at, json_t *out);

static void compare_below(json_t *from, json_t *to, const char *at, const char *step, json_t *out)
{
	char *below = xasprintf("%s%s%s", at, *at != '\0' ? "." : "", step);
	compare_at(from, to, below, out);
	free(below);
}

static void compare_at(json_t *from, json_t *to, const char *at, json_t *out)
{
	const char *key;
	json_t *value;
	size_t i;
	if (json_equal(from, to)) return;
	if (json_is_object(from) && json_is_object(to)) {
		json_object_foreach (from, key, value)
			compare_below(value, json_object_get(to, key), at, key, out);
		json_object_foreach (to, key, value)
			if (json_object_get(from, key) == NULL)
				compare_below(NULL, value, at, key, out);
	} else if (json_array_size(from) > 0 && json_array_size(from) == json_array_size(to)) {
		json_array_foreach (from, i, value) {
			char number[24];
			snprintf(number, sizeof(number), "%zu", i);
			compare_below(value, json_array_get(to, i), at, number, out);
		}
	} else {
		json_array_append_new(
		    out, json_pack("{s:s, s:O?, s:O?}", "at", at, "from", from, "to", to));
	}
}

json_t *route_compare(json_t *from, json_t *to)
{
	json_t *out = json_array();
	compare_at(from, to, "", out);
	return out;
}

void route_compare_print(const json_t *differences)
{
	size_t i;
	json_t *d;
	json_array_foreach (differences, i, d) {
		const char *at = out_string(d, "at");
		char *from = json_dumps(json_object_get(d, "from"), JSON_ENCODE_ANY),
		     *to = json_dumps(json_object_get(d, "to"), JSON_ENCODE_ANY);
		out_line("  %s%s%s -> %s", at, *at != '\0' ? ": " : "", from, to);
		free(from);
		free(to);
	}
}

/* --- the node ------------------------------------------------------------------------------ */

/* The pools of the tree and those that are `coming`. Their texts are borrowed; the caller frees
 * the array. */
static struct topology pools_together(const struct pool_views *views, const struct topology *coming)
{
	const uint32_t more = coming != NULL ? coming->pool_count : 0;
	struct topology t = { .pools = xcalloc(views->count + more + 1, sizeof(*t.pools)) };
	for (const struct pool_view *v = views->items; v < views->items + views->count; v++) {
		const struct pool_spec *p = v->spec != NULL ? v->spec->pool : view_pool(v);
		if (p != NULL) t.pools[t.pool_count++] = *p;
	}
	for (uint32_t i = 0; i < more; i++) t.pools[t.pool_count++] = coming->pools[i];
	return t;
}

static enum ctl_exit routes_check(struct ctl *c, const json_t *routes,
				  const struct topology *coming)
{
	struct pool_views views;
	enum ctl_exit e = views_read(c, NULL, VIEW_SPEC | VIEW_STATE, &views);
	struct topology t = pools_together(&views, coming);
	if (e == CTL_OK && t.pool_count == 0) {
		ctl_say("routes need pools, and there are none");
		e = CTL_REFUSED;
	}
	if (e == CTL_OK) {
		struct report r = { 0 };
		struct node *n = node_from_json(routes, &r);
		if (n != NULL) topology_read_routes(&t, n, &r);
		node_free(&n);
		e = routes_report(&r);
	}
	json_decref(t.routes);
	free(t.pools);
	views_fini(&views);
	return e;
}

/* An empty mapping is written, too: agents keep their routes when the node is missing. */
static enum ctl_exit routes_put(struct ctl *c, const struct tree_routes *now, json_t *routes)
{
	char *text = yaml_json_take(json_incref(routes), JSON_INDENT(1));
	enum store_rc rc =
	    now->has_node ? client_put(c->client, ROUTES_NODE, slice_of(text), now->version, NULL)
			  : client_create(c->client, ROUTES_NODE, slice_of(text), STORE_PARENTS);
	free(text);
	return ctl_exit_of(rc == STORE_NODE_EXISTS ? STORE_BAD_VERSION : rc, ROUTES_NODE);
}

enum ctl_exit routes_write(struct ctl *c, const struct tree_routes *now, json_t *changes,
			   const struct topology *coming, bool lose_keys)
{
	const char *name;
	json_t *route, *next = json_copy(now->all);
	json_object_update(next, changes);
	const bool differs = !json_equal(next, now->all);
	enum ctl_exit e = differs ? routes_check(c, next, coming) : CTL_OK;
	const struct reach_edit edit = { .routes = next, .coming = coming };
	if (e == CTL_OK && differs) e = reach_guard(c, &edit, lose_keys);
	if (e == CTL_OK && differs && !c->dry_run) e = routes_put(c, now, next);
	json_decref(next);
	if (e != CTL_OK || c->dry_run) return e;
	json_object_foreach (changes, name, route)
		if (!json_equal(route, json_object_get(now->all, name)))
			operator_log(c, name, "route written", "");
	return CTL_OK;
}

/* Steals `routes`. */
static void routes_print(json_t *routes)
{
	struct scratch text = { 0 };
	yaml_emit(routes, 0, &text);
	out_text(scratch_slice(&text));
	scratch_fini(&text);
	json_decref(routes);
}

void routes_tell(const struct ctl *c, const struct tree_routes *now, json_t *changes, json_t *list)
{
	const char *name, *would = c->dry_run ? "would be " : "";
	json_t *route;
	json_object_foreach (changes, name, route) {
		json_t *old = json_object_get(now->all, name), *diff = route_compare(old, route);
		const bool differs = json_array_size(diff) > 0;
		if (c->json)
			json_array_append_new(list, json_pack("{s:s, s:b, s:O}", "route", name,
							      "written", differs && !c->dry_run,
							      "differences", diff));
		else if (!differs) out_line("route %s: is there already", name);
		else out_line("route %s: %s%s", name, would, old != NULL ? "replaced" : "added");
		if (!c->json && old != NULL) route_compare_print(diff);
		else if (!c->json && c->dry_run) routes_print(json_pack("{s:O}", name, route));
		json_decref(diff);
	}
}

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
	    "are moved: a change that sends the keys of a store elsewhere needs --lose-keys.\n",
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
