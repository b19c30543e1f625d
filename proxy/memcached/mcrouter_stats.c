#include "proxy/memcached/mcrouter_stats.h"

#include <stdlib.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/daemon.h"
#include "common/model/pool/pool_text.h"

static void stat_u64(struct scratch *out, const char *name, uint64_t v)
{
	scratch_printf(out, "STAT %s %llu\r\n", name, (unsigned long long)v);
}

static void stat_text(struct scratch *out, const json_t *about, const char *name, const char *key)
{
	const char *text = json_string_value(json_object_get(about, key));
	scratch_printf(out, "STAT %s %s\r\n", name, text ? text : "");
}

/* --- servers ------------------------------------------------------------------------------- */

enum shown_state { STATE_NEW, STATE_CLOSED, STATE_UP, STATE_DOWN, STATE_MAX };
static const char *const states[STATE_MAX] = { "new", "closed", "up", "down" };

/* The sums of one address, which several pools may have. */
struct box {
	const struct pool_spec *pool; /* the first that has it */
	const struct server_spec *spec;
	uint8_t *states;	/* [worker]: enum shown_state */
	enum shown_state state; /* the highest of them        */
	uint64_t pending, in_flight, results[RESULT_MAX];
	uint64_t latency_sum, latency_count; /* of server_slot.recent_latency */
	uint32_t failures;		     /* in a row */
	enum err last_error;
};

struct boxes {
	struct box *list;
	uint32_t count, workers;
};

enum box_key { BY_ADDRESS, BY_ADDRESS_AND_TIMEOUT };

static enum shown_state state_of(const struct server_slot *slot)
{
	if (metric_get(&slot->m[SERVER_tko_workers]) > 0) return STATE_DOWN;
	if (metric_get(&slot->m[SERVER_server_connections]) > 0) return STATE_UP;
	return metric_get(&slot->m[SERVER_connects]) > 0 ? STATE_CLOSED : STATE_NEW;
}

static void box_add(struct box *box, const struct stats_server *stats, uint32_t workers)
{
	enum err last;
	const uint32_t failures = stats_server_failures(stats, &last);
	if (failures > box->failures || !box->last_error) box->last_error = last;
	box->failures += failures;
	box->pending += stats_server_sum(stats, SERVER_in_queue);
	box->in_flight += stats_server_sum(stats, SERVER_out_queue);
	for (uint32_t w = 0; w < workers; w++) {
		const struct server_slot *slot = &stats->slots[w];
		const enum shown_state state = state_of(slot);
		const uint64_t latency = metric_get(&slot->recent_latency);
		if (state > box->states[w]) box->states[w] = (uint8_t)state;
		if (state > box->state) box->state = state;
		box->latency_sum += latency;
		box->latency_count += latency > 0;
		for (uint32_t r = 0; r < RESULT_MAX; r++)
			box->results[r] += metric_get(&slot->results[r]);
	}
}

static struct box *boxes_get(struct boxes *all, enum box_key key, const struct pool_spec *pool,
			     const struct server_spec *spec)
{
	for (struct box *box = all->list; box < all->list + all->count; box++)
		if (server_spec_same_address(box->spec, spec) &&
		    (key == BY_ADDRESS || box->pool->timeout_ms == pool->timeout_ms))
			return box;
	all->list[all->count] =
	    (struct box){ .pool = pool, .spec = spec, .states = xcalloc(all->workers, 1) };
	return &all->list[all->count++];
}

static struct boxes boxes_of(const struct snapshot *s, uint32_t workers, enum box_key key)
{
	struct boxes all = { xcalloc(s->dest_count + 1, sizeof(*all.list)), 0, workers };
	for (uint32_t i = 0; i < s->topology->pool_count; i++) {
		const struct server_pool *pool = s->pools[i];
		for (uint32_t k = 0; k < pool->spec->server_count; k++)
			box_add(boxes_get(&all, key, pool->spec, pool->servers[k].spec),
				pool->servers[k].stats, workers);
	}
	return all;
}

static void boxes_fini(struct boxes *all)
{
	for (uint32_t i = 0; i < all->count; i++) free(all->list[i].states);
	free(all->list);
}

static bool box_is_suspect(const struct box *box)
{
	return box->state == STATE_DOWN || box->failures > 0;
}

/* Of a server that is marked down: it could be reached, but its answers were late or broken. */
static bool box_is_soft_tko(const struct box *box)
{
	const enum mcrouter_result last = mcrouter_result_of_error(box->last_error);
	return last == RESULT_TIMEOUT || last == RESULT_REMOTE_ERROR;
}

