/* routes_node.h - read the node `routes` of the tree: a mapping of names to routes.
 *
 * Threads:   one; calls block.
 * Ownership: returned JSON is a new reference.
 * Errors:    printed on stderr; the exit status is returned.
 */
#ifndef TWINRING_AGENT_CTL_ROUTES_NODE_H
#define TWINRING_AGENT_CTL_ROUTES_NODE_H

#include "agent/ctl/ctl.h"
#include "common/model/document/node.h"

#define ROUTES_NODE "routes"

struct tree_routes {
	json_t *all; /* empty if the tree has none */
	bool has_node;
	int32_t version; /* of the node */
};

/* The caller releases out->all, also after an error. */
enum ctl_exit routes_read(struct ctl *c, struct tree_routes *out);
/* YAML or JSON. The caller releases *routes_out, also after an error. */
enum ctl_exit routes_parse(struct slice text, const char *label, json_t **routes_out);
/* Print the problems of `r`, and free it. */
enum ctl_exit routes_report(struct report *r);

#endif
