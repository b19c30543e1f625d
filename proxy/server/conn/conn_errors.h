/* conn_errors.h - handles an error reply that a request on a connection has got.
 *
 * Threads:   the worker's own.
 * Ownership: nothing is kept.
 * Errors:    are counted here, for the server and its pool.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_ERRORS_H
#define TWINRING_PROXY_SERVER_CONN_CONN_ERRORS_H

#include "proxy/server/conn/conn_state.h"

/* `req` has just left the queue. Returns the request that gets the reply; a retry queue may have
 * replaced `req`. May call conn_retire() for `c`. An error that would mislead the client is
 * replaced in `*reply` by a constant text. */
struct request *conn_on_error_reply(struct conn *c, struct request *req, struct slice *reply)
    __attribute__((cold));

#endif
