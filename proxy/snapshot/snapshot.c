#include "proxy/snapshot/snapshot.h"

#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "common/base/clock.h"
#include "common/model/pool/topology.h"
#include "common/model/pool/topology_check.h"
#include "common/model/routes/own_rack.h"
#include "common/model/routes/topology_routes.h"
#include "common/proto/redis/codec_resp.h"
#include "proxy/routes/admin.h"
#include "proxy/routes/tree_trace.h"
#include "proxy/routes/types/build.h"
#include "proxy/server/destination.h"
#include "proxy/snapshot/dest_numbers.h"
#include "proxy/snapshot/identities.h"
#include "proxy/routes/pool.h"

#include "common/base/memory.h"

/* --- building ------------------------------------------------------------------------------ */

json_t *snapshot_cluster_warning(const struct snapshot *s)
{
	for (uint32_t k = 0; k < s->pool_count; k++) {
		const struct server_pool *p = s->pools[k];
		for (uint32_t i = 0;
		     p->spec->protocol == PROTOCOL_REDIS && !p->slots && i < p->spec->server_count;
		     i++)
			if (__atomic_load_n(&p->servers[i].stats->is_cluster_node,
					    __ATOMIC_RELAXED))
				return json_sprintf("pool %s: server %s " CLUSTER_NODE_TEXT,
						    p->spec->name, p->servers[i].spec->ring_name);
	}
	return NULL;
}

const struct route *snapshot_pool_route(const struct snapshot *s, const char *name)
{
	for (uint32_t i = 0; name && i < s->topology->pool_count; i++)
		if (strcmp(s->topology->pools[i].name, name) == 0) return s->pools[i]->root;
	return NULL;
}

/* "there is no pool 'cahce' (did you mean 'cache'?)". The caller frees it. */
static char *snapshot_explain_no_pool(const struct topology *t, const struct listener_spec *l,
				      const char *pool)
{
	char *text;
	const char *name = pool ? pool : "";
	const char *yet = t->pool_count == 0 ? " yet: the agent has named none" : "";
	/* One letter in four may differ, and one more. */
	const char *near = topology_nearest_pool(t, name, 2 + (unsigned)strlen(name) / 4);
	int n = pool ? asprintf(&text, "there is no pool '%.80s'%s%s%.80s%s", pool, yet,
				near ? " (did you mean '" : "", near ? near : "", near ? "'?)" : "")
		     : asprintf(&text, "route '%.80s' leads to no pool", l->route ? l->route : "");
	if (n < 0) abort();
	return text;
}

static const struct route *snapshot_find_pool(void *ctx, const char *name)
{
	return snapshot_pool_route(ctx, name);
}

/* The snapshot's pools with the routes that have `name`: the topology's, or else those of the
 * proxy's own file. All is borrowed. */
static struct topology snapshot_routes_of(const struct snapshot *s, const json_t *own,
					  const char *name)
{
	struct topology t = *s->topology;
	if (!json_object_get(t.routes, name)) t.routes = (json_t *)own;
	return t;
}

/* The pool that decides what clients may do, if the route names none. `l` may be NULL. */
static const struct server_pool *snapshot_stand_in(const struct snapshot *s,
						   const struct topology *t, const char *name,
						   const struct listener_spec *l)
{
	/* In mcrouter's file all pools speak the same protocol. */
	if (s->dialect.allows_route_without_pool && t->pool_count > 0) return s->pools[0];
	const struct pool_spec *p =
	    l && l->names_protocol ? route_stand_in_pool(t, name, l->protocol) : NULL;
	return p ? s->pools[p - t->pools] : NULL;
}

/* Where requests of the route enter; NULL: nowhere. The caller frees *tree_out, if it is set. */
static const struct route *snapshot_enter_route(struct snapshot *s, const struct topology *t,
						const char *name, const struct listener_spec *l,
						struct route **tree_out)
{
	struct route_spec *spec = route_spec_get(t, name);
	own_rack_apply(
	    &spec, t,
	    &(struct own_rack){ s->limits.rack, s->limits.site, s->limits.spool != NULL });
	const struct server_pool *stand_in = snapshot_stand_in(s, t, name, l);
	if (spec && spec->type != ROUTE_POOL && (stand_in || route_first_pool(t, name)))
		return *tree_out = route_tree_new(spec, snapshot_find_pool, s, stand_in);
	const struct route *root = spec && spec->type == ROUTE_POOL
				       ? snapshot_pool_route(s, spec->options.pool.name)
				       : NULL;
	route_spec_free(&spec);
	return root;
}

