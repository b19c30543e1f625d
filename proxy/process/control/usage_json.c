#include "proxy/process/control/usage_json.h"

#include <stdlib.h>

#include "common/base/clock.h"
#include "common/model/usage/usage.h"
#include "proxy/process/control/notable_json.h"
#include "proxy/stats/command_times.h"
#include "proxy/stats/recent.h"
#include "proxy/stats/slowness.h"
#include "proxy/stats/user_stats.h"

static void append(json_t *report, const char *list, json_t *entry)
{
	json_array_append_new(json_object_get(report, list), entry);
}

/* Adds the pool's busiest clients to the report. Returns the pool's requests per second. */
static double add_clients(const struct stats_pool *pool, uint64_t now_us, json_t *report)
{
	struct busy_client *list = xcalloc(HEAVY_CLIENTS, sizeof(*list));
	double all_per_s = 0;
	const uint32_t count = heavy_clients(pool->heavy, now_us, list, &all_per_s);
	for (uint32_t i = 0; i < count; i++)
		append(report, "clients",
		       json_pack("{s:s, s:o, s:f, s:i}", "pool", pool->name, "client",
				 notable_client_json(&list[i].client, list[i].kind), "per_s",
				 list[i].per_s, "samples", (int)list[i].samples));
	free(list);
	return all_per_s;
}

static void add_large(const struct stats_pool *pool, uint64_t now_us, json_t *report)
{
	struct large_value list[HEAVY_LARGE];
	const uint32_t count = heavy_large(pool->heavy, now_us, list);
	for (const struct large_value *v = list; v < list + count; v++)
		append(report, "large",
		       json_pack("{s:s, s:I, s:I, s:b, s:s, s:o, s:i, s:o, s:o}", "pool",
				 pool->name, "at_ms", (json_int_t)v->at_ms, "bytes",
				 (json_int_t)v->bytes, "is_reply", v->is_reply, "command",
				 v->info->name, "key", notable_key_json(&v->key), "keys",
				 (int)v->key_count, "server", notable_name_json(v->server),
				 "client", notable_client_json(&v->client, CLIENT_ONE_CONNECTION)));
}

static void add_slowest(const struct stats_pool *pool, uint64_t now_us, json_t *report)
{
	struct slow_request list[HEAVY_SLOWEST];
	const uint32_t count = heavy_slowest(pool->heavy, now_us, list);
	for (uint32_t i = 0; i < count; i++)
		append(report, "slowest", slow_request_json(pool->name, &list[i]));
}

/* Adds the calls and time of each command to the report. Returns the number of slow requests. */
static uint64_t add_commands(const struct stats_pool *pool, uint64_t now_us, json_t *report)
{
	const struct command_minute minute = command_times_read(pool, now_us);
	for (const struct command_time *c = minute.list; c < minute.list + minute.count; c++)
		append(report, "commands",
		       json_pack("{s:s, s:s, s:f, s:f}", "pool", pool->name, "command",
				 pool->codec->op(c->id)->name, "per_s",
				 (double)c->calls / minute.seconds, "time_us_per_s",
				 (double)c->time_us / minute.seconds));
	free(minute.list);
	return minute.slow_requests;
}

static void add_users(const struct stats_pool *pool, uint64_t now_us, json_t *report)
{
	for (const struct stats_user *u = pool->users; u != NULL; u = u->hh.next) {
		double per_s[USER_METRIC_MAX];
		for (int m = 0; m < USER_METRIC_MAX; m++) per_s[m] = stats_user_per_s(u, m, now_us);
		if (per_s[USER_requests] == 0 && per_s[USER_response_bytes] == 0) continue;
		append(report, "users",
		       json_pack("{s:s, s:o, s:f, s:f, s:f, s:f, s:f}", "pool", pool->name, "user",
				 notable_name_json(u->name), "per_s", per_s[USER_requests],
				 "errors_per_s", per_s[USER_errors], "request_bytes_per_s",
				 per_s[USER_request_bytes], "response_bytes_per_s",
				 per_s[USER_response_bytes], "delays_per_s", per_s[USER_delays]));
	}
}

static void add_pool(const struct server_pool *pool, uint64_t now_us, json_t *report)
{
	const struct stats_pool *stats = pool->stats;
	if (stats_pool_sum(stats, POOL_client_requests) == 0) return;
	const struct recent_figures latency = recent_figures(stats->recent);
	const double requests_per_s = add_clients(stats, now_us, report);
	const uint64_t slow_requests = add_commands(stats, now_us, report);
	add_users(stats, now_us, report);
	add_large(stats, now_us, report);
	add_slowest(stats, now_us, report);
	json_object_set_new(json_object_get(report, "pools"), stats->name,
			    json_pack("{s:f, s:f, s:I, s:I, s:I}", "requests_per_s", requests_per_s,
				      "keys_per_s", notable_keys_per_s(stats->notable, now_us),
				      "slow_requests", (json_int_t)slow_requests, "p50_us",
				      (json_int_t)latency.p50_us, "p99_us",
				      (json_int_t)latency.p99_us));
}

json_t *usage_json(const struct proxy *p)
{
	const struct snapshot *s = p->snapshot;
	const uint64_t now_us = clock_now_us();
	json_t *raw = usage_new(), *out = usage_new();
	json_object_set_new(raw, "hot", hot_json(p));
	json_object_set_new(raw, "slow", slow_json(s));
	json_object_set_new(raw, "slow_servers", slowness_report(p->stats));
	append(raw, "proxies", json_string(p->client_name));
	for (uint32_t i = 0; s != NULL && i < s->topology->pool_count; i++) {
		add_pool(s->pools[i], now_us, raw);
		give_way_each(16, i);
	}
	usage_add(out, raw, "");
	usage_finish(out, NULL);
	json_object_set_new(out, "page_keys", json_boolean(p->config->proxy.page_keys));
	json_decref(raw);
	return out;
}
