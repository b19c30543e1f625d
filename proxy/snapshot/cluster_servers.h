/* cluster_servers.h - put the nodes of a Cluster's plan into a pool that is being built.
 *
 * Threads:   main only.
 * Ownership: server_replicas_fini() frees what a server gets. The pool borrows from the plan.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SNAPSHOT_CLUSTER_SERVERS_H
#define TWINRING_PROXY_SNAPSHOT_CLUSTER_SERVERS_H

#include "proxy/snapshot/cluster_plan.h"
#include "proxy/snapshot/snapshot_input.h"

/* Makes server `i` of the pool a primary of the Cluster, with the replicas that are read. These
 * become the pool's next destinations. */
void cluster_server_add(struct server_pool *pool, uint32_t i, const struct cluster_plan *plan,
			const struct snapshot_input *in);

#endif
