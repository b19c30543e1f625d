#include "proxy/process/publish.h"

#include "common/base/log.h"
#include "common/base/mutation.h"
#include "common/model/pool/credentials.h"
#include "common/model/pool/replication.h"
#include "common/model/pool/typos.h"
#include "common/model/pool/pool_defaults.h"
#include "common/model/routes/topology_routes.h"
#include "proxy/process/cluster_status.h"
#include "proxy/process/lease.h"
#include "proxy/process/options_mcrouter.h"
#include "proxy/process/replica_report.h"
#include "proxy/process/saved_topology.h"
#include "proxy/process/stop_mark.h"
#include "proxy/snapshot/addresses.h"
#include "proxy/snapshot/clusters.h"
#include "proxy/snapshot/searches.h"

/* Runs on the thread that dropped the last reference. */
static void proxy_on_snapshot_unused(void *ctx, struct snapshot *s)
{
	struct proxy *p = ctx;
	mailbox_post(&p->mail, &(struct mail){ .kind = MAIN_SNAPSHOT_DEAD, .p = s });
}

static void proxy_note_drained(struct proxy *p)
{
	__atomic_store_n(&p->shared.snapshots.drained, p->shared.snapshots.newest,
			 __ATOMIC_RELEASE);
}

static void proxy_resolve(void *ctx, const struct endpoint *endpoint, struct pool_server *server)
{
	struct proxy *p = ctx;
	addresses_resolve(p->addresses, endpoint, server);
}

static bool proxy_has_moved(void *ctx, const struct server_pool *pool, uint64_t since_us)
{
	const struct proxy *p = ctx;
	return addresses_have_moved(p->addresses, pool, since_us);
}

/* Descriptors for the searches of a pool, and for reading its replicas. */
static uint64_t proxy_copy_fds(const struct server_pool *pool, uint32_t workers)
{
	const struct pool_spec *spec = pool->spec;
	uint64_t n = 0;
	/* A Cluster's watch has one for each node, and most shards have up to two replicas. */
	if (pool->slots)
		n = (uint64_t)spec->server_count * 3 +
		    (uint64_t)(pool->dest_count - spec->server_count) * spec->server_connections *
			workers;
	for (uint32_t i = 0; pool->has_replicas && i < spec->server_count; i++) {
		const struct server_spec *s = &spec->servers[i];
		n +=
		    server_instance_count(s) + spec->sentinels.count + workers; /* and the bypass */
		if (pool->reads_replicas)
			n += (uint64_t)s->replicas.count * spec->server_connections * workers;
	}
	return n;
}

/* Descriptors that clients must leave: one for each connection to a server, and those of the
 * process itself: loops, listeners, control socket, statistics, log, files being saved. */
static uint32_t proxy_own_fds(const struct proxy *p)
{
	enum { OWN = 32, PER_WORKER = 4 };
	uint64_t n = OWN + p->listeners.count + PER_WORKER * (uint64_t)p->worker_count;
	for (uint32_t i = 0; i < p->snapshot->topology->pool_count; i++) {
		const struct pool_spec *pool = &p->snapshot->topology->pools[i];
		n += (uint64_t)pool->server_count * pool->server_connections * p->worker_count;
		n += proxy_copy_fds(p->snapshot->pools[i], p->worker_count);
	}
	for (uint32_t i = 0; i < p->listeners.count; i++)
		if (p->listeners.specs[i] && p->listeners.specs[i]->sentinel)
			n += sentinel_spec_address_count(p->listeners.specs[i]->sentinel);
	return n < UINT32_MAX ? (uint32_t)n : UINT32_MAX;
}

/* Give each worker its share of `server_connections`: rounded down, but at least one. */
static void divide_connections(struct topology *t, uint32_t workers)
{
	for (uint32_t i = 0; i < t->pool_count; i++) {
		struct pool_spec *pool = &t->pools[i];
		const uint32_t share = pool->server_connections / workers;
		if (pool->server_connections == 1 || workers == 1) continue;
		pool_spec_unshare(pool);
		pool->server_connections = share > 0 ? share : 1;
		if (pool->transition)
			pool->transition->next->server_connections = pool->server_connections;
	}
}

