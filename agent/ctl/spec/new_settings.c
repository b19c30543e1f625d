#include "agent/ctl/spec/new_settings.h"

#include <stdlib.h>

#include "agent/server/redis_settings.h"
#include "agent/server/size_settings.h"
#include "agent/view/out.h"
#include "agent/view/redis_query.h"
#include "common/base/memory.h"
#include "common/model/pool/replication.h"

enum { CHECKS_MAX = 200, ANSWER_MAX = 65536 };

static bool has_address(const struct pool_spec *pool, const struct endpoint *address)
{
	for (uint32_t i = 0; i < pool->server_count; i++) {
		for (uint32_t k = 0; k < server_instance_count(&pool->servers[i]); k++) {
			const struct replica_spec instance =
			    server_instance_at(&pool->servers[i], k);
			if (endpoint_equal(&instance.endpoint, address)) return true;
		}
	}
	return false;
}

/* One address of the pool, before or after the change. */
struct compared {
	const struct server_spec *server;
	struct endpoint endpoint;
	json_t *settings; /* NULL: not known */
	bool is_cluster_node;
	struct round_call call;
};

/* Append to `all` those addresses of `server` that the pool `from` does not have. Returns the new
 * length of `all`. */
static uint32_t add_new(const struct pool_spec *from, const struct server_spec *server,
			struct compared *all, uint32_t count)
{
	for (uint32_t k = 0; k < server_instance_count(server) && count < CHECKS_MAX; k++) {
		const struct replica_spec instance = server_instance_at(server, k);
		if (!has_address(from, &instance.endpoint))
			all[count++] =
			    (struct compared){ .server = server, .endpoint = instance.endpoint };
	}
	return count;
}

/* --- asking the servers ----------------------------------------------------------------------- */

static void ask_redis(const struct pool_spec *pool, struct compared *all, uint32_t count)
{
	struct redis_query *queries = xcalloc(count, sizeof(*queries));
	for (uint32_t i = 0; i < count; i++)
		queries[i] = (struct redis_query){ .server = all[i].server,
						   .endpoint = all[i].endpoint,
						   .reads_settings = true };
	redis_query_all(pool, queries, count);
	for (uint32_t i = 0; i < count; i++) {
		all[i].settings = json_incref(queries[i].settings);
		all[i].is_cluster_node =
		    queries[i].info != NULL && strstr(queries[i].info, "cluster_enabled:1") != NULL;
		redis_query_fini(&queries[i]);
	}
	free(queries);
}

static void on_memcached_line(void *ctx, const struct server_answer *a)
{
	struct compared *one = ctx;
	one->call.is_over = !a->more;
	if (a->why == NULL) size_settings_read_line(one->settings, a->bytes);
}

static void on_memcached_up(void *ctx)
{
	struct compared *one = ctx;
	server_conn_ask(one->call.conn, SERVER_LINES, SLICE("stats settings\r\n"),
			on_memcached_line, one);
}

static void ask_memcached(const struct pool_spec *pool, struct compared *all, uint32_t count)
{
	struct server_round *round = server_round_new();
	for (struct compared *one = all; one < all + count; one++) {
		const struct server_peer peer = { .endpoint = one->endpoint,
						  .protocol = PROTOCOL_MEMCACHED,
						  .login = server_login_of(pool, one->server),
						  .timeout_ms = REDIS_QUERY_MS,
						  .answer_max = ANSWER_MAX };
		one->settings = json_object();
		server_round_add(round, &one->call, &peer, on_memcached_up, one);
	}
	server_round_wait(round, REDIS_QUERY_MS);
	server_round_free(&round);
}

/* --- warnings --------------------------------------------------------------------------------- */

static void warn(const struct compared *one, struct slice text)
{
	out_note("warning: %s (%s, port %u) %.*s", one->server->ring_name, one->endpoint.host,
		 one->endpoint.port, (int)text.n, text.p);
}

static void warn_of_redis(const struct compared *one, const struct compared *old,
			  uint32_t old_count)
{
	struct scratch text = { 0 };
	json_t *names = json_object();
	for (uint32_t i = 0; i < old_count; i++)
		redis_settings_compare(one->settings, old[i].settings, names);
	scratch_puts(&text, SLICE("has other settings than the pool's servers: "));
	redis_settings_put_names(names, &text);
	if (json_object_size(names) > 0) warn(one, scratch_slice(&text));
	if (one->is_cluster_node)
		warn(one, SLICE("is a node of a Redis Cluster: give the Cluster a pool with "
				"`distribution: redis_cluster`"));
	json_decref(names);
	scratch_fini(&text);
}

static void warn_of_sizes(const struct spec *spec, const struct compared *one,
			  const struct compared *old, uint32_t old_count)
{
	struct scratch text = { 0 };
	json_t *worse = json_object();
	for (uint32_t i = 0; i < old_count; i++)
		size_settings_compare(one->settings, old[i].settings, worse);
	size_settings_put_worse(worse, &text);
	/* In a storage pool, the coordinator moves no keys to a new primary whose size limits are
	 * worse than the pool's. If the server has replicas, we do not know which of its addresses
	 * is the primary, so the warning leaves this rule out. */
	if (spec->mode == MODE_STORAGE && !spec->moving.accept_worse &&
	    server_instance_count(one->server) == 1)
		scratch_puts(&text, SLICE(". No key moves there before that is fixed, or "
					  "moving.accept_worse is set"));
	if (json_object_size(worse) > 0) warn(one, scratch_slice(&text));
	json_decref(worse);
	scratch_fini(&text);
}

void new_settings_warn(const struct pool_spec *from, const struct spec *wanted)
{
	const struct pool_spec *to = wanted->pool;
	if (from == NULL || from->protocol != to->protocol) return;
	if (pool_is_cluster(from) || pool_is_cluster(to)) return;
	const bool is_redis = to->protocol == PROTOCOL_REDIS;
	struct compared *all = xcalloc(CHECKS_MAX, sizeof(*all));
	uint32_t old_count = 0;
	for (; old_count < from->server_count && old_count < REDIS_SETTINGS_SAMPLES; old_count++) {
		const struct server_spec *server = &from->servers[old_count];
		all[old_count] =
		    (struct compared){ .server = server, .endpoint = server->endpoint };
	}
	uint32_t count = old_count;
	for (uint32_t i = 0; i < to->server_count; i++)
		count = add_new(from, &to->servers[i], all, count);
	if (count > old_count) (is_redis ? ask_redis : ask_memcached)(to, all, count);
	for (uint32_t i = old_count; i < count; i++) {
		if (is_redis) warn_of_redis(&all[i], all, old_count);
		warn_of_sizes(wanted, &all[i], all, old_count);
	}
	for (uint32_t i = 0; i < count; i++) json_decref(all[i].settings);
	free(all);
}
