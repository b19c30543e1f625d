/* admission.h - finds the reads that are frequent enough to be worth caching.
 *
 * A read is admitted to the cache when it has occurred three times in quick succession. Time is
 * divided into periods of `period_us`. If a read does not occur for a whole period, its count
 * restarts from zero. The counters are in a hash table without chaining, so a read overwrites the
 * counter of any other read in the same slot.
 *
 * Threads:   the worker's own.
 * Ownership: part of a pool's cache.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_CACHE_ADMISSION_H
#define TWINRING_PROXY_CACHE_ADMISSION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct read_admission {
	struct read_count *counts;
	size_t mask;
	uint64_t period_us;
};

/* `bytes` is the size of the table, and must be a power of two. */
void admission_init(struct read_admission *a, size_t bytes, uint64_t period_us);
void admission_fini(struct read_admission *a);
/* Counts one occurrence of the read with this hash. Returns true if the read is now admitted; its
 * count then restarts. */
bool admission_count(struct read_admission *a, uint64_t hash, uint64_t now_us);
/* Admit the read with this hash only after a hundred more occurrences. */
void admission_postpone(struct read_admission *a, uint64_t hash, uint64_t now_us);
/* Admit this read the next time that it occurs. */
void admission_favour(struct read_admission *a, uint64_t hash, uint64_t now_us);

#endif
