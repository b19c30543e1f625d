/* tally.h - finds the most frequent items among the samples of the last minute.
 *
 * 64 items are counted, in groups of eight. An item that is new takes the place of the one with the
 * lowest count in its group, and begins with that count, which is its possible error: "Efficient
 * Computation of Frequent and Top-k Elements in Data Streams" (Metwally, Agrawal, El Abbadi, 2005).
 * Counts are kept for each quarter of the minute, and the oldest quarter goes as a whole.
 *
 * Threads:   one at a time.
 * Ownership: embedded in its owner, who keeps what it knows of each place. Begin with zeros.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_STATS_TALLY_H
#define TWINRING_PROXY_STATS_TALLY_H

#include <stdbool.h>
#include <stdint.h>

enum { TALLY_PLACES = 64, TALLY_QUARTERS = 4 };

struct tally_part {
	uint64_t sure, error;
	uint32_t samples; /* behind `sure` */
};

struct top_tally {
	uint64_t hashes[TALLY_PLACES];
	uint64_t counts[TALLY_PLACES]; /* the sum of sure and error; 0: the place is free */
	struct tally_part parts[TALLY_PLACES][TALLY_QUARTERS];
	uint64_t totals[TALLY_QUARTERS]; /* of all samples, those of lost items included */
	uint64_t quarter;		 /* the newest one: its time divided by its length */
	uint64_t began_us;		 /* of what is counted */
};

struct tally_place {
	uint32_t index;
	bool is_new; /* it belonged to another item, or to none */
};

/* Count a sample that stands for `weight` occurrences, at least 1. `now_us` is monotonic. */
struct tally_place tally_add(struct top_tally *t, uint64_t hash, uint64_t weight, uint64_t now_us);

struct tally_share {
	uint32_t index; /* the place */
	uint32_t samples;
	double percent, per_s;
};

/* The items with 1 % or more, the most frequent first; returns how many. *all_per_s_out is the rate
 * of all items together. */
uint32_t tally_top(struct top_tally *t, uint64_t now_us, struct tally_share out[TALLY_PLACES],
		   double *all_per_s_out);

#endif
