/* cluster_status.h - shows operators what this proxy knows of each Redis Cluster.
 * common/model/status/cluster_report.h describes the JSON format of a report.
 *
 * Threads:   main only.
 * Ownership: results are new references. The pool's entry in the statistics owns its report.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_PROCESS_CLUSTER_STATUS_H
#define TWINRING_PROXY_PROCESS_CLUSTER_STATUS_H

#include "common/client/cluster_map.h"
#include "proxy/process/state.h"

/* Returns the report for one pool, or NULL if the pool is not a Redis Cluster. */
json_t *cluster_status_of(const struct proxy *p, const struct pool_spec *pool);
/* Returns {POOL: REPORT} for all pools that are Redis Clusters. */
json_t *cluster_status_all(const struct proxy *p);
/* Stores a fresh report in each pool's statistics. */
void cluster_status_to_stats(const struct proxy *p);

/* Returns the node's "HOST:PORT". For a primary, that is also the name of its shard. */
json_t *cluster_node_name(const struct cluster_node *node);

#endif
