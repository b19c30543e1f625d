/* replica_progress.h - how up to date a replica is, judged by its offset and that of its primary.
 *
 * A link can be up but stalled for a minute, so only offsets prove that a replica keeps up. A
 * replica of a busy primary is always a little behind. So it gets a goal: an offset that the
 * primary had at a known time. Reaching the goal proves that the replica has all writes up to that
 * time. It then gets the next goal.
 *
 * Threads:   any; the function reads no clock.
 * Ownership: a plain value. A zeroed value means that nothing is known.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_CLIENT_REPLICA_PROGRESS_H
#define TWINRING_COMMON_CLIENT_REPLICA_PROGRESS_H

#include <stdint.h>

struct replica_progress {
	uint64_t
	    proven_us;	  /* the replica has all that the primary had at this time; 0: not known */
	uint64_t goal;	  /* the primary's offset that the replica is to reach next */
	uint64_t goal_us; /* when the primary had that offset; 0: there is no goal */
};

/* The replica has `offset`, and the primary had `primary_offset` at `primary_us`. Both offsets
 * belong to one replication history. */
void replica_progress_note(struct replica_progress *p, uint64_t offset, uint64_t primary_offset,
			   uint64_t primary_us);

#endif
