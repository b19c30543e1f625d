/* backlog.h - the requests of one client that wait for the primary of a server with replicas.
 *
 * A client has a backlog for a server only while something is wrong there. The backlog has all its
 * open requests for that server, in their order:
 *
 *   sent     a connection has it. A *try* stands in the connection's queue in its place
 *   waiting  it has not run, or it only reads. It is sent again when no request is sent or held
 *   held     it has run, and its check has failed. The reply is delivered when the primary proves
 *            that it has the write: inquest.h
 *   stray    a pop whose client has got an error. With the same proof its elements are put back
 *
 * Order:     a request stops waiting when a later write of its client has run, or may have. A read
 *            that has run before an earlier waiting request is sent again.
 * Time:      a request waits, or is held, until its `timeout_ms` is over; without one for 5 s. It
 *            keeps its snapshot in use, so a ring change waits for it. A stray pop has no limit.
 *
 * Threads:   the worker's own.
 * Ownership: the backlog holds a request as a connection would (REQ_QUEUED). Its bytes are in
 *            `sent`, and count for `memory_max`.
 * Errors:    a request whose time is over gets its last error.
 */
#ifndef TWINRING_PROXY_SERVER_BACKLOG_H
#define TWINRING_PROXY_SERVER_BACKLOG_H

#include "proxy/server/inquest.h"

/* What a connection knows of a reply that it cannot deliver yet. */
struct early_reply {
	struct slice bytes;
	struct buf *buf; /* `bytes` lie in it */
	enum reply_kind kind;
	uint32_t hits;
	uint16_t tag;
	enum err refusal; /* the request has not run; or ERR_NONE */
	bool needs_check;
	bool has_not_written; /* with `needs_check`: it waits only because of `reads: confirmed` */
};

enum stray_fate {
	STRAY_CONFIRMED,  /* every later primary has the pop */
	STRAY_AT_PRIMARY, /* only `primary_id` is known to have it */
	STRAY_UNPROVEN,	  /* the backlog ends, but a later inquest may still find it */
	STRAY_IN_DOUBT,	  /* the primary may lack it, and would then have the elements twice */
};

/* A pop whose reply no client gets: core.backlogs.on_stray_pop. Valid during that call. */
struct stray_pop {
	enum stray_fate fate;
	const struct server_pool *pool;
	uint64_t primary_id; /* pool_server.id */
	const char *server;  /* its name in the ring */
	const struct write_origin *origin;
	uint32_t lane;
	struct slice command, reply;
};

/* True if a backlog may have to take `req` over. A connection then keeps its bytes in `sent`. */
static inline bool backlog_may_need(const struct dest *d, const struct request *req)
{
	const struct server_copy *copy = d->server->copy;
	return copy != NULL && !copy->is_replica && req->view != NULL && req->unheard_bytes == 0 &&
	       d->pool->slots == NULL;
}

/* True if the client of `req` has a backlog for this server. */
bool backlog_exists(const struct dest *d, const struct request *req);
/* `req` is on its way to `d`. True: it has joined its client's backlog, and is answered later. */
bool backlog_take(struct dest *d, struct request *req);
/* The same for a request that `d` cannot send, for the reason `e`. */
bool backlog_take_unsent(struct dest *d, struct request *req, enum err e);

/* `req` stands in the queue of a connection that is in trouble. Call this for the whole queue, in
 * order. Returns the request that stands in its place from now on; that may be `req`. */
struct request *backlog_take_queued(struct dest *d, struct request *req);
/* True for a try. Its failure is not a client's failure yet. */
bool backlog_is_try(const struct request *req);
/* The reply to a try has come, and is held. */
void backlog_note_reply(const struct request *try, const struct early_reply *reply);

/* core.view is that of a newer snapshot now. */
void backlogs_adopt(struct core *core);
/* True while elements wait to be put back. */
bool backlogs_have_strays(const struct core *core);
/* The worker ends: fail what waits, and take no more requests. */
void backlogs_close(struct core *core);

#endif
