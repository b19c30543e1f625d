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

/* `operand`: a file, or the name of a route or a pool in the tree. If it is NULL, the tree must
 * have only one set of racks. `route`: a route in the file, or NULL. `store_port`: unless 0,
 * connect to the servers of a dyn_o_mite.yml directly at this port, instead of through their
 * proxies. */
enum ctl_exit racks_source_open(struct ctl *c, const char *operand, const char *route,
				uint16_t store_port, struct racks_source *out);
void racks_source_fini(struct racks_source *s);

/* False if a rack in the tree has changed its ring, is changing it, or has an ejected server. The
 * repair would then look for keys on the wrong nodes. The reason goes to racks.links, and nothing
 * is printed. */
bool racks_source_is_current(struct ctl *c, struct racks_source *s);

#endif
