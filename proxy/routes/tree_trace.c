#include "proxy/routes/tree_trace.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/model/routes/route_types.h"
#include "proxy/routes/pool.h"

/* The server that has the key in this pool, or both servers of a key that moves. */
static json_t *trace_pool(const struct route *pool, const struct ask *ask)
{
	const struct route *leaf = route_locate(pool, ask->key, &ask->view->core->rng);
	const uint32_t server = route_leaf_server(leaf, leaf->pool);
	json_t *way = leaf->type->describe(leaf, &ask->key), *child;
	json_t *about = json_pack("{s:s, s:s}", "pool", leaf->pool->spec->name, "entered",
				  pool->pool->spec->name);
	size_t i;
	json_object_set_new(about, "key", json_stringn(ask->key.p, ask->key.n));
	if (server != UINT32_MAX &&
	    stats_server_sum(leaf->pool->servers[server].stats, SERVER_tko_workers) > 0)
		json_object_set_new(about, "down", json_true());
	json_array_foreach (json_object_get(way, "children"), i, child)
		json_object_update(child, about);
	json_object_update_new(way, about);
	return way;
}

static void trace_explain(const struct tree_route *t, uint32_t child, const struct ask *ask,
			  json_t *way)
{
	char *why = t->type->explain ? t->type->explain(t, child, ask)
				     : xstrdup(t->type->reasons[child > 0]);
	if (why) json_object_set_new(way, "why", json_string(why));
	free(why);
}

void trace_child(const struct tree_route *t, uint32_t child, const struct ask *ask,
		 struct slice key, json_t *children)
{
	json_t *way = route_tree_trace(t->to[child], ask->info, &key, ask->view);
	trace_explain(t, child, ask, way);
	json_array_append_new(children, way);
}

void trace_all_children(const struct tree_route *t, const struct ask *ask, json_t *children)
{
	for (uint32_t i = 0; i < t->count; i++) trace_child(t, i, ask, ask->key, children);
}

static void trace_chosen(const struct tree_route *t, const struct ask *ask, json_t *children)
{
	const uint32_t chosen = t->choose(t, ask);
	if (chosen == SEES_ITSELF) trace_all_children(t, ask, children);
	else if (chosen < t->count) trace_child(t, chosen, ask, ask->key, children);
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
	if (t->type->trace) t->type->trace(t, &ask, children);
	else trace_chosen(t, &ask, children);
	return json_pack("{s:s, s:o}", "type", route_type_name(t->spec->type), "children",
			 children);
}
