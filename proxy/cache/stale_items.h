/* stale_items.h - stops the local cache from fetching memcached's stale items (those invalidated
 * with the flag I).
 *
 * The first `mg` of a stale item wins its lease, the right to recache it. A client must get that
 * lease, not the cache. But the cache has to fetch with `mg`: only `mg` tells that an item is
 * stale, and only `mg` gives a reliable TTL. (Up to 1.6.18 at least, `me` says -1 both for no TTL
 * and for an item's last second.) So the cache does not fetch the items that it knows to be stale
 * (shared/stale_marks.h).
 *
 * If a fetch wins a lease anyway, it passes the lease to a waiting client's `mg`. If there is none,
 * it returns the lease to the server, which changes the item's cas token.
 *
 * Threads:   the worker's own.
 * Ownership: the requests free themselves.
 * Errors:    are ignored, because an item's stale mark expires by itself.
 */
#ifndef TWINRING_PROXY_CACHE_STALE_ITEMS_H
#define TWINRING_PROXY_CACHE_STALE_ITEMS_H

#include "proxy/server/destination.h"

/* Returns true if the item is known to be stale, and must not be fetched. In that case it also asks
 * `d` whether the item has changed, for later reads. `lane` identifies the reading client. */
bool stale_item_check(struct dest *d, uint32_t lane, struct slice key, uint64_t key_hash);
/* Return the lease that the request `fetched` has won, because no client takes it. */
void stale_item_give_back(struct dest *d, const struct request *fetched, struct slice key,
			  uint64_t token);

#endif
