/* client_mcrouter.c - `stats` with the names that mcrouter has, for its exporters. What has no
 * counter here is left out: a 0 would be taken for the truth. */
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/daemon.h"
#include "common/model/pool_text.h"
#include "common/proto/codec_mc.h"
#include "proxy/client.h"

static void stat_u64(struct scratch *out, const char *name, uint64_t v)
{
	scratch_printf(out, "STAT %s %llu\r\n", name, (unsigned long long)v);
}

static void stat_text(struct scratch *out, const json_t *about, const char *name, const char *key)
{
	const char *text = json_string_value(json_object_get(about, key));
	scratch_printf(out, "STAT %s %s\r\n", name, text ? text : "");
}

/* --- sums ---------------------------------------------------------------------------------- */

enum shown_state { STATE_NEW, STATE_UP, STATE_CLOSED, STATE_DOWN };
static const char *const states[] = { "new", "up", "closed", "down" };

/* One address, which several pools may have. */
struct box {
	const struct snapshot *s;
	const struct pool_spec *pool; /* the first that has it */
	const struct server_spec *spec;
};

static bool is_same_box(const struct server_spec *a, const struct server_spec *b)
{
	return a->port == b->port && strcmp(a->host, b->host) == 0;
}

/* Call `fn` for each box, once. */
static void each_box(const struct snapshot *s, void (*fn)(const struct box *box, void *ctx),
		     void *ctx)
{
	for (uint32_t i = 0; i < s->topology->pool_count; i++) {
		const struct pool_spec *pool = s->pools[i].spec;
		for (uint32_t k = 0; k < pool->server_count; k++) {
			const struct box box = { s, pool, &pool->servers[k] };
			bool told = false;
			for (uint32_t j = 0; j < i && !told; j++)
				for (uint32_t m = 0; m < s->pools[j].spec->server_count; m++)
					told |=
					    is_same_box(&s->pools[j].spec->servers[m], box.spec);
			if (!told) fn(&box, ctx);
		}
	}
}

/* Of all pools that have it. SERVER_METRIC_MAX: the time of all answers together. */
static uint64_t box_sum(const struct box *box, enum server_metric m)
{
	uint64_t sum = 0;
	for (uint32_t i = 0; i < box->s->topology->pool_count; i++) {
		const struct server_pool *pool = &box->s->pools[i];
		for (uint32_t k = 0; k < pool->spec->server_count; k++) {
			if (!is_same_box(&pool->spec->servers[k], box->spec)) continue;
			const struct stats_server *stats = pool->servers[k].stats;
			sum += m == SERVER_METRIC_MAX ? stats_server_latency_us(stats)
						      : stats_server_sum(stats, m);
		}
	}
	return sum;
}

static enum shown_state state_of(const struct box *box)
{
	if (box_sum(box, SERVER_tko_workers) > 0) return STATE_DOWN;
	if (box_sum(box, SERVER_server_connections) > 0) return STATE_UP;
	return box_sum(box, SERVER_connects) > 0 ? STATE_CLOSED : STATE_NEW;
}

static uint64_t sum_servers(const struct snapshot *s, enum server_metric m)
{
	uint64_t sum = 0;
	for (uint32_t i = 0; i < s->topology->pool_count; i++)
		for (uint32_t k = 0; k < s->pools[i].spec->server_count; k++)
			sum += stats_server_sum(s->pools[i].servers[k].stats, m);
	return sum;
}

static uint64_t sum_pools(const struct snapshot *s, enum pool_metric m)
{
	uint64_t sum = 0;
	for (uint32_t i = 0; i < s->topology->pool_count; i++)
		sum += stats_pool_sum(s->pools[i].stats, m);
	return sum;
}

static uint64_t sum_commands(const struct snapshot *s, uint32_t op)
{
	uint64_t sum = 0;
	for (uint32_t i = 0; i < s->topology->pool_count; i++)
		sum += stats_pool_commands(s->pools[i].stats, op);
	return sum;
}

/* --- groups -------------------------------------------------------------------------------- */

static void count_state(const struct box *box, void *ctx)
{
	uint32_t *count = ctx;
	count[state_of(box)]++;
}

static void put_states(const struct snapshot *s, struct scratch *out)
{
	uint32_t count[4] = { 0 };
	char name[32];
	each_box(s, count_state, count);
	stat_u64(out, "num_servers", count[0] + count[1] + count[2] + count[3]);
	for (unsigned i = 0; i < 4; i++) {
		snprintf(name, sizeof(name), "num_servers_%s", states[i]);
		stat_u64(out, name, count[i]);
	}
	stat_u64(out, "num_suspect_servers", count[STATE_DOWN]);
}

static void put_commands(const struct snapshot *s, struct scratch *out)
{
	char name[64];
	for (uint32_t op = MC_GET; op <= MC_DECR; op++) {
		snprintf(name, sizeof(name), "cmd_%s_count", mc_ops[op].name);
		stat_u64(out, name, sum_commands(s, op));
	}
}

