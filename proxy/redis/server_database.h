/* server_database.h - clients that select the server's own databases: `distribution: single`.
 *
 * The database is session.server_database, and goes with each request: lane_choice.database. Each
 * database has its own shared connections, so SELECT waits for the client's earlier requests.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_SERVER_DATABASE_H
#define TWINRING_PROXY_REDIS_SERVER_DATABASE_H

#include "proxy/session/client_state.h"

enum { SERVER_DATABASE_MAX = UINT16_MAX };

/* True if clients of this route select the server's own databases. False for a route tree, and for
 * NULL. */
static inline bool entry_has_databases(const struct route *entry)
{
	return entry != NULL && entry == entry->pool->root && pool_is_single(entry->pool->spec);
}

/* The same for the client's listener. So it is false if the option `databases` of another pool has
 * led the client to such a pool. */
static inline bool client_has_databases(const struct client_conn *c)
{
	return entry_has_databases(worker_entry(c->worker, c->home));
}

#endif
