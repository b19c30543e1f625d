#include "agent/ctl/doctor/found_share.h"

#include <math.h>
#include <stdlib.h>

#include "common/base/memory.h"

/* Fewer duplicates than this prove nothing, unless all keys of their owners were listed. */
enum { DUPLICATES_LEAST = 20 };
static const double deviations_most = 3;

/* The part of a server's keys that its sample has, from 0 to 1. */
static double sampled_part(const struct server_sample *s)
{
	const double listed = s->key_count + s->own_count;
	return (double)s->total_keys > listed ? listed / (double)s->total_keys : 1;
}

static int key_compare(const void *left, const void *right)
{
	const struct found_key *a = left, *b = right;
	if (a->name.n != b->name.n) return a->name.n < b->name.n ? -1 : 1;
	return memcmp(a->name.p, b->name.p, a->name.n);
}

double found_share_duplicates(const struct found_keys *keys)
{
	struct found_key *placed = xcalloc(keys->count + 1, sizeof(*placed));
	size_t count = 0;
	double expected = 0, variance = 0, found = 0;
	for (size_t i = 0; i < keys->count; i++)
		if (keys->items[i].class == KEY_IN_PLACE) placed[count++] = keys->items[i];
	qsort(placed, count, sizeof(*placed), key_compare);
	for (const struct found_key *k = keys->items; k < keys->items + keys->count; k++) {
		if (!found_key_is_misplaced(k) || !found_key_has_owner(k)) continue;
		/* The chance that the owner's sample has the key, if the owner has it. */
		const double chance = sampled_part(keys->pool->samples[k->owner]);
		expected += chance;
		variance += chance * (1 - chance);
		found += bsearch(k, placed, count, sizeof(*placed), key_compare) != NULL;
	}
	free(placed);
	if (found == 0 || (found < DUPLICATES_LEAST && variance > 0)) return 0;
	return found + deviations_most * sqrt(variance) >= expected ? 1 : found / expected;
}

double found_share(const struct found_keys *keys, double duplicate_part)
{
	double found = 0, missed = 0;
	for (const struct found_key *k = keys->items; k < keys->items + keys->count; k++) {
		const double weight = 1 / sampled_part(keys->pool->samples[k->place]);
		if (k->class == KEY_IN_PLACE) found += weight;
		else if (found_key_is_misplaced(k))
			missed += found_key_has_owner(k) ? weight * (1 - duplicate_part) : weight;
	}
	return missed > 0 ? found / (found + missed) : 1;
}
