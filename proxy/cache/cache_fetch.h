/* cache_fetch.h - fetches the reply for a new cache entry from its server.
 *
 * With Redis a fetch takes two steps. First the proxy asks the server to track the key (CLIENT
 * TRACKING) and to return its TTL. Only then does the proxy send the read. In this order no change
 * is missed: either the reply includes the change, or the server sends an invalidation for it. With
 * memcached a fetch is one `mg`.
 *
 * While a fetch is in flight, identical reads from clients wait for its reply (waiting_reads.h).
 *
 * Threads:   the worker's own.
 * Ownership: a fetch frees itself when its reply has come.
 * Errors:    the entry is dropped; the waiting reads are sent to the server, or get the error.
 */
#ifndef TWINRING_PROXY_CACHE_CACHE_FETCH_H
#define TWINRING_PROXY_CACHE_CACHE_FETCH_H

#include "proxy/cache/cache_table.h"

/* Starts to fetch the reply for `e` from the server `d`. Sets e->fetch, and limits e->until_us to
 * the cache's `max_age_ms`. `lane` is the id of the client whose read has triggered the fetch.
 * `trackers` is NULL for memcached. For Redis, the connection that carries the invalidations of `d`
 * must be ready. */
void cache_fetch_begin(struct cache_entry *e, struct dest *d, uint32_t lane,
		       struct waiting_reads *all, struct trackers *trackers);
/* True if a fetch has sent this request. */
bool cache_fetch_owns(const struct request *req);

#endif
