/* rename.h - runs RENAME, RENAMENX and COPY when their two keys are on different servers. It
 * applies to pools that split transactions. Each step is a Lua script.
 *
 * - Step 1: read the source key, and lock it against other renames. Other writes are not blocked.
 * - Step 2: write the target key, and remember its previous value.
 * - Step 3: remove the source key if it has not changed. Otherwise repeat step 2 with the source
 *   key's new value.
 *
 * If the source key disappears or keeps changing, step 2 is undone: the target key gets its
 * previous value back. After any other failure, neither key is removed.
 *
 * Suppose that this rename has lost its lock at some point, for example because the lock expired.
 * Another rename of the same keys may then have finished, and removed the source key. An undo would
 * now overwrite the only copy of the value, so in this case the undo is skipped.
 *
 * Each step uses the pool's route, so it reaches its key even if a ring change is moving that key.
 *
 * Threads:   the worker's own.
 * Ownership: a rename frees itself. If the client disconnects, a step that is in flight continues.
 * Errors:    are sent to the client. If a failure leaves the new value in the target key, the error
 *            is -UNCONFIRMED.
 */
#ifndef TWINRING_PROXY_REDIS_TRANSACTION_RENAME_H
#define TWINRING_PROXY_REDIS_TRANSACTION_RENAME_H

#include "proxy/session/client_state.h"

/* True if the command is a RENAME, RENAMENX or COPY that this module can run across two servers for
 * this client. */
bool rename_crosses_servers(const struct client_conn *c, const struct route *entry,
			    const struct op_info *info);
/* Call it for a command with several keys. Returns true if it has taken over the command. Returns
 * false if this module does not apply, or if both keys are on one server. */
bool client_rename(struct client_conn *c, const struct route *entry, const struct command *cmd);

#endif
