/* identities.h - assigns the numbers that identify servers: pool_server.id.
 *
 * A server with the same pool, endpoint and credentials keeps its number from one snapshot to the
 * next, and so it keeps its connections. Numbers are never reused.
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

/* Returns the serial number of the snapshot that is built next. */
uint64_t identities_begin_snapshot(struct identities *ids);
/* Returns the number of a server in that snapshot. `lineage` is that of the topology, or NULL. */
uint64_t identity_of(struct identities *ids, const struct server_pool *p,
		     const struct pool_server *server, const char *lineage);
/* Returns the counter behind pool_server.alarms for a server without a gutter. The counter lives as
 * long as the server's number. */
uint32_t *identity_late_count(struct identities *ids, uint64_t id);
/* Like identity_late_count(), for pool_server.lag_count. */
uint32_t *identity_lag_count(struct identities *ids, uint64_t id);
/* Call it once for each identity_of(). The last call forgets the server. */
void identity_release(struct identities *ids, uint64_t id);

#endif
