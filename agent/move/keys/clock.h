/* clock.h - keeps the transfer of a Redis key from extending its TTL.
 *
 * To move a key, the coordinator reads the remaining TTL from the old server. The coordinator sends
 * the new server (the target) both that TTL and the time of the read, by the target's clock. The
 * target then reduces the TTL by the time that has passed since the read. See redis_clock.h.
 *
 * Threads, ownership, errors: as pipeline_state.h.
 */
#ifndef TWINRING_AGENT_MOVE_KEYS_CLOCK_H
#define TWINRING_AGENT_MOVE_KEYS_CLOCK_H

#include "agent/move/keys/pipeline_state.h"

/* Call this right after reading a value that has a TTL. If it returns true, send the value together
 * with *read_ms_out, the time of the read by the target's clock.
 *
 * If the function returns false, discard the value. The target's clock must be queried first, and
 * the function has started that query. `read_again` is called when the clock is known. If the query
 * fails, `read_again` is not called, and this attempt to move the key fails. */
bool mover_clock_stamp(struct mover_key *k, void (*read_again)(struct mover_key *k),
		       uint64_t *read_ms_out);

#endif
