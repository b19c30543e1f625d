/* server_poll.h - asks all servers behind a route the same question at once, on the proxy's own
 * behalf.
 *
 * Threads:   the worker's own.
 * Ownership: a poll frees itself. `owner` must stay valid until on_end().
 * Errors:    a server is left out if it is down, fails, or answers more than a second after the
 *            first server.
 */
#ifndef TWINRING_PROXY_REDIS_SERVER_POLL_H
#define TWINRING_PROXY_REDIS_SERVER_POLL_H

#include "proxy/session/client_state.h"

struct poll_ops {
	/* `reply` is complete and valid RESP2, and may be an error. Return true if no more replies
	 * are needed. */
	bool (*on_reply)(void *owner, struct slice reply);
	/* Called once. Paused clients then resume. */
	void (*on_end)(void *owner);
	/* The owner can do without a reply. Then an error does not count against the server, and a
	 * server that hangs up on unknown commands is not asked. The question waits for a failover
	 * only if leaf_makes_wait() is true. */
	bool is_optional;
};

/* `question` is a request with a subcommand of COMMAND. Returns false if no server can be asked; no
 * function of `ops` is then called. */
bool server_poll_begin(struct worker *w, const struct route *entry, struct slice question,
		       const struct poll_ops *ops, void *owner);

#endif
