#include "agent/ctl/spec/spec_change.h"

#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "agent/change/new_addresses.h"
#include "agent/change/reach.h"
#include "agent/change/restore_change.h"
#include "agent/change/single_change.h"
#include "agent/ctl/args.h"
#include "agent/ctl/cluster_guard.h"
#include "agent/ctl/open_tree.h"
#include "agent/ctl/routes_node.h"
#include "agent/ctl/spec/change_wait.h"
#include "agent/ctl/spec/edit.h"
#include "agent/ctl/spec/gutter_rights.h"
#include "agent/ctl/spec/neighbour_guard.h"
#include "agent/ctl/spec/new_settings.h"
#include "agent/ctl/spec/order_guard.h"
#include "agent/ctl/spec/peak_warnings.h"
#include "agent/ctl/spec/reach_guard.h"
#include "agent/ctl/spec/replica_guard.h"
#include "agent/ctl/spec/replica_watch.h"
#include "agent/ctl/spec/single_guard.h"
#include "agent/ctl/spec/unlisted_replicas.h"
#include "agent/ctl/spec/used_servers.h"
#include "agent/ctl/spec/wrong_protocol.h"
#include "agent/store/store_client.h"
#include "agent/view/cost.h"
#include "agent/view/older_host.h"
#include "agent/view/out.h"
#include "agent/view/peak_query.h"
#include "common/base/clock.h"
#include "common/base/disk.h"
#include "common/base/memory.h"
#include "common/model/document/yaml.h"
#include "common/model/pool/advice.h"
#include "common/model/pool/label.h"
#include "common/model/pool/pool_text.h"
#include "common/model/pool/replication.h"
#include "common/model/pool/ring_body.h"
#include "common/model/pool/secret_mask.h"
#include "common/model/routes/topology_routes.h"

enum { CHANGE_ROUNDS = 5 };

enum ctl_exit text_read(const char *path, struct scratch *out)
{
	int fd = strcmp(path, "-") == 0 ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
	scratch_clear(out);
	bool good = fd >= 0 && disk_read_fd(fd, YAML_TEXT_MAX, out);
	if (!good) ctl_say("%s: %s", path, strerror(errno));
	if (fd > STDIN_FILENO) close(fd);
	return good ? CTL_OK : CTL_FAILED;
}

/* --- checks against the tree --------------------------------------------------------------- */

static void issues_add(struct config_issues *issues, const struct err_at *at)
{
	issues->items = xreallocarray(issues->items, issues->count + 1, sizeof(*issues->items));
	issues->items[issues->count++] = (struct config_issue){ .at = *at };
	issues->error_count++;
}

/* The pools beside this one: as they are wanted, or else as they are. */
static enum ctl_exit check_other_pools(struct ctl *c, const struct pool_view *now,
				       const struct spec *wanted, struct config_issues *issues)
{
	struct pool_views all;
	struct err_at at;
	enum ctl_exit e = views_read(c, NULL, VIEW_SPEC | VIEW_STATE, &all);
	const struct pool_spec **pools = xcalloc(all.count + 1, sizeof(struct pool_spec *));
	uint32_t count = 0;
	for (uint32_t i = 0; i < all.count; i++) {
		const struct pool_view *v = &all.items[i];
		const struct pool_spec *p = v->spec != NULL ? v->spec->pool : view_pool(v);
		if (p != NULL) pools[count++] = p;
	}
	if (e == CTL_OK && spec_check_failover(wanted, pools, count, &at) != ERR_NONE)
		issues_add(issues, &at);
	if (e == CTL_OK && !single_guard_neighbours(&all, now, wanted->pool, &at))
		issues_add(issues, &at);
	free(pools);
	views_fini(&all);
	return e;
}

static enum ctl_exit check_routes(struct ctl *c, const struct spec *wanted,
				  struct config_issues *issues)
{
	struct tree_routes routes;
	struct err_at at;
	if (routes_allow_anywhere(wanted->pool)) return CTL_OK;
	const enum ctl_exit e = routes_read(c, &routes);
	if (e == CTL_OK && !routes_allow_pool(routes.all, wanted->pool, &at))
		issues_add(issues, &at);
	json_decref(routes.all);
	return e;
}

static void check_shrink(const struct pool_view *now, const struct spec *wanted,
			 struct config_issues *issues)
{
	struct err_at at;
	const struct pool_spec *current = view_pool(now);
	if (current == NULL && now->spec != NULL) current = now->spec->pool;
	if (current == NULL || spec_check_shrink(wanted, current, &at) == ERR_NONE) return;
	size_t n = strlen(at.why);
	snprintf(at.why + n, sizeof(at.why) - n, "; shrink and pool rollback take --yes instead");
	issues_add(issues, &at);
}

static enum ctl_exit check_hosts(struct ctl *c, const struct pool_view *now,
				 const struct spec *wanted, struct config_issues *issues)
{
	struct older_host found = { .kind = OLDER_HOST_FOUND };
	struct err_at at;
	/* Most edits go on with any host, and a fleet may have thousands to read. */
	if (older_host_allows(&found, wanted, view_goal(now), &at)) return CTL_OK;
	const enum store_rc rc = older_host_read(c->client, &found);
	if (!older_host_allows(&found, wanted, view_goal(now), &at)) issues_add(issues, &at);
	return ctl_exit_of(rc, "agents");
}

void spec_fit_to_routes(struct ctl *c, struct spec *spec)
{
	struct client_node n = client_get(c->client, ROUTES_NODE, CLIENT_ONCE);
	json_t *routes = n.rc == STORE_OK ? edit_document((struct slice){ n.data, n.n }) : NULL;
	json_t *uses = routes_find_uses(json_is_object(routes) ? routes : NULL);
	spec_set_defaults(spec, routes_uses_of(uses, spec->pool->name));
	json_decref(uses);
	json_decref(routes);
	client_node_fini(&n);
}

