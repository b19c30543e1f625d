/* login.h - memcached clients that have to log in first: `sasl_users`.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_MEMCACHED_LOGIN_H
#define TWINRING_PROXY_MEMCACHED_LOGIN_H

#include "proxy/session/client_state.h"

/* Of a memcached client that has to log in first: answer one request at the start of data[0..n).
 * Returns its length; 0: it is not whole, or is to be read anew. */
size_t client_log_in(struct client_conn *c, const struct route *entry, const char *data, size_t n,
		     struct parse_resume *resume);

#endif
