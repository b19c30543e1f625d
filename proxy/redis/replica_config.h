/* replica_config.h - CONFIG SET and CONFIG REWRITE reach the listed replicas too.
 *
 * A replica with other settings may be unfit, and a promotion would undo the change. The primaries
 * get the command first, by the pool's route. If all of them take it, the proxy opens a connection
 * to each replica and sends it there.
 *
 * Threads:   the worker's own.
 * Ownership: the connections belong to the request's state, and close with it.
 * Errors:    a replica's refusal is the reply. A replica that cannot be asked is only logged, so
 *            that programs which send CONFIG SET at their start need no replica.
 */
#ifndef TWINRING_PROXY_REDIS_REPLICA_CONFIG_H
#define TWINRING_PROXY_REDIS_REPLICA_CONFIG_H

#include "proxy/session/client_state.h"

/* False: it is another command, or no server has a replica. Nothing is done then. */
bool client_configure_replicas(struct client_conn *c, const struct route *entry,
			       const struct command *cmd);

#endif
