/* cmd_pool.c - pools: add, set, show, list, remove. */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "agent/change/split_change.h"
#include "agent/ctl/args.h"
#include "agent/ctl/commands/commands.h"
#include "agent/ctl/open_tree.h"
#include "agent/ctl/route_names.h"
#include "agent/ctl/routes_node.h"
#include "agent/ctl/spec/edit.h"
#include "agent/ctl/spec/gutter_rights.h"
#include "agent/ctl/spec/last_good_spec.h"
#include "agent/ctl/spec/list_mistakes.h"
#include "agent/ctl/spec/pool_removal.h"
#include "agent/ctl/spec/spec_change.h"
#include "agent/ctl/spec/wrong_protocol.h"
#include "agent/store/store_client.h"
#include "agent/view/out.h"
#include "agent/view/tree_transition.h"
#include "agent/view/view.h"
#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/model/pool/advice.h"
#include "common/model/pool/pool_text.h"
#include "common/model/pool/replication.h"
#include "common/model/pool/secret_mask.h"

enum { ASSIGNS_MAX = CTL_OPERANDS_MAX };

/* --- KEY=VALUE and --from ------------------------------------------------------------------ */

/* What the command line wants of a pool. */
struct wanted {
	struct ctl *ctl;
	const struct args *args;
	struct scratch file; /* of --from */
	const char *version; /* of --if-version, or NULL */
};

/* The text of `now`, or `file` unless that is NULL, with the edits of the command line. */
static enum ctl_exit wanted_edit(const struct args *a, const struct pool_view *now,
				 const struct scratch *file, struct scratch *text_out)
{
	struct assign *owners = xcalloc(ASSIGNS_MAX, sizeof(*owners));
	struct edit *edits = xcalloc(ASSIGNS_MAX, sizeof(*edits));
	enum ctl_exit e = list_mistakes_check(a);
	uint32_t n = 0;
	for (unsigned i = 1; i < a->count && e == CTL_OK; i++, n++) {
		struct err_at why;
		if (assign_parse(a->operands[i], &owners[n], &edits[n], &why)) continue;
		ctl_say("%s: %s", why.where, why.why);
		e = CTL_USAGE;
	}
	if (e == CTL_OK && file != NULL)
		e = spec_edit_text(scratch_slice(file), args_option(a, "from"), edits, n, text_out);
	else if (e == CTL_OK) e = spec_change_edits(now, edits, n, text_out);
	for (uint32_t i = 0; i < n; i++) assign_fini(&owners[i]);
	free(owners);
	free(edits);
	return e;
}

/* The version of the node, or the modification id that `status --verbose` shows. */
static bool version_is(const struct pool_view *now, const char *text)
{
	char *end;
	long long version = strtoll(text, &end, 10);
	const struct store_stat *stat = &now->spec_node.stat;
	return end != text && *end == '\0' && (version == stat->version || version == stat->mzxid);
}

static enum ctl_exit wanted_text(void *ctx, const struct pool_view *now, struct scratch *text_out)
{
	struct wanted *w = ctx;
	if (w->version != NULL && !version_is(now, w->version)) {
		ctl_say("%s: the version is %d, not %s: nothing was changed", now->name,
			now->spec_node.stat.version, w->version);
		return CTL_CONFLICT;
	}
	bool whole = args_option(w->args, "from") != NULL;
	return wanted_edit(w->args, now, whole ? &w->file : NULL, text_out);
}

static enum ctl_exit wanted_read(struct wanted *w)
{
	const char *path = args_option(w->args, "from");
	if (path != NULL) return text_read(path, &w->file);
	if (w->args->count > 1) return CTL_OK;
	const char *name = w->args->command->name;
	ctl_say("usage: twinringctl %s NAME KEY=VALUE..., or %s --from FILE NAME", name, name);
	return CTL_USAGE;
}

/* --- add ----------------------------------------------------------------------------------- */

static enum ctl_exit pool_write_new(struct ctl *c, const char *pool, struct slice text,
				    bool lose_keys)
{
	char path[STORE_PATH_MAX];
	struct tombstone tombstone;
	view_path(pool, "spec", path);
	if (!open_tree_allows_spec(c, pool, text)) return CTL_REFUSED;
	if (c->dry_run) {
		spec_show_dry(c, path, text);
		return CTL_OK;
	}
	enum ctl_exit e = pool_create(c, pool, text, lose_keys, &tombstone);
	tombstone_fini(&tombstone);
	if (e != CTL_OK) return e;
	operator_log(c, pool, "pool added", "");
	if (c->json)
		out_json(json_pack("{s:s, s:i, s:b}", "pool", pool, "version", 0, "written", 1));
	else out_line("%s: added", pool);
	return CTL_OK;
}

