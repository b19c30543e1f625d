/* primary_topology.h - copies a topology (the list of pools and their servers), and gives each
 * server with replicas the address of its current primary.
 *
 * The copy is for code that can use only one address for each server. Examples are the nannies'
 * probes, the files that the agent exports for other programs, and the counting of keys. In the
 * copy, a server without a known primary has "" as its host.
 *
 * Threads:   the event loop's thread. on_change comes from the loop, and may call
 *            primary_topology_get().
 * Ownership: arguments are copied. The caller frees results with topology_free().
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_SERVER_PRIMARY_TOPOLOGY_H
#define TWINRING_AGENT_SERVER_PRIMARY_TOPOLOGY_H

#include <jansson.h>

#include "common/model/pool/topology.h"
#include "common/net/io.h"

struct primary_topology;

struct primary_topology *primary_topology_new(struct io_loop *l, void (*on_change)(void *ctx),
					      void *ctx);
/* Watch the primaries of the pools in `t`. For a pool in transition, only the old ring is
 * watched. */
void primary_topology_set(struct primary_topology *p, const struct topology *t);
/* True when the first search for each primary has ended, with or without success. */
bool primary_topology_has_searched(const struct primary_topology *p);
/* A copy of `t` with the primaries' addresses. `t` must be the topology that was set last. */
struct topology *primary_topology_get(const struct primary_topology *p, const struct topology *t);
/* Returns a new reference to {POOL: {SERVER: REASON}} for the servers whose primary is gone. The
 * reason comes from primary_watch_loss(). */
json_t *primary_topology_losses(const struct primary_topology *p);
/* Sets *p to NULL; does nothing for NULL. */
void primary_topology_free(struct primary_topology **p);

/* For programs without an event loop: search for the primaries of one pool, and return a topology
 * with only that pool. Blocks for at most `timeout_ms`, and not at all if the pool has no
 * replicas. */
struct topology *primary_topology_look_up(const struct pool_spec *pool, uint32_t timeout_ms);

#endif
