/* cluster_view.h - a Redis Cluster in the status of its pool, and the table of its slots.
 *
 * The agent never asks a Cluster. All that it shows comes from the reports of proxies:
 * common/model/usage/cluster_report.h.
 *
 * Threads:   any, but only one may print.
 * Ownership: arguments are borrowed.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_VIEW_CLUSTER_VIEW_H
#define TWINRING_AGENT_VIEW_CLUSTER_VIEW_H

#include "common/model/pool/topology.h"

/* Give `pool`, a pool of a status, the member "cluster": the report with the seeds of `spec`. Its
 * "servers" become the number of shards. `report` may be NULL. */
void cluster_view_add(const struct pool_spec *spec, json_t *report, json_t *pool);
/* False: the pool of a status is a Cluster whose requests fail, or whose map may be old. */
bool cluster_view_is_good(const json_t *pool);
/* Print the slots of the Clusters among these lists of servers: server_list.h. */
void cluster_view_print(const json_t *pools);

#endif
