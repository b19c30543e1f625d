#include "agent/ctl/doctor/route_ways.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/model/routes/topology_routes.h"

/* Limits on the search. Choices beyond DEPTH_MAX are ignored. If all ways together have more than
 * CHOICES_MAX choices, every key counts as reaching the pool. */
enum { DEPTH_MAX = 32, CHOICES_MAX = 1024 };

/* For memcached, a HashRoute hashes only the part of a key before "|#|". This must match tree_cut()
 * in proxy/routes/handle.c. */
static const struct hash_cut memcached_cut = { .stop = "|#|" };

struct way_search {
	const struct topology *topology;
	const struct pool_spec *pool;
	struct route_choice path[DEPTH_MAX];
	struct route_ways *ways;
	bool admits_all;
};

static bool has_listener(const struct config *config, const char *route)
{
	for (uint32_t i = 0; i < config->listener_count; i++)
		if (config->listeners[i].route != NULL &&
		    strcmp(config->listeners[i].route, route) == 0)
			return true;
	return false;
}

static bool renames_keys(const struct route_spec *s)
{
	return s->type == ROUTE_KEY || s->type == ROUTE_KEEP_PREFIX || s->type == ROUTE_KEY_SPLIT ||
	       s->type == ROUTE_BIG_VALUE ||
	       (s->type == ROUTE_FAILOVER && s->options.failover.base.tags_keys) ||
	       (s->type == ROUTE_FAILOVER_EXPTIME && s->options.failover_exptime.base.tags_keys);
}

static void add_way(struct way_search *w, uint32_t first, uint32_t end)
{
	struct route_ways *ways = w->ways;
	w->admits_all |= first == end || ways->count > CHOICES_MAX;
	if (w->admits_all) return;
	ways->choices =
	    xreallocarray(ways->choices, ways->count + end - first + 1, sizeof(*ways->choices));
	for (uint32_t i = first; i < end; i++) {
		struct route_choice *choice = &ways->choices[ways->count++];
		*choice = w->path[i];
		choice->cut = w->pool->protocol == PROTOCOL_REDIS
				  ? &route_spec_first_pool(w->topology, choice->route)->cut
				  : &memcached_cut;
	}
	ways->choices[ways->count++] = (struct route_choice){ 0 };
}

/* Collect all ways from the route `s` to the pool. w->path[first] to w->path[end - 1] are the
 * choices that have led to `s` since the key was last renamed. */
static void walk_down(struct way_search *w, const struct route_spec *s, uint32_t first,
		      uint32_t end)
{
	if (s->type == ROUTE_POOL && route_spec_first_pool(w->topology, s) == w->pool)
		add_way(w, first, end);
	if (renames_keys(s)) first = end;
	const bool chooses = (s->type == ROUTE_HASH || s->type == ROUTE_PREFIX) && end < DEPTH_MAX;
	for (uint32_t i = 0; i < s->count && !w->admits_all; i++) {
		if (chooses) w->path[end] = (struct route_choice){ .route = s, .child = i };
		walk_down(w, s->children[i].route, first, end + chooses);
	}
}

static bool has_own_listener(const struct config *config, const struct pool_spec *pool)
{
	for (uint32_t i = 0; i < config->listener_count; i++)
		if (config->listeners[i].pool != NULL &&
		    strcmp(config->listeners[i].pool, pool->name) == 0)
			return true;
	return false;
}

/* True if `from` passes requests on to `pool`, by failover or for a client's SELECT. */
static bool passes_on(const struct topology *t, const struct pool_spec *from,
		      const struct pool_spec *pool)
{
	for (uint32_t i = 0; i < from->database_count; i++)
		if (from->databases[i].pool != NULL &&
		    strcmp(from->databases[i].pool, pool->name) == 0)
			return true;
	return topology_failover(t, from) == pool;
}