enum ctl_exit spec_check(struct ctl *c, const struct pool_view *now, struct slice text,
			 const char *label, struct spec **spec_out,
			 struct config_issues *issues_out)
{
	struct spec *spec;
	struct config_issues issues;
	enum ctl_exit e = CTL_OK;
	struct err_at at;
	spec_parse_as(text, now->omitted, now->name, label, &spec, &issues);
	if (spec != NULL) view_complete_spec(now, spec);
	/* The other checks would give advice that such a pool cannot follow. */
	if (spec != NULL && (!single_change_keeps_server(view_goal(now), spec->pool, &at) ||
			     !restore_change_keeps_ring(view_goal(now), spec->pool, &at))) {
		issues_add(&issues, &at);
		spec_free(&spec);
	}
	if (spec != NULL) {
		if (!new_addresses_check(now->spec != NULL ? now->spec->pool : view_goal(now),
					 spec->pool, &at))
			issues_add(&issues, &at);
		check_shrink(now, spec, &issues);
		const struct pool_spec *active = view_goal(now);
		if (!redis_users_check_scripts(&spec->pool->users, active ? &active->users : NULL,
					       &at))
			issues_add(&issues, &at);
	}
	if (spec != NULL && c->client != NULL) {
		if (!replica_guard_spec(c, now, spec->pool, &at)) issues_add(&issues, &at);
		if (!single_guard_databases(now, spec->pool, &at)) issues_add(&issues, &at);
		if (!unlisted_replicas_check(view_goal(now), spec->pool, &at))
			issues_add(&issues, &at);
		spec_fit_to_routes(c, spec);
		e = check_other_pools(c, now, spec, &issues);
		if (e == CTL_OK) e = check_routes(c, spec, &issues);
		if (e == CTL_OK) e = check_hosts(c, now, spec, &issues);
	}
	if (e == CTL_OK && issues.error_count > 0) e = CTL_REFUSED;
	if (issues_out != NULL) *issues_out = issues;
	else {
		out_issues(&issues);
		config_issues_fini(&issues);
	}
	if (spec_out != NULL && e == CTL_OK) *spec_out = spec;
	else spec_free(&spec);
	return e;
}

/* --- showing ------------------------------------------------------------------------------- */

void spec_show_text(const struct ctl *c, struct slice text, struct scratch *out)
{
	struct spec *spec = NULL;
	struct config_issues issues;
	if (c->secrets) {
		scratch_put(out, text.p, text.n);
		return;
	}
	spec_parse_as(text, OMITTED_FOLLOWS_OPTIONS, "pool", "", &spec, &issues);
	secret_mask_text(text, spec != NULL ? spec->pool : NULL, out);
	config_issues_fini(&issues);
	spec_free(&spec);
}

json_t *spec_show_json(const struct ctl *c, struct slice text)
{
	struct scratch shown = { 0 };
	spec_show_text(c, text, &shown);
	json_t *out = json_stringn(shown.p, shown.n);
	scratch_fini(&shown);
	return out != NULL ? out : json_null();
}

void spec_show_dry(const struct ctl *c, const char *path, struct slice text)
{
	struct scratch shown = { 0 };
	if (c->json) {
		out_json(json_pack("{s:s, s:o, s:b}", "path", path, "text", spec_show_json(c, text),
				   "written", 0));
		return;
	}
	spec_show_text(c, text, &shown);
	out_note("would write %s:", path);
	out_text(scratch_slice(&shown));
	scratch_fini(&shown);
}

/* --- words for one change ------------------------------------------------------------------ */

const struct ctl_option lose_keys_options[] = { LOSE_KEYS_OPTION, { NULL, 0, NULL, NULL } };

bool lose_keys_given(const struct args *a)
{
	return args_option(a, "lose-keys") != NULL;
}

/* Has the coordinator acted on the spec as it stands? */
static bool spec_is_done(const struct pool_view *now)
{
	return now->has_state && now->state.transition == NULL &&
	       now->state.spec_version == (uint64_t)now->spec_node.stat.mzxid;
}

enum ctl_exit spec_check_settled(const struct pool_view *now, const char *server)
{
	const struct spec *spec = now->spec;
	for (uint32_t i = 0; i < spec->has_data_count && !spec_is_done(now); i++) {
		if (strcmp(spec->has_data[i].server, server) != 0) continue;
		ctl_say("the replacement of '%s' by %s is not done yet: wait for it, or the keys "
			"there would be left behind; see: %s",
			server, spec->has_data[i].address, ADVISE(SEE_STATUS, .pool = now->name));
		return CTL_REFUSED;
	}
	return CTL_OK;
}

enum { WORDS = 4 };

/* Edits that take out what was meant for an earlier change alone. `done`: the coordinator has acted
 * on it. */
static uint32_t forget_words(const struct spec *spec, bool done, struct edit edits_out[WORDS])
{
	uint32_t n = 0;
	const char *old[WORDS] = {
		"confirm_loss",
		done ? "confirm_shrink_to" : NULL, /* until then its number tells what it is for */
		done ? "has_data" : NULL,
		spec != NULL && spec->mode == MODE_STORAGE && spec->transition == TRANSITION_INSTANT
		    ? "transition"
		    : NULL,
	};
	for (int i = 0; i < WORDS; i++)
		if (old[i] != NULL)
			edits_out[n++] = (struct edit){ .op = EDIT_REMOVE,
							.path = { { .key = old[i] } },
							.depth = 1 };
	return n;
}

/* An edit of one server, in a spec that lists none. */
static bool edits_dns_servers(const struct spec *spec, const struct edit *edits, uint32_t count)
{
	if (spec == NULL || dns_source_name(&spec->dns) == NULL) return false;
	for (uint32_t i = 0; i < count; i++)
		if (strcmp(edits[i].path[0].key, "servers") == 0 &&
		    (edits[i].op == EDIT_APPEND || edits[i].depth > 1))
			return true;
	return false;
}

