/* conn_progress.h - distinguishes slow, stalled and dead connections.
 *
 * The sweep asks here about connections whose oldest request has waited for a while.
 *
 * - Slow: the bytes of one request, or of its reply, are still moving. That request may finish.
 * - Stalled: the server reads nothing, but its kernel answers. Our kernel must not give up.
 * - Dead: the server's kernel acknowledges nothing, but accepts a new connection. A firewall has
 *   forgotten this one.
 *
 * Threads:   the worker's own.
 * Ownership: the state is conn.progress.
 * Errors:    none. A connection that the kernel says nothing about times out as usual.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_PROGRESS_H
#define TWINRING_PROXY_SERVER_CONN_CONN_PROGRESS_H

#include "proxy/server/conn/conn_state.h"

/* In each sweep. It asks the kernel a few times in each timeout. */
void conn_progress_look(struct conn *c, uint64_t now_us);
/* The awaited request whose own bytes have moved within `pause_us`; or NULL. */
const struct request *conn_moving_request(const struct conn *c, uint64_t now_us, uint64_t pause_us);
/* True if the oldest request is due to time out, and the connection is dead. */
bool conn_is_dead(const struct conn *c, uint64_t now_us);
/* The socket is about to be closed. */
void conn_progress_end(struct conn *c);

#endif
