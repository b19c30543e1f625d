/* cluster_servers.h - puts the nodes of a Redis Cluster into a pool that is being built. The nodes
 * come from a plan (cluster_plan.h), in which each primary is one server of the pool.
 *
 * Threads:   main only.
 * Ownership: server_replicas_fini() frees what is added to a server. The pool borrows strings from
 *            the plan.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SNAPSHOT_CLUSTER_SERVERS_H
#define TWINRING_PROXY_SNAPSHOT_CLUSTER_SERVERS_H

#include "proxy/snapshot/cluster_plan.h"
#include "proxy/snapshot/snapshot_input.h"

/* Sets up server `i` of the pool as a primary of the Cluster, and adds those of its replicas that
 * may serve reads. Each replica gets the pool's next free index in the workers' arrays of servers
 * (dest_numbers.h). */
void cluster_server_add(struct server_pool *pool, uint32_t i, const struct cluster_plan *plan,
			const struct snapshot_input *in);

#endif
