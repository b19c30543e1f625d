/* history.h - the requests, errors and latency of each server and the hits of each pool in the
 * last five minutes, for the charts of the web page.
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

/* Add one point: the rates since the last call, which was `took_us` ago. */
void history_add(struct stats_server *s, uint64_t took_us);
/* Add one point: the keys that reads have found and missed since the last call. A key whose read
 * failed counts as missed. */
void history_add_hits(struct stats_pool *p);

/* Returns a new reference to {"step_ms", "pools": {POOL: {SERVER: {"requests", "errors", "p50_us",
 * "p99_us"}}}}. Each figure of a server is a list with the newest point last. Rates are per second,
 * and percentiles are those of recent.h. With many servers the lists are shorter. The member
 * "reads" has {POOL: {"hits", "misses"}}, in keys per point. */
json_t *history_json(const struct stats *s);

#endif
