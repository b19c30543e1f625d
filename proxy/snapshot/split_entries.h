/* split_entries.h - gives split pools (core/split_pools.h) an entry without a listener.
 *
 * Workers keep the state of a client's pool by the number of its entry in the snapshot. The entries
 * of split pools follow those of all possible listeners, so only SELECT leads to them. A pool keeps
 * its number from one snapshot to the next.
 *
 * Threads:   main builds; any thread reads.
 * Errors:    a pool for which no number is left gets no entry, so SELECT refuses its database.
 */
#ifndef TWINRING_PROXY_SNAPSHOT_SPLIT_ENTRIES_H
#define TWINRING_PROXY_SNAPSHOT_SPLIT_ENTRIES_H

#include "proxy/snapshot/snapshot_input.h"

enum { SPLIT_ENTRIES_MAX = 256, ENTRIES_MAX = LISTENERS_MAX + SPLIT_ENTRIES_MAX };

struct entry_list {
	const struct route *const *at; /* [count]; NULL: the entry leads nowhere */
	uint32_t count;
};

/* The length of the snapshot's arrays of entries. */
uint32_t split_entries_room(const struct topology *t, uint32_t listener_count);
/* The number for the pool's entry; ENTRIES_MAX: it needs none, or none is left. `entries` must have
 * those of the listeners. `before` are those of the snapshot before. */
uint32_t split_entries_choose(struct entry_list entries, struct entry_list before,
			      const struct pool_spec *pool);
/* The number of the pool's entry; ENTRIES_MAX: it has none. */
uint32_t split_entries_find(struct entry_list entries, const char *pool);

#endif
