#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/proto/memcached/codec_mc.h"
#include "common/proto/redis/resp_commands.h"
#include "common/ring/hash.h"
#include "proxy/server/destination.h"
#include "proxy/routes/multi.h"
#include "proxy/routes/pool.h"
#include "proxy/routes/tree_handle.h"

/* A pool that the agent has not named, or no longer. */
static const struct route_spec no_pool = { .type = ROUTE_ERROR };

#define SEES_ITSELF UINT32_MAX

/* --- which child --------------------------------------------------------------------------- */

static const struct route *tree_find(const struct route *r, const struct ask *ask);

/* Routes hash a key up to this text, as mcrouter does, whatever a pool's `hash_stop` is. Redis: as
 * the first pool says, so that keys with the same `hash_tag` stay together. */
static const struct hash_cut route_cut = { .stop = "|#|" };

const struct hash_cut *tree_cut(const struct tree_route *t)
{
	return tree_is_redis(t) ? &t->base.pool->spec->cut : &route_cut;
}

/* The longest prefix counts; s->count: none fits, and there is no wildcard. */
static uint32_t choose_by_prefix(const struct route_spec *s, struct slice key)
{
	uint32_t best = s->count;
	size_t longest = 0;
	for (uint32_t i = 0; i < s->count; i++) {
		const struct slice prefix =
		    slice_of(s->children[i].when ? s->children[i].when : "");
		if (!slice_begins(key, prefix) || (best < s->count && prefix.n <= longest))
			continue;
		best = i;
		longest = prefix.n;
	}
	return best;
}

bool region_fits(struct slice pattern, const char *name)
{
	const char *p = pattern.p, *end = pattern.p + pattern.n;
	/* Behind the last star of this part, and where the text that the star stands for ends. */
	const char *star = NULL, *star_end = NULL;
	while (*name && p < end) {
		if (*p == '*') {
			star = ++p;
			star_end = name;
		} else if (*p == *name) {
			if (*p == '/') star = NULL;
			p++, name++;
		} else if (star && *star_end != '/') {
			p = star;
			name = ++star_end;
		} else {
			return false;
		}
	}
	return !*name && p == end;
}

bool region_is_new(const struct route *child, struct slice key, struct scratch *asked)
{
	const struct tree_route *t = tree_of(child);
	const uint32_t i =
	    t && t->spec->type == ROUTE_PREFIX ? choose_by_prefix(t->spec, key) : UINT32_MAX;
	if (t && i < t->count) child = t->to[i];
	for (size_t at = 0; at < asked->n; at += sizeof(child))
		if (memcmp(asked->p + at, &child, sizeof(child)) == 0) return false;
	scratch_put(asked, &child, sizeof(child));
	return true;
}

uint32_t region_instead(const struct tree_route *t, struct slice region)
{
	char fallback[300];
	const int bytes = (int)strcspn(region.p + 1, "/");
	snprintf(fallback, sizeof(fallback), "/%.*s/fallback/", bytes, region.p + 1);
	for (uint32_t i = 0; i < t->count; i++)
		if (strcmp(t->spec->children[i].when, fallback) == 0) return i;
	return t->spec->is_second ? t->fixed : t->count;
}

/* In the order of strcmp(). */
static int compare_with_listed(const void *key, const void *listed)
{
	const struct slice a = *(const struct slice *)key, b = slice_of(*(char *const *)listed);
	const int order = memcmp(a.p, b.p, a.n < b.n ? a.n : b.n);
	return order != 0 ? order : (a.n > b.n) - (a.n < b.n);
}

static bool is_listed(const struct tree_route *t, struct slice key)
{
	const struct route_spec *s = t->spec;
	key = hash_cut_apply(key, tree_cut(t));
	return bsearch(&key, s->listed, s->listed_count, sizeof(*s->listed), compare_with_listed);
}

static bool is_in_range(const struct tree_route *t, struct slice key)
{
	const struct route_spec *s = t->spec;
	if (s->listed && !is_listed(t, key)) return false;
	if (s->keys[0] <= 0 && s->keys[1] >= 1) return true;
	const double at =
	    hash_spooky32(hash_cut_apply(key, tree_cut(t)), 0) / ((double)UINT32_MAX + 1);
	return at >= s->keys[0] && at < s->keys[1];
}

const struct route *tree_pool_below(const struct route *r)
{
	const struct tree_route *t;
	while ((t = tree_of(r)) && t->count > 0) r = t->to[0];
	return r;
}

uint32_t tree_server(const struct route *r, const struct ask *ask)
{
	const struct route *pool = tree_pool_below(r);
	return route_leaf_server(route_locate(pool, ask->key, &ask->view->core->rng), pool->pool);
}

/* Does a ShadowRoute send such a request twice? */
static bool is_shadowed(const struct tree_route *t, const struct ask *ask)
{
	const struct route_spec *s = t->spec;
	if (!is_in_range(t, ask->key)) return false;
	if (s->fraction == 0) return false;
	if (s->servers[0] == 0 && s->servers[1] == UINT32_MAX) return true;
	const uint32_t server = tree_server(t->to[0], ask);
	return server >= s->servers[0] && server < s->servers[1];
}

