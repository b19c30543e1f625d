/* pool_verdict.h - judges a pool by a table of conditions. No other code decides what a screen says
 * about a pool.
 *
 * Threads:   any; the function is pure, apart from today's date.
 * Ownership: the verdict's texts are in the arena.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_MODEL_STATUS_POOL_VERDICT_H
#define TWINRING_COMMON_MODEL_STATUS_POOL_VERDICT_H

#include "common/model/status/pool_status.h"

/* `now_ms` is Unix time. */
struct status_verdict pool_verdict(struct arena *a, const struct pool_status *p, int64_t now_ms);

#endif
