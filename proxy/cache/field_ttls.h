/* field_ttls.h - asks Redis for the earliest expiry among the hash fields that a read covers.
 *
 * Since Redis 7.4 a field can have a TTL of its own. The server reports the expiry only when it
 * actually deletes the field.
 *
 * Threads:   the worker's own.
 * Ownership: a question frees itself when it is answered, or when its link closes.
 * Errors:    count as a TTL of 0.
 */
#ifndef TWINRING_PROXY_CACHE_FIELD_TTLS_H
#define TWINRING_PROXY_CACHE_FIELD_TTLS_H

#include "proxy/cache/cached_read.h"
#include "proxy/server/tracking/report_link.h"

struct ttl_question;

/* `lifetime_ms`: -1 if no field expires. `lacks_field`: a field is missing. Redis also reports that
 * in a field's last millisecond, when a read still finds it. */
typedef void field_ttl_fn(void *ctx, int64_t lifetime_ms, bool lacks_field);

/* The link is ready, and tracks the key. `read` must stay valid until the answer. NULL: there is
 * nothing to ask, and `fn` is not called. */
struct ttl_question *field_ttls_ask(struct report_link *l, const struct cached_read *read,
				    field_ttl_fn *fn, void *ctx);
/* `fn` is no longer called. */
void field_ttls_cancel(struct ttl_question *q);

#endif
