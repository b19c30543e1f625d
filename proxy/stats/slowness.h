/* slowness.h - finds the servers that are much slower than the others of their pool.
 *
 * Time passes in steps of 2 s. The pool's usual latency is the 33rd percentile of its servers' mean
 * latencies. A step is slow for a server if the server's mean latency in that step is at least five
 * times the usual latency, and exceeds the usual latency by at least 10 ms. A server counts as slow
 * once five of its last eight steps were slow. It stops counting as slow after three normal steps
 * in a row.
 *
 * Threads:   main only.
 * Ownership: the state is part of struct stats_server. Reports are new references.
 * Errors:    none; out of memory aborts.
 */
#ifndef TWINRING_PROXY_STATS_SLOWNESS_H
#define TWINRING_PROXY_STATS_SLOWNESS_H

#include <jansson.h>

#include "proxy/stats/stats.h"

/* End a step: bring the recent latency of the pool and its servers up to date, and judge the
 * servers. `now_us` is monotonic, `wall_ms` is Unix time. */
void slowness_step(struct stats_pool *pool, uint64_t now_us, uint64_t wall_ms);

/* Returns {SERVER: REPORT} for the pool's slow servers; slow_server.h has the format. The figures
 * in a report are rarely updated, because each update makes the agent write to the fleet's shared
 * configuration. */
json_t *slowness_of_pool(const struct stats_pool *pool);
/* {POOL: slowness_of_pool()} for the pools that have a slow server. */
json_t *slowness_report(const struct stats *stats);

#endif