bool asks_all_copies(const struct route_spec *s, const struct op_info *info, struct slice head)
{
	switch (mc_plain_op(info, head)->id) {
	case MC_DELETE: return true;
	case MC_SET: return s->numbers[SPLIT_ALL_SYNC];
	case MC_GET: return s->numbers[SPLIT_FIRST_HIT];
	default: return false;
	}
}

enum { FROM, TO };

/* MigrateRoute: the key's child at this time. SEES_ITSELF: a delete that both must get. */
static uint32_t choose_by_time(const struct tree_route *t, const struct ask *ask)
{
	const struct route_spec *s = t->spec;
	const uint64_t now = clock_wall_us() / 1000000, start = s->numbers[MIGRATE_START_S],
		       interval = s->numbers[MIGRATE_INTERVAL_S];
	if (now >= start + 2 * interval) return TO;
	if (route_kind_of(t, ask->info) == ROUTE_DELETES) return now < start ? FROM : SEES_ITSELF;
	const uint32_t hash = hash_spooky32(hash_cut_apply(ask->key, tree_cut(t)), 0);
	return now < start + interval + hash % interval ? FROM : TO;
}

/* Must a SpoolRoute know whether this fails? That is so for deletes; and for other writes when no
 * client learns that they failed: the old value has to go at least. */
static bool spool_takes(const struct ask *ask)
{
	const enum op_group group = mc_group(ask->info);
	return group == OP_DELETE_LIKE || (ask->is_unheard && group == OP_UPDATE_LIKE);
}

bool tree_sets_lifetime(const struct tree_route *t, const struct op_info *info)
{
	if (!tree_is_redis(t)) return mc_has_exptime(info);
	return info->access == OP_WRITE && route_kind_of(t, info) != ROUTE_DELETES;
}

/* Does the client's answer come from the first child alone? */
static bool asks_only_first(enum route_type type)
{
	return type == ROUTE_SHADOW || type == ROUTE_RATE_LIMIT || type == ROUTE_TURNS ||
	       type == ROUTE_LOGGING || type == ROUTE_BIG_VALUE || type == ROUTE_BY_SIZE ||
	       type == ROUTE_LATENCY || type == ROUTE_KEEP_PREFIX;
}

/* The first whose server is not marked down, or the last. */
static uint32_t choose_living(const struct tree_route *t, const struct ask *ask)
{
	uint32_t i = 0;
	if (!failover_passes_dead(t, ask->info)) return 0;
	while (i + 1 < t->count && !tree_is_up(t->to[i], ask)) i++;
	return i;
}

bool tree_is_up(const struct route *r, const struct ask *ask)
{
	const struct route *found = tree_find(r, ask);
	const struct tree_route *t = tree_of(found);
	if (!t) return route_leaf_is_up(found, ask->view);
	if (route_fails_over(t->spec->type)) return tree_is_up(t->to[choose_living(t, ask)], ask);
	return asks_only_first(t->spec->type) ? tree_is_up(t->to[0], ask) : t->spec != &no_pool;
}

void tree_count_passed(const struct route *r, const struct ask *ask, const struct request *req)
{
	if (!req->pool->counts_results) return;
	const struct route *found = tree_find(r, ask);
	const struct tree_route *t = tree_of(found);
	if (t && t->count > 0) tree_count_passed(t->to[0], ask, req);
	else if (!t && route_leaf_server(found, found->pool) != UINT32_MAX)
		dest_count_error(ask->view->dests[found->leaf], req, RESULT_TKO);
}

/* Does the first child's answer count, whatever it is, as long as its server is up? A delete that
 * is kept for a dead server goes to the next child, too. */
static bool fails_over_only_from_dead_servers(const struct tree_route *t, const struct ask *ask)
{
	return t->spec->errors[route_kind_of(t, ask->info)] == 1u << ROUTE_ERROR_TKO &&
	       !t->has_several && !(t->has_spool && spool_takes(ask));
}

/* The first copy has the key's own name, and so has one whose name would be too long. */
static uint32_t choose_copy(const struct tree_route *t, const struct ask *ask)
{
	enum { NAME_MAX = 5 }; /* "::999" */
	const bool is_plain = t->fixed == 0 && !asks_all_copies(t->spec, ask->info, ask->head);
	return is_plain || ask->key.n + NAME_MAX > MC_KEY_MAX ? 0 : SEES_ITSELF;
}

/* `cas` needs a token of the server that it goes to. */
static bool may_read_elsewhere(const struct tree_route *t, const struct op_info *info)
{
	if (tree_is_redis(t)) return route_kind_of(t, info) == ROUTE_GETS;
	return info->id == MC_GET || info->id == MC_GAT;
}

