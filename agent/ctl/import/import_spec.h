/* import_spec.h - makes the spec for a pool of a configuration file.
 *
 * Threads:   one.
 * Ownership: the caller frees the name and the text of a struct import.
 * Errors:    printed on stderr; the exit status is returned.
 */
#ifndef TWINRING_AGENT_CTL_IMPORT_IMPORT_SPEC_H
#define TWINRING_AGENT_CTL_IMPORT_IMPORT_SPEC_H

#include "agent/ctl/spec/spec_change.h"
#include "common/model/config.h"

/* One pool on its way into the tree. */
struct import {
	char *name;
	enum pool_mode mode;
	struct scratch text;
	bool same;  /* the tree has it already, just so */
	bool stays; /* the tree has it with another spec, which --update leaves alone */
	bool made;
	bool wants_gutter; /* in place of auto_eject_hosts; `text` lacks it at first */
	struct tombstone tombstone;
};

/* The name of an option of this Redis pool that only a cache can have, or NULL. */
const char *import_cache_option(const struct pool_spec *p);
/* Write the name and the text. The caller sets `in->mode`, which only a Redis pool uses. */
enum ctl_exit import_make(struct import *in, const struct pool_spec *from,
			  enum config_syntax syntax, const char *prefix);
/* Tell the operator how the spec differs from the pool `p` of the file. */
void import_explain(const struct import *in, const struct pool_spec *p);

#endif
