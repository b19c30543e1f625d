/* topology_change.h - the difference between two topologies, as a message.
 *
 *	{"lineage", "epoch", "step", "version": as in a whole topology,
 *	 "base_version": the version that it changes,
 *	 "pools": {NAME: POOL}, "transitions": {NAME: TRANSITION}, "removed": [NAME], "routes"}
 *
 * A pool that the change names is replaced as a whole, with its transition. All other pools stay.
 * The routes stay unless the change has the member; it must have it when a pool is removed or
 * changes its protocol.
 *
 * Threads:   one thread for a topology and all that are made from it, because they share pools.
 * Ownership: the caller frees the results.
 * Errors:    ERR_INVALID, with a JSON path and a reason.
 */
#ifndef TWINRING_COMMON_MODEL_TOPOLOGY_CHANGE_H
#define TWINRING_COMMON_MODEL_TOPOLOGY_CHANGE_H

#include "common/model/pool/topology.h"

/* The change that leads from one document of a whole topology to another. Pools that are the same
 * JSON object in both cost nothing. NULL: no change can, or `from` is NULL. */
json_t *topology_change_between(const json_t *from, const json_t *to);

/* What `change` makes of `base`, checked like a whole topology. The result shares the pools that
 * stay. A new pool goes before the first one with a greater name. */
enum err topology_change_apply(const struct topology *base, const json_t *change,
			       struct topology **topology_out, struct err_at *where_out);

#endif
