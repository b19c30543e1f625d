/* database_fence.h - holds back the commands for a database that is being split off.
 *
 * A command waits while its database is fenced (core/split_pools.h), or is mapped to a pool that
 * the topology does not have yet. It waits unparsed in its client's input. So it keeps no old
 * snapshot in use, and is routed by the snapshot that ends the wait.
 *
 * Threads:   the worker's own.
 * Errors:    after the pool's `timeout_ms`, a command fails with ERR_SPLITTING.
 */
#ifndef TWINRING_PROXY_REDIS_CLIENTS_DATABASE_FENCE_H
#define TWINRING_PROXY_REDIS_CLIENTS_DATABASE_FENCE_H

#include "proxy/session/client_state.h"

void database_fence_init(struct worker *w);
/* Sets client_conn.meets_fence and session.meets_split. Call it for a new client, and for each
 * client after a new snapshot. */
void database_fence_follow(struct client_conn *c);
/* For a client with `meets_fence`. `is_last`: the client has sent nothing behind the command. */
bool database_fence_must_wait(struct client_conn *c, const struct command *cmd, bool is_last);
/* For a client with `meets_fence`, whose command begins. True: the command has waited in vain, and
 * is answered. */
bool database_fence_refuses(struct client_conn *c, const struct route *entry,
			    const struct command *cmd);

#endif
