#include "common/import/dynomite/racks.h"

#include <string.h>
#include <xxhash.h>

#include "common/base/memory.h"
#include "common/import/dynomite/seeds.h"

static int node_compare(const void *a, const void *b)
{
	const struct dynomite_node *x = *(const struct dynomite_node *const *)a;
	const struct dynomite_node *y = *(const struct dynomite_node *const *)b;
	int order = strcmp(x->site, y->site);
	if (order == 0) order = strcmp(x->rack, y->rack);
	return order != 0 ? order : (x->token > y->token) - (x->token < y->token);
}

void dynomite_racks_init(struct dynomite_racks *racks, const struct dynomite_file *f)
{
	*racks = (struct dynomite_racks){ .items = xcalloc(f->node_count, sizeof(*racks->items)) };
	racks->nodes = xcalloc(f->node_count, sizeof(const struct dynomite_node *));
	for (uint32_t i = 0; i < f->node_count; i++) racks->nodes[i] = &f->nodes[i];
	qsort(racks->nodes, f->node_count, sizeof(const struct dynomite_node *), node_compare);
	for (uint32_t i = 0; i < f->node_count; i++) {
		const struct dynomite_node *node = racks->nodes[i];
		if (i == 0 || !dynomite_same_rack(node, racks->nodes[i - 1]))
			racks->items[racks->count++] =
			    (struct dynomite_rack){ dynomite_pool_name(node), &racks->nodes[i], 0 };
		racks->items[racks->count - 1].count++;
		if (node == &f->nodes[0]) racks->own = racks->count - 1;
	}
}

void dynomite_racks_fini(struct dynomite_racks *racks)
{
	for (uint32_t i = 0; i < racks->count; i++) free(racks->items[i].pool);
	free(racks->items);
	free(racks->nodes);
}

/* Replace each '/' in the site's name with ':', so that "SITE/RACK" is unambiguous. A site's name
 * cannot contain ':' itself. */
char *dynomite_pool_name(const struct dynomite_node *node)
{
	char *name = xasprintf("%s/%s", node->site, node->rack);
	const size_t site_bytes = strlen(node->site);
	for (size_t i = 0; i < site_bytes; i++)
		if (name[i] == '/') name[i] = ':';
	return name;
}

char *dynomite_server_name(const struct dynomite_node *node)
{
	const struct endpoint *at = &node->endpoint;
	if (at->port == 0) return xstrdup(at->host);
	return xasprintf(strchr(at->host, ':') != NULL ? "[%s]:%u" : "%s:%u", at->host, at->port);
}

/* --- sites --------------------------------------------------------------------------------- */

/* Returns how many racks the site has. They are consecutive in `racks`, starting at *first_out. */
static uint32_t find_site(const struct dynomite_racks *racks, const char *site, uint32_t *first_out)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < racks->count; i++)
		if (strcmp(racks->items[i].nodes[0]->site, site) == 0 && count++ == 0)
			*first_out = i;
	return count;
}

uint32_t dynomite_site_digest(const struct dynomite_file *f, const struct dynomite_racks *racks,
			      const char *site)
{
	uint32_t first = 0;
	const uint32_t count = find_site(racks, site, &first);
	struct scratch text = { 0 };
	scratch_printf(&text, "%s:%s", hash_kind_name(f->hash), f->hash_tag);
	for (const struct dynomite_rack *r = racks->items + first; r < racks->items + first + count;
	     r++)
		for (uint32_t k = 0; k < r->count; k++)
			scratch_printf(&text, "\n%s:%u", r->pool, r->nodes[k]->token);
	const uint32_t digest = XXH32(text.p, text.n, 0) | 1;
	scratch_fini(&text);
	return count > 1 ? digest : 0;
}

const struct dynomite_node *dynomite_first_forwarder(const struct dynomite_file *f,
						     const struct dynomite_racks *racks,
						     const char *site)
{
	uint32_t first = 0;
	const uint32_t count = find_site(racks, site, &first);
	if (count == 0) return NULL;
	const struct dynomite_rack *rack = &racks->items[first + racks->own % count];
	/* In the remote rack, choose the node whose range contains our own token. Token-aware
	 * clients send us the keys that hash near our token. The chosen node owns most of those
	 * keys in its rack, so it need not pass them to another node of that rack. */
	for (uint32_t k = 0; k < rack->count; k++)
		if (rack->nodes[k]->token >= f->nodes[0].token) return rack->nodes[k];
	return rack->nodes[0];
}

/* --- routes -------------------------------------------------------------------------------- */

const char *dynomite_side_route_name(unsigned side)
{
	_Static_assert(SIDE_ROUTE_MAX == SIDE_LEVEL + CONSISTENCY_MAX, "a route for each level");
	if (side == SIDE_NONE) return NULL;
	return side == SIDE_SITE ? "other_sites" : consistency_name(side - SIDE_LEVEL);
}

static void set_policies(json_t *policies, const char *const *commands, const char *route)
{
	for (; *commands != NULL; commands++)
		json_object_set_new(policies, *commands, json_string(route));
}

static json_t *client_route(const struct dynomite_file *f, const struct dynomite_racks *racks,
			    const struct rack_place *places, enum consistency read,
			    enum consistency write)
{
	/* As in Dynomite, these commands report on the data store of the node that gets them. */
	static const char *const of_store[] = { "keys", "scan",	      "randomkey", "dbsize",
						"info", "config|get", NULL };
	/* As in Dynomite, these reads need no quorum. If a hash or set changes often, its replicas
	 * would seldom give the same reply. */
	static const char *const of_rack[] = { "hgetall", "hkeys", "hvals", "hscan",
					       "sscan",	  "zscan", NULL };
	json_t *route =
	    rack_route(places, racks->count, racks->own, read, write, f->protocol, true);
	if (f->protocol != PROTOCOL_REDIS || f->node_count == 1) return route;
	json_t *policies = json_object();
	set_policies(policies, of_store, "PoolRoute|" DYNOMITE_STORE_POOL);
	if (read != CONSISTENCY_ONE)
		set_policies(policies, of_rack, consistency_name(CONSISTENCY_ONE));
	return json_pack("{s:s, s:o, s:o}", "type", "OperationSelectorRoute", "default_policy",
			 route, "operation_policies", policies);
}

json_t *dynomite_routes(const struct dynomite_file *f)
{
	struct dynomite_racks racks;
	uint32_t first = 0;
	dynomite_racks_init(&racks, f);
	struct rack_place *places = xcalloc(racks.count, sizeof(*places));
	for (uint32_t i = 0; i < racks.count; i++)
		places[i] = (struct rack_place){ .pool = racks.items[i].pool,
						 .site = racks.items[i].nodes[0]->site };
	json_t *routes = json_pack("{s:o}", DYNOMITE_CLIENT_ROUTE,
				   client_route(f, &racks, places, f->read, f->write));
	for (enum consistency l = 0; f->protocol == PROTOCOL_REDIS && l < CONSISTENCY_MAX; l++)
		json_object_set_new(routes, consistency_name(l),
				    client_route(f, &racks, places, l, l));
	const uint32_t own_racks = find_site(&racks, f->nodes[0].site, &first);
	if (own_racks > 1 && own_racks < racks.count)
		json_object_set_new(
		    routes, dynomite_side_route_name(SIDE_SITE),
		    rack_route_of_forwarder(places, racks.count, racks.own, f->protocol));
	free(places);
	dynomite_racks_fini(&racks);
	return routes;
}
