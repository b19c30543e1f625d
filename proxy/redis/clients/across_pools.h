/* across_pools.h - refuses commands that would use databases of two pools, after a database was
 * split off (core/split_pools.h).
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_CLIENTS_ACROSS_POOLS_H
#define TWINRING_PROXY_REDIS_CLIENTS_ACROSS_POOLS_H

#include "proxy/session/client_state.h"

/* For a client with session.meets_split, whose command begins. True: the command is refused, and
 * answered. */
bool across_pools_refuses(struct client_conn *c, const struct route *entry,
			  const struct command *cmd);

#endif
