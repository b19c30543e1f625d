#include "proxy/cache/admission.h"

#include <stdlib.h>

#include "common/base/memory.h"

enum { READS_NEEDED = 3 };

struct read_count {
	uint16_t fingerprint;
	uint8_t period; /* of the last read; it wraps around */
	uint8_t reads;
};

void admission_init(struct admission *a, size_t bytes, uint64_t period_us)
{
	*a = (struct admission){ xcalloc(1, bytes), bytes / sizeof(*a->counts) - 1, period_us };
}

void admission_fini(struct admission *a)
{
	free(a->counts);
}

static struct read_count count_of(const struct admission *a, uint64_t hash, uint64_t now_us,
				  uint8_t reads)
{
	return (struct read_count){ (uint16_t)(hash >> 48), (uint8_t)(now_us / a->period_us),
				    reads };
}

bool admission_count(struct admission *a, uint64_t hash, uint64_t now_us)
{
	struct read_count *kept = &a->counts[hash & a->mask];
	struct read_count count = count_of(a, hash, now_us, 1);
	if (kept->fingerprint == count.fingerprint && (uint8_t)(count.period - kept->period) < 2)
		count.reads = (kept->reads + 1) % READS_NEEDED;
	*kept = count;
	return count.reads == 0;
}

void admission_favour(struct admission *a, uint64_t hash, uint64_t now_us)
{
	a->counts[hash & a->mask] = count_of(a, hash, now_us, READS_NEEDED - 1);
}
