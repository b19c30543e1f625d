/* partial_read.h - serves a multi-key read when the cache has only some of its keys. All keys of
 * the read belong to one server.
 *
 * This module splits an MGET or a `get` into the cached values and a request for the other keys.
 * The merged reply has all values in the client's order.
 *
 * Threads:   any.
 * Ownership: a struct partial_read has copies of all that it needs.
 * Errors:    a reply with too few values cannot be merged.
 */
#ifndef TWINRING_PROXY_CACHE_PARTIAL_READ_H
#define TWINRING_PROXY_CACHE_PARTIAL_READ_H

#include "proxy/cache/cached_read.h"
#include "proxy/core/request.h"

struct partial_read {
	enum protocol protocol;
	struct scratch cached; /* the reply without the values that are not cached */
	/* An array of size_t: for each uncached key, the offset in `cached` at which its value
	 * belongs. */
	struct scratch gaps;
	struct scratch asked; /* the uncached keys, encoded as the arguments of a request */
	uint32_t lacking_count;
	uint32_t hits; /* how many cached replies are values rather than misses */
};

/* Returns the cached reply for `key`, or NULL. The reply is valid until the next call. */
typedef const struct cached_reply *cache_lookup_fn(void *ctx, struct slice key);

/* True if the cache is configured for at least one key of the request. */
bool partial_read_is_covered(const struct pool_spec *spec, const struct request *req);

void partial_read_init(struct partial_read *p, enum protocol protocol, const struct request *req,
		       cache_lookup_fn *lookup, void *ctx);
void partial_read_fini(struct partial_read *p);
/* Append the request for the keys that are not cached. */
void partial_read_put_request(const struct partial_read *p, struct scratch *out);
/* Merges the cached values with the server's `reply`, and appends the result. Returns false if
 * `reply` has too few values. */
bool partial_read_merge(const struct partial_read *p, struct slice reply, struct scratch *out);

#endif
