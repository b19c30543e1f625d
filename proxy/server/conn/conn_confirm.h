/* conn_confirm.h - hold the replies of a Redis primary until a replica has the data behind them.
 *
 * Each connection of a pool with replicas has this state. Behind the writes of a turn the
 * connection sends a check:
 *
 *   GET twinring:copies      how many copies are needed; only in a pool with a coordinator
 *   INCR twinring:progress   counts the writes, so that each copy shows how new it is: progress.h
 *   WAIT 1 ms                how many replicas have it
 *
 * Since Redis 7.2, WAIT covers only what its own connection has changed. After the INCR it covers
 * all that the server has done, also the data that a command has only seen. A check that has only
 * reads to confirm, or no counter, sends PUBLISH twinring:copies "" instead: a message is such a
 * change too. Our keys are in database 0, so a connection in another one uses scripts for them.
 *
 * The check confirms every reply that came before it, and a write only if a count behind it has
 * succeeded. A connection has one open check at most; later writes share the next one. While one
 * copy is enough, the check has no WAIT. Writes that need no check (`write_copies: 1`) get an INCR
 * for which no reply waits.
 *
 * A request whose reply is held stays in the connection's queue. So it times out, and fails with
 * its connection, like any other request. Replies that need no check pass the held ones.
 *
 * A connection *lags* while its WAIT is slow. Then no worker sends writes to that server
 * (retry/gate.h): they would run, and their clients might give up and send them again. After a WAIT
 * has failed, a coordinator will soon drop the replica. Until then the connection lags, and keeps
 * sending checks.
 *
 * Threads:   the worker's own.
 * Ownership: the connection owns the state. Held replies lie in the worker's buffers, and count
 *            for `memory_max`.
 * Errors:    a reply that is not confirmed is replaced by an error: outcome.h. A retry queue may
 *            still get it confirmed.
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
/* Before the connection sends: queue a check if one is due. */
void conn_confirm_on_flush(struct conn *c);
/* True if the server has said that it runs nothing more of this connection. */
bool conn_confirm_is_dismissed(const struct conn *c);
/* The next reply has taken RETRY_SILENCE_US. Returns how much longer a WAIT may take. */
uint64_t conn_confirm_on_slow(struct conn *c);
/* `stand_in` has taken the place of `req` in the queue. */
void conn_confirm_on_stand_in(struct conn *c, const struct request *req, struct request *stand_in);

/* WAIT_NONE also for NULL, and for a connection without the state. */
enum wait_progress conn_confirm_wait(const struct conn *c);
/* True if its WAIT has been open for RETRY_SILENCE_US. `c` may be NULL. */
bool conn_confirm_is_slow(const struct conn *c);
/* Tries have taken the places of requests: tell retry_hooks.on_held of their held replies. */
void conn_confirm_share_held(const struct conn *c);
/* True if the reply to `req` has to wait for a check. */
bool conn_confirm_needs_check(const struct dest *d, const struct request *req);

/* The request that the next reply belongs to, or NULL. */
struct request *conn_confirm_next(const struct conn *c);
/* The same for any connection. */
static inline struct request *conn_next_answered(const struct conn *c)
{
	return c->confirm && c->head ? conn_confirm_next(c) : c->head;
}
/* Deliver or hold the reply to that request. `bytes` lie in `buf`. May close the connection. */
void conn_confirm_on_reply(struct conn *c, struct slice bytes, struct buf *buf,
			   const struct reply *reply);

#endif
