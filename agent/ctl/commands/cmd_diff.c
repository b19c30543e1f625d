/* cmd_diff.c - twinringctl diff: what a spec would change of what is in force. */
#include <stdlib.h>
#include <unistd.h>

#include "agent/ctl/commands/commands.h"
#include "agent/ctl/import/config_file.h"
#include "agent/ctl/import/import_spec.h"
#include "agent/ctl/spec/reach_guard.h"
#include "agent/change/route_compare.h"
#include "agent/ctl/routes_node.h"
#include "agent/ctl/spec/spec_change.h"
#include "agent/view/cost.h"
#include "agent/view/out.h"
#include "agent/view/view.h"
#include "common/model/config.h"

static void diff_tell(const struct pool_view *v, const json_t *diff, const struct cost *cost)
{
	if (view_pool(v) == NULL)
		out_note("note: nothing is in force yet (%s: %s)", v->problem.where,
			 v->problem.why);
	if (compare_differs(diff)) compare_print(diff, cost);
	else out_line("%s: no difference", v->name);
}

/* Replace the text of the file by the spec that `import` would write for this pool. */
static enum ctl_exit diff_spec_of_config(const struct args *a, const struct config *config,
					 const struct pool_view *now, struct scratch *text_out)
{
	const char *name = a->operands[0], *prefix = prefix_of(a);
	const struct pool_spec *p =
	    slice_begins(slice_of(name), slice_of(prefix))
		? topology_pool(config->topology, slice_of(name + strlen(prefix)))
		: NULL;
	const bool is_cache = now->spec != NULL && now->spec->mode == MODE_CACHE;
	struct import in = { .mode = is_cache ? MODE_CACHE : MODE_STORAGE };
	if (p == NULL) {
		ctl_say("%s has no pool or route '%s'", a->operands[1], name);
		return CTL_REFUSED;
	}
	struct import_file file = import_file_of(config, scratch_slice(text_out));
	enum ctl_exit e = import_make(&in, p, &file, prefix);
	import_file_fini(&file);
	free(in.name);
	scratch_fini(text_out);
	*text_out = in.text;
	return e;
}

/* `file`: NULL for the spec in the tree. */
static enum ctl_exit diff_views(struct ctl *c, const struct args *a, const struct pool_view *v,
				const struct scratch *file)
{
	struct spec *spec = NULL;
	char label[STORE_PATH_MAX];
	struct slice text = { v->spec_node.data, v->spec_node.n };
	enum ctl_exit e = CTL_OK;
	view_path(v->name, "spec", label);
	if (file == NULL) e = ctl_exit_of(v->spec_node.rc, label);
	else text = scratch_slice(file);
	if (e == CTL_OK)
		e = spec_check(c, v, text, a->count < 2 ? label : a->operands[1], &spec, NULL);
	if (e == CTL_OK) {
		struct cost cost;
		json_t *diff = compare_pools(view_pool(v), spec->pool), *doc = edit_document(text);
		cost_find(v, spec, doc, json_object_get(doc, "confirm_loss") != NULL, &cost);
		e = reach_price_of_spec(c, v, spec, &cost);
		json_object_set_new(diff, "cost", cost_json(&cost));
		json_object_set_new(diff, "pool", json_string(v->name));
		json_object_set_new(diff, "differs", json_boolean(compare_differs(diff)));
		if (c->json) out_json(json_incref(diff));
		else diff_tell(v, diff, &cost);
		json_decref(diff);
		json_decref(doc);
		cost_fini(&cost);
	}
	spec_free(&spec);
	return e;
}

static enum ctl_exit diff_route(struct ctl *c, const char *name, json_t *wanted)
{
	struct tree_routes now;
	enum ctl_exit e = routes_read(c, &now);
	json_t *diff = route_compare(json_object_get(now.all, name), wanted);
	const bool differs = json_array_size(diff) > 0;
	struct cost cost = { .keys = -1 };
	if (e == CTL_OK && differs) {
		json_object_set(now.all, name, wanted);
		e = reach_price(c, &(struct reach_edit){ .routes = now.all }, &cost);
	}
	if (e == CTL_OK && c->json) {
		out_json(json_pack("{s:s, s:b, s:O, s:o}", "route", name, "differs", differs,
				   "differences", diff, "cost", cost_json(&cost)));
	} else if (e == CTL_OK) {
		out_line("route %s: %s", name, differs ? "differs" : "no difference");
		route_compare_print(diff);
	}
	json_decref(diff);
	json_decref(now.all);
	return e;
}

static enum ctl_exit diff_run(struct ctl *c, const struct args *a)
{
	struct pool_views views = { 0 };
	struct scratch file = { 0 };
	struct config *config = NULL;
	const char *name = a->operands[0];
	enum ctl_exit e = a->count < 2 ? CTL_OK : text_read(a->operands[1], &file);
	if (e == CTL_OK && a->count == 2 && form_of(scratch_slice(&file)) != FORM_SPEC)
		e = config_take(a, a->operands[1], scratch_slice(&file), &config);
	json_t *routes = config != NULL ? config_routes(a, config) : json_object();
	if (routes == NULL) e = CTL_USAGE;
	if (e == CTL_OK && json_object_get(routes, name) != NULL) {
		e = diff_route(c, name, json_object_get(routes, name));
	} else if (e == CTL_OK) {
		e = views_read(c, name, VIEW_SPEC | VIEW_STATE, &views);
		if (e == CTL_OK && config != NULL)
			e = diff_spec_of_config(a, config, views.items, &file);
		if (e == CTL_OK) e = diff_views(c, a, views.items, a->count < 2 ? NULL : &file);
	}
	views_fini(&views);
	json_decref(routes);
	config_free(&config);
	scratch_fini(&file);
	return e;
}

static const struct ctl_option diff_options[] = { FILE_OPTIONS };

const struct ctl_command cmd_diff = {
	.name = "diff",
	.operands = "POOL|ROUTE [FILE]",
	.help = "show what the spec, or FILE, would change in the running configuration",
	.more = "Compares the servers and options. Shows how many keys move and what happens to "
		"them,\n"
		"and each server's share before and after, computed on 100,000 sample keys.\n"
		"Ejections are ignored on both sides. FILE is a spec, or any file that `import` "
		"accepts.\n"
		"Then pass the same options as to `import`. Only the named pool or route is "
		"compared.\n",
	.options = diff_options,
	.least = 1,
	.most = 2,
	.first = OPERAND_POOL,
	.run = diff_run,
};
