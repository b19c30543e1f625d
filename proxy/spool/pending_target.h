/* pending_target.h - during a ring change, records a key's pending delete for the key's new server
 * too. A pending delete (pending_deletes.h) removes a stale value from a server that has missed a
 * write. Each server has a list of pending deletes.
 *
 * The stale value may already have been moved to the new server, so the old server's pending delete
 * is sent to both servers. But the proxy may lose its pending deletes before it has sent them, for
 * example in a crash. The host's agent keeps the coordinator informed of which servers have pending
 * deletes, and after a loss the coordinator flushes only those servers. So the new server needs an
 * entry in its own list. Without that entry, the new server would not be flushed, and would keep
 * the stale value.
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
/* True if the key's entry in `list` should not be sent yet. That is the case if `list` belongs to
 * the key's new server, and the old server still has a pending delete for the key. The old server's
 * delete goes to both servers, so it covers this entry. Sending this entry's delete earlier would
 * gain nothing, and could remove a fresh value that another proxy has written. */
bool pending_target_waits(const struct server_pool *pool, const struct pending_list *list,
			  struct slice key);

#endif
