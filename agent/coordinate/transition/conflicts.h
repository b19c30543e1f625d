/* conflicts.h - finds the keys of a storage pool that have two values, for the pool's status.
 *
 * A transition may move a key to a server that already has a key of that name. This is a conflict.
 * Clients then see the existing value. The server also keeps the moved value
 * (common/proto/redis/redis_import.h), until an operator deletes it.
 *
 * This module asks each server for its conflicts: repeatedly while keys move, and once afterwards.
 * From then on it keeps asking only the servers that have conflicts.
 *
 * Threads:   the loop's; nothing blocks. on_change is called by the loop, never by the functions
 *            here.
 * Ownership: pools are borrowed for the call.
 * Errors:    a server that does not answer is asked until it does.
 */
#ifndef TWINRING_AGENT_COORDINATE_TRANSITION_CONFLICTS_H
#define TWINRING_AGENT_COORDINATE_TRANSITION_CONFLICTS_H

#include <jansson.h>

#include "agent/server/primary_watch.h"
#include "common/model/pool/topology.h"
#include "common/net/io.h"

struct conflicts;

struct conflicts *conflicts_new(struct io_loop *l, void (*on_change)(void *ctx), void *ctx);
/* Tell the module which servers to ask. Call it in each pass of the coordinator over a storage
 * pool. `next` is the next ring, or NULL when no keys move. */
void conflicts_follow(struct conflicts *c, uint64_t epoch, const struct pool_spec *ring,
		      const struct pool_spec *next, const struct primary_watch *primaries);
/* Append to `warnings` one sentence for each server that has conflicts. `c` may be NULL. */
void conflicts_describe(const struct conflicts *c, json_t *warnings);
/* Sets *c to NULL; NULL is a no-op. */
void conflicts_free(struct conflicts **c);

#endif