static uint64_t add_route(uint64_t digest, const json_t *routes, const char *name)
{
	char *text = json_dumps(routes, JSON_COMPACT | JSON_SORT_KEYS);
	if (!text) abort();
	digest = XXH3_64bits_withSeed(text, strlen(text), digest);
	free(text);
	return XXH3_64bits_withSeed(name, strlen(name), digest);
}

/* Where listener `i` leads by its route. */
static void snapshot_build_route(struct snapshot *s, uint32_t i, const struct snapshot_input *in)
{
	const char *name = in->listeners[i]->route;
	const struct topology t = snapshot_routes_of(s, in->routes, name);
	s->entries[i] = snapshot_enter_route(s, &t, name, in->listeners[i], &s->trees[i]);
	if (!json_object_get(t.routes, name))
		s->no_pool[i] = xasprintf("there is no route '%.80s'", name);
	if (!s->trees[i]) return;
	if (s->trees[i]->pool->spec->protocol == PROTOCOL_REDIS)
		s->routes_digest = add_route(s->routes_digest + i, t.routes, name);
	if (s->about) s->entries[i] = s->trees[i] = route_admin_new(s->trees[i], s->about);
	if (!in->proxy->spool && route_has_type(&t, name, ROUTE_SPOOL))
		s->no_pool[i] = xasprintf("route '%.80s' cannot keep failed deletes: 'spool' is "
					  "missing in 'proxy'",
					  name);
}

json_t *snapshot_trace(struct snapshot *s, const json_t *own_routes, const char *name,
		       const char *command, struct slice key, struct err_at *where_out)
{
	const struct topology t = snapshot_routes_of(s, own_routes, name);
	struct route *tree = NULL;
	const struct route *entry = snapshot_enter_route(s, &t, name, NULL, &tree);
	const struct codec *codec = entry ? entry->pool->codec : NULL;
	json_t *way = NULL;
	/* A trace uses no connections: of a worker it needs only random numbers. */
	struct core *core = xcalloc(1, sizeof(*core));
	const struct snapshot_view view = { .snapshot = s, .core = core };
	core->rng = clock_now_us() | 1;
	for (uint32_t op = 0; codec && !way && op < codec->op_count; op++)
		if (strcasecmp(codec->op(op)->name, command) == 0)
			way = route_tree_trace(entry, codec->op(op), &key, &view);
	snprintf(where_out->where, sizeof(where_out->where), entry ? "$.command" : "$.route");
	snprintf(where_out->why, sizeof(where_out->why), "there is no %s '%.80s'",
		 entry ? "command" : "working route", entry ? command : name);
	free(core);
	route_free(tree);
	return way;
}

/* The tree of an earlier listener with the same route and protocol, or NULL. They share its
 * limits. */
static const struct route *snapshot_same_tree(const struct snapshot *s,
					      const struct snapshot_input *in, uint32_t listener)
{
	const struct listener_spec *l = in->listeners[listener];
	for (uint32_t i = 0; i < listener; i++)
		if (s->trees[i] && strcmp(in->listeners[i]->route, l->route) == 0 &&
		    (!l->names_protocol || s->trees[i]->pool->spec->protocol == l->protocol))
			return s->trees[i];
	return NULL;
}

static void snapshot_build_entries(struct snapshot *s, const struct snapshot_input *in)
{
	for (uint32_t i = 0; i < in->listener_count; i++) {
		const struct listener_spec *l = in->listeners[i];
		if (l && l->sentinel) continue;
		if (l && !l->route) s->named_pools[i] = snapshot_pool_route(s, l->pool);
		if (l && s->dialect.refuses_all) s->no_pool[i] = xstrdup(s->dialect.refuses_all);
		if (!l || s->dialect.refuses_all) continue;
		s->entries[i] =
		    l->route ? snapshot_same_tree(s, in, i) : snapshot_pool_route(s, l->pool);
		if (l->route && !s->entries[i]) snapshot_build_route(s, i, in);
		if (!s->entries[i] && !s->no_pool[i])
			s->no_pool[i] = snapshot_explain_no_pool(s->topology, l, l->pool);
	}
}

static uint16_t snapshot_find_master_port(const struct snapshot *s, const struct snapshot_input *in,
					  const struct route *entry)
{
	for (uint32_t i = 0; i < in->listener_count; i++) {
		if (s->entries[i] != entry || in->listeners[i]->is_read_only) continue;
		const struct listen_list *addresses = &in->listeners[i]->listen;
		for (uint32_t k = 0; k < addresses->count; k++)
			if (addresses->items[k].port != 0) return addresses->items[k].port;
	}
	return 0;
}

