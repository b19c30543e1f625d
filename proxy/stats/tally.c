#include "proxy/stats/tally.h"

#include <stdlib.h>

enum {
	QUARTER_US = 15000000,
	/* An item's hash chooses one group, and only that group is searched. Searching all places
	 * would cost 1 % of a request's instructions. */
	GROUP_PLACES = 8,
	GROUPS = TALLY_PLACES / GROUP_PLACES,
	SAMPLES_LEAST = 3, /* fewer samples may be chance, so their item is not listed */
};

static uint64_t total_of(const struct top_tally *t)
{
	uint64_t total = 0;
	for (uint32_t q = 0; q < TALLY_QUARTERS; q++) total += t->totals[q];
	return total;
}

static void drop_quarter(struct top_tally *t, uint32_t q)
{
	t->totals[q] = 0;
	for (uint32_t i = 0; i < TALLY_PLACES; i++) {
		t->counts[i] -= t->parts[i][q].sure + t->parts[i][q].error;
		t->parts[i][q] = (struct tally_part){ 0 };
	}
}

/* Drops the quarters that are older than a minute. The clocks of workers differ a little, so
 * `now_us` may lie before the newest quarter. */
static void age(struct top_tally *t, uint64_t now_us)
{
	const uint64_t quarter = now_us / QUARTER_US;
	for (uint64_t q = t->quarter + 1; q <= quarter && q <= t->quarter + TALLY_QUARTERS; q++)
		drop_quarter(t, (uint32_t)(q % TALLY_QUARTERS));
	if (quarter > t->quarter) t->quarter = quarter;
	if (total_of(t) == 0) t->began_us = now_us;
	if (t->began_us / QUARTER_US + TALLY_QUARTERS <= t->quarter)
		t->began_us = (t->quarter + 1 - TALLY_QUARTERS) * QUARTER_US;
}

/* Returns the item's own place in its group, or else the place with the lowest count there. */
static struct tally_place place_of(const struct top_tally *t, uint64_t hash)
{
	const uint32_t group =
	    (uint32_t)(hash * 0x9e3779b97f4a7c15ULL >> 32) / (UINT32_MAX / GROUPS + 1);
	const uint32_t first = group * GROUP_PLACES;
	uint32_t lowest = first;
	for (uint32_t i = first; i < first + GROUP_PLACES; i++) {
		if (t->hashes[i] == hash && t->counts[i] > 0)
			return (struct tally_place){ i, false };
		if (t->counts[i] < t->counts[lowest]) lowest = i;
	}
	return (struct tally_place){ lowest, true };
}

struct tally_place tally_add(struct top_tally *t, uint64_t hash, uint64_t weight, uint64_t now_us)
{
	age(t, now_us);
	const struct tally_place place = place_of(t, hash);
	struct tally_part *parts = t->parts[place.index];
	for (uint32_t q = 0; place.is_new && q < TALLY_QUARTERS; q++)
		parts[q] = (struct tally_part){ .error = parts[q].sure + parts[q].error };
	parts[t->quarter % TALLY_QUARTERS].sure += weight;
	parts[t->quarter % TALLY_QUARTERS].samples++;
	t->totals[t->quarter % TALLY_QUARTERS] += weight;
	t->hashes[place.index] = hash;
	t->counts[place.index] += weight;
	return place;
}

static int share_cmp(const void *a, const void *b)
{
	const struct tally_share *x = a, *y = b;
	return (y->percent > x->percent) - (y->percent < x->percent);
}

uint32_t tally_top(struct top_tally *t, uint64_t now_us, struct tally_share out[TALLY_PLACES],
		   double *all_per_s_out)
{
	age(t, now_us);
	const uint64_t total = total_of(t);
	const double seconds =
	    now_us > t->began_us + 1000000 ? (double)(now_us - t->began_us) / 1e6 : 1;
	uint32_t count = 0;
	for (uint32_t i = 0; i < TALLY_PLACES; i++) {
		uint64_t sure = 0;
		uint32_t samples = 0;
		for (uint32_t q = 0; q < TALLY_QUARTERS; q++) {
			sure += t->parts[i][q].sure;
			samples += t->parts[i][q].samples;
		}
		if (samples < SAMPLES_LEAST || sure * 100 < total) continue;
		out[count++] = (struct tally_share){ i, samples, 100 * (double)sure / (double)total,
						     (double)sure / seconds };
	}
	qsort(out, count, sizeof(*out), share_cmp);
	*all_per_s_out = (double)total / seconds;
	return count;
}
