/* ketama.h - reads libketama's list of servers, and converts it to one pool.
 *
 * Each line has "host:port", blanks and a weight; '#' begins a comment. The list is not YAML and
 * names no listener, so this module is not a `struct importer` (importer.h). Only twinringctl reads
 * such lists.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: the caller frees the configuration with config_free(), and the issues with
 *            config_issues_fini().
 * Errors:    every problem is reported, with its line.
 */
#ifndef TWINRING_COMMON_IMPORT_KETAMA_H
#define TWINRING_COMMON_IMPORT_KETAMA_H

#include "common/model/config.h"

/* True if the text looks like such a list: some line is a server with a weight, and no line begins
 * a YAML or JSON mapping. */
bool ketama_list_is(struct slice text);

/* Make a configuration without listeners. Its one pool is called `pool_name` and places keys as
 * libketama does. Error messages use `label` as the file name. *config_out is NULL after an
 * error. */
enum err ketama_list_parse(struct slice text, const char *label, const char *pool_name,
			   struct config **config_out, struct config_issues *issues_out);

#endif
