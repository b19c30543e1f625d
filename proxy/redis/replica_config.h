/* replica_config.h - sends CONFIG SET and CONFIG REWRITE to the listed replicas too.
 *
 * Otherwise a replica with different settings might be unfit for promotion, and promoting it would
 * undo the change. The primaries get the command first, through the pool's route. If all of them
 * accept it, the proxy opens a connection to each replica and sends the command there.
 *
 * Threads:   the worker's own.
 * Ownership: the connections belong to the request's state, and close with it.
 * Errors:    a replica's refusal becomes the reply. An unreachable replica is only logged, so that
 *            programs which send CONFIG SET when they start do not depend on a replica.
 */
#ifndef TWINRING_PROXY_REDIS_REPLICA_CONFIG_H
#define TWINRING_PROXY_REDIS_REPLICA_CONFIG_H

#include "proxy/session/client_state.h"

/* Returns false, and does nothing, if this is another command or no server has a replica. */
bool client_configure_replicas(struct client_conn *c, const struct route *entry,
			       const struct command *cmd);

#endif
