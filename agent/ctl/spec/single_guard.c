#include "agent/ctl/spec/single_guard.h"

#include "agent/change/single_change.h"
#include "agent/change/split_change.h"
#include "agent/server/primary_topology.h"
#include "agent/view/out.h"
#include "agent/view/redis_query.h"
#include "common/model/pool/single_check.h"

enum ctl_exit single_guard_ring_change(const struct pool_view *now)
{
	if (now->spec == NULL || !pool_is_single(now->spec->pool)) return CTL_OK;
	ctl_say("%s has 'distribution: single', so its keys do not move. %s", now->name,
		SINGLE_SERVER_ADVICE);
	return CTL_REFUSED;
}

static bool is_apart(const struct pool_spec *pool, const struct topology *other,
		     struct err_at *why_out)
{
	return other == NULL || pools_keep_single_apart(pool, other->pools, why_out);
}

bool single_guard_neighbours(const struct pool_views *all, const struct pool_view *now,
			     const struct pool_spec *wanted, struct err_at *why_out)
{
	const struct pool_spec *in_force = view_pool(now);
	for (const struct pool_view *v = all->items; v < all->items + all->count; v++) {
		if (strcmp(v->name, now->name) == 0) continue;
		const struct topology *spec = v->spec != NULL ? v->spec->topology : NULL;
		/* If the other pool's spec already conflicts with this pool's current ring, the
		 * coordinator will refuse that spec. Ignore such a spec, so that it does not block
		 * changes of this pool. */
		if (in_force != NULL && !is_apart(in_force, spec, why_out)) spec = NULL;
		if (!is_apart(wanted, v->ring, why_out) || !is_apart(wanted, v->next, why_out) ||
		    !is_apart(wanted, spec, why_out))
			return false;
	}
	return true;
}

bool single_guard_databases(const struct pool_view *now, const struct pool_spec *wanted,
			    struct err_at *why_out)
{
	const struct pool_spec *ring = view_pool(now);
	if (!single_change_removes_option(ring, wanted)) return true;
	struct topology *primaries = primary_topology_look_up(ring, REDIS_QUERY_MS);
	struct redis_query query = { .server = ring->servers,
				     .endpoint = primaries->pools[0].servers[0].endpoint };
	if (query.endpoint.host[0] != '\0') redis_query_all(ring, &query, 1);
	if (query.info == NULL)
		out_note("note: %s does not answer from here. The coordinator refuses this change "
			 "unless only database 0 has keys",
			 ring->servers[0].ring_name);
	const bool allows = query.info == NULL ||
			    single_change_hides_no_keys(slice_of(query.info), query.why, why_out);
	redis_query_fini(&query);
	topology_free(&primaries);
	return allows;
}

bool single_guard_hides_database(struct ctl *c, const struct pool_view *now,
				 const struct spec *wanted)
{
	const struct database_spec *d = split_change_find(view_pool(now), wanted->pool);
	struct pool_view target = { 0 };
	struct err_at at = { 0 };
	if (d == NULL) return false;
	view_read(c->client, d->pool, VIEW_SPEC, &target);
	/* Without a spec of that pool, the coordinator waits for one. */
	const bool hides =
	    target.spec != NULL && !split_change_is_valid(view_pool(now), wanted, target.spec, &at);
	if (hides) out_note("%s: %s", now->name, at.why);
	view_fini(&target);
	return hides;
}
