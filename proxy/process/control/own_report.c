#include "proxy/process/control/own_report.h"

#include "proxy/process/cluster_status.h"
#include "proxy/process/dns_warnings.h"
#include "proxy/process/fault_watch.h"
#include "proxy/process/proxy.h"
#include "proxy/process/publish.h"
#include "proxy/stats/slowness.h"

/* Returns NULL if the pools are from an agent that has sent no origins. */
static json_t *origins_of(const struct proxy *p)
{
	const struct config *file = proxy_pools_file(p);
	if (file == NULL) return json_incref(p->origins);
	json_t *origins = json_object();
	for (uint32_t i = 0; i < file->dns_pools.count; i++)
		json_object_set_new(origins,
				    file->topology->pools[file->dns_pools.items[i].index].name,
				    json_pack("{s:b}", "dns", true));
	return origins;
}

/* Returns NULL while the search for the primary has no result. If the pool lists no replicas, the
 * proxy cannot tell whether the server is protected, so it reports only a missing primary. */
static json_t *shard_of(struct arena *a, const struct pool_server *s)
{
	const bool lacks_primary = stats_server_sum(s->stats, SERVER_no_primary) > 0;
	struct shard_status shard = { 0 };
	READ_AS(shard_status, a, s->stats->copies, &shard);
	if (!lacks_primary && (!text_is_set(shard.primary) || s->spec->replicas.count == 0))
		return NULL;
	shard.is_protected =
	    !lacks_primary && stats_server_sum(s->stats, SERVER_replicas_in_step) > 0;
	if (lacks_primary) shard.primary = NULL;
	else if (!shard.is_protected) shard.why = "this proxy sees no replica in sync";
	return JSON_OF(shard_status, &shard);
}

static json_t *shards_of(struct arena *a, const struct snapshot *s)
{
	json_t *pools = json_object();
	for (uint32_t i = 0; s != NULL && i < s->topology->pool_count; i++) {
		const struct server_pool *pool = s->pools[i];
		if (!pool->has_replicas || pool_is_cluster(pool->spec)) continue;
		json_t *servers = json_object();
		for (uint32_t k = 0; k < pool->spec->server_count; k++)
			json_object_set_new(servers, pool->servers[k].spec->ring_name,
					    shard_of(a, &pool->servers[k]));
		json_object_set_new(pools, pool->spec->name, servers);
	}
	return pools;
}

static struct texts problems_of(struct arena *a, const struct proxy *p)
{
	struct texts out = { 0 };
	json_t *cluster_node = p->snapshot != NULL ? snapshot_cluster_warning(p->snapshot) : NULL;
	if (p->process.draining) texts_add(a, &out, "this proxy is shutting down");
	if (proxy_is_fenced(p))
		texts_add(
		    a, &out,
		    "the topology may be out of date, so some requests are refused: check the "
		    "agent");
	if (!p->process.config_ok)
		texts_add(
		    a, &out,
		    "the configuration was refused, and the previous one stays active: see the "
		    "log");
	if (p->no_pool[0] != '\0') texts_printf(a, &out, "%s", p->no_pool);
	if (cluster_node != NULL)
		texts_add(a, &out, json_string_value(arena_hold(a, cluster_node)));
	if (p->unsaved[0] != '\0')
		texts_printf(a, &out, "the topology is not saved for the next start: %s",
			     p->unsaved);
	return out;
}

struct proxy_report own_report(struct arena *a, const struct proxy *p)
{
	return (struct proxy_report){
		.faults = arena_hold(a, fault_watch_report(proxy_pools_file(p), p->snapshot)),
		.dns_warnings = arena_hold(a, dns_warnings(p)),
		.slow_servers = arena_hold(a, slowness_report(p->stats)),
		.clusters = arena_hold(a, cluster_status_all(p)),
		.replicated = arena_hold(a, shards_of(a, p->snapshot)),
		.origins = arena_hold(a, origins_of(p)),
		.is_dynomite = p->config->dialect.hides_options,
		.problems = problems_of(a, p),
	};
}
