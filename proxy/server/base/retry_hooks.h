/* retry_hooks.h - the callbacks through which the code in proxy/server reaches the retry queues
 * (retry/queue.h), which are a higher layer.
 *
 * A retry queue keeps a client's requests while they wait for a primary, or may have to be sent
 * again. The queue keeps the original of each request, and sends a copy, called a *try*. The hooks
 * are called only for servers with replicas and for the nodes of a Redis Cluster.
 *
 * Threads:   the worker's own.
 * Ownership: core.retry.hooks points to a constant table.
 * Errors:    none. No hook answers a request.
 */
#ifndef TWINRING_PROXY_SERVER_BASE_RETRY_HOOKS_H
#define TWINRING_PROXY_SERVER_BASE_RETRY_HOOKS_H

#include "proxy/server/base/dest.h"
#include "proxy/server/base/redis_identity.h"

struct conn;

/* A reply that has arrived, but cannot be delivered until a replica has confirmed the
 * data (conn/conn_confirm.h). */
struct early_reply {
	struct slice bytes;
	struct buf *buf; /* the buffer that contains `bytes`; NULL: there is no reply */
	enum reply_kind kind;
	uint32_t hits;
	uint16_t tag;
	/* The request wrote nothing. Its reply is held only because of `reads: confirmed`. */
	bool has_not_written;
	/* True if the primary may never have sent the write to a replica. Either of these signs is
	 * enough:
	 * - The reply came late. The primary has stalled, and may have lost its replicas meanwhile.
	 * - The primary stayed up, but no replica confirmed the write. */
	bool may_be_unreplicated;
	/* An instance that has replicated up to here has the write. It is known only once a recheck
	 * has been answered (conn/conn_check.h). */
	struct redis_offset offset;
};

struct retry_hooks {
	/* `req` is about to be sent to `d`. Returns true if the hook takes the request, which is
	 * then answered later. */
	bool (*take)(struct dest *d, struct request *req);
	/* The requests in the queue of `c` may be about to fail. The hook may replace them in that
	 * queue with copies, and keep the originals to retry them later. */
	void (*on_trouble)(struct conn *c);
	/* A Cluster's node has redirected or refused `req`, which has just left the queue of `c`.
	 * Returns the request that the caller must give the reply to: either `req`, or a try that
	 * replaces it. */
	struct request *(*on_refusal)(struct conn *c, struct request *req);
	/* The reply to a try has arrived, and is held until it is confirmed. */
	void (*on_held)(const struct request *try, const struct early_reply *reply);
};

/* True if a retry queue has ever sent a request to `d`. */
static inline bool retry_has_tried(const struct dest *d)
{
	return d->retries.has_had_try;
}

#endif
