/* conn_progress.h - distinguishes slow, stalled and dead connections.
 *
 * The periodic timeout check (conn_sweep.h) uses this for connections whose oldest request has
 * waited for a while.
 *
 * - Slow: a large request, or its reply, is still being transferred. That request is allowed to
 *   finish.
 * - Stalled: the server reads nothing, but its kernel still answers. The proxy tells its own kernel
 *   not to time such a connection out.
 * - Dead: the server's kernel acknowledges nothing on this connection, but accepts a new
 *   connection. That happens when a firewall has lost its state.
 *
 * Threads:   the worker's own.
 * Ownership: the state is conn.progress.
 * Errors:    none. If the kernel gives no information about a connection, its requests time out as
 *            usual.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_PROGRESS_H
#define TWINRING_PROXY_SERVER_CONN_CONN_PROGRESS_H

#include "proxy/server/conn/conn_state.h"

/* Update what is known about the connection. Call it at each timeout check; it queries the kernel
 * only a few times per `timeout_ms`. */
void conn_progress_check(struct conn *c, uint64_t now_us);
/* Returns the request that is still being transferred, or NULL. A request counts as being
 * transferred if, within the last `pause_us`, the server has received part of the request, or has
 * sent part of the reply. The function returns only requests for which a client waits. */
const struct request *conn_moving_request(const struct conn *c, uint64_t now_us, uint64_t pause_us);
/* True if the oldest request is due to time out, and the connection is dead. */
bool conn_is_dead(const struct conn *c, uint64_t now_us);
/* Call it just before the socket is closed. */
void conn_progress_end(struct conn *c);

#endif
