/* single_check.h - the rules for a pool with `distribution: single`.
 *
 * Such a pool has one Redis server, and gives clients access to all its databases. So the check
 * refuses settings that would store a key on another server, and settings that support only one
 * database. No other pool may use the same server, because this pool's clients could read and flush
 * the other pool's keys.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: nothing is kept.
 * Errors:    go into the report with their place, or into *why_out.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_SINGLE_CHECK_H
#define TWINRING_COMMON_MODEL_POOL_SINGLE_CHECK_H

#include "common/model/pool/topology.h"

#define SINGLE_SERVER_ADVICE \
	"To change its server, use `twinringctl replica add`, then `twinringctl promote`"

/* Checks the pool, which was read from `at`. */
void pool_check_single(const struct pool_spec *p, const struct node *at, struct report *r);

/* If one of the two pools has `distribution: single`, check that the other pool does not use that
 * pool's server. Returns false if the other pool:
 * - lists an address of that server's primary or replicas;
 * - has the same master name at a shared Sentinel; or
 * - names the single pool in its option `failover`. */
bool pools_keep_single_apart(const struct pool_spec *pool, const struct pool_spec *other,
			     struct err_at *why_out);
/* Apply pools_keep_single_apart() to all pools of a file, which were read from the mapping `pools`.
 * Do not call this function for a topology from an agent. After one error a proxy refuses the whole
 * topology, so a conflict between two pools would block changes to all other pools. */
void topology_check_single(const struct topology *t, const struct node *pools, struct report *r);

#endif
