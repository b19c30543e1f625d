#include "common/model/routes/own_rack.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/model/routes/rack_route.h"
#include "common/model/routes/topology_routes.h"

static bool is_same(const char *a, const char *b)
{
	return a != NULL && b != NULL && strcmp(a, b) == 0;
}

/* How near the pool is to this proxy. Two sites may have racks of the same name, so a matching site
 * counts more than a matching rack. */
static unsigned nearness(const struct pool_spec *p, const struct own_rack *own)
{
	if (p == NULL) return 0;
	return 2U * is_same(p->site, own->site) + is_same(p->rack ? p->rack : p->name, own->rack);
}

static struct route_spec *racks_expand(const struct route_spec *s, const struct topology *t,
				       const struct own_rack *own)
{
	struct rack_place *places = xcalloc(s->count + 1, sizeof(*places));
	const struct pool_spec *first = route_spec_first_pool(t, s);
	const enum protocol protocol = first != NULL ? first->protocol : PROTOCOL_MEMCACHED;
	uint32_t nearest = 0;
	unsigned best = 0;
	for (uint32_t i = 0; i < s->count; i++) {
		const struct route_spec *child = s->children[i].route;
		const struct pool_spec *p = route_spec_first_pool(t, child);
		places[i] = (struct rack_place){ child->options.pool.name, p ? p->site : NULL };
		if (nearness(p, own) <= best) continue;
		best = nearness(p, own);
		nearest = i;
	}
	struct topology alone = *t;
	alone.routes =
	    json_pack("{s:o}", "racks",
		      rack_route(places, s->count, nearest, (enum consistency)s->options.racks.read,
				 (enum consistency)s->options.racks.write, protocol, own->spools));
	struct route_spec *expanded = route_spec_get(&alone, "racks");
	json_decref(alone.routes);
	free(places);
	return expanded;
}

void own_rack_apply(struct route_spec **tree, const struct topology *t, const struct own_rack *own)
{
	struct route_spec *s = *tree;
	if (s == NULL) return;
	if (s->type != ROUTE_RACKS) {
		for (uint32_t i = 0; i < s->count; i++)
			own_rack_apply(&s->children[i].route, t, own);
		return;
	}
	*tree = racks_expand(s, t, own);
	route_spec_free(&s);
}
