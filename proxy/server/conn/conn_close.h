/* conn_close.h - the end of a connection, and of the requests that it has not answered.
 *
 * Threads:   a worker's own.
 * Ownership: a connection that closes is freed at the end of the loop iteration.
 * Errors:    each unanswered request is answered with the reason.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_CLOSE_H
#define TWINRING_PROXY_SERVER_CONN_CONN_CLOSE_H

#include "proxy/server/conn/conn_state.h"

/* Fail what is unanswered with `e` and close. The destination learns of it when `e` is a failure
 * of the server's. */
void conn_close(struct conn *c, enum err e);
/* Take no more requests; stay open until all outstanding replies have come, or for `grace_us`. */
void conn_retire(struct conn *c, uint64_t grace_us);
/* Answers `req` with `e`, or with the error that tells whether it may have run. */
void conn_fail(const struct conn *c, struct request *req, enum err e);
/* The connection closes because of a fault, so the server may have restarted. */
void conn_count_break(struct conn *c);
/* Close only its socket, and drop what has come of a reply or of the handshake. */
void conn_disconnect(struct conn *c);
/* `g` is conn.garbage. */
void conn_free(struct garbage *g);

#endif
