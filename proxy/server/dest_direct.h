/* dest_direct.h - puts a request on its connection, or fails it if the server cannot take it.
 *
 * Threads:   its worker's own.
 * Ownership: as for dest_send().
 * Errors:    a request that fails goes to the gutter, or is answered at the end of the loop
 *            iteration.
 */
#ifndef TWINRING_PROXY_SERVER_DEST_DIRECT_H
#define TWINRING_PROXY_SERVER_DEST_DIRECT_H

#include "proxy/server/base/dest.h"

/* Like dest_send(), but never diverts the request into a retry queue or to a replica. If req->err
 * is set afterwards, the request has failed without reaching a connection. */
void dest_send_direct(struct dest *d, struct request *req);
/* Only for a pool with a gutter. Returns true if `req` must not go to this server, because the
 * server is unavailable or may have a stale value. In that case the function also fails `req`, so
 * that the gutter can take it. */
bool dest_keeps_away(struct dest *d, struct request *req);
/* Fail `req`, because the server is ejected and must get no requests. The gutter may take `req`. */
void dest_fail_held(struct dest *d, struct request *req);

#endif
