/* tally.h - finds the most frequent items among the samples of the last minute.
 *
 * A tally has 64 places for items, in groups of eight. A new item takes the place of the item with
 * the lowest count in its group. The new item inherits that count as its `error`: the amount by
 * which its count may be too high. The field `sure` has the rest of the count, which comes from the
 * new item's own samples. The method is from "Efficient Computation of Frequent and Top-k Elements
 * in Data Streams" (Metwally, Agrawal, El Abbadi, 2005).
 *
 * Counts are kept for each quarter of the minute, and the oldest quarter is dropped as a whole.
 *
 * Threads:   one at a time.
 * Ownership: the caller embeds the struct, and zeroes it before its first use. A tally stores only
 *            the hashes of items, so the caller keeps the items themselves, in an array indexed by
 *            tally_place.index.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_STATS_TALLY_H
#define TWINRING_PROXY_STATS_TALLY_H

#include <stdbool.h>
#include <stdint.h>

enum { TALLY_PLACES = 64, TALLY_QUARTERS = 4 };

struct tally_part {
	uint64_t sure, error;
	uint32_t samples; /* the number of samples whose weights make up `sure` */
};

struct top_tally {
	uint64_t hashes[TALLY_PLACES];
	/* `sure` plus `error` of all quarters; 0 if the place is free. */
	uint64_t counts[TALLY_PLACES];
	struct tally_part parts[TALLY_PLACES][TALLY_QUARTERS];
	/* The weights of all samples, including those of replaced items. */
	uint64_t totals[TALLY_QUARTERS];
	uint64_t quarter;  /* the number of the newest quarter: its time divided by 15 s */
	uint64_t began_us; /* the start of the period that the counts cover */
};

struct tally_place {
	uint32_t index;
	bool is_new; /* the place belonged to another item, or to none */
};

/* Count a sample that stands for `weight` occurrences, at least 1. `now_us` is monotonic. */
struct tally_place tally_add(struct top_tally *t, uint64_t hash, uint64_t weight, uint64_t now_us);

struct tally_share {
	uint32_t index; /* the index of the item's place */
	uint32_t samples;
	double percent, per_s;
};

/* Lists the items that make up at least 1 % of the total, the most frequent first, and returns
 * their number. *all_per_s_out is the rate of all items together. */
uint32_t tally_top(struct top_tally *t, uint64_t now_us, struct tally_share out[TALLY_PLACES],
		   double *all_per_s_out);

#endif
