/* watch_fetch.h - bring moving keys to their new server before WATCH, and before its EXEC.
 *
 * A server sees only the changes of keys that it has. So WATCH waits, as a write does, until its
 * keys are at their owner, and watches them there. EXEC waits for the keys of its commands. The
 * command stays in the client's input meanwhile, and is parsed again when the keys have arrived. If
 * the worker has a newer snapshot by then, the keys are fetched again.
 *
 * Threads:   the worker's own.
 * Ownership: the state is guard.fetch. The last answer frees a guard whose client has gone.
 * Errors:    break the guard. The first one becomes the reply to the command.
 */
#ifndef TWINRING_PROXY_REDIS_TRANSACTION_WATCH_FETCH_H
#define TWINRING_PROXY_REDIS_TRANSACTION_WATCH_FETCH_H

#include "proxy/session/client_state.h"

/* `cmd` is WATCH or EXEC, and has not been started. True: keys are being moved, and the client
 * resumes when they have arrived. */
bool watch_fetch_must_wait(struct client_conn *c, const struct command *cmd);

#endif
