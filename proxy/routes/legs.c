#include "proxy/routes/legs.h"

#include "common/base/memory.h"
#include "proxy/routes/cluster.h"
#include "proxy/routes/multi.h"
#include "proxy/routes/pool.h"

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

const struct route *legs_of_pool(struct core *core, const struct route *pool)
{
	static const struct route_ops crowd_ops = { .name = "Crowd", .send = crowd_send };
	static const struct route crowd = { .type = &crowd_ops };
	const struct route *leg = leg_get(core, NULL, 0, pool);
	return leg ? leg : &crowd;
}

void legs_begin(struct core *core)
{
	if (!core->routes.legs) core->routes.legs = xmalloc(sizeof(*core->routes.legs));
	/* Those of the request that this is a part of are still needed. */
	if (core->multi.splits < 2) core->routes.legs->count = 0;
}

const struct route *legs_through(struct core *core, const struct tree_route *t, uint32_t child,
				 const struct route *to)
{
	const struct route *leg = to->per_key || tree_of(to) ? NULL : leg_get(core, t, child, to);
	return leg ? leg : &t->base;
}

/* A read may find some keys on servers that are up, and has to look for the others elsewhere. */
bool legs_are_wanted(const struct tree_route *t, const struct op_info *info)
{
	return info->route == OP_SPLIT &&
	       (t->base.per_key || (info->access == OP_READ && t->type->splits_redis_reads));
}

bool legs_lead_to_living(const struct route *found, const struct snapshot_view *view)
{
	while (found->type == &leg_ops) found = ((const struct leg *)found)->to;
	return route_leaf_server(found, found->pool) != UINT32_MAX && route_leaf_is_up(found, view);
}

const struct route *legs_find(const struct route *r, const struct ask *ask, bool is_in_leg)
{
	struct core *core = ask->view->core;
	const struct tree_route *t;
	uint32_t i;
	while ((t = tree_of(r)) && (i = t->choose(t, ask)) < t->count) r = t->to[i];
	if (!t && r->pool->codec->protocol == PROTOCOL_REDIS && !route_is_hash(r)) {
		if (!is_in_leg) return legs_of_pool(core, r);
		if (r == r->pool->slots_route) return route_cluster_shard(r, ask->key);
	}
	if (!t) return route_locate(r, ask->key, &core->rng);
	if (i != SEES_ITSELF || !(is_in_leg || legs_are_wanted(t, ask->info))) return r;
	if (t->type->leg_group) {
		i = t->type->leg_group(t, ask);
		if (i != LEG_ALONE && t->type->prefers_one_group && !is_in_leg) i = 0;
		const struct route *leg = i == LEG_ALONE ? NULL : leg_get(core, t, i, r);
		return leg ? leg : r;
	}
	struct ask below = *ask;
	if (!t->type->leg_child || (i = t->type->leg_child(t, ask, &below.key)) == t->count)
		return r;
	return legs_through(core, t, i, legs_find(t->to[i], &below, true));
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

bool legs_send_redis_keys(const struct route *r, struct request *req, const struct command *cmd)
{
	struct core *core = req->view->core;
	if (legs_is_split_read(cmd->info)) return false;
	const uint64_t lot = core_random(core);
	const struct route *to = find_entry(r, cmd, 0, req->view, lot);
	uint32_t same = 1;
	while (same < cmd->key_count && find_entry(r, cmd, same, req->view, lot) == to) same++;
	if (same < cmd->key_count && cmd->info->route == OP_SAME)
		request_fail_later(core, req, ERR_CROSS_SLOT, NULL);
	else if (same < cmd->key_count || (tree_of(to) && legs_are_wanted(tree_of(to), cmd->info)))
		return false;
	else if (tree_of(to)) route_send(to, req);
	else multi_send(core, to, req, cmd);
	return true;
}
