/* key_tags.h - `keys_together`: finds commands whose keys have different hash tags, and so share a
 * server only by chance.
 *
 * With `keys_together: tag` such a command is refused. With `server` it runs, and is counted.
 *
 * Threads:   the worker's own.
 * Ownership: nothing is kept.
 * Errors:    are replies.
 */
#ifndef TWINRING_PROXY_REDIS_TRANSACTION_KEY_TAGS_H
#define TWINRING_PROXY_REDIS_TRANSACTION_KEY_TAGS_H

#include "proxy/session/client_state.h"

/* For a command with several keys. Returns true if the command is refused, and has been
 * answered. */
bool client_refuses_keys_apart(struct client_conn *c, const struct route *entry,
			       const struct command *cmd);
/* Like client_refuses_keys_apart(), for EXEC and the keys that the client has watched and
 * queued. */
bool client_refuses_exec_apart(struct client_conn *c, const struct route *entry,
			       const struct command *exec);

#endif
