/* racks.h - the racks of a dyn_o_mite.yml, the names of their pools, and the route above them.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: the caller frees each result.
 * Errors:    none; the file must have been read without errors.
 */
#ifndef TWINRING_COMMON_IMPORT_DYNOMITE_RACKS_H
#define TWINRING_COMMON_IMPORT_DYNOMITE_RACKS_H

#include "common/import/dynomite/file.h"
#include "common/model/dialect.h"

/* The pool that has only this node's data store, and the route of `listen`. */
#define DYNOMITE_STORE_POOL   "store"
#define DYNOMITE_CLIENT_ROUTE "clients"

struct dynomite_rack {
	char *pool;			    /* "SITE/RACK" */
	const struct dynomite_node **nodes; /* [count], sorted by token; borrowed from the file */
	uint32_t count;
};

/* Sorted by site and rack, so that all nodes of a cluster have the same order. */
struct dynomite_racks {
	struct dynomite_rack *items;
	uint32_t count;
	uint32_t own; /* the rack of this node */
	const struct dynomite_node **nodes;
};

void dynomite_racks_init(struct dynomite_racks *racks, const struct dynomite_file *f);
void dynomite_racks_fini(struct dynomite_racks *racks);

/* The name of the pool of the node's rack, and of the node in that pool. */
char *dynomite_pool_name(const struct dynomite_node *node);
char *dynomite_server_name(const struct dynomite_node *node);

/* A digest of the racks and tokens of `site`. It is equal on all nodes that know the same ones. 0:
 * the site has only one rack. */
uint32_t dynomite_site_digest(const struct dynomite_file *f, const struct dynomite_racks *racks,
			      const char *site);
/* The node of another site that gets this node's writes first. It forwards them within its site.
 * Different racks of this site choose different racks there. */
const struct dynomite_node *dynomite_first_forwarder(const struct dynomite_file *f,
						     const struct dynomite_racks *racks,
						     const char *site);

/* The name of an enum side_route; NULL for SIDE_NONE. */
const char *dynomite_side_route_name(unsigned side);
/* The mapping `routes`. It has the clients' route with the file's consistency levels, and one route
 * for each `enum side_route`. */
json_t *dynomite_routes(const struct dynomite_file *f);

#endif