static bool leads_to(const struct topology *t, const struct route_spec *s,
		     const struct pool_spec *pool)
{
	for (uint32_t i = 0; i < s->count; i++)
		if (leads_to(t, s->children[i].route, pool)) return true;
	return s->type == ROUTE_POOL && route_spec_first_pool(t, s) == pool;
}

static void mark_used(struct route_roots *roots, uint32_t index)
{
	const struct topology *t = roots->config->topology;
	if (roots->is_used[index]) return;
	roots->is_used[index] = true;
	for (uint32_t i = 0; i < t->pool_count; i++)
		if (passes_on(t, &t->pools[index], &t->pools[i])) mark_used(roots, i);
}

static void find_used_pools(struct route_roots *roots)
{
	const struct config *config = roots->config;
	const struct topology *t = config->topology;
	roots->is_used = xcalloc(t->pool_count + 1, sizeof(*roots->is_used));
	for (uint32_t i = 0; i < t->pool_count; i++) {
		bool is_used = config->listener_count + roots->count == 0 ||
			       has_own_listener(config, &t->pools[i]);
		for (uint32_t k = 0; k < roots->count && !is_used; k++)
			is_used = leads_to(t, roots->items[k], &t->pools[i]);
		if (is_used) mark_used(roots, i);
	}
}

void route_roots_init(struct route_roots *roots, const struct config *config)
{
	json_t *all = config->topology->routes, *route = NULL;
	const char *name = NULL;
	*roots = (struct route_roots){
		.config = config,
		.items = xcalloc(json_object_size(all) + 1, sizeof(struct route_spec *)),
	};
	json_object_foreach (all, name, route) {
		if (config->listener_count > 0 && !has_listener(config, name)) continue;
		roots->items[roots->count] = route_spec_get(config->topology, name);
		roots->count += roots->items[roots->count] != NULL;
	}
	find_used_pools(roots);
}

void route_roots_fini(struct route_roots *roots)
{
	for (uint32_t i = 0; i < roots->count; i++) route_spec_free(&roots->items[i]);
	free(roots->items);
	free(roots->is_used);
}

bool route_roots_use(const struct route_roots *roots, const struct pool_spec *pool)
{
	return roots->is_used[pool - roots->config->topology->pools];
}

/* True if keys can also reach the pool without a route. */
static bool has_other_way(const struct route_roots *roots, const struct pool_spec *pool)
{
	const struct topology *t = roots->config->topology;
	for (uint32_t i = 0; i < t->pool_count; i++)
		if (roots->is_used[i] && passes_on(t, &t->pools[i], pool)) return true;
	return has_own_listener(roots->config, pool);
}

void route_ways_find(const struct route_roots *roots, const struct pool_spec *pool,
		     struct route_ways *out)
{
	struct way_search w = { .topology = roots->config->topology, .pool = pool, .ways = out };
	*out = (struct route_ways){ 0 };
	w.admits_all = has_other_way(roots, pool);
	for (uint32_t i = 0; i < roots->count; i++) walk_down(&w, roots->items[i], 0, 0);
	if (w.admits_all) out->count = 0;
}

static uint32_t choose(const struct route_choice *c, struct slice key)
{
	const struct route_spec *s = c->route;
	if (s->type == ROUTE_PREFIX) return route_child_by_prefix(s, key);
	return route_hash_choose(&s->options.hash.function, hash_cut_apply(key, c->cut),
				 s->options.hash.salt);
}

bool route_ways_admit(const struct route_ways *ways, struct slice key)
{
	bool is_on_way = true;
	for (uint32_t i = 0; i < ways->count; i++) {
		const struct route_choice *c = &ways->choices[i];
		if (c->route == NULL && is_on_way) return true;
		is_on_way = c->route == NULL || (is_on_way && choose(c, key) == c->child);
	}
	return ways->count == 0;
}

void route_ways_fini(struct route_ways *ways)
{
	free(ways->choices);
}
