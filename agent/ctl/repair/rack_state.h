/* rack_state.h - the state of one key in one rack, and the comparison of two such states. A rack is
 * a pool that holds one replica of every key. A deadline is a key's time of expiry.
 *
 * Threads:   any; the functions are pure.
 * Ownership: plain values.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_CTL_REPAIR_RACK_STATE_H
#define TWINRING_AGENT_CTL_REPAIR_RACK_STATE_H

#include <stdbool.h>
#include <stdint.h>

struct rack_state {
	uint64_t digest;     /* hash of the type and contents, independent of their encoding */
	uint64_t bytes;	     /* size of the contents */
	uint64_t cas;	     /* memcached only */
	int64_t deadline_ms; /* on the clock of rack_now_ms(); 0 if the key does not expire */
	/* For a Redis hash or set: the mean deadline of its elements that have a TTL, or 0 if none
	 * has one. */
	int64_t fields_deadline_ms;
	bool exists;
	bool is_blessed; /* Redis: BLESS protects it from eviction */
	bool needs_dump; /* Redis: only DUMP and RESTORE can copy the value */
};

enum rack_difference {
	DIFFERENCE_NONE,
	DIFFERENCE_MISSING, /* the second rack does not have the key */
	DIFFERENCE_EXTRA,   /* only the second rack has it */
	DIFFERENCE_VALUE,
	DIFFERENCE_TTL,
	DIFFERENCE_MAX
};

/* The current time on the monotonic clock that deadlines use. */
int64_t rack_now_ms(void);
/* The deadline for a TTL of `left_ms`. It is capped at 146 million years, so that adding and
 * subtracting deadlines cannot overflow. */
int64_t rack_deadline_ms(int64_t left_ms);

/* Compare two states of a key. Deadlines that differ by at most `tolerance_ms` count as equal. A
 * key that expires within `tolerance_ms` counts as equal to a missing key. */
enum rack_difference rack_difference(const struct rack_state *first,
				     const struct rack_state *second, uint32_t tolerance_ms);
/* "missing", "extra", "value", "ttl". */
const char *difference_name(enum rack_difference d);

#endif
