/* conn_socket.h - opens and closes the socket of a server connection, and sets how long the kernel
 * keeps that socket during a network outage.
 *
 * Threads:   a worker's own.
 * Ownership: the state is conn.socket.
 * Errors:    see conn_socket_open().
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_SOCKET_H
#define TWINRING_PROXY_SERVER_CONN_CONN_SOCKET_H

#include "proxy/server/conn/conn_state.h"

static inline void conn_socket_init(struct conn *c)
{
	c->socket.fd = -1;
}

/* Returns -1 if the connection has no socket now. */
static inline int conn_fd(const struct conn *c)
{
	return c->socket.fd;
}

static inline void conn_watch(struct conn *c, short what)
{
	io_watch_set(&c->socket.watch, what);
}

/* Start connecting to the server's next address, skipping addresses that fail at once. Returns an
 * error if no address is left. */
enum err conn_socket_open(struct conn *c, io_fn on_event, bool *is_pending_out);
void conn_socket_on_connected(struct conn *c);
/* conn_socket_hold_name() records the IP address of this connection. The process can then keep
 * using that address if the server's name disappears from DNS (common/net/open_names.h). Call
 * conn_socket_recheck_name() when the connection has broken. The process then forgets the address,
 * because other connections to that address may be dead too. */
void conn_socket_hold_name(struct conn *c);
void conn_socket_recheck_name(const struct conn *c);
void conn_socket_close(struct conn *c);
/* Tell the kernel how long the connection must survive a network outage. That time depends on the
 * pool's options, so call this again after a reload. */
void conn_outlast_outages(struct conn *c);
/* If a server reads nothing, its TCP window fills up, and the kernel eventually closes the
 * connection. If `is_awaited` is true, this function keeps the connection open for as long as the
 * server's host still answers. Call the function periodically while a reply is late. */
void conn_outlast_full_window(const struct conn *c, bool is_awaited);
uint32_t conn_connect_timeout_ms(const struct conn *c);

#endif
