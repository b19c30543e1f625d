/* cache_fetch.h - fetches the reply for a new entry from its server.
 *
 * Redis takes two steps. First the server tracks the key and returns its TTL; then it gets the
 * read. So it reports every change that is not in the reply. memcached gets one `mg`.
 *
 * Threads:   the worker's own.
 * Ownership: a fetch frees itself when its reply has come.
 * Errors:    the entry is dropped; the waiting reads go to the server, or get the error.
 */
#ifndef TWINRING_PROXY_CACHE_CACHE_FETCH_H
#define TWINRING_PROXY_CACHE_CACHE_FETCH_H

#include "proxy/cache/cache_table.h"

/* Sets e->fetch, and lowers e->until_us. `lane`: of the client that has asked. `trackers`: NULL for
 * memcached; else their link to `d` is ready. */
void cache_fetch_begin(struct cache_entry *e, struct dest *d, uint32_t lane,
		       struct waiting_reads *all, struct trackers *trackers);
/* True if a fetch has sent this request. */
bool cache_fetch_owns(const struct request *req);

#endif
