/* login.h - authenticates memcached clients, if the pool has the option `sasl_users`.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_MEMCACHED_LOGIN_H
#define TWINRING_PROXY_MEMCACHED_LOGIN_H

#include "proxy/session/client_state.h"

/* Answers one request at the start of data[0..n), for a memcached client that has yet to log in.
 * Returns the request's length, or 0 if it is incomplete. Also returns 0 if the pool no longer
 * requires a login; in that case the caller must parse the request again, as an ordinary
 * request. */
size_t client_log_in(struct client_conn *c, const struct route *entry, const char *data, size_t n,
		     struct parse_resume *resume);

#endif