/* The default is twemproxy's and must stay. With ketama it puts queue:0 to queue:63 on two of four
 * servers. The other distributions either spread such keys, or reproduce a program with its hash.
 */
static void advise_on_hash(const char *pool, struct slice text)
{
	json_t *doc = edit_document(text);
	const char *distribution = json_string_value(json_object_get(doc, "distribution"));
	if (doc != NULL && json_object_get(doc, "hash") == NULL &&
	    (distribution == NULL || strcmp(distribution, "ketama") == 0))
		out_note(
		    "note: the default hash, fnv1a_64, puts keys such as queue:1 and queue:2 on "
		    "one server. %s",
		    ADVISE(BETTER_HASH, .pool = pool));
	json_decref(doc);
}

/* The default is memcached, so people forget the option for Redis. */
static void advise_on_protocol(const struct pool_spec *pool, struct slice text)
{
	json_t *doc = edit_document(text);
	if (json_object_get(doc, "protocol") == NULL) wrong_protocol_warn_of_pool(pool);
	json_decref(doc);
}

static enum ctl_exit pool_add_new(struct ctl *c, const struct args *a, const struct pool_view *none)
{
	struct wanted w = { .ctl = c, .args = a };
	struct scratch text = { 0 };
	struct spec *spec = NULL;
	const char *from = args_option(a, "from");
	enum ctl_exit e = wanted_read(&w);
	if (e == CTL_OK) e = wanted_text(&w, none, &text);
	if (e == CTL_OK)
		e = spec_check(c, none, scratch_slice(&text), from != NULL ? from : none->name,
			       &spec, NULL);
	if (e == CTL_OK)
		e = pool_write_new(c, none->name, scratch_slice(&text), lose_keys_given(a));
	else if (e == CTL_REFUSED) ctl_say("%s: refused, nothing was changed", none->name);
	if (e == CTL_OK) advise_on_hash(none->name, scratch_slice(&text));
	if (e == CTL_OK && spec != NULL) gutter_rights_warn(NULL, spec->pool);
	if (e == CTL_OK && spec != NULL) advise_on_protocol(spec->pool, scratch_slice(&text));
	spec_free(&spec);
	scratch_fini(&text);
	scratch_fini(&w.file);
	return e;
}

static enum ctl_exit pool_add_run(struct ctl *c, const struct args *a)
{
	const char *pool = a->operands[0];
	struct pool_view now = { 0 };
	if (!view_name_ok(pool)) return CTL_REFUSED;
	enum ctl_exit e = ctl_open(c);
	if (e != CTL_OK) return e;
	enum store_rc rc = view_read(c->client, pool, VIEW_SPEC, &now);
	if (rc == STORE_OK && now.spec_node.rc == STORE_OK) {
		ctl_say("pool '%s' exists already: see pool set", pool);
		e = CTL_REFUSED;
	} else if (rc != STORE_OK && rc != STORE_NO_NODE) e = ctl_exit_of(rc, pool);
	else e = pool_add_new(c, a, &now);
	if (e == CTL_OK) open_tree_warn_of_password(c, pool);
	if (e == CTL_OK && view_lacks_init(c->client))
		out_note("warning: %s", ADVISE(INIT_LATE, 0));
	view_fini(&now);
	return e;
}

static const struct ctl_option add_options[] = {
	{ "from", 'f', "FILE", "the spec, YAML or JSON; - for standard input" },
	LOSE_KEYS_OPTION,
	{ NULL, 0, NULL, NULL },
};

const struct ctl_command cmd_pool_add = {
	.name = "pool add",
	.operands = "NAME [KEY=VALUE]...",
	.help = "create a pool from a spec",
	.more =
	    "With --from the text is kept as it is; KEY=VALUE then changes it as pool set does.\n"
	    "Omitted options have built-in defaults, which pool show --effective prints.\n",
	.least = 1,
	.most = CTL_OPERANDS_MAX,
	.makes_tree = true,
	.writes = true,
	.options = add_options,
	.run = pool_add_run,
};

