#include "agent/ctl/spec/routes_write.h"

#include <stdlib.h>

#include "agent/ctl/spec/reach_guard.h"
#include "agent/change/route_compare.h"
#include "agent/ctl/spec/spec_change.h"
#include "agent/store/store_client.h"
#include "agent/view/out.h"
#include "common/base/memory.h"
#include "common/model/document/yaml.h"
#include "common/model/routes/topology_routes.h"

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

enum ctl_exit routes_put(struct ctl *c, const struct tree_routes *now, json_t *routes)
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

void routes_print(json_t *routes)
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
		else if (!differs) out_line("route %s: exists already", name);
		else out_line("route %s: %s%s", name, would, old != NULL ? "replaced" : "added");
		if (!c->json && old != NULL) route_compare_print(diff);
		else if (!c->json && c->dry_run) routes_print(json_pack("{s:O}", name, route));
		json_decref(diff);
	}
}
