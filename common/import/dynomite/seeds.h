/* seeds.h - the nodes of a dyn_o_mite.yml: read tokens and `dyn_seeds`, and check that they fit
 * together.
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
	/* bytes of a rack's or a site's name; together they form a pool's name */
	DYNOMITE_NAME_MAX = 120,
};

struct dynomite_seeds {
	struct dynomite_node *nodes; /* nodes[0] is this node; with room for all seeds */
	uint32_t count;
	bool listens_everywhere; /* this node listens on all addresses of its host */
};

/* `text` is part of `at`. False: it is not a token, which is reported. */
bool dynomite_token_read(struct slice text, const struct node *at, uint32_t *token_out,
			 struct report *r);
/* Check the name of a rack or a site, and report errors as dynomite_token_read() does. `what` is
 * its key in the file. */
bool dynomite_name_check(struct slice name, const char *what, const struct node *at,
			 struct report *r);

/* Read one "host:port:rack:datacenter:token [name]", and add its node unless the list has it. */
void dynomite_seeds_add(struct dynomite_seeds *s, const struct node *seed, struct report *r);

bool dynomite_same_rack(const struct dynomite_node *a, const struct dynomite_node *b);
void dynomite_node_fini(struct dynomite_node *n);

#endif
