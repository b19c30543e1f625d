#include "common/model/topology_change.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/model/pool/topology_check.h"
#include "common/model/routes/topology_routes.h"
#include "common/model/topology_message.h"

/* --- making a change ----------------------------------------------------------------------- */

static bool member_equal(const json_t *a, const json_t *b, const char *key)
{
	const json_t *x = json_object_get(a, key), *y = json_object_get(b, key);
	return x == y || json_equal(x, y);
}

/* True if two pools are equal apart from their servers. The routes then need no new check, because
 * a route's validity depends only on the options of its pools. */
static bool options_equal(const json_t *a, const json_t *b)
{
	static const char *const others[] = { "servers", "ring_epoch", "ring_step",
					      "fenced_database" };
	json_t *x = json_copy((json_t *)a), *y = json_copy((json_t *)b);
	for (size_t i = 0; i < sizeof(others) / sizeof(*others); i++) {
		json_object_del(x, others[i]);
		json_object_del(y, others[i]);
	}
	const bool is_equal = json_equal(x, y);
	json_decref(x);
	json_decref(y);
	return is_equal;
}

/* Add the changed and the removed pools to `change`. Returns true if the routes have to be checked
 * again. */
static bool put_pools(json_t *change, const json_t *from, const json_t *to)
{
	json_t *old_pools = json_object_get(from, "pools"), *pools = json_object_get(to, "pools");
	const json_t *old_moves = json_object_get(from, "transitions");
	const json_t *moves = json_object_get(to, "transitions");
	json_t *removed = json_object_get(change, "removed"), *pool = NULL;
	const char *name = NULL;
	bool affects_routes = false;
	json_object_foreach (pools, name, pool) {
		if (member_equal(old_pools, pools, name) && member_equal(old_moves, moves, name))
			continue;
		json_t *move = json_object_get(moves, name);
		json_object_set(json_object_get(change, "pools"), name, pool);
		if (move) json_object_set(json_object_get(change, "transitions"), name, move);
		affects_routes |= !options_equal(json_object_get(old_pools, name), pool);
	}
	json_object_foreach (old_pools, name, pool) {
		if (!json_object_get(pools, name))
			json_array_append_new(removed, json_string(name));
	}
	return affects_routes || json_array_size(removed) > 0;
}

/* Compare the serialized texts too. In some routes the order of a mapping's keys matters, and
 * json_equal() ignores that order. */
static bool routes_equal(const json_t *a, const json_t *b)
{
	if (a == b || !json_equal(a, b)) return a == b;
	char *x = json_dumps(a, JSON_COMPACT), *y = json_dumps(b, JSON_COMPACT);
	const bool is_equal = x && y && strcmp(x, y) == 0;
	free(x);
	free(y);
	return is_equal;
}

json_t *topology_change_between(const json_t *from, const json_t *to)
{
	if (!from || !member_equal(from, to, "lineage") || !member_equal(from, to, "epoch") ||
	    !member_equal(from, to, "step"))
		return NULL;
	json_t *change = json_pack(
	    "{s:O*, s:O*, s:O*, s:O, s:O, s:{}, s:{}, s:[]}", "lineage",
	    json_object_get(to, "lineage"), "epoch", json_object_get(to, "epoch"), "step",
	    json_object_get(to, "step"), "version", json_object_get(to, "version"), "base_version",
	    json_object_get(from, "version"), "pools", "transitions", "removed");
	if (!change) return NULL;
	json_t *routes = json_object_get(to, "routes");
	if (put_pools(change, from, to) || !routes_equal(json_object_get(from, "routes"), routes))
		json_object_set_new(change, "routes", routes ? json_incref(routes) : json_object());
	return change;
}

/* --- applying it --------------------------------------------------------------------------- */

struct change_head {
	uint64_t base_version;
};

static const struct setting change_items[] = {
	{ .key = "base_version",
	  .type = SETTING_U64,
	  .offset = offsetof(struct change_head, base_version),
	  .max = INT64_MAX },
	{ .key = "removed", .type = SETTING_READER },
};

static const struct settings change_settings = {
	.title = "topology change",
	.items = change_items,
	.count = sizeof(change_items) / sizeof(*change_items),
};

static void read_head(struct topology *t, const struct topology *base, const struct node *doc,
		      struct report *r)
{
	struct change_head head = { 0 };
	const struct node *at = node_get(doc, "base_version");
	settings_read_beside(&topology_settings, t, doc, &change_settings, r);
	settings_read_beside(&change_settings, &head, doc, &topology_settings, r);
	if (!at || head.base_version != base->version || t->epoch != base->epoch ||
	    t->step != base->step ||
	    strcmp(t->lineage ? t->lineage : "", base->lineage ? base->lineage : "") != 0)
		report_error(r, at ? at : doc, AT_VALUE,
			     "the change is not for the topology in force, whose version is %llu",
			     (unsigned long long)base->version);
}