enum ctl_exit spec_change_edits(const struct pool_view *now, const struct edit *edits,
				uint32_t count, struct scratch *text_out)
{
	char label[STORE_PATH_MAX];
	if (edits_dns_servers(now->spec, edits, count)) {
		ctl_say("%s takes its servers from DNS: add or remove them at %s", now->name,
			dns_source_name(&now->spec->dns));
		return CTL_REFUSED;
	}
	struct edit *all = xcalloc(count + WORDS, sizeof(*all));
	uint32_t n = forget_words(now->spec, spec_is_done(now), all);
	/* The first start of a pool may need its confirm_loss, which is the first of these edits.
	 */
	if (!now->has_state) memmove(all, all + 1, --n * sizeof(*all));
	for (uint32_t i = 0; i < count; i++) all[n++] = edits[i];
	view_path(now->name, "spec", label);
	struct slice text = { now->spec_node.data, now->spec_node.n };
	enum ctl_exit e = spec_edit_text(text, label, all, n, text_out);
	free(all);
	return e;
}

/* --- who did what, and the specs before ---------------------------------------------------- */

/* "anna@web1": with sudo, who called it. */
static void operator_name(char out[128])
{
	char host[65] = "";
	const char *user = getenv("SUDO_USER");
	const struct passwd *entry = getpwuid(getuid());
	if (user == NULL || *user == '\0') user = entry != NULL ? entry->pw_name : "?";
	gethostname(host, sizeof(host) - 1);
	snprintf(out, 128, "%.60s@%s", user, host);
}

static void note_write(struct ctl *c, const char *path, json_t *doc)
{
	char *text = json_text_take(doc, JSON_COMPACT);
	enum store_rc rc =
	    client_create(c->client, path, slice_of(text), STORE_SEQUENTIAL | STORE_PARENTS);
	if (rc != STORE_OK) out_note("note: %s cannot be written: %s", path, store_rc_text(rc));
	free(text);
}

void operator_log(struct ctl *c, const char *pool, const char *what, const char *agent)
{
	char who[128];
	operator_name(who);
	note_write(c, "log/n-",
		   json_pack("{s:I, s:s, s:s, s:s, s:s, s:s}", "time",
			     (json_int_t)(clock_wall_us() / 1000), "agent", who, "pool", pool,
			     "what", what, "server", agent, "why", ""));
}

enum ctl_exit history_read(struct ctl *c, const char *pool, json_t **out)
{
	struct client_names names;
	char dir[STORE_PATH_MAX], path[STORE_PATH_MAX * 2];
	view_path(pool, "history", dir);
	*out = json_array();
	enum store_rc rc = client_list(c->client, dir, CLIENT_ONCE, &names);
	for (uint32_t i = names.count; rc == STORE_OK && i > 0; i--) {
		snprintf(path, sizeof(path), "%s/%s", dir, names.names[i - 1]);
		struct client_node n = client_get(c->client, path, CLIENT_ONCE);
		json_t *doc = n.rc == STORE_OK ? json_loadb(n.data, n.n, 0, NULL) : NULL;
		secret_mask_change(doc);
		if (json_is_object(doc)) json_array_append(*out, doc);
		if (n.rc != STORE_OK && n.rc != STORE_NO_NODE) rc = n.rc;
		json_decref(doc);
		client_node_fini(&n);
	}
	client_names_fini(&names);
	return rc == STORE_NO_NODE ? CTL_OK : ctl_exit_of(rc, dir);
}

static void history_add(struct ctl *c, const char *pool, const char *by, const char *what,
			struct slice spec)
{
	char path[STORE_PATH_MAX];
	view_path(pool, "history/n-", path);
	note_write(c, path,
		   json_pack("{s:I, s:s, s:s, s:o}", "time", (json_int_t)(clock_wall_us() / 1000),
			     "by", by, "what", what, "spec", json_stringn(spec.p, spec.n)));
}

static void history_prune(struct ctl *c, const char *pool)
{
	struct client_names names;
	char dir[STORE_PATH_MAX], path[STORE_PATH_MAX * 2];
	view_path(pool, "history", dir);
	client_list(c->client, dir, CLIENT_ONCE, &names);
	for (uint32_t i = 0; i + HISTORY_KEEP < names.count; i++) {
		snprintf(path, sizeof(path), "%s/%s", dir, names.names[i]);
		client_delete(c->client, path, STORE_ANY_VERSION);
	}
	client_names_fini(&names);
}

/* A spec was written over `old`, which somebody may have written with another program. */
static void history_note(struct ctl *c, const char *pool, struct slice old, struct slice new,
			 const char *what)
{
	char who[128];
	json_t *history;
	if (history_read(c, pool, &history) == CTL_OK) {
		const char *last = out_string(json_array_get(history, 0), "spec");
		operator_name(who);
		if (!slice_eq(slice_of(last), old))
			history_add(c, pool, "", "not written by twinringctl, or its first spec",
				    old);
		history_add(c, pool, who, what, new);
		history_prune(c, pool);
	}
	json_decref(history);
}

enum ctl_exit history_text(const char *pool, const char *text, bool confirm,
			   struct scratch *text_out)
{
	struct edit edits[WORDS + 2];
	struct spec *spec = NULL;
	struct config_issues issues;
	spec_parse_as(slice_of(text), OMITTED_FOLLOWS_OPTIONS, pool, "history", &spec, &issues);
	uint32_t n = forget_words(spec, true, edits);
	edits[n++] = (struct edit){ .op = EDIT_REMOVE, .path = { { "restoring" } }, .depth = 1 };
	confirm = confirm && spec != NULL && !pool_is_cluster(spec->pool);
	if (confirm)
		edits[n++] = (struct edit){ .op = EDIT_SET,
					    .path = { { .key = "confirm_shrink_to" } },
					    .depth = 1,
					    .value = json_integer(spec->pool->server_count) };
	enum ctl_exit e = spec_edit_text(slice_of(text), "history", edits, n, text_out);
	if (confirm) json_decref(edits[n - 1].value);
	config_issues_fini(&issues);
	spec_free(&spec);
	return e;
}

/* --- writing one ---------------------------------------------------------------------------- */

/* A spec that is about to be written. */
struct draft {
	const struct spec_change *change;
	const struct pool_view *now;
	struct scratch text;
	json_t *peaks; /* see peaks_json(); NULL: no keys move */
	struct cost cost;
	int64_t written; /* modification id of the spec that is there now */
};

