/* open_writes.h - tracks the writes in flight on one connection, so that the local cache does not
 * serve their keys meanwhile.
 *
 * Each key has a *stamp*, a counter that tells the local caches of all workers about writes
 * (shared/write_stamps.h). Each server and each slot of a Cluster also has a stamp, which is used
 * for writes whose keys are unknown. Until a write is answered, its stamps are *marked*: they show
 * a write in flight. The connection does the marking, because only the connection sees every write,
 * including those that routes and retries create. Only pools with a local cache use this module.
 *
 * Threads:   the worker's own.
 * Ownership: the connection owns the struct.
 * Errors:    a request that cannot be parsed counts as a write of all keys of its server.
 */
#ifndef TWINRING_PROXY_SERVER_BASE_OPEN_WRITES_H
#define TWINRING_PROXY_SERVER_BASE_OPEN_WRITES_H

#include "proxy/core/request.h"

struct open_writes;

/* True if the request may change a key or its TTL. */
bool request_may_write(const struct request *req, enum protocol protocol);
/* If `req` is a write, mark its stamps. Call it after `req` was queued, so that `queued_at` is set.
 * Allocates *writes at the first write. */
void open_writes_add(struct open_writes **writes, struct core *core, const struct server_pool *pool,
		     uint64_t server_id, const struct request *req);
/* Unmark the stamps of all writes that are older than `oldest`, which is the connection's oldest
 * unanswered request. Pass NULL if all requests are answered. */
void open_writes_settle(struct open_writes *writes, const struct request *oldest);
/* Unmarks the stamps of all writes, and frees *writes. Does nothing if *writes is NULL. */
void open_writes_free(struct open_writes **writes);

#endif
