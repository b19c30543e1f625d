#include "proxy/redis/tracking/key_servers.h"

#include <xxhash.h>

#include "common/proto/redis/resp_commands.h"
#include "proxy/redis/clients/select.h"
#include "proxy/routes/handle.h"

static const char *pool_obstacle(const struct server_pool *pool)
{
	if (pool->spec->protocol != PROTOCOL_REDIS) return "the pool is not a Redis pool";
	if (pool->spec->distribution == RING_RANDOM)
		return "with 'distribution: random' a key has no fixed server";
	return pool->failover ? pool_obstacle(pool->failover->pool) : NULL;
}

const char *key_servers_obstacle(const struct route *entry)
{
	const struct tree_route *t = tree_of(entry);
	const char *why = NULL;
	if (entry->pool->limits.hides_options || entry->pool->spec->rack ||
	    (t && t->spec->type == ROUTE_RACKS))
		return "the replicas of a key in racks can differ";
	if (entry == entry->pool->root) return pool_obstacle(entry->pool);
	if (!t || (t->count > 0 && t->spec->type != ROUTE_PREFIX && t->spec->type != ROUTE_HASH))
		return "this listener has a route that does not choose a pool by the key alone";
	for (uint32_t i = 0; !why && i < t->count; i++) why = key_servers_obstacle(t->to[i]);
	return why;
}

struct found_servers {
	const struct snapshot_view *view;
	struct dest **dests;
	uint32_t count; /* may exceed KEY_SERVERS_MAX; the extra servers are not stored */
};

static void find_in_pool(struct found_servers *found, const struct server_pool *pool,
			 struct slice key)
{
	if (pool->serves_nothing) return;
	/* In a Redis Cluster, a key cannot be tracked while its slot is migrating. A client could
	 * create the key at the target node, and the slot's current owner would not report that. */
	if (pool->slots && pool_slot_is_moving(pool->slots, slot_of_key(key))) return;
	if (pool->next) find_in_pool(found, pool->next, key);
	const uint32_t owner = ring_lookup(pool->ring, key, &found->view->core->rng);
	if (owner == RING_NONE) return;
	if (pool->servers[owner].spec->ejected) {
		if (pool->failover) find_in_pool(found, pool->failover->pool, key);
		return;
	}
	struct dest *d = found->view->dests[pool->dest_base + owner];
	for (uint32_t i = 0; i < found->count && i < KEY_SERVERS_MAX; i++)
		if (found->dests[i] == d) return;
	if (found->count++ < KEY_SERVERS_MAX) found->dests[found->count - 1] = d;
}

uint32_t key_servers_find(const struct snapshot_view *view, const struct route *entry,
			  struct slice key, struct dest *out[KEY_SERVERS_MAX])
{
	const struct ask ask = { .info = &resp_command_at(RESP_GET)->op, .key = key, .view = view };
	const struct route *root = tree_descend(entry, &ask);
	struct found_servers found = { view, out, 0 };
	if (root == root->pool->root && !pool_obstacle(root->pool))
		find_in_pool(&found, root->pool, key);
	return found.count <= KEY_SERVERS_MAX ? found.count : 0;
}

struct server_visit {
	const struct snapshot_view *view;
	void (*fn)(struct dest *d, void *ctx);
	void *ctx;
};

static bool has_ejected(const struct server_pool *pool)
{
	for (uint32_t i = 0; i < pool->spec->server_count; i++)
		if (pool->servers[i].spec->ejected) return true;
	return false;
}

static void visit_pool(const struct server_pool *pool, void *ctx)
{
	const struct server_visit *v = ctx;
	for (uint32_t i = 0; i < pool->spec->server_count; i++)
		if (!pool->servers[i].spec->ejected)
			v->fn(v->view->dests[pool->dest_base + i], v->ctx);
	if (pool->next) visit_pool(pool->next, ctx);
	if (pool->failover && has_ejected(pool)) visit_pool(pool->failover->pool, ctx);
}

void key_servers_each(const struct snapshot_view *view, const struct route *entry,
		      void (*fn)(struct dest *d, void *ctx), void *ctx)
{
	struct server_visit v = { view, fn, ctx };
	if (entry->type->each_pool) entry->type->each_pool(entry, visit_pool, &v);
	else visit_pool(entry->pool, &v);
}

static void add_number(uint64_t *digest, uint64_t number)
{
	*digest = XXH3_64bits_withSeed(&number, sizeof(number), *digest);
}

static void add_pool(const struct server_pool *pool, void *ctx)
{
	struct key_digests *d = ctx;
	add_number(&d->servers, pool->servers_digest);
	add_number(&d->placement, pool->placement_digest);
	if (pool->failover && has_ejected(pool)) add_pool(pool->failover->pool, d);
}

static void add_database(const struct client_conn *c, const struct route *entry,
			 struct slice prefix, void *ctx)
{
	struct key_digests *d = ctx;
	d->names = XXH3_64bits_withSeed(prefix.p, prefix.n, d->names);
	if (entry->type->each_pool) entry->type->each_pool(entry, add_pool, d);
	else add_pool(entry->pool, d);
	if (entry == entry->pool->root) return;
	add_number(&d->servers, c->worker->core.view->snapshot->routes_digest);
	add_number(&d->placement, c->worker->core.view->snapshot->routes_digest);
}

struct key_digests key_servers_digests(const struct client_conn *c)
{
	const char *user = c->session.user ? redis_user_name(c->session.user) : "";
	const struct route *home = worker_entry(c->worker, c->home);
	struct key_digests d = { .names = XXH3_64bits(user, strlen(user)) };
	for (uint32_t i = 0; home && i < home->pool->spec->database_count; i++) {
		const struct database_spec *database = &home->pool->spec->databases[i];
		const char *pool = database->pool ? database->pool : "";
		d.names = XXH3_64bits_withSeed(pool, strlen(pool), d.names + database->number);
	}
	/* Other proxies may write to the new pool before this one learns of that pool. */
	if (home) add_number(&d.names, home->pool->spec->fenced_database);
	client_each_database(c, add_database, &d);
	return d;
}
