/* conn_inspect.h - queues a request, with what some connections do before and after that.
 *
 * They log in again, reread a label, plan a check, send scripts or ASKING, keep the bytes for a
 * retry, or stamp a write for the local cache. Other connections test only `inspects_requests`.
 *
 * Threads:   the worker's own.
 * Ownership: nothing is kept here.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_INSPECT_H
#define TWINRING_PROXY_SERVER_CONN_CONN_INSPECT_H

#include "proxy/server/conn/conn_queue.h"

void conn_queue_inspected(struct conn *c, struct request *req);

/* Append to the queue and to the output. */
static inline void conn_queue(struct conn *c, struct request *req)
{
	if (c->inspects_requests || req->info->scripts) conn_queue_inspected(c, req);
	else conn_queue_plain(c, req);
}

/* Like conn_queue(), for a request to a Cluster that is not a retry yet. It gets its bytes in
 * `sent`. */
void conn_queue_kept(struct conn *c, struct request *req);

#endif
