/* missed_flush.h - records that a server has missed a flush. Each server has a list of pending
 * deletes, which the proxy sends when the server returns (pending_deletes.h). A missed flush adds
 * two entries to that list:
 *
 * - PENDING_FLUSH keeps clients away from the server until the proxy has flushed that server.
 * - PENDING_WATCH detects whether the pool's ring changes before the proxy has flushed the server.
 *   A ring change may move the server's stale values to any other server, so all servers are
 *   flushed after such a change.
 *
 * Threads:   any worker.
 * Ownership: `pool` is borrowed. During a ring change, a pool has a second struct server_pool for
 *            its future ring, `pool->next`. Pass `pool`, not `pool->next`.
 * Errors:    none; the memory limit for pending deletes does not apply to these two entries.
 */
#ifndef TWINRING_PROXY_SPOOL_MISSED_FLUSH_H
#define TWINRING_PROXY_SPOOL_MISSED_FLUSH_H

#include "proxy/spool/pending_deletes.h"

enum pending_result missed_flush_record(const struct server_pool *pool,
					const struct pool_server *server);
/* Process the PENDING_WATCH entry of `list`. `epoch` is the text that the entry stores in place of
 * a key. That text is the version number that the ring had when the flush was missed, or "moving"
 * if the ring was changing then. If the ring has changed since, this records a missed flush for
 * every server. Returns true if the entry can be removed. */
bool missed_flush_watch(const struct server_pool *pool, struct pending_list *list,
			struct slice epoch);

#endif
