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

/* Add the member "cluster" to `pool`, which is one pool of a status document. The member is
 * `report` plus the seeds of `spec`. The pool's "servers" becomes the number of shards. `report`
 * may be NULL. */
void cluster_view_add(const struct pool_spec *spec, json_t *report, json_t *pool);
/* False: this pool of a status document is a Cluster whose requests fail, or whose slot map may be
 * out of date. */
bool cluster_view_is_good(const json_t *pool);
/* `pools`: server lists as in server_list.h. Print the slots of those that are Clusters. */
void cluster_view_print(const json_t *pools);

#endif
