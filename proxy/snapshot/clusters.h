/* clusters.h - monitors each pool that is a Redis Cluster, and keeps its list of servers up to
 * date.
 *
 * The seeds of a Cluster are the nodes that the configuration lists as the pool's servers. A watch
 * (struct cluster_watch) polls the Cluster for its map of nodes and slots. The watch survives
 * changes of the topology. A plan (cluster_plan.h) describes that map as a pool, whose servers are
 * the primaries. Snapshots have these servers instead of the seeds.
 *
 * Threads:   main only.
 * Ownership: borrows the loop, the addresses and `ctx` until clusters_free().
 * Errors:    a Cluster that does not answer is logged with the reason.
 */
#ifndef TWINRING_PROXY_SNAPSHOT_CLUSTERS_H
#define TWINRING_PROXY_SNAPSHOT_CLUSTERS_H

#include "common/client/cluster_watch.h"
#include "proxy/snapshot/cluster_plan.h"

struct addresses;
struct clusters;

/* `on_change` is called when a Cluster needs a new snapshot. */
struct clusters *clusters_new(struct io_loop *loop, struct addresses *addresses,
			      void (*on_change)(void *ctx), void *ctx);
/* Watch the Clusters of `t`, and no others. */
void clusters_want(struct clusters *all, const struct topology *t);
/* Replace each Cluster's seeds in `t` with the servers of its plan. `t` must be a shallow copy of
 * the topology that was last passed to clusters_want(). */
void clusters_mark(const struct clusters *all, struct topology *t);

/* These two return NULL if the pool is not a Cluster. */
const struct cluster_watch *clusters_find(const struct clusters *all, const char *pool);
struct cluster_plan *clusters_plan(const struct clusters *all, const char *pool);

/* Returns an environment entry ("NAME=VALUE") for a new process that takes over from this one. The
 * value lists a few current nodes of each Cluster, called spares. If the seeds have left the
 * Cluster, the new process can get the map from the spares. The caller frees the result. */
char *clusters_environment_entry(const struct clusters *all);

/* Checks a node again, because a worker has asked for that with the message MAIN_DOUBT.
 * `node_number` comes from cluster_node_number(). */
void clusters_recheck(const struct clusters *all, uint64_t node_number);
/* True when each Cluster has reported its slots, or has failed to. */
bool clusters_are_settled(const struct clusters *all);

/* Sets *all to NULL; does nothing for NULL. */
void clusters_free(struct clusters **all);

#endif
