#include "proxy/routes/types/build.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "proxy/routes/shortcuts.h"
#include "proxy/routes/tree.h"
#include "proxy/routes/types/rack_fan.h"
#include "proxy/routes/types/rack_plan.h"

#define ROUTE_TYPE(id, name, ...) extern const struct handle_type name##_handle;
#include "common/model/routes/route_types.def"
#undef ROUTE_TYPE

static const struct handle_type *const handle_types[ROUTE_TYPE_MAX] = {
#define ROUTE_TYPE(id, name, ...) [ROUTE_##id] = &name##_handle,
#include "common/model/routes/route_types.def"
#undef ROUTE_TYPE
};

struct tree_builder {
	tree_pool_fn *find;
	void *ctx;
	struct tree_route **named; /* the handles built so far that have a name */
	uint32_t named_count;
};

/* If the configuration refers to a named route in several places, all these places share one
 * handle. So a named RateLimitRoute, for example, applies one limit to all their requests
 * together. */
static struct tree_route *tree_find_named(const struct tree_builder *b, const char *name)
{
	for (uint32_t i = 0; i < b->named_count; i++)
		if (strcmp(b->named[i]->spec->name, name) == 0) return b->named[i];
	return NULL;
}

static uint32_t sees_all(const struct tree_route *t, const struct ask *ask)
{
	(void)t, (void)ask;
	return SEES_ITSELF;
}

static const struct route *tree_build(const struct route_spec *s, struct tree_builder *b)
{
	const struct route *pool =
	    s->type == ROUTE_POOL ? b->find(b->ctx, s->options.pool.name) : NULL;
	if (pool) return pool;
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
	t->base = (struct route){ .type = &tree_ops, .per_key = true, .is_handle = true };
	t->type = route_has_replicas(s) ? &rack_fan_handle : handle_types[s->type];
	t->choose = t->type->choose ? t->type->choose : sees_all;
	t->spec = s;
	t->count = s->count;
	for (uint32_t i = 0; i < s->count; i++) {
		t->to[i] = tree_build(s->children[i].route, b);
		if (!t->base.pool) t->base.pool = t->to[i]->pool;
	}
	return &t->base;
}

/* The second pass: initialize each handle's state, and give the handle `pool`, the pool that
 * represents the whole tree (see build.h). Children are finished before their parent. */
static void tree_finish(const struct route *r, const struct server_pool *pool)
{
	struct tree_route *t = (struct tree_route *)tree_of(r);
	if (!t || t->is_finished) return;
	t->is_finished = true;
	t->base.pool = pool;
	if (tree_is_redis(t)) t->base.per_key = t->type->takes_redis_keys_singly;
	t->keeps = t->type->keeps;
	t->has_several = t->type->asks_several;
	t->has_steps = t->type->has_steps;
	for (uint32_t i = 0; i < t->count; i++) {
		const struct tree_route *child = tree_of(t->to[i]);
		tree_finish(t->to[i], pool);
		t->has_storage |= tree_has_storage(t->to[i]);
		if (!child) continue;
		if (!t->keeps) t->keeps = child->keeps;
		t->has_several |= child->has_several || child->skips_children;
		t->has_steps |= child->has_steps;
	}
	if (t->type->state_bytes > 0) t->state = xcalloc(1, t->type->state_bytes);
	if (t->type->init) t->type->init(t);
	tree_fill_shortcuts(t);
}

/* A route without pools, such as NullRoute, may answer in place of a storage pool beside it. It
 * does not if their parent gives each key to only one of them. */
static void tree_mark_stand_ins(struct tree_route *t, bool is_stand_in)
{
	t->has_storage |= is_stand_in;
	const bool divides_keys = t->spec->type == ROUTE_PREFIX || t->spec->type == ROUTE_HASH;
	for (uint32_t i = 0; i < t->count; i++) {
		struct tree_route *child = (struct tree_route *)tree_of(t->to[i]);
		if (child) tree_mark_stand_ins(child, divides_keys ? is_stand_in : t->has_storage);
	}
}

struct route *route_tree_new(struct route_spec *spec, tree_pool_fn *find, void *ctx,
			     const struct server_pool *otherwise)
{
	struct tree_builder b = { .find = find, .ctx = ctx };
	struct route *r = (struct route *)tree_build(spec, &b);
	free(b.named);
	((struct tree_route *)r)->owned = spec;
	tree_finish(r, r->pool ? r->pool : otherwise);
	tree_mark_stand_ins((struct tree_route *)r, false);
	return r;
}