/* --- set ----------------------------------------------------------------------------------- */

/* "timeout_ms=200 redis_users=<masked>", for the log, which the web page shows to anyone. */
static void put_assignments(const struct args *a, struct scratch *out)
{
	for (unsigned i = 1; i < a->count; i++) {
		const char *text = a->operands[i];
		const struct slice key = { text, strcspn(text, "=") };
		if (i > 1) scratch_puts(out, SLICE(" "));
		if (secret_may_be_at(key) && strlen(text) > key.n + 1)
			scratch_printf(out, "%.*s=" SECRET_MASK, (int)key.n, text);
		else scratch_printf(out, "%.200s", text);
	}
}

static enum ctl_exit pool_set_run(struct ctl *c, const struct args *a)
{
	struct scratch how = { 0 };
	put_assignments(a, &how);
	struct wanted w = { .ctl = c, .args = a, .version = args_option(a, "if-version") };
	enum ctl_exit e = wanted_read(&w);
	const char *from = args_option(a, "from");
	struct spec_change change = { .pool = a->operands[0],
				      .fn = wanted_text,
				      .ctx = &w,
				      .label = from,
				      .done = "changed",
				      .how = how.p,
				      .lose_keys = lose_keys_given(a),
				      .wait = args_option(a, "wait") != NULL };
	if (e == CTL_OK) e = spec_change(c, &change);
	if (e == CTL_OK && from != NULL) open_tree_warn_of_password(c, change.pool);
	scratch_fini(&how);
	scratch_fini(&w.file);
	return e;
}

static const struct ctl_option set_options[] = {
	{ "from", 'f', "FILE", "a whole new spec, YAML or JSON; - for standard input" },
	{ "if-version", 'i', "N", "write only if the spec still has this version" },
	WAIT_OPTION,
	LOSE_KEYS_OPTION,
	{ NULL, 0, NULL, NULL },
};

const struct ctl_command cmd_pool_set = {
	.name = "pool set",
	.operands = "NAME [KEY=VALUE]...",
	.help = "change a pool's spec",
	.more =
	    "KEY is an option of the spec, or GROUP.KEY: timeout_ms=200 health.fall=5\n"
	    "pins.s1=out. VALUE is text for options that are text, else JSON, or YAML on one\n"
	    "line: 'databases={1: sessions}'. KEY= removes the key, so that the default applies.\n"
	    "The spec's comments and layout are kept. The command tells you if it cannot keep "
	    "them.\n"
	    "Options that applied only to an earlier change are removed: confirm_loss,\n"
	    "confirm_shrink_to, has_data, and transition=instant of a storage pool.\n",
	.least = 1,
	.most = CTL_OPERANDS_MAX,
	.first = OPERAND_POOL,
	.writes = true,
	.options = set_options,
	.run = pool_set_run,
};

/* --- earlier specs ------------------------------------------------------------------------- */

/* Specs, and not the one that is there now: how many steps back is each. While that one is refused
 * or deleted, the first is the one in force. */
static enum ctl_exit earlier_read(struct ctl *c, const char *pool, json_t **out)
{
	struct pool_views views;
	json_t *all = NULL;
	size_t i;
	json_t *one;
	*out = json_array();
	enum ctl_exit e = views_read(c, pool, VIEW_SPEC | VIEW_STATE | VIEW_STATUS, &views);
	if (e == CTL_OK) e = history_read(c, pool, &all);
	json_t *in_force = e == CTL_OK ? last_good_spec(c->client, views.items, all) : NULL;
	if (in_force != NULL) json_array_append_new(*out, in_force);
	json_array_foreach (all, i, one) {
		const struct client_node *now = &views.items->spec_node;
		bool same = now->rc == STORE_OK && slice_eq(slice_of(out_string(one, "spec")),
							    (struct slice){ now->data, now->n });
		if (one != in_force && (i > 0 || !same)) json_array_append(*out, one);
	}
	json_decref(all);
	views_fini(&views);
	return e;
}

