#include "proxy/routes/legs.h"

#include "common/base/memory.h"
#include "proxy/routes/multi.h"
#include "proxy/routes/pool.h"
#include "proxy/routes/shortcuts.h"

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
	if (l->by) l->by->type->send_leg(l->by, req, l->child, l->to);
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

static const struct route *pool_leg(struct core *core, const struct route *pool)
{
	static const struct route_ops crowd_ops = { .name = "Crowd", .send = crowd_send };
	static const struct route crowd = { .type = &crowd_ops };
	const struct route *leg = leg_get(core, NULL, 0, pool);
	return leg ? leg : &crowd;
}

/* The handle for a key's part of a request: for a server, also behind handles that see it. */
static const struct route *tree_find_leg(const struct route *r, const struct ask *ask)
{
	const struct tree_route *t;
	uint32_t i;
	while ((t = tree_of(r)) && (i = t->choose(t, ask)) < t->count) r = t->to[i];
	if (!t) return route_locate(r, ask->key, &ask->view->core->rng);
	if (i == SEES_ITSELF && t->type->leg_group) {
		i = t->type->leg_group(t, ask);
		const struct route *leg = i == LEG_ALONE ? NULL : leg_get(ask->view->core, t, i, r);
		return leg ? leg : r;
	}
	struct ask below = *ask;
	if (i != SEES_ITSELF || !t->type->leg_child ||
	    (i = t->type->leg_child(t, ask, &below.key)) == t->count)
		return r;
	const struct route *to = tree_find_leg(t->to[i], &below);
	const struct route *leg =
	    to->per_key || tree_of(to) ? NULL : leg_get(ask->view->core, t, i, to);
	return leg ? leg : r;
}

/* Where the requests for a key enter: a pool, or a handle that has to see them. */
static const struct route *find_entry(const struct route *r, const struct command *cmd, uint32_t i,
				      const struct snapshot_view *view, uint64_t lot)
{
	const struct ask ask = { .info = cmd->info,
				 .key = command_key(cmd, i),
				 .head = cmd->head,
				 .view = view,
				 .lot = lot };
	return tree_descend(r, &ask);
}

/* A read may find some keys on servers that are up, and has to look for the others elsewhere. */
static bool wants_parts(const struct route *to, const struct op_info *info)
{
	const struct tree_route *t = tree_of(to);
	if (!t || info->route != OP_SPLIT) return false;
	return t->base.per_key || (info->access == OP_READ && t->type->splits_redis_reads);
}

bool legs_send_redis_keys(const struct route *r, struct request *req, const struct command *cmd)
{
	struct core *core = req->view->core;
	const uint64_t lot = core_random(core);
	const struct route *to = find_entry(r, cmd, 0, req->view, lot);
	uint32_t same = 1;
	while (same < cmd->key_count && find_entry(r, cmd, same, req->view, lot) == to) same++;
	if (same < cmd->key_count && cmd->info->route == OP_SAME)
		request_fail_later(core, req, ERR_CROSS_SLOT, NULL);
	else if (same < cmd->key_count || wants_parts(to, cmd->info)) return false;
	else if (tree_of(to)) route_send(to, req);
	else multi_send(core, to, req, cmd);
	return true;
}

static void redis_locate_keys(const struct route *r, const struct command *cmd,
			      const struct snapshot_view *view, const struct route **out)
{
	const uint64_t lot = core_random(view->core);
	for (uint32_t i = 0; i < cmd->key_count; i++) {
		const struct route *to = find_entry(r, cmd, i, view, lot);
		const struct ask ask = { .info = cmd->info,
					 .key = command_key(cmd, i),
					 .head = cmd->head,
					 .view = view };
		if (!tree_of(to)) out[i] = pool_leg(view->core, to);
		else out[i] = wants_parts(to, cmd->info) ? tree_find_leg(to, &ask) : to;
	}
}

void legs_locate_keys(const struct route *r, const struct command *cmd,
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
	const bool is_short = way && way->pool && !way->wants_single_keys;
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
