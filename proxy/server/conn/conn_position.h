/* conn_position.h - let the next primary tell whether it has a write that was in flight.
 *
 * In a pool with `distribution: single`, a *marker* goes in front of each batch of writes, and
 * another one behind it. A marker stores its own offset in the connection's stream, in a field of
 * twinring:positions. A replica has a prefix of what its primary has run. So if the field is
 *
 *   - above the offset of a write, the server has that write;
 *   - below the offset of the marker in front of a write, the server does not have that write.
 *
 * A missing field proves nothing. The second rule needs a marker to run whenever the write behind
 * it does. A full server takes markers too, and a refusal that we hear of voids the marker.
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
	uint64_t id;	   /* the name of its field; 0: it has sent no marker */
	uint64_t answered; /* the offset of the last marker that has a reply; 0: none, or refused */
	bool is_refused;
};

/* Queues a marker, if the connection sends them. */
void conn_position_mark(struct conn *c, struct conn_position *p);
bool conn_position_is_marker(const struct request *req);
void conn_position_on_reply(struct conn_position *p, const struct request *marker,
			    struct slice reply);

/* For early_reply.position of a request whose reply has just arrived. */
struct write_position conn_position_of(const struct conn_position *p, const struct request *req);
/* The connection is lost. Tells retry_hooks.on_held the positions of the writes from `first` on,
 * which have no reply. It stops at a write that could kill the next primary too. */
void conn_position_share(const struct conn *c, const struct conn_position *p,
			 const struct request *first);

#endif
