/* stale_items.h - stops the local cache from fetching memcached's stale items (those invalidated
 * with the meta flag I).
 *
 * memcached gives the first `mg` of a stale item a lease, the right to recache the item. That lease
 * must go to a client and not to the proxy, because only a client can compute the new value. But
 * the local cache fetches items with `mg` too, so a fetch could win the lease. To prevent that, the
 * proxy records a "stale mark" in its own memory for each item that it knows to be stale
 * (shared/stale_marks.h). The cache does not fetch an item that has a stale mark.
 *
 * A fetch can still win a lease, for example if the item was invalidated through another proxy. The
 * fetch then passes the lease to a waiting client's `mg`. If no `mg` is waiting, the fetch gives
 * the lease back: it invalidates the item again, by sending `md` with the flag I. As a side effect,
 * the item's cas token changes.
 *
 * The cache cannot avoid `mg`, because only `mg` shows that an item is stale, and only `mg` gives a
 * reliable TTL. The debug command `me` also shows a TTL. But up to memcached 1.6.18 at least, `me`
 * reports -1 both for an item without expiry and for an item in its last second.
 *
 * Threads:   the worker's own.
 * Ownership: the requests free themselves.
 * Errors:    are ignored, because an item's stale mark expires by itself.
 */
#ifndef TWINRING_PROXY_CACHE_STALE_ITEMS_H
#define TWINRING_PROXY_CACHE_STALE_ITEMS_H

#include "proxy/server/destination.h"

/* Returns true if the item is known to be stale, and must not be fetched. In that case the function
 * also asks the server `d`, in the background, for the item's cas token. Once that token changes or
 * the item is gone, the stale mark is removed, and the cache may fetch the item again. `lane`
 * identifies the reading client. */
bool stale_item_check(struct dest *d, uint32_t lane, struct slice key, uint64_t key_hash);
/* Give back the lease that the request `fetched` has won, by invalidating the item again. Call
 * it if no client takes the lease. `token` is the item's cas token. */
void stale_item_give_back(struct dest *d, const struct request *fetched, struct slice key,
			  uint64_t token);

#endif
