/* command_stats.h - the sections Commandstats and Errorstats of INFO.
 *
 * The sections show the calls and errors of this proxy's clients in one pool. The times come from
 * the servers: `usec_per_call` is their mean time per call, and `usec` is that mean multiplied by
 * the number of calls through this proxy.
 *
 * Threads:   any.
 * Ownership: nothing is kept; lines are appended to the caller's buffer.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_REDIS_COMMAND_STATS_H
#define TWINRING_PROXY_REDIS_COMMAND_STATS_H

#include "common/base/scratch.h"
#include "proxy/stats/stats.h"

/* Appends the lines of Commandstats, with all times set to 0. */
void command_stats_put(const struct stats_pool *pool, struct scratch *out);
/* Appends the lines of Commandstats with their times filled in. `own` is the output of
 * command_stats_put(). The times come from `servers`, which is the section Commandstats of the
 * servers' INFO. */
void command_stats_put_timed(struct slice own, struct slice servers, struct scratch *out);
/* The lines of Errorstats. */
void command_stats_put_errors(const struct stats_pool *pool, struct scratch *out);
uint64_t command_stats_error_total(const struct stats_pool *pool);

#endif
