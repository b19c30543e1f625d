/* cache_figures.h - the statistics of a pool's local caches: the member "local_cache" of the pool's
 * traffic report.
 *
 * A local cache holds values inside each proxy. The member is {"hits_per_s", "misses_per_s",
 * "hit_percent": N or null, "saved_bytes_per_s", "keys", "bytes", "limit_bytes"}. It is missing if
 * the pool has no local cache.
 *
 * Threads:   any; the functions are pure.
 * Ownership: arguments are borrowed.
 * Errors:    none; a member that is missing or has a wrong type counts as 0.
 */
#ifndef TWINRING_COMMON_MODEL_USAGE_CACHE_FIGURES_H
#define TWINRING_COMMON_MODEL_USAGE_CACHE_FIGURES_H

#include <jansson.h>

/* Add the figures of one proxy or host to `pool`, the pool's traffic report. `figures` may be
 * NULL. */
void cache_figures_add(json_t *pool, const json_t *figures);

#endif
