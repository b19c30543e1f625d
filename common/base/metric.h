/* metric.h - counters, gauges and latency histograms.
 *
 * One thread writes a counter, with a plain load and store instead of a locked instruction. Other
 * threads may read it at any time and see whole values.
 *
 * Threads:   one writer for each counter; any number of readers.
 * Ownership: counters are embedded in their owner.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_BASE_METRIC_H
#define TWINRING_COMMON_BASE_METRIC_H

#include <stdint.h>

/* A fraction is a gauge whose value is kept in millionths: seconds in us, or a ratio. Only the
 * agent has any. */
enum metric_type { METRIC_COUNTER, METRIC_GAUGE, METRIC_FRACTION };

struct metric_info {
	const char *name; /* JSON key; Prometheus name without prefix and suffix */
	enum metric_type type;
	const char *help;
};

static inline void metric_add(uint64_t *m, uint64_t n)
{
	__atomic_store_n(m, *m + n, __ATOMIC_RELAXED);
}

static inline void metric_sub(uint64_t *m, uint64_t n)
{
	__atomic_store_n(m, *m - n, __ATOMIC_RELAXED);
}

static inline void metric_set(uint64_t *m, uint64_t v)
{
	__atomic_store_n(m, v, __ATOMIC_RELAXED);
}

static inline uint64_t metric_get(const uint64_t *m)
{
	return __atomic_load_n(m, __ATOMIC_RELAXED);
}

/* --- log-linear latency histogram ---------------------------------------------------------- */

/* Values are microseconds. Each power of two has 16 buckets, so that a value is known to 6.25 %.
 * Values above 2^26 us (67 s) count as 67 s. The idea comes from HdrHistogram (Gil Tene). */

enum { HIST_STEP_BITS = 4, HIST_MAX_BITS = 26 };
enum { HIST_BUCKETS = (HIST_MAX_BITS - HIST_STEP_BITS + 1) << HIST_STEP_BITS };

struct hist {
	uint64_t sum_us;
	uint64_t bucket[HIST_BUCKETS];
};

static inline uint32_t hist_bucket(uint64_t us)
{
	if (us < (1u << HIST_STEP_BITS)) return (uint32_t)us;
	if (us >> HIST_MAX_BITS) return HIST_BUCKETS - 1;
	uint32_t shift = 63u - (uint32_t)__builtin_clzll(us) - HIST_STEP_BITS;
	return ((shift + 1) << HIST_STEP_BITS) +
	       (uint32_t)((us >> shift) & ((1u << HIST_STEP_BITS) - 1));
}

static inline void hist_record(struct hist *h, uint64_t us)
{
	metric_add(&h->sum_us, us);
	metric_add(&h->bucket[hist_bucket(us)], 1);
}

/* The upper end of bucket `b` in microseconds; the value itself is in the next bucket. */
static inline uint64_t hist_edge(uint32_t b)
{
	const uint32_t steps = 1u << HIST_STEP_BITS;
	if (b < steps) return b + 1;
	uint32_t shift = (b >> HIST_STEP_BITS) - 1;
	return (uint64_t)(steps + (b & (steps - 1)) + 1) << shift;
}

/* Add `from`, which another thread may write at the same time, to `to`. */
static inline void hist_merge(struct hist *to, const struct hist *from)
{
	to->sum_us += metric_get(&from->sum_us);
	for (uint32_t b = 0; b < HIST_BUCKETS; b++) to->bucket[b] += metric_get(&from->bucket[b]);
}

static inline uint64_t hist_count(const struct hist *h)
{
	uint64_t n = 0;
	for (uint32_t b = 0; b < HIST_BUCKETS; b++) n += metric_get(&h->bucket[b]);
	return n;
}

/* hist_quantile() for a caller who knows the count, and that no bucket below `lowest` is used. */
static inline uint64_t hist_quantile_from(const struct hist *h, uint32_t lowest, uint64_t count,
					  double q)
{
	double want = q * (double)count;
	uint64_t seen = 0, last = 0;
	for (uint32_t b = lowest; b < HIST_BUCKETS; b++) {
		uint64_t n = metric_get(&h->bucket[b]);
		if (n == 0) continue;
		seen += n;
		last = hist_edge(b) - 1; /* the largest value that falls into b */
		if ((double)seen >= want) break;
	}
	return last;
}

/* The value below which a share q (0..1) of the recorded values lies; 0 when empty. */
static inline uint64_t hist_quantile(const struct hist *h, double q)
{
	/* A writer may add between counting and walking: then the walk ends a little early. */
	return hist_quantile_from(h, 0, hist_count(h), q);
}

#endif
