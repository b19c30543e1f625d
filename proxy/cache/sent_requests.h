/* sent_requests.h - tells whether a client may have a request in flight at a server.
 *
 * A connection answers in the order of its requests. So a client has no request in flight if it
 * sent its last one before the connection's oldest unanswered request began. This needs no work for
 * each reply.
 *
 * Threads:   the worker's own.
 * Ownership: part of the worker's caches.
 * Errors:    the answer may be "yes" by mistake, never "no".
 */
#ifndef TWINRING_PROXY_CACHE_SENT_REQUESTS_H
#define TWINRING_PROXY_CACHE_SENT_REQUESTS_H

#include "proxy/server/destination.h"

enum { SENDER_PLACES = 4096 };

/* Pairs of a client and a server are hashed to slots, and may share one. */
struct last_sender {
	uint64_t pair;
	/* When that pair last sent a request; 0: all its requests are answered. */
	uint64_t sent_us;
	uint64_t others_sent_us; /* the same for the pairs that used the slot before */
};

/* Zero it to start. */
struct sent_requests {
	struct last_sender places[SENDER_PLACES];
};

/* `req` is about to be sent to `d`. */
void sent_requests_add(struct sent_requests *all, const struct dest *d, const struct request *req);
/* True if `d` may owe a reply to the client of `req`. */
bool sent_requests_are_open(struct sent_requests *all, const struct dest *d,
			    const struct request *req);

#endif
