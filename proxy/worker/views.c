#include "proxy/worker/views.h"

#include <stdlib.h>

#include "common/base/memory.h"

static void view_on_unused(struct snapshot_view *v)
{
	for (uint32_t i = 0; i < v->dest_count; i++) dest_unref(v->dests[i]);
	snapshot_unref(v->snapshot);
	free(v->dests);
	free(v);
}

struct dest_entry {
	uint64_t id;
	struct dest *dest;
	UT_hash_handle hh;
};

/* The destinations of the view before and of the one being made, by server id, for the time of one
 * adoption. Most servers stay where they were in their lists: only the first that does not has
 * the table filled. */
struct dest_index {
	const struct snapshot_view *old; /* or NULL */
	uint32_t guess;			 /* its place there, if nothing came or went */
	struct snapshot_view *fresh;
	uint32_t fresh_count; /* its destinations so far                */
	struct dest_entry *by_id, *entries;
	uint32_t count;
};

static void dest_index_add(struct dest_index *index, struct dest *d)
{
	struct dest_entry *e;
	HASH_FIND(hh, index->by_id, &d->id, sizeof(d->id), e);
	if (e) return;
	e = &index->entries[index->count++];
	e->id = d->id;
	e->dest = d;
	HASH_ADD(hh, index->by_id, id, sizeof(e->id), e);
}

static void dest_index_fill(struct dest_index *index)
{
	uint32_t old_count = index->old ? index->old->dest_count : 0;
	index->entries = xcalloc(old_count + index->fresh->dest_count, sizeof(*index->entries));
	for (uint32_t i = 0; i < old_count; i++) dest_index_add(index, index->old->dests[i]);
	for (uint32_t i = 0; i < index->fresh_count; i++)
		dest_index_add(index, index->fresh->dests[i]);
}

static struct dest *dest_index_find(struct dest_index *index, uint64_t id)
{
	const struct snapshot_view *old = index->old;
	if (old && index->guess < old->dest_count && old->dests[index->guess]->id == id)
		return old->dests[index->guess++];
	if (!index->entries) dest_index_fill(index);
	struct dest_entry *e;
	HASH_FIND(hh, index->by_id, &id, sizeof(id), e);
	return e ? e->dest : NULL;
}

static struct dest *view_add_server(struct snapshot_view *v, struct dest_index *index,
				    const struct server_pool *pool,
				    const struct pool_server *server, uint32_t number)
{
	index->fresh_count = number;
	struct dest *d = dest_index_find(index, server->id);
	if (d) dest_ref(d);
	else dest_index_add(index, d = dest_new(v->core, pool, server));
	/* A pool and what it is to become share servers: the pool itself decides. */
	if (d->pool->snapshot != v->snapshot) dest_update(d, pool, server);
	return v->dests[number] = d;
}

static void view_add_pool(struct snapshot_view *v, struct dest_index *index,
			  const struct server_pool *pool)
{
	for (uint32_t i = 0; i < pool->spec->server_count; i++) {
		struct dest *d =
		    view_add_server(v, index, pool, &pool->servers[i], pool->dest_base + i);
		if (pool->asks_first && v->core->index == 0) dest_ask_first(d);
		if (pool->spec->preconnect || pool->in_transition) dest_preconnect(d);
	}
	for (uint32_t i = 0; pool->reads_replicas && i < pool->spec->server_count; i++) {
		const struct server_copy *copy = pool->servers[i].copy;
		for (uint32_t k = 0; copy && k < copy->replica_count; k++)
			view_add_server(v, index, pool, &copy->replicas[k],
					copy->replica_dest_base + k);
	}
}

/* True if `s` has the server of `d` with another primary, or with none. */
static bool has_other_primary(const struct snapshot *s, const struct dest *d)
{
	bool has_other = false;
	for (const struct server_pool *p = s->pools; p < s->pools + s->pool_count; p++) {
		if (strcmp(p->spec->name, d->pool->spec->name) != 0) continue;
		const struct server_spec *spec =
		    pool_spec_server(p->spec, d->server->spec->ring_name);
		const struct pool_server *now = spec ? &p->servers[spec - p->spec->servers] : NULL;
		if (now && net_addr_equal(&now->addr, &d->server->addr)) return false;
		has_other |= now && now->copy;
	}
	return has_other;
}

void view_depose_old_copies(const struct snapshot_view *old, const struct snapshot *newest)
{
	for (uint32_t i = 0; i < old->dest_count; i++) {
		struct dest *d = old->dests[i];
		if (!d->server->copy || d->pool->snapshot == newest) continue;
		if (d->server->copy->is_replica || has_other_primary(newest, d)) dest_depose(d);
	}
}

struct snapshot_view *worker_new_view(struct worker *w, struct snapshot *s)
{
	struct snapshot_view *v = calloc(1, sizeof(*v));
	struct dest **dests = calloc(s->dest_count + 1, sizeof(*dests));
	struct dest_index index = { .old = w->core.view, .fresh = v };
	if (!v || !dests) abort();
	*v = (struct snapshot_view){ .snapshot = s,
				     .pools = s->pools,
				     .pool_count = s->topology->pool_count,
				     .dests = dests,
				     .dest_count = s->dest_count,
				     .refs = 1,
				     .on_unused = view_on_unused,
				     .core = &w->core };
	for (uint32_t p = 0; p < s->pool_count; p++) view_add_pool(v, &index, &s->pools[p]);
	HASH_CLEAR(hh, index.by_id);
	free(index.entries);
	return v;
}
