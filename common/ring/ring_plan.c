#include "common/ring/ring_plan.h"

#include "common/base/clock.h"
#include "common/base/memory.h"

enum { PLACE_ROUNDS = 1024 };

void ring_plan_add(struct ring_plan *p, uint32_t point, uint32_t member)
{
	if (p->count == p->capacity) {
		p->capacity = p->capacity ? 2 * p->capacity : 1024;
		p->at = xreallocarray(p->at, p->capacity, sizeof(*p->at));
	}
	p->at[p->count++] = (uint64_t)point << 32 | member;
	give_way_each(PLACE_ROUNDS, p->count);
}
