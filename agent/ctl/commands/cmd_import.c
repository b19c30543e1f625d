/* cmd_import.c - twinringctl import: the pools and routes of a nutcracker.yml, of mcrouter's file,
 * or of a proxy's own. */
#include <stdlib.h>
#include <unistd.h>

#include "agent/ctl/args.h"
#include "agent/ctl/commands/commands.h"
#include "agent/ctl/import/config_file.h"
#include "agent/ctl/import/import_dynomite.h"
#include "agent/ctl/import/import_spec.h"
#include "agent/ctl/open_tree.h"
#include "agent/ctl/routes_node.h"
#include "agent/ctl/spec/routes_write.h"
#include "agent/ctl/spec/spec_change.h"
#include "agent/ctl/spec/unlisted_replicas.h"
#include "agent/view/older_host.h"
#include "agent/view/out.h"
#include "agent/view/view.h"
#include "common/base/memory.h"
#include "common/import/mcrouter/reader.h"
#include "common/model/config.h"

struct import_list {
	struct import *items;
	uint32_t count;
	struct topology pools; /* of the file, by their names in the tree; all texts are borrowed */
	json_t *routes;	       /* of the file, by their names in the tree */
	struct tree_routes before;
	bool updates; /* --update */
	bool lose_keys;
	bool joins_racks; /* of a dyn_o_mite.yml: all racks but one become replicas */
};

static void imports_fini(struct import_list *all)
{
	for (uint32_t i = 0; i < all->count; i++) {
		free(all->items[i].name);
		tombstone_fini(&all->items[i].tombstone);
		scratch_fini(&all->items[i].text);
	}
	free(all->items);
	free(all->pools.pools);
	json_decref(all->routes);
	json_decref(all->before.all);
}

static enum ctl_exit import_check_new(struct ctl *c, const struct import *in)
{
	struct spec *spec = NULL;
	struct config_issues issues;
	struct older_host older;
	struct err_at at;
	const enum store_rc rc = older_host_read(c->client, &older);
	if (rc != STORE_OK) return ctl_exit_of(rc, "agents");
	spec_parse(in->text.p, in->text.n, in->name, in->name, &spec, &issues);
	const bool is_good = spec == NULL || (older_host_allows(&older, spec, NULL, &at) &&
					      unlisted_replicas_check(NULL, spec->pool, &at));
	if (!is_good) ctl_say("%s: %s: %s", in->name, at.where, at.why);
	config_issues_fini(&issues);
	spec_free(&spec);
	return is_good ? CTL_OK : CTL_REFUSED;
}

/* Is there room for it in the tree? */
static enum ctl_exit import_check(struct ctl *c, struct import *in, bool updates)
{
	struct pool_view now;
	enum store_rc rc = view_read(c->client, in->name, VIEW_SPEC | VIEW_STATE, &now);
	enum ctl_exit e = rc == STORE_NO_NODE ? CTL_OK : ctl_exit_of(rc, in->name);
	if (e == CTL_OK && now.spec_node.rc != STORE_OK) e = import_check_new(c, in);
	if (e == CTL_OK && now.spec_node.rc == STORE_OK) {
		const struct slice stored = { now.spec_node.data, now.spec_node.n };
		in->same = slice_eq(scratch_slice(&in->text), stored);
		in->stays = !in->same && updates;
		if (!in->same && !updates) {
			ctl_say("pool '%s' exists already, with another spec: `twinringctl diff` "
				"shows the difference, and --update leaves the pool as it is",
				in->name);
			e = CTL_REFUSED;
		}
	}
	if (e == CTL_OK && now.spec_node.rc != STORE_OK &&
	    !open_tree_allows_spec(c, in->name, scratch_slice(&in->text)))
		e = CTL_REFUSED;
	view_fini(&now);
	return e;
}

static enum ctl_exit import_write(struct ctl *c, struct import *in, bool lose_keys)
{
	enum ctl_exit e =
	    pool_create(c, in->name, scratch_slice(&in->text), lose_keys, &in->tombstone);
	in->made = e == CTL_OK;
	return e;
}

