/* replica_config.h - sends CONFIG SET and CONFIG REWRITE to the replicas of a pool's servers too.
 *
 * If only the primaries got the command, their replicas would keep the old settings. The old
 * settings might rule out a replica's promotion. And if the replica were promoted, they would be in
 * force again. The primaries get the command first, through the pool's route. If all of them accept
 * it, the proxy opens a connection to each replica and sends the command there.
 *
 * Threads:   the worker's own.
 * Ownership: the connections belong to the request's state, and close with it.
 * Errors:    if a replica refuses the command, the client gets an error. If a replica is
 *            unreachable, the proxy only logs that: some applications send CONFIG SET at startup,
 *            and must not fail because a replica is down.
 */
#ifndef TWINRING_PROXY_REDIS_REPLICA_CONFIG_H
#define TWINRING_PROXY_REDIS_REPLICA_CONFIG_H

#include "proxy/session/client_state.h"

/* Sends the command to the primaries and then to the replicas. If `cmd` is neither CONFIG SET nor
 * CONFIG REWRITE, or if no server has a replica, this function does nothing and returns false. */
bool client_configure_replicas(struct client_conn *c, const struct route *entry,
			       const struct command *cmd);

#endif
