/* rack_route.h - the route above racks that each hold a copy of all keys.
 *
 * Each rack is a pool, and racks are grouped into sites. The route depends on the level of
 * consistency and on the rack of the proxy: deploy/doc/reference/racks.md.
 *
 * Threads:   any.
 * Ownership: the caller owns the route.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_MODEL_ROUTES_RACK_ROUTE_H
#define TWINRING_COMMON_MODEL_ROUTES_RACK_ROUTE_H

#include "common/model/pool/topology.h"

enum consistency {
	CONSISTENCY_ONE,
	CONSISTENCY_QUORUM,
	CONSISTENCY_SAFE_QUORUM,
	CONSISTENCY_EACH_SAFE_QUORUM,
	CONSISTENCY_MAX
};

/* Dynomite's word, such as "DC_ONE"; NULL: there is no such level. */
const char *consistency_name(unsigned level);

struct rack_place {
	const char *pool;
	const char *site; /* NULL: the same site as all other racks without one */
};

/* The route for a proxy in racks[own], as a document for route_spec_read(). With `spools`, a write
 * that a memcached replica has missed is stored as a delete, to be sent later. The proxy then needs
 * the setting `spool`. The pool of racks[own] is the route's first pool. */
json_t *rack_route(const struct rack_place *racks, uint32_t count, uint32_t own,
		   enum consistency read, enum consistency write, enum protocol protocol,
		   bool spools);
/* The route for writes that come from another site: to the racks of the local site. It answers as
 * soon as one rack has the write, so that a rack that hangs does not delay the others. */
json_t *rack_route_of_forwarder(const struct rack_place *racks, uint32_t count, uint32_t own,
				enum protocol protocol);

#endif