/* All or none: what was made before the failure goes again. */
static void imports_undo(struct ctl *c, const struct import_list *all)
{
	for (uint32_t i = 0; i < all->count; i++)
		if (all->items[i].made)
			pool_uncreate(c, all->items[i].name, &all->items[i].tombstone);
}

static enum ctl_exit imports_check_routes(struct ctl *c, struct import_list *all)
{
	const char *name;
	json_t *route;
	if (json_object_size(all->routes) == 0) return CTL_OK;
	enum ctl_exit e = routes_read(c, &all->before);
	json_object_foreach (all->routes, name, route) {
		const json_t *old = json_object_get(all->before.all, name);
		if (e != CTL_OK || old == NULL || all->updates || json_equal(old, route)) continue;
		ctl_say("route '%s' exists already, and differs: --update replaces it", name);
		e = CTL_REFUSED;
	}
	return e;
}

/* Routes come last: agents push a route only when its pools are in force. */
static enum ctl_exit imports_write(struct ctl *c, struct import_list *all)
{
	enum ctl_exit e = ctl_open(c);
	for (uint32_t i = 0; i < all->count && e == CTL_OK; i++)
		e = import_check(c, &all->items[i], all->updates);
	if (e == CTL_OK) e = imports_check_routes(c, all);
	if (e == CTL_OK && all->joins_racks && !all->lose_keys && !all->items->same &&
	    !all->items->stays)
		e = dynomite_import_check_equal(all->items);
	for (struct import *in = all->items; in < all->items + all->count && e == CTL_OK; in++)
		if (!in->same && !in->stays && !c->dry_run) e = import_write(c, in, all->lose_keys);
	if (e == CTL_OK && json_object_size(all->routes) > 0)
		e = routes_write(c, &all->before, all->routes, &all->pools, all->lose_keys);
	/* After a lost connection the routes may have been written, and need their pools. */
	if (e != CTL_OK && (e != CTL_AWAY || json_object_size(all->routes) == 0))
		imports_undo(c, all);
	return e;
}

static void imports_print(const struct ctl *c, const struct import_list *all)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < all->count; i++) {
		const struct import *in = &all->items[i];
		if (c->json)
			json_array_append_new(
			    list,
			    json_pack("{s:s, s:b, s:o}", "pool", in->name, "written", in->made,
				      "text", spec_show_json(c, scratch_slice(&in->text))));
		else if (in->stays)
			out_line("%s: stays as it is; the file has another spec", in->name);
		else if (c->dry_run && !in->same) {
			char path[STORE_PATH_MAX];
			view_path(in->name, "spec", path);
			spec_show_dry(c, path, scratch_slice(&in->text));
		} else
			out_line("%s: %s", in->name,
				 in->same ? "is there already, with the same spec" : "added");
	}
	routes_tell(c, &all->before, all->routes, list);
	if (c->json) out_json(list);
	else json_decref(list);
}

static void import_note_listeners(const struct args *a, const struct config *config)
{
	const char *name = args_option(a, "name");
	if (config->syntax == CONFIG_MCROUTER) {
		out_note("note: a proxy's listener needs only `route: %s%s`",
			 name != NULL ? "" : prefix_of(a), name != NULL ? name : MCROUTER_ROUTE);
		if (config->proxy.spool != NULL)
			out_note("note: each proxy needs a folder for failed deletes: `spool` in "
				 "`proxy`");
		return;
	}
	for (uint32_t i = 0; i < config->listener_count; i++) {
		const struct listener_spec *l = &config->listeners[i];
		char *addresses = listen_list_text(&l->listen);
		const char *target = l->pool != NULL ? l->pool : l->route;
		out_note(
		    "note: listening at %s for %s%s must be set in each proxy's own configuration",
		    addresses, target != NULL ? prefix_of(a) : "",
		    target != NULL ? target : "Sentinel's clients");
		free(addresses);
	}
}

