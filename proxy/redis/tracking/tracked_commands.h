/* tracked_commands.h - inspects each command of a tracking client before it begins.
 *
 * A read waits until its servers track its keys. Meanwhile they are also asked for the keys of the
 * reads behind it, so that a pipeline waits only once. The reads of a transaction wait at EXEC.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_TRACKING_TRACKED_COMMANDS_H
#define TWINRING_PROXY_REDIS_TRACKING_TRACKED_COMMANDS_H

#include "proxy/session/client_state.h"

/* What the client has sent behind its present command. */
struct later_input {
	const struct codec *codec;
	const struct codec_limits *limits;
	struct slice bytes;
};

/* For a client with `tracking`. True: pause it, and parse the command again later. False: the
 * command must begin now. */
bool tracked_command_must_wait(struct client_conn *c, const struct route *entry,
			       const struct command *cmd, struct later_input later);
/* False if the client's user may not run the command. */
bool tracked_command_is_allowed(const struct client_conn *c, const struct route *entry,
				const struct command *cmd);

#endif