static void history_print(const json_t *specs)
{
	static const char *const headings[] = { "BACK", "WRITTEN", "BY", "CHANGE" };
	struct table t;
	size_t i;
	const json_t *one;
	table_begin(&t, headings, 4);
	json_array_foreach (specs, i, one) {
		char time[32] = "-";
		if (out_integer(one, "time") != 0)
			out_time((uint64_t)out_integer(one, "time"), time);
		table_printf(&t, "%zu", i + 1);
		table_text(&t, time);
		table_text(&t, out_string(one, "by"));
		table_text(&t, out_string(one, "what"));
	}
	table_print(&t, "no earlier specs");
}

static json_t *history_spec_json(const struct ctl *c, const char *text)
{
	struct scratch with_hashes = { 0 }, shown = { 0 };
	if (c->secrets) return json_string(text);
	spec_show_text(c, slice_of(text), &with_hashes);
	secret_mask_hashes(scratch_slice(&with_hashes), &shown);
	json_t *out = json_stringn(shown.p, shown.n);
	scratch_fini(&with_hashes);
	scratch_fini(&shown);
	return out != NULL ? out : json_null();
}

static enum ctl_exit pool_history_run(struct ctl *c, const struct args *a)
{
	json_t *specs, *one;
	size_t i;
	enum ctl_exit e = earlier_read(c, a->operands[0], &specs);
	json_array_foreach (specs, i, one)
		json_object_set_new(one, "spec", history_spec_json(c, out_string(one, "spec")));
	if (e == CTL_OK && c->json) out_json(json_incref(specs));
	else if (e == CTL_OK) history_print(specs);
	json_decref(specs);
	return e;
}

const struct ctl_command cmd_pool_history = {
	.name = "pool history",
	.operands = "NAME",
	.help = "list a pool's earlier specs, with time and author",
	.more = "Lists the last 10 specs that twinringctl wrote or replaced. BACK is the number to "
		"pass\n"
		"to pool rollback. --json also prints their texts.\n",
	.least = 1,
	.most = 1,
	.first = OPERAND_POOL,
	.run = pool_history_run,
};

static enum ctl_exit rollback_text(void *ctx, const struct pool_view *now, struct scratch *text_out)
{
	(void)now;
	scratch_puts(text_out, scratch_slice(ctx));
	return CTL_OK;
}

/* Somebody deleted it with another program; the pool itself is there. */
static bool spec_is_gone(struct ctl *c, const char *pool)
{
	char path[STORE_PATH_MAX];
	view_path(pool, "spec", path);
	struct client_node n = client_get(c->client, path, CLIENT_ONCE);
	bool gone = n.rc == STORE_NO_NODE;
	client_node_fini(&n);
	return gone;
}

static enum ctl_exit rollback_to(struct ctl *c, const struct args *a, const json_t *spec)
{
	struct scratch text = { 0 };
	char done[160] = "back to the spec in force", time[32];
	out_time((uint64_t)out_integer(spec, "time"), time);
	if (out_integer(spec, "time") != 0)
		snprintf(done, sizeof(done), "back to the spec of %s", time);
	enum ctl_exit e = history_text(a->operands[0], out_string(spec, "spec"),
				       args_option(a, "yes") != NULL, &text);
	struct spec_change change = { .pool = a->operands[0],
				      .fn = rollback_text,
				      .ctx = &text,
				      .done = done,
				      .lose_keys = lose_keys_given(a),
				      .wait = args_option(a, "wait") != NULL };
	if (e == CTL_OK && spec_is_gone(c, a->operands[0]))
		e = pool_write_new(c, a->operands[0], scratch_slice(&text), change.lose_keys);
	else if (e == CTL_OK) e = spec_change(c, &change);
	if (e == CTL_OK && json_is_true(json_object_get(spec, "lacks_dns")))
		out_note("warning: this spec lists the servers that DNS has named. %s",
			 ADVISE(FOLLOW_DNS, .pool = a->operands[0]));
	scratch_fini(&text);
	return e;
}

static enum ctl_exit pool_rollback_run(struct ctl *c, const struct args *a)
{
	uint32_t back = 1;
	json_t *specs;
	if (a->count > 1 && !args_number("BACK", a->operands[1], 1, HISTORY_KEEP, &back))
		return CTL_USAGE;
	enum ctl_exit e = earlier_read(c, a->operands[0], &specs);
	const json_t *spec = json_array_get(specs, back - 1);
	if (e == CTL_OK && spec == NULL) {
		ctl_say("%s: there are only %zu earlier specs: see pool history", a->operands[0],
			json_array_size(specs));
		e = CTL_REFUSED;
	}
	if (e == CTL_OK) e = rollback_to(c, a, spec);
	json_decref(specs);
	return e;
}

