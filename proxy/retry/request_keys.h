/* request_keys.h - the keys of a queued Redis request, as sorted digests.
 *
 * Threads:   the worker's own.
 * Ownership: a zeroed struct has not been read yet; request_keys_fini() frees the digests.
 * Errors:    a request that cannot be parsed any more has no digests.
 */
#ifndef TWINRING_PROXY_RETRY_REQUEST_KEYS_H
#define TWINRING_PROXY_RETRY_REQUEST_KEYS_H

#include "proxy/core/request.h"

struct request_keys {
	uint64_t *digests; /* each is a hash of the pool and one key; NULL: not read yet */
	uint32_t count;
};

/* `req` must have its bytes in `sent`. Does nothing if `keys` has already been read. */
void request_keys_read(struct request_keys *keys, const struct request *req);
void request_keys_fini(struct request_keys *keys);
bool request_keys_overlap(const struct request_keys *a, const struct request_keys *b);

#endif
