#include "agent/ctl/repair/rack_state.h"

#include <stdlib.h>

#include "common/base/clock.h"

int64_t rack_now_ms(void)
{
	return (int64_t)(clock_now_us() / 1000) + 1;
}

int64_t rack_deadline_ms(int64_t left_ms)
{
	const int64_t now_ms = rack_now_ms(), latest_ms = INT64_MAX / 2;
	return left_ms < latest_ms - now_ms ? now_ms + left_ms : latest_ms;
}

static bool deadlines_agree(int64_t a_ms, int64_t b_ms, uint32_t tolerance_ms)
{
	return (a_ms == 0) == (b_ms == 0) && llabs(a_ms - b_ms) <= tolerance_ms;
}

enum rack_difference rack_difference(const struct rack_state *first,
				     const struct rack_state *second, uint32_t tolerance_ms)
{
	if (first->exists != second->exists) {
		const int64_t deadline_ms =
		    first->exists ? first->deadline_ms : second->deadline_ms;
		if (deadline_ms != 0 && deadline_ms <= rack_now_ms() + tolerance_ms)
			return DIFFERENCE_NONE;
		return first->exists ? DIFFERENCE_MISSING : DIFFERENCE_EXTRA;
	}
	if (!first->exists) return DIFFERENCE_NONE;
	if (first->digest != second->digest || first->is_blessed != second->is_blessed)
		return DIFFERENCE_VALUE;
	if (!deadlines_agree(first->deadline_ms, second->deadline_ms, tolerance_ms) ||
	    !deadlines_agree(first->fields_deadline_ms, second->fields_deadline_ms, tolerance_ms))
		return DIFFERENCE_TTL;
	return DIFFERENCE_NONE;
}

const char *difference_name(enum rack_difference d)
{
	static const char *const names[DIFFERENCE_MAX] = { "none", "missing", "extra", "value",
							   "ttl" };
	return names[d];
}
