/* conn_login.h - logs in again on open Redis connections, when a password has changed in its file
 * or the server asks for a login.
 *
 * The connections stay open, so requests keep their order. And if the server does not accept the
 * new password yet, no request fails. Managed Redis services close a connection whose token has
 * expired; the new login prevents that.
 *
 * Threads:   the worker's own.
 * Ownership: the connection owns the request that logs in.
 * Errors:    a refusal is logged. Redis then keeps the connection's earlier login.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_LOGIN_H
#define TWINRING_PROXY_SERVER_CONN_CONN_LOGIN_H

#include "proxy/server/conn/conn_state.h"

/* Call it before `d` is updated to this pool and server. If the password has changed, it sets
 * `owes_login` on all connections of `d`. */
void conn_login_on_update(struct dest *d, const struct server_pool *pool,
			  const struct pool_server *server);
/* Look at an error reply: if the server wants a login, `c` and all later connections send one. */
void conn_login_see_error(struct conn *c, struct slice error);
/* For a connection with `owes_login`: queue AUTH before `req`, if that is a client's request. */
void conn_login_before(struct conn *c, const struct request *req);

#endif