/* Reads have to look whether the value is in pieces. A meta command would be shown their names. */
static uint32_t choose_by_size(const struct tree_route *t, const struct ask *ask)
{
	const uint16_t op = mc_plain_op(ask->info, ask->head)->id;
	if (ask->info->id == MC_MG) return t->count;
	if (mc_group(ask->info) == OP_GET_LIKE && ask->info->id != MC_ME) return SEES_ITSELF;
	if (op == MC_TOUCH || op == MC_APPEND || op == MC_PREPEND) return SEES_ITSELF;
	return big_is_split(t->spec, ask) ? SEES_ITSELF : 0;
}

/* The child that gets such a request as it is; SEES_ITSELF: the handle has to see it; `count`:
 * there is none for it. */
static uint32_t tree_choose(const struct tree_route *t, const struct ask *ask)
{
	const struct route_spec *s = t->spec;
	switch (s->type) {
	case ROUTE_HASH:
		return route_hash_choose(&s->hash, hash_cut_apply(ask->key, tree_cut(t)), s->text);
	case ROUTE_RANDOM:
		return (uint32_t)((ask->lot ? ask->lot : core_random(ask->view->core)) % s->count);
	case ROUTE_HOST_ID: return t->fixed;
	case ROUTE_PREFIX: return choose_by_prefix(s, ask->key);
	case ROUTE_REGION: return hash_routing_prefix(ask->key).n > 0 ? SEES_ITSELF : t->fixed;
	case ROUTE_OPERATION:
		return t->by_op[tree_is_redis(t) ? ask->info->id
						 : mc_plain_op(ask->info, ask->head)->id];
	case ROUTE_GROUP: return t->by_op[ask->info->id];
	case ROUTE_LATEST:
	case ROUTE_FAILOVER:
	case ROUTE_FAILOVER_EXPTIME:
		return fails_over_only_from_dead_servers(t, ask) && tree_is_up(t->to[0], ask)
			   ? 0
			   : SEES_ITSELF;
	case ROUTE_EXPTIME: return tree_sets_lifetime(t, ask->info) ? SEES_ITSELF : 0;
	case ROUTE_SPOOL: return spool_takes(ask) ? SEES_ITSELF : 0;
	case ROUTE_KEY:
		/* Redis: other keys than the first may need a new name. */
		return tree_is_redis(t) || s->suffix || s->region ||
			       (s->replaced && slice_begins(ask->key, slice_of(s->replaced))) ||
			       (s->text && !slice_begins(ask->key, slice_of(s->text)))
			   ? SEES_ITSELF
			   : 0;
	case ROUTE_SHADOW: return is_shadowed(t, ask) ? SEES_ITSELF : 0;
	case ROUTE_MIGRATE: return choose_by_time(t, ask);
	case ROUTE_RATE_LIMIT:
		return s->rates[route_kind_of(t, ask->info)].per_s > 0 ? SEES_ITSELF : 0;
	case ROUTE_KEY_SPLIT: return choose_copy(t, ask);
	case ROUTE_BIG_VALUE:
	case ROUTE_BY_SIZE: return choose_by_size(t, ask);
	case ROUTE_SLOW_START: return may_read_elsewhere(t, ask->info) ? SEES_ITSELF : 0;
	case ROUTE_MISS_FAILOVER:
		return route_kind_of(t, ask->info) == ROUTE_GETS ||
			       route_kind_of(t, ask->info) == ROUTE_DELETES
			   ? SEES_ITSELF
			   : 0;
	case ROUTE_WARM_UP:
	case ROUTE_LEVELS:
		if (tree_is_redis(t))
			return ask->info->id == RESP_GET || ask->info->id == RESP_MGET ? SEES_ITSELF
										       : 0;
		return warm_up_takes(s, ask) ? SEES_ITSELF : 0;
	case ROUTE_KEEP_PREFIX:
	case ROUTE_ALL_SYNC:
	case ROUTE_ALL_ASYNC:
	case ROUTE_ALL_INITIAL:
	case ROUTE_ALL_FASTEST:
	case ROUTE_ALL_MAJORITY:
	case ROUTE_TURNS:
	case ROUTE_LATENCY:
	case ROUTE_LOGGING:
	case ROUTE_NULL:
	case ROUTE_DEV_NULL:
	case ROUTE_ERROR:
	case ROUTE_POOL:
	case ROUTE_TYPE_MAX: break;
	}
	return SEES_ITSELF;
}

const struct route *tree_descend(const struct route *r, const struct ask *ask)
{
	const struct tree_route *t;
	uint32_t i;
	while ((t = tree_of(r)) && (i = tree_choose(t, ask)) < t->count) r = t->to[i];
	return r;
}

/* Where such a request goes: the server that has the key, or a handle that has to see it. */
static const struct route *tree_find(const struct route *r, const struct ask *ask)
{
	r = tree_descend(r, ask);
	return tree_of(r) ? r : route_locate(r, ask->key, &ask->view->core->rng);
}

/* --- the way down -------------------------------------------------------------------------- */

