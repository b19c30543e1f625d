/* own_rack.h - turn each RacksRoute of a tree into the routes for one proxy's rack and site.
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

/* If the proxy is in none of the racks, it uses the first rack of its site. If its site has none,
 * it uses the first rack of all. */
void own_rack_apply(struct route_spec **tree, const struct topology *t, const struct own_rack *own);

#endif
