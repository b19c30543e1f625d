#include "proxy/core/server_pool.h"

void snapshot_life_ref(struct snapshot_life *life)
{
	__atomic_add_fetch(&life->refs, 1, __ATOMIC_RELAXED);
}

void snapshot_life_unref(struct snapshot_life *life)
{
	if (__atomic_sub_fetch(&life->refs, 1, __ATOMIC_ACQ_REL) == 0)
		life->on_unused(life->ctx, life->snapshot);
}

const struct route *view_pool_root(const struct snapshot_view *v, const char *pool)
{
	for (uint32_t i = 0; i < v->pool_count; i++)
		if (strcmp(v->pools[i]->spec->name, pool) == 0) return v->pools[i]->root;
	return NULL;
}
