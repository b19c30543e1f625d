/* conn_gutter.h - what a connection does in a pool with a gutter (routes/gutter/gutter_gate.h). It
 * detects a silent server, and can give its unanswered requests back, so that the gutter answers
 * them.
 *
 * To do that, the connection keeps the bytes that it has sent until the replies have come. That
 * costs a few instructions for each write to the socket, and nothing for each request.
 *
 * Threads:   the worker's own.
 * Ownership: the state is conn.gutter, which the connection frees.
 * Errors:    requests that are given back are answered at the end of the loop iteration, never
 *            inline.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_GUTTER_H
#define TWINRING_PROXY_SERVER_CONN_CONN_GUTTER_H

#include "proxy/server/conn/conn_state.h"

/* Returns NULL if the pool has no gutter. */
struct conn_gutter *conn_gutter_new(const struct dest *d);
/* Call it when the connection is closed, and its requests have been answered. */
void conn_gutter_end(struct conn *c);
/* Move this many bytes, which were just sent, from conn.out to the kept bytes. */
void conn_keep_sent(struct conn *c, size_t bytes);
/* After a read: forget the bytes of the requests that are answered. */
void conn_forget_answered(struct conn *c);

/* Finds the bytes of a connection's requests, from older to newer ones. */
struct sent_reader {
	/* `unsent` is the first segment of conn.out, which follows the sent segments. */
	const struct seg *seg, *unsent;
	uint64_t seg_at; /* the offset of `seg` in the connection's byte stream */
	uint64_t end;
	struct buf *joined;
};

/* The connection must queue and send nothing until sent_reader_fini(). */
struct sent_reader sent_reader_of(const struct conn *c);
void sent_reader_fini(struct sent_reader *r);
/* Restore the bytes of `req` into its `head`, where they are valid until the next call. Returns
 * false if the request cannot go to the gutter. */
bool sent_reader_restore(struct sent_reader *r, const struct conn *c, struct request *req);

/* Offer the gutter a request that is failing with `e`. Its bytes must be restored. If this returns
 * true, the caller removes `req` from the queue and passes it to conn_give_back(). Otherwise
 * pending deletes are recorded for its writes, and it fails as it would without a gutter. */
bool conn_offer(const struct conn *c, const struct request *req, enum err e);
void conn_give_back(const struct conn *c, struct request *req, enum err e);
/* The server has answered `req` with this error. */
void conn_note_refused(const struct conn *c, struct request *req, struct slice error);

/* Give back the unanswered requests that need not wait for an unavailable server. */
void conn_give_back_open(struct conn *c);
/* True if the server has owed this connection a reply for too long without sending anything. */
bool conn_is_silent(const struct conn *c, uint64_t now_us);

#endif
