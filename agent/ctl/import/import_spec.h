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
	struct tombstone tombstone;
};

/* The file that the pools come from. */
struct import_file {
	enum config_syntax syntax;
	json_t *doc;  /* as it was written, which alone shows the options that it sets; or NULL */
	json_t *uses; /* routes_find_uses() of its routes */
};

struct import_file import_file_of(const struct config *config, struct slice text);
void import_file_fini(struct import_file *file);

/* The name of an option of this Redis pool that only a cache can have, or NULL. */
const char *import_cache_option(const struct pool_spec *p);
/* Write the name and the text. The caller sets `in->mode`, which only a Redis pool uses. */
enum ctl_exit import_make(struct import *in, const struct pool_spec *from,
			  const struct import_file *file, const char *prefix);
/* Tell the operator how the spec differs from the pool `p` of the file. */
void import_explain(const struct import *in, const struct pool_spec *p);

#endif