static void put_states(const struct snapshot *s, uint32_t workers, struct scratch *out)
{
	struct boxes all = boxes_of(s, workers, BY_ADDRESS);
	uint64_t count[STATE_MAX] = { 0 }, suspects = 0, soft = 0, pending = 0, in_flight = 0;
	for (const struct box *box = all.list; box < all.list + all.count; box++) {
		count[box->state]++;
		suspects += box_is_suspect(box);
		soft += box->state == STATE_DOWN && box_is_soft_tko(box);
		pending += box->pending;
		in_flight += box->in_flight;
	}
	stat_u64(out, "num_servers", all.count);
	for (unsigned i = 0; i < STATE_MAX; i++)
		scratch_printf(out, "STAT num_servers_%s %llu\r\n", states[i],
			       (unsigned long long)count[i]);
	stat_u64(out, "num_suspect_servers", suspects);
	stat_u64(out, "num_soft_tko_count", soft);
	stat_u64(out, "num_hard_tko_count", count[STATE_DOWN] - soft);
	stat_u64(out, "proxy_reqs_processing", in_flight);
	stat_u64(out, "proxy_reqs_waiting", pending);
	boxes_fini(&all);
}

/* "STAT 10.0.0.1:11211:ascii:plain:notcompressed-1000 avg_latency_us:... up:12; found:5 ..." */
static void put_server(const struct box *box, uint32_t workers, struct scratch *out)
{
	const bool has_tls = box->pool->tls.ca || box->pool->tls.insecure;
	const double latency_us =
	    box->latency_count ? (double)box->latency_sum / (double)box->latency_count : 0;
	uint32_t count[STATE_MAX] = { 0 };
	const char *separator = ";";
	scratch_puts(out, SLICE("STAT "));
	pool_text_address(box->spec, out);
	scratch_printf(out, ":ascii:%s:notcompressed-%u", has_tls ? "ssl" : "plain",
		       box->pool->timeout_ms);
	scratch_printf(out, " avg_latency_us:%.3f pending_reqs:%llu inflight_reqs:%llu",
		       latency_us / RECENT_REPLIES, (unsigned long long)box->pending,
		       (unsigned long long)box->in_flight);
	if (box->state == STATE_DOWN)
		scratch_printf(out, " %s_tko;", box_is_soft_tko(box) ? "soft" : "hard");
	for (uint32_t w = 0; w < workers; w++) count[box->states[w]]++;
	for (unsigned i = 0; i < STATE_MAX; i++)
		if (count[i] > 0) scratch_printf(out, " %s:%u", states[i], count[i]);
	for (enum mcrouter_result r = 0; r < RESULT_MAX; r++) {
		if (box->results[r] == 0) continue;
		scratch_printf(out, "%s %s:%llu", separator, mcrouter_result_name(r),
			       (unsigned long long)box->results[r]);
		separator = "";
	}
	scratch_puts(out, SLICE("\r\n"));
}

static void put_servers(const struct snapshot *s, uint32_t workers, struct scratch *out)
{
	struct boxes all = boxes_of(s, workers, BY_ADDRESS_AND_TIMEOUT);
	for (uint32_t i = 0; i < all.count; i++) put_server(&all.list[i], workers, out);
	boxes_fini(&all);
}

/* mcrouter says "down" of a server that has failed, but is still in use. */
static void put_suspects(const struct snapshot *s, uint32_t workers, struct scratch *out)
{
	struct boxes all = boxes_of(s, workers, BY_ADDRESS);
	for (const struct box *box = all.list; box < all.list + all.count; box++) {
		if (!box_is_suspect(box)) continue;
		scratch_puts(out, SLICE("STAT "));
		pool_text_address(box->spec, out);
		scratch_printf(out, " status:%s num_failures:%u\r\n",
			       box->state == STATE_DOWN ? "tko" : "down", box->failures);
	}
	boxes_fini(&all);
}

/* --- totals and rates ---------------------------------------------------------------------- */

static uint64_t sum_pools(const struct snapshot *s, enum pool_metric m)
{
	uint64_t sum = 0;
	for (uint32_t i = 0; i < s->topology->pool_count; i++)
		sum += stats_pool_sum(s->pools[i]->stats, m);
	return sum;
}

