/* conn_gutter.h - a connection in a pool with a gutter: it notices silence, and can give its
 * unanswered requests back.
 *
 * For that it keeps what it has sent until the replies have come. That costs a few instructions
 * for each write to the socket, and nothing for each request.
 *
 * Threads:   the worker's own.
 * Ownership: the state is conn.gutter, which the connection frees.
 * Errors:    requests that are given back are answered at the end of the loop iteration, never
 *            inline.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_GUTTER_H
#define TWINRING_PROXY_SERVER_CONN_CONN_GUTTER_H

#include "proxy/server/conn/conn_state.h"

/* NULL: the pool has no gutter. */
struct conn_gutter *conn_gutter_new(const struct dest *d);
/* The connection is closed, and its requests are answered. */
void conn_gutter_end(struct conn *c);
/* This many bytes of conn.out were sent: move them out of it. */
void conn_keep_sent(struct conn *c, size_t bytes);
/* After a read: forget the bytes of the requests that are answered. */
void conn_forget_answered(struct conn *c);

/* Finds the bytes of a connection's requests, from older to newer ones. */
struct sent_reader {
	const struct seg *seg, *unsent; /* `unsent` follows the last segment that was sent */
	uint64_t seg_at;		/* its place in what the connection sends */
	uint64_t end;
	struct buf *joined;
};

/* The connection must queue and send nothing until sent_reader_fini(). */
struct sent_reader sent_reader_of(const struct conn *c);
void sent_reader_fini(struct sent_reader *r);
/* Give `req` its bytes in `head`, until the next call. False: the request cannot go to the
 * gutter. */
bool sent_reader_restore(struct sent_reader *r, const struct conn *c, struct request *req);

/* `req` has its bytes, and fails with `e`. True: it is to leave the queue, and to be given to
 * conn_give_back(). False: it fails as without a gutter, and its writes get pending deletes. */
bool conn_offer(const struct conn *c, const struct request *req, enum err e);
void conn_give_back(const struct conn *c, struct request *req, enum err e);
/* The server has answered `req` with this error. */
void conn_note_refused(const struct conn *c, struct request *req, struct slice error);

/* Give back the unanswered requests that need not wait for an unavailable server. */
void conn_give_back_open(struct conn *c);
/* True if the server has owed this connection a reply for too long without sending anything. */
bool conn_is_silent(const struct conn *c, uint64_t now_us);

#endif