void tree_pass(const struct tree_route *t, uint32_t child, struct request *req)
{
	/* The child may lead to several servers. */
	if (req->key_count > 1 && tree_is_redis(t))
		multi_send_again(req->view->core, t->to[child], req);
	else route_send(t->to[child], req);
}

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
	while ((t = tree_of(r)) && (i = tree_choose(t, &ask)) < t->count) r = t->to[i];
	if (!t) {
		route_send(r, req);
		return;
	}
	struct core *core = req->view->core;
	struct scratch changed = { 0 };
	if (i == t->count) {
		fan_say_error(req, TREE_NO_ROUTE);
	} else if (t->spec->type == ROUTE_NULL || t->spec->type == ROUTE_DEV_NULL) {
		metric_add(&core->stats->mcrouter[COUNT_DEV_NULL], t->spec->type == ROUTE_DEV_NULL);
		fan_say_empty(req);
	} else if (t->spec->type == ROUTE_ERROR) {
		fan_say_error(req, t->said);
	} else if (t->spec->type == ROUTE_RATE_LIMIT) {
		if (route_rate_allows(t, req->info, core_now(core))) tree_pass(t, 0, req);
		else fan_say_empty(req);
	} else if (t->spec->type == ROUTE_EXPTIME && !tree_is_redis(t)) {
		req->head = fan_put_exptime(t->spec, req->info, req->head, &changed);
		route_send(t->to[0], req);
		scratch_fini(&changed);
	} else {
		fan_begin(t, req);
	}
}

/* A key that may have a routing prefix takes no shortcut. */
static bool may_have_prefix(struct slice key)
{
	return key.n == 0 || key.p[0] == '/';
}

static void tree_send(const struct route *r, struct request *req)
{
	const struct tree_route *t = (const struct tree_route *)r;
	const struct tree_shortcut *way = t->shortcuts ? &t->shortcuts[req->info->id] : NULL;
	struct dest *d = NULL;
	if (way && way->pool && req->key_count == 1 && !may_have_prefix(req->key) &&
	    (req->unheard_bytes == 0 || way->is_for_unheard))
		d = route_hash_living_dest(way->pool, req);
	if (d && (!way->watcher || failover_watch(way->watcher, req))) dest_send(d, req);
	else tree_send_by_handles(r, req);
}

static const struct route *tree_locate(const struct route *r, struct slice key, uint64_t *rng)
{
	(void)key, (void)rng;
	return r; /* that depends on the command */
}

/* --- several keys in one request ----------------------------------------------------------- */

/* Keys that go to one server travel together, also through handles that have to see the request.
 * Such a way is a leg. It exists only while a request is split: route_send() needs it no longer. */
struct leg {
	struct route base;
	const struct tree_route *by; /* NULL: Redis; `to` is where a pool is entered */
	uint32_t child;		     /* of `by` */
	const struct route *to;	     /* behind that: a server, or another leg */
};

enum { LEGS_MAX = 256 };

struct tree_legs {
	struct leg legs[LEGS_MAX];
	uint32_t count;
};

static void leg_send(const struct route *r, struct request *req)
{
	const struct leg *l = (const struct leg *)r;
	if (l->by) fan_begin_keys(l->by, req, l->child, l->to);
	else multi_send_again(req->view->core, l->to, req);
}

static const struct route_ops leg_ops = { .name = "Leg", .send = leg_send };

/* NULL: there are too many. */
static const struct route *leg_get(struct core *core, const struct tree_route *by, uint32_t child,
				   const struct route *to)
{
	struct tree_legs *all = core->routes.legs;
	for (uint32_t i = 0; i < all->count; i++) {
		const struct leg *l = &all->legs[i];
		if (l->to == to && l->by == by && l->child == child) return &l->base;
	}
	if (all->count == LEGS_MAX) return NULL;
	struct leg *l = &all->legs[all->count++];
	*l = (struct leg){ { .type = &leg_ops, .pool = to->pool }, by, child, to };
	return &l->base;
}

static void crowd_send(const struct route *r, struct request *req)
{
	(void)r;
	request_fail_later(req->view->core, req, ERR_QUEUE_FULL, NULL);
}

const struct route *pool_leg(struct core *core, const struct route *pool)
{
	static const struct route_ops crowd_ops = { .name = "Crowd", .send = crowd_send };
	static const struct route crowd = { .type = &crowd_ops };
	const struct route *leg = leg_get(core, NULL, 0, pool);
	return leg ? leg : &crowd;
}

static bool shadows_all(const struct route_spec *s)
{
	return s->keys[0] <= 0 && s->keys[1] >= 1 && s->fraction >= 1 && s->servers[0] == 0 &&
	       s->servers[1] == UINT32_MAX && !s->listed;
}

