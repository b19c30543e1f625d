/* late_writes.h - keeps a write that has timed out from running after a newer one.
 *
 * A write that has timed out is *late*: its server may still run it. A server keeps the order of
 * requests only within one connection. So while a connection has a late write, no other connection
 * to that server takes writes, in any worker. Reads continue.
 *
 * A write stops being late when its reply arrives, or when the server closes the connection. If the
 * proxy itself closes the connection, the write is called *lost*. The server may have received the
 * write already, and may still run it, but no reply will show when. The worker then marks the
 * server down, and sends it probes (test requests). Writes stay blocked until the server has
 * answered probes for a while. A server that has been working for that long has either run the lost
 * write, or will never run it.
 *
 * These rules apply to pools whose failure policy has `blocks_late_writes`: core/failure_policy.h.
 *
 * Threads:   the worker's own, except for the atomic pool_server.alarms.
 * Ownership: the state is part of struct conn and struct dest.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_LATE_WRITES_H
#define TWINRING_PROXY_SERVER_CONN_LATE_WRITES_H

#include "proxy/server/conn/conn_state.h"

/* True if these rules hold for the server. */
bool late_writes_are_watched(const struct dest *d);
static inline bool conn_has_late_write(const struct conn *c)
{
	return c->late_write.since_us != 0;
}
/* Restart the timer of late_writes_are_overdue(). Call it while a large request or reply is still
 * being transferred on `c`, because the server cannot answer the late write meanwhile. */
void late_writes_renew(struct conn *c, uint64_t now_us);
/* Call it when the queue of requests moves to another connection. */
void late_writes_move(struct conn *from, struct conn *to);
/* True if `req` must not be sent on `c`. Pass NULL for a connection that is not open yet. */
bool late_writes_forbid(const struct dest *d, const struct conn *c, const struct request *req);
/* Call it when `req` times out, before its client gets the error. */
void late_writes_on_timeout(struct conn *c, const struct request *req);
/* Call it when a request that had timed out gets its reply. */
void late_writes_on_reply(struct conn *c, const struct request *req);
/* True if `c` has held up the writes of other connections for too long. */
bool late_writes_are_overdue(const struct conn *c, uint64_t now_us);
/* Call it when it is certain that the server will run no more requests from this connection. */
void late_writes_rule_out(struct conn *c);
/* Call it before the socket is closed. Returns true if a write is lost; the caller must then mark
 * the server down. */
bool late_writes_on_close(struct conn *c, enum err e);
void late_writes_on_failed_probe(struct dest *d);
/* Call it when each of this worker's lost writes has either run already, or will never run. The
 * lost writes then stop blocking other writes. */
void late_writes_settle(struct dest *d);

#endif
