/* conn_position.h - lets the proxy find out, after a failover, whether a write that was in flight
 * has reached the new primary.
 *
 * The *offset* of a request is the number of bytes that its connection has queued before it. In a
 * pool with `distribution: single`, the connection sends a *marker* before and after each batch of
 * writes. A marker is a script that stores its own offset in the Redis hash twinring:positions,
 * where each connection has one field. A replica runs the same commands as its primary, in the same
 * order, although it may lag. So two rules hold on any instance, primary or replica:
 *
 * - If the stored offset is greater than a write's offset, the instance has that write.
 * - If the stored offset is less than a marker's offset, the instance has none of the writes that
 *   were sent after that marker.
 *
 * If the hash has no field for the connection, that proves nothing. The second rule would be wrong
 * if the server could refuse a marker and still run the write after it. So the marker's script is
 * designed to run even on a server that is out of memory. And if the proxy sees that a marker was
 * refused, it does not rely on that marker.
 *
 * Threads:   the worker's own.
 * Ownership: the caller keeps the struct, and zeroes it before its first use.
 * Errors:    if the Redis user lacks the permission to run markers, the connection stops sending
 *            them.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_POSITION_H
#define TWINRING_PROXY_SERVER_CONN_CONN_POSITION_H

#include "proxy/server/base/retry_hooks.h"
#include "proxy/server/conn/conn_state.h"

struct conn_position {
	uint64_t id; /* the name of the connection's field; 0: no marker was sent yet */
	/* The offset of the last marker that was answered. 0: there is none, or it was refused. */
	uint64_t answered;
	bool is_refused;
};

/* Queues a marker, if the connection sends them. */
void conn_position_mark(struct conn *c, struct conn_position *p);
bool conn_position_is_marker(const struct request *req);
void conn_position_on_reply(struct conn_position *p, const struct request *marker,
			    struct slice reply);

/* Returns the position of `req`, whose reply has just arrived. */
struct write_position conn_position_of(const struct conn_position *p, const struct request *req);
/* Call it when the connection is lost. For each unanswered write, starting at `first`, this passes
 * the offset of the preceding marker to retry_hooks.on_held. With that offset, the retry code can
 * find out whether to send the write again.
 *
 * The function stops at the first write that is not simple (outcome_is_simple()), such as a script.
 * That write may have crashed the primary, and could crash the new primary too. If `is_host_silent`
 * is true, the function does not stop at such a write. The whole host has then stopped answering,
 * so no write is to blame. */
void conn_position_share(const struct conn *c, const struct conn_position *p,
			 const struct request *first, bool is_host_silent);

#endif
