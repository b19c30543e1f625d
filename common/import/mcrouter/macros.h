/* macros.h - expands the macros in mcrouter's configuration, and reads the other files that the
 * configuration names.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: the caller frees each new document with node_free().
 * Errors:    go into the report. The first error ends an expansion.
 */
#ifndef TWINRING_COMMON_IMPORT_MCROUTER_MACROS_H
#define TWINRING_COMMON_IMPORT_MCROUTER_MACROS_H

#include "common/import/mcrouter/options.h"
#include "common/model/document/report.h"
#include "common/model/document/sources.h"

/* The macros of one configuration may allocate or compare at most this many bytes in total. The
 * limit is enough for 100,000 servers, and a runaway macro reaches it in less than a second. */
enum { MCROUTER_MACRO_BUDGET = 128 << 20 };

/* Returns a copy of the document with its macros expanded, or NULL after reporting an error.
 * r->label must be the path of the document. Imported files are taken from `sources`. `o` may be
 * NULL. */
struct node *mcrouter_expand(const struct node *doc, const struct mcrouter_options *o,
			     struct sources *sources, struct report *r);

/* Parse another file, without expanding its macros. On failure, returns NULL with the reason in
 * why_out->why. */
struct node *mcrouter_read(struct sources *sources, const char *path, struct err_at *why_out);

/* The value of the macro %hostid%. */
uint32_t mcrouter_host_id(void);

/* If the text is JSON, overwrite its comments with spaces. mcrouter allows C-style comments in
 * JSON, but our parser knows only YAML's comments. */
void mcrouter_blank_comments(char *text, size_t n);

/* Normalize the value of --route-prefix, which may be NULL, to "/region/cluster/". The caller frees
 * the result. */
char *mcrouter_region_text(const char *text);

#endif
