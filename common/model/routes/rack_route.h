/* rack_route.h - build the route that replicates requests over several racks.
 *
 * A rack is a pool that holds one replica of all keys, and a site (datacenter) is a group of racks.
 * The route depends on the level of consistency and on the rack of the proxy; see
 * deploy/doc/reference/racks.md.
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
	const char *site; /* all racks with NULL form one site */
};

/* Build the route for a proxy in racks[own], as JSON for route_spec_read(). The pool of racks[own]
 * is the route's first pool.
 *
 * `spools` applies only to memcached. If it is true and a rack misses a write, the proxy stores a
 * delete for that key. The proxy sends the delete later, to remove the rack's stale value. This
 * requires the proxy's setting `spool`. */
json_t *rack_route(const struct rack_place *racks, uint32_t count, uint32_t own,
		   enum consistency read, enum consistency write, enum protocol protocol,
		   bool spools);
/* Build the route for writes that arrive from another site. The route sends each write to all racks
 * of the local site. It answers as soon as one rack has the write, so that a hanging rack causes no
 * delay. */
json_t *rack_route_of_forwarder(const struct rack_place *racks, uint32_t count, uint32_t own,
				enum protocol protocol);

#endif
