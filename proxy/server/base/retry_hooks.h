/* retry_hooks.h - what destinations and connections tell proxy/retry, which lies above them.
 *
 * The hooks are called only for servers with replicas and for the nodes of a Redis Cluster.
 *
 * Threads:   the worker's own.
 * Ownership: core.retry.hooks points to a constant table.
 * Errors:    none. No hook answers a request.
 */
#ifndef TWINRING_PROXY_SERVER_BASE_RETRY_HOOKS_H
#define TWINRING_PROXY_SERVER_BASE_RETRY_HOOKS_H

#include "proxy/server/base/dest.h"

struct conn;

/* Where a write was in the stream of its connection: conn/conn_position.h. */
struct write_position {
	uint64_t connection; /* 0: not known */
	uint64_t offset;     /* of the write; 0: it has no reply */
	uint64_t marker;     /* the offset of the marker in front of it; 0: not known */
};

/* A reply that is known, but cannot be delivered yet. */
struct early_reply {
	struct slice bytes;
	struct buf *buf; /* `bytes` lie in it; NULL: there is no reply */
	struct write_position position;
	enum reply_kind kind;
	uint32_t hits;
	uint16_t tag;
	bool has_not_written; /* it waits only because of `reads: confirmed` */
	bool lacks_copy;      /* it came late, or its primary has lived on without a confirmation */
};

/* How far the server has come with the WAIT of a connection's check: conn_confirm.h. */
enum wait_progress {
	WAIT_NONE,    /* no WAIT is open */
	WAIT_SENT,    /* the server may still have to run requests of clients */
	WAIT_REACHED, /* it has run all of them */
};

struct retry_hooks {
	/* `req` is about to be sent to `d`. True: it is taken, and is answered later. */
	bool (*take)(struct dest *d, struct request *req);
	/* Requests in the queue of `c` may fail now. The hook may put others in their places. */
	void (*on_trouble)(struct conn *c);
	/* A node has redirected or refused `req`, which has just left the queue of `c`. Returns the
	 * request that gets the reply; that may be `req`. */
	struct request *(*on_refusal)(struct conn *c, struct request *req);
	/* A WAIT at `d` has been reached, or has ended. */
	void (*on_wait)(struct dest *d, enum wait_progress progress);
	/* The reply to a request with `is_retry` has come, and is held for a check. Or none will
	 * come, and `reply` has only a position. */
	void (*on_held)(const struct request *try, const struct early_reply *reply);
};

static inline void retry_dest_init(struct dest *d)
{
	TAILQ_INIT(&d->retries.gated);
}

/* True if `on_wait` has something to do. */
static inline bool retry_has_gated(const struct dest *d)
{
	return !TAILQ_EMPTY(&d->retries.gated);
}

/* True if a retry queue has ever sent it a request. */
static inline bool retry_has_tried(const struct dest *d)
{
	return d->retries.has_had_try;
}

#endif
