/* stale_items.h - stops the local cache from fetching memcached's stale items.
 *
 * The first `mg` of a stale item gets its lease, and that must be a client's. Only `mg` tells that
 * an item is stale, and only `mg` tells its TTL for certain: up to 1.6.18 at least, `me` says -1
 * both for no TTL and for the last second. So the cache fetches with `mg`, but not the items that
 * it knows to be stale. If a fetch gets a lease even so, a waiting `mg` gets it. Without one, the
 * lease goes back to the server, which changes the cas token.
 *
 * Threads:   the worker's own.
 * Ownership: the requests free themselves.
 * Errors:    are ignored; a mark expires.
 */
#ifndef TWINRING_PROXY_CACHE_STALE_ITEMS_H
#define TWINRING_PROXY_CACHE_STALE_ITEMS_H

#include "proxy/server/destination.h"

/* True: do not fetch the item. It then asks `d` whether the item has changed, for later reads.
 * `lane`: of the client that reads. */
bool stale_item_check(struct dest *d, uint32_t lane, struct slice key, uint64_t key_hash);
/* The request `fetched` has got the item's lease, and no client takes it. */
void stale_item_give_back(struct dest *d, const struct request *fetched, struct slice key,
			  uint64_t token);

#endif
