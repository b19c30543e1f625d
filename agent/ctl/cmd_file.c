/* cmd_file.c - pools and files: import, export, diff, validate.
 *
 * import: the pools and routes of a nutcracker.yml, of mcrouter's file, or of a proxy's own. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "agent/ctl/cmd_route.h"
#include "agent/ctl/reach_guard.h"
#include "agent/view/cost.h"
#include "agent/view/out.h"
#include "agent/ctl/spec_change.h"
#include "agent/view/view.h"
#include "agent/notify/outputs.h"
#include "common/base/memory.h"
#include "common/model/config.h"
#include "common/import/mcrouter/reader.h"
#include "common/model/document/node.h"
#include "common/model/pool/pool_text.h"
#include "common/model/routes/route_spec.h"
#include "common/model/document/yaml.h"

/* --- reading a whole configuration --------------------------------------------------------- */

/* Those options of mcrouter's command line that shape pools and routes. */
/* clang-format off */
#define MCROUTER_OPTIONS(X) \
	X("route-prefix", 'R', "R/C", text, region, "mcrouter: region and cluster of keys without a prefix") \
	X("send-invalid-route-to-default", 0, NULL, flag, unknown_is_region, "mcrouter: an unknown prefix counts as none") \
	X("config-params", 0, "TEXT", text, params, "mcrouter: values for macros, NAME:VALUE,...") \
	X("server-timeout", 0, "MS", number, timeout_ms, "mcrouter: time for an answer; default 1000") \
	X("within-cluster-timeout-ms", 0, "MS", number, same_cluster_ms, "mcrouter: for pools of our cluster") \
	X("cross-cluster-timeout-ms", 0, "MS", number, same_region_ms, "mcrouter: for pools of another cluster") \
	X("cross-region-timeout-ms", 0, "MS", number, other_region_ms, "mcrouter: for pools of another region") \
	X("timeouts-until-tko", 0, "N", number, timeouts_until_down, "mcrouter: until a server is down; default 3") \
	X("probe-timeout-initial", 0, "MS", number, probe_initial_ms, "mcrouter: until its first probe; default 10000") \
	X("probe-timeout-max", 0, "MS", number, probe_max_ms, "mcrouter: between two probes; default 60000") \
	X("disable-tko-tracking", 0, NULL, flag, marks_none_down, "mcrouter: no server counts as down") \
	X("disable-miss-on-get-errors", 0, NULL, flag, errors_stay, "mcrouter: a failed read is an error") \
	X("enable-flush-cmd", 0, NULL, flag, allows_flush, "mcrouter: let flush_all through") \
	X("asynclog-disable", 0, NULL, flag, loses_deletes, "mcrouter: do not keep failed deletes") \
	X("delete-policy", 0, "WORD", text, delete_policy, "of failed deletes: spool, failover or both") \
	X("allow-only-gets", 0, NULL, flag, only_gets, "mcrouter: nothing is written") \
	X("big-value-split-threshold", 0, "N", number, piece_bytes, "mcrouter: store larger values in pieces") \
	X("big-value-batch-size", 0, "N", number, pieces_at_once, "mcrouter: so many pieces at the same time") \
	X("ssl-verify-peers", 0, NULL, flag, checks_servers, "mcrouter: check the servers' certificates") \
	X("pem-cert-path", 0, "FILE", text, certificate, "mcrouter: the proxies' certificate") \
	X("pem-key-path", 0, "FILE", text, key, "mcrouter: its key") \
	X("pem-ca-path", 0, "FILE", text, ca, "mcrouter: the authorities of the servers")
/* clang-format on */
#define AS_OPTION(name, letter, arg, kind, field, help) { name, letter, arg, help },

/* Each takes the value of a given option. False: it is wrong, which is printed. */
static bool take_text(const char *option, const char *value, const char **field)
{
	(void)option;
	*field = value;
	return true;
}

static bool take_flag(const char *option, const char *value, bool *field)
{
	(void)option, (void)value;
	*field = true;
	return true;
}

static bool take_number(const char *option, const char *value, uint32_t *field)
{
	return args_number(option, value, 0, NUMBER_MAX, field);
}