static void draft_tell_peaks(const struct ctl *c, struct draft *d, const struct spec *wanted,
			     const json_t *doc)
{
	const struct peak_question q = { .from = view_goal(d->now),
					 .to = wanted->pool,
					 .is_store = d->cost.store };
	struct peaks peaks;
	peak_query(q, json_object_get(doc, "has_data"), &peaks);
	peak_warnings(c, d->now->name, wanted, &peaks);
	json_decref(d->peaks);
	d->peaks = peaks_json(&peaks);
	peaks_fini(&peaks);
}

/* A change of servers: what `diff` prints; what it costs has been said already. Other changes: the
 * whole text. */
static void draft_show(struct ctl *c, const struct draft *d, const char *path,
		       const struct spec *wanted)
{
	const struct pool_spec *from = view_goal(d->now);
	if (from == NULL && d->now->spec != NULL) from = d->now->spec->pool;
	json_t *diff = compare_pools(from, wanted->pool);
	struct arena a = { 0 };
	if (c->json)
		out_json(json_pack("{s:s, s:o, s:b, s:o, s:O, s:O*}", "path", path, "text",
				   spec_show_json(c, scratch_slice(&d->text)), "written", 0, "cost",
				   cost_json(&d->cost), "diff", diff, "peaks", d->peaks));
	else if (from != NULL && !server_diff_is_empty(server_diff_of(&a, from, wanted->pool)))
		compare_print(diff, NULL);
	else spec_show_dry(c, path, scratch_slice(&d->text));
	arena_fini(&a);
	json_decref(diff);
}

/* Into the log and the history: who did it, and what it does to the servers. */
static void draft_note(struct ctl *c, const struct draft *d, const struct spec *wanted)
{
	const struct pool_view *now = d->now;
	struct scratch why = { 0 };
	struct arena a = { 0 };
	const struct server_diff *servers =
	    now->spec != NULL ? server_diff_of(&a, now->spec->pool, wanted->pool) : NULL;
	if (servers != NULL && !server_diff_is_empty(servers))
		scratch_printf(&why, "%s", server_diff_text(&a, servers));
	else if (d->change->how != NULL) scratch_printf(&why, "%s", d->change->how);
	char *what = xasprintf("%s%s%.*s", d->change->done, why.n > 0 ? ": " : "", (int)why.n,
			       why.n > 0 ? why.p : "");
	operator_log(c, now->name, what, "");
	history_note(c, now->name, (struct slice){ now->spec_node.data, now->spec_node.n },
		     scratch_slice(&d->text), what);
	free(what);
	arena_fini(&a);
	scratch_fini(&why);
}

/* Pins survive `pool apply`, and a confirmation is for one change only. */
static json_t *lasting_options(struct slice text)
{
	static const char *const others[] = { "pins", "confirm_loss", "confirm_shrink_to",
					      "has_data" };
	json_t *doc = edit_document(text);
	for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
		json_object_del(doc, others[i]);
	return doc;
}

static void draft_note_helm(const struct draft *d)
{
	const struct pool_view *now = d->now;
	if (now->spec == NULL || now->spec->helm_release[0] == '\0' || d->change->is_applied)
		return;
	json_t *before = lasting_options((struct slice){ now->spec_node.data, now->spec_node.n });
	json_t *after = lasting_options(scratch_slice(&d->text));
	if (!json_equal(before, after))
		out_note("note: " HELM_WARNING_FORMAT, now->spec->helm_release);
	json_decref(before);
	json_decref(after);
}

static enum ctl_exit draft_write(struct ctl *c, struct draft *d, const struct spec *wanted,
				 bool *again)
{
	const struct pool_view *now = d->now;
	struct slice text = scratch_slice(&d->text);
	char path[STORE_PATH_MAX];
	struct store_stat stat;
	view_path(now->name, "spec", path);
	if (!open_tree_allows_spec(c, now->name, text)) return CTL_REFUSED;
	if (c->dry_run) {
		draft_show(c, d, path, wanted);
		return CTL_OK;
	}
	enum store_rc rc = client_put(c->client, path, text, now->spec_node.stat.version, &stat);
	*again = rc == STORE_BAD_VERSION;
	if (*again) return CTL_CONFLICT;
	if (rc == STORE_AWAY)
		ctl_say("%s: the connection was lost, so it may or may not have been written",
			path);
	if (rc != STORE_OK) return ctl_exit_of(rc, path);
	d->written = stat.mzxid;
	draft_note(c, d, wanted);
	if (d->change->is_quiet) out_note("%s: %s", now->name, d->change->done);
	else if (c->json)
		out_json(json_pack("{s:s, s:i, s:b, s:o}", "pool", now->name, "version",
				   (int)stat.version, "written", 1, "cost", cost_json(&d->cost)));
	else out_line("%s: %s (version %d)", now->name, d->change->done, stat.version);
	for (size_t i = 0; i < sizeof(d->change->notes) / sizeof(d->change->notes[0]); i++)
		if (d->change->notes[i] != NULL) out_note("%s", d->change->notes[i]);
	draft_note_helm(d);
	return CTL_OK;
}

/* --- what it costs ------------------------------------------------------------------------- */

/* Write into the text that this one change may cost keys. */
static enum ctl_exit draft_confirm(struct draft *d)
{
	struct scratch text = { 0 };
	struct edit confirm = { .op = EDIT_SET,
				.path = { { .key = "confirm_loss" } },
				.depth = 1,
				.value = json_integer((json_int_t)d->now->state.epoch) };
	enum ctl_exit e = spec_edit_text(scratch_slice(&d->text), d->now->name, &confirm, 1, &text);
	json_decref(confirm.value);
	scratch_fini(&d->text);
	d->text = text;
	return e;
}

/* Is the ring that the spec wants the one whose change was aborted? The coordinator then leaves the
 * ring as it is, and takes up the other options alone. */
static bool ring_is_undone(const struct pool_view *now, const struct spec *wanted)
{
	char id[LABEL_RING_CHARS + 1];
	char undone[LABEL_RING_CHARS + 1];
	if (!now->has_state) return false;
	snprintf(undone, sizeof(undone), "%s", now->state.undone);
	if (now->state.transition != NULL && now->state.transition->back && now->next != NULL &&
	    strcmp(now->state.transition->next, now->state.ring) != 0)
		pool_label_ring(now->next->pools, undone);
	if (undone[0] == '\0') return false;
	pool_label_ring(wanted->pool, id);
	return strcmp(id, undone) == 0;
}

