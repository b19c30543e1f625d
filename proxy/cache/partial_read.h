/* partial_read.h - a read of many keys of one server, of which the cache has some.
 *
 * The server is asked for the other keys, and the reply has all in the client's order.
 *
 * Threads:   the worker's own.
 * Ownership: the request to the server holds the client's request.
 * Errors:    if that request fails, so does the client's.
 */
#ifndef TWINRING_PROXY_CACHE_PARTIAL_READ_H
#define TWINRING_PROXY_CACHE_PARTIAL_READ_H

#include "proxy/cache/cached_read.h"
#include "proxy/server/destination.h"

/* NULL: the cache lacks the key. The reply is valid until the next call. */
typedef const struct cached_reply *cache_lookup_fn(void *ctx, struct slice key);

/* True if the cache is for at least one key of this MGET or `get`. */
bool partial_read_is_covered(const struct pool_spec *spec, const struct request *req);
/* `req` is an MGET or a `get`. False: the cache has none of its keys, and nothing was done. */
bool partial_read_take(struct dest *d, struct request *req, cache_lookup_fn *lookup, void *ctx);

#endif
