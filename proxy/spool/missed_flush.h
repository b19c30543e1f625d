/* missed_flush.h - records that a server has missed a flush, as two entries in its list of pending
 * deletes (pending_deletes.h).
 *
 * PENDING_FLUSH keeps the server unavailable until it has been flushed. PENDING_WATCH detects a
 * ring change in the meantime. Such a change may move the server's stale values to any other
 * server, so all servers are flushed when it is over.
 *
 * Threads:   any worker.
 * Ownership: `pool` is borrowed. During a ring change, pass the pool with the current ring.
 * Errors:    none; the memory limit does not apply to these entries.
 */
#ifndef TWINRING_PROXY_SPOOL_MISSED_FLUSH_H
#define TWINRING_PROXY_SPOOL_MISSED_FLUSH_H

#include "proxy/spool/pending_deletes.h"

enum pending_result missed_flush_record(const struct server_pool *pool,
					const struct pool_server *server);
/* Process the PENDING_WATCH entry of `list`. `epoch` is the entry's key: the ring's epoch when the
 * flush was missed. Returns true if the entry can be removed. */
bool missed_flush_watch(const struct server_pool *pool, struct pending_list *list,
			struct slice epoch);

#endif