enum client_habit { CONCATENATING_SCRIPTS, KEYS_BY_CHANCE };

/* Only the proxies know what clients send. */
static bool clients_have(struct ctl *c, const char *pool, enum client_habit habit)
{
	struct arena a = { 0 };
	struct host_statuses hosts = { 0 };
	bool is_seen = false;
	if (hosts_read(c->client, &a, 0, &hosts) != STORE_OK) hosts.count = 0;
	array_each (host, hosts) {
		const json_t *pools = habit == KEYS_BY_CHANCE ? host->reports.keys_by_chance
							      : host->reports.concatenating_scripts;
		is_seen |= json_object_get(pools, pool) != NULL;
	}
	arena_fini(&a);
	return is_seen;
}

/* Prints why the change can lose keys although it moves them. Returns false if it cannot. */
static bool draft_tell_dangers(struct ctl *c, const struct draft *d, const struct spec *wanted)
{
	if (d->cost.kind != COST_CARRIED || d->now->spec == NULL) return false;
	const struct pool_spec *before = d->now->spec->pool;
	char was[LABEL_RING_CHARS + 1], is[LABEL_RING_CHARS + 1];
	pool_label_ring(before, was);
	pool_label_ring(wanted->pool, is);
	if (strcmp(was, is) == 0) return false; /* the spec has this ring already */
	const bool has_scripts = d->cost.store && d->cost.script_risk != NULL &&
				 clients_have(c, d->now->name, CONCATENATING_SCRIPTS);
	if (has_scripts)
		out_note("%s: clients run scripts that concatenate strings. Nothing is lost if "
			 "these scripts build no key names",
			 d->now->name);
	return used_servers_tell(before, wanted->pool) || has_scripts;
}

static void tell_keys_by_chance(struct ctl *c, const char *pool, const struct pool_spec *wanted)
{
	if (wanted->protocol != PROTOCOL_REDIS || wanted->server_count < 2 ||
	    wanted->keys_together == KEYS_TOGETHER_TAG)
		return;
	if (clients_have(c, pool, KEYS_BY_CHANCE))
		out_note(
		    "warning: %s: clients have sent commands whose keys share a server only by "
		    "chance. Where this change separates the keys, they will fail with "
		    "-CROSSSLOT. Give such keys one hash tag; see the option keys_together",
		    pool);
}

static void draft_tell_indexes(const struct draft *d, const struct spec *wanted)
{
	const struct cost *cost = &d->cost;
	struct scratch text = { 0 };
	if (cost->indexes.server == NULL) return;
	index_loss_text(&cost->indexes, &text);
	if (cost->store && cost->kind == COST_CARRIED && !wanted->moving.accept_worse)
		scratch_puts(&text,
			     SLICE(". The change waits for moving.accept_worse. To keep an "
				   "index, change the server by `replica add` and `promote`"));
	out_note("warning: %s: %.*s", d->now->name, (int)text.n, text.p);
	scratch_fini(&text);
}

static void hint_retry(const struct pool_view *now)
{
	out_note("note: the change to the servers that the spec of %s names was aborted; %s",
		 now->name, ADVISE(BEGIN_AGAIN, .pool = now->name));
}

/* Say what it costs. CTL_REFUSED: stored keys, and the operator has not accepted that. */
static enum ctl_exit draft_weigh(struct ctl *c, struct draft *d, const struct spec *wanted)
{
	struct spec stays = *wanted;
	struct pool_spec options = *wanted->pool;
	if (ring_is_undone(d->now, wanted)) {
		hint_retry(d->now);
		/* But a pin takes effect, and so do other databases. */
		if (view_pool(d->now) != NULL) options = *view_pool(d->now);
		options.databases = wanted->pool->databases;
		options.database_count = wanted->pool->database_count;
		stays.pool = &options;
		wanted = &stays;
	}
	json_t *doc = edit_document(scratch_slice(&d->text));
	json_t *word = json_object_get(doc, "confirm_loss");
	bool confirmed =
	    json_is_integer(word) && (uint64_t)json_integer_value(word) == d->now->state.epoch;
	bool lose = d->change->lose_keys;
	cost_find(d->now, wanted, doc, lose || confirmed, &d->cost);
	if (d->cost.kind != COST_NONE) {
		struct scratch text = { 0 };
		cost_text(&d->cost, &text);
		out_note("%s: %.*s", d->now->name, (int)text.n, text.p);
		scratch_fini(&text);
	}
	if (d->cost.kind == COST_CARRIED) draft_tell_peaks(c, d, wanted, doc);
	json_decref(doc);
	if (d->cost.kind != COST_NONE) tell_keys_by_chance(c, d->now->name, wanted->pool);
	const struct scratch *single = &d->cost.single_server;
	if (single->n > 0) out_note("%s: %.*s", d->now->name, (int)single->n, single->p);
	draft_tell_indexes(d, wanted);
	enum ctl_exit e = reach_price_of_spec(c, d->now, wanted, &d->cost);
	if (e != CTL_OK) return e;
	if (!d->change->is_guarded && single_guard_hides_database(c, d->now, wanted))
		d->cost.kind = COST_UNREACHABLE;
	const bool has_dangers = draft_tell_dangers(c, d, wanted);
	if (has_dangers && !lose) {
		ctl_say("%s: to accept that, add --lose-keys", d->now->name);
		return CTL_REFUSED;
	}
	if (d->cost.kind == COST_CARRIED && !d->cost.store && !confirmed) {
		bool confirm = false;
		e = neighbour_guard(c, d->now, wanted->pool, lose, &confirm);
		if (e != CTL_OK) return e;
		if (confirm) return draft_confirm(d);
	}
	if (d->cost.kind == COST_AWAY) {
		if (lose) return CTL_OK;
		ctl_say("%s: to accept that, add --lose-keys; the keys are back when the server "
			"returns",
			d->now->name);
		return CTL_REFUSED;
	}
	if (d->cost.kind != COST_UNREACHABLE) {
		if (lose && !has_dangers)
			out_note("note: --lose-keys is not needed: no stored key is lost");
		return CTL_OK;
	}
	if (confirmed) return CTL_OK;
	if (lose) return draft_confirm(d);
	ctl_say("%s: stored keys would be lost; to accept that, add --lose-keys", d->now->name);
	return CTL_REFUSED;
}

