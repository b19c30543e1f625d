/* command_stats.h - the sections Commandstats and Errorstats of INFO.
 *
 * Calls and errors are those of this proxy's clients in one pool. The proxy does not time single
 * commands. So `usec_per_call` is the mean that the servers report, and `usec` is that mean times
 * our calls.
 *
 * Threads:   any.
 * Ownership: nothing is kept; lines are appended to the caller's buffer.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_REDIS_COMMAND_STATS_H
#define TWINRING_PROXY_REDIS_COMMAND_STATS_H

#include "common/base/scratch.h"
#include "proxy/stats/stats.h"

/* The lines of Commandstats, with times of 0. */
void command_stats_put(const struct stats_pool *pool, struct scratch *out);
/* Append `own`, the lines of command_stats_put(), with the times from `servers`, the servers'
 * Commandstats. */
void command_stats_put_timed(struct slice own, struct slice servers, struct scratch *out);
/* The lines of Errorstats. */
void command_stats_put_errors(const struct stats_pool *pool, struct scratch *out);
uint64_t command_stats_error_total(const struct stats_pool *pool);

#endif
