/* replica_progress.h - measures how up to date a replica is, from its replication offset and its
 * primary's offset.
 *
 * A replication link can be up but stalled for a minute, so only offsets prove that a replica keeps
 * up. But the replica of a busy primary is always a little behind, so the offsets are seldom equal.
 * We therefore record a goal: the offset that the primary had at a known time. When the replica
 * reaches the goal, we know that the replica has every write made before that time. Then we record
 * the next goal.
 *
 * Threads:   any; the function reads no clock.
 * Ownership: a plain value. A zeroed value means that nothing is known.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_CLIENT_REPLICA_PROGRESS_H
#define TWINRING_COMMON_CLIENT_REPLICA_PROGRESS_H

#include <stdint.h>

struct replica_progress {
	uint64_t proven_us; /* the replica has all writes up to this time; 0: not known */
	uint64_t goal;	    /* the primary's offset that the replica is to reach next */
	uint64_t goal_us;   /* when the primary had that offset; 0: there is no goal */
};

/* Record that the replica is at `offset`, and that the primary was at `primary_offset` at the time
 * `primary_us`. Both offsets must belong to the same replication id. */
void replica_progress_record(struct replica_progress *p, uint64_t offset, uint64_t primary_offset,
			     uint64_t primary_us);

#endif
