#include "proxy/routes/handle.h"

#include "proxy/routes/multi.h"
#include "proxy/routes/pool.h"
#include "proxy/server/destination.h"
#include "proxy/server/base/gutter_hooks.h"

/* Routes hash a key up to this text, as mcrouter does, whatever a pool's `hash_stop` is. Redis: as
 * the first pool says, so that keys with the same `hash_tag` stay together. */
static const struct hash_cut route_cut = { .stop = "|#|" };

const struct hash_cut *tree_cut(const struct tree_route *t)
{
	return tree_is_redis(t) ? &t->base.pool->spec->cut : &route_cut;
}

enum route_kind route_kind_of(const struct tree_route *t, const struct op_info *info)
{
	switch (t->base.pool->codec->group(info)) {
	case OP_GET_LIKE: return ROUTE_GETS;
	case OP_UPDATE_LIKE: return ROUTE_SETS;
	case OP_DELETE_LIKE: return ROUTE_DELETES;
	case OP_ARITHMETIC_LIKE:
	case OP_NO_GROUP: break;
	}
	return ROUTE_OTHERS;
}

const struct route *tree_descend(const struct route *r, const struct ask *ask)
{
	const struct tree_route *t;
	uint32_t i;
	while ((t = tree_of(r)) && (i = t->choose(t, ask)) < t->count) r = t->to[i];
	return r;
}

const struct route *tree_pool_for(const struct route *r, const struct op_info *info)
{
	const struct route *to = r;
	const struct tree_route *t;
	uint32_t i;
	while ((t = tree_of(to)) && t->type->child_for_all &&
	       (i = t->type->child_for_all(t, info)) < t->count)
		to = t->to[i];
	return t ? r : to;
}

/* Where such a request goes: the server that has the key, or a handle that has to see it. */
static const struct route *tree_find(const struct route *r, const struct ask *ask)
{
	r = tree_descend(r, ask);
	return tree_of(r) ? r : route_locate(r, ask->key, &ask->view->core->rng);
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

uint64_t tree_add_owner(uint64_t owners, const struct route *r, const struct ask *ask)
{
	const uint64_t odd = UINT64_C(0x9e3779b97f4a7c15);
	uint64_t *rng = &ask->view->core->rng;
	r = tree_pool_below(tree_descend(r, ask));
	owners = (owners + (uintptr_t)r) * odd;
	if (tree_of(r)) return owners;
	owners = (owners + ring_lookup(r->pool->ring, ask->key, rng)) * odd;
	return r->pool->next ? (owners + ring_lookup(r->pool->next->ring, ask->key, rng)) * odd
			     : owners;
}

bool tree_is_up(const struct route *r, const struct ask *ask)
{
	const struct route *found = tree_find(r, ask);
	const struct tree_route *t = tree_of(found);
	if (!t) return route_leaf_is_up(found, ask->view);
	return !t->type->is_up || t->type->is_up(t, ask);
}

bool tree_first_is_up(const struct tree_route *t, const struct ask *ask)
{
	return tree_is_up(t->to[0], ask);
}

uint32_t tree_mc_read_leg_child(const struct tree_route *t, const struct ask *ask,
				struct slice *key_out)
{
	*key_out = ask->key;
	return ask->info->merge == MERGE_VALUES ? 0 : t->count;
}

void tree_count_passed(const struct route *r, const struct ask *ask, const struct request *req)
{
	if (!req->pool->counts_results && ask->info->access != OP_WRITE) return;
	const struct route *found = tree_find(r, ask);
	const struct tree_route *t = tree_of(found);
	if (t && t->count > 0) tree_count_passed(t->to[0], ask, req);
	if (t || route_leaf_server(found, found->pool) == UINT32_MAX) return;
	dest_count_error(ask->view->dests[found->leaf], req, RESULT_TKO);
	gutter_on_passed_over(found->pool, req, ask->head);
}

void tree_pass(const struct tree_route *t, uint32_t child, struct request *req)
{
	/* The child may lead to several servers. */
	if (req->key_count > 1 && tree_is_redis(t))
		multi_send_again(req->view->core, t->to[child], req);
	else route_send(t->to[child], req);
}

void tree_say_error(struct request *req, const char *text)
{
	const bool redis = req->pool->codec->protocol == PROTOCOL_REDIS;
	struct scratch line = { 0 };
	scratch_printf(&line, "%s %s\r\n", redis ? "-ERR" : "SERVER_ERROR", text);
	request_say_later(req->view->core, req, REPLY_ERROR, scratch_slice(&line));
	scratch_fini(&line);
}

/* A topology does not name a pool's mode, so look for what only a cache can have. In a fleet, that
 * includes any failover. */
bool tree_has_storage(const struct route *r)
{
	if (tree_of(r)) return tree_of(r)->has_storage;
	const struct pool_spec *spec = r->pool->spec;
	const bool fails_over = r->pool->cluster[0] != 0 && spec->failover != FAILOVER_ERROR;
	return spec->protocol == PROTOCOL_REDIS && spec->gutter_ms == 0 &&
	       !spec->auto_eject_hosts && !fails_over;
}

#define NOT_DONE "not done, as the route leads nowhere or is at its limit"

void tree_say_empty(const struct tree_route *t, struct request *req)
{
	struct scratch text = { 0 };
	if (!t->has_storage &&
	    req->pool->codec->put_empty(req->info, req->head, req->key_count, &text))
		request_say_later(req->view->core, req, REPLY_MISS, scratch_slice(&text));
	else if (t->has_storage)
		request_say_later(req->view->core, req, REPLY_ERROR,
				  SLICE("-UNAVAILABLE " NOT_DONE "\r\n"));
	else tree_say_error(req, NOT_DONE);
	scratch_fini(&text);
}