static const struct ctl_option rollback_options[] = {
	{ "yes", 'y', NULL, "allow the rollback to remove many servers at once" },
	WAIT_OPTION,
	LOSE_KEYS_OPTION,
	{ NULL, 0, NULL, NULL },
};

const struct ctl_command cmd_pool_rollback = {
	.name = "pool rollback",
	.operands = "NAME [BACK]",
	.help = "restore an earlier spec: the last one, or the one BACK steps ago",
	.more =
	    "It is a change like any other: keys move to where that spec has them, and another\n"
	    "rollback undoes it.\n",
	.least = 1,
	.most = 2,
	.first = OPERAND_POOL,
	.writes = true,
	.options = rollback_options,
	.run = pool_rollback_run,
};

/* --- show ---------------------------------------------------------------------------------- */

/* Takes `spec`, the options of `v`, and returns it. */
static json_t *pool_show_options(const struct ctl *c, const struct pool_view *v, json_t *spec)
{
	pool_json_add_auto(spec);
	if (v->spec != NULL && dns_source_name(&v->spec->dns) != NULL) {
		json_object_del(spec, "servers");
		json_object_set_new(spec, "dns", dns_source_to_json(&v->spec->dns));
	}
	if (!c->secrets) secret_mask_json(spec);
	return spec;
}

static void pool_show_text(const struct ctl *c, struct slice text)
{
	struct scratch shown = { 0 };
	spec_show_text(c, text, &shown);
	out_text(scratch_slice(&shown));
	scratch_fini(&shown);
}

static json_t *pool_show_json(const struct ctl *c, const struct pool_view *v)
{
	json_t *spec =
	    pool_show_options(c, v, v->spec != NULL ? spec_to_json(v->spec) : json_null());
	json_t *text = spec_show_json(c, (struct slice){ v->spec_node.data, v->spec_node.n });
	return json_pack("{s:s, s:i, s:o, s:o, s:o}", "pool", v->name, "version",
			 (int)v->spec_node.stat.version, "text", text, "spec", spec, "issues",
			 out_issues_json(&v->issues));
}

/* Give the omitted options their values in force, or else the values that they will get. */
static void pool_show_defaults(struct ctl *c, const struct pool_view *v)
{
	if (!view_spec_is_applied(v)) {
		spec_fit_to_routes(c, v->spec);
		return;
	}
	struct spec *policy = view_read_policy(c->client, v->name, &v->state);
	spec_keep_values(v->spec, view_goal(v), policy);
	spec_free(&policy);
}

static enum ctl_exit pool_show_run(struct ctl *c, const struct args *a)
{
	struct pool_views views;
	enum ctl_exit e = views_read(c, a->operands[0], VIEW_SPEC | VIEW_STATE, &views);
	const struct pool_view *v = views.items;
	if (e == CTL_OK && v->spec_node.rc != STORE_OK) e = ctl_exit_of(v->spec_node.rc, "spec");
	if (e == CTL_OK && v->spec != NULL) pool_show_defaults(c, v);
	if (e == CTL_OK && c->json) out_json(pool_show_json(c, v));
	else if (e == CTL_OK && args_option(a, "effective") == NULL)
		pool_show_text(c, (struct slice){ v->spec_node.data, v->spec_node.n });
	else if (e == CTL_OK && v->spec != NULL)
		out_json(pool_show_options(c, v, spec_to_policy(v->spec)));
	else if (e == CTL_OK) {
		out_issues(&v->issues);
		e = CTL_REFUSED;
	}
	views_fini(&views);
	return e;
}

static const struct ctl_option show_options[] = {
	{ "effective", 'e', NULL,
	  "as a JSON spec that states the active values of omitted options" },
	{ NULL, 0, NULL, NULL },
};

const struct ctl_command cmd_pool_show = {
	.name = "pool show",
	.operands = "NAME",
	.help = "print a pool's spec",
	.more =
	    "Passwords are masked. Use --secrets if you want to edit the spec and write it back,\n"
	    "because a masked password is refused.\n",
	.least = 1,
	.most = 1,
	.first = OPERAND_POOL,
	.options = show_options,
	.run = pool_show_run,
};