/* Read the mode of a Redis pool that the tree has already. */
static enum ctl_exit read_mode(struct ctl *c, const char *pool, bool *exists_out,
			       enum pool_mode *mode_out)
{
	struct pool_view now = { 0 };
	const enum ctl_exit e = ctl_open(c);
	if (e != CTL_OK) return e;
	const enum store_rc rc = view_read(c->client, pool, VIEW_SPEC, &now);
	*exists_out = now.spec != NULL && now.spec->pool->protocol == PROTOCOL_REDIS;
	if (*exists_out) *mode_out = now.spec->mode;
	view_fini(&now);
	return rc == STORE_NO_NODE ? CTL_OK : ctl_exit_of(rc, pool);
}

/* If the file has pools with a cache's options, --mode is the answer for those alone. The others
 * may have the only copy of their data. */
static bool takes_stated_mode(const struct topology *file, const struct pool_spec *p)
{
	for (uint32_t i = 0; i < file->pool_count; i++)
		if (import_cache_option(&file->pools[i]) != NULL)
			return import_cache_option(p) != NULL;
	return true;
}

/* A file never says whether a Redis may be flushed. The operator does, or has done so before. */
static enum ctl_exit choose_mode(struct ctl *c, const struct args *a, const struct topology *file,
				 const struct pool_spec *p, enum pool_mode *mode_out)
{
	const char *stated = args_option(a, "mode"), *option = import_cache_option(p);
	*mode_out = MODE_STORAGE;
	if (p->protocol != PROTOCOL_REDIS) return CTL_OK;
	if (stated != NULL && takes_stated_mode(file, p)) {
		if (strcmp(stated, pool_mode_name(MODE_CACHE)) == 0) *mode_out = MODE_CACHE;
		return CTL_OK;
	}
	bool exists = false;
	char *name = xasprintf("%s%s", prefix_of(a), p->name);
	enum ctl_exit e = view_name_ok(name) ? CTL_OK : CTL_REFUSED;
	if (e == CTL_OK && (c->source != NULL || !c->dry_run))
		e = read_mode(c, name, &exists, mode_out);
	if (e == CTL_OK && !exists && option != NULL) {
		ctl_say("the Redis pool '%s' has '%s', as a cache does. " SPEC_MODE_QUESTION
			" If so, add --mode cache, which lets its servers be flushed. If not, add "
			"--mode storage. Nothing was changed",
			name, option);
		e = CTL_REFUSED;
	}
	free(name);
	return e;
}

static enum ctl_exit import_config(struct ctl *c, const struct args *a, const struct config *config,
				   struct slice text)
{
	struct import_file file = import_file_of(config, text);
	const bool has_tree = c->source != NULL || !c->dry_run;
	const struct topology *t = config->topology;
	struct import_list all = { .count = t->pool_count,
				   .routes = config_routes(a, config),
				   .updates = args_option(a, "update") != NULL,
				   .lose_keys = lose_keys_given(a) };
	enum ctl_exit e = all.routes != NULL ? CTL_OK : CTL_USAGE;
	all.items = xcalloc(all.count + 1, sizeof(*all.items));
	all.pools.pools = xcalloc(all.count + 1, sizeof(*all.pools.pools));
	for (uint32_t i = 0; i < all.count && e == CTL_OK; i++) {
		e = choose_mode(c, a, t, &t->pools[i], &all.items[i].mode);
		if (e == CTL_OK) e = import_make(&all.items[i], &t->pools[i], &file, prefix_of(a));
		all.pools.pools[i] = t->pools[i];
		all.pools.pools[all.pools.pool_count++].name = all.items[i].name;
	}
	import_file_fini(&file);
	if (e == CTL_OK && has_tree) e = imports_write(c, &all);
	for (uint32_t i = 0; i < all.count && e == CTL_OK; i++)
		if (!all.items[i].stays) import_explain(&all.items[i], &t->pools[i]);
	if (e == CTL_OK) imports_print(c, &all);
	if (e == CTL_OK && !c->json) import_note_listeners(a, config);
	imports_fini(&all);
	return e;
}

