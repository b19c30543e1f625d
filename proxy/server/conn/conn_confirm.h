/* conn_confirm.h - holds back a Redis primary's reply until a replica has all the data that the
 * reply depends on. A failover then cannot lose a write that a client has seen succeed.
 *
 * Each connection of a pool with replicas has a struct conn_confirm. After the writes of one event
 * loop iteration, the connection sends a *check*, which has up to three commands:
 *
 * - GET twinring:copies reads how many instances, 1 or 2, must have a write. The coordinator sets
 *   that key, so only pools with a coordinator send this command.
 * - INCR twinring:progress increments the progress counter. Below, this INCR is called a *count*.
 *   In a failover, the counter shows which instance has the newest data (../base/progress.h).
 * - WAIT 1 TIMEOUT waits until a replica has the data. The WAIT is left out if the last check has
 *   found that the primary alone is enough (twinring:copies is 1).
 *
 * Since Redis 7.2, WAIT waits only for the changes that its own connection has made. But a reply
 * may also depend on changes that other connections have made. The INCR solves that. The INCR is a
 * change by this connection, so the WAIT waits until a replica has the INCR. Replication keeps the
 * order, so that replica then has all earlier changes too.
 *
 * A check has no INCR if it confirms only reads, or if the pool keeps no counter. Before its WAIT,
 * such a check publishes an empty message on the channel twinring:copies instead. PUBLISH is
 * replicated too, and so has the same effect on WAIT.
 *
 * A successful check confirms all replies that arrived before it. But if the pool keeps a counter,
 * each write must also be followed by a successful count. So if a check had no count, for example
 * because it was sent for reads only, a write's reply waits for the next check. A connection has at
 * most one check in flight; later writes share the next one.
 *
 * Writes that need no check (`write_copies: 1`) are still followed by a count, but their replies do
 * not wait for it.
 *
 * The twinring:* keys are in database 0, so a connection in another database reaches them through
 * scripts.
 *
 * A request whose reply is held stays in the connection's queue. So, like any other request, it can
 * time out, and it fails if its connection closes. A reply that needs no check is delivered at
 * once, even while earlier replies are held.
 *
 * A connection *lags* while its WAIT is slow. Meanwhile, no worker sends writes to that server
 * (retry/gate.h), because they would be stuck behind the WAIT. Their clients might time out and
 * send them again, and the server would then run them twice. If a WAIT fails because the replica is
 * dead, the coordinator soon sets twinring:copies to 1. Until then the connection lags, and keeps
 * sending checks.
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

/* Allocate c->confirm, if the pool has replicas and it is not allocated yet. Unless noted
 * otherwise, the other functions require c->confirm. */
void conn_confirm_begin(struct conn *c, conn_deliver_fn *deliver);
/* Call it when the connection is closed. Drops the held replies. The caller frees c->confirm later.
 */
void conn_confirm_end(struct conn *c, enum err why);

/* Call it just before `req` is queued. */
void conn_confirm_on_queue(struct conn *c, const struct request *req);
/* Call it before the connection sends its output. Queues a check if one is due. */
void conn_confirm_on_flush(struct conn *c);
/* True if the server has become a replica during a WAIT, and has answered the WAIT with -UNBLOCKED.
 * The server then closes the connection without running any later request. */
bool conn_confirm_is_dismissed(const struct conn *c);
/* Call it when the connection has waited RETRY_SILENCE_US for its next reply. If that reply belongs
 * to the check's WAIT, returns the command's timeout in microseconds. Otherwise returns 0. */
uint64_t conn_confirm_on_slow(struct conn *c);
/* Call it when `stand_in` has replaced `req` in the connection's queue. */
void conn_confirm_on_stand_in(struct conn *c, const struct request *req, struct request *stand_in);

/* Returns the state of the connection's WAIT. Returns WAIT_NONE if `c` or c->confirm is NULL. */
enum wait_progress conn_confirm_wait(const struct conn *c);
/* True if the connection's WAIT has been in flight for RETRY_SILENCE_US. `c` may be NULL. */
bool conn_confirm_is_slow(const struct conn *c);
/* Pass the held replies to retry_hooks.on_held. Call it after a retry queue has taken over requests
 * of this connection, because the queue may need those replies later. */
void conn_confirm_share_held(const struct conn *c);
/* True if the reply to `req` has to wait for a check. */
bool conn_confirm_needs_check(const struct dest *d, const struct request *req);

/* Returns the request that the server's next reply belongs to, or NULL. That is the oldest request
 * without a held reply. */
struct request *conn_confirm_next(const struct conn *c);
/* Like conn_confirm_next(), but c->confirm may be NULL. */
static inline struct request *conn_next_answered(const struct conn *c)
{
	return c->confirm && c->head ? conn_confirm_next(c) : c->head;
}
/* Handle the reply to the request that conn_confirm_next() returns: deliver the reply, or hold it.
 * `bytes` points into `buf`. May close the connection. */
void conn_confirm_on_reply(struct conn *c, struct slice bytes, struct buf *buf,
			   const struct reply *reply);

#endif
