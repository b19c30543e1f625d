/* key_tags.h - implements the pool option `keys_together`, for commands whose keys must all be on
 * one server.
 *
 * Keys with different hash tags share a server only by chance. With `keys_together: tag`, a command
 * with such keys is refused. With `keys_together: server`, the command runs if the keys do share a
 * server, and is counted in the metric `keys_by_chance`.
 *
 * Threads:   the worker's own.
 * Ownership: nothing is kept.
 * Errors:    are sent to the client as error replies.
 */
#ifndef TWINRING_PROXY_REDIS_TRANSACTION_KEY_TAGS_H
#define TWINRING_PROXY_REDIS_TRANSACTION_KEY_TAGS_H

#include "proxy/session/client_state.h"

/* Call it for a command with several keys. Returns true if it has refused the command with an error
 * reply. */
bool client_refuses_keys_apart(struct client_conn *c, const struct route *entry,
			       const struct command *cmd);
/* Like client_refuses_keys_apart(), for EXEC. It checks the watched keys together with the keys of
 * the queued commands. */
bool client_refuses_exec_apart(struct client_conn *c, const struct route *entry,
			       const struct command *exec);

#endif
