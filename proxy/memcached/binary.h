/* binary.h - clients that speak memcached's binary protocol.
 *
 * Each binary request is translated into a text request, which is answered by a server or by the
 * proxy itself. The client's reply handler then translates the reply back. The handler needs parts
 * of the binary request for that. Those parts are kept in the request's `out` buffer, which is
 * otherwise unused until there is a reply.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_MEMCACHED_BINARY_H
#define TWINRING_PROXY_MEMCACHED_BINARY_H

#include "proxy/session/client_state.h"

/* Parse one binary request at the start of data[0..n), and start it. Returns its length, or 0 if it
 * is incomplete or has to wait. */
size_t client_parse_binary(struct client_conn *c, const char *data, size_t n,
			   struct parse_resume *resume);

#endif
