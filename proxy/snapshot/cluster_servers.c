#include "proxy/snapshot/cluster_servers.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "proxy/snapshot/identities.h"

static struct server_copy *instance_new(const struct server_pool *pool,
					const struct server_spec *spec,
					const struct planned_node *node)
{
	struct server_copy *instance = xcalloc(1, sizeof(*instance));
	instance->host = xstrdup(spec->endpoint.host);
	instance->search = cluster_node_number(pool->spec->name, node->id);
	instance->ip = node->ip;
	instance->hostname = node->hostname;
	instance->slot_count = node->slot_count;
	instance->last_slot = node->last_slot;
	instance->has_failed = node->has_failed;
	instance->is_lost = node->is_lost;
	strlcpy(instance->process, node->id, sizeof(instance->process));
	return instance;
}

static bool is_in_rack(const struct server_spec *spec, const char *rack)
{
	return rack != NULL && spec->rack != NULL && strcmp(spec->rack, rack) == 0;
}

/* Adds replicas to server `i`. If `preferred` is true, it adds those that should get reads in
 * preference to the primary. Otherwise it adds the remaining ones. */
static void add_replicas(struct server_pool *pool, uint32_t i, const struct cluster_plan *plan,
			 const struct snapshot_input *in, bool preferred)
{
	const struct planned_node *nodes = plan->nodes + plan->spec.server_count;
	struct server_copy *primary = pool->servers[i].copy;
	for (uint32_t k = 0; k < plan->replicas.count; k++) {
		const struct server_spec *spec = &plan->replicas.items[k];
		if (nodes[k].server != i || preferred != (pool->spec->reads == READS_REPLICAS ||
							  is_in_rack(spec, in->proxy->rack)))
			continue;
		primary->replicas = xreallocarray(primary->replicas, primary->replica_count + 1,
						  sizeof(*primary->replicas));
		struct pool_server *replica = &primary->replicas[primary->replica_count++];
		*replica = (struct pool_server){ .spec = spec,
						 .copy = instance_new(pool, spec, &nodes[k]) };
		replica->copy->is_replica = true;
		in->resolve(in->ctx, &spec->endpoint, replica);
		replica->id = identity_of(in->identities, pool, replica, NULL);
		char *name = xasprintf("%s@%s", pool->servers[i].spec->ring_name, spec->ring_name);
		replica->stats = stats_server_get(pool->stats, name);
		free(name);
	}
}

void cluster_server_add(struct server_pool *pool, uint32_t i, const struct cluster_plan *plan,
			const struct snapshot_input *in)
{
	struct pool_server *server = &pool->servers[i];
	struct server_copy *instance = server->copy =
	    instance_new(pool, server->spec, &plan->nodes[i]);
	instance->replica_dest_base = pool->dest_base + pool->dest_count;
	add_replicas(pool, i, plan, in, true);
	/* With READS_REPLICAS, all replicas have been added, and are preferred. Otherwise only
	 * those in the proxy's own rack have been added. These replicas are normally preferred. But
	 * if the primary is in that rack too, the primary is just as near, and its data never lags
	 * behind. */
	if (pool->spec->reads == READS_REPLICAS || !is_in_rack(server->spec, in->proxy->rack))
		instance->preferred_count = instance->replica_count;
	add_replicas(pool, i, plan, in, false);
	pool->dest_count += instance->replica_count;
}
