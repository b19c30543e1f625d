#include "proxy/snapshot/server_replicas.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "proxy/server/base/host_name.h"

/* Fills in `server` from the instance `found`, which is NULL if there is no primary. */
static void set_instance(struct pool_server *server, const struct found_instance *found,
			 uint64_t search)
{
	server->copy = xcalloc(1, sizeof(*server->copy));
	server->copy->search = search;
	if (found == NULL) return;
	server->addr = found->addr;
	server->copy->host = xstrdup(found->spec.endpoint.host);
	memcpy(server->copy->process, found->probe.facts.role.process, LABEL_PROCESS_MAX);
	memcpy(server->copy->history, found->probe.facts.role.history, LABEL_PROCESS_MAX);
}

void server_replicas_set_primary(struct pool_server *server, const struct search_state *state)
{
	set_instance(server, state->result->primary, state->id);
	server->copy->term = state->result->term;
	server->copy->tenure = state->tenure;
	server->copy->is_lost = state->result->is_lost;
	for (const struct found_instance *c = state->result->instances; c != NULL; c = c->next) {
		struct server_copy *primary = server->copy;
		if (c == state->result->primary) continue;
		primary->others = xreallocarray(primary->others, primary->other_count + 1,
						sizeof(*primary->others));
		primary->others[primary->other_count++] =
		    (struct instance_address){ c->addr, xstrdup(c->spec.endpoint.host) };
	}
}

static bool is_in_rack(const struct found_instance *instance, const char *rack)
{
	return instance != NULL && rack != NULL && instance->spec.rack != NULL &&
	       strcmp(instance->spec.rack, rack) == 0;
}

/* A replica has counters of its own: its failures must not count against the primary. */
static void add_replica(const struct server_pool *pool, const struct pool_server *server,
			const struct found_instance *found, struct identities *identities)
{
	char address[NET_NAME_MAX];
	struct pool_server *replica = &server->copy->replicas[server->copy->replica_count++];
	replica->spec = server->spec;
	set_instance(replica, found, server->copy->search);
	replica->copy->is_replica = true;
	replica->id = identity_of(identities, pool, replica, NULL);
	net_addr_name(&found->addr, address);
	char *name = xasprintf("%s@%s", server->spec->ring_name, address);
	replica->stats = stats_server_get(pool->stats, name);
	free(name);
}

uint32_t server_replicas_count(const struct search_result *result)
{
	uint32_t count = 0;
	for (const struct found_instance *c = result->instances; c != NULL; c = c->next)
		count += c->role == FOUND_REPLICA;
	return count;
}

uint32_t server_replicas_add(const struct server_pool *pool, struct pool_server *server,
			     const struct search_result *result, const char *rack,
			     uint32_t dest_base, struct identities *identities)
{
	struct server_copy *primary = server->copy;
	const uint32_t count = server_replicas_count(result);
	if (count == 0) return 0;
	primary->replicas = xcalloc(count, sizeof(*primary->replicas));
	primary->replica_dest_base = dest_base;
	const bool prefers_all = pool->spec->reads == READS_REPLICAS;
	for (const struct found_instance *c = result->instances; c != NULL; c = c->next)
		if (c->role == FOUND_REPLICA && (prefers_all || is_in_rack(c, rack)))
			add_replica(pool, server, c, identities);
	/* Prefer the replicas added so far, unless the primary is in the proxy's own rack too. Such
	 * a primary is as near as those replicas, and its data never lags behind. */
	if (prefers_all || !is_in_rack(result->primary, rack))
		primary->preferred_count = primary->replica_count;
	for (const struct found_instance *c = result->instances; c != NULL; c = c->next)
		if (c->role == FOUND_REPLICA && !prefers_all && !is_in_rack(c, rack))
			add_replica(pool, server, c, identities);
	return count;
}

void server_replicas_fini(struct pool_server *server, struct identities *identities)
{
	struct server_copy *instance = server->copy;
	if (instance == NULL) return;
	for (uint32_t i = 0; i < instance->replica_count; i++) {
		stats_server_unref(instance->replicas[i].stats);
		identity_release(identities, instance->replicas[i].id);
		host_name_unref(instance->replicas[i].name);
		free(instance->replicas[i].copy->host);
		free(instance->replicas[i].copy);
	}
	for (uint32_t i = 0; i < instance->other_count; i++) free(instance->others[i].host);
	free(instance->others);
	free(instance->replicas);
	free(instance->host);
	free(instance);
	server->copy = NULL;
}
