/* gutter_redis.h - rewrites a Redis request for the gutter. gutter_gate.h defines the terms.
 *
 * A command that only sets a TTL, such as EXPIRE, becomes a read, so that it cannot extend the TTL
 * of a gutter value. If it asks for a shorter TTL, gutter_ttl.h applies that separately.
 * gutter_ttl.h also sets a TTL on each gutter value that is written.
 *
 * Threads:   the worker's own.
 * Ownership: text is appended to the caller's buffer.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_ROUTES_GUTTER_GUTTER_REDIS_H
#define TWINRING_PROXY_ROUTES_GUTTER_GUTTER_REDIS_H

#include "proxy/core/request.h"

/* Append `req` with its keys replaced by their gutter keys. The reply types do not change. */
void gutter_redis_put_request(const struct pool_spec *pool, const struct request *req,
			      struct scratch *out);
/* A transaction was split over several gutter servers, and `results` has all their results. Append
 * the reply that a single server would have sent for `request`. */
void gutter_redis_put_transaction_reply(struct slice request, struct slice results,
					struct scratch *out);

#endif
