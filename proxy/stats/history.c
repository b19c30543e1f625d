#include "proxy/stats/history.h"

#include "common/base/clock.h"
#include "proxy/stats/recent.h"

/* Limits the points of all servers in history_json() to about 1 MB. */
enum { POINTS_SHOWN_MAX = 50000 };

struct history {
	uint64_t requests, failed; /* the counters at the newest point */
	uint64_t count;		   /* points ever added */
	struct {
		uint32_t requests, errors, p50_us, p99_us;
	} points[HISTORY_POINTS];
};

struct hit_history {
	uint64_t hits, misses; /* the counters at the newest point */
	uint64_t count;	       /* points ever added */
	struct {
		uint32_t hits, misses;
	} points[HISTORY_POINTS];
};

static uint32_t per_second(uint64_t count, uint64_t took_us)
{
	return (uint32_t)((count * 1000000 + took_us / 2) / took_us);
}

void history_add(struct stats_server *s, uint64_t took_us)
{
	const uint64_t requests =
	    stats_server_sum(s, SERVER_requests) + stats_server_sum(s, SERVER_fast_fails);
	const uint64_t failed = stats_server_sum(s, SERVER_failed_requests);
	if (s->history == NULL && requests + failed == 0) return;
	if (s->history == NULL) s->history = xcalloc(1, sizeof(*s->history));
	struct history *h = s->history;
	const uint64_t at = h->count++ % HISTORY_POINTS;
	const uint32_t asked = per_second(requests - h->requests, took_us);
	const uint32_t errors = per_second(failed - h->failed, took_us);
	/* A request that failed in this step may have been counted as a request in the previous
	 * step. The point could then show more errors than requests, so raise its requests to at
	 * least its errors. */
	h->points[at].requests = asked > errors ? asked : errors;
	h->points[at].errors = errors;
	h->points[at].p50_us = recent_figures(s->recent).p50_us;
	h->points[at].p99_us = recent_figures(s->recent).p99_us;
	h->requests = requests;
	h->failed = failed;
}

void history_add_hits(struct stats_pool *p)
{
	const uint64_t hits = stats_pool_sum(p, POOL_hits);
	const uint64_t misses = stats_pool_missed_keys(p) + stats_pool_sum(p, POOL_failed_reads);
	if (hits + misses == 0) return;
	if (p->history == NULL) p->history = xcalloc(1, sizeof(*p->history));
	struct hit_history *h = p->history;
	const uint64_t at = h->count++ % HISTORY_POINTS;
	h->points[at].hits = (uint32_t)(hits - h->hits);
	h->points[at].misses = (uint32_t)(misses - h->misses);
	h->hits = hits;
	h->misses = misses;
}

static json_t *hits_json(const struct hit_history *h, uint64_t most)
{
	json_t *hits = json_array(), *misses = json_array();
	for (uint64_t i = h->count > most ? h->count - most : 0; i < h->count; i++) {
		json_array_append_new(hits, json_integer(h->points[i % HISTORY_POINTS].hits));
		json_array_append_new(misses, json_integer(h->points[i % HISTORY_POINTS].misses));
	}
	return json_pack("{s:o, s:o}", "hits", hits, "misses", misses);
}

static json_t *points_json(const struct history *h, uint64_t most)
{
	json_t *requests = json_array(), *errors = json_array();
	json_t *p50 = json_array(), *p99 = json_array();
	for (uint64_t i = h->count > most ? h->count - most : 0; i < h->count; i++) {
		json_array_append_new(requests,
				      json_integer(h->points[i % HISTORY_POINTS].requests));
		json_array_append_new(errors, json_integer(h->points[i % HISTORY_POINTS].errors));
		json_array_append_new(p50, json_integer(h->points[i % HISTORY_POINTS].p50_us));
		json_array_append_new(p99, json_integer(h->points[i % HISTORY_POINTS].p99_us));
	}
	return json_pack("{s:o, s:o, s:o, s:o}", "requests", requests, "errors", errors, "p50_us",
			 p50, "p99_us", p99);
}

json_t *history_json(const struct stats *s)
{
	json_t *pools = json_object(), *reads = json_object();
	uint64_t count = 1, written = 0;
	for (const struct stats_pool *p = s->pools; p != NULL; p = p->next)
		count += HASH_COUNT(p->servers);
	const uint64_t most =
	    count * HISTORY_POINTS > POINTS_SHOWN_MAX ? POINTS_SHOWN_MAX / count : HISTORY_POINTS;
	for (const struct stats_pool *p = s->pools; p != NULL; p = p->next) {
		json_t *servers = json_object();
		for (const struct stats_server *v = p->servers; v != NULL; v = v->hh.next) {
			if (v->history == NULL) continue;
			json_object_set_new(servers, v->name, points_json(v->history, most));
			give_way_each(16, written++);
		}
		json_object_set_new(pools, p->name, servers);
		if (p->history != NULL)
			json_object_set_new(reads, p->name, hits_json(p->history, most));
	}
	return json_pack("{s:i, s:o, s:o}", "step_ms", HISTORY_STEP_MS, "pools", pools, "reads",
			 reads);
}