/* Servers that come and do not answer: the change begins, and then waits for them. */
static void draft_try_new(const struct draft *d, const struct spec *wanted)
{
	const struct pool_spec *from = view_goal(d->now), *to = wanted->pool;
	if (d->cost.kind != COST_CARRIED) return;
	if (to->server_count > KEY_COUNT_SERVERS) return;
	uint32_t *new = xcalloc(to->server_count + 1, sizeof(*new));
	int64_t *keys = xcalloc(to->server_count + 1, sizeof(*keys));
	for (uint32_t i = 0; i < to->server_count; i++) {
		const struct server_spec *s = &to->servers[i];
		new[i] = s->replicas.count == 0; /* a server with replicas has no primary as yet */
		for (uint32_t k = 0; k < from->server_count && new[i] != 0; k++)
			new[i] = !servers_share_data(from, &from->servers[k], s);
	}
	key_count(to, new, keys);
	for (uint32_t i = 0; i < to->server_count; i++) new[i] = new[i] != 0 && keys[i] < 0;
	wrong_protocol_warn_of_servers(to, new);
	for (uint32_t i = 0; i < to->server_count; i++)
		if (new[i] != 0)
			out_note("warning: %s (%s, port %u) does not answer from here; no key "
				 "moves before it answers",
				 to->servers[i].ring_name, to->servers[i].endpoint.host,
				 to->servers[i].endpoint.port);
	free(new);
	free(keys);
}

/* A store's servers are emptied in no case, a cache's whenever they return. */
static void draft_warn(const struct draft *d, const struct spec *wanted)
{
	const struct spec *before = d->now->spec;
	/* An edit that removes the last option under `local_cache` removes that, too. */
	if (before != NULL && before->pool->local_cache.memory_bytes > 0 &&
	    wanted->pool->local_cache.memory_bytes == 0)
		out_note("%s: this switches the local cache off", d->now->name);
	if (before != NULL && before->pool->on_error == ON_ERROR_MISS &&
	    wanted->pool->on_error != ON_ERROR_MISS)
		out_note("%s: without `on_error: miss`, clients get an error for a failed read",
			 d->now->name);
	if (before != NULL && before->pool->gutter_ms > 0 && wanted->pool->gutter_ms == 0)
		out_note("%s: this switches the gutter off: requests for a silent server fail",
			 d->now->name);
	if (before != NULL && before->mode == MODE_STORAGE && wanted->mode == MODE_CACHE &&
	    !pool_is_cluster(wanted->pool))
		out_note("%s: from now on it is a cache: a server that fails is flushed before it "
			 "serves again",
			 d->now->name);
}

/* --- changing ------------------------------------------------------------------------------ */

/* *again: somebody else was faster. *written_out: modification id of the spec that is there now. */
static enum ctl_exit change_once(struct ctl *c, const struct pool_view *now,
				 const struct spec_change *change, bool *again,
				 int64_t *written_out)
{
	struct draft d = { .change = change, .now = now, .written = now->spec_node.stat.mzxid };
	struct slice old = { now->spec_node.data, now->spec_node.n };
	char path[STORE_PATH_MAX];
	struct spec *wanted = NULL;
	view_path(now->name, "spec", path);
	enum ctl_exit e = change->fn(change->ctx, now, &d.text);
	bool same = e == CTL_OK && slice_eq(scratch_slice(&d.text), old);
	/* With `dns` a confirmation counts once for each time that the spec is written. */
	if (now->spec != NULL && dns_source_name(&now->spec->dns) != NULL &&
	    now->spec->confirm_shrink_to != 0)
		same = false;
	/* The same text may wait for just this consent. */
	if (change->lose_keys && now->has_state && now->state.transition == NULL &&
	    !spec_is_done(now) && now->spec != NULL && now->spec->mode == MODE_CACHE)
		same = false;
	if (e == CTL_OK && !same)
		e = spec_check(c, now, scratch_slice(&d.text),
			       change->label != NULL ? change->label : path, &wanted, NULL);
	if (wanted != NULL) {
		e = change->is_guarded || order_guard_allows(now, wanted->pool)
			? draft_weigh(c, &d, wanted)
			: CTL_REFUSED;
		if (e == CTL_OK) draft_try_new(&d, wanted);
		if (e == CTL_OK) new_settings_warn(view_goal(now), wanted);
		if (e == CTL_OK) gutter_rights_warn(view_goal(now), wanted->pool);
		if (e == CTL_OK) cluster_guard_seeds(view_goal(now), wanted->pool);
		draft_warn(&d, wanted);
	}
	if (same && change->is_quiet) e = CTL_OK;
	else if (same && c->json)
		out_json(json_pack("{s:s, s:i, s:b}", "pool", now->name, "version",
				   (int)now->spec_node.stat.version, "written", 0));
	else if (same) out_line("%s: nothing to change", now->name);
	else if (e == CTL_OK) e = draft_write(c, &d, wanted, again);
	else if (e == CTL_REFUSED) ctl_say("%s: refused, nothing was changed", now->name);
	if (wanted == NULL && now->spec != NULL && ring_is_undone(now, now->spec)) hint_retry(now);
	spec_free(&wanted);
	cost_fini(&d.cost);
	json_decref(d.peaks);
	scratch_fini(&d.text);
	*written_out = d.written;
	return e;
}

