/* write_stamps.h - how the local caches of all workers learn of this proxy's own writes.
 *
 * Each key has a *stamp*, a 64-bit counter. Its upper half counts all writes that have ever begun,
 * and its lower half counts the writes that are in flight. A cache reads the stamp before it sends
 * a read to the server. The cache may store the reply only if the stamp showed no write in flight.
 * It may then serve the reply only while the stamp is unchanged. Keys with the same hash share a
 * stamp, which only costs a few more misses.
 *
 * Threads:   any; stamps are atomic.
 * Ownership: static memory, 2 MiB. It is not touched until a pool has a local cache.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SHARED_WRITE_STAMPS_H
#define TWINRING_PROXY_SHARED_WRITE_STAMPS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/slice.h"

enum {
	KEY_STAMPS = 1 << 18,
	SERVER_STAMPS = 1 << 10,
	STAMP_OF_ALL = KEY_STAMPS + SERVER_STAMPS, /* a stamp that applies to every key */
};

extern uint64_t write_stamps[STAMP_OF_ALL + 1];

uint64_t stamp_hash(struct slice key);

static inline uint32_t stamp_of_key(uint64_t hash)
{
	return (uint32_t)(hash % KEY_STAMPS);
}

/* Returns the index of the stamp that applies to every key of a server. That stamp is for writes
 * whose keys are not known. */
static inline uint32_t stamp_of_server(uint64_t server_id)
{
	return KEY_STAMPS + (uint32_t)(server_id % SERVER_STAMPS);
}

/* Returns the index of the stamp that applies to every key of a Cluster's slot. `slot` is
 * request.slot, which is the slot's number plus 1. */
static inline uint32_t stamp_of_slot(uint32_t slot)
{
	return stamp_of_key(slot);
}

static inline uint64_t stamp_read(uint32_t stamp)
{
	return __atomic_load_n(&write_stamps[stamp], __ATOMIC_ACQUIRE);
}

/* True if a stamp with this value has no write in flight. `value` may also be the sum of several
 * stamps. */
static inline bool stamp_is_at_rest(uint64_t value)
{
	return (uint32_t)value == 0;
}

void stamp_begin_write(uint32_t stamp);
void stamp_end_write(uint32_t stamp);
/* Record a write that has already ended. */
void stamp_change(uint32_t stamp);

#endif
