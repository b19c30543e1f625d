/* racks_source.h - find the racks that an operator means: in a dyn_o_mite.yml, in a proxy's own
 * file, or in the tree.
 *
 * Threads:   one; calls block.
 * Ownership: the source owns the racks and their pools. Call racks_source_fini() also after errors.
 * Errors:    printed on stderr; the exit status is returned.
 */
#ifndef TWINRING_AGENT_CTL_RACKS_SOURCE_H
#define TWINRING_AGENT_CTL_RACKS_SOURCE_H

#include "agent/ctl/ctl.h"
#include "agent/ctl/repair/racks.h"
#include "common/model/config.h"

struct racks_source {
	struct config *config; /* of a file; NULL: the racks are in the tree */
	struct pool_views views;
	struct pool_spec *pools; /* of those views; all texts are borrowed */
	struct racks racks;	 /* the file's own rack is the first */
	const char *site;	 /* the file's own, or NULL */
	uint64_t checked_us;
};

/* `operand`: a file, or the name of a route or a pool in the tree, or NULL for the only racks of
 * the tree. `route`: of the file, or NULL. `store_port`: reach the servers of a dyn_o_mite.yml at
 * this port, and not through their proxies; or 0. */
enum ctl_exit racks_source_open(struct ctl *c, const char *operand, const char *route,
				uint16_t store_port, struct racks_source *out);
void racks_source_fini(struct racks_source *s);

/* False: a rack in the tree has another ring by now, or is getting one, or a server is ejected.
 * Keys would be looked for on the wrong nodes. Fails the links, and prints nothing. */
bool racks_source_is_current(struct ctl *c, struct racks_source *s);

#endif
