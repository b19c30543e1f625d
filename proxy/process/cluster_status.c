#include "proxy/process/cluster_status.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/client/cluster_watch.h"
#include "common/model/pool/pool_text.h"
#include "common/model/status/cluster_report.h"
#include "proxy/snapshot/clusters.h"

json_t *cluster_node_name(const struct cluster_node *node)
{
	return address_json(&(struct server_spec){ .endpoint = node->endpoint });
}

/* --- shards -------------------------------------------------------------------------------- */

static json_t *instance_json(const struct cluster_node *node)
{
	const char *role = node->is_primary ? "primary" : "replica";
	return json_pack("{s:o, s:s, s:o?, s:s}", "address", cluster_node_name(node), "id",
			 node->id, "rack", node->rack != NULL ? json_string(node->rack) : NULL,
			 "role", node->has_failed ? "away" : role);
}

static json_t *shard_json(const struct cluster_node *primary)
{
	return json_pack("{s:o, s:b, s:i, s:[], s:[o]}", "server", cluster_node_name(primary),
			 "has_failed", primary->has_failed, "slots", (int)primary->slot_count,
			 "slot_ranges", "copies", instance_json(primary));
}

/* True if the node is the primary of a shard. A failed primary without slots does not count. The
 * Cluster still lists such a node as a primary, but its replica has taken over. */
static bool is_shard(const struct cluster_node *node)
{
	return node->is_primary && (node->slot_count > 0 || !node->has_failed);
}

/* Appends the shards that have slots to the report `out`, ordered by their first slot, and fills in
 * their slot ranges. `shards` is indexed like map->nodes. */
static void add_ranges(const struct cluster_map *map, json_t *const *shards, json_t *out)
{
	for (uint32_t first = 0, slot = 0; slot < SLOT_COUNT; slot++) {
		const uint16_t owner = map->owners[slot];
		if (slot + 1 < SLOT_COUNT && map->owners[slot + 1] == owner) continue;
		json_t *ranges = owner == NO_NODE ? json_object_get(out, "ranges_without_owner")
						  : json_object_get(shards[owner], "slot_ranges");
		if (owner != NO_NODE && json_array_size(ranges) == 0)
			json_array_append(json_object_get(out, "shards"), shards[owner]);
		if (json_array_size(ranges) < CLUSTER_RANGES_MAX)
			json_array_append_new(ranges, json_pack("[i, i]", (int)first, (int)slot));
		first = slot + 1;
	}
}

static void add_shards(const struct cluster_map *map, json_t *out)
{
	json_t **shards = xcalloc(map->node_count + 1, sizeof(json_t *));
	json_t *list = json_object_get(out, "shards");
	json_int_t replicas = 0;
	for (uint32_t i = 0; i < map->node_count; i++)
		if (is_shard(&map->nodes[i])) shards[i] = shard_json(&map->nodes[i]);
	add_ranges(map, shards, out);
	for (uint32_t i = 0; i < map->node_count; i++) {
		const struct cluster_node *node = &map->nodes[i];
		const struct cluster_node *primary = cluster_map_node(map, node->primary_id);
		if (shards[i] != NULL && node->slot_count == 0) json_array_append(list, shards[i]);
		if (shards[i] == NULL && node->has_failed)
			json_array_append_new(json_object_get(out, "failed_nodes"),
					      cluster_node_name(node));
		if (node->is_primary || primary == NULL || !is_shard(primary)) continue;
		json_array_append_new(json_object_get(shards[primary - map->nodes], "copies"),
				      instance_json(node));
		replicas += !node->has_failed;
	}
	json_object_set_new(out, "shard_count", json_integer((json_int_t)json_array_size(list)));
	json_object_set_new(out, "replica_count", json_integer(replicas));
	for (uint32_t i = 0; i < map->node_count; i++) json_decref(shards[i]);
	free(shards);
}

/* --- slots that move ----------------------------------------------------------------------- */

/* Returns the address of the node with this id, or the id itself if the map has no such node. */
static json_t *name_of_id(const struct cluster_map *map, const char *id)
{
	const struct cluster_node *node = cluster_map_node(map, id);
	return node != NULL ? cluster_node_name(node) : json_string(id);
}

/* Adds the slots that are migrating. Both the source and the target report a migration, so
 * map->moves may have a slot twice. */
static void add_moves(const struct cluster_map *map, json_t *out)
{
	bool *is_counted = xcalloc(SLOT_COUNT, sizeof(*is_counted));
	json_int_t count = 0;
	for (const struct cluster_move *m = map->moves; m < map->moves + map->move_count; m++) {
		if (is_counted[m->slot]) continue;
		is_counted[m->slot] = true;
		if (count++ >= CLUSTER_MOVES_MAX) continue;
		json_array_append_new(json_object_get(out, "moves"),
				      json_pack("{s:i, s:o, s:o}", "slot", (int)m->slot, "from",
						name_of_id(map, m->from), "to",
						name_of_id(map, m->to)));
	}
	json_object_set_new(out, "slots_moving", json_integer(count));
	free(is_counted);
}

/* --- the report ---------------------------------------------------------------------------- */

static json_t *trouble_json(const struct cluster_facts *facts)
{
	char text[CLUSTER_TROUBLE_BYTES];
	strlcpy(text, facts->trouble, sizeof(text));
	text_make_valid(text);
	return text[0] != '\0' ? json_string(text) : json_null();
}

json_t *cluster_status_of(const struct proxy *p, const struct pool_spec *pool)
{
	const struct cluster_watch *watch =
	    pool_is_cluster(pool) ? clusters_find(p->clusters, pool->name) : NULL;
	if (watch == NULL) return NULL;
	const struct cluster_facts *facts = cluster_watch_facts(watch);
	const struct cluster_map *map = facts->map;
	const uint32_t unowned = SLOT_COUNT - (map != NULL ? map->served_count : 0);
	json_t *out =
	    json_pack("{s:b, s:b, s:I, s:o, s:i, s:[], s:i, s:[], s:[], s:i, s:i, s:[]}", "has_map",
		      map != NULL, "is_down", facts->is_down, "epoch", (json_int_t)facts->epoch,
		      "trouble", trouble_json(facts), "slots_without_owner", (int)unowned,
		      "ranges_without_owner", "slots_moving", 0, "moves", "failed_nodes",
		      "shard_count", 0, "replica_count", 0, "shards");
	if (map == NULL) return out;
	add_shards(map, out);
	if (map->move_count > 0) add_moves(map, out);
	return out;
}

json_t *cluster_status_all(const struct proxy *p)
{
	json_t *out = json_object();
	for (uint32_t i = 0; p->snapshot != NULL && i < p->snapshot->topology->pool_count; i++) {
		const struct pool_spec *pool = p->snapshot->pools[i]->spec;
		json_t *report = cluster_status_of(p, pool);
		if (report != NULL) json_object_set_new(out, pool->name, report);
	}
	return out;
}

void cluster_status_to_stats(const struct proxy *p)
{
	for (uint32_t i = 0; p->snapshot != NULL && i < p->snapshot->topology->pool_count; i++) {
		const struct server_pool *pool = p->snapshot->pools[i];
		json_decref(pool->stats->cluster);
		pool->stats->cluster = cluster_status_of(p, pool->spec);
	}
}
