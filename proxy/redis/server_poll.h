/* server_poll.h - asks all servers behind a route the same question at once, for no client.
 *
 * Threads:   the worker's own.
 * Ownership: a poll frees itself. `owner` must stay until on_end().
 * Errors:    a server is left out if it is down, fails, or answers a second after the first one.
 */
#ifndef TWINRING_PROXY_REDIS_SERVER_POLL_H
#define TWINRING_PROXY_REDIS_SERVER_POLL_H

#include "proxy/session/client_state.h"

struct poll_ops {
	/* `reply`: complete, valid RESP2, and perhaps an error. True: no more replies are
	 * needed. */
	bool (*on_reply)(void *owner, struct slice reply);
	/* Called once. Paused clients then resume. */
	void (*on_end)(void *owner);
	/* The owner can do without a reply. The question then waits for a failover only if
	 * leaf_makes_wait(), an error is no fault of its server, and a server that hangs up on
	 * unknown commands is not asked. */
	bool is_optional;
};

/* `question`: a subcommand of COMMAND, as a request. False: no server can be asked, and no function
 * of `ops` is called. */
bool server_poll_begin(struct worker *w, const struct route *entry, struct slice question,
		       const struct poll_ops *ops, void *owner);

#endif
