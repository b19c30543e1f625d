/* topology_change.h - the difference between two topologies, as a message.
 *
 *	{"lineage", "epoch", "step", "version": as in a whole topology,
 *	 "base_version": the version that it changes,
 *	 "pools": {NAME: POOL}, "transitions": {NAME: TRANSITION}, "removed": [NAME], "routes"}
 *
 * A pool that the change names is replaced as a whole, with its transition. All other pools stay.
 * The routes stay unless the change has "routes". That member is required when a pool is removed or
 * changes its protocol.
 *
 * Threads:   one thread for a topology and all that are made from it, because they share pools.
 * Ownership: the caller frees the results.
 * Errors:    ERR_INVALID, with a JSON path and a reason.
 */
#ifndef TWINRING_COMMON_MODEL_TOPOLOGY_CHANGE_H
#define TWINRING_COMMON_MODEL_TOPOLOGY_CHANGE_H

#include "common/model/pool/topology.h"

/* Compute the change between two JSON documents of whole topologies. A pool that is the same JSON
 * object in both needs no comparison. NULL: a change cannot express the difference, or `from` is
 * NULL. */
json_t *topology_change_between(const json_t *from, const json_t *to);

/* Apply `change` to `base`, and check the result like a whole topology. The result shares the
 * unchanged pools with `base`. A new pool is inserted before the first pool with a greater name. */
enum err topology_change_apply(const struct topology *base, const json_t *change,
			       struct topology **topology_out, struct err_at *where_out);

#endif
