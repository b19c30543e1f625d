/* missed_flush.h - the pending deletes for a server that has missed a flush.
 *
 * One entry keeps the server unavailable until it has been flushed. A second entry watches the
 * ring: if keys move meanwhile, stale values may reach any server. All servers are then flushed
 * when the transition is over.
 *
 * Threads:   any worker.
 * Ownership: `pool` is the current ring.
 * Errors:    none; the memory limit does not apply to these entries.
 */
#ifndef TWINRING_PROXY_SPOOL_MISSED_FLUSH_H
#define TWINRING_PROXY_SPOOL_MISSED_FLUSH_H

#include "proxy/spool/pending_deletes.h"

enum pending_result missed_flush_record(const struct server_pool *pool,
					const struct pool_server *server);
/* Check the PENDING_WATCH entry of `list` whose key is `epoch`. True: the entry is done. */
bool missed_flush_watch(const struct server_pool *pool, struct pending_list *list,
			struct slice epoch);

#endif