static void put_requests(const struct snapshot *s, struct scratch *out)
{
	const uint64_t failed = sum_pools(s, POOL_forward_error);
	const uint64_t all = sum_pools(s, POOL_client_requests) - sum_pools(s, POOL_local_requests);
	stat_u64(out, "request_sent_count", sum_servers(s, SERVER_requests));
	stat_u64(out, "request_replied_count", sum_servers(s, SERVER_responses));
	stat_u64(out, "request_error_count", failed);
	stat_u64(out, "request_success_count", all > failed ? all - failed : 0);
	stat_u64(out, "result_error_count", failed + sum_servers(s, SERVER_error_replies));
	stat_u64(out, "result_connect_error_count", sum_servers(s, SERVER_connect_err));
	stat_u64(out, "result_data_timeout_count", sum_servers(s, SERVER_server_timedout));
	stat_u64(out, "result_tko_count", sum_servers(s, SERVER_fast_fails));
	stat_u64(out, "proxy_reqs_processing", sum_servers(s, SERVER_out_queue));
	stat_u64(out, "proxy_reqs_waiting", sum_servers(s, SERVER_in_queue));
}

static void put_process(const struct client_conn *c, const struct snapshot *s, struct scratch *out)
{
	const struct worker_shared *shared = c->worker->shared;
	const uint64_t loaded =
	    (uint64_t)json_integer_value(json_object_get(s->about, "config_last_success"));
	const uint64_t tried = metric_get(&shared->config_tried_s), now = clock_wall_us();
	struct usage usage;
	usage_read(&usage);
	stat_text(out, s->about, "version", "version");
	stat_text(out, s->about, "commandargs", "commandargs");
	stat_u64(out, "pid", (uint64_t)getpid());
	stat_u64(out, "time", now / 1000000);
	stat_u64(out, "start_time", shared->started_us / 1000000);
	stat_u64(out, "uptime", (now - shared->started_us) / 1000000);
	stat_u64(out, "config_age", now / 1000000 - loaded);
	stat_u64(out, "config_last_success", loaded);
	stat_u64(out, "config_last_attempt", tried > loaded ? tried : loaded);
	stat_u64(out, "config_failures", metric_get(&shared->config_failures));
	stat_u64(out, "configs_from_disk",
		 (uint64_t)json_integer_value(json_object_get(s->about, "configs_from_disk")));
	stat_u64(out, "ps_rss", usage.resident_bytes);
	stat_u64(out, "ps_vsize", usage.virtual_bytes);
	scratch_printf(out, "STAT ps_user_time_sec %.3f\r\nSTAT ps_system_time_sec %.3f\r\n",
		       (double)usage.user_us / 1e6, (double)usage.system_us / 1e6);
}

static void put_all(struct client_conn *c, const struct snapshot *s, struct scratch *out)
{
	put_process(c, s, out);
	stat_u64(out, "num_clients", sum_pools(s, POOL_client_connections));
	stat_u64(out, "num_client_connections", sum_pools(s, POOL_client_connections));
	put_states(s, out);
	put_commands(s, out);
	put_requests(s, out);
}

/* mcrouter's name of a server: "10.0.0.1:11211:ascii:plain:notcompressed-1000". */
static void put_name(const struct box *box, struct scratch *out)
{
	const bool has_tls = box->pool->tls.ca || box->pool->tls.insecure;
	scratch_puts(out, SLICE("STAT "));
	pool_text_address(box->spec, out);
	scratch_printf(out, ":ascii:%s:notcompressed-%u", has_tls ? "ssl" : "plain",
		       box->pool->timeout_ms);
}

static void put_server(const struct box *box, void *ctx)
{
	static const struct {
		const char *name;
		enum server_metric metric;
	} results[] = { { "timeout", SERVER_server_timedout },
			{ "connect_error", SERVER_connect_err },
			{ "remote_error", SERVER_error_replies },
			{ "tko", SERVER_fast_fails } };
	struct scratch *out = ctx;
	const uint64_t answers = box_sum(box, SERVER_responses);
	put_name(box, out);
	scratch_printf(out, " avg_latency_us:%.3f pending_reqs:%llu inflight_reqs:%llu ",
		       answers ? (double)box_sum(box, SERVER_METRIC_MAX) / (double)answers : 0,
		       (unsigned long long)box_sum(box, SERVER_in_queue),
		       (unsigned long long)box_sum(box, SERVER_out_queue));
	if (state_of(box) == STATE_DOWN) scratch_puts(out, SLICE("hard_tko; "));
	scratch_printf(out, "%s:1;", states[state_of(box)]);
	for (size_t i = 0; i < sizeof(results) / sizeof(results[0]); i++) {
		const uint64_t n = box_sum(box, results[i].metric);
		if (n > 0) scratch_printf(out, " %s:%llu", results[i].name, (unsigned long long)n);
	}
	scratch_puts(out, SLICE("\r\n"));
}

static void put_suspect(const struct box *box, void *ctx)
{
	struct scratch *out = ctx;
	if (state_of(box) != STATE_DOWN) return;
	put_name(box, out);
	scratch_printf(out, " status:tko num_failures:%llu\r\n",
		       (unsigned long long)box_sum(box, SERVER_tko));
}

void client_put_mcrouter_stats(void *ctx, struct slice group, struct scratch *out)
{
	struct client_conn *c = ctx;
	const struct snapshot *s = worker_entry(c->worker, c->listener)->pool->snapshot;
	if (group.n == 0 || slice_eq(group, SLICE("all")) || slice_eq(group, SLICE("detailed")))
		put_all(c, s, out);
	else if (slice_eq(group, SLICE("servers"))) each_box(s, put_server, out);
	else if (slice_eq(group, SLICE("suspect_servers"))) each_box(s, put_suspect, out);
	else {
		scratch_puts(out, SLICE("CLIENT_ERROR bad stats command\r\n"));
		return;
	}
	scratch_puts(out, SLICE("END\r\n"));
}