static struct mcrouter_counts counts_now(const struct worker_shared *shared,
					 const struct snapshot *s)
{
	struct mcrouter_counts c = { 0 };
	for (uint32_t w = 0; w < shared->threads; w++)
		for (uint32_t i = 0; i < COUNT_OF_WORKERS; i++)
			c.n[i] += metric_get(&stats_worker(shared->stats, w)->mcrouter[i]);
	c.n[COUNT_FAILOVERS] = sum_pools(s, POOL_failovers);
	c.n[COUNT_FAILOVERS_FAILED] = sum_pools(s, POOL_failovers_failed);
	c.n[COUNT_FAILOVERS_LIMITED] = sum_pools(s, POOL_failovers_limited);
	c.n[COUNT_DELETES_KEPT] = sum_pools(s, POOL_kept_deletes);
	c.n[COUNT_DELETES_LOST] = sum_pools(s, POOL_lost_deletes);
	for (uint32_t i = 0; i < s->topology->pool_count; i++) {
		for (uint32_t k = 0; k < s->pools[i]->spec->server_count; k++) {
			const struct stats_server *server = s->pools[i]->servers[k].stats;
			c.n[COUNT_SERVER_US] += stats_server_latency_us(server);
			c.n[COUNT_SERVER_REPLIES] += stats_server_replies_in_time(server);
		}
	}
	return c;
}

void client_sample_mcrouter_stats(const struct worker_shared *shared, const struct snapshot *s)
{
	const struct mcrouter_counts counts = counts_now(shared, s);
	mcrouter_history_add(shared->history, clock_now_us(), &counts);
}

struct figures {
	struct mcrouter_counts total, growth;
	double seconds; /* of the growth */
	struct scratch *out;
};

/* Sums of some counters. */
struct figure {
	uint64_t total, growth;
};

static struct figure figure_of(const struct figures *f, uint32_t first, uint32_t count)
{
	struct figure sum = { 0 };
	for (uint32_t i = first; i < first + count; i++) {
		sum.total += f->total.n[i];
		sum.growth += f->growth.n[i];
	}
	return sum;
}

static struct figure figure_plus(struct figure a, struct figure b)
{
	return (struct figure){ a.total + b.total, a.growth + b.growth };
}

/* Two lines: the rate and the total. The name has three parts. */
static void put_figure(const struct figures *f, const char *a, const char *b, const char *c,
		       struct figure figure)
{
	scratch_printf(f->out, "STAT %s%s%s %g\r\nSTAT %s%s%s_count %llu\r\n", a, b, c,
		       (double)figure.growth / f->seconds, a, b, c,
		       (unsigned long long)figure.total);
}

/* `ops`: 1, or 0 for a command that the proxy never passes on. */
static void put_command(const struct figures *f, const char *name, uint32_t op, uint32_t ops)
{
	const struct figure out = figure_of(f, COUNT_OUT + op, ops);
	put_figure(f, "cmd_", name, "", figure_of(f, COUNT_IN + op, ops));
	put_figure(f, "cmd_", name, "_out", out);
	put_figure(f, "cmd_", name, "_out_all",
		   figure_plus(out, figure_of(f, COUNT_OUT_EXTRA + op, ops)));
}

static void put_commands(const struct figures *f)
{
	static const char *const refused[] = { "flushre", "metaget", "lease_get", "lease_set" };
	for (uint32_t op = MC_GET; op <= MC_ME; op++) put_command(f, mc_ops[op].name, op, 1);
	put_command(f, "flushall", MC_FLUSH_ALL, 1);
	for (size_t i = 0; i < sizeof(refused) / sizeof(refused[0]); i++)
		put_command(f, refused[i], 0, 0);
}

static void put_result(const struct figures *f, const char *name, uint32_t first, uint32_t count)
{
	const struct figure normal = figure_of(f, COUNT_ERROR + first, count);
	put_figure(f, "result_", name, "", normal);
	put_figure(f, "result_", name, "_all",
		   figure_plus(normal, figure_of(f, COUNT_ERROR_EXTRA + first, count)));
}

static void put_results(const struct figures *f)
{
	put_result(f, "error", RESULT_CLIENT_ERROR, RESULT_MAX - RESULT_CLIENT_ERROR);
	for (enum mcrouter_result r = RESULT_CLIENT_ERROR; r < RESULT_MAX; r++)
		put_result(f, r == RESULT_TIMEOUT ? "data_timeout" : mcrouter_result_name(r), r, 1);
}

