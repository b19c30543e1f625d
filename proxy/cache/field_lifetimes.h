/* field_lifetimes.h - asks Redis for the earliest expiry among the hash fields that a read covers.
 *
 * Since Redis 7.4 a field can have a TTL of its own. The server reports the expiry only when it
 * actually deletes the field.
 *
 * Threads:   the worker's own.
 * Ownership: a question frees itself when it is answered, or when its link closes.
 * Errors:    count as a TTL of 0.
 */
#ifndef TWINRING_PROXY_CACHE_FIELD_LIFETIMES_H
#define TWINRING_PROXY_CACHE_FIELD_LIFETIMES_H

#include "proxy/cache/cached_read.h"
#include "proxy/server/tracking/report_link.h"

struct lifetime_question;

/* `lifetime_ms`: -1 if no field expires. `lacks_field`: a field is missing. Redis also reports that
 * in a field's last millisecond, when a read still finds it. */
typedef void field_lifetime_fn(void *ctx, int64_t lifetime_ms, bool lacks_field);

/* The link is ready, and tracks the key. `read` must stay valid until the answer. NULL: there is
 * nothing to ask, and `fn` is not called. */
struct lifetime_question *field_lifetimes_ask(struct report_link *l, const struct cached_read *read,
					      field_lifetime_fn *fn, void *ctx);
/* `fn` is no longer called. */
void field_lifetimes_cancel(struct lifetime_question *q);

#endif
