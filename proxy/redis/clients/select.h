/* select.h - SELECT: switches a client to another database. Depending on the pool's options, a
 * database number stands for another pool, for a key prefix, or for a real database of the server.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_CLIENTS_SELECT_H
#define TWINRING_PROXY_REDIS_CLIENTS_SELECT_H

#include "proxy/session/client_state.h"

/* Run SELECT. Returns NULL on success, or else the error reply. */
const char *client_select(struct client_conn *c, int64_t number);
/* After a new snapshot, leads the client to where its database is now. False: the client cannot
 * follow, and must be closed. */
bool client_select_again(struct client_conn *c);
void answer_select(struct client_conn *c, const struct command *cmd);

typedef void database_fn(const struct client_conn *c, const struct route *entry,
			 struct slice prefix, void *ctx);
/* Calls fn for each database that the client may select. */
void client_each_database(const struct client_conn *c, database_fn *fn, void *ctx);

#endif