/* Read the change's pools into `t`. */
static void read_pools(struct topology *t, const struct node *doc, struct report *r)
{
	const struct node *pools = node_get(doc, "pools");
	const struct node *transitions = node_get(doc, "transitions");
	if (pools && settings_expect(pools, NODE_MAP, "pools", r) && pools->count > 0 &&
	    topology_reserve(t, pools->count, pools, r)) {
		NODE_FOREACH (child, pools)
			pool_read_native(&t->pools[child->index], child->key, child, NULL, r);
	}
	if (transitions) topology_read_transitions(t, transitions, r);
}

static bool is_removed(const struct node *removed, const char *name)
{
	for (const struct node *n = removed ? removed->first : NULL; n; n = n->next)
		if (strcmp(n->text, name) == 0) return true;
	return false;
}

static void check_removed(const struct topology *base, const struct topology *t,
			  const struct node *removed, struct report *r)
{
	if (!removed || !settings_expect(removed, NODE_LIST, "removed", r)) return;
	NODE_FOREACH (n, removed) {
		if (n->kind != NODE_STRING) report_error(r, n, AT_VALUE, "must be a pool's name");
		else if (!topology_pool(base, slice_of(n->text)))
			topology_report_no_pool(base, n->text, n, r);
		else if (topology_pool(t, slice_of(n->text)))
			report_error(r, n, AT_VALUE, "pool '%.80s' is both changed and removed",
				     n->text);
	}
}

/* `t` has only the change's pools so far. Add the unchanged pools of `base`. Returns true if a pool
 * was removed, or has changed its protocol. */
static bool merge_pools(struct topology *t, const struct topology *base, const struct node *removed)
{
	struct pool_spec *all = xcalloc((size_t)base->pool_count + t->pool_count, sizeof(*all));
	bool *is_placed = xcalloc(t->pool_count, sizeof(*is_placed)), affects_routes = false;
	uint32_t count = 0;
	for (uint32_t i = 0; i < base->pool_count; i++) {
		const struct pool_spec *old = &base->pools[i];
		const struct pool_spec *fresh = topology_pool(t, slice_of(old->name));
		if (fresh) {
			all[count++] = *fresh;
			is_placed[fresh - t->pools] = true;
			affects_routes |= fresh->protocol != old->protocol;
		} else if (is_removed(removed, old->name)) {
			affects_routes = true;
		} else {
			pool_spec_share(&all[count++], old);
		}
	}
	for (uint32_t i = 0; i < t->pool_count; i++) {
		if (is_placed[i]) continue;
		uint32_t at = 0;
		while (at < count && strcmp(all[at].name, t->pools[i].name) < 0) at++;
		memmove(all + at + 1, all + at, (count++ - at) * sizeof(*all));
		all[at] = t->pools[i];
	}
	free(is_placed);
	free(t->pools);
	t->pools = all;
	t->pool_count = count;
	return affects_routes;
}

/* Check the pools' `failover` options. topology_check_failover() needs a node for each pool, to say
 * where a mistake is. A change has no nodes for the unchanged pools, so create placeholders. */
static void check_failover(const struct topology *t, struct report *r)
{
	bool has_failover = false;
	for (uint32_t i = 0; i < t->pool_count; i++)
		has_failover |= t->pools[i].failover == FAILOVER_POOL;
	if (!has_failover) return;
	json_t *pools = json_object(), *place = json_pack("{s:n}", "failover");
	for (uint32_t i = 0; i < t->pool_count; i++)
		json_object_set(pools, t->pools[i].name, place);
	json_t *doc = json_pack("{s:o}", "pools", pools);
	struct node *root = node_from_json(doc, r);
	if (root) topology_check_failover(t, node_get(root, "pools"), r);
	node_free(&root);
	json_decref(doc);
	json_decref(place);
}

static void read_change(struct topology *t, const struct topology *base, const struct node *doc,
			struct report *r)
{
	if (!settings_expect(doc, NODE_MAP, "topology change", r)) return;
	const struct node *removed = node_get(doc, "removed"), *routes = node_get(doc, "routes");
	read_head(t, base, doc, r);
	if (r->error_count == 0) read_pools(t, doc, r);
	if (r->error_count == 0) check_removed(base, t, removed, r);
	if (r->error_count > 0) return;
	const bool affects_routes = merge_pools(t, base, removed);
	if (t->pool_count == 0 || t->pool_count > POOLS_MAX)
		report_limit(r, doc, AT_VALUE, "there must be 1 to %d pools, not %u", POOLS_MAX,
			     t->pool_count);
	else check_failover(t, r);
	if (r->error_count > 0) return;
	if (routes) topology_read_good_routes(t, routes);
	else if (!affects_routes || !base->routes) t->routes = json_incref(base->routes);
	else
		report_error(r, doc, AT_VALUE,
			     "'routes' is missing, but a pool is removed or changes its protocol");
}

enum err topology_change_apply(const struct topology *base, const json_t *change,
			       struct topology **topology_out, struct err_at *where_out)
{
	struct report r = { 0 };
	struct node *root = node_from_json(change, &r);
	struct topology *t = topology_new();
	if (root) read_change(t, base, root, &r);
	*where_out = (struct err_at){ "$", "" };
	const enum err e = report_outcome(&r, where_out);
	node_free(&root);
	report_fini(&r);
	if (e != ERR_NONE) topology_free(&t);
	*topology_out = t;
	return e;
}
