/* conn_confirm.h - holds the replies of a Redis primary until a replica has the data that they are
 * based on.
 *
 * Each connection of a pool with replicas has this state. After the writes of one event loop
 * iteration, the connection sends a *check*, which has up to three commands:
 *
 * - GET twinring:copies reads how many instances, 1 or 2, must have a write. Only pools with a
 *   coordinator send it.
 * - INCR twinring:progress, the *count*, increments a counter. In a failover, that counter shows
 *   which instance is the newest (../base/progress.h).
 * - WAIT 1 TIMEOUT waits until a replica has the data. It is left out as long as one instance is
 *   enough.
 *
 * Since Redis 7.2, WAIT waits only for the changes that its own connection has made. The INCR is
 * such a change, and replication keeps the order. So after the INCR, WAIT covers all earlier
 * changes on the server, including those that a command of ours has only read. A check has no INCR
 * if it confirms only reads, or if the pool keeps no counter. It then sends PUBLISH twinring:copies
 * "", which is replicated too and so has the same effect on WAIT.
 *
 * A successful check confirms all replies that arrived before it. If the pool keeps a counter, a
 * write also needs a successful count that was sent after it. A connection has at most one check in
 * flight; later writes share the next one. Writes that need no check (`write_copies: 1`) are still
 * counted, but their replies do not wait for the INCR. Our keys are in database 0, so a connection
 * in another database reaches them through scripts.
 *
 * A request whose reply is held stays in the connection's queue. So it times out, and fails with
 * its connection, like any other request. Replies that need no check overtake the held ones.
 *
 * A connection *lags* while its WAIT is slow. No worker then sends writes to that server
 * (retry/gate.h): the writes would run, but their clients might give up and send them again. After
 * a WAIT has failed, a coordinator will soon stop requiring the replica. Until then the connection
 * lags, and keeps sending checks.
 *
 * Threads:   the worker's own.
 * Ownership: the connection owns the state. Held replies are in the worker's buffers, and count
 *            towards `memory_max`.
 * Errors:    a reply that is not confirmed is replaced by an error (../base/outcome.h). A retry
 *            queue may still get the reply confirmed later.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_CONFIRM_H
#define TWINRING_PROXY_SERVER_CONN_CONN_CONFIRM_H

#include "proxy/server/base/retry_hooks.h"
#include "proxy/server/conn/conn_state.h"

/* Takes the request at `link` out of the queue, and gives it this reply. */
typedef void conn_deliver_fn(struct conn *c, struct request **link, struct slice bytes,
			     struct buf *buf, const struct reply *reply);

/* Give the connection this state, if its pool has replicas and it has no state yet. The other
 * functions are only for connections that have the state. */
void conn_confirm_begin(struct conn *c, conn_deliver_fn *deliver);
/* The connection is closed: drop the held replies. The caller frees `c->confirm` later. */
void conn_confirm_end(struct conn *c, enum err why);

/* `req` is about to be queued. */
void conn_confirm_on_queue(struct conn *c, const struct request *req);
/* Call it before the connection sends its output. Queues a check if one is due. */
void conn_confirm_on_flush(struct conn *c);
/* True if the server has become a replica during a WAIT, and has answered it with -UNBLOCKED. It
 * then closes the connection without running any later request. */
bool conn_confirm_is_dismissed(const struct conn *c);
/* Call it when the connection has waited RETRY_SILENCE_US for its next reply. If that is the reply
 * to a WAIT, returns the WAIT's timeout in microseconds; else 0. */
uint64_t conn_confirm_on_slow(struct conn *c);
/* `stand_in` has taken the place of `req` in the queue. */
void conn_confirm_on_stand_in(struct conn *c, const struct request *req, struct request *stand_in);

/* The state of the connection's WAIT. WAIT_NONE if `c` is NULL, or does not have this state. */
enum wait_progress conn_confirm_wait(const struct conn *c);
/* True if the connection's WAIT has been in flight for RETRY_SILENCE_US. `c` may be NULL. */
bool conn_confirm_is_slow(const struct conn *c);
/* Pass the held replies to retry_hooks.on_held. Call it after a retry queue has taken over requests
 * of this connection, because the queue may need those replies later. */
void conn_confirm_share_held(const struct conn *c);
/* True if the reply to `req` has to wait for a check. */
bool conn_confirm_needs_check(const struct dest *d, const struct request *req);

/* The request that the next reply belongs to, or NULL. */
struct request *conn_confirm_next(const struct conn *c);
/* Like conn_confirm_next(), but also for a connection without this state. */
static inline struct request *conn_next_answered(const struct conn *c)
{
	return c->confirm && c->head ? conn_confirm_next(c) : c->head;
}
/* Deliver or hold the reply to the request conn_confirm_next(). `bytes` points into `buf`. May
 * close the connection. */
void conn_confirm_on_reply(struct conn *c, struct slice bytes, struct buf *buf,
			   const struct reply *reply);

#endif
