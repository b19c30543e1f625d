#include "proxy/routes/cluster.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/proto/redis/resp_commands.h"
#include "proxy/routes/multi.h"
#include "proxy/retry/intake.h"
#include "proxy/server/destination.h"

struct cluster_route {
	struct route base;
	/* True if requests may take the fast path: the slots are known, the pool has no local
	 * cache, and it does not read from replicas. */
	bool is_plain;
	struct route *slots;  /* [SLOT_COUNT] */
	struct route *shards; /* one for each node; it takes keys of any of the node's slots */
	struct route nodes[]; /* one for each node; it takes requests without keys */
};

static const struct cluster_route *cluster_of(const struct route *r)
{
	return (const struct cluster_route *)r;
}

/* --- one slot, or one node ----------------------------------------------------------------- */

/* The slow path, which serves reads from the local cache if possible. While a slot is moving
 * between nodes, its keys are not read from the cache. The reason is that a client may create a key
 * of that slot at the new node, and the old node would send no invalidation for that key. */
static __attribute__((noinline)) void send_with_care(struct dest *d, struct request *req)
{
	if (d->cache == NULL || req->info->access != OP_READ) {
		dest_send(d, req);
	} else if (pool_slot_is_moving(d->pool->slots, req->slot - 1U)) {
		/* Read from the primary. The client may already have got a value from the cache
		 * that is newer than a replica's value. The client must not see the older value
		 * afterwards. */
		req->prefers_primary = true;
		dest_send(d, req);
	} else if (!d->cache->take_read(d->cache, req)) {
		dest_send(d, req);
	}
}

static inline void send_to_slot(const struct cluster_route *c, struct request *req, uint32_t slot)
{
	const struct server_pool *pool = c->base.pool;
	const struct snapshot_view *view = req->view;
	struct dest *d = view->dests[pool->dest_base + pool->slots->owners[slot]];
	request_set_slot(req, slot);
	if (c->is_plain && req->key_count == 1 && req->info->shape != REPLY_T_EXEC &&
	    req->via.kind == LANE_SHARED && view == view->core->view)
		retry_send_to_slot(d, req);
	else send_with_care(d, req);
}

static void slot_send(const struct route *r, struct request *req)
{
	const struct cluster_route *c = cluster_of(r->pool->slots_route);
	send_to_slot(c, req, (uint32_t)(r - c->slots));
}

static bool is_for_shard(const struct op_info *info)
{
	static const enum resp_id ids[] = { RESP_DBSIZE,	 RESP_SCAN,
					    RESP_KEYS,		 RESP_RANDOMKEY,
					    RESP_FLUSHDB,	 RESP_FLUSHALL,
					    RESP_FUNCTION_LOAD,	 RESP_FUNCTION_DELETE,
					    RESP_FUNCTION_FLUSH, RESP_FUNCTION_RESTORE,
					    RESP_FUNCTION_LIST,	 RESP_SCRIPT_LOAD };
	for (size_t i = 0; i < sizeof(ids) / sizeof(ids[0]); i++)
		if (info->id == ids[i]) return true;
	return resp_is_broadcast(info);
}

/* Send a request without keys to one node. A request about a shard's data, such as DBSIZE, is
 * assigned one of the shard's slots. With a slot, it behaves like a request with a key: if the
 * primary fails, the request waits for the failover. Any other request, such as INFO, is about the
 * node itself, and gets no slot. */
static void node_send(const struct route *r, struct request *req)
{
	struct dest *d = req->view->dests[r->leaf];
	const struct server_copy *node = r->pool->servers[r->leaf - r->pool->dest_base].copy;
	req->slot = 0;
	if (node->slot_count > 0 && req->via.kind == LANE_SHARED && is_for_shard(req->info))
		request_set_slot(req, node->last_slot);
	dest_send(d, req);
}

static void shard_send(const struct route *r, struct request *req)
{
	const struct route *root = r->pool->slots_route;
	if (req->key_count > 1) multi_send_again(req->view->core, root, req);
	else route_send(root, req);
}

static const struct route *leaf_locate(const struct route *r, struct slice key, uint64_t *rng)
{
	(void)key, (void)rng;
	return r;
}

static void leaf_each(const struct route *r, void (*fn)(const struct route *, void *), void *ctx)
{
	fn(r, ctx);
}

static json_t *leaf_describe(const struct route *r, const struct slice *key)
{
	(void)key;
	const struct server_spec *spec = r->pool->servers[r->leaf - r->pool->dest_base].spec;
	return json_pack("{s:s, s:s, s:s, s:i, s:b}", "type", r->type->name, "server",
			 spec->ring_name, "host", spec->endpoint.host, "port",
			 (int)spec->endpoint.port, "ejected", false);
}

