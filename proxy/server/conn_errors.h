/* conn_errors.h - what follows when a request on a connection fails, or gets an error reply.
 *
 * Threads:   the worker's own.
 * Ownership: nothing is kept.
 * Errors:    are counted here, for the server and its pool.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_ERRORS_H
#define TWINRING_PROXY_SERVER_CONN_ERRORS_H

#include "proxy/server/conn.h"

/* Answers `req` with `e`, or with the error that tells whether it may have run. */
void conn_fail(const struct conn *c, struct request *req, enum err e);
/* `req` has just left the queue. Returns the request that gets the reply. May retire `c`. */
struct request *conn_on_error_reply(struct conn *c, struct request *req, struct slice error)
    __attribute__((cold));
/* `error`, or a constant text if `error` would mislead the client. */
struct slice conn_error_for_client(const struct conn *c, const struct request *req,
				   struct slice error) __attribute__((cold));

#endif
