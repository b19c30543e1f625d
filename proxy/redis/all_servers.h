/* all_servers.h - special cases of the commands that go to all servers of a pool, such as FLUSHALL,
 * CONFIG SET and DBSIZE. It also handles these commands inside a transaction.
 *
 * In the functions below, `entry` is the root of the client's routing tree (core/route.h).
 *
 * Threads:   the worker's own.
 * Ownership: nothing is kept.
 * Errors:    are sent to the client as error replies.
 */
#ifndef TWINRING_PROXY_REDIS_ALL_SERVERS_H
#define TWINRING_PROXY_REDIS_ALL_SERVERS_H

#include "proxy/core/request.h"

struct client_conn;

/* Call it for a command that goes to all servers (OP_ALL). Returns true if it has handled the
 * command. Returns false if the command is not a special case; the caller then sends it to all
 * servers. */
bool client_all_answer(struct client_conn *c, const struct route *entry, const struct command *cmd);
/* Call it for an OP_ALL command inside MULTI. If the command would be refused outside a
 * transaction, this function sends that refusal and returns true. Returns false if the command may
 * be queued. */
bool client_all_refuse_queued(struct client_conn *c, const struct route *entry,
			      const struct command *cmd);
/* Append the commands of the transaction `text` to `out`, each rewritten for the server by
 * all_put_command(). */
void client_all_put_transaction(struct core *core, const struct server_pool *pool,
				struct slice text, struct scratch *out);

#endif
