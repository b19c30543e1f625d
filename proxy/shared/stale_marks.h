/* stale_marks.h - marks the memcached items that this proxy knows to be stale. An item is *stale*
 * if it was invalidated with the meta flag I.
 *
 * The first `mg` that reads a stale item wins the right to recache it, that is, to store a fresh
 * value. That right must go to a client, because the proxy cannot recache anything. So the proxy's
 * local caches must not fetch a marked item (cache/stale_items.h). A mark ends when the item's cas
 * token changes, and after a minute at the latest. If two keys hash to the same place in the table,
 * the newer mark overwrites the older. `key_hash` comes from stamp_hash().
 *
 * Threads:   any; marks are atomic.
 * Ownership: static memory, 128 KiB. It is not touched until a pool has a local cache.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SHARED_STALE_MARKS_H
#define TWINRING_PROXY_SHARED_STALE_MARKS_H

#include <stdint.h>

void stale_mark_set(uint64_t key_hash, uint64_t now_us);
void stale_mark_clear(uint64_t key_hash);
/* Returns the key's mark, an opaque value, or 0 if the key has none. */
uint64_t stale_mark_read(uint64_t key_hash, uint64_t now_us);
/* Report the item's current cas token. `mark` is what stale_mark_read() returned before the token
 * was read. The first call stores the token in the mark. A later call with a different token ends
 * the mark. */
void stale_mark_see_token(uint64_t key_hash, uint64_t mark, uint64_t token);

#endif