/* *given_out: the last option that was given, or NULL. */
static bool mcrouter_options_read(const struct args *a, struct mcrouter_options *o,
				  const char **given_out)
{
	const char *value;
	bool good = true;
	/* The tree has no listeners, but the file is only complete with one. */
	*o = (struct mcrouter_options){ MCROUTER_DEFAULTS, .ports = "11211" };
	*given_out = NULL;
#define TAKE(name, letter, arg, kind, field, help)                \
	if ((value = args_option(a, name)) != NULL) {             \
		*given_out = "--" name;                           \
		good &= take_##kind("--" name, value, &o->field); \
	}
	MCROUTER_OPTIONS(TAKE)
#undef TAKE
	return good;
}

enum file_form { FORM_SPEC, FORM_CONFIG, FORM_MCROUTER };

/* A proxy's configuration has pools in it, a spec is one. */
static enum file_form form_of(struct slice text)
{
	struct report r = { .label = "" };
	struct scratch plain = { 0 };
	enum file_form form = FORM_SPEC;
	scratch_puts(&plain, text);
	scratch_put(&plain, "", 1);
	mcrouter_blank_comments(plain.p, text.n);
	struct node *root = yaml_parse(plain.p, text.n, &r);
	if (root != NULL && mcrouter_is(root)) form = FORM_MCROUTER;
	else if (root != NULL && root->kind == NODE_MAP &&
		 (node_get(root, "pools") != NULL || config_is_nutcracker(root)))
		form = FORM_CONFIG;
	node_free(&root);
	report_fini(&r);
	scratch_fini(&plain);
	return form;
}

/* Prints every problem. */
static enum ctl_exit config_take(const struct args *a, const char *path, struct slice text,
				 struct config **config_out)
{
	struct mcrouter_options o;
	struct config_issues issues;
	const char *given;
	const enum file_form form = form_of(text);
	if (!mcrouter_options_read(a, &o, &given)) return CTL_USAGE;
	if (given != NULL && form == FORM_CONFIG) {
		ctl_say("%s is only for mcrouter's file, and %s is none", given, path);
		return CTL_USAGE;
	}
	enum err e = config_parse_mcrouter(text.p, text.n, path, form == FORM_MCROUTER ? &o : NULL,
					   config_out, &issues);
	out_issues(&issues);
	config_issues_fini(&issues);
	return e == ERR_NONE ? CTL_OK : CTL_REFUSED;
}

static const char *prefix_of(const struct args *a)
{
	const char *option = args_option(a, "prefix");
	return option != NULL ? option : "";
}

/* The file's routes, by the names that they have in the tree. NULL: --name is wrong. */
static json_t *config_routes(const struct args *a, const struct config *config)
{
	json_t *routes = routes_with_prefix(config->topology->routes, prefix_of(a));
	const char *name = args_option(a, "name");
	char *usual = xasprintf("%s" MCROUTER_ROUTE, prefix_of(a));
	if (name != NULL && strcmp(name, usual) != 0) {
		const bool good =
		    config->syntax == CONFIG_MCROUTER && json_object_get(routes, name) == NULL &&
		    json_object_set(routes, name, json_object_get(routes, usual)) == 0;
		json_object_del(routes, usual);
		if (!good) {
			ctl_say(
			    "--name needs mcrouter's file, and a name that the file does not use");
			json_decref(routes);
			routes = NULL;
		}
	}
	free(usual);
	return routes;
}

/* --- import -------------------------------------------------------------------------------- */

/* One pool on its way into the tree. */
struct import {
	char *name;
	struct scratch text;
	bool same;  /* the tree has it already, just so */
	bool stays; /* the tree has it with another spec, which --update leaves alone */
	bool made;
	struct tombstone tombstone;
};

