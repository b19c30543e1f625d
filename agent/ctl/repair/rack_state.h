/* rack_state.h - what one check has seen of a key in one rack, and how two racks differ.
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
	uint64_t digest;     /* of the type and the contents, however the server encodes them */
	uint64_t bytes;	     /* of the contents */
	uint64_t cas;	     /* memcached */
	int64_t deadline_ms; /* by clock_now_us(); 0: it does not expire */
	/* Redis: the mean deadline of a hash's fields that have a TTL; 0: no field has one. */
	int64_t fields_deadline_ms;
	bool exists;
	bool needs_dump; /* Redis: it cannot be copied in pages */
};

enum rack_difference {
	DIFFERENCE_NONE,
	DIFFERENCE_MISSING, /* the second rack does not have the key */
	DIFFERENCE_EXTRA,   /* only the second rack has it */
	DIFFERENCE_VALUE,
	DIFFERENCE_TTL,
	DIFFERENCE_MAX
};

/* The clock of deadlines. */
int64_t rack_now_ms(void);
/* The deadline for a TTL of `left_ms`. It is capped at 146 million years, so that adding and
 * subtracting deadlines cannot overflow. */
int64_t rack_deadline_ms(int64_t left_ms);

/* Deadlines may differ by `tolerance_ms`. So a key that expires within that time counts as equal to
 * a missing key. */
enum rack_difference rack_difference(const struct rack_state *first,
				     const struct rack_state *second, uint32_t tolerance_ms);
/* "missing", "extra", "value", "ttl". */
const char *difference_name(enum rack_difference d);

#endif