/* Which child gets such a key first, and as what? t->count: the handle wants each key by itself. */
static uint32_t leg_child(const struct tree_route *t, const struct ask *ask, struct slice *key_out)
{
	const struct slice region = hash_routing_prefix(ask->key);
	*key_out = ask->key;
	if (route_fails_over(t->spec->type)) {
		if (!failover_takes_together(t, ask->info)) return t->count;
		return t->spec->failover.order == ORDER_AS_WRITTEN ? choose_living(t, ask) : 0;
	}
	if (t->spec->type == ROUTE_SHADOW && shadows_all(t->spec)) return 0;
	if (t->spec->type != ROUTE_REGION) return t->count;
	*key_out = (struct slice){ ask->key.p + region.n, ask->key.n - region.n };
	for (uint32_t i = 0; i < t->count; i++)
		if (slice_eq(region, slice_of(t->spec->children[i].when))) return i;
	return t->count;
}

/* Like tree_find(), for a request with several keys. */
const struct route *tree_find_leg(const struct route *r, const struct ask *ask)
{
	const struct tree_route *t;
	uint32_t i;
	while ((t = tree_of(r)) && (i = tree_choose(t, ask)) < t->count) r = t->to[i];
	if (!t) return route_locate(r, ask->key, &ask->view->core->rng);
	struct ask below = *ask;
	if (i != SEES_ITSELF || (i = leg_child(t, ask, &below.key)) == t->count) return r;
	const struct route *to = tree_find_leg(t->to[i], &below);
	const struct route *leg =
	    to->per_key || tree_of(to) ? NULL : leg_get(ask->view->core, t, i, to);
	return leg ? leg : r;
}

