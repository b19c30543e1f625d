/* rename.h - RENAME, RENAMENX and COPY between two servers, with `transactions: per_server`.
 *
 * - Step 1: read the source key, and lock it against other renames. Other writes are not blocked.
 * - Step 2: write the target key, and remember its previous value.
 * - Step 3: remove the source key if it has not changed. If it has, repeat step 2 with its new
 *   value.
 *
 * If the source key disappears or keeps changing, the target gets its previous value back. That is
 * done only if the lock was held all the time, because otherwise the target may have the only copy
 * of the value. After any other failure, both keys stay. Each step uses the pool's route, so it
 * follows keys that move.
 *
 * Threads:   the worker's own.
 * Ownership: a rename frees itself. A step that is in flight continues without its client.
 * Errors:    are replies. Once the target is written, each failure is -UNCONFIRMED.
 */
#ifndef TWINRING_PROXY_REDIS_TRANSACTION_RENAME_H
#define TWINRING_PROXY_REDIS_TRANSACTION_RENAME_H

#include "proxy/session/client_state.h"

/* True if this command of the client works even if its keys are on different servers. */
bool rename_crosses_servers(const struct client_conn *c, const struct route *entry,
			    const struct op_info *info);
/* For a command with several keys. Returns false if it is another command, or if one server can run
 * it. */
bool client_rename(struct client_conn *c, const struct route *entry, const struct command *cmd);

#endif
