#include "agent/ctl/route_names.h"

#include <stdlib.h>

#include "agent/view/out.h"
#include "common/base/memory.h"
#include "common/model/routes/route_types.h"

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

json_t *route_names(const json_t *routes, json_t *route, enum name_kind kind)
{
	json_t *met = json_object();
	const struct name_walk w = { routes, "", kind == NAME_OF_POOL ? met : NULL,
				     kind == NAME_OF_ROUTE ? met : NULL };
	json_decref(walk_route(&w, route));
	return met;
}

const char *routes_find(json_t *routes, enum name_kind kind, const char *wanted)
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
