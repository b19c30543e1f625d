/* field_ttls.h - asks Redis for the earliest expiry among the hash fields, or the set members,
 * that a read covers.
 *
 * Since Redis 7.4 a field can have a TTL of its own, and since 8.12 a member; "field" means both
 * here. The server sends an invalidation only when it actually deletes the field, which can be some
 * time after the field has expired. So the cache must know the TTL, or it would serve an expired
 * field until the invalidation arrives.
 *
 * Threads:   the worker's own.
 * Ownership: a struct ttl_question frees itself when it is answered, or when its connection closes.
 * Errors:    an error counts as a TTL of 0.
 */
#ifndef TWINRING_PROXY_CACHE_FIELD_TTLS_H
#define TWINRING_PROXY_CACHE_FIELD_TTLS_H

#include "proxy/cache/cached_read.h"
#include "proxy/server/tracking/report_link.h"

struct ttl_question;

/* Called with the earliest TTL, which is -1 if no field expires. `lacks_field` is true if HPTTL has
 * reported a field as missing. That does not prove that the field is gone: HPTTL also reports a
 * field as missing during the last millisecond before it expires, when a read may still find it. */
typedef void field_ttl_fn(void *ctx, int64_t ttl_ms, bool lacks_field);

/* Asks for the TTLs over `l`, the connection that carries the server's invalidations. That
 * connection must be ready, and must be tracking the key. `read` must stay valid until the answer.
 * If `read` is not a command of hashes or sets, or if the server does not support such TTLs, this
 * returns NULL and never calls `fn`. */
struct ttl_question *field_ttls_ask(struct report_link *l, const struct cached_read *read,
				    field_ttl_fn *fn, void *ctx);
/* After this, `fn` will not be called. */
void field_ttls_cancel(struct ttl_question *q);

#endif