static const struct route_ops slot_route = {
	.name = "ServerRoute",
	.send = slot_send,
	.locate = leaf_locate,
	.each = leaf_each,
	.describe = leaf_describe,
};

static const struct route_ops node_route = {
	.name = "ServerRoute",
	.send = node_send,
	.locate = leaf_locate,
	.each = leaf_each,
	.describe = leaf_describe,
};

static const struct route_ops shard_route = {
	.name = "ServerRoute",
	.send = shard_send,
	.locate = leaf_locate,
	.each = leaf_each,
	.describe = leaf_describe,
};

bool route_is_cluster_leaf(const struct route *r)
{
	return r->type == &slot_route || r->type == &node_route || r->type == &shard_route;
}

/* --- the pool ------------------------------------------------------------------------------ */

/* A transaction without keys goes to the node that serves pub/sub channels. For that role,
 * snapshot/cluster_plan.h chooses a node that has not failed. */
static void cluster_send(const struct route *r, struct request *req)
{
	const bool has_key = req->key.n > 0 || req->key_count > 0;
	send_to_slot(cluster_of(r), req,
		     has_key ? slot_of_key(req->key) : r->pool->slots->channels_slot);
}

static const struct route *cluster_locate(const struct route *r, struct slice key, uint64_t *rng)
{
	(void)rng;
	return &cluster_of(r)->slots[slot_of_key(key)];
}

const struct route *route_cluster_slot(const struct route *root, uint32_t slot)
{
	return &cluster_of(root)->slots[slot];
}

const struct route *route_cluster_shard(const struct route *root, struct slice key)
{
	return &cluster_of(root)->shards[root->pool->slots->owners[slot_of_key(key)]];
}

/* Call `fn` for each node. Until the slots are known, `fn` is not called at all. During that time
 * the pool has only its seed nodes, which may be any subset of the Cluster, so a command such as
 * DBSIZE would return a wrong sum. */
static void cluster_each(const struct route *r, void (*fn)(const struct route *, void *), void *ctx)
{
	for (uint32_t i = 0; r->pool->slots->are_known && i < r->pool->spec->server_count; i++)
		fn(&cluster_of(r)->nodes[i], ctx);
}

static json_t *cluster_describe(const struct route *r, const struct slice *key)
{
	const struct pool_spec *spec = r->pool->spec;
	json_t *d =
	    json_pack("{s:s, s:s, s:s, s:s, s:i}", "type", r->type->name, "pool", spec->name,
		      "distribution", ring_kind_name(spec->distribution), "hash",
		      hash_kind_name(spec->hash), "servers", (int)spec->server_count);
	if (key == NULL) return d;
	json_object_set_new(d, "slot", json_integer(slot_of_key(*key)));
	json_object_set_new(d, "child",
			    r->pool->slots->are_known
				? leaf_describe(cluster_locate(r, *key, NULL), key)
				: json_null());
	return d;
}

static void cluster_free(struct route *r)
{
	free(cluster_of(r)->slots);
	free(cluster_of(r)->shards);
	free(r);
}

static const struct route_ops cluster_route = {
	.name = "PoolRoute",
	.send = cluster_send,
	.locate = cluster_locate,
	.each = cluster_each,
	.describe = cluster_describe,
	.free = cluster_free,
};

struct route *route_cluster_new(const struct server_pool *pool)
{
	const uint32_t count = pool->spec->server_count;
	struct cluster_route *c = xcalloc(1, sizeof(*c) + count * sizeof(c->nodes[0]));
	c->base = (struct route){ .type = &cluster_route, .pool = pool };
	c->is_plain = pool->slots->are_known && !pool->has_local_cache && !pool->reads_replicas;
	for (uint32_t i = 0; i < count; i++)
		c->nodes[i] = (struct route){ .type = &node_route,
					      .pool = pool,
					      .leaf = pool->dest_base + i };
	c->shards = xcalloc(count, sizeof(*c->shards));
	for (uint32_t i = 0; i < count; i++)
		c->shards[i] = (struct route){ .type = &shard_route,
					       .pool = pool,
					       .leaf = pool->dest_base + i };
	c->slots = xcalloc(SLOT_COUNT, sizeof(*c->slots));
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		c->slots[slot] =
		    (struct route){ .type = &slot_route,
				    .pool = pool,
				    .leaf = pool->dest_base + pool->slots->owners[slot] };
	return &c->base;
}
