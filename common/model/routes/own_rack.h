/* own_rack.h - expand each RacksRoute in a route tree into ordinary routes, as seen from one proxy.
 *
 * A rack is a pool that holds one replica of all keys, and a site (datacenter) is a group of racks.
 * A RacksRoute replicates requests over several racks. Its expansion depends on the rack and site
 * that the proxy is in.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: the tree is changed in place; replaced parts are freed.
 * Errors:    none. The tree must have been checked.
 */
#ifndef TWINRING_COMMON_MODEL_ROUTES_OWN_RACK_H
#define TWINRING_COMMON_MODEL_ROUTES_OWN_RACK_H

#include "common/model/pool/topology.h"
#include "common/model/routes/route_spec.h"

struct own_rack {
	const char *rack, *site; /* NULL: not set */
	bool spools;		 /* the proxy can store failed deletes and retry them */
};

/* Expand the routes in place. An expanded route prefers one of its racks, the "local" rack. If the
 * route lists the proxy's own rack, that is the local rack. The second choice is the first listed
 * rack in the proxy's site, and the last choice is the first listed rack. */
void own_rack_apply(struct route_spec **tree, const struct topology *t, const struct own_rack *own);

#endif
