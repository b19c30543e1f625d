/* gutter_redis.h - rewrites a Redis request for a gutter server.
 *
 * While a server is unavailable, other servers of its pool stand in for it as gutter servers. They
 * store its keys as gutter values, under separate names (gutter keys). gutter_gate.h has more.
 *
 * A command that only sets a TTL, such as EXPIRE, becomes a read, so that it cannot extend the TTL
 * of a gutter value. If such a command asks for a shorter TTL, gutter_ttl.h sends separate commands
 * to shorten it. gutter_ttl.h also sets a TTL on each gutter value that is written.
 *
 * Threads:   the worker's own.
 * Ownership: text is appended to the caller's buffer.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_ROUTES_GUTTER_GUTTER_REDIS_H
#define TWINRING_PROXY_ROUTES_GUTTER_GUTTER_REDIS_H

#include "proxy/core/request.h"

/* Append `req` with its keys replaced by their gutter keys. The server's reply to the new request
 * has the type that the client expects, so it needs no rewriting. */
void gutter_redis_put_request(const struct pool_spec *pool, const struct request *req,
			      struct scratch *out);
/* Call it if the transaction `request` was split over several gutter servers. Appends the replies
 * that a single server would have sent: +OK for MULTI, +QUEUED for each command, and finally
 * `results`, which is the merged reply to EXEC. */
void gutter_redis_put_transaction_reply(struct slice request, struct slice results,
					struct scratch *out);

#endif
