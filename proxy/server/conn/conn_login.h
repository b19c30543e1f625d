/* conn_login.h - log in again on open Redis connections: a password has changed in its file, or the
 * server asks for it.
 *
 * The connections stay, so requests keep their order, and a password that the server does not take
 * yet fails no request. Managed servers close a connection whose token has expired: the new login
 * prevents that.
 *
 * Threads:   the worker's own.
 * Ownership: the connection owns the request that logs in.
 * Errors:    a refusal is logged. Redis then keeps the connection's earlier login.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_LOGIN_H
#define TWINRING_PROXY_SERVER_CONN_CONN_LOGIN_H

#include "proxy/server/conn/conn_state.h"

/* Before `d` gets this pool and server: sets conn.owes_login if their password has changed. */
void conn_login_on_update(struct dest *d, const struct server_pool *pool,
			  const struct pool_server *server);
/* Look at an error reply: if the server wants a login, `c` and all later connections send one. */
void conn_login_see_error(struct conn *c, struct slice error);
/* For a connection with `owes_login`: queue AUTH before `req`, if that is a client's request. */
void conn_login_before(struct conn *c, const struct request *req);

#endif
