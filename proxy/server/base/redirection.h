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
	REDIRECTION_TRY_AGAIN, /* some of the request's keys have moved, and others have not */
	REDIRECTION_DOWN,
	REDIRECTION_UNSERVED, /* no node has the slot */
};

struct redirection {
	enum redirection_kind kind;
	/* The remaining members are set only for MOVED and ASK. */
	uint32_t slot;
	struct slice host; /* empty: the same host as the node that has redirected */
	uint16_t port;
};

/* Parse a single RESP value. */
struct redirection redirection_read(struct slice reply);
/* Parse the whole reply to `req`. req->sent must hold the request as the node received it. If the
 * result is not REDIRECTION_NONE, no part of the request has run. The exception is a script that
 * fakes a redirection: see redirection_put_check(). */
struct redirection redirection_of_request(const struct request *req, struct slice reply);
/* A script can run and then return an error that looks like a redirection, such as "-MOVED ...". So
 * call this function when `reply` looks like a redirection of `req`. If a script may have faked
 * `reply`, the function appends an EXISTS of the script's keys to `out`, and returns true. The
 * caller sends that EXISTS to the same node. The redirection was real only if the node redirects
 * the EXISTS too. */
bool redirection_put_check(const struct request *req, struct slice reply, struct scratch *out);
/* The pool's primary at the address in the redirection, or NULL if there is none. `teller` is the
 * node that sent the redirection. */
const struct pool_server *redirection_target(const struct redirection *r,
					     const struct server_pool *pool,
					     const struct pool_server *teller);
/* The error for a request whose redirection cannot be followed. */
enum err redirection_error(enum redirection_kind kind);

#endif