/* --- list ---------------------------------------------------------------------------------- */

static json_t *pool_list_one(const struct pool_view *v)
{
	const struct spec *s = v->spec;
	bool there = v->spec_node.rc == STORE_OK;
	json_t *out = json_pack("{s:s, s:s?, s:s?}", "pool", v->name, "protocol",
				s != NULL ? protocol_name(s->pool->protocol) : NULL, "mode",
				s != NULL ? pool_mode_name(s->mode) : NULL);
	json_object_set_new(out, "servers",
			    s != NULL ? json_integer(s->pool->server_count) : json_null());
	json_object_set_new(out, "version",
			    there ? json_integer(v->spec_node.stat.version) : json_null());
	const char *state = out_string(v->status, "state");
	if (s == NULL) state = there ? "invalid" : "no spec";
	else if (*state == '\0') state = v->state_node.rc == STORE_OK ? "ok" : "new";
	json_object_set_new(out, "state", json_string(state));
	return out;
}

static void pool_list_print(const json_t *list)
{
	static const char *const keys[] = { "pool",    "protocol", "mode",
					    "servers", "version",  "state" };
	static const char *const headings[] = { "POOL",	   "PROTOCOL", "MODE",
						"SERVERS", "VERSION",  "STATE" };
	struct table t;
	size_t i;
	json_t *one;
	table_begin(&t, headings, 6);
	json_array_foreach (list, i, one)
		for (int k = 0; k < 6; k++) table_json(&t, json_object_get(one, keys[k]));
	table_print(&t, "no pools");
}

static enum ctl_exit pool_list_run(struct ctl *c, const struct args *a)
{
	struct pool_views views;
	(void)a;
	enum ctl_exit e = views_read(c, NULL, VIEW_SPEC | VIEW_STATUS, &views);
	json_t *list = json_array();
	for (uint32_t i = 0; i < views.count; i++)
		json_array_append_new(list, pool_list_one(&views.items[i]));
	views_fini(&views);
	if (e == CTL_OK && c->json) out_json(json_incref(list));
	else if (e == CTL_OK) pool_list_print(list);
	json_decref(list);
	return e;
}

const struct ctl_command cmd_pool_list = {
	.name = "pool list",
	.operands = "",
	.help = "list the pools",
	.run = pool_list_run,
};

/* --- remove a pool ------------------------------------------------------------------------- */

/* First its keys go back to where its ring has them, then it goes.
 *
 * While a ring changes, some keys are at their old servers and some at their new ones, and only the
 * pool's state knows which. Whoever made the pool again after that was deleted would miss a part.
 */

enum { WAIT_DEFAULT_S = 600, WAIT_MAX_S = 86400, LOOK_MS = 300, TELL_US = 5000000 };

static enum ctl_exit remove_check_routes(struct ctl *c, const char *pool)
{
	struct tree_routes routes;
	enum ctl_exit e = routes_read(c, &routes);
	const char *user = e == CTL_OK ? routes_find_user(routes.all, pool) : NULL;
	if (user != NULL) {
		ctl_say("route '%s' uses pool '%s': change or remove the route first", user, pool);
		e = CTL_REFUSED;
	}
	json_decref(routes.all);
	return e;
}

/* True if the removal of `pool` would take a database from `p`, or leave a split of `p` undone. */
static bool needs_for_database(const struct pool_view *v, const struct pool_spec *p,
			       const char *pool)
{
	if (strcmp(v->name, pool) == 0) {
		if (split_change_find(view_pool(v), p) == NULL) return false;
		ctl_say("%s: a split is under way; %s", pool, ADVISE(ABORT_SPLIT, .pool = pool));
		return true;
	}
	for (uint32_t i = 0; i < p->database_count; i++) {
		if (!text_eq(p->databases[i].pool, pool)) continue;
		const bool is_pending = split_change_find(view_pool(v), p) == &p->databases[i];
		ctl_say("database %u of pool '%s' leads to '%s'; %s", p->databases[i].number,
			v->name, pool,
			is_pending ? ADVISE(ABORT_SPLIT, .pool = v->name) : "change that first");
		return true;
	}
	return false;
}

