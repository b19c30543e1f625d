/* error_counts.h - counts the error replies that Redis clients get, by code and by command, for
 * INFO.
 *
 * The code is the first word of an error, such as WRONGTYPE. Scripts can make up codes, so a worker
 * counts only the first ERROR_CODES_MAX different codes, as Redis does.
 *
 * Threads:   each worker has its own counters. Any thread may read.
 * Ownership: the counters are in pool_slot.errors. They are allocated at the first error, and freed
 *            with the pool's statistics.
 * Errors:    none; without memory the process aborts.
 */
#ifndef TWINRING_PROXY_STATS_ERROR_COUNTS_H
#define TWINRING_PROXY_STATS_ERROR_COUNTS_H

#include "proxy/stats/stats.h"

enum { ERROR_CODES_MAX = 128, ERROR_CODE_BYTES = 32 };

struct error_code_count {
	char code[ERROR_CODE_BYTES]; /* letters, digits, '_' and '-' */
	uint64_t count;
};

/* Count one error. `reply` is the error reply, or its beginning. `op_id` identifies the command
 * that got the error. */
void error_counts_add(struct stats_pool *p, uint32_t worker, uint32_t op_id, struct slice reply);

/* Resets the counts to 0. Any thread may call it. */
void error_counts_reset(struct stats_pool *p);

/* Returns the errors of one command since the last reset, summed over all workers. */
uint64_t error_counts_of_command(const struct stats_pool *p, uint32_t op_id);
/* Fills `out`, which must have ERROR_CODES_MAX entries, sorted by code. Returns the number of
 * codes. */
uint32_t error_counts_by_code(const struct stats_pool *p, struct error_code_count *out);

#endif
