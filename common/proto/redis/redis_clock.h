/* redis_clock.h - what the clock of a Redis server shows, estimated from its last reply to TIME.
 *
 * A TTL moves as the time that is left, because the clocks of two servers may differ. The target
 * must count that time from the moment when the value was read, however long the value was in
 * flight. So code that moves a value with a TTL also sends that moment, as a time on the target's
 * clock. The estimate errs on the late side: no key expires before its time.
 *
 * Threads:   one for each struct.
 * Ownership: nothing is kept. A zeroed struct knows nothing.
 * Errors:    none. Without a good answer the target counts from the value's arrival.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_REDIS_CLOCK_H
#define TWINRING_COMMON_PROTO_REDIS_REDIS_CLOCK_H

#include "common/proto/redis/codec_resp.h"

/* All times that end in _us are of clock_now_us(). */
struct redis_clock {
	int64_t ahead_us; /* the server's clock minus ours */
	uint64_t due_us;  /* when to ask again */
	bool is_known;
};

/* True: send TIME to the server, and then read the value again. */
static inline bool redis_clock_is_due(const struct redis_clock *c, uint64_t now_us)
{
	return now_us >= c->due_us;
}

/* `reply`: a complete and valid reply to a TIME that was sent at `asked_us` or later. */
void redis_clock_learn(struct redis_clock *c, struct slice reply, uint64_t asked_us,
		       uint64_t now_us);
/* The server's time in milliseconds; 0: not known. */
uint64_t redis_clock_ms(const struct redis_clock *c, uint64_t now_us);

#endif
