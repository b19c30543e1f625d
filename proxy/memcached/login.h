/* login.h - memcached clients that have to log in first: `sasl_users`.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_MEMCACHED_LOGIN_H
#define TWINRING_PROXY_MEMCACHED_LOGIN_H

#include "proxy/session/client_state.h"

/* For a memcached client that must log in first: answer one request at the start of data[0..n).
 * Returns its length; 0: it is incomplete, or must be parsed again. */
size_t client_log_in(struct client_conn *c, const struct route *entry, const char *data, size_t n,
		     struct parse_resume *resume);

#endif
