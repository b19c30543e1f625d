/* clock.h - tell the target of a key when its TTL was read: see redis_clock.h.
 *
 * Threads, ownership, errors: as pipeline_state.h.
 */
#ifndef TWINRING_AGENT_MOVE_KEYS_CLOCK_H
#define TWINRING_AGENT_MOVE_KEYS_CLOCK_H

#include "agent/move/keys/pipeline_state.h"

/* For a value with a TTL that was just read. True: it may go to the target, with *read_ms_out.
 * False: the target is asked for its time, and then `read_again` is called, unless the key fails.
 */
bool mover_clock_stamp(struct mover_key *k, void (*read_again)(struct mover_key *k),
		       uint64_t *read_ms_out);

#endif
