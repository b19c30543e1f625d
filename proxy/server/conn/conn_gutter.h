/* conn_gutter.h - what a connection does in a pool with a gutter. It detects a silent server, and
 * hands its unanswered requests to the gutter.
 *
 * To *give back* a request is to take it off this connection, so that the gutter can answer it.
 *
 * The gutter needs the bytes of a request that is given back. So the connection keeps the bytes of
 * each sent request until its reply has come. That costs a few instructions for each write to the
 * socket, and nothing for each request.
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
/* Call it when the first `bytes` of conn.out have been sent. Removes those bytes from conn.out, and
 * keeps them until their requests are answered. */
void conn_keep_sent(struct conn *c, size_t bytes);
/* Call it after a read. Drops the kept bytes of the requests that are answered. */
void conn_forget_answered(struct conn *c);

/* An iterator that finds the bytes of a connection's requests, from older to newer ones. It reads
 * the segments that were sent, and then those in conn.out. */
struct sent_reader {
	/* `seg` is the current segment. `unsent` is the first segment of conn.out, or NULL once the
	 * iterator has reached conn.out. */
	const struct seg *seg, *unsent;
	uint64_t seg_at; /* the offset of `seg` in the connection's byte stream */
	uint64_t end;
	struct buf *joined;
};

/* The connection must not queue or send anything until sent_reader_fini(). */
struct sent_reader sent_reader_of(const struct conn *c);
void sent_reader_fini(struct sent_reader *r);
/* Point req->head at all the bytes of `req`. They are valid until the next call. Returns false if
 * the request cannot go to the gutter. */
bool sent_reader_restore(struct sent_reader *r, const struct conn *c, struct request *req);

/* conn_offer() asks whether the gutter takes a request that is failing with `e`. Call
 * sent_reader_restore() first. If conn_offer() returns true, the caller removes `req` from the
 * queue and passes it to conn_give_back(). Otherwise conn_offer() records pending deletes for the
 * request's writes, and the caller fails the request as usual. */
bool conn_offer(const struct conn *c, const struct request *req, enum err e);
void conn_give_back(const struct conn *c, struct request *req, enum err e);
/* Call it when the server has answered `req` with an error. If `req` is a write, the gutter may
 * record pending deletes for it. */
void conn_record_refused(const struct conn *c, struct request *req, struct slice error);
/* Call it when the server has answered `req` after its timeout, and not with an error. */
void conn_record_late(const struct conn *c, const struct request *req, struct slice reply);

/* Call it when the server is unavailable. Gives back each unanswered request that can be served in
 * another way. */
void conn_give_back_open(struct conn *c);
/* True if the connection must stay open for the late replies to its writes, because its server may
 * only be stalled. That ends with a new configuration, which its requests must not hold up. */
bool conn_awaits_stall(const struct conn *c, uint64_t now_us);
/* True if this connection is waiting for a reply, and the server has sent nothing for too long. */
bool conn_is_silent(const struct conn *c, uint64_t now_us);

#endif
