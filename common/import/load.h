/* load.h - load the proxy's configuration from a file in any supported format.
 *
 * A file is in our own format, unless one of the importers recognizes it (importer.h).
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

/* The format of a parsed file; CONFIG_NATIVE if no importer recognizes it. */
enum config_syntax config_syntax_of(const struct node *doc);

/* Load and validate `path`. *issues_out gets all errors and warnings, each with file:line:column.
 * *config_out is set only if there is no error. For `o`, see config_parse_mcrouter(). */
enum err config_load(const char *path, const struct mcrouter_options *o, struct config **config_out,
		     struct config_issues *issues_out);
/* As config_load(), but parse the files that the caller has already read into *sources. Takes
 * ownership of the content of *sources. */
enum err config_load_sources(struct sources *sources, const struct mcrouter_options *o,
			     struct config **config_out, struct config_issues *issues_out);
/* As config_load(), from memory. Messages name `label` instead of a file. */
enum err config_parse(const char *text, size_t n, const char *label, struct config **config_out,
		      struct config_issues *issues_out);

/* As config_parse(), for a file of mcrouter. `o` is mcrouter's command line (mcrouter/options.h),
 * which says where to listen. If `o` is NULL, the text may have any supported format, and a text in
 * mcrouter's format gets no listeners. */
enum err config_parse_mcrouter(const char *text, size_t n, const char *label,
			       const struct mcrouter_options *o, struct config **config_out,
			       struct config_issues *issues_out);

/* Call it before you serve or import *config, which may be NULL. If the file can be read but not
 * served, this frees *config, replaces *issues with the reasons, and returns ERR_INVALID. */
enum err config_check_servable(struct config **config, struct config_issues *issues);

/* As config_load(), for a file that must be a dyn_o_mite.yml. */
enum err config_load_dynomite(const char *path, struct config **config_out,
			      struct config_issues *issues_out);
/* Parse a dyn_o_mite.yml, without making a configuration of it. The caller frees *file_out with
 * dynomite_file_fini(); after an error, *file_out is empty. */
enum err dynomite_file_load(const char *path, struct dynomite_file *file_out,
			    struct config_issues *issues_out);

#endif
