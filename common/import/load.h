/* load.h - load the proxy's configuration from a file of any form.
 *
 * A file is in our own form, unless one of the importers recognizes it (importer.h).
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: the caller frees the configuration with config_free(), and the issues with
 *            config_issues_fini().
 * Errors:    every problem of the file is reported, with its line and column.
 */
#ifndef TWINRING_COMMON_IMPORT_LOAD_H
#define TWINRING_COMMON_IMPORT_LOAD_H

#include "common/model/config.h"

struct dynomite_file;
struct mcrouter_options;

/* The form that a parsed file has; CONFIG_NATIVE if no importer recognizes it. */
enum config_syntax config_syntax_of(const struct node *doc);

/* Load and validate `path`. Every problem is reported in *issues_out, errors and warnings alike,
 * with file:line:column; *config_out is set only when none is an error. `o`: see
 * config_parse_mcrouter(). */
enum err config_load(const char *path, const struct mcrouter_options *o, struct config **config_out,
		     struct config_issues *issues_out);
/* The same from files that were read before. Takes what *sources has. */
enum err config_load_sources(struct sources *sources, const struct mcrouter_options *o,
			     struct config **config_out, struct config_issues *issues_out);
/* The same from memory; messages name `label` instead of a file. */
enum err config_parse(const char *text, size_t n, const char *label, struct config **config_out,
		      struct config_issues *issues_out);

/* The same for a file of mcrouter with mcrouter's command line `o` (mcrouter/reader.h), which says
 * where to listen. With NULL the text may have any of the forms; if it is mcrouter's, there are no
 * listeners.
 */
enum err config_parse_mcrouter(const char *text, size_t n, const char *label,
			       const struct mcrouter_options *o, struct config **config_out,
			       struct config_issues *issues_out);

/* As config_load(), for a file that must be a dyn_o_mite.yml. */
enum err config_load_dynomite(const char *path, struct config **config_out,
			      struct config_issues *issues_out);
/* Only what such a file says. The caller frees *file_out with dynomite_file_fini(); after an error
 * it is empty. */
enum err dynomite_file_load(const char *path, struct dynomite_file *file_out,
			    struct config_issues *issues_out);

#endif
