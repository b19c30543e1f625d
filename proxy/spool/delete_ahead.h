/* delete_ahead.h - sends a key's pending delete ahead of a request for that key.
 *
 * A server that has missed a write of a key still has the stale value. So the proxy keeps a pending
 * delete for the key (pending_deletes.h). When a request for the key comes, the proxy sends the
 * delete first, on the same connection. The server runs the two in order, so the request cannot see
 * the stale value. A server can therefore take all requests as soon as it returns, however many
 * deletes are still pending.
 *
 * Threads:   the worker's own.
 * Ownership: the delete holds a reference to the request's snapshot until it is answered.
 * Errors:    a delete that fails stays pending.
 */
#ifndef TWINRING_PROXY_SPOOL_DELETE_AHEAD_H
#define TWINRING_PROXY_SPOOL_DELETE_AHEAD_H

#include "proxy/server/destination.h"
#include "proxy/spool/pending_record.h"

/* Call this just before sending `req` to the server `d`. If `d` has a pending delete for `name`,
 * this sends that delete. The delete goes only to `d`, so do not call this function for a key that
 * is moving between servers of `pool`. Returns false if `d` may still have the stale value; `req`
 * must then not be sent. */
bool delete_ahead_send(struct dest *d, const struct server_pool *pool, const struct request *req,
		       struct pending_name name);

#endif
