/* conn_close.h - closes a connection to a server, and fails its unanswered requests.
 *
 * Threads:   a worker's own.
 * Ownership: a closed connection is freed at the end of the loop iteration.
 * Errors:    each unanswered request fails with the error that closed the connection.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_CLOSE_H
#define TWINRING_PROXY_SERVER_CONN_CONN_CLOSE_H

#include "proxy/server/conn/conn_state.h"

/* Fail the unanswered requests with `e`, and close the connection. If `e` is the server's fault,
 * the failure counts towards marking the server down. */
void conn_close(struct conn *c, enum err e);
/* Make the connection take no more requests. It closes when all outstanding replies have come, or
 * after `grace_us` at the latest. */
void conn_retire(struct conn *c, uint64_t grace_us);
/* Answers `req` with `e`, or with a more specific error that tells whether `req` may have run. */
void conn_fail(const struct conn *c, struct request *req, enum err e);
/* Record that a fault is closing the connection. Other modules then assume that the server may have
 * restarted. */
void conn_record_failure(struct conn *c);
/* Close only the socket, and drop any partial reply or handshake. */
void conn_disconnect(struct conn *c);
/* Free the connection whose `garbage` member is `g`. */
void conn_free(struct garbage *g);

#endif