static void put_requests(const struct figures *f)
{
	const struct figure replied = figure_of(f, COUNT_REPLIED, 1),
			    failed = figure_of(f, COUNT_FAILED, 1);
	/* Workers go on counting while the sums are made. */
	const struct figure good = {
		replied.total > failed.total ? replied.total - failed.total : 0,
		replied.growth > failed.growth ? replied.growth - failed.growth : 0
	};
	const struct figure spooled =
	    figure_plus(figure_of(f, COUNT_DELETES_KEPT, 1), figure_of(f, COUNT_DELETES_LOST, 1));
	const uint64_t *growth = f->growth.n, replies = growth[COUNT_SERVER_REPLIES];
	put_figure(f, "request_sent", "", "", figure_of(f, COUNT_IN, MC_OP_COUNT));
	put_figure(f, "request_replied", "", "", replied);
	put_figure(f, "request_error", "", "", failed);
	put_figure(f, "request_success", "", "", good);
	put_figure(f, "failover_all", "", "", figure_of(f, COUNT_FAILOVERS, 1));
	put_figure(f, "failover_all_failed", "", "", figure_of(f, COUNT_FAILOVERS_FAILED, 1));
	put_figure(f, "failover_rate_limited", "", "", figure_of(f, COUNT_FAILOVERS_LIMITED, 1));
	stat_u64(f->out, "dev_null_requests", f->total.n[COUNT_DEV_NULL]);
	stat_u64(f->out, "asynclog_requests", spooled.total);
	scratch_printf(f->out,
		       "STAT asynclog_requests_rate %g\r\nSTAT asynclog_spool_success_rate %g\r\n"
		       "STAT duration_us %g\r\n",
		       (double)spooled.growth / f->seconds,
		       (double)growth[COUNT_DELETES_KEPT] / f->seconds,
		       replies ? (double)growth[COUNT_SERVER_US] / (double)replies : 0);
}

/* --- the process --------------------------------------------------------------------------- */

static void put_process(const struct worker_shared *shared, const struct snapshot *s,
			struct scratch *out)
{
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
	stat_u64(out, "num_clients", sum_pools(s, POOL_client_connections));
	stat_u64(out, "num_client_connections", sum_pools(s, POOL_client_connections));
	/* This program has no fibers. */
	stat_u64(out, "fibers_allocated", 0);
	stat_u64(out, "fibers_pool_size", 0);
}

enum part { PROCESS = 1, REQUESTS = 2, RESULTS = 4, SERVERS = 8, SUSPECTS = 16, VERSION = 32 };

static const struct group {
	const char *name;
	unsigned parts; /* enum part */
} groups[] = {
	{ "", PROCESS | REQUESTS | RESULTS },
	{ "all", PROCESS | REQUESTS | RESULTS },
	{ "detailed", PROCESS | REQUESTS | RESULTS },
	{ "ods", PROCESS | REQUESTS | RESULTS },
	{ "count", REQUESTS | RESULTS },
	{ "cmd-error", RESULTS },
	{ "servers", SERVERS },
	{ "suspect_servers", SUSPECTS },
	{ "version", VERSION },
	{ "external", 0 },
};

static void put_parts(const struct worker_shared *shared, const struct snapshot *s, unsigned parts,
		      struct scratch *out)
{
	struct figures f = { .total = counts_now(shared, s), .out = out };
	f.seconds = mcrouter_history_growth(shared->history, clock_now_us(), &f.total, &f.growth);
	if (parts & PROCESS) put_process(shared, s, out);
	if (parts & PROCESS) put_states(s, shared->threads, out);
	if (parts & REQUESTS) put_commands(&f);
	if (parts & REQUESTS) put_requests(&f);
	if (parts & RESULTS) put_results(&f);
	if (parts & SERVERS) put_servers(s, shared->threads, out);
	if (parts & SUSPECTS) put_suspects(s, shared->threads, out);
	if (parts & VERSION) stat_text(out, s->about, "mcrouter-version", "version");
	scratch_puts(out, SLICE("END\r\n"));
}

void mcrouter_stats_put_all(const struct worker_shared *shared, const struct snapshot *s,
			    struct scratch *out)
{
	put_parts(shared, s, PROCESS | REQUESTS | RESULTS, out);
}

void client_put_mcrouter_stats(void *ctx, struct slice group, struct scratch *out)
{
	const struct client_conn *c = ctx;
	const struct snapshot *s = c->worker->core.view->snapshot;
	for (size_t i = 0; i < sizeof(groups) / sizeof(groups[0]); i++) {
		if (!slice_eq(group, slice_of(groups[i].name))) continue;
		put_parts(c->worker->shared, s, groups[i].parts, out);
		return;
	}
	scratch_puts(out, SLICE("CLIENT_ERROR bad stats command\r\n"));
}
