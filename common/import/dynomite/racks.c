#include "common/import/dynomite/racks.h"

#include <string.h>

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

/* The name of a site has no ':', so with ':' for its '/' no two racks get the same name. */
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

/* As in Dynomite, these commands tell of the store of the node that gets them. */
static json_t *with_own_store(json_t *route)
{
	static const char *const commands[] = { "keys",	  "scan", "randomkey",
						"dbsize", "info", "config|get" };
	json_t *policies = json_object();
	for (size_t i = 0; i < sizeof(commands) / sizeof(commands[0]); i++)
		json_object_set_new(policies, commands[i],
				    json_string("PoolRoute|" DYNOMITE_STORE_POOL));
	return json_pack("{s:s, s:o, s:o}", "type", "OperationSelectorRoute", "default_policy",
			 route, "operation_policies", policies);
}

json_t *dynomite_routes(const struct dynomite_file *f)
{
	struct dynomite_racks racks;
	dynomite_racks_init(&racks, f);
	struct rack_place *places = xcalloc(racks.count, sizeof(*places));
	for (uint32_t i = 0; i < racks.count; i++)
		places[i] = (struct rack_place){ .pool = racks.items[i].pool,
						 .site = racks.items[i].nodes[0]->site };
	json_t *route =
	    rack_route(places, racks.count, racks.own, f->read, f->write, f->protocol, true);
	if (f->protocol == PROTOCOL_REDIS && f->node_count > 1) route = with_own_store(route);
	free(places);
	dynomite_racks_fini(&racks);
	return json_pack("{s:o}", DYNOMITE_CLIENT_ROUTE, route);
}
