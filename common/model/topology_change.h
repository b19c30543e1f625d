/* topology_change.h - the difference between two topologies, as a message.
 *
 * 	{"lineage", "epoch", "step", "version": as in a whole topology,
 * 	 "base_version": the version that it changes,
 * 	 "pools": {NAME: POOL}, "transitions": {NAME: TRANSITION}, "removed": [NAME], "routes"}
 *
 * A topology is the set of pools and routes that the agent sends to a proxy. A transition is a
 * pool's migration from one ring to another.
 *
 * If the change lists a pool, that pool and its transition are replaced as a whole. All other pools
 * stay. The routes stay unless the change has "routes". If a pool is removed or gets another
 * protocol, the old routes may no longer be valid. The change must then include "routes", so that
 * the proxy checks the routes again.
 *
 * Threads:   a topology shares pools with the topologies that are derived from it, so one thread
 *            must own all these topologies.
 * Ownership: the caller frees the results.
 * Errors:    ERR_INVALID, with a JSON path and a reason.
 */
#ifndef TWINRING_COMMON_MODEL_TOPOLOGY_CHANGE_H
#define TWINRING_COMMON_MODEL_TOPOLOGY_CHANGE_H

#include "common/model/pool/topology.h"

/* Compute the change between two JSON documents of whole topologies. If both documents point to the
 * same JSON object for a pool, that pool's contents are not compared, which saves time. A change
 * cannot express a difference in lineage, epoch or step. Returns NULL if the documents have such a
 * difference, or if `from` is NULL. The caller must then send the whole topology. */
json_t *topology_change_between(const json_t *from, const json_t *to);

/* Apply `change` to `base`, and check the result like a whole topology. The result shares the
 * unchanged pools with `base`. A new pool is inserted before the first pool with a name that sorts
 * later. */
enum err topology_change_apply(const struct topology *base, const json_t *change,
			       struct topology **topology_out, struct err_at *where_out);

#endif
