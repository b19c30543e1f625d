#include "proxy/snapshot/clusters.h"

#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/list.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "proxy/snapshot/addresses.h"

/* A rebalance counts as finished when no slot has moved for this long. */
enum { CALM_US = 5000000 };

#define NODES_ENV "TWINRING_CLUSTER_NODES"

enum { SPARES_MAX = 4, NODES_ENV_BYTES_MAX = 65536 };

struct cluster {
	LIST_ENTRY(cluster) link;
	struct clusters *all;
	struct pool_spec seeds; /* the pool as it is configured; shared with the topology */
	struct cluster_watch *watch;
	struct cluster_plan *plan;
	uint64_t digest;   /* cluster_digest() when `plan` was made */
	uint64_t moved_us; /* when a slot was last seen to move; 0: never */
	bool is_settled, was_down, had_trouble, had_seed_node;
};

struct clusters {
	struct io_loop *loop;
	struct addresses *addresses;
	LIST_HEAD(, cluster) list;
	/* The spares from the old process, as {spares_key(): [[host, port]]}; or NULL. */
	json_t *inherited;
	void (*on_change)(void *ctx);
	void *ctx;
};

static struct cluster *cluster_find(const struct clusters *all, const char *pool)
{
	struct cluster *c = NULL;
	LIST_FOREACH (c, &all->list, link)
		if (strcmp(c->seeds.name, pool) == 0) break;
	return c;
}

/* --- plans --------------------------------------------------------------------------------- */

/* Replaces the Cluster's plan, and starts periodic DNS lookups for the new plan's nodes. `plan` may
 * be NULL. */
static void cluster_set_plan(struct cluster *c, struct cluster_plan *plan)
{
	struct addresses *addresses = c->all->addresses;
	if (plan != NULL) {
		addresses_hold(addresses, server_set_of(&plan->spec));
		addresses_hold(addresses, plan->replicas);
	}
	if (c->plan != NULL) {
		addresses_release(addresses, server_set_of(&c->plan->spec));
		addresses_release(addresses, c->plan->replicas);
	}
	cluster_plan_unref(c->plan);
	c->plan = plan;
}

static bool is_rebalancing(const struct cluster *c)
{
	return c->moved_us != 0 && clock_now_us() - c->moved_us < CALM_US;
}

static void log_servers(const struct cluster_plan *was, const struct cluster_plan *is)
{
	const struct pool_spec *spec = &is->spec;
	if (!was->slots.are_known) {
		log_notice("pool %s: the Cluster has %u primaries", spec->name, spec->server_count);
		return;
	}
	for (uint32_t i = 0; i < spec->server_count; i++)
		if (pool_spec_server(&was->spec, spec->servers[i].ring_name) == NULL)
			log_notice("pool %s: %s is a primary of the Cluster, with %u slots",
				   spec->name, spec->servers[i].ring_name, is->nodes[i].slot_count);
	for (uint32_t i = 0; i < was->spec.server_count; i++)
		if (pool_spec_server(spec, was->spec.servers[i].ring_name) == NULL)
			log_notice("pool %s: %s is no longer a primary of the Cluster", spec->name,
				   was->spec.servers[i].ring_name);
}

/* Returns a hash that changes when a new plan is needed. The hash covers the map, and also
 * `is_down`, which means that the polled node says cluster_state:fail. A primary that is cut off
 * from the Cluster stops serving, but still reports the same map, so only `is_down` changes. This
 * change also needs a new plan, so that the workers stop answering the pool's reads from the local
 * cache. */
static uint64_t cluster_digest(const struct cluster *c)
{
	const struct cluster_facts *facts = cluster_watch_facts(c->watch);
	return cluster_plan_digest(&c->seeds, facts->map) + facts->is_down;
}