static void tree_locate_keys(const struct route *r, const struct command *cmd,
			     const struct snapshot_view *view, const struct route **out)
{
	struct core *core = view->core;
	if (!core->routes.legs) core->routes.legs = xmalloc(sizeof(*core->routes.legs));
	/* Those of the request that this is a part of are still needed. */
	if (core->multi.splits < 2) core->routes.legs->count = 0;
	if (tree_is_redis(tree_of(r))) {
		redis_locate_keys(r, cmd, view, out);
		return;
	}
	const struct tree_route *t = tree_of(r);
	const struct tree_shortcut *way = t->shortcuts ? &t->shortcuts[cmd->info->id] : NULL;
	const bool is_short =
	    way && way->pool && (!way->watcher || failover_takes_together(way->watcher, cmd->info));
	if (is_short) way->pool->type->locate_keys(way->pool, cmd, view, out);
	/* One look at each server costs less than one for each key, if there are fewer of them. */
	const bool are_all_up = is_short && way->pool->pool->spec->server_count < cmd->key_count &&
				route_hash_is_all_up(way->pool, view);
	for (uint32_t i = 0; i < cmd->key_count; i++) {
		const struct slice key = command_key(cmd, i);
		if (is_short && !may_have_prefix(key) &&
		    (are_all_up ||
		     (out[i]->pool == way->pool->pool && route_leaf_is_up(out[i], view)))) {
			if (way->watcher) out[i] = leg_get(core, way->watcher, 0, out[i]);
			if (out[i]) continue;
		}
		const struct ask ask = {
			.info = cmd->info, .key = key, .head = cmd->head, .view = view
		};
		out[i] = tree_find_leg(r, &ask);
	}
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

/* While a ring changes, a pool refuses what is for all of its servers. */
static __attribute__((noinline)) bool tree_send_all(const struct route *r, struct request *req,
						    const struct command *cmd)
{
	struct tree_pools pools = { 0 };
	bool moving = false;
	const struct tree_route *t = tree_of(r);
	if (tree_is_redis(t) && redis_send_all(t, req, cmd)) return true;
	tree_collect(r, &pools);
	for (uint32_t i = 0; i < pools.count; i++) moving |= pools.roots[i]->pool->in_transition;
	free(pools.roots);
	if (moving) request_fail_later(req->view->core, req, ERR_MOVING, NULL);
	return moving;
}

static bool tree_send_keys(const struct route *r, struct request *req, const struct command *cmd)
{
	if (cmd->info->route == OP_ALL) return tree_send_all(r, req, cmd);
	return cmd->key_count > 1 && tree_is_redis(tree_of(r)) && redis_send_keys(r, req, cmd);
}

static json_t *tree_describe(const struct route *r, const struct slice *key)
{
	const struct tree_route *t = tree_of(r);
	json_t *children = json_array();
	for (uint32_t i = 0; i < t->count; i++) {
		json_t *child = t->to[i]->type->describe(t->to[i], key);
		const char *when = t->spec->type == ROUTE_LATEST ? NULL : t->spec->children[i].when;
		if (when) json_object_set_new(child, "when", json_string(when));
		json_array_append_new(children, child);
	}
	return json_pack("{s:s, s:o}", "type", route_type_name(t->spec->type), "children",
			 children);
}

/* Can the request come to this child? `chosen`: the only one, or SEES_ITSELF. */
static bool may_come_to(const struct tree_route *t, uint32_t child, uint32_t chosen,
			struct slice region)
{
	if (chosen <= t->count) return child == chosen;
	return region.n == 0 || region_fits(region, t->spec->children[child].when);
}

/* KeySplitRoute: each copy that such a request goes to. */
static void trace_copies(const struct tree_route *t, const struct ask *ask, json_t *children)
{
	const bool all = asks_all_copies(t->spec, ask->info, ask->head);
	for (uint32_t i = 0; i < t->spec->numbers[SPLIT_COPIES]; i++) {
		struct scratch key = { 0 };
		if (i != t->fixed && !all) continue;
		name_copy(ask->key, i, &key);
		const struct slice name = scratch_slice(&key);
		json_array_append_new(children,
				      route_tree_trace(t->to[0], ask->info, &name, ask->view));
		scratch_fini(&key);
	}
}

static void trace_child(const struct tree_route *t, uint32_t child, const struct ask *ask,
			struct slice key, json_t *children)
{
	json_t *way = route_tree_trace(t->to[child], ask->info, &key, ask->view);
	trace_explain(t, child, ask, way);
	json_array_append_new(children, way);
}

/* The children in the order of the route's policy. */
static void trace_failover(const struct tree_route *t, const struct ask *ask, json_t *children)
{
	uint16_t *order = xcalloc(t->count, sizeof(*order));
	const uint32_t count = failover_order(t, ask, t->count, order);
	for (uint32_t i = 0; i < count; i++) trace_child(t, order[i], ask, ask->key, children);
	free(order);
}

/* The children that get such a request, by the names that they have for its key. */
static void trace_children(const struct tree_route *t, const struct ask *ask, json_t *children)
{
	const struct slice region =
	    t->spec->type == ROUTE_REGION ? hash_routing_prefix(ask->key) : (struct slice){ 0 };
	const uint32_t chosen = t->spec->type == ROUTE_RANDOM ? SEES_ITSELF : tree_choose(t, ask);
	struct slice rest = { ask->key.p + region.n, ask->key.n - region.n };
	struct scratch changed = { 0 };
	if (t->spec->type == ROUTE_KEY && chosen == SEES_ITSELF) {
		route_modify_key(t->spec, ask->key, &changed);
		rest = scratch_slice(&changed);
	}
	const uint32_t first = region.n > 0 ? region_nearest(t, region) : 0;
	if (first < t->count && may_come_to(t, first, chosen, region))
		trace_child(t, first, ask, rest, children);
	for (uint32_t i = 0; i < t->count; i++)
		if (i != first && may_come_to(t, i, chosen, region))
			trace_child(t, i, ask, rest, children);
	const bool none = region.n > 0 && json_array_size(children) == 0;
	const uint32_t instead = none ? region_instead(t, region) : t->count;
	if (instead < t->count) trace_child(t, instead, ask, rest, children);
	scratch_fini(&changed);
}

json_t *route_tree_trace(const struct route *r, const struct op_info *info, const struct slice *key,
			 const struct snapshot_view *view)
{
	const struct ask ask = {
		.info = info, .key = *key, .head = SLICE("get k\r\n"), .view = view
	};
	const struct tree_route *t = tree_of(r);
	if (!t) return trace_pool(r, &ask);
	json_t *children = json_array();
	if (t->spec->type == ROUTE_KEY_SPLIT) trace_copies(t, &ask, children);
	else if (route_fails_over(t->spec->type)) trace_failover(t, &ask, children);
	else trace_children(t, &ask, children);
	return json_pack("{s:s, s:o}", "type", route_type_name(t->spec->type), "children",
			 children);
}

/* --- building ------------------------------------------------------------------------------ */

static void tree_free(struct route *r)
{
	struct tree_route *t = (struct tree_route *)r;
	if (t->more_parents > 0) {
		t->more_parents--;
		return;
	}
	for (uint32_t i = 0; i < t->spec->count; i++)
		if (tree_of(t->to[i])) tree_free((struct route *)t->to[i]);
	route_spec_free(&t->owned);
	free(t->said);
	free(t->shared);
	free(t->cells);
	free(t->shortcuts);
	free(t->by_op);
	free(t);
}

const struct route_ops tree_ops = {
	.name = "Route",
	.send = tree_send,
	.locate = tree_locate,
	.locate_keys = tree_locate_keys,
	.send_keys = tree_send_keys,
	.each = tree_each,
	.each_pool = tree_each_pool,
	.describe = tree_describe,
	.free = tree_free,
};

static uint64_t host_number(const char *salt)
{
	char name[300] = "";
	gethostname(name, sizeof(name) - 1);
	strlcat(name, salt ? salt : "", sizeof(name));
	return hash_murmur64a(slice_of(name), 0);
}

/* Look up the child for each operation beforehand. */
static void tree_fill_ops(struct tree_route *t)
{
	static const char *const groups[] = { [OP_GET_LIKE] = "get_like",
					      [OP_UPDATE_LIKE] = "update_like",
					      [OP_DELETE_LIKE] = "delete_like",
					      [OP_ARITHMETIC_LIKE] = "arithmetic_like",
					      [OP_NO_GROUP] = "" };
	const struct codec *codec = t->base.pool->codec;
	t->by_op = xcalloc(codec->op_count, sizeof(*t->by_op));
	for (uint32_t op = 0; op < codec->op_count; op++) {
		const struct op_info *info = codec->op(op);
		const char *word =
		    t->spec->type == ROUTE_GROUP ? groups[codec->group(info)] : info->name;
		t->by_op[op] = (uint8_t)t->count;
		for (uint32_t i = 0; i < t->count; i++) {
			const char *when = t->spec->children[i].when;
			if (when ? strcmp(when, word) == 0 : t->by_op[op] == t->count)
				t->by_op[op] = (uint8_t)i;
		}
	}
}

/* Each host has an order of its own, by lot. A child's weight is its chance to come early. */
static void tree_shuffle(struct tree_route *t)
{
	const uint64_t host = host_number(t->spec->text);
	struct hash_rival *rivals = xcalloc(t->count, sizeof(*rivals));
	for (uint32_t i = 0; i < t->count; i++)
		rivals[i] = (struct hash_rival){ i, t->spec->hash.rivals[i].weight };
	for (uint32_t i = 0; i + 1 < t->count && i < t->spec->numbers[LATEST_COUNT]; i++) {
		const struct slice lot = { (const char *)&host, sizeof(host) };
		const uint32_t drawn = i + hash_weighted_rendezvous(lot, rivals + i, t->count - i);
		const struct route *child = t->to[drawn];
		t->to[drawn] = t->to[i];
		t->to[i] = child;
		rivals[drawn] = rivals[i];
	}
	free(rivals);
}

static const struct route *tree_build_pool(const char *name, tree_pool_fn *find, void *ctx)
{
	const struct route *r = find(ctx, name);
	if (r) return r;
	struct tree_route *t = xcalloc(1, sizeof(*t));
	t->base = (struct route){ .type = &tree_ops, .per_key = true };
	t->spec = &no_pool;
	t->said = xasprintf("there is no pool '%s'", name);
	return &t->base;
}

/* ... or asks for something else than the client. */
static bool asks_several(enum route_type type)
{
	return type == ROUTE_REGION || type == ROUTE_KEY || type == ROUTE_EXPTIME ||
	       type == ROUTE_MIGRATE || type == ROUTE_MISS_FAILOVER || type == ROUTE_WARM_UP ||
	       type == ROUTE_LEVELS || type == ROUTE_KEY_SPLIT || type == ROUTE_BY_SIZE ||
	       type == ROUTE_SLOW_START || (type >= ROUTE_ALL_SYNC && type <= ROUTE_ALL_MAJORITY);
}

/* Of the pool below; 0: there is no such pool. */
static uint32_t server_count(const struct route *r)
{
	const struct server_pool *pool = tree_pool_below(r)->pool;
	return pool ? pool->spec->server_count : 0;
}

struct tree_builder {
	tree_pool_fn *find;
	void *ctx;
	struct tree_route **named; /* the handles so far whose spec has a name */
	uint32_t named_count;
};

/* A name stands for one handle wherever it is used, so that its limits count all requests. */
static struct tree_route *tree_find_named(const struct tree_builder *b, const char *name)
{
	for (uint32_t i = 0; i < b->named_count; i++)
		if (strcmp(b->named[i]->spec->name, name) == 0) return b->named[i];
	return NULL;
}

static const struct route *tree_build(const struct route_spec *s, struct tree_builder *b)
{
	if (s->type == ROUTE_POOL) return tree_build_pool(s->text, b->find, b->ctx);
	struct tree_route *t = s->name ? tree_find_named(b, s->name) : NULL;
	if (t) {
		t->more_parents++;
		return &t->base;
	}
	t = xcalloc(1, sizeof(*t) + s->count * sizeof(t->to[0]));
	if (s->name) {
		b->named = xreallocarray(b->named, b->named_count + 1, sizeof(*b->named));
		b->named[b->named_count++] = t;
	}
	t->base = (struct route){ .type = &tree_ops, .per_key = true };
	t->spec = s;
	t->count = s->count;
	for (uint32_t i = 0; i < s->count; i++) {
		t->to[i] = tree_build(s->children[i].route, b);
		if (!t->base.pool) t->base.pool = t->to[i]->pool;
		const struct tree_route *child = tree_of(t->to[i]);
		t->has_spool |= s->type == ROUTE_SPOOL || (child && child->has_spool);
		/* A policy may leave out children that are up. */
		t->has_several |= asks_several(s->type) ||
				  (child && (child->has_several ||
					     child->spec->failover.order != ORDER_AS_WRITTEN));
		t->has_steps |= s->type == ROUTE_BIG_VALUE || s->type == ROUTE_BY_SIZE ||
				(child && child->has_steps);
	}
	if (s->type == ROUTE_ERROR) t->said = xstrdup(s->text ? s->text : "ErrorRoute");
	if (s->type == ROUTE_HOST_ID) t->fixed = (uint32_t)(host_number(s->text) % t->count);
	if (s->type == ROUTE_KEY_SPLIT)
		t->fixed = (uint32_t)(host_number(NULL) % s->numbers[SPLIT_COPIES]);
	if (s->type == ROUTE_RATE_LIMIT || s->type == ROUTE_LEVELS)
		t->shared = xcalloc(ROUTE_KINDS, sizeof(*t->shared));
	if (s->type == ROUTE_SLOW_START) {
		t->fixed = server_count(t->to[0]);
		t->shared = xcalloc(t->fixed * (size_t)WARMTH_FIELDS, sizeof(*t->shared));
	}
	for (uint32_t i = 0; s->type == ROUTE_REGION && i < s->count; i++)
		if (strcmp(s->children[i].when, s->text) == 0) t->fixed = i;
	if (s->type == ROUTE_LATEST) {
		tree_shuffle(t);
		if (s->numbers[LATEST_COUNT] < t->count) t->count = s->numbers[LATEST_COUNT];
	}
	return &t->base;
}

/* The child that gets all such commands, but for keys with a routing prefix and for those whose
 * server is down; t->count: there is none. */
static uint32_t shortcut_child(const struct tree_route *t, const struct ask *ask)
{
	const enum route_type type = t->spec->type;
	/* What these meta commands stand for depends on their flags. */
	const bool has_modes =
	    !tree_is_redis(t) && (ask->info->id == MC_MS || ask->info->id == MC_MA);
	/* A limit has to count each request. */
	if (route_fails_over(type)) return t->spec->failover.is_limited ? t->count : 0;
	if (type == ROUTE_REGION || type == ROUTE_HOST_ID || type == ROUTE_GROUP ||
	    type == ROUTE_SPOOL || (type == ROUTE_OPERATION && !has_modes))
		return tree_choose(t, ask);
	return t->count;
}

static struct tree_shortcut shortcut_find(const struct route *r, const struct ask *ask)
{
	struct tree_shortcut way = { 0 };
	const struct tree_route *t;
	while ((t = tree_of(r))) {
		const uint32_t i = shortcut_child(t, ask);
		const bool watches =
		    route_fails_over(t->spec->type) &&
		    (t->spec->errors[route_kind_of(t, ask->info)] & ~(1u << ROUTE_ERROR_TKO)) != 0;
		/* A watcher sends the request again by itself: no handle above it may want that. */
		if (i >= t->count || (watches && way.watcher)) return (struct tree_shortcut){ 0 };
		if (watches) way.watcher = t;
		r = t->to[i];
	}
	if (route_is_hash(r)) way.pool = r;
	return way;
}

static void tree_fill_shortcuts(struct tree_route *t)
{
	const struct codec *codec = t->base.pool->codec;
	for (uint32_t op = 0; op < codec->op_count; op++) {
		struct ask ask = { .info = codec->op(op), .key = SLICE("k") };
		struct tree_shortcut way = shortcut_find(&t->base, &ask);
		if (!way.pool) continue;
		ask.is_unheard = true;
		way.is_for_unheard = shortcut_find(&t->base, &ask).pool != NULL;
		if (!t->shortcuts) t->shortcuts = xcalloc(codec->op_count, sizeof(*t->shortcuts));
		t->shortcuts[op] = way;
	}
}

/* Those that lead to no pool are of the same as the others. */
static void tree_set_pool(const struct route *r, const struct server_pool *pool)
{
	struct tree_route *t = (struct tree_route *)tree_of(r);
	if (!t || t->is_finished) return;
	t->is_finished = true;
	t->base.pool = pool;
	/* A read of several keys goes to these key by key. */
	if (tree_is_redis(t))
		t->base.per_key = t->spec->type == ROUTE_MISS_FAILOVER ||
				  t->spec->type == ROUTE_SLOW_START ||
				  t->spec->type == ROUTE_WARM_UP || t->spec->type == ROUTE_LEVELS ||
				  failover_policy_needs_key(&t->spec->failover);
	if (t->spec->type == ROUTE_OPERATION || t->spec->type == ROUTE_GROUP) tree_fill_ops(t);
	if (failover_cell_count(t->spec) > 0)
		t->cells = xcalloc((size_t)pool->stats->workers * failover_cell_count(t->spec),
				   sizeof(*t->cells));
	for (uint32_t i = 0; i < t->spec->count; i++) tree_set_pool(t->to[i], pool);
	tree_fill_shortcuts(t);
}

struct route *route_tree_new(struct route_spec *spec, tree_pool_fn *find, void *ctx,
			     const struct server_pool *otherwise)
{
	struct tree_builder b = { .find = find, .ctx = ctx };
	struct route *r = (struct route *)tree_build(spec, &b);
	free(b.named);
	((struct tree_route *)r)->owned = spec;
	tree_set_pool(r, r->pool ? r->pool : otherwise);
	return r;
}
