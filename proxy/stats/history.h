/* history.h - keeps five minutes of figures for the charts of the web page: the requests, errors
 * and latency of each server, and the hits of each pool.
 *
 * Threads:   main only.
 * Ownership: a server or a pool owns its history, which begins with its first request.
 * Errors:    none; out of memory aborts.
 */
#ifndef TWINRING_PROXY_STATS_HISTORY_H
#define TWINRING_PROXY_STATS_HISTORY_H

#include <jansson.h>

#include "proxy/stats/stats.h"

enum { HISTORY_STEP_MS = 2000, HISTORY_POINTS = 150 };

/* Add a point to the server's history, with the rates since the last call. `took_us` is the time
 * since that call. */
void history_add(struct stats_server *s, uint64_t took_us);
/* Add a point to the pool's history, with the numbers of hits and misses since the last call. Each
 * key of a read counts separately. A key whose read failed counts as missed. */
void history_add_hits(struct stats_pool *p);

/* Returns a new reference to:
 *
 *   {"step_ms": N,
 *    "pools": {POOL: {SERVER: {"requests", "errors", "p50_us", "p99_us"}}},
 *    "reads": {POOL: {"hits", "misses"}}}
 *
 * Each figure is a list of points, with the newest last. Requests and errors are per second. The
 * percentiles cover the minute before the point (recent.h). Hits and misses are the numbers of keys
 * since the previous point. If there are many servers, the lists are shortened. */
json_t *history_json(const struct stats *s);

#endif