struct import_list {
	struct import *items;
	uint32_t count;
	struct topology pools; /* of the file, by their names in the tree; all texts are borrowed */
	json_t *routes;	       /* of the file, by their names in the tree */
	struct tree_routes before;
	bool updates; /* --update */
	bool lose_keys;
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

/* The spec must be read back as the pool that it was made of, names in the ring and all. */
static bool import_is_faithful(const struct import *in, const struct pool_spec *pool)
{
	struct spec *spec;
	struct config_issues issues;
	bool same = false;
	spec_parse(in->text.p, in->text.n, in->name, in->name, &spec, &issues);
	if (spec != NULL) {
		json_t *a = pool_spec_to_json(pool), *b = pool_spec_to_json(spec->pool);
		/* Tokens of cas are tagged where rings change by steps: a pool here can grow. */
		json_object_del(a, "cas_tags");
		json_object_del(b, "cas_tags");
		same = a != NULL && b != NULL && json_equal(a, b);
		json_decref(a);
		json_decref(b);
	} else out_issues(&issues);
	config_issues_fini(&issues);
	spec_free(&spec);
	return same;
}

/* May nothing in this pool be lost? Its file does not say so. A pool whose keys change servers as
 * soon as one fails can only be a cache; any other Redis may be a store, and is treated with the
 * care that a store needs. */
static bool import_is_store(const struct pool_spec *p)
{
	return p->protocol == PROTOCOL_REDIS && !p->auto_eject_hosts &&
	       p->failover != FAILOVER_POOL && p->distribution != RING_RANDOM;
}

static void import_explain(const struct import *in, const struct pool_spec *p)
{
	if (import_is_store(p))
		out_note("%s: imported as a store (mode: storage): its servers are never emptied, "
			 "and no "
			 "key may be lost. If it is a cache: twinringctl pool set %s mode=cache",
			 in->name, in->name);
	else if (p->protocol == PROTOCOL_REDIS)
		out_note(
		    "%s: imported as a cache (mode: cache), since its keys change servers when one "
		    "fails: a server that fails is emptied before it serves again",
		    in->name);
	if (p->auto_eject_hosts)
		out_note(
		    "%s: auto_eject_hosts is left out, as no keys can be moved with it. Agents "
		    "with `nanny: true` eject failing servers instead, for all proxies at once",
		    in->name);
}

/* The pool as people write it, with its mode first. */
static json_t *import_document(const struct pool_spec *pool, bool store)
{
	json_t *doc = json_object(), *rest = pool_text_native(pool);
	if (pool->protocol == PROTOCOL_REDIS)
		json_object_set_new(doc, "mode", json_string(store ? "storage" : "cache"));
	/* What the mode says already. */
	json_object_del(rest, store ? "failover" : "transactions");
	json_object_update(doc, rest);
	json_decref(rest);
	return doc;
}

static enum ctl_exit import_make(struct import *in, const struct pool_spec *from,
				 enum config_syntax syntax, const char *prefix)
{
	struct pool_spec pool = *from; /* its texts are borrowed */
	bool store = import_is_store(from);
	pool.auto_eject_hosts = false;
	/* mcrouter gives no keys of a dead server to its neighbours: its routes decide. */
	if (store || syntax == CONFIG_MCROUTER) pool.failover = FAILOVER_ERROR;
	else if (pool.protocol == PROTOCOL_REDIS) pool.transactions = TRANSACTIONS_PER_SERVER;
	json_t *doc = import_document(&pool, store);
	in->name = xasprintf("%s%s", prefix, pool.name);
	if (pool.failover == FAILOVER_POOL)
		json_object_set_new(doc, "failover",
				    json_sprintf("pool:%s%s", prefix, pool.failover_pool));
	yaml_emit(doc, 0, &in->text);
	json_decref(doc);
	if (!view_name_ok(in->name)) return CTL_REFUSED;
	import_explain(in, from);
	if (pool.failover == FAILOVER_POOL || import_is_faithful(in, &pool)) return CTL_OK;
	ctl_say("pool '%s' cannot be written as a spec that means the same", pool.name);
	return CTL_REFUSED;
}

/* Is there room for it in the tree? */
static enum ctl_exit import_check(struct ctl *c, struct import *in, bool updates)
{
	struct pool_view now;
	enum store_rc rc = view_read(c->client, in->name, VIEW_SPEC | VIEW_STATE, &now);
	enum ctl_exit e = rc == STORE_NO_NODE ? CTL_OK : ctl_exit_of(rc, in->name);
	if (e == CTL_OK && now.spec_node.rc == STORE_OK) {
		in->same = slice_eq(scratch_slice(&in->text),
				    (struct slice){ now.spec_node.data, now.spec_node.n });
		in->stays = !in->same && updates;
		if (!in->same && !updates) {
			ctl_say("pool '%s' exists already, with another spec: `twinringctl diff` "
				"shows the difference, and --update leaves the pool as it is",
				in->name);
			e = CTL_REFUSED;
		}
	}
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
		out_note("note: listening at %s for %s%s stays a matter of each proxy's own "
			 "configuration",
			 addresses, prefix_of(a), l->pool != NULL ? l->pool : l->route);
		free(addresses);
	}
}

