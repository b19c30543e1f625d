/* spool_send.h - a worker sends a batch of queued deletes to their server. The server has missed
 * writes of these keys, so the deletes remove its stale values.
 *
 * Threads:   the worker that owns `core`.
 * Ownership: the worker borrows the batch until it posts MAIN_REPLAYED to the main thread.
 * Errors:    deletes that fail stay in their file or list, and are sent again later.
 */
#ifndef TWINRING_PROXY_SPOOL_SPOOL_SEND_H
#define TWINRING_PROXY_SPOOL_SPOOL_SEND_H

#include "proxy/spool/spool.h"

/* Send each delete to its server. If the key now belongs to another server, send the delete there
 * too, because the stale value may have been moved. When all deletes are answered, the main thread
 * gets MAIN_REPLAYED. `replicas` are the other pools that hold the same keys. Before a key is
 * deleted, its value may be compared with the values in those pools, to find out whether it is
 * stale (spool_compare.h). */
void spool_send(struct core *core, struct spool_batch *b, const struct server_pool *const *replicas,
		size_t replica_count);
/* True if the batch came from pending_deletes_next_batch(). */
bool spool_batch_has_pending_deletes(const struct spool_batch *b);
/* The name of the pool that the deletes are for. */
const char *spool_pool_of(const struct spool_batch *b);

#endif