enum ctl_exit spec_change(struct ctl *c, const struct spec_change *change)
{
	enum ctl_exit e = CTL_CONFLICT;
	bool again = true;
	int64_t written = 0;
	for (int round = 0; round < CHANGE_ROUNDS && again; round++) {
		struct pool_views views;
		again = false;
		e = views_read(c, change->pool, VIEW_SPEC | VIEW_STATE, &views);
		const struct pool_view *now = views.items;
		if (e == CTL_OK && now->spec_node.rc != STORE_OK) {
			char path[STORE_PATH_MAX];
			view_path(change->pool, "spec", path);
			e = ctl_exit_of(now->spec_node.rc, path);
		}
		if (e == CTL_OK) e = change_once(c, now, change, &again, &written);
		views_fini(&views);
	}
	if (again)
		ctl_say("%s: somebody else changed the spec at each attempt; nothing was written",
			change->pool);
	if (e != CTL_OK || !change->wait || c->dry_run) return e;
	e = change->replicas_of != NULL
		? change_wait_replicas(c, change->pool, written, change->replicas_of)
		: change_wait(c, change->pool, written, change->is_quiet);
	if (e == CTL_OK && change->copies_of != NULL)
		e = replica_watch_in_sync(c, change->pool, change->copies_of, change->copy);
	if (e == CTL_OK && !c->json && !change->is_quiet) out_line("%s: done", change->pool);
	return e;
}

void tombstone_fini(struct tombstone *t)
{
	scratch_fini(&t->text);
	*t = (struct tombstone){ 0 };
}

static void tombstone_path(const char *pool, char path_out[STORE_PATH_MAX])
{
	snprintf(path_out, STORE_PATH_MAX, "removed/%s", pool);
}

/* --- writing ------------------------------------------------------------------------------- */

static enum ctl_exit tombstone_write(struct ctl *c, const char *pool, struct slice text)
{
	char path[STORE_PATH_MAX];
	tombstone_path(pool, path);
	enum store_rc rc = client_create(c->client, path, text, STORE_PARENTS);
	/* Left by an interrupted removal, or by a backup that ZooKeeper came back from. */
	if (rc == STORE_NODE_EXISTS)
		rc = client_put(c->client, path, text, STORE_ANY_VERSION, NULL);
	return ctl_exit_of(rc, path);
}

/* An empty object when the text is none. */
static json_t *parse_object(const char *text, size_t n)
{
	json_t *doc = json_loadb(text, n, 0, NULL);
	if (json_is_object(doc)) return doc;
	json_decref(doc);
	return json_object();
}

static json_t *read_object(struct ctl *c, const char *pool, const char *name)
{
	char path[STORE_PATH_MAX];
	view_path(pool, name, path);
	struct client_node n = client_get(c->client, path, CLIENT_ONCE);
	json_t *doc = n.rc == STORE_OK ? parse_object(n.data, n.n) : json_object();
	client_node_fini(&n);
	return doc;
}

/* Of a pool that has no state. If it was made again and has had none since, what its earlier
 * tombstone said still counts. */
static json_t *describe_stateless(struct ctl *c, const char *pool)
{
	json_t *before = read_object(c, pool, "before"), *status = read_object(c, pool, "status");
	if (out_integer(before, "epoch") < out_integer(status, "epoch")) json_object_clear(before);
	if (json_object_size(before) == 0) json_object_set_new(before, "epoch", json_integer(0));
	json_decref(status);
	return before;
}

/* Only a store's ring matters once the pool is gone. */
static void put_ring(const struct pool_view *gone, json_t *doc)
{
	struct scratch body = { 0 };
	char hex[RING_HEX_CHARS + 1];
	const struct pool_spec *ring = view_pool(gone);
	bool cache = gone->spec != NULL && gone->spec->mode == MODE_CACHE;
	if (ring != NULL && !cache && ring_body_print(ring, &body, hex) == ERR_NONE) {
		json_object_set_new(doc, "ring", json_string(hex));
		json_object_set_new(doc, "body", json_stringn(body.p, body.n));
	}
	scratch_fini(&body);
}

enum ctl_exit tombstone_put(struct ctl *c, const struct pool_view *gone)
{
	json_t *doc = gone->has_state ? json_pack("{s:I}", "epoch", (json_int_t)gone->state.epoch)
				      : describe_stateless(c, gone->name);
	json_object_set_new(doc, "time", json_integer((json_int_t)(clock_wall_us() / 1000)));
	put_ring(gone, doc);
	char *text = json_text_take(doc, JSON_COMPACT);
	enum ctl_exit e = tombstone_write(c, gone->name, slice_of(text));
	free(text);
	return e;
}

void tombstone_take_back(struct ctl *c, const char *pool)
{
	char path[STORE_PATH_MAX];
	tombstone_path(pool, path);
	ctl_exit_of(client_delete(c->client, path, STORE_ANY_VERSION), path);
}

/* --- reading ------------------------------------------------------------------------------- */

/* `lost`: the keys that the new pool would not find. */
static void refuse_ring(const char *pool, const struct pool_spec *was, const char *lost)
{
	const char *kind = pool_is_cluster(was)	 ? "distribution=redis_cluster "
			   : pool_is_single(was) ? "distribution=single "
						 : "";
	json_t *servers = json_array();
	for (uint32_t i = 0; i < was->server_count; i++)
		json_array_append_new(servers, server_edit_set(&was->servers[i], i).value);
	char *text = json_dumps(servers, JSON_COMPACT);
	ctl_say("%s: servers still have the keys of the pool that was removed: %s "
		"would not be found. Add it with the servers that it had, and change it then: "
		"%sservers='%s'; or add --lose-keys",
		pool, lost, kind, text != NULL ? text : "");
	free(text);
	json_decref(servers);
}

/* Are the keys that are still there found by the new pool? */
static enum ctl_exit ring_fits(struct ctl *c, const char *pool, const json_t *doc,
			       struct slice text)
{
	struct topology *was = ring_body_removed(doc, pool);
	struct config_issues issues;
	struct spec *spec = NULL;
	struct key_moves moves = { 0 };
	enum ctl_exit e = CTL_OK;
	if (was == NULL) return CTL_OK;
	spec_parse(text.p, text.n, pool, pool, &spec, &issues);
	if (spec != NULL && spec->mode == MODE_STORAGE &&
	    compare_moves(was->pools, spec->pool, NULL, &moves) && moves.moved > 0) {
		char lost[32];
		snprintf(lost, sizeof(lost), "%.1f %% of them", moves.moved * 100.0 / RING_SAMPLES);
		refuse_ring(pool, was->pools, lost);
		e = CTL_REFUSED;
	} else if (spec != NULL && spec->mode == MODE_STORAGE &&
		   single_change_removes_option(was->pools, spec->pool)) {
		refuse_ring(pool, was->pools, "those outside database 0");
		e = CTL_REFUSED;
	}
	if (e == CTL_OK && spec != NULL && spec->mode == MODE_STORAGE &&
	    reach_depends_on(was->pools, spec->pool))
		e = reach_guard(c, &(struct reach_edit){ .spec = spec, .was = was->pools }, false);
	key_moves_fini(&moves);
	config_issues_fini(&issues);
	spec_free(&spec);
	topology_free(&was);
	return e;
}

