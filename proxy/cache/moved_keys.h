/* moved_keys.h - which entries of a cache cannot stay when their pool changes.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_CACHE_MOVED_KEYS_H
#define TWINRING_PROXY_CACHE_MOVED_KEYS_H

#include "proxy/cache/cache_table.h"

/* `next` replaces the table's pool. Drops the entries whose key gets another server or begins to
 * move, and those that are being fetched. */
void moved_keys_drop(struct cache_table *t, const struct server_pool *next);

#endif
