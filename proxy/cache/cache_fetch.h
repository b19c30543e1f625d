/* cache_fetch.h - fetches the reply for a new cache entry from its server.
 *
 * With Redis that takes two steps. First the server starts tracking the key, and returns its TTL.
 * Only then is the read sent, so the server reports every change that the reply does not include.
 * With memcached it takes one `mg`.
 *
 * Threads:   the worker's own.
 * Ownership: a fetch frees itself when its reply has come.
 * Errors:    the entry is dropped; the waiting reads go to the server, or get the error.
 */
#ifndef TWINRING_PROXY_CACHE_CACHE_FETCH_H
#define TWINRING_PROXY_CACHE_CACHE_FETCH_H

#include "proxy/cache/cache_table.h"

/* Sets e->fetch, and lowers e->until_us. `lane` identifies the client whose read causes the fetch.
 * `trackers` is NULL for memcached. For Redis, its connection to `d` must be ready. */
void cache_fetch_begin(struct cache_entry *e, struct dest *d, uint32_t lane,
		       struct waiting_reads *all, struct trackers *trackers);
/* True if a fetch has sent this request. */
bool cache_fetch_owns(const struct request *req);

#endif