/* Does any other pool need this one? */
static enum ctl_exit remove_check(struct ctl *c, const char *pool)
{
	struct pool_views all;
	enum ctl_exit e = views_read(c, NULL, VIEW_SPEC | VIEW_STATE, &all);
	for (uint32_t i = 0; i < all.count && e == CTL_OK; i++) {
		const struct pool_view *v = &all.items[i];
		const struct pool_spec *both[] = { v->spec != NULL ? v->spec->pool : NULL,
						   view_pool(v) };
		for (int k = 0; k < 2 && e == CTL_OK; k++) {
			const struct pool_spec *p = both[k];
			if (p != NULL && needs_for_database(v, p, pool)) e = CTL_REFUSED;
			if (p == NULL || p->failover != FAILOVER_POOL ||
			    strcmp(p->failover_pool, pool) != 0 || strcmp(p->name, pool) == 0)
				continue;
			ctl_say("pool '%s' fails over to '%s': change that first", p->name, pool);
			e = CTL_REFUSED;
		}
	}
	views_fini(&all);
	return e;
}

/* --- keys go back -------------------------------------------------------------------------- */

static bool keys_are_moving(const struct pool_view *v)
{
	return v->has_state && v->state.transition != NULL;
}

static void tell_way_back(const struct pool_view *v)
{
	struct arena a = { 0 };
	out_note("%s: keys go back to their old servers: %s", v->name,
		 transition_progress_text(&a, tree_transition_of(&a, v)));
	arena_fini(&a);
}

/* One look: ask for the way back where nobody has yet. A spec that waits may begin the next
 * transition once this one is over: that is taken back as well. *moving_out: look again. */
static enum ctl_exit take_back_look(struct ctl *c, const char *pool, uint64_t *told_us,
				    bool *moving_out)
{
	struct pool_views views;
	enum ctl_exit e = views_read(c, pool, VIEW_STATE | VIEW_STATUS, &views);
	const struct pool_view *v = views.items;
	*moving_out = e == CTL_OK && keys_are_moving(v);
	if (*moving_out && !v->state.transition->back) e = wish_write(c, v, "abort", NULL);
	uint64_t now = clock_now_us();
	if (*moving_out && now - *told_us >= TELL_US) {
		tell_way_back(v);
		*told_us = now;
	}
	views_fini(&views);
	return e;
}

static enum ctl_exit take_keys_back(struct ctl *c, const char *pool, uint32_t wait_s)
{
	uint64_t deadline = clock_now_us() + wait_s * 1000000ull, told_us = 0;
	struct timespec pause = { .tv_nsec = LOOK_MS * 1000000 };
	bool moving = true;
	for (;;) {
		enum ctl_exit e = take_back_look(c, pool, &told_us, &moving);
		if (e != CTL_OK || !moving) return e;
		if (clock_now_us() >= deadline) break;
		nanosleep(&pause, NULL);
	}
	ctl_say("%s: after %u s keys still move back to their old servers, so the pool was not "
		"removed. They keep moving: run the command again later",
		pool, wait_s);
	return CTL_FAILED;
}

/* --- who still listens --------------------------------------------------------------------- */

/* Proxies whose own configuration has a listener for the pool: they answer with errors from now on.
 */
static json_t *listening_proxies(struct ctl *c, const char *pool)
{
	struct arena a = { 0 };
	struct host_statuses hosts = { 0 };
	json_t *out = json_array();
	if (agents_read(c, &a, 0, &hosts) != CTL_OK) hosts.count = 0;
	array_each (host, hosts)
		array_each (p, host->proxies)
			if (array_find(p->listens, pool) != NULL)
				json_array_append_new(
				    out, json_sprintf("%s at %s", p->name, host->agent));
	arena_fini(&a);
	return out;
}

static void tell_listening(const char *pool, const json_t *proxies)
{
	size_t i;
	json_t *p;
	json_array_foreach (proxies, i, p)
		out_note(
		    "%s: proxy %s listens for this pool: its clients get errors once the pool is "
		    "gone",
		    pool, json_string_value(p));
}

/* --- removing ------------------------------------------------------------------------------ */

static enum ctl_exit remove_pool(struct ctl *c, struct pool_view *v, bool lose, json_t *listening)
{
	const enum ctl_exit e = pool_removal_run(c, v, lose);
	if (e != CTL_OK) return e;
	if (c->json)
		out_json(json_pack("{s:s, s:b, s:O}", "pool", v->name, "removed", 1, "listening",
				   listening));
	else out_line("%s: removed", v->name);
	if (v->spec != NULL && v->spec->mode == MODE_STORAGE)
		out_note(
		    "%s: its servers keep their data and the label of this pool: before another "
		    "pool uses them, delete the key twinring:label there",
		    v->name);
	return CTL_OK;
}