static enum ctl_exit tombstone_read(struct ctl *c, const char *pool, struct slice spec,
				    bool lose_keys, struct tombstone *out)
{
	char path[STORE_PATH_MAX];
	tombstone_path(pool, path);
	struct client_node n = client_get(c->client, path, CLIENT_ONCE);
	enum ctl_exit e = n.rc == STORE_NO_NODE ? CTL_OK : ctl_exit_of(n.rc, path);
	if (n.rc == STORE_OK) {
		json_t *doc = json_loadb(n.data, n.n, 0, NULL);
		scratch_put(&out->text, n.data, n.n);
		if (!lose_keys) e = ring_fits(c, pool, doc, spec);
		json_decref(doc);
	}
	client_node_fini(&n);
	return e;
}

/* --- making and undoing -------------------------------------------------------------------- */

/* The coordinator makes the pool's first state of what the tombstone says: it goes on from that
 * epoch, and from that ring, unless its keys are given up. */
static enum store_rc before_write(struct ctl *c, const char *pool, const struct tombstone *t,
				  bool lose_keys)
{
	char path[STORE_PATH_MAX];
	if (t->text.n == 0) return STORE_OK;
	json_t *doc = parse_object(t->text.p, t->text.n);
	if (lose_keys) json_object_del(doc, "ring");
	char *text = json_text_take(doc, JSON_COMPACT);
	view_path(pool, "before", path);
	enum store_rc rc = client_create(c->client, path, slice_of(text), STORE_PARENTS);
	if (rc == STORE_NODE_EXISTS)
		rc = client_put(c->client, path, slice_of(text), STORE_ANY_VERSION, NULL);
	free(text);
	return rc;
}

/* The tombstone goes before the spec comes: with a spec it would hide the pool. */
enum ctl_exit pool_create(struct ctl *c, const char *pool, struct slice spec, bool lose_keys,
			  struct tombstone *out)
{
	char path[STORE_PATH_MAX];
	*out = (struct tombstone){ 0 };
	json_t *name = json_string(pool);
	if (name == NULL) {
		ctl_say("a pool's name must be valid UTF-8");
		return CTL_REFUSED;
	}
	json_decref(name);
	enum ctl_exit e = tombstone_read(c, pool, spec, lose_keys, out);
	if (e != CTL_OK) return e;
	enum store_rc rc = before_write(c, pool, out, lose_keys);
	tombstone_path(pool, path);
	if (rc == STORE_OK && out->text.n > 0)
		rc = client_delete(c->client, path, STORE_ANY_VERSION);
	if (rc != STORE_OK && rc != STORE_NO_NODE) return ctl_exit_of(rc, path);
	view_path(pool, "spec", path);
	rc = client_create(c->client, path, spec, STORE_PARENTS);
	if (rc == STORE_AWAY)
		ctl_say("%s: the connection was lost, so it may or may not have been written",
			path);
	else if (rc != STORE_OK && out->text.n > 0)
		tombstone_write(c, pool, scratch_slice(&out->text));
	return ctl_exit_of(rc, path);
}

void pool_uncreate(struct ctl *c, const char *pool, const struct tombstone *t)
{
	char path[STORE_PATH_MAX];
	view_path(pool, "spec", path);
	enum store_rc rc = client_delete(c->client, path, 0);
	ctl_say("%s: %s", path, rc == STORE_OK ? "taken back" : store_rc_text(rc));
	if (rc != STORE_OK) return;
	view_path(pool, "before", path);
	if (t->text.n > 0) client_delete(c->client, path, STORE_ANY_VERSION);
	view_path(pool, NULL, path);
	client_delete(c->client, path, STORE_ANY_VERSION); /* stays when there is more in it */
	if (t->text.n > 0) tombstone_write(c, pool, scratch_slice(&t->text));
}

static enum store_rc wish_put(struct store_client *c, const char *path, struct slice text)
{
	enum store_rc rc = client_create(c, path, text, STORE_PARENTS);
	if (rc == STORE_NODE_EXISTS) rc = client_put(c, path, text, STORE_ANY_VERSION, NULL);
	if (rc == STORE_NO_NODE) /* the coordinator has just deleted the last wish */
		rc = client_create(c, path, text, STORE_PARENTS);
	return rc;
}

static json_t *wish_json(const struct pool_view *v, const char *word, const char *server)
{
	return json_pack("{s:I, s:s, s:s*}", "epoch", (json_int_t)v->state.epoch, "wish", word,
			 "server", server);
}

/* Steals `doc`. */
static enum ctl_exit wish_write_json(struct ctl *c, const struct pool_view *v, json_t *doc)
{
	char path[STORE_PATH_MAX];
	char *text = json_text_take(doc, JSON_COMPACT);
	view_path(v->name, "wish", path);
	enum ctl_exit e = CTL_OK;
	if (c->dry_run) out_line("would write %s: %s", path, text);
	else e = ctl_exit_of(wish_put(c->client, path, slice_of(text)), path);
	free(text);
	return e;
}

enum ctl_exit wish_write(struct ctl *c, const struct pool_view *v, const char *word,
			 const char *server)
{
	return wish_write_json(c, v, wish_json(v, word, server));
}

enum ctl_exit wish_write_lose_incoming(struct ctl *c, const struct pool_view *v, const char *server)
{
	json_t *doc = wish_json(v, "lose", server);
	json_object_set_new(doc, "incoming", json_true());
	return wish_write_json(c, v, doc);
}
