/* conn_trouble.h - tells the retry queues that the requests of a connection may fail.
 *
 * Threads:   the worker's own.
 * Ownership: a retry queue may take requests over: retry_hooks.h.
 * Errors:    none. No function answers a request.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_TROUBLE_H
#define TWINRING_PROXY_SERVER_CONN_TROUBLE_H

#include "proxy/server/conn.h"

/* Requests in the queue may fail now. */
void conn_on_trouble(struct conn *c);
/* For each sweep, at a server with replicas or in a Cluster. Clears `is_responsive`. */
void conn_look_for_trouble(struct conn *c, uint64_t now_us);

#endif
