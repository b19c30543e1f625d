/* conn_expiry.h - requests that have timed out, but keep their place in the connection's queue.
 *
 * Threads:   a worker's own.
 * Ownership: the reply to such a request may still come, and is dropped then.
 * Errors:    none. The caller answers the request.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_EXPIRY_H
#define TWINRING_PROXY_SERVER_CONN_CONN_EXPIRY_H

#include "proxy/server/conn/conn_state.h"

/* Count `req` as timed out. */
void conn_time_out(struct conn *c, struct request *req);
/* Count that a request that had timed out can no longer run at its server. */
void conn_count_resolved(struct conn *c);
/* Put `other` in the place of the request at `link`. `other` must already have that request's
 * `dest_next`. */
void conn_replace(struct conn *c, struct request **link, struct request *other);

#endif