/* The check of the file does not see the racks that an agent or a Cluster names. */
static void warn_of_rack(const struct snapshot *s, const struct snapshot *before)
{
	const char *twin = typos_find_rack(s->topology, s->limits.rack);
	if (twin && !(before && typos_find_rack(before->topology, before->limits.rack)))
		log_warn(
		    "the proxy's rack '%s' and the servers' rack '%s' differ only in case: they "
		    "are two racks",
		    s->limits.rack, twin);
}

/* A gutter would hide the writes that a replica misses. The coordinator does not know the routes of
 * this proxy's own file, and applies no spec while keys move. */
static void bypass_default_gutters(struct topology *t, json_t *routes)
{
	json_t *uses = NULL;
	for (struct pool_spec *p = t->pools; p < t->pools + t->pool_count; p++) {
		if (!p->has_default_gutter || json_object_size(routes) == 0) continue;
		if (uses == NULL) uses = routes_find_uses(routes);
		if (!(routes_uses_of(uses, p->name) & POOL_BELOW_REPLICATION)) continue;
		pool_spec_unshare(p);
		p->gutter_ms = 0;
		if (p->transition != NULL) p->transition->next->gutter_ms = 0;
	}
	json_decref(uses);
}

enum err proxy_publish(struct proxy *p, struct err_at *where_out)
{
	struct topology *t = topology_share(p->topology);
	ejections_mark(&p->ejections, t);
	clusters_mark(p->clusters, t);
	bypass_default_gutters(t, t->routes);
	bypass_default_gutters(t, p->config->topology->routes);
	if (p->config->dialect.divides_connections) divide_connections(t, p->worker_count);
	/* Nodes of a dyn_o_mite.yml that start together would wait for each other's labels. */
	const bool awaits_agent = p->config->proxy.control && !p->config->dynomite;
	struct snapshot_input in = { .before = p->snapshot,
				     .stats = p->stats,
				     .identities = p->identities,
				     .pending_deletes = p->notes,
				     .proxy = &p->config->proxy,
				     .dialect = p->config->dialect,
				     .listeners = p->listeners.specs,
				     .listener_count = p->listeners.count,
				     .checks_labels = p->pushed || awaits_agent,
				     .asks_first = !p->confirmed && !p->process.ready,
				     .labels = &p->labels,
				     .label_changes = p->label_changes,
				     .routes = p->config->topology->routes,
				     .about = options_mcrouter_about(p->options, p->config),
				     .stale = p->stale,
				     .caches_wait = p->caches_wait_until_us != 0,
				     .labelled = &p->labelled,
				     .is_unconfirmed = !p->confirmed,
				     .searches = p->searches,
				     .clusters = p->clusters,
				     .resolve = proxy_resolve,
				     .has_moved = proxy_has_moved,
				     .ctx = p };
	struct snapshot *s;
	enum err e = snapshot_build(t, &in, &s, where_out);
	json_decref(in.about);
	if (e != ERR_NONE) return e;
	s->life.on_unused = proxy_on_snapshot_unused;
	s->life.ctx = p;
	__atomic_store_n(&p->shared.snapshots.newest, s->serial, __ATOMIC_SEQ_CST);
	if (++p->snapshots_alive == 1) proxy_note_drained(p);
	for (uint32_t i = 0; i < p->worker_count; i++) {
		snapshot_ref(s);
		mailbox_post(&p->workers[i]->mail,
			     &(struct mail){ .kind = WORKER_SNAPSHOT, .p = s });
	}
	warn_of_rack(s, p->snapshot);
	if (p->snapshot) snapshot_unref(p->snapshot);
	p->snapshot = s;
	for (uint32_t i = 0; i < s->topology->pool_count; i++)
		s->pools[i]->stats->local_cache_limit_bytes =
		    s->pools[i]->spec->local_cache.memory_bytes;
	p->undrained = p->snapshots_alive > 1 && !MUTATED(NODRAIN);
	p->process.topology_version = p->topology->version;
	replica_report_to_stats(p, s->serial);
	cluster_status_to_stats(p);
	listeners_reserve(&p->listeners, proxy_own_fds(p));
	listeners_check_pools(&p->listeners);
	return ERR_NONE;
}

