/* conn_progress.h - distinguishes slow, stalled and dead connections.
 *
 * The periodic timeout check (conn_sweep.h) uses this for connections whose oldest request has
 * waited for a while.
 *
 * - Slow: the bytes of one request, or of its reply, are still moving. That request is allowed to
 *   finish.
 * - Stalled: the server reads nothing, but its kernel still answers. Our kernel must not drop the
 *   connection.
 * - Dead: the server's kernel acknowledges nothing on this connection, but accepts a new one. A
 *   firewall has lost the state of this connection.
 *
 * Threads:   the worker's own.
 * Ownership: the state is conn.progress.
 * Errors:    none. A connection that the kernel says nothing about times out as usual.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_PROGRESS_H
#define TWINRING_PROXY_SERVER_CONN_CONN_PROGRESS_H

#include "proxy/server/conn/conn_state.h"

/* Call it at each timeout check. It asks the kernel only a few times per `timeout_ms`. */
void conn_progress_look(struct conn *c, uint64_t now_us);
/* The request that a client waits for, and whose bytes or reply have moved within the last
 * `pause_us`; or NULL. */
const struct request *conn_moving_request(const struct conn *c, uint64_t now_us, uint64_t pause_us);
/* True if the oldest request is due to time out, and the connection is dead. */
bool conn_is_dead(const struct conn *c, uint64_t now_us);
/* The socket is about to be closed. */
void conn_progress_end(struct conn *c);

#endif
