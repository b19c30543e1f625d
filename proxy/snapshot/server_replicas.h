/* server_replicas.h - puts the primary and the readable replicas of a Redis server into a snapshot,
 * the form of the configuration that the workers use.
 *
 * The data comes from the server's search (searches.h), which polls the server's instances.
 *
 * Threads:   main only.
 * Ownership: the server owns its `copy` and its replicas until server_replicas_fini().
 * Errors:    a server without a primary has an address of length 0.
 */
#ifndef TWINRING_PROXY_SNAPSHOT_SERVER_REPLICAS_H
#define TWINRING_PROXY_SNAPSHOT_SERVER_REPLICAS_H

#include "proxy/core/server_pool.h"
#include "proxy/snapshot/identities.h"
#include "proxy/snapshot/searches.h"

/* Points the server at its primary: sets server->addr and server->copy. */
void server_replicas_set_primary(struct pool_server *server, const struct search_state *state);

/* Returns how many replicas may serve reads. */
uint32_t server_replicas_count(const struct search_result *result);
/* Add the replicas that may serve reads, and return their number. They get consecutive indexes in
 * the workers' arrays of servers (dest_numbers.h), starting at `dest_base`. `rack` is the proxy's
 * own rack, or NULL. */
uint32_t server_replicas_add(const struct server_pool *pool, struct pool_server *server,
			     const struct search_result *result, const char *rack,
			     uint32_t dest_base, struct identities *identities);

void server_replicas_fini(struct pool_server *server, struct identities *identities);

#endif
