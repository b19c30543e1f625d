#include "common/model/routes/rack_route.h"

#include <string.h>

const char *consistency_name(unsigned level)
{
	static const char *const names[CONSISTENCY_MAX] = {
		[CONSISTENCY_ONE] = "DC_ONE",
		[CONSISTENCY_QUORUM] = "DC_QUORUM",
		[CONSISTENCY_SAFE_QUORUM] = "DC_SAFE_QUORUM",
		[CONSISTENCY_EACH_SAFE_QUORUM] = "DC_EACH_SAFE_QUORUM",
	};
	return level < CONSISTENCY_MAX ? names[level] : NULL;
}

struct rack_layout {
	const struct rack_place *racks;
	uint32_t count, own;
	bool spools;
};

/* Returns the rack that is listed `i` places after the local rack, wrapping around at the end.
 * Routes try the racks in this order, so proxies in different racks fail over to different
 * racks. */
static const struct rack_place *rack_at(const struct rack_layout *l, uint32_t i)
{
	return &l->racks[(l->own + i) % l->count];
}

static bool share_site(const struct rack_layout *l, uint32_t i, uint32_t k)
{
	const char *a = rack_at(l, i)->site, *b = rack_at(l, k)->site;
	return a && b ? strcmp(a, b) == 0 : a == b;
}

static bool is_first_of_site(const struct rack_layout *l, uint32_t i)
{
	for (uint32_t k = 0; k < i; k++)
		if (share_site(l, i, k)) return false;
	return true;
}

/* Append a route for each rack in the site of rack `first`. Returns `children`. */
static json_t *add_site(const struct rack_layout *l, uint32_t first, json_t *children)
{
	for (uint32_t i = first; i < l->count; i++) {
		if (!share_site(l, first, i)) continue;
		json_t *route =
		    json_pack("{s:s, s:s}", "type", "PoolRoute", "pool", rack_at(l, i)->pool);
		if (l->spools)
			route = json_pack("{s:s, s:o}", "type", "SpoolRoute", "target", route);
		json_array_append_new(children, route);
	}
	return children;
}

/* Append a route for each rack outside the local site. Returns `children`. */
static json_t *add_other_sites(const struct rack_layout *l, json_t *children)
{
	for (uint32_t i = 1; i < l->count; i++)
		if (is_first_of_site(l, i)) add_site(l, i, children);
	return children;
}

static json_t *site_majority(const struct rack_layout *l, uint32_t first, enum consistency level)
{
	return json_pack("{s:s, s:s, s:s, s:o}", "type", "AllMajorityRoute", "compare", "bytes",
			 "on_mismatch", level == CONSISTENCY_QUORUM ? "first" : "error", "children",
			 add_site(l, first, json_array()));
}

static json_t *above_replicas(const char *type, json_t *children)
{
	return json_pack("{s:s, s:b, s:o}", "type", type, "copies", true, "children", children);
}

static json_t *majority_in_each_site(const struct rack_layout *l)
{
	json_t *sites = json_array();
	for (uint32_t i = 0; i < l->count; i++)
		if (is_first_of_site(l, i))
			json_array_append_new(sites,
					      site_majority(l, i, CONSISTENCY_EACH_SAFE_QUORUM));
	return above_replicas("AllSyncRoute", sites);
}

static json_t *read_route(const struct rack_layout *l, enum consistency level)
{
	if (level == CONSISTENCY_EACH_SAFE_QUORUM) return majority_in_each_site(l);
	if (level != CONSISTENCY_ONE) return site_majority(l, 0, level);
	return json_pack("{s:s, s:o}", "type", "FailoverRoute", "children",
			 add_other_sites(l, add_site(l, 0, json_array())));
}

static json_t *write_route(const struct rack_layout *l, enum consistency level)
{
	if (level == CONSISTENCY_EACH_SAFE_QUORUM) return majority_in_each_site(l);
	json_t *own_site = level == CONSISTENCY_ONE ? add_site(l, 0, json_array())
						    : json_pack("[o]", site_majority(l, 0, level));
	return above_replicas("AllInitialRoute", add_other_sites(l, own_site));
}

json_t *rack_route(const struct rack_place *racks, uint32_t count, uint32_t own,
		   enum consistency read, enum consistency write, enum protocol protocol,
		   bool spools)
{
	struct rack_layout layout = { racks, count, own, false };
	/* With one rack, use a plain PoolRoute. The routes for several racks would refuse commands
	 * such as SPOP, which have a different effect in each rack. With one rack, those commands
	 * are safe. */
	if (count == 1) return json_pack("{s:s, s:s}", "type", "PoolRoute", "pool", racks[0].pool);
	json_t *reads = read_route(&layout, read);
	layout.spools = spools && protocol == PROTOCOL_MEMCACHED;
	json_t *writes = write_route(&layout, write);
	if (protocol == PROTOCOL_REDIS)
		return json_pack("{s:s, s:o, s:{s:o}}", "type", "RoutingGroupRoute",
				 "default_policy", writes, "routing_group_policies", "get_like",
				 reads);
	/* Name `get` and `gets` one by one, because the group "get_like" also includes `gat`. `gat`
	 * changes the TTL, so it must reach every replica. */
	return json_pack("{s:s, s:o, s:{s:O, s:o}}", "type", "OperationSelectorRoute",
			 "default_policy", writes, "operation_policies", "get", reads, "gets",
			 reads);
}

json_t *rack_route_of_forwarder(const struct rack_place *racks, uint32_t count, uint32_t own,
				enum protocol protocol)
{
	const struct rack_layout layout = { racks, count, own, protocol == PROTOCOL_MEMCACHED };
	return above_replicas("AllFastestRoute", add_site(&layout, 0, json_array()));
}
