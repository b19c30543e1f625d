#include "tests/bench/lg_zipf.h"

#include <math.h>
#include <stdlib.h>

struct lg_zipf {
	uint32_t count;
	double sums[]; /* sums[r]: the weights of the ranks 0 to r */
};

struct lg_zipf *lg_zipf_new(uint32_t count, double exponent)
{
	struct lg_zipf *zipf = malloc(sizeof(*zipf) + count * sizeof(zipf->sums[0]));
	if (!zipf) return NULL;

	double sum = 0;
	zipf->count = count;
	for (uint32_t rank = 0; rank < count; rank++) {
		sum += pow(rank + 1, -exponent);
		zipf->sums[rank] = sum;
	}
	return zipf;
}

void lg_zipf_free(struct lg_zipf *zipf)
{
	free(zipf);
}

uint32_t lg_zipf_rank(const struct lg_zipf *zipf, double uniform)
{
	uint32_t low = 0;
	uint32_t high = zipf->count - 1;
	const double point = uniform * zipf->sums[high];

	while (low < high) {
		const uint32_t middle = low + (high - low) / 2;
		if (zipf->sums[middle] > point) {
			high = middle;
		} else {
			low = middle + 1;
		}
	}
	return low;
}
