/* pending_target.h - during a ring change, records a key's pending delete (pending_deletes.h) for
 * the key's new server too.
 *
 * The stale value may already have been moved to the new server. That server needs an entry of its
 * own in case the pending deletes are lost: the coordinator then flushes only the servers that had
 * pending deletes.
 *
 * Threads:   any worker.
 * Ownership: all is borrowed.
 * Errors:    as pending_delete_add().
 */
#ifndef TWINRING_PROXY_SPOOL_PENDING_TARGET_H
#define TWINRING_PROXY_SPOOL_PENDING_TARGET_H

#include "proxy/spool/pending_deletes.h"

/* Call it for a key that has a pending delete in `list`. `pool` has the current ring. Does nothing
 * if no ring change is in progress, or if the key's new server is the server of `list`. */
void pending_target_add(const struct server_pool *pool, const struct pending_list *list,
			struct slice key);
/* True if the entry in `list` should not be sent yet: `list` belongs to the key's new server, and
 * the old server still has a pending delete for the key. The old server's delete is sent to both
 * servers. Until it succeeds, each attempt at the new server would only remove values that other
 * hosts have written since. */
bool pending_target_waits(const struct server_pool *pool, const struct pending_list *list,
			  struct slice key);

#endif
