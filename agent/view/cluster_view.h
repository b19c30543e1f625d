/* cluster_view.h - adds a Redis Cluster's state to the status of its pool, and prints the table of
 * the Cluster's slots.
 *
 * The agent never asks a Cluster. All that the agent shows comes from the reports of proxies:
 * common/model/usage/cluster_report.h.
 *
 * Threads:   any, but only one thread may print.
 * Ownership: arguments are borrowed.
 * Errors:    none.
 */
#ifndef TWINRING_AGENT_VIEW_CLUSTER_VIEW_H
#define TWINRING_AGENT_VIEW_CLUSTER_VIEW_H

#include "common/model/pool/topology.h"

/* Add the member "cluster" to `pool`, which is one pool in the JSON of `twinringctl status`. The
 * new member has the contents of `report`, plus the seed addresses from `spec`. The member
 * "servers" of `pool` is set to the number of shards. `report` may be NULL. */
void cluster_view_add(const struct pool_spec *spec, json_t *report, json_t *pool);
/* Returns false if `pool` is a Cluster whose requests fail, or whose slot map may be out of
 * date. */
bool cluster_view_is_good(const json_t *pool);
/* Print the slots of the pools that are Clusters. `pools` is an array of server lists, as in
 * server_list.h. */
void cluster_view_print(const json_t *pools);

#endif