static enum ctl_exit import_config(struct ctl *c, const struct args *a, const struct config *config)
{
	const struct topology *t = config->topology;
	struct import_list all = { .count = t->pool_count,
				   .routes = config_routes(a, config),
				   .updates = args_option(a, "update") != NULL,
				   .lose_keys = lose_keys_given(a) };
	enum ctl_exit e = all.routes != NULL ? CTL_OK : CTL_USAGE;
	all.items = xcalloc(all.count + 1, sizeof(*all.items));
	all.pools.pools = xcalloc(all.count + 1, sizeof(*all.pools.pools));
	for (uint32_t i = 0; i < all.count && e == CTL_OK; i++) {
		e = import_make(&all.items[i], &t->pools[i], config->syntax, prefix_of(a));
		all.pools.pools[i] = t->pools[i];
		all.pools.pools[all.pools.pool_count++].name = all.items[i].name;
	}
	if (e == CTL_OK && (c->source != NULL || !c->dry_run)) e = imports_write(c, &all);
	if (e == CTL_OK) imports_print(c, &all);
	if (e == CTL_OK && !c->json) import_note_listeners(a, config);
	imports_fini(&all);
	return e;
}

static enum ctl_exit import_run(struct ctl *c, const struct args *a)
{
	struct config *config = NULL;
	struct scratch text = { 0 };
	enum ctl_exit e = text_read(a->operands[0], &text);
	if (e == CTL_OK) e = config_take(a, a->operands[0], scratch_slice(&text), &config);
	if (e == CTL_OK) e = import_config(c, a, config);
	scratch_fini(&text);
	config_free(&config);
	return e;
}

/* clang-format off */
#define FILE_OPTIONS \
	{ "prefix", 'p', "P", "put before the name of each pool and route of the file" }, \
	{ "name", 0, "NAME", "of the route that mcrouter's file becomes; default " MCROUTER_ROUTE }, \
	MCROUTER_OPTIONS(AS_OPTION) \
	{ NULL, 0, NULL, NULL }
/* clang-format on */

static const struct ctl_option import_options[] = {
	{ "update", 'u', NULL, "replace routes that differ; pools that exist stay as they are" },
	LOSE_KEYS_OPTION,
	FILE_OPTIONS,
};

const struct ctl_command cmd_import = {
	.name = "import",
	.operands = "FILE",
	.help = "write the pools and routes of a nutcracker.yml or of mcrouter's file",
	.more =
	    "Every server keeps its name in the ring, so that no key moves. All pools are made\n"
	    "or none; a pool that is there already, just so, is left alone. A proxy's native\n"
	    "configuration is taken as well. mcrouter's file needs the options that mcrouter had.\n"
	    "Redis becomes a store (mode: storage), or a cache where auto_eject_hosts is true.\n"
	    "auto_eject_hosts itself is left out: with it no keys can be moved.\n",
	.least = 1,
	.most = 1,
	.first = OPERAND_FILE,
	.makes_tree = true,
	.writes = true,
	.options = import_options,
	.run = import_run,
};

/* --- what is in force, as configuration for others ----------------------------------------- */

#define EXPORT_SPOOL "/var/lib/twinring-proxy/deletes"

struct export
{
	struct ctl *ctl;
	const struct pool_views *views;
	json_t *routes; /* NULL: one pool is exported */
	struct scratch *out;
	uint32_t port;
	bool masked; /* some pool has a password that is not shown */
};

/* The pool in force, with the servers that its state ejects marked: texts are the view's. */
static struct pool_spec export_pool(struct export *x, const struct pool_view *v)
{
	static char mask[] = SECRET_MASK;
	struct pool_spec p = *view_pool(v);
	if (p.auth_password != NULL && !x->ctl->secrets) {
		p.auth_password = mask;
		x->masked = true;
	}
	p.servers = xcalloc(p.server_count + 1, sizeof(*p.servers));
	for (uint32_t i = 0; i < p.server_count; i++) {
		p.servers[i] = view_pool(v)->servers[i];
		const struct ejection *e = pool_state_ejection(&v->state, p.servers[i].ring_name);
		p.servers[i].ejected = e != NULL;
		p.servers[i].held = e != NULL && e->held;
	}
	return p;
}

static enum ctl_exit export_refuse(const char *pool, const char *why)
{
	ctl_say("pool '%s': %s", pool, why);
	return CTL_REFUSED;
}

