#include "proxy/snapshot/cluster_plan.h"

#include <stdlib.h>
#include <xxhash.h>

#include "common/base/memory.h"
#include "common/model/pool/pool_text.h"

static uint64_t add_text(uint64_t digest, const char *text)
{
	return text != NULL ? XXH3_64bits_withSeed(text, strlen(text) + 1, digest) : digest;
}

uint64_t cluster_node_number(const char *pool, const char *node_id)
{
	return add_text(add_text(0, pool), node_id);
}

/* True if the node is one of the pool's servers. A failed primary without slots is left out. Such a
 * node has been replaced, but stays in the Cluster's list until an operator removes it. */
static bool is_server(const struct cluster_node *node)
{
	return node->is_primary && (node->slot_count > 0 || !node->has_failed);
}

static bool is_read(const struct pool_spec *seeds, const struct cluster_node *node)
{
	return node->is_readable && (seeds->reads == READS_NEAR || seeds->reads == READS_REPLICAS);
}

static uint64_t add_node(uint64_t digest, const struct cluster_node *node)
{
	const char *const texts[] = { node->id, node->primary_id, node->endpoint.host,
				      node->ip, node->hostname,	  node->rack };
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		digest = add_text(digest + node->endpoint.port + node->is_condemned, texts[i]);
	return digest;
}

/* Hashes the owners of all slots. It uses the nodes' ids, because their indexes in the map change
 * when a node joins or leaves. */
static uint64_t owners_digest(const struct cluster_map *map)
{
	uint64_t digest = 0;
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		const uint16_t owner = map->owners[slot];
		if (slot == 0 || owner != map->owners[slot - 1])
			digest =
			    add_text(digest + slot, owner != NO_NODE ? map->nodes[owner].id : "");
	}
	return digest;
}

static bool shard_lives(const struct cluster_map *map, const struct cluster_node *primary)
{
	for (uint32_t i = 0; primary->has_failed && i < map->node_count; i++)
		if (!map->nodes[i].has_failed && strcmp(map->nodes[i].primary_id, primary->id) == 0)
			return true;
	return !primary->has_failed;
}

/* True if the node owns slots, and both it and all its replicas have failed. After a node has come
 * back, it may already serve requests while the Cluster still marks it as failed. So it is not
 * enough that the Cluster calls the node failed (`is_condemned`): the node must also have stopped
 * answering (`is_silent`). */
static bool shard_is_lost(const struct cluster_map *map, const struct cluster_node *node)
{
	return node->slot_count > 0 && node->is_condemned && node->is_silent &&
	       !shard_lives(map, node);
}

/* Chooses the slot whose owner serves the pub/sub channels. It is the highest slot that belongs to
 * a live shard. A shard is a primary with its replicas, and is live if at least one of them works.
 * `redis-cli --cluster rebalance` moves a node's lowest slots first, so the highest slot seldom
 * moves. */
static uint32_t channels_slot(const struct cluster_map *map)
{
	uint32_t slot = 0;
	bool is_found = false;
	for (uint32_t i = 0; i < map->node_count; i++) {
		const struct cluster_node *node = &map->nodes[i];
		if (node->slot_count == 0 || node->last_slot < slot || !shard_lives(map, node))
			continue;
		slot = node->last_slot;
		is_found = true;
	}
	return is_found ? slot : SLOT_COUNT - 1;
}

uint64_t cluster_plan_digest(const struct pool_spec *seeds, const struct cluster_map *map)
{
	if (map == NULL) return 0;
	uint64_t digest =
	    owners_digest(map) + 2 * (uint64_t)channels_slot(map) + map->has_lost_owner;
	for (uint32_t i = 0; i < map->node_count; i++) {
		const struct cluster_node *node = &map->nodes[i];
		if (!is_server(node) && node->has_failed) continue;
		digest = add_node(digest + is_read(seeds, node), node) + shard_is_lost(map, node);
	}
	for (uint32_t i = 0; i < map->move_count; i++)
		digest = add_text(digest + map->moves[i].slot, map->moves[i].to);
	return digest;
}

static void add_server(struct server_set *set, const struct cluster_node *node)
{
	struct scratch name = { 0 };
	server_set_add(set, node->endpoint.host, node->endpoint.port);
	struct server_spec *s = &set->items[set->count - 1];
	pool_text_address(s, &name);
	free(s->ring_name);
	s->ring_name = xasprintf("%.*s", (int)name.n, name.p);
	s->rack = xstrdup(node->rack);
	scratch_fini(&name);
}

static struct planned_node planned(const struct cluster_node *node, uint32_t server)
{
	struct planned_node p = { .ip = xstrdup(node->ip),
				  .hostname = xstrdup(node->hostname),
				  .server = server,
				  .slot_count = node->slot_count,
				  .last_slot = node->last_slot,
				  .has_failed = node->is_condemned };
	memcpy(p.id, node->id, sizeof(p.id));
	return p;
}

