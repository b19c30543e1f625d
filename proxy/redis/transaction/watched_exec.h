/* watched_exec.h - EXEC of a client that watches keys.
 *
 * Each server runs its part as a transaction of its own, one
 * after the other, those with watched keys first: when one of them finds that a key has changed, no
 * other runs anything.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_TRANSACTION_WATCHED_EXEC_H
#define TWINRING_PROXY_REDIS_TRANSACTION_WATCHED_EXEC_H

#include "proxy/session/client_state.h"

/* Runs the client's queued commands on its own lanes. `cmd`: the EXEC. */
void run_guarded(struct client_conn *c, const struct route *entry, const struct command *cmd);

#endif