static void cluster_plan_anew(struct cluster *c)
{
	const struct cluster_map *map = cluster_watch_facts(c->watch)->map;
	struct cluster_plan *plan = cluster_plan_new(&c->seeds, map);
	const struct cluster_plan *was = c->plan;
	if (was != NULL && map != NULL) log_servers(was, plan);
	if (was != NULL && map != NULL && was->slots.are_known) {
		/* Record that slots have migrated. A failover also gives slots another owner, but
		 * moves no key. A failover changes the set of primaries, so a new owner counts as a
		 * migration only if that set is unchanged. */
		if (was->slots.digest != plan->slots.digest &&
		    server_set_equal(server_set_of(&was->spec), server_set_of(&plan->spec)))
			c->moved_us = clock_now_us();
	}
	plan->slots.is_down = cluster_watch_facts(c->watch)->is_down;
	plan->slots.is_rebalancing = is_rebalancing(c);
	if (plan->slots.is_rebalancing) plan->slots.calm_digest = 0;
	c->digest = cluster_digest(c);
	cluster_set_plan(c, plan);
}

static void cluster_log_state(struct cluster *c, const struct cluster_facts *facts)
{
	const bool has_trouble = facts->trouble[0] != '\0';
	if (has_trouble && !c->had_trouble)
		log_warn("pool %s: no node of the Cluster reports its slots: %s", c->seeds.name,
			 facts->trouble);
	if (!has_trouble && c->had_trouble && facts->map != NULL)
		log_notice("pool %s: the Cluster reports its slots again", c->seeds.name);
	if (facts->is_down && !c->was_down)
		log_warn("pool %s: the Cluster says that it is down", c->seeds.name);
	if (!facts->is_down && c->was_down) log_notice("pool %s: the Cluster is up", c->seeds.name);
	if (has_trouble || facts->map != NULL) c->had_trouble = has_trouble;
	c->was_down = facts->is_down;
	const bool has_seed_node = cluster_watch_has_seed_node(c->watch);
	if (c->had_seed_node && !has_seed_node)
		log_warn("pool %s: no seed is a node of the Cluster any more; change 'servers' "
			 "before this proxy restarts",
			 c->seeds.name);
	c->had_seed_node = has_seed_node;
}

static void on_news(void *ctx)
{
	struct cluster *c = ctx;
	const struct cluster_facts *facts = cluster_watch_facts(c->watch);
	cluster_log_state(c, facts);
	c->is_settled = facts->is_settled;
	if (facts->map != NULL && facts->map->move_count > 0) c->moved_us = clock_now_us();
	if (cluster_digest(c) == c->digest && is_rebalancing(c) == c->plan->slots.is_rebalancing)
		return;
	cluster_plan_anew(c);
	c->all->on_change(c->all->ctx);
}

/* --- which pools --------------------------------------------------------------------------- */

static void cluster_free(struct cluster *c)
{
	LIST_REMOVE(c, link);
	cluster_set_plan(c, NULL);
	cluster_watch_free(&c->watch);
	pool_spec_fini(&c->seeds);
	free(c);
}

/* Returns the JSON key under which a pool's spares are passed to the next process. The caller frees
 * it. The key depends on the seeds, because a pool with other seeds may be another Cluster. */
static char *spares_key(const struct pool_spec *pool)
{
	uint64_t digest = 0;
	for (uint32_t i = 0; i < pool->server_count; i++) {
		const struct endpoint *seed = &pool->servers[i].endpoint;
		digest += cluster_node_number(pool->name, seed->host) * (1U + seed->port);
	}
	return xasprintf("%llx", (unsigned long long)digest);
}

static void cluster_take_spares(const struct cluster *c, const struct pool_spec *pool)
{
	char *key = spares_key(pool);
	json_t *nodes = json_object_get(c->all->inherited, key);
	for (size_t i = 0; i < json_array_size(nodes); i++) {
		const char *host = NULL;
		int port = 0;
		if (json_unpack(json_array_get(nodes, i), "[si]", &host, &port) == 0)
			cluster_watch_add_spare(c->watch, host, (uint16_t)port);
	}
	json_object_del(c->all->inherited, key);
	free(key);
}

char *clusters_environment_entry(const struct clusters *all)
{
	const struct cluster *c = NULL;
	json_t *doc = json_object();
	LIST_FOREACH (c, &all->list, link) {
		const struct cluster_map *map = cluster_watch_facts(c->watch)->map;
		json_t *nodes = json_array();
		for (uint32_t i = 0; map != NULL && i < map->node_count; i++) {
			const struct cluster_node *node = &map->nodes[i];
			if (node->slot_count > 0 && !node->has_failed &&
			    json_array_size(nodes) < SPARES_MAX)
				json_array_append_new(nodes, json_pack("[si]", node->endpoint.host,
								       (int)node->endpoint.port));
		}
		char *key = spares_key(&c->seeds);
		json_object_set_new(doc, key, nodes);
		free(key);
	}
	char *text = json_dumps(doc, JSON_COMPACT);
	const bool fits = text != NULL && strlen(text) < NODES_ENV_BYTES_MAX;
	char *entry = xasprintf(NODES_ENV "=%s", fits ? text : "{}");
	free(text);
	json_decref(doc);
	return entry;
}