/* --- formats ------------------------------------------------------------------------------- */

/* Where pool `i` is to listen, which the tree does not know: the operator edits it. */
static void export_listen(const struct export *x, uint32_t i, char out[32])
{
	snprintf(out, 32, "127.0.0.1:%u", (x->port + i) & 0xffff);
}

/* Each route that is no part of another one gets a listener, behind those of the pools. */
static void export_routes(const struct export *x, json_t *doc)
{
	json_t *listeners = json_object_get(doc, "listeners"), *route;
	const struct topology t = { .routes = x->routes };
	const char *name;
	json_object_set(doc, "routes", x->routes);
	json_object_foreach (x->routes, name, route) {
		char listen[32];
		if (routes_have_as_part(x->routes, name)) continue;
		export_listen(x, (uint32_t)json_array_size(listeners), listen);
		json_array_append_new(listeners,
				      json_pack("{s:s, s:s}", "listen", listen, "route", name));
		if (route_has_type(&t, name, ROUTE_SPOOL))
			json_object_set_new(doc, "proxy",
					    json_pack("{s:s}", "spool", EXPORT_SPOOL));
	}
}

static enum ctl_exit export_native(struct export *x)
{
	json_t *pools = json_object(), *listeners = json_array();
	for (uint32_t i = 0; i < x->views->count; i++) {
		char listen[32];
		struct pool_spec p = export_pool(x, &x->views->items[i]);
		export_listen(x, i, listen);
		json_object_set_new(pools, p.name, pool_text_native(&p));
		json_array_append_new(listeners,
				      json_pack("{s:s, s:s}", "listen", listen, "pool", p.name));
		free(p.servers);
	}
	json_t *doc = json_pack("{s:o, s:o}", "listeners", listeners, "pools", pools);
	if (json_object_size(x->routes) > 0) export_routes(x, doc);
	if (x->ctl->json) out_json(json_incref(doc));
	else yaml_emit(doc, 0, x->out);
	json_decref(doc);
	return CTL_OK;
}

static enum ctl_exit export_nutcracker(struct export *x)
{
	enum ctl_exit e = CTL_OK;
	for (uint32_t i = 0; i < x->views->count && e == CTL_OK; i++) {
		char listen[32], why[200];
		struct pool_spec p = export_pool(x, &x->views->items[i]);
		export_listen(x, i, listen);
		if (!output_nutcracker(&p, listen, x->out, why, sizeof(why)))
			e = export_refuse(p.name, why);
		free(p.servers);
	}
	return e;
}

/* libketama's ring is made of addresses, in its own way: would it find a key where we do? */
static void export_compare_ketama(const struct pool_spec *p)
{
	bool same = p->distribution == RING_KETAMA_RJ || p->distribution == RING_KETAMA_WAYFAIR_LIB;
	for (uint32_t i = 0; i < p->server_count; i++) same &= p->servers[i].name == NULL;
	if (!same)
		out_note("pool %s: warning: libketama will place keys on other servers than this "
			 "pool does",
			 p->name);
}

static enum ctl_exit export_ketama(struct export *x)
{
	char why[200];
	enum ctl_exit e = CTL_OK;
	if (x->views->count != 1) {
		ctl_say("a ketama.servers has one pool: give its name");
		return CTL_USAGE;
	}
	struct pool_spec p = export_pool(x, &x->views->items[0]);
	if (!output_ketama(&p, x->out, why, sizeof(why))) e = export_refuse(p.name, why);
	else export_compare_ketama(&p);
	free(p.servers);
	return e;
}

static const struct {
	const char *name;
	enum ctl_exit (*run)(struct export *x);
} formats[] = {
	{ "native", export_native },
	{ "nutcracker", export_nutcracker },
	{ "ketama", export_ketama },
};

/* --- the command --------------------------------------------------------------------------- */

static enum ctl_exit export_check(const struct pool_views *views)
{
	for (uint32_t i = 0; i < views->count; i++) {
		const struct pool_view *v = &views->items[i];
		if (view_pool(v) != NULL) continue;
		ctl_say("pool '%s' is not in force: %s: %s", v->name, v->problem.where,
			v->problem.why);
		return CTL_REFUSED;
	}
	return CTL_OK;
}

