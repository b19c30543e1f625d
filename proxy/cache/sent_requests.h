/* sent_requests.h - tells whether a client may have a request in flight at a server.
 *
 * A server answers the requests on a connection in order. Suppose that the connection's oldest
 * unanswered request began after the client last sent a request. Then all requests of that client
 * have been answered. So this module records only when each client last sent a request, and has no
 * work to do for replies.
 *
 * Threads:   the worker's own.
 * Ownership: part of the worker's caches.
 * Errors:    an answered request may still count as in flight, but a request in flight never counts
 *            as answered.
 */
#ifndef TWINRING_PROXY_CACHE_SENT_REQUESTS_H
#define TWINRING_PROXY_CACHE_SENT_REQUESTS_H

#include "proxy/server/destination.h"

enum { SENDER_PLACES = 4096 };

/* One slot of a hash table whose keys are pairs of a client and a server. Several pairs may hash to
 * the same slot. The last pair to use the slot has its own time, `sent_us`. All other pairs share
 * `others_sent_us`. */
struct last_sender {
	uint64_t pair;
	/* When `pair` last sent a request, or 0 if all its requests are known to be answered. */
	uint64_t sent_us;
	uint64_t others_sent_us; /* the last sent_us of the pairs that used this slot earlier */
};

/* Zero it to start. */
struct sent_requests {
	struct last_sender places[SENDER_PLACES];
};

/* Records that `req` is about to be sent to the server `d`. */
void sent_requests_add(struct sent_requests *all, const struct dest *d, const struct request *req);
/* True if `d` may owe a reply to the client of `req`. */
bool sent_requests_are_open(struct sent_requests *all, const struct dest *d,
			    const struct request *req);

#endif
