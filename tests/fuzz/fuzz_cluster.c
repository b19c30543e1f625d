/* Any bytes as what a node of a Redis Cluster says: a map is whole, or there is none. */
#include <stdlib.h>

#include "common/client/cluster_map.h"
#include "proxy/server/base/redirection.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void check_map(const struct cluster_map *map)
{
	uint32_t owned = 0, claimed = 0;
	if (map->reporter >= map->node_count) abort();
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		const uint16_t owner = map->owners[slot];
		if (owner == NO_NODE) continue;
		if (owner >= map->node_count || !map->nodes[owner].is_primary) abort();
		owned++;
	}
	for (uint32_t i = 0; i < map->node_count; i++) {
		const struct cluster_node *node = &map->nodes[i];
		if (cluster_map_node(map, node->id) != node || node->endpoint.port == 0 ||
		    !cluster_node_has_host(node, node->endpoint.host))
			abort();
		claimed += node->slot_count;
	}
	if (owned != map->served_count || claimed != owned) abort();
	for (uint32_t i = 0; i < map->move_count; i++)
		if (map->moves[i].slot >= SLOT_COUNT) abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
	const struct slice text = { (const char *)data, n };
	struct cluster_map *map = cluster_map_read(text, "seed", (enum node_naming)(n % 3));
	if (map != NULL) check_map(map);
	cluster_map_free(&map);
	cluster_naming_read(text);
	const struct redirection r = redirection_read(text);
	if (r.slot >= SLOT_COUNT || slot_of_key(text) >= SLOT_COUNT ||
	    (r.host.n > 0 && (r.host.p < text.p || r.host.p + r.host.n > text.p + n)))
		abort();
	return 0;
}
