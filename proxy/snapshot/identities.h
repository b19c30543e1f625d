/* identities.h - assigns the numbers that identify servers: pool_server.id.
 *
 * A snapshot is one version of the configuration. If a server's pool, endpoint and credentials stay
 * the same, the server keeps its number in the next snapshot, and so keeps its connections. Numbers
 * are never reused.
 *
 * Threads:   main.
 * Ownership: the caller frees the table with identities_free().
 * Errors:    identities_new() returns NULL when there is no memory.
 */
#ifndef TWINRING_PROXY_SNAPSHOT_IDENTITIES_H
#define TWINRING_PROXY_SNAPSHOT_IDENTITIES_H

#include "proxy/core/server_pool.h"

struct identities;

struct identities *identities_new(void);
void identities_free(struct identities **ids);

/* Call it before a snapshot is built. Returns the serial number of that snapshot. */
uint64_t identities_begin_snapshot(struct identities *ids);
/* Returns the number of a server in the snapshot that is being built. `lineage` is the fleet's id
 * from the topology, or NULL. */
uint64_t identity_of(struct identities *ids, const struct server_pool *p,
		     const struct pool_server *server, const char *lineage);
/* Each server has a counter that is nonzero while a write that has timed out may still run there.
 * This returns that counter, which lives until the server's number is released.
 *
 * pool_server.alarms points to a word that is nonzero while requests must not go straight to the
 * server. In a pool without a gutter (fallback cache), the only possible cause is a write that has
 * timed out. So in such a pool, pool_server.alarms points to this counter. */
uint32_t *identity_late_count(struct identities *ids, uint64_t id);
/* Like identity_late_count(), but this counter is for pool_server.lag_count. It counts the
 * connections on which WAIT is slow. */
uint32_t *identity_lag_count(struct identities *ids, uint64_t id);
/* Releases a server's number. Call it once for each call of identity_of(). The last release forgets
 * the server. */
void identity_release(struct identities *ids, uint64_t id);

#endif
