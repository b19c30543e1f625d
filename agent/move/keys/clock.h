/* clock.h - tells a key's target when the TTL was read, so that the transfer time does not extend
 * the TTL. See redis_clock.h.
 *
 * Threads, ownership, errors: as pipeline_state.h.
 */
#ifndef TWINRING_AGENT_MOVE_KEYS_CLOCK_H
#define TWINRING_AGENT_MOVE_KEYS_CLOCK_H

#include "agent/move/keys/pipeline_state.h"

/* Call it right after reading a value with a TTL. True: send the value, with *read_ms_out, the time
 * of the read by the target's clock. False: the target's clock must be read first. `read_again` is
 * called after that, unless the key fails. */
bool mover_clock_stamp(struct mover_key *k, void (*read_again)(struct mover_key *k),
		       uint64_t *read_ms_out);

#endif
