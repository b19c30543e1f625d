/* server_database.h - lets clients SELECT the real databases of a server, in a pool with
 * `distribution: single`.
 *
 * A client's database is in session.server_database, and each request carries it in
 * lane_choice.database. Each database has its own shared connections to the server. After a SELECT,
 * the client's requests therefore use another connection, and could overtake its earlier requests.
 * So SELECT waits until the earlier requests are answered.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_REDIS_SERVER_DATABASE_H
#define TWINRING_PROXY_REDIS_SERVER_DATABASE_H

#include "proxy/session/client_state.h"

enum { SERVER_DATABASE_MAX = UINT16_MAX };

/* True if the route `entry` leads directly to a pool with `distribution: single`. False for a route
 * tree, and for NULL. */
static inline bool entry_has_databases(const struct route *entry)
{
	return entry != NULL && entry == entry->pool->root && pool_is_single(entry->pool->spec);
}

/* True if the listener that the client connected to leads directly to a pool with `distribution:
 * single`. The result stays the same after SELECT has switched the client to another pool (option
 * `databases`). */
static inline bool client_has_databases(const struct client_conn *c)
{
	return entry_has_databases(worker_entry(c->worker, c->home));
}

/* The same, but false while SELECT has switched the client to another pool. */
static inline bool client_uses_databases(const struct client_conn *c)
{
	return c->listener == c->home && client_has_databases(c);
}

/* True if SELECT has switched the client to a pool that was split off the pool of its listener. */
static inline bool client_is_in_split_pool(const struct client_conn *c)
{
	return c->listener >= LISTENERS_MAX;
}

#endif
