#include "proxy/routes/tree.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/model/routes/route_reader.h"
#include "common/proto/redis/resp_commands.h"
#include "proxy/routes/fan.h"
#include "proxy/routes/leg_search.h"
#include "proxy/routes/legs.h"
#include "proxy/routes/multi.h"
#include "proxy/routes/pool.h"
#include "proxy/routes/shortcuts.h"
#include "proxy/server/destination.h"

/* Not inline: a request that takes a shortcut would pay for the registers that this needs. */
static __attribute__((noinline)) void tree_send_by_handles(const struct route *r,
							   struct request *req)
{
	const struct ask ask = { .info = req->info,
				 .key = req->key,
				 .head = req->head,
				 .view = req->view,
				 .is_unheard = req->unheard_bytes > 0 };
	const struct tree_route *t;
	uint32_t i = 0;
	while ((t = tree_of(r)) && (i = t->choose(t, &ask)) < t->count) r = t->to[i];
	if (!t) route_send(r, req);
	else if (i == t->count) tree_say_error(req, TREE_NO_ROUTE);
	else if (t->type->send) t->type->send(t, req);
	else fan_begin(t, req);
}

static void tree_send(const struct route *r, struct request *req)
{
	const struct tree_route *t = (const struct tree_route *)r;
	const struct tree_shortcut *way = t->shortcuts ? &t->shortcuts[req->info->id] : NULL;
	struct dest *d = NULL;
	if (way && way->pool && req->key_count == 1 && !may_have_prefix(req->key) &&
	    (req->unheard_bytes == 0 || way->is_for_unheard))
		d = route_hash_living_dest(way->pool, req);
	/* A route with a watcher may pass a copy by that lacks the key. */
	if (d && (!way->watcher || (!d->core->heal.is_wary && way->watch(way->watcher, req))))
		dest_send(d, req);
	else tree_send_by_handles(r, req);
}

static const struct route *tree_locate(const struct route *r, struct slice key, uint64_t *rng)
{
	(void)key, (void)rng;
	return r; /* that depends on the command */
}

/* Where requests of its pools enter, each once. */
struct tree_pools {
	const struct route **roots;
	uint32_t count;
};

static void tree_collect(const struct route *r, struct tree_pools *pools)
{
	const struct tree_route *t = tree_of(r);
	for (uint32_t i = 0; t && i < t->count; i++) tree_collect(t->to[i], pools);
	if (t) return;
	for (uint32_t i = 0; i < pools->count; i++)
		if (pools->roots[i] == r) return;
	pools->roots = xreallocarray(pools->roots, pools->count + 1, sizeof(*pools->roots));
	pools->roots[pools->count++] = r;
}

static void tree_each(const struct route *r, void (*fn)(const struct route *, void *), void *ctx)
{
	struct tree_pools pools = { 0 };
	tree_collect(r, &pools);
	for (uint32_t i = 0; i < pools.count; i++)
		pools.roots[i]->type->each(pools.roots[i], fn, ctx);
	free(pools.roots);
}

static void tree_each_pool(const struct route *r, void (*fn)(const struct server_pool *, void *),
			   void *ctx)
{
	struct tree_pools pools = { 0 };
	tree_collect(r, &pools);
	for (uint32_t i = 0; i < pools.count; i++) fn(pools.roots[i]->pool, ctx);
	free(pools.roots);
}

static bool redis_send_all(const struct tree_route *t, struct request *req,
			   const struct command *cmd)
{
	const uint32_t i = t->type->child_for_all ? t->type->child_for_all(t, cmd->info) : t->count;
	if (cmd->info->id == RESP_DBSIZE && tree_of(tree_pool_for(&t->base, cmd->info))) {
		tree_say_error(
		    req, "'dbsize' is not supported behind a route; use a listener of the pool");
		return true;
	}
	if (i == t->count) return false;
	if (tree_of(t->to[i]) && tree_of(t->to[i])->count == 0) route_send(t->to[i], req);
	else multi_send(req->view->core, t->to[i], req, cmd);
	return true;
}

static __attribute__((noinline)) bool tree_send_all(const struct route *r, struct request *req,
						    const struct command *cmd)
{
	struct tree_pools pools = { 0 };
	bool moving = false;
	const struct tree_route *t = tree_of(r);
	if (tree_is_redis(t) && redis_send_all(t, req, cmd)) return true;
	/* The configuration has no server at all, so there is nothing to flush. */
	if (r->pool->spec->server_count == 0 && cmd->info == &mc_ops[MC_FLUSH_ALL]) {
		request_say_later(req->view->core, req, REPLY_HIT, SLICE("OK\r\n"));
		return true;
	}
	/* While a ring changes, the mover needs each memcached's only crawler. multi_all.h has the
	 * rules for the other commands. */
	if (cmd->info != &mc_ops[MC_KEY_LIST]) return false;
	tree_collect(r, &pools);
	for (uint32_t i = 0; i < pools.count; i++) moving |= pools.roots[i]->pool->in_transition;
	free(pools.roots);
	if (moving) request_fail_later(req->view->core, req, ERR_MOVING, NULL);
	return moving;
}

static bool tree_send_keys(const struct route *r, struct request *req, const struct command *cmd)
{
	if (cmd->info->route == OP_ALL) return tree_send_all(r, req, cmd);
	return cmd->key_count > 1 && tree_is_redis(tree_of(r)) && legs_send_redis_keys(r, req, cmd);
}

static json_t *tree_describe(const struct route *r, const struct slice *key)
{
	const struct tree_route *t = tree_of(r);
	json_t *children = json_array();
	for (uint32_t i = 0; i < t->count; i++) {
		json_t *child = t->to[i]->type->describe(t->to[i], key);
		const char *when = t->spec->children[i].when;
		if (when) json_object_set_new(child, "when", json_string(when));
		json_array_append_new(children, child);
	}
	return json_pack("{s:s, s:o}", "type", route_type_name(t->spec->type), "children",
			 children);
}

static void tree_free(struct route *r)
{
	struct tree_route *t = (struct tree_route *)r;
	if (t->more_parents > 0) {
		t->more_parents--;
		return;
	}
	for (uint32_t i = 0; i < t->spec->count; i++)
		if (tree_of(t->to[i])) tree_free((struct route *)t->to[i]);
	if (t->type->fini) t->type->fini(t);
	route_spec_free(&t->owned);
	free(t->state);
	free(t->shortcuts);
	free(t);
}

const struct route_ops tree_ops = {
	.name = "Route",
	.send = tree_send,
	.locate = tree_locate,
	.locate_keys = leg_search,
	.send_keys = tree_send_keys,
	.each = tree_each,
	.each_pool = tree_each_pool,
	.describe = tree_describe,
	.free = tree_free,
};
