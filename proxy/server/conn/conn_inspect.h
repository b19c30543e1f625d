/* conn_inspect.h - queues a request on a server connection, with the extra steps that some
 * connections need.
 *
 * Before the request, a connection may have to log in again, load scripts, or send ASKING. It may
 * have to reread the key twinring:label, which shows whether our topology is outdated. It may also
 * have to schedule a WAIT for the replicas, keep the request's bytes for a retry, or tell the local
 * cache about a write. A connection that needs any of these steps has the flag `inspects_requests`.
 * For all other connections, the only cost is a test of that flag.
 *
 * Threads:   the worker's own.
 * Ownership: nothing is kept here.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_INSPECT_H
#define TWINRING_PROXY_SERVER_CONN_CONN_INSPECT_H

#include "proxy/server/conn/conn_queue.h"

void conn_queue_inspected(struct conn *c, struct request *req);

/* Append `req` to the connection's queue, and its bytes to the connection's output. */
static inline void conn_queue(struct conn *c, struct request *req)
{
	if (c->inspects_requests || req->info->scripts) conn_queue_inspected(c, req);
	else conn_queue_plain(c, req);
}

/* Use this instead of conn_queue() when a request is sent to a Redis Cluster, or to a
 * primary with replicas, for the first time. It
 * keeps the request's bytes in req->sent, for a retry. */
void conn_queue_kept(struct conn *c, struct request *req);

#endif
