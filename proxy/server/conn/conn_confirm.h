/* conn_confirm.h - holds back a Redis primary's reply until a replica has all the data that the
 * reply depends on. A failover then cannot lose a write that a client has seen succeed.
 *
 * After the writes of one event loop iteration, the connection sends a *check* (conn_check.h). The
 * replies to these writes are held until that check has passed. Any number of checks may be in
 * flight, and none blocks the connection. A reply that no check covers gets a *recheck* at once.
 * While a confirmation is late, a recheck is sent every 50 ms. It notices when the coordinator has
 * let the primary go on alone.
 *
 * Writes that need no check (`write_copies: 1`) are still counted in twinring:progress, but their
 * replies do not wait for that.
 *
 * A request whose reply is held stays in the connection's queue. So, like any other request, it can
 * time out, and it fails if its connection closes. A reply that needs no check is delivered at
 * once, even while earlier replies are held.
 *
 * A connection *lags* once a confirmation is 200 ms late. Meanwhile, no worker sends writes to that
 * server (retry/gate.h). Their clients might time out and send them again, and the server would
 * then run them twice. If the replica is dead, the coordinator soon sets twinring:copies to 1.
 * Until then the connection lags and sends rechecks, even after its held requests have failed.
 *
 * Threads:   the worker's own.
 * Ownership: the connection owns the state. Held replies are in the worker's buffers, and count
 *            towards `memory_max`.
 * Errors:    a reply that is not confirmed is replaced by an error (../base/outcome.h). If the
 *            request came from a retry queue (../base/retry_hooks.h), that queue may still confirm
 *            the reply later, and deliver it.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_CONFIRM_H
#define TWINRING_PROXY_SERVER_CONN_CONN_CONFIRM_H

#include "proxy/server/base/retry_hooks.h"
#include "proxy/server/conn/conn_state.h"

/* A callback that removes the request at `link` from the connection's queue, and gives it this
 * reply. */
typedef void conn_deliver_fn(struct conn *c, struct request **link, struct slice bytes,
			     struct buf *buf, const struct reply *reply);

/* Call it when `d` has got its pool and server. */
void conn_confirm_configure(struct dest *d);
/* Allocate c->confirm, if the pool has replicas and it is not allocated yet. Unless noted
 * otherwise, the other functions require c->confirm. */
void conn_confirm_begin(struct conn *c, conn_deliver_fn *deliver);
/* Call it when the connection is closed. Drops the held replies. */
void conn_confirm_end(struct conn *c, enum err why);
/* Call it at the end of that loop iteration. Does nothing for NULL. */
void conn_confirm_free(struct conn_confirm *state);
/* Call it when the unsent queue of `from` moves to the new connection `to`. */
void conn_confirm_move(struct conn *from, struct conn *to);

/* Call it just before `req` is queued. */
void conn_confirm_on_queue(struct conn *c, const struct request *req);
/* Delivers the replies that have been confirmed, or have failed. May close the connection. */
void conn_confirm_settle(struct conn *c);
/* Call it before the connection sends its output, after conn_confirm_settle(). Queues a check if
 * one is due. */
void conn_confirm_on_flush(struct conn *c);

/* Pass the held replies to retry_hooks.on_held. Call it after a retry queue has taken over requests
 * of this connection, because the queue may need those replies later. */
void conn_confirm_share_held(const struct conn *c);
/* True if the reply to `req` has to wait for a check. */
bool conn_confirm_needs_check(const struct dest *d, const struct request *req);

/* Returns the request that the server's next reply belongs to, or NULL. That is the oldest request
 * without a held reply. c->confirm may be NULL. */
static inline struct request *conn_next_answered(const struct conn *c)
{
	return c->last_held ? c->last_held->dest_next : c->head;
}
/* Handle the reply to `req`, which conn_next_answered() has returned: deliver the reply, or hold
 * it. `bytes` points into `buf`. May close the connection. */
void conn_confirm_on_reply(struct conn *c, struct request *req, struct slice bytes, struct buf *buf,
			   const struct reply *reply);

#endif
