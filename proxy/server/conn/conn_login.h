/* conn_login.h - sends AUTH again on open Redis connections. That happens when a password file has
 * changed, or when the server asks for a login.
 *
 * The connections stay open, so requests keep their order. If the server does not accept the new
 * password yet, the old login stays valid, and no request fails. Some managed Redis services use an
 * access token as the password, and close a connection when its token expires. Sending AUTH with a
 * new token prevents that.
 *
 * Threads:   the worker's own.
 * Ownership: the connection owns the AUTH request.
 * Errors:    a refusal is logged. Redis then keeps the connection's earlier login.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_LOGIN_H
#define TWINRING_PROXY_SERVER_CONN_CONN_LOGIN_H

#include "proxy/server/conn/conn_state.h"

/* Call it on a reload, before `d` is switched to `pool` and `server`. If the password has changed,
 * the function sets `owes_login` on all connections of `d`. */
void conn_login_on_update(struct dest *d, const struct server_pool *pool,
			  const struct pool_server *server);
/* Call it for an error reply. If the error asks for a login, `c` and all later connections send
 * AUTH. */
void conn_login_see_error(struct conn *c, struct slice error);
/* Call it for a connection with `owes_login`, before `req` is queued. If `req` is a client's
 * request, this queues AUTH first. */
void conn_login_before(struct conn *c, const struct request *req);

#endif
