/* moved_keys.h - drops the cache entries that become invalid when the servers of their pool change.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_CACHE_MOVED_KEYS_H
#define TWINRING_PROXY_CACHE_MOVED_KEYS_H

#include "proxy/cache/cache_table.h"

/* Call it when `next` is about to replace the table's pool. Drops an entry if `next` assigns its
 * key to another server, or if a ring change is moving the key. Also drops the entries that are
 * being fetched. */
void moved_keys_drop(struct cache_table *t, const struct server_pool *next);

#endif
