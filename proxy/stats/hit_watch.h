/* hit_watch.h - notices when a pool's hit rate falls far below its usual rate. That is called a
 * *collapse*.
 *
 * The rate is measured in samples. Each sample covers at least one second and at least 50 keys. The
 * usual rate is the hit rate over about the last five minutes. A collapse begins after five samples
 * in a row below half of the usual rate. A pool whose usual rate is below 40 % is never reported.
 *
 * Threads:   main only.
 * Ownership: struct stats_pool owns one struct hit_watch. Zeros mean that nothing is known.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_STATS_HIT_WATCH_H
#define TWINRING_PROXY_STATS_HIT_WATCH_H

#include <stdbool.h>
#include <stdint.h>

struct hit_watch {
	bool is_collapsed;
	uint64_t since_ms;	/* Unix time of the first low sample */
	uint32_t usual_percent; /* the hit rate before that sample */
	uint32_t percent;	/* the lowest hit rate among the samples that began the collapse */
	/* The remaining fields are private. */
	uint64_t hits, misses; /* the counters at the end of the last sample */
	uint64_t sampled_us, collapsed_us;
	uint64_t sample_count;
	/* Outside a collapse, this counts consecutive low samples. During a collapse, it counts
	 * consecutive good samples. */
	uint32_t run;
	double usual_hits, usual_keys; /* sums in which older samples weigh less */
};

/* Call it once a second, with the total numbers of keys found and not found. */
void hit_watch_check(struct hit_watch *w, uint64_t hits, uint64_t misses, uint64_t now_us,
		     uint64_t wall_ms);

#endif
