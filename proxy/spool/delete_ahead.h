/* delete_ahead.h - sends a key's pending delete ahead of a request for that key.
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

/* `req` is about to go to `d`, which is the only server of `pool` that can have `name`. False: the
 * server may answer with a stale value, so `req` must not be sent. */
bool delete_ahead_send(struct dest *d, const struct server_pool *pool, const struct request *req,
		       struct pending_name name);

#endif