static void want_pool(struct clusters *all, const struct pool_spec *pool)
{
	struct cluster *c = cluster_find(all, pool->name);
	if (c != NULL && pool_spec_is_same(&c->seeds, pool)) return;
	if (c != NULL && cluster_watch_update(c->watch, pool)) {
		pool_spec_fini(&c->seeds);
	} else {
		if (c != NULL) cluster_free(c);
		c = xcalloc(1, sizeof(*c));
		c->all = all;
		c->watch = cluster_watch_new(all->loop, pool, on_news, c);
		LIST_INSERT_HEAD(&all->list, c, link);
		cluster_take_spares(c, pool);
	}
	pool_spec_share(&c->seeds, pool);
	cluster_plan_anew(c);
}

void clusters_want(struct clusters *all, const struct topology *t)
{
	struct cluster *c = NULL, *next = NULL;
	LIST_FOREACH_SAFE (c, &all->list, link, next) {
		const struct pool_spec *pool = topology_pool(t, slice_of(c->seeds.name));
		if (pool == NULL || !pool_is_cluster(pool)) cluster_free(c);
	}
	for (uint32_t i = 0; i < t->pool_count; i++)
		if (pool_is_cluster(&t->pools[i])) want_pool(all, &t->pools[i]);
}

void clusters_mark(const struct clusters *all, struct topology *t)
{
	for (uint32_t i = 0; !LIST_EMPTY(&all->list) && i < t->pool_count; i++) {
		struct pool_spec *pool = &t->pools[i];
		if (!pool_is_cluster(pool)) continue;
		const struct cluster_plan *plan = clusters_plan(all, pool->name);
		pool_spec_fini(pool);
		pool_spec_share(pool, &plan->spec);
	}
}

const struct cluster_watch *clusters_find(const struct clusters *all, const char *pool)
{
	const struct cluster *c = cluster_find(all, pool);
	return c != NULL ? c->watch : NULL;
}

struct cluster_plan *clusters_plan(const struct clusters *all, const char *pool)
{
	const struct cluster *c = cluster_find(all, pool);
	return c != NULL ? c->plan : NULL;
}

void clusters_recheck(const struct clusters *all, uint64_t node_number)
{
	const struct cluster *c = NULL;
	LIST_FOREACH (c, &all->list, link) {
		const struct cluster_plan *plan = c->plan;
		for (uint32_t i = 0; i < plan->spec.server_count + plan->replicas.count; i++)
			if (cluster_node_number(c->seeds.name, plan->nodes[i].id) == node_number)
				cluster_watch_recheck(c->watch, plan->nodes[i].id);
	}
}

bool clusters_are_settled(const struct clusters *all)
{
	const struct cluster *c = NULL;
	LIST_FOREACH (c, &all->list, link)
		if (!c->is_settled) return false;
	return true;
}

/* --- life ---------------------------------------------------------------------------------- */

struct clusters *clusters_new(struct io_loop *loop, struct addresses *addresses,
			      void (*on_change)(void *ctx), void *ctx)
{
	struct clusters *all = xcalloc(1, sizeof(*all));
	*all = (struct clusters){
		.loop = loop, .addresses = addresses, .on_change = on_change, .ctx = ctx
	};
	LIST_INIT(&all->list);
	const char *inherited = getenv(NODES_ENV);
	if (inherited != NULL) all->inherited = json_loads(inherited, 0, NULL);
	unsetenv(NODES_ENV);
	return all;
}

void clusters_free(struct clusters **all)
{
	struct cluster *c = NULL, *next = NULL;
	if (*all == NULL) return;
	LIST_FOREACH_SAFE (c, &(*all)->list, link, next) {
		cluster_free(c);
	}
	json_decref((*all)->inherited);
	free(*all);
	*all = NULL;
}
