/* read_only.h - what a listener with `read_only` refuses, as a replica would.
 *
 * Threads:   any; the function is pure.
 * Ownership: the error is static.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_REDIS_READ_ONLY_H
#define TWINRING_PROXY_REDIS_READ_ONLY_H

#include "common/proto/codec.h"
#include "proxy/session/session.h"

/* The whole error reply for a Redis command; NULL if the client may send it. */
const char *read_only_refusal(const struct session *s, const struct op_info *info);

#endif
