/* cluster_check.h - the rules for a pool with `distribution: redis_cluster`.
 *
 * The Cluster places keys, replicates and promotes by itself. Settings that would make Twinring do
 * the same are refused.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: nothing is kept.
 * Errors:    go into the report, with their place.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_CLUSTER_CHECK_H
#define TWINRING_COMMON_MODEL_POOL_CLUSTER_CHECK_H

#include "common/model/pool/topology.h"

/* Checks the pool, which was read from `at`, and gives it the Cluster's hash and hash tag. */
void pool_finish_cluster(struct pool_spec *p, const struct node *at, struct report *r);

#endif
