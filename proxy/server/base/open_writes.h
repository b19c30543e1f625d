/* open_writes.h - tracks the writes in flight on one connection, so that the local cache does not
 * serve their keys meanwhile.
 *
 * Each write marks the stamps of its keys (shared/write_stamps.h) until it is answered. This is
 * done in the connection because every write passes one, whichever command, route or retry has
 * created it. Only pools with a local cache use this.
 *
 * Threads:   the worker's own.
 * Ownership: the connection's.
 * Errors:    a request that cannot be read counts as a write of any key of its server.
 */
#ifndef TWINRING_PROXY_SERVER_BASE_OPEN_WRITES_H
#define TWINRING_PROXY_SERVER_BASE_OPEN_WRITES_H

#include "proxy/core/request.h"

struct open_writes;

/* True if the request may change a key or its TTL. */
bool request_may_write(const struct request *req, enum protocol protocol);
/* `req` must already have its `queued_at`. Allocates *writes at the first write. */
void open_writes_add(struct open_writes **writes, struct core *core, const struct server_pool *pool,
		     uint64_t server_id, const struct request *req);
/* End the writes before `oldest`, the oldest unanswered request. Pass NULL if all are answered. */
void open_writes_settle(struct open_writes *writes, const struct request *oldest);
/* Ends all writes, and frees *writes. Does nothing if *writes is NULL. */
void open_writes_free(struct open_writes **writes);

#endif