static enum ctl_exit export_run(struct ctl *c, const struct args *a)
{
	const char *format = args_option(a, "format");
	size_t i = 0, n = sizeof(formats) / sizeof(formats[0]);
	while (format != NULL && i < n && strcmp(formats[i].name, format) != 0) i++;
	if (i == n) {
		ctl_say("--format must be native, nutcracker or ketama, not '%s'", format);
		return CTL_USAGE;
	}
	struct pool_views views;
	struct tree_routes routes = { 0 };
	struct scratch text = { 0 };
	struct export x = { .ctl = c, .views = &views, .out = &text };
	const char *port = args_option(a, "port");
	if (!args_number("--port", port != NULL ? port : "22121", 1, 65535, &x.port))
		return CTL_USAGE;
	enum ctl_exit e = views_read(c, a->count > 0 ? a->operands[0] : NULL, VIEW_STATE, &views);
	if (e == CTL_OK) e = export_check(&views);
	if (e == CTL_OK && a->count == 0) e = routes_read(c, &routes);
	x.routes = routes.all;
	if (e == CTL_OK) e = formats[i].run(&x);
	if (e == CTL_OK && formats[i].run != export_native && json_object_size(x.routes) > 0)
		out_note("note: routes are left out, as only the native format has them");
	json_decref(routes.all);
	if (e == CTL_OK && x.masked)
		out_note(
		    "passwords are masked, and refused as they are in a configuration: --secrets "
		    "prints them");
	if (e == CTL_OK && text.n > 0 && c->json)
		out_json(json_pack("{s:s, s:o}", "format", formats[i].name, "text",
				   json_stringn(text.p, text.n)));
	else if (e == CTL_OK && text.n > 0) out_text(scratch_slice(&text));
	scratch_fini(&text);
	views_fini(&views);
	return e;
}

static const struct ctl_option export_options[] = {
	{ "format", 'f', "FORMAT", "native (default), nutcracker or ketama" },
	{ "port", 'p', "N", "the first pool listens there, the next one above; default 22121" },
	{ NULL, 0, NULL, NULL },
};

const struct ctl_command cmd_export = {
	.name = "export",
	.operands = "[POOL]",
	.help = "print what is in force as configuration: native, nutcracker.yml, ketama.servers",
	.more =
	    "Servers that are ejected are marked in native; in the others they are left out,\n"
	    "unless their keys stay theirs (failover: error or pool:NAME). A pool that the\n"
	    "other program could not have is refused. Passwords are masked: a file that is to be\n"
	    "used as configuration needs --secrets. Without POOL, native has the routes, too.\n",
	.most = 1,
	.first = OPERAND_POOL,
	.options = export_options,
	.run = export_run,
};

/* --- what a spec would change of what is in force ------------------------------------------ */

static void diff_tell(const struct pool_view *v, const json_t *diff, const struct cost *cost)
{
	if (view_pool(v) == NULL)
		out_note("note: nothing is in force yet (%s: %s)", v->problem.where,
			 v->problem.why);
	if (compare_differs(diff)) compare_print(diff, cost);
	else out_line("%s: no difference", v->name);
}

/* The spec that `import` would write for this pool. */
static enum ctl_exit diff_spec_of_config(const struct args *a, const struct config *config,
					 struct scratch *text_out)
{
	const char *name = a->operands[0], *prefix = prefix_of(a);
	const struct pool_spec *p =
	    slice_begins(slice_of(name), slice_of(prefix))
		? topology_pool(config->topology, slice_of(name + strlen(prefix)))
		: NULL;
	struct import in = { 0 };
	if (p == NULL) {
		ctl_say("%s has no pool or route '%s'", a->operands[1], name);
		return CTL_REFUSED;
	}
	enum ctl_exit e = import_make(&in, p, config->syntax, prefix);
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
		if (config != NULL) e = diff_spec_of_config(a, config, &file);
		if (e == CTL_OK) e = views_read(c, name, VIEW_SPEC | VIEW_STATE, &views);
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
	.help = "what the spec, or FILE, would change of what is in force",
	.more =
	    "Servers by name, options, how many keys change their server and what becomes of "
	    "them,\n"
	    "and each server's share now and then, computed on 100,000 sample keys with both "
	    "rings.\n"
	    "Ejections are left out on both sides. FILE is a spec, or a file that `import` takes,\n"
	    "with the same options: then its pool or route of this name is compared.\n",
	.options = diff_options,
	.least = 1,
	.most = 2,
	.first = OPERAND_POOL,
	.run = diff_run,
};

