#include "proxy/snapshot/dest_numbers.h"

#include <stdlib.h>

static int by_base(const void *a, const void *b)
{
	const struct dest_range *x = a, *y = b;
	return (x->base > y->base) - (x->base < y->base);
}

/* The gaps overwrite the ranges in the same array. They fit, because there is at most one gap
 * before each range. */
void dest_numbers_init(struct dest_numbers *n, struct dest_range *used, uint32_t count)
{
	*n = (struct dest_numbers){ .gaps = used };
	qsort(used, count, sizeof(*used), by_base);
	for (uint32_t i = 0; i < count; i++) {
		const struct dest_range range = used[i];
		if (range.count == 0) continue;
		if (range.base > n->end)
			n->gaps[n->gap_count++] =
			    (struct dest_range){ n->end, range.base - n->end };
		n->end = range.base + range.count;
	}
}

uint32_t dest_numbers_take(struct dest_numbers *n, uint32_t count)
{
	for (uint32_t i = 0; i < n->gap_count; i++) {
		struct dest_range *gap = &n->gaps[i];
		if (gap->count < count) continue;
		gap->base += count;
		gap->count -= count;
		return gap->base - count;
	}
	n->end += count;
	return n->end - count;
}

void dest_numbers_fini(struct dest_numbers *n)
{
	free(n->gaps);
	*n = (struct dest_numbers){ 0 };
}
