/* redirection.h - read the replies with which a node of a Redis Cluster redirects or refuses a
 * request.
 *
 * Threads:   any; the functions are pure.
 * Ownership: the result points into the reply.
 * Errors:    a reply of any other form is REDIRECTION_NONE.
 */
#ifndef TWINRING_PROXY_SERVER_BASE_REDIRECTION_H
#define TWINRING_PROXY_SERVER_BASE_REDIRECTION_H

#include "proxy/core/request.h"

enum redirection_kind {
	REDIRECTION_NONE,
	REDIRECTION_MOVED,
	REDIRECTION_ASK,
	REDIRECTION_TRY_AGAIN, /* some keys have moved, and others have not */
	REDIRECTION_DOWN,
	REDIRECTION_UNSERVED, /* no node has the slot */
};

struct redirection {
	enum redirection_kind kind;
	/* MOVED and ASK: */
	uint32_t slot;
	struct slice host; /* empty: that of the node which has answered */
	uint16_t port;
};

/* Of one value. */
struct redirection redirection_read(struct slice reply);
/* Of the whole reply to `req`, which has its bytes in `sent`. Unless the kind is REDIRECTION_NONE,
 * no part of the request has run. Only a script can fake one: redirection_put_check(). */
struct redirection redirection_of_request(const struct request *req, struct slice reply);
/* `reply` is a redirection of `req`. True: a script may have run and returned these very words.
 * `out` then has an EXISTS, which the node redirects only if it has redirected the script. */
bool redirection_put_check(const struct request *req, struct slice reply, struct scratch *out);
/* The primary of the pool that `teller` redirects to; NULL: the pool has none at that address. */
const struct pool_server *redirection_target(const struct redirection *r,
					     const struct server_pool *pool,
					     const struct pool_server *teller);
/* The error for a request that gets no further than this. */
enum err redirection_error(enum redirection_kind kind);

#endif
