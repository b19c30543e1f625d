/* racks_source.h - finds the racks on which `twinringctl copies` works. They come from a
 * dyn_o_mite.yml, from a proxy's configuration file, or from the tree.
 *
 * A rack is a pool that holds one replica of every key. A node is one server of a rack. A site is a
 * group of racks, such as a data center.
 *
 * Threads:   one; calls block.
 * Ownership: the struct owns the racks and their pools. Call racks_source_fini() even after an
 *            error.
 * Errors:    printed on stderr; the exit status is returned.
 */
#ifndef TWINRING_AGENT_CTL_RACKS_SOURCE_H
#define TWINRING_AGENT_CTL_RACKS_SOURCE_H

#include "agent/ctl/ctl.h"
#include "agent/ctl/repair/racks.h"
#include "common/model/config.h"

struct racks_source {
	struct config *config; /* the parsed file; NULL if the racks come from the tree */
	struct pool_views views;
	struct pool_spec *pools; /* shallow copies of the pools in `views` */
	struct racks racks;	 /* the rack of the file's host, if known, comes first */
	const char *site;	 /* the site of the file's host, or NULL */
	uint64_t checked_us;
};

/* Find the racks.
 * - `operand` is a file, or the name of a route or pool in the tree. If it is NULL, the tree must
 *   have only one set of racks.
 * - `route` selects a route in the file, and may be NULL.
 * - `store_port` is for a dyn_o_mite.yml. If it is not 0, connect directly to the Redis or
 *   memcached at this port of each host, instead of going through the host's proxy. */
enum ctl_exit racks_source_open(struct ctl *c, const char *operand, const char *route,
				uint16_t store_port, struct racks_source *out);
void racks_source_fini(struct racks_source *s);

/* Check that the racks in the tree have not changed since racks_source_open(). Returns false if a
 * rack's ring has changed or is changing, or if a server is ejected. A repair would then look for
 * keys on the wrong nodes. The reason is stored in s->racks.links, and is not printed. */
bool racks_source_is_current(struct ctl *c, struct racks_source *s);

#endif
