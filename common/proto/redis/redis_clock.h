/* redis_clock.h - estimate the time on a Redis server's clock, from its last reply to TIME.
 *
 * When a key moves to another server (the target), we send its remaining TTL instead of its expiry
 * time, because the servers' clocks may differ. But the value may be in flight for a while, and
 * that delay must not extend the key's life. So we also send the moment when the value was read, as
 * a time on the target's clock, and the target counts the TTL from that moment. We can only
 * estimate the target's clock. The estimate errs towards a later time, so no key expires early.
 *
 * Threads:   one for each struct.
 * Ownership: nothing is kept. A zeroed struct has no estimate.
 * Errors:    none. Without an estimate, the target counts the TTL from the value's arrival.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_REDIS_CLOCK_H
#define TWINRING_COMMON_PROTO_REDIS_REDIS_CLOCK_H

#include "common/proto/redis/codec_resp.h"

/* The timestamps that end in _us are on our own clock, clock_now_us(). */
struct redis_clock {
	int64_t ahead_us; /* the server's clock minus ours */
	uint64_t due_us;  /* when to ask again */
	bool is_known;
};

/* True if the estimate is missing or too old. Call this after reading a key that is about to move.
 * If the result is true, send TIME to the target, wait for the reply, and read the key again.
 * Without the second read, the wait would extend the key's life. */
static inline bool redis_clock_is_due(const struct redis_clock *c, uint64_t now_us)
{
	return now_us >= c->due_us;
}

/* Update the estimate from `reply`, a complete and valid reply to TIME. TIME must have been sent no
 * earlier than `asked_us`. */
void redis_clock_learn(struct redis_clock *c, struct slice reply, uint64_t asked_us,
		       uint64_t now_us);
/* The server's time in milliseconds; 0: not known. */
uint64_t redis_clock_ms(const struct redis_clock *c, uint64_t now_us);

#endif
