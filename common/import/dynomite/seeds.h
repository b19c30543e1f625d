/* seeds.h - parse the tokens and `dyn_seeds` of a dyn_o_mite.yml, and check that the nodes are
 * consistent.
 *
 * A node is one Dynomite process; "this node" is the one that the file configures. A seed is the
 * entry for another node. A token is a node's position on its rack's ring. A site is a datacenter.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: the list owns its nodes; free each with dynomite_node_fini().
 * Errors:    reported at their place in the file.
 */
#ifndef TWINRING_COMMON_IMPORT_DYNOMITE_SEEDS_H
#define TWINRING_COMMON_IMPORT_DYNOMITE_SEEDS_H

#include "common/import/dynomite/node.h"
#include "common/model/document/report.h"

enum {
	DYNOMITE_NODES_MAX = 4096,
	/* The maximum length of a rack's or a site's name. Both together must fit in a pool's
	 * name. */
	DYNOMITE_NAME_MAX = 120,
};

struct dynomite_seeds {
	struct dynomite_node *nodes; /* nodes[0] is this node; with room for all seeds */
	uint32_t count;
	bool listens_everywhere; /* this node listens on all addresses of its host */
};

/* Parse a token. `at` is the YAML node that contains `text`. Reports an error and returns false if
 * `text` is not a token. */
bool dynomite_token_read(struct slice text, const struct node *at, uint32_t *token_out,
			 struct report *r);
/* Check the name of a rack or a site, and report errors as dynomite_token_read() does. `what` is
 * "rack" or "datacenter". */
bool dynomite_name_check(struct slice name, const char *what, const struct node *at,
			 struct report *r);

/* Read one "host:port:rack:datacenter:token [name]", and add that node to `s`, unless it is there
 * already. */
void dynomite_seeds_add(struct dynomite_seeds *s, const struct node *seed, struct report *r);

bool dynomite_same_rack(const struct dynomite_node *a, const struct dynomite_node *b);
void dynomite_node_fini(struct dynomite_node *n);

#endif
