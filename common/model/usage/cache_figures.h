/* cache_figures.h - the statistics of a pool's local caches: the member "local_cache" of its
 * traffic report.
 *
 * It is {"hits_per_s", "misses_per_s", "hit_percent": N or null, "saved_bytes_per_s", "keys",
 * "bytes", "limit_bytes"}. A pool without the option does not have the member.
 *
 * Threads:   any; the functions are pure.
 * Ownership: arguments are borrowed.
 * Errors:    as figure.h.
 */
#ifndef TWINRING_COMMON_MODEL_USAGE_CACHE_FIGURES_H
#define TWINRING_COMMON_MODEL_USAGE_CACHE_FIGURES_H

#include <jansson.h>

/* Add the figures of one proxy or host to the traffic of `pool`. NULL adds nothing. */
void cache_figures_add(json_t *pool, const json_t *figures);

#endif
