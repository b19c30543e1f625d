/* tracked_commands.h - inspects each command of a tracking client before the command begins.
 *
 * A tracking client is one that has sent CLIENT TRACKING ON. A report is an invalidation that a
 * server sends to the proxy.
 *
 * Before a read is sent, the proxy asks the servers to track the read's keys, and waits for their
 * confirmation. It also asks for the keys of later reads in the client's pipeline, so that the
 * pipeline waits only once. The reads of a transaction wait at EXEC.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_TRACKED_COMMANDS_H
#define TWINRING_PROXY_REDIS_TRACKING_TRACKED_COMMANDS_H

#include "proxy/session/client_state.h"

/* What the client has sent after its current command. */
struct later_input {
	const struct codec *codec;
	const struct codec_limits *limits;
	struct slice bytes;
};

/* Call it only if c->tracking is set. Returns true if the caller must pause the client, and parse
 * the command again later. Returns false if the caller must begin the command now. */
bool tracked_command_must_wait(struct client_conn *c, const struct route *entry,
			       const struct command *cmd, struct later_input later);
/* False if the client's user may not run the command. */
bool tracked_command_is_allowed(const struct client_conn *c, const struct route *entry,
				const struct command *cmd);

#endif