static void snapshot_build_roles(struct snapshot *s, const struct snapshot_input *in)
{
	for (uint32_t i = 0; i < in->listener_count; i++) {
		const struct route *entry = s->entries[i];
		s->roles[i].is_read_only = in->listeners[i] && in->listeners[i]->is_read_only;
		if (!s->roles[i].is_read_only || !entry) continue;
		s->roles[i].master_port = snapshot_find_master_port(s, in, entry);
		if (entry->pool->spec->protocol == PROTOCOL_REDIS) continue;
		s->entries[i] = NULL;
		free(s->no_pool[i]);
		s->no_pool[i] = xstrdup("'read_only' needs a Redis pool");
	}
}

static void snapshot_build_split_entries(struct snapshot *s, const struct snapshot_input *in)
{
	for (uint32_t i = 0; i < s->topology->pool_count; i++) {
		const uint32_t number = split_entries_choose(
		    snapshot_entries(s), snapshot_entries(in->before), s->pools[i]->spec);
		if (number == ENTRIES_MAX) continue;
		s->entries[number] = s->pools[i]->root;
		if (number >= s->entry_count) s->entry_count = number + 1;
	}
}

static void snapshot_build_side_routes(struct snapshot *s, const struct snapshot_input *in)
{
	for (uint32_t i = 0; i < SIDE_ROUTE_MAX && !s->dialect.refuses_all; i++) {
		const char *name = s->dialect.side_routes[i];
		if (!name) continue;
		const struct topology t = snapshot_routes_of(s, in->routes, name);
		if (json_object_get(t.routes, name))
			s->side_entries[i] =
			    snapshot_enter_route(s, &t, name, NULL, &s->side_trees[i]);
	}
}

/* --- pools --------------------------------------------------------------------------------- */

/* The pool of this name in `s`; NULL: it has none, or `s` is NULL. The search begins at *place. */
static struct built_pool *snapshot_find_built(const struct snapshot *s, const char *name,
					      uint32_t *place)
{
	for (uint32_t n = 0; s && n < s->topology->pool_count; n++) {
		const uint32_t i = (*place + n) % s->topology->pool_count;
		if (strcmp(s->topology->pools[i].name, name) != 0) continue;
		*place = i + 1;
		return s->built[i];
	}
	return NULL;
}

/* A pool points to the route of its failover pool, so it can stay only if that one does. */
static void snapshot_drop_dependants(struct snapshot *s)
{
	const struct topology *t = s->topology;
	for (bool has_dropped = true; has_dropped;) {
		has_dropped = false;
		for (uint32_t i = 0; i < t->pool_count; i++) {
			const struct pool_spec *other =
			    s->built[i] ? topology_failover(t, &t->pools[i]) : NULL;
			if (!other || s->built[other - t->pools]) continue;
			built_pool_unref(s->built[i]);
			s->built[i] = NULL;
			has_dropped = true;
		}
	}
}

/* Take over the pools of the snapshot before that have not changed, with their numbers. */
static void snapshot_keep_pools(struct snapshot *s, const struct snapshot_input *in,
				struct dest_numbers *numbers_out)
{
	const struct topology *t = s->topology;
	struct dest_range *used = xcalloc(t->pool_count, sizeof(*used));
	uint32_t place = 0, count = 0;
	for (uint32_t i = 0; i < t->pool_count; i++) {
		struct built_pool *b = snapshot_find_built(in->before, t->pools[i].name, &place);
		if (b && built_pool_is_current(b, &t->pools[i], in))
			s->built[i] = built_pool_ref(b);
	}
	snapshot_drop_dependants(s);
	for (uint32_t i = 0; i < t->pool_count; i++)
		if (s->built[i])
			used[count++] =
			    (struct dest_range){ s->built[i]->dest_base, s->built[i]->dest_count };
	dest_numbers_init(numbers_out, used, count);
}