/* Also what an interrupted removal has left. */
static enum ctl_exit remove_view(struct ctl *c, const char *pool, struct pool_view *v)
{
	char path[STORE_PATH_MAX];
	enum store_rc rc = view_read(c->client, pool, VIEW_SPEC | VIEW_STATE | VIEW_STATUS, v);
	if (rc == STORE_NO_NODE) {
		view_path(pool, NULL, path);
		struct client_node n = client_get(c->client, path, CLIENT_ONCE);
		rc = n.rc;
		client_node_fini(&n);
	}
	if (rc != STORE_NO_NODE) return ctl_exit_of(rc, pool);
	ctl_say("there is no pool '%s'", pool);
	return CTL_REFUSED;
}

/* What stands in the way, or what would happen. CTL_OK: go on. */
static enum ctl_exit remove_ask(const struct ctl *c, const struct args *a,
				const struct pool_view *v)
{
	bool moving = keys_are_moving(v), lose = lose_keys_given(a);
	if (moving && v->spec_node.rc != STORE_OK && !lose) {
		ctl_say("%s: keys are moving to other servers, and without a spec they cannot go "
			"back: write the spec again, or add --lose-keys",
			v->name);
		return CTL_REFUSED;
	}
	if (c->dry_run) {
		out_line("%s: would be removed%s", v->name,
			 moving && !lose ? ", after its keys have gone back to their old servers"
					 : "");
		return CTL_OK;
	}
	if (args_option(a, "yes") != NULL) return CTL_OK;
	if (moving)
		ctl_say("%s: keys are moving to other servers: with --yes they first go back, then "
			"every proxy stops serving this pool",
			v->name);
	else ctl_say("%s: every proxy will stop serving this pool; add --yes to confirm", v->name);
	return CTL_REFUSED;
}

static enum ctl_exit pool_remove_run(struct ctl *c, const struct args *a)
{
	struct pool_view v = { 0 };
	const char *pool = a->operands[0], *wait = args_option(a, "wait");
	uint32_t wait_s = WAIT_DEFAULT_S;
	if (wait != NULL && !args_number("--wait", wait, 1, WAIT_MAX_S, &wait_s)) return CTL_USAGE;
	enum ctl_exit e = view_name_ok(pool) ? ctl_open(c) : CTL_REFUSED;
	if (e == CTL_OK) e = remove_view(c, pool, &v);
	if (e == CTL_OK) e = remove_check(c, pool);
	if (e == CTL_OK) e = remove_check_routes(c, pool);
	json_t *listening = e == CTL_OK ? listening_proxies(c, pool) : json_array();
	tell_listening(pool, listening);
	if (e == CTL_OK) e = remove_ask(c, a, &v);
	if (e == CTL_OK && !c->dry_run) {
		if (keys_are_moving(&v) && !lose_keys_given(a)) {
			e = take_keys_back(c, pool, wait_s);
			view_fini(&v);
			if (e == CTL_OK) e = remove_view(c, pool, &v);
		}
		if (e == CTL_OK) e = remove_pool(c, &v, lose_keys_given(a), listening);
	}
	json_decref(listening);
	view_fini(&v);
	return e;
}

static const struct ctl_option remove_options[] = {
	{ "yes", 'y', NULL, "yes, remove it" },
	{ "wait", 'w', "S", "seconds that moving keys may take to go back; default 600" },
	{ "lose-keys", 0, NULL, "do not wait for keys that are moving" },
	{ NULL, 0, NULL, NULL },
};

const struct ctl_command cmd_pool_remove = {
	.name = "pool remove",
	.operands = "NAME",
	.help = "remove a pool from every proxy",
	.more =
	    "Its servers keep their data: if you create the same pool again, it has all its keys.\n"
	    "If a transition is running, its keys first move back. That can take as long as the\n"
	    "transition has run so far.\n",
	.least = 1,
	.most = 1,
	.first = OPERAND_POOL,
	.writes = true,
	.options = remove_options,
	.run = pool_remove_run,
};