/* True if `set` already has a server with the node's address; *index_out is then its index. A new
 * node may reuse the address of one that is gone, but two servers of a pool must not share an
 * address. */
static bool has_address(struct server_set set, const struct cluster_node *node, uint16_t *index_out)
{
	for (uint32_t i = 0; i < set.count; i++) {
		if (!endpoint_equal(&set.items[i].endpoint, &node->endpoint)) continue;
		*index_out = (uint16_t)i;
		return true;
	}
	return false;
}

/* Adds the primaries to the plan. Sets server_of[i] to the server index of the map's node `i`, or
 * to NO_NODE if that node is not a server. */
static void plan_servers(struct cluster_plan *plan, const struct cluster_map *map,
			 uint16_t *server_of)
{
	struct server_set servers = { 0 };
	for (uint32_t i = 0; i < map->node_count; i++) {
		const struct cluster_node *node = &map->nodes[i];
		server_of[i] = NO_NODE;
		if (!is_server(node) || has_address(servers, node, &server_of[i])) continue;
		server_of[i] = (uint16_t)servers.count;
		plan->nodes[servers.count] = planned(node, servers.count);
		plan->nodes[servers.count].is_lost = shard_is_lost(map, node);
		plan->slots.has_lost_shard |= plan->nodes[servers.count].is_lost;
		add_server(&servers, node);
	}
	server_set_give(servers, &plan->spec);
	server_set_fini(&servers);
}

static void plan_replicas(struct cluster_plan *plan, const struct cluster_map *map,
			  const uint16_t *server_of)
{
	for (uint32_t i = 0; i < map->node_count; i++) {
		const struct cluster_node *node = &map->nodes[i];
		const struct cluster_node *primary = cluster_map_node(map, node->primary_id);
		const uint16_t server = primary != NULL ? server_of[primary - map->nodes] : NO_NODE;
		if (server == NO_NODE || node->has_failed) continue;
		struct server_set *all = &plan->slots.replicas;
		add_server(all, node);
		free(all->items[all->count - 1].ring_name);
		all->items[all->count - 1].ring_name =
		    xstrdup(plan->spec.servers[server].ring_name);
		if (!is_read(&plan->spec, node)) continue;
		plan->nodes[plan->spec.server_count + plan->replicas.count] = planned(node, server);
		add_server(&plan->replicas, node);
	}
}

/* Fills in the server of each slot. If a slot has no owner, its requests go to the owner of the
 * next assigned slot. That node's reply then shows whether the slot has been assigned since the map
 * was read. */
static void plan_slots(struct pool_slots *slots, const struct cluster_map *map,
		       const uint16_t *server_of)
{
	uint32_t last = SLOT_COUNT - 1;
	while (map->owners[last] == NO_NODE) last--;
	uint16_t server = server_of[map->owners[last]];
	for (uint32_t slot = SLOT_COUNT; slot-- > 0;) {
		if (map->owners[slot] != NO_NODE) server = server_of[map->owners[slot]];
		slots->owners[slot] = server;
	}
	slots->are_known = true;
	slots->has_lost_owner = map->has_lost_owner;
	slots->channels_slot = channels_slot(map);
	slots->moving_count = map->move_count;
	for (uint32_t i = 0; i < map->move_count; i++)
		slots->moving[map->moves[i].slot / 8] |= (uint8_t)(1U << map->moves[i].slot % 8);
	slots->digest = slots->calm_digest = owners_digest(map);
}

struct cluster_plan *cluster_plan_new(const struct pool_spec *seeds, const struct cluster_map *map)
{
	struct cluster_plan *plan = xcalloc(1, sizeof(*plan));
	plan->refs = 1;
	pool_spec_share(&plan->spec, seeds);
	pool_spec_unshare(&plan->spec);
	plan->nodes =
	    xcalloc(map != NULL ? map->node_count : seeds->server_count, sizeof(*plan->nodes));
	if (map == NULL) return plan;
	uint16_t *server_of = xcalloc(map->node_count, sizeof(*server_of));
	plan_servers(plan, map, server_of);
	plan_replicas(plan, map, server_of);
	plan_slots(&plan->slots, map, server_of);
	free(server_of);
	return plan;
}

struct cluster_plan *cluster_plan_ref(struct cluster_plan *plan)
{
	plan->refs++;
	return plan;
}

void cluster_plan_unref(struct cluster_plan *plan)
{
	if (plan == NULL || --plan->refs > 0) return;
	for (uint32_t i = 0; i < plan->spec.server_count + plan->replicas.count; i++) {
		free(plan->nodes[i].ip);
		free(plan->nodes[i].hostname);
	}
	free(plan->nodes);
	server_set_fini(&plan->replicas);
	server_set_fini(&plan->slots.replicas);
	pool_spec_fini(&plan->spec);
	free(plan);
}
