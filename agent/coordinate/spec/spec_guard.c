#include "agent/coordinate/spec/spec_guard.h"

#include <stdlib.h>

#include "agent/change/reach.h"
#include "common/base/memory.h"
#include "common/model/document/yaml.h"
#include "common/model/routes/topology_routes.h"

json_t *spec_guard_parse_routes(const struct mirror_node *node)
{
	struct report r = { 0 };
	struct node *n =
	    node->state == MIRROR_OK ? yaml_parse(node->data.p, node->data.n, &r) : NULL;
	json_t *routes = n && n->kind == NODE_MAP && r.error_count == 0 ? node_to_json(n) : NULL;
	node_free(&n);
	report_fini(&r);
	return routes;
}

static void compare(const struct spec_guard_question *q, json_t *routes, struct reach *out)
{
	size_t room = 1;
	for (const struct managed_pool *n = q->pool->c->pools; n; n = n->next) room++;
	struct topology from = { .pools = xcalloc(room, sizeof(*from.pools)), .routes = routes };
	bool *stores = xcalloc(room, sizeof(*stores));
	stores[0] = q->store;
	from.pools[from.pool_count++] = *q->current;
	for (const struct managed_pool *n = q->pool->c->pools; n; n = n->next) {
		if (n == q->pool || !n->body) continue;
		stores[from.pool_count] = q->is_store(n);
		from.pools[from.pool_count++] = n->body->pools[0];
	}
	struct topology to = from;
	to.pools = xcalloc(room, sizeof(*to.pools));
	memcpy(to.pools, from.pools, room * sizeof(*to.pools));
	to.pools[0] = *q->wanted;
	reach_compare(&from, stores, &to, out);
	free(from.pools);
	free(to.pools);
	free(stores);
}

enum spec_guard_answer spec_guard_ask(const struct spec_guard_question *q, struct scratch *loss_out)
{
	struct reach reach;
	if (!reach_depends_on(q->current, q->wanted)) return GUARD_HARMLESS;
	const struct mirror_node *node = mirror_data(q->pool->c->mirror, "routes");
	if (node->state == MIRROR_PENDING) return GUARD_NOT_READ_YET;
	json_t *routes = spec_guard_parse_routes(node);
	compare(q, routes, &reach);
	const bool loses = reach.count > 0;
	if (loses) reach_loss_text(&reach.losses[0], loss_out);
	reach_fini(&reach);
	json_decref(routes);
	return loses ? GUARD_LOSES_KEYS : GUARD_HARMLESS;
}

bool spec_guard_routes_allow(const struct managed_pool *mp, const struct pool_spec *wanted,
			     struct err_at *why_out)
{
	*why_out = (struct err_at){ 0 };
	if (routes_allow_anywhere(wanted)) return true;
	const struct mirror_node *node = mirror_data(mp->c->mirror, "routes");
	if (node->state == MIRROR_PENDING) return false;
	json_t *routes = spec_guard_parse_routes(node);
	const bool allow = routes_allow_pool(routes, wanted, why_out);
	json_decref(routes);
	return allow;
}
