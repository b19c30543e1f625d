/* all_servers.h - commands for all servers, where the client's database or transaction matters.
 *
 * Threads:   the worker's own.
 * Ownership: nothing is kept.
 * Errors:    are replies to the client.
 */
#ifndef TWINRING_PROXY_REDIS_ALL_SERVERS_H
#define TWINRING_PROXY_REDIS_ALL_SERVERS_H

#include "proxy/core/request.h"

struct client_conn;

/* Handle a command whose route is OP_ALL, if it needs more than being sent to all servers. Returns
 * false if it does not. */
bool client_all_answer(struct client_conn *c, const struct route *entry, const struct command *cmd);
/* Refuse such a command in a transaction, if it would be refused outside of one. Returns false if
 * it may be queued. */
bool client_all_refuse_queued(struct client_conn *c, const struct route *entry,
			      const struct command *cmd);
/* Append the commands of a transaction as the server gets them: see all_put_command(). */
void client_all_put_transaction(struct core *core, const struct server_pool *pool,
				struct slice text, struct scratch *out);

#endif
