#include "proxy/session/local.h"

#include "common/base/daemon.h"
#include "proxy/session/client_state.h"
#include "proxy/session/worker_state.h"
#include "proxy/stats/since_reset.h"

static void client_figures(void *ctx, struct local_figures *out)
{
	struct client_conn *c = ctx;
	struct worker *w = c->worker;
	const struct route *entry = worker_entry(w, c->listener);
	const struct server_pool *pool = entry->pool;
	const struct stats_pool *s = pool->stats;
	*out = (struct local_figures){
		.time_s = clock_wall_us() / 1000000,
		.uptime_s = (clock_wall_us() - w->shared->started_us) / 1000000,
		.clients = stats_pool_sum(s, POOL_client_connections),
		.blocked_clients = stats_pool_sum(s, POOL_blocked_clients),
		.tracking_clients = stats_pool_sum(s, POOL_tracking_clients),
		.clients_total = since_reset_sum(s, POOL_client_accepted),
		.requests = since_reset_sum(s, POOL_client_requests),
		.writes = stats_pool_sum(s, POOL_writes),
		.hits = since_reset_sum(s, POOL_hits),
		.misses = since_reset_sum(s, POOL_misses) + since_reset_sum(s, POOL_batch_misses),
		.client_bytes_in = since_reset_sum(s, POOL_client_request_bytes),
		.client_bytes_out = since_reset_sum(s, POOL_client_response_bytes),
		.threads = w->shared->threads,
		.server_count = pool->spec->server_count,
	};
	out->reads = out->hits + out->misses; /* keys, as memcached counts them */
	struct usage usage;
	usage_read(&usage);
	out->rusage_user_us = usage.user_us;
	out->rusage_system_us = usage.system_us;
	out->rss_bytes = usage.resident_bytes;
	for (uint32_t i = 0; i < pool->spec->server_count; i++) {
		const struct stats_server *server = pool->servers[i].stats;
		out->server_connections += stats_server_sum(server, SERVER_server_connections);
		if (stats_server_sum(server, SERVER_tko_workers) > 0) out->servers_down++;
	}
}

const char *client_no_pool(const struct client_conn *c)
{
	const struct snapshot *s = c->worker->core.view->snapshot;
	const char *why = c->listener < s->entry_count ? s->no_pool[c->listener] : NULL;
	return why ? why : err_text(ERR_NO_POOL);
}

uint64_t client_long_id(const struct client_conn *c)
{
	return (uint64_t)c->id << CLIENT_ID_WORKER_BITS | c->worker->core.index;
}

struct local_env client_env(struct client_conn *c, const struct route *entry)
{
	struct local_env env = { .session = &c->session,
				 .tracking = c->tracking,
				 .pool = entry->pool->spec,
				 .home = client_home(c, entry)->pool->spec,
				 .limits = &entry->pool->limits,
				 .notable = entry->pool->stats->notable,
				 .stats = entry->pool->stats,
				 .redis_version = __atomic_load_n(
				     &entry->pool->stats->redis_version, __ATOMIC_RELAXED),
				 .client_id = client_long_id(c),
				 .now_us = clock_wall_us(),
				 .connected_s = client_now_s(c) - c->since_s,
				 .idle_s = client_now_s(c) - c->active_s,
				 .waits = c->waiter != NULL,
				 .master_port = worker_role(c->worker, c->home).master_port,
				 .figures = client_figures,
				 .ctx = c };
	char name[NET_NAME_MAX];
	int fd = io_watch_fd(&c->watch);
	net_peer_name(fd, name);
	snprintf(env.peer, sizeof(env.peer), "%.63s", name);
	net_local_name(fd, name);
	snprintf(env.here, sizeof(env.here), "%.63s", name);
	env.port = net_local_port(fd);
	env.fd = fd;
	return env;
}

struct local_env client_begin_local(struct client_conn *c, const struct route *entry)
{
	scratch_clear(&c->worker->core.text);
	metric_add(&client_pool_slot(c, entry->pool)->m[POOL_local_requests], 1);
	return client_env(c, entry);
}
