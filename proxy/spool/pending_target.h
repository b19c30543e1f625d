/* pending_target.h - records a moving key's pending delete for its new server too.
 *
 * The stale value may be there already. If the pending deletes are lost, the coordinator flushes
 * only the servers that had pending deletes.
 *
 * Threads:   any worker.
 * Ownership: all is borrowed.
 * Errors:    as pending_delete_add().
 */
#ifndef TWINRING_PROXY_SPOOL_PENDING_TARGET_H
#define TWINRING_PROXY_SPOOL_PENDING_TARGET_H

#include "proxy/spool/pending_deletes.h"

/* For a key that has a pending delete in `list`. `pool` is the current ring. Does nothing if no
 * ring change is in progress, or if the key goes to the server of that list. */
void pending_target_add(const struct server_pool *pool, const struct pending_list *list,
			struct slice key);
/* True if `list` belongs to the key's new server, and the old server has a pending delete for the
 * key too. That delete serves both servers. Until it succeeds, each attempt at the new server would
 * remove what other hosts have written. */
bool pending_target_waits(const struct server_pool *pool, const struct pending_list *list,
			  struct slice key);

#endif