static enum err snapshot_build_pools(struct snapshot *s, const struct snapshot_input *in,
				     struct err_at *where_out)
{
	const struct topology *t = s->topology;
	struct pool_site site = { .cluster = t->lineage ? t->lineage : "", .serial = s->serial };
	struct dest_numbers numbers;
	enum err e = ERR_NONE;
	uint32_t place = 0;
	snapshot_keep_pools(s, in, &numbers);
	for (uint32_t i = 0; e == ERR_NONE && i < t->pool_count; i++) {
		const struct pool_spec *spec = &t->pools[i];
		if (s->built[i]) continue;
		site.before = snapshot_find_built(in->before, spec->name, &place);
		site.dest_base = dest_numbers_take(&numbers, built_pool_dest_count(spec, in));
		e = built_pool_new(spec, in, &site, &s->built[i], where_out);
	}
	s->dest_count = numbers.end;
	dest_numbers_fini(&numbers);
	return e;
}

static void snapshot_list_pools(struct snapshot *s)
{
	const struct topology *t = s->topology;
	s->pool_count = t->pool_count;
	for (uint32_t i = 0; i < t->pool_count; i++) {
		const struct server_pool *p = s->pools[i] = &s->built[i]->rings[0];
		if (p->next) s->pools[s->pool_count++] = p->next;
		s->fenced |= s->built[i]->fence != ERR_NONE;
		s->has_restore |= p->spec->restoring != NULL;
		s->needs_labels |= p->needs_labels;
	}
	/* Only new pools: workers are reading the others. */
	for (uint32_t i = 0; i < t->pool_count; i++)
		if (t->pools[i].failover == FAILOVER_POOL && s->pools[i]->serial == s->serial)
			s->built[i]->rings[0].failover =
			    snapshot_pool_route(s, t->pools[i].failover_pool);
}

enum err snapshot_build(struct topology *t, const struct snapshot_input *in,
			struct snapshot **snapshot_out, struct err_at *where_out)
{
	struct snapshot *s = xcalloc(1, sizeof(*s));
	s->life = (struct snapshot_life){ .refs = 1, .snapshot = s };
	s->topology = t;
	if (json_object_size(t->routes) == 0 && in->routes) {
		json_decref(t->routes);
		t->routes = json_deep_copy(in->routes);
	}
	s->dialect = in->dialect;
	s->about = json_incref(in->about);
	s->serial = identities_begin_snapshot(in->identities);
	s->built = xcalloc(t->pool_count, sizeof(*s->built));
	s->pools = calloc(t->pool_count * 2 + 1, sizeof(*s->pools));
	s->limits = *in->proxy;
	s->limits.control = s->limits.control_group = s->limits.log_file = NULL;
	s->limits.rack = in->proxy->rack ? xstrdup(in->proxy->rack) : NULL;
	s->limits.site = in->proxy->site ? xstrdup(in->proxy->site) : NULL;
	s->limits.stats = s->limits.metrics = (struct listen_spec){ 0 };
	s->entry_count = in->listener_count;
	const uint32_t room = split_entries_room(t, in->listener_count);
	s->entries = calloc(room + 1, sizeof(*s->entries));
	s->named_pools = xcalloc(room + 1, sizeof(*s->named_pools));
	s->roles = xcalloc(room + 1, sizeof(*s->roles));
	s->no_pool = calloc(room + 1, sizeof(*s->no_pool));
	s->trees = calloc(room + 1, sizeof(*s->trees));
	if (!s->pools || !s->entries || !s->no_pool || !s->trees) abort();
	enum err e = snapshot_build_pools(s, in, where_out);
	if (e != ERR_NONE) {
		snapshot_free(s);
		return e;
	}
	snapshot_list_pools(s);
	snapshot_build_entries(s, in);
	snapshot_build_roles(s, in);
	snapshot_build_split_entries(s, in);
	snapshot_build_side_routes(s, in);
	*snapshot_out = s;
	return ERR_NONE;
}

void snapshot_free(struct snapshot *s)
{
	for (uint32_t i = 0; i < s->entry_count; i++) route_free(s->trees[i]);
	for (uint32_t i = 0; i < SIDE_ROUTE_MAX; i++) route_free(s->side_trees[i]);
	free(s->trees);
	for (uint32_t i = 0; i < s->topology->pool_count; i++) built_pool_unref(s->built[i]);
	free(s->built);
	free(s->pools);
	free(s->entries);
	for (uint32_t i = 0; i < s->entry_count; i++) free(s->no_pool[i]);
	free(s->no_pool);
	free(s->named_pools);
	free(s->roles);
	free(s->limits.rack);
	free(s->limits.site);
	json_decref(s->about);
	topology_free(&s->topology);
	free(s);
}

void snapshot_ref(struct snapshot *s)
{
	snapshot_life_ref(&s->life);
}

void snapshot_unref(struct snapshot *s)
{
	snapshot_life_unref(&s->life);
}
