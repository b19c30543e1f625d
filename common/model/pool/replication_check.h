/* replication_check.h - check the settings for replicas against each other.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: nothing is kept.
 * Errors:    every problem is reported. `at` is the pool's mapping.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_REPLICATION_CHECK_H
#define TWINRING_COMMON_MODEL_POOL_REPLICATION_CHECK_H

#include "common/model/pool/topology.h"

/* The rules for every pool, wherever it comes from. */
void pool_check_replication(const struct pool_spec *p, const struct node *at, struct report *r);

/* Call this function if no coordinator will promote the pool's replicas. It reports an error if the
 * pool relies on a coordinator anyway. A pool does so if `promoted_by` is `agent` or `operator`;
 * for a pool with replicas, `agent` is the default. `needs` names what the pool is missing, such as
 * "'mode: storage'". */
void pool_check_no_coordinator(const struct pool_spec *p, const char *needs, const struct node *at,
			       struct report *r);

#endif
