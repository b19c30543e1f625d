/* conn_position.h - lets the next primary tell whether it has a write that was in flight during a
 * failover.
 *
 * In a pool with `distribution: single`, the connection sends a *marker* before and after each
 * batch of writes. A marker is a script that stores its own offset in the connection's byte stream.
 * It stores it in the connection's field of the hash twinring:positions. A replica has run a prefix
 * of what its primary has run. So on any instance:
 *
 * - If the field is above the offset of a write, the instance has that write.
 * - If the field is below the offset of the marker before a write, the instance does not have that
 *   write.
 *
 * A missing field proves nothing. The second rule is valid only if the marker ran whenever the
 * write after it did. So markers also run on a server that is out of memory, and a marker that is
 * known to be refused is not used.
 *
 * Threads:   the worker's own.
 * Ownership: the caller keeps the struct, zeroed at first.
 * Errors:    a connection whose user may not write markers sends no more of them.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_POSITION_H
#define TWINRING_PROXY_SERVER_CONN_CONN_POSITION_H

#include "proxy/server/base/retry_hooks.h"
#include "proxy/server/conn/conn_state.h"

struct conn_position {
	uint64_t id;	   /* the connection's field in the hash; 0: it has sent no marker */
	uint64_t answered; /* the offset of the last answered marker; 0: none, or it was refused */
	bool is_refused;
};

/* Queues a marker, if the connection sends them. */
void conn_position_mark(struct conn *c, struct conn_position *p);
bool conn_position_is_marker(const struct request *req);
void conn_position_on_reply(struct conn_position *p, const struct request *marker,
			    struct slice reply);

/* For early_reply.position of a request whose reply has just arrived. */
struct write_position conn_position_of(const struct conn_position *p, const struct request *req);
/* Call it when the connection is lost. For each unanswered write from `first` on, it passes the
 * position to retry_hooks.on_held, so that the write can be retried. It stops at a write that may
 * have crashed the primary, because that write could crash the next primary too. */
void conn_position_share(const struct conn *c, const struct conn_position *p,
			 const struct request *first);

#endif
