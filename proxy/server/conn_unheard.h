/* conn_unheard.h - bounds the requests on a connection that no client waits for.
 *
 * Threads:   the worker's own.
 * Ownership: the sums are part of struct conn.
 * Errors:    a request that is dropped is counted and logged.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_UNHEARD_H
#define TWINRING_PROXY_SERVER_CONN_UNHEARD_H

#include "proxy/server/conn.h"

/* For a request with `unheard_bytes`, before conn_queue(). No client holds such requests back, so
 * false means: the server is too far behind (`unheard_max`), and the request has to be dropped. */
bool conn_takes_unheard(struct conn *c, const struct request *req);

#endif
