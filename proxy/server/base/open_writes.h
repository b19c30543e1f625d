/* open_writes.h - stamps the writes of one connection while they are in flight.
 *
 * Only for pools with a local cache: shared/write_stamps.h. Every write passes a connection,
 * whichever command, route or retry has made it.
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
/* `req` has got its `queued_at`. Allocates *writes at the first write. */
void open_writes_add(struct open_writes **writes, struct core *core, const struct server_pool *pool,
		     uint64_t server_id, const struct request *req);
/* The requests before `oldest` are answered; NULL: all are. */
void open_writes_settle(struct open_writes *writes, const struct request *oldest);
/* Settles all. Does nothing for NULL. */
void open_writes_free(struct open_writes **writes);

#endif
