/* importer.h - a reader for the configuration file of another program.
 *
 * To add an importer, define a `struct importer` in a file of its own, declare it here, and add it
 * to the table in load.c.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: the importer copies what it needs from the document.
 * Errors:    the importer reports every problem at its place in the file.
 */
#ifndef TWINRING_COMMON_IMPORT_IMPORTER_H
#define TWINRING_COMMON_IMPORT_IMPORTER_H

#include "common/model/config.h"

struct mcrouter_options;

struct importer {
	enum config_syntax syntax;
	/* True if the document is in this importer's format, even if it has mistakes. */
	bool (*recognizes)(const struct node *doc);
	/* Fill the new configuration `c`. `o` is mcrouter's command line, or NULL. */
	void (*read)(struct config *c, const struct node *doc, const struct mcrouter_options *o,
		     struct report *r);
};

extern const struct importer importer_dynomite, importer_nutcracker, importer_mcrouter;

#endif
