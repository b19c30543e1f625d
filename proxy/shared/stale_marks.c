#include "proxy/shared/stale_marks.h"

#include <stdbool.h>

enum { MARKS = 1 << 14, LIFETIME_S = 60, SECOND_US = 1000000 };

/* From the highest bit down, a mark consists of 16 bits of the key's hash, 16 bits of the time (in
 * seconds) at which the mark was set, and 32 bits of the cas token (0 until the token is known). */
static uint64_t marks[MARKS];

/* Returns the 16 bits of the key's hash that a mark stores. The result is never 0, because 0 would
 * match an empty place in the table. */
static uint64_t fingerprint(uint64_t key_hash)
{
	return key_hash >> 48 | 1;
}

void stale_mark_set(uint64_t key_hash, uint64_t now_us)
{
	const uint64_t second = (uint16_t)(now_us / SECOND_US);
	__atomic_store_n(&marks[key_hash % MARKS], fingerprint(key_hash) << 48 | second << 32,
			 __ATOMIC_RELEASE);
}

void stale_mark_clear(uint64_t key_hash)
{
	uint64_t *place = &marks[key_hash % MARKS];
	if (__atomic_load_n(place, __ATOMIC_RELAXED) >> 48 == fingerprint(key_hash))
		__atomic_store_n(place, 0, __ATOMIC_RELEASE);
}

uint64_t stale_mark_read(uint64_t key_hash, uint64_t now_us)
{
	const uint64_t mark = __atomic_load_n(&marks[key_hash % MARKS], __ATOMIC_ACQUIRE);
	if (mark >> 48 != fingerprint(key_hash)) return 0;
	/* Add a second, because the thread that has set the mark may have read the clock later than
	 * this thread. Without the extra second, the age could then be negative, and wrap
	 * around. */
	const uint16_t age_s = (uint16_t)(now_us / SECOND_US + 1 - (mark >> 32));
	return age_s <= LIFETIME_S ? mark : 0;
}

void stale_mark_see_token(uint64_t key_hash, uint64_t mark, uint64_t token)
{
	const bool has_changed = (uint32_t)mark != 0 && (uint32_t)mark != (uint32_t)token;
	__atomic_compare_exchange_n(&marks[key_hash % MARKS], &mark,
				    has_changed ? 0 : mark | (uint32_t)token, false,
				    __ATOMIC_RELEASE, __ATOMIC_RELAXED);
}
