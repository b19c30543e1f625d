/* conn_errors.h - handles a server's error replies. It counts them, and reacts to those that call
 * for a new login, a new connection or a retry.
 *
 * Threads:   the worker's own.
 * Ownership: nothing is kept.
 * Errors:    the server's errors are counted here, for the server and its pool.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_ERRORS_H
#define TWINRING_PROXY_SERVER_CONN_CONN_ERRORS_H

#include "proxy/server/conn/conn_state.h"

/* Call it when `req` has got an error reply, and has just left the connection's queue. Returns the
 * request that the caller must give the reply to. Normally that is `req`. If a retry queue has
 * taken `req` over, a substitute is returned. If the pool is not set up as a Cluster, a MOVED or
 * ASK would mislead the client. The function then replaces `*reply` with an error that explains the
 * cause. May call conn_retire() for `c`. */
struct request *conn_on_error_reply(struct conn *c, struct request *req, struct slice *reply)
    __attribute__((cold));

#endif
