#include "proxy/stats/slowness.h"

#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "proxy/stats/fault_state.h"
#include "proxy/stats/recent.h"

enum {
	FACTOR = 5,
	EXCESS_US = 10000,
	STEPS_TO_BEGIN = 5,
	LAST_THREE_STEPS = 0x7,
	IDLE_US = 30000000, /* a server is no longer called slow after this long without a reply */
	RETELL_US = 30000000, /* the reported figures are kept for at least this long */
};

static void step_latencies(struct stats_pool *pool, uint64_t now_us)
{
	struct hist all;
	uint64_t sum_us = 0, count = 0;
	for (uint32_t w = 0; w < pool->workers; w++)
		sum_us += metric_get(&pool->slots[w].latency.sum_us);
	bool has_news = sum_us != recent_sum_us(pool->recent);
	if (has_news) stats_pool_latency(pool, &all);
	recent_step(&pool->recent, has_news ? &all : NULL, now_us);
	for (struct stats_server *s = pool->servers; s != NULL; s = s->hh.next) {
		has_news = stats_server_latency_us(s) != recent_sum_us(s->recent);
		if (has_news) stats_server_latency(s, &all);
		recent_step(&s->recent, has_news ? &all : NULL, now_us);
		if (has_news) give_way_each(16, count++);
	}
}

static int mean_cmp(const void *a, const void *b)
{
	const uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
	return (x > y) - (x < y);
}

/* The 33rd percentile of the servers' mean latencies. */
static uint32_t usual_us(const struct stats_pool *pool)
{
	uint32_t *means = xcalloc(HASH_COUNT(pool->servers) + 1, sizeof(*means)), count = 0;
	for (const struct stats_server *s = pool->servers; s != NULL; s = s->hh.next) {
		const struct recent_figures f = recent_figures(s->recent);
		if (f.has_replies) means[count++] = f.mean_us;
	}
	qsort(means, count, sizeof(*means), mean_cmp);
	const uint32_t usual = count > 0 ? means[(count - 1) / 3] : 0;
	free(means);
	return usual;
}

static void judge(struct stats_server *server, uint32_t peers_us, uint64_t now_us, uint64_t wall_ms)
{
	struct slowness *s = &server->slowness;
	const struct recent_figures f = recent_figures(server->recent);
	const uint64_t mean_us = f.mean_us;
	/* Forget the earlier steps if the server has a new address or primary, or is idle. */
	if (s->subject != server->faults->subject || now_us - f.replied_us >= IDLE_US)
		*s = (struct slowness){ .subject = server->faults->subject };
	if (f.replied_us != now_us) return; /* no reply in this step */
	const bool is_slow =
	    mean_us >= (uint64_t)peers_us * FACTOR && mean_us >= (uint64_t)peers_us + EXCESS_US;
	s->steps = (uint8_t)(s->steps << 1 | is_slow);
	if (s->since_ms > 0 && (s->steps & LAST_THREE_STEPS) == 0)
		*s = (struct slowness){ .subject = s->subject };
	if (!is_slow) return;
	if (s->since_ms == 0) {
		if (__builtin_popcount(s->steps) < STEPS_TO_BEGIN) return;
		s->since_ms = wall_ms;
	} else if (now_us - s->told_us < RETELL_US ||
		   (mean_us / 2 < s->mean_us && s->mean_us / 2 < mean_us)) {
		/* Keep the reported figures. They are updated only when they are older than
		 * RETELL_US, and the mean has also doubled or halved since they were set. */
		return;
	}
	s->mean_us = f.mean_us;
	s->peers_us = peers_us;
	s->told_us = now_us;
}

void slowness_step(struct stats_pool *pool, uint64_t now_us, uint64_t wall_ms)
{
	step_latencies(pool, now_us);
	const uint32_t peers_us = usual_us(pool);
	for (struct stats_server *s = pool->servers; s != NULL; s = s->hh.next) {
		const bool was_slow = s->slowness.since_ms > 0;
		judge(s, peers_us, now_us, wall_ms);
		if (was_slow == (s->slowness.since_ms > 0)) continue;
		if (was_slow)
			log_notice("pool %s: server %s is no longer slow", pool->name, s->name);
		else
			log_warn(
			    "pool %s: server %s is slow: %.1f ms for a request, others %.1f ms",
			    pool->name, s->name, s->slowness.mean_us / 1e3, peers_us / 1e3);
	}
}

json_t *slowness_of_pool(const struct stats_pool *pool)
{
	json_t *out = json_object();
	for (const struct stats_server *server = pool->servers; server; server = server->hh.next) {
		const struct slowness *s = &server->slowness;
		if (s->since_ms == 0) continue;
		json_object_set_new(out, server->name,
				    json_pack("{s:I, s:I, s:I}", "since", (json_int_t)s->since_ms,
					      "mean_us", (json_int_t)s->mean_us, "peers_us",
					      (json_int_t)s->peers_us));
	}
	return out;
}

json_t *slowness_report(const struct stats *stats)
{
	json_t *out = json_object();
	for (const struct stats_pool *pool = stats->pools; pool != NULL; pool = pool->next) {
		json_t *servers = slowness_of_pool(pool);
		if (json_object_size(servers) > 0) json_object_set(out, pool->name, servers);
		json_decref(servers);
	}
	return out;
}
