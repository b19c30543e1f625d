/* conn_inspect.h - what some connections do before and after they queue a request.
 *
 * They log in again, reread a label, plan a check, send ASKING, keep the bytes for a retry, or
 * stamp a write for the local cache. Other connections test only `inspects_requests`.
 *
 * Threads:   the worker's own.
 * Ownership: nothing is kept here.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_INSPECT_H
#define TWINRING_PROXY_SERVER_CONN_INSPECT_H

#include "proxy/server/conn.h"

/* For a new connection. Logins, labels and checks may set `inspects_requests` later. */
static inline bool conn_inspects_from_start(const struct server_pool *pool)
{
	return pool->has_local_cache || pool->slots;
}

/* True if conn_queue_kept() has more to do than to keep the request's head. */
static inline bool conn_inspects_kept(const struct conn *c, const struct request *req)
{
	return c->owes_login || c->dest->pool->has_local_cache || req->sent_buf || req->body.n > 0;
}

void conn_queue_inspected(struct conn *c, struct request *req);

#endif
