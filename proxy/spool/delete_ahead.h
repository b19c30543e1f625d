/* delete_ahead.h - sends a key's pending delete (pending_deletes.h) ahead of a request for that
 * key.
 *
 * This lets a server take all requests as soon as it returns, however many deletes are still
 * pending.
 *
 * Threads:   the worker's own.
 * Ownership: the delete keeps the request's view until it is answered.
 * Errors:    a delete that fails stays pending.
 */
#ifndef TWINRING_PROXY_SPOOL_DELETE_AHEAD_H
#define TWINRING_PROXY_SPOOL_DELETE_AHEAD_H

#include "proxy/server/destination.h"
#include "proxy/spool/pending_record.h"

/* Send the pending delete `name` to `d`, if there is one. Call it just before sending `req` to `d`,
 * which must be the only server of `pool` that can have the key. Returns false if the server may
 * still answer with a stale value; `req` must then not be sent. */
bool delete_ahead_send(struct dest *d, const struct server_pool *pool, const struct request *req,
		       struct pending_name name);

#endif
