/* server_index.h - finds the servers of a large pool by name, in logarithmic time.
 *
 * Threads:   any; the functions are pure.
 * Ownership: the index is in the arena, and borrows the pool's servers.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_SERVER_INDEX_H
#define TWINRING_COMMON_MODEL_POOL_SERVER_INDEX_H

#include "common/base/arena.h"
#include "common/model/pool/topology.h"

struct server_index {
	const struct server_spec **sorted;
	uint32_t count;
};

/* `pool` may be NULL. */
struct server_index server_index_of(struct arena *a, const struct pool_spec *pool);
/* Returns NULL if the pool has no such server. */
const struct server_spec *server_index_find(const struct server_index *index, const char *name);

#endif
