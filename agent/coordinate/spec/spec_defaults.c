#include "agent/coordinate/spec/spec_defaults.h"

#include "agent/coordinate/spec/options.h"
#include "agent/coordinate/spec/spec_guard.h"
#include "common/model/routes/topology_routes.h"

static bool read_route_uses(struct coordination *c)
{
	const struct mirror_node *node = mirror_data(c->mirror, "routes");
	const int64_t id = node->state == MIRROR_OK ? node->stat.mzxid : 0;
	if (node->state == MIRROR_PENDING) return false;
	if (c->route_uses != NULL && c->route_uses_id == id) return true;
	json_t *routes = spec_guard_parse_routes(node);
	/* Agents keep their routes while the node is mistyped. */
	if (routes != NULL || c->route_uses == NULL || id == 0 || node->data.n == 0) {
		json_decref(c->route_uses);
		c->route_uses = routes_find_uses(routes);
	}
	c->route_uses_id = id;
	json_decref(routes);
	return true;
}

bool spec_defaults_fit(struct managed_pool *mp, const struct pool_spec *current)
{
	struct spec *spec = options_wanted_to_edit(mp);
	if (!read_route_uses(mp->c) || !mp->c->knows_releases) return false;
	spec_set_defaults(spec, routes_uses_of(mp->c->route_uses, mp->name));
	spec_keep_transactions(spec, current);
	return true;
}

static bool pool_differs(const struct spec *spec, const struct pool_spec *current)
{
	const struct pool_spec *p = spec->pool;
	const struct omitted_options omits = spec->omitted;
	return (omits.timeout && p->timeout_ms != current->timeout_ms) ||
	       (omits.gutter && p->gutter_ms != current->gutter_ms) ||
	       (omits.gutter_on_hangup && p->gutter_on_hangup != current->gutter_on_hangup) ||
	       (omits.on_error && p->on_error != current->on_error) ||
	       p->has_default_gutter != current->has_default_gutter;
}

/* A policy spells out most defaults of the release that wrote it. */
static bool policy_differs(const struct spec *a, const struct spec *b)
{
	return a->moving.hold_park_ms != b->moving.hold_park_ms ||
	       a->health.rise != b->health.rise ||
	       a->health.has_default_fall != b->health.has_default_fall ||
	       a->health.waits_for_busy != b->health.waits_for_busy ||
	       a->health.waits_for_timeout != b->health.waits_for_timeout ||
	       a->ejection.min_interval_ms != b->ejection.min_interval_ms ||
	       a->ejection.has_default_cap != b->ejection.has_default_cap ||
	       a->ejection.has_default_backoff != b->ejection.has_default_backoff ||
	       a->ejection.has_default_quarantine != b->ejection.has_default_quarantine;
}

bool spec_defaults_differ(const struct managed_pool *mp, const struct pool_spec *current)
{
	const struct spec *spec = options_wanted(mp), *policy = options_in_force(mp);
	if (current == NULL || policy == NULL) return false;
	return pool_differs(spec, current) ||
	       (!pool_is_cluster(spec->pool) && policy_differs(spec, policy));
}

void spec_defaults_forget(struct coordination *c)
{
	json_decref(c->route_uses);
	c->route_uses = NULL;
}
