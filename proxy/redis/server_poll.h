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
	/* Called with each server's reply, which is complete and valid RESP2, and may be an error.
	 * Return true if no more replies are needed. */
	bool (*on_reply)(void *owner, struct slice reply);
	/* Called once, when the poll ends. The worker's paused clients resume afterwards. */
	void (*on_end)(void *owner);
	/* Set it if the caller can continue even when no server replies. It has three effects:
	 * - An error does not count as a failure of the server.
	 * - A server that is known to close the connection on unknown commands is not asked.
	 * - If a server fails, the request normally does not wait for a new primary. It waits only
	 *   in a pool of one server (leaf_makes_wait()). */
	bool is_optional;
};

/* Sends `question` to all servers behind the route `entry`. `question` must be COMMAND or one of
 * its subcommands. Returns false if no server can be asked; no function of `ops` is then called. */
bool server_poll_begin(struct worker *w, const struct route *entry, struct slice question,
		       const struct poll_ops *ops, void *owner);

#endif