static enum ctl_exit import_dynomite(struct ctl *c, const struct args *a,
				     const struct dynomite_file *f)
{
	struct import_list all = { .items = xcalloc(1, sizeof(*all.items)),
				   .count = 1,
				   .routes = json_object(),
				   .updates = args_option(a, "update") != NULL,
				   .lose_keys = lose_keys_given(a),
				   .joins_racks = true };
	enum ctl_exit e = dynomite_import_make(a, f, all.items);
	if (e == CTL_OK && (c->source != NULL || !c->dry_run)) e = imports_write(c, &all);
	if (e == CTL_OK) imports_print(c, &all);
	if (e == CTL_OK && !c->json)
		out_note(
		    "note: a proxy needs a listener with `pool: %s`, and its `rack` in `proxy`. "
		    "Stop the Dynomite nodes: their writes to replicas fail",
		    all.items->name);
	imports_fini(&all);
	return e;
}

static enum ctl_exit import_run(struct ctl *c, const struct args *a)
{
	struct config *config = NULL;
	struct scratch text = { 0 };
	const char *mode = args_option(a, "mode");
	const bool is_cache = mode != NULL && strcmp(mode, pool_mode_name(MODE_CACHE)) == 0;
	if (mode != NULL && !is_cache && strcmp(mode, pool_mode_name(MODE_STORAGE)) != 0) {
		ctl_say("--mode must be storage or cache");
		return CTL_USAGE;
	}
	enum ctl_exit e = text_read(a->operands[0], &text);
	if (e == CTL_OK) e = config_take(a, a->operands[0], scratch_slice(&text), &config);
	if (e == CTL_OK && config->dynomite != NULL && is_cache) {
		ctl_say("a dyn_o_mite.yml becomes a storage pool: remove --mode");
		e = CTL_USAGE;
	} else if (e == CTL_OK && config->dynomite != NULL) {
		e = import_dynomite(c, a, config->dynomite);
	} else if (e == CTL_OK && (args_option(a, "store-port") || args_option(a, "own-host"))) {
		ctl_say("--store-port and --own-host are only for a dyn_o_mite.yml");
		e = CTL_USAGE;
	} else if (e == CTL_OK) {
		e = import_config(c, a, config, scratch_slice(&text));
	}
	scratch_fini(&text);
	config_free(&config);
	return e;
}

static const struct ctl_option import_options[] = {
	{ "update", 'u', NULL, "replace routes that differ; pools that exist stay as they are" },
	{ "mode", 0, "MODE", "of Redis pools: storage, or cache if the data can be reloaded" },
	LOSE_KEYS_OPTION,
	DYNOMITE_OPTIONS,
	FILE_OPTIONS,
};

const struct ctl_command cmd_import = {
	.name = "import",
	.operands = "FILE",
	.help = "import pools and routes from a twemproxy, mcrouter or Dynomite file",
	.more =
	    "Every server keeps its name in the ring, so that no key moves. All pools are created\n"
	    "or none; an identical pool that exists already is left alone. A proxy's native\n"
	    "configuration is accepted as well. For mcrouter, also pass its command-line options.\n"
	    "libketama's list of servers becomes one pool with distribution ketama_rj, named "
	    "after\n"
	    "the file or by --name.\n"
	    "Redis becomes a storage pool, unless you pass --mode cache. New Redis pools with a\n"
	    "cache's options, such as auto_eject_hosts, need --mode, and only they get it.\n"
	    "auto_eject_hosts is dropped, because it prevents moving keys. Such a cache gets\n"
	    "a gutter instead. Where the file's defaults differ from ours, the spec states them.\n"
	    "A dyn_o_mite.yml becomes one storage pool: its own rack has the primaries, and racks "
	    "with\n"
	    "the same tokens become replicas. That needs --lose-keys unless the racks are "
	    "identical.\n",
	.least = 1,
	.most = 1,
	.first = OPERAND_FILE,
	.makes_tree = true,
	.writes = true,
	.options = import_options,
	.run = import_run,
};
