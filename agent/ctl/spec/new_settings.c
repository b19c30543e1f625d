#include "agent/ctl/spec/new_settings.h"

#include <stdlib.h>

#include "agent/server/redis_settings.h"
#include "agent/view/out.h"
#include "agent/view/redis_look.h"
#include "common/base/memory.h"
#include "common/model/pool/replication.h"

enum { LOOKS_MAX = 200 };

static bool has_address(const struct pool_spec *pool, const struct endpoint *address)
{
	for (uint32_t i = 0; i < pool->server_count; i++) {
		for (uint32_t k = 0; k < server_copy_count(&pool->servers[i]); k++) {
			const struct replica_spec copy = server_copy_at(&pool->servers[i], k);
			if (endpoint_equal(&copy.endpoint, address)) return true;
		}
	}
	return false;
}

static struct redis_look look_at(const struct server_spec *server, struct endpoint address)
{
	return (struct redis_look){ .server = server, .endpoint = address, .reads_settings = true };
}

/* Returns the new number of looks. */
static uint32_t add_new(const struct pool_spec *from, const struct server_spec *server,
			struct redis_look *looks, uint32_t count)
{
	for (uint32_t k = 0; k < server_copy_count(server) && count < LOOKS_MAX; k++) {
		const struct replica_spec copy = server_copy_at(server, k);
		if (!has_address(from, &copy.endpoint))
			looks[count++] = look_at(server, copy.endpoint);
	}
	return count;
}

static void warn_of(const struct redis_look *look, const struct redis_look *old, uint32_t old_count)
{
	struct scratch text = { 0 };
	json_t *names = json_object();
	for (uint32_t i = 0; i < old_count; i++)
		redis_settings_compare(look->settings, old[i].settings, names);
	redis_settings_put_names(names, &text);
	if (text.n > 0)
		out_note(
		    "warning: %s (%s, port %u) has other settings than the pool's servers: %.*s",
		    look->server->ring_name, look->endpoint.host, look->endpoint.port, (int)text.n,
		    text.p);
	if (look->info != NULL && strstr(look->info, "cluster_enabled:1") != NULL)
		out_note("warning: %s (%s, port %u) is a node of a Redis Cluster: give the Cluster "
			 "a pool with `distribution: redis_cluster`",
			 look->server->ring_name, look->endpoint.host, look->endpoint.port);
	json_decref(names);
	scratch_fini(&text);
}

void new_settings_warn(const struct pool_spec *from, const struct pool_spec *to)
{
	if (from == NULL || from->protocol != PROTOCOL_REDIS || to->protocol != PROTOCOL_REDIS)
		return;
	if (pool_is_cluster(from) || pool_is_cluster(to)) return;
	struct redis_look *looks = xcalloc(LOOKS_MAX, sizeof(*looks));
	uint32_t old_count = 0;
	for (; old_count < from->server_count && old_count < REDIS_SETTINGS_SAMPLES; old_count++) {
		const struct server_spec *server = &from->servers[old_count];
		looks[old_count] = look_at(server, server->endpoint);
	}
	uint32_t count = old_count;
	for (uint32_t i = 0; i < to->server_count; i++)
		count = add_new(from, &to->servers[i], looks, count);
	if (count > old_count) redis_look_all(to, looks, count);
	for (uint32_t i = old_count; i < count; i++) warn_of(&looks[i], looks, old_count);
	for (uint32_t i = 0; i < count; i++) redis_look_fini(&looks[i]);
	free(looks);
}