/* --- every problem of a spec or a configuration, with line and column ---------------------- */

/* "dir/alpha.yml" is likely the pool alpha's. */
static char *name_of_file(const char *path)
{
	const char *base = strrchr(path, '/');
	base = base != NULL ? base + 1 : path;
	size_t n = strcspn(base, ".");
	return n > 0 && *base != '-' ? xstrndup(base, n) : xstrdup("pool");
}

/* A spec in a file; against the tree when --pool says which one it is for. */
static enum ctl_exit validate_spec(struct ctl *c, const struct args *a, struct slice text,
				   struct config_issues *issues)
{
	const char *pool = args_option(a, "pool");
	struct pool_view now = { 0 };
	enum ctl_exit e = CTL_OK;
	if (pool != NULL && !view_name_ok(pool)) return CTL_REFUSED;
	if (pool != NULL) e = ctl_open(c);
	if (e == CTL_OK && pool != NULL) {
		enum store_rc rc = view_read(c->client, pool, VIEW_SPEC | VIEW_STATE, &now);
		if (rc != STORE_NO_NODE) e = ctl_exit_of(rc, pool);
	} else now.name = name_of_file(a->operands[0]);
	if (e == CTL_OK) e = spec_check(c, &now, text, a->operands[0], NULL, issues);
	view_fini(&now);
	return e;
}

static enum ctl_exit validate_file(struct ctl *c, const struct args *a,
				   struct config_issues *issues)
{
	struct scratch text = { 0 };
	enum ctl_exit e = text_read(a->operands[0], &text);
	if (e == CTL_OK && form_of(scratch_slice(&text)) != FORM_SPEC) {
		struct config *config;
		enum err parsed = config_parse(text.p, text.n, a->operands[0], &config, issues);
		e = parsed == ERR_NONE ? CTL_OK : CTL_REFUSED;
		config_free(&config);
	} else if (e == CTL_OK) e = validate_spec(c, a, scratch_slice(&text), issues);
	scratch_fini(&text);
	return e;
}

static enum ctl_exit validate_pool(struct ctl *c, const char *pool, struct config_issues *issues)
{
	struct pool_views views;
	char path[STORE_PATH_MAX];
	enum ctl_exit e = views_read(c, pool, VIEW_SPEC | VIEW_STATE, &views);
	if (e == CTL_OK) {
		const struct pool_view *v = views.items;
		struct slice text = { v->spec_node.data, v->spec_node.n };
		view_path(pool, "spec", path);
		e = ctl_exit_of(v->spec_node.rc, path);
		if (e == CTL_OK) e = spec_check(c, v, text, path, NULL, issues);
	}
	views_fini(&views);
	return e;
}

static enum ctl_exit validate_run(struct ctl *c, const struct args *a)
{
	const char *what = a->operands[0];
	struct config_issues issues = { 0 };
	bool file = strcmp(what, "-") == 0 || access(what, F_OK) == 0 ||
		    args_option(a, "pool") != NULL || strchr(what, '/') != NULL;
	enum ctl_exit e = file ? validate_file(c, a, &issues) : validate_pool(c, what, &issues);
	bool checked = e == CTL_OK || issues.count > 0;
	if (checked && c->json)
		out_json(json_pack("{s:b, s:o}", "valid", e == CTL_OK, "issues",
				   out_issues_json(&issues)));
	else out_issues(&issues);
	if (checked && !c->json) out_line("%s: %s", what, e == CTL_OK ? "valid" : "invalid");
	config_issues_fini(&issues);
	return e;
}

static const struct ctl_option validate_options[] = {
	{ "pool", 'p', "POOL", "check a file as the next spec of this pool of the tree" },
	{ NULL, 0, NULL, NULL },
};

const struct ctl_command cmd_validate = {
	.name = "validate",
	.operands = "FILE|POOL",
	.help = "check a spec: a file, or a pool of the tree",
	.more =
	    "A file may also be a proxy's configuration or a nutcracker.yml. With --pool it is\n"
	    "also checked against the tree: how many servers would be lost at once, and whether\n"
	    "its failover leads anywhere.\n",
	.least = 1,
	.most = 1,
	.first = OPERAND_FILE,
	.options = validate_options,
	.run = validate_run,
};
