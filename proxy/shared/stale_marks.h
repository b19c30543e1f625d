/* stale_marks.h - the items of memcached that this proxy knows to be stale.
 *
 * The local caches must not fetch such an item: cache/stale_items.h. A mark ends when the item has
 * another cas token, and after a minute at the latest. A key takes its place in the table from any
 * other key. `key_hash` comes from stamp_hash().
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
/* 0: the key has no mark. */
uint64_t stale_mark_read(uint64_t key_hash, uint64_t now_us);
/* The server has returned the item's cas token after stale_mark_read() gave `mark`. The mark keeps
 * the first token, and ends at any other. */
void stale_mark_see_token(uint64_t key_hash, uint64_t mark, uint64_t token);

#endif