bool proxy_is_fenced(const struct proxy *p)
{
	if (!p->snapshot || p->snapshot->fenced) return p->snapshot != NULL;
	uint64_t fenced = 0;
	for (uint32_t w = 0; w < p->worker_count; w++)
		fenced += metric_get(&p->workers[w]->core.servers.fenced);
	for (uint32_t i = 0; fenced > 0 && i < p->snapshot->pool_count; i++) {
		const struct server_pool *pool = p->snapshot->pools[i];
		for (uint32_t k = 0; pool->checks_labels && k < pool->spec->server_count; k++)
			if (stats_server_sum(pool->servers[k].stats, SERVER_fenced_workers) > 0)
				return true;
	}
	return false;
}

void proxy_publish_or_log(struct proxy *p)
{
	struct err_at at = { 0 };
	if (proxy_publish(p, &at) != ERR_NONE)
		log_error("the topology stays as it was: %s: %s", at.where, at.why);
}

enum err proxy_apply(struct proxy *p, struct topology *t, struct err_at *where_out)
{
	struct topology *old = p->topology;
	if (topology_read_passwords(t, old, where_out) != ERR_NONE) {
		topology_free(&t);
		return ERR_INVALID;
	}
	p->topology = t;
	addresses_want(p->addresses, t, old);
	searches_want(p->searches, t, old);
	clusters_want(p->clusters, t);
	enum err e = proxy_publish(p, where_out);
	if (e != ERR_NONE) {
		p->topology = old;
		addresses_want(p->addresses, old, t);
		searches_want(p->searches, old, NULL);
		searches_prune(p->searches);
		clusters_want(p->clusters, old);
		topology_free(&t);
		return e;
	}
	searches_prune(p->searches);
	topology_free(&old);
	return ERR_NONE;
}

enum err proxy_confirm(struct proxy *p, struct err_at *where_out)
{
	bool first = !p->confirmed;
	p->confirmed = true;
	/* The file that we started from may have been the older one, or damaged since. */
	if (p->pushed && first) proxy_save(p);
	else proxy_touch_saved(p);
	const bool was_stale = p->stale;
	const uint64_t wait_until_us = p->caches_wait_until_us;
	stop_mark_clear(p);
	if (!was_stale && !wait_until_us && !p->snapshot->needs_labels) return ERR_NONE;
	p->caches_wait_until_us = 0;
	p->stale = false;
	enum err e = proxy_publish(p, where_out);
	if (e != ERR_NONE) {
		p->stale = was_stale;
		p->caches_wait_until_us = wait_until_us;
		return e;
	}
	log_notice("topology %llu is confirmed, and now in use",
		   (unsigned long long)p->topology->version);
	return ERR_NONE;
}

void proxy_on_snapshot_dead(struct proxy *p, struct snapshot *s)
{
	enum { TRIM_AFTER_US = 5000000 }; /* workers have freed their spare buffers by then */
	snapshot_free(s);
	p->trim_us = clock_now_us() + TRIM_AFTER_US;
	addresses_prune(p->addresses);
	if (--p->snapshots_alive == 1) proxy_note_drained(p);
	if (p->snapshots_alive > 1 || !p->undrained) return;
	p->undrained = false;
	proxy_lease_begin(p);
	if (p->control) p->hooks->drained(p);
}

bool proxy_all_adopted(const struct proxy *p)
{
	for (uint32_t i = 0; i < p->worker_count; i++)
		if (__atomic_load_n(&p->workers[i]->adopted_serial, __ATOMIC_ACQUIRE) <
		    p->snapshot->serial)
			return false;
	return true;
}
