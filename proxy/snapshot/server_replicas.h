/* server_replicas.h - put what the search has found about a server's instances into a snapshot.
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

/* Set `addr` and `copy` of the server. */
void server_replicas_set_primary(struct pool_server *server, const struct search_state *state);

/* How many replicas may be read. */
uint32_t server_replicas_count(const struct search_result *result);
/* Add the replicas that may be read, and return their number. They become the destinations from
 * `dest_base` on. `rack` is the proxy's own rack, or NULL. */
uint32_t server_replicas_add(const struct server_pool *pool, struct pool_server *server,
			     const struct search_result *result, const char *rack,
			     uint32_t dest_base, struct identities *identities);

void server_replicas_fini(struct pool_server *server, struct identities *identities);

#endif
