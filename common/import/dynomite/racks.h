/* racks.h - group the nodes of a dyn_o_mite.yml into racks, name a pool for each rack, and build
 * the routes over those pools.
 *
 * A rack is a set of nodes that holds one replica of all keys. A site is a datacenter with one or
 * more racks. A node's token is its position on its rack's ring. "This node" is the one that the
 * file configures, and its data store is the Redis or memcached behind it.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: the caller frees each result.
 * Errors:    none; the file must have been read without errors.
 */
#ifndef TWINRING_COMMON_IMPORT_DYNOMITE_RACKS_H
#define TWINRING_COMMON_IMPORT_DYNOMITE_RACKS_H

#include "common/import/dynomite/file.h"
#include "common/model/dialect.h"

/* DYNOMITE_STORE_POOL names the pool whose only server is this node's data store.
 * DYNOMITE_CLIENT_ROUTE names the route that clients' requests take. */
#define DYNOMITE_STORE_POOL   "store"
#define DYNOMITE_CLIENT_ROUTE "clients"

struct dynomite_rack {
	char *pool;			    /* "SITE/RACK" */
	const struct dynomite_node **nodes; /* [count], sorted by token; borrowed from the file */
	uint32_t count;
};

/* The racks are sorted by site and then by name, so every node of a cluster lists them in the same
 * order. */
struct dynomite_racks {
	struct dynomite_rack *items;
	uint32_t count;
	uint32_t own; /* index of this node's rack */
	const struct dynomite_node **nodes;
};

void dynomite_racks_init(struct dynomite_racks *racks, const struct dynomite_file *f);
void dynomite_racks_fini(struct dynomite_racks *racks);

/* The name of the pool for the node's rack, and the node's server name in that pool. */
char *dynomite_pool_name(const struct dynomite_node *node);
char *dynomite_server_name(const struct dynomite_node *node);

/* A hash of the racks and tokens of `site`. Two nodes get the same hash if their files give the
 * same description of that site. Returns 0 if the site has only one rack. */
uint32_t dynomite_site_digest(const struct dynomite_file *f, const struct dynomite_racks *racks,
			      const char *site);
/* Returns this node's preferred forwarder in the remote site `site`. A forwarder is a node that
 * gets our writes and passes them on to the racks of its own site. To spread the load, nodes in
 * different local racks choose their forwarders from different remote racks. */
const struct dynomite_node *dynomite_first_forwarder(const struct dynomite_file *f,
						     const struct dynomite_racks *racks,
						     const char *site);

/* Requests normally take their listener's route. A client can instead select a "side route" for its
 * connection, for example to use another consistency level. Returns the name that `side` (an `enum
 * side_route`) has in the configuration, or NULL for SIDE_NONE. */
const char *dynomite_side_route_name(unsigned side);
/* Build the section `routes` of the configuration. It has the clients' route, with the file's
 * consistency levels, and the side routes. */
json_t *dynomite_routes(const struct dynomite_file *f);

#endif
