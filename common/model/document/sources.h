/* sources.h - the files that a configuration is made of, each as it was when it was read.
 *
 * mcrouter's file can name other files. Each is read once, so that all parts of a configuration see
 * the same text. The proxy compares the texts with the disk to notice a change, and keeps them for
 * a start at which the files are broken.
 *
 * Threads:   one owner; calls block on the disk.
 * Ownership: a zeroed struct is empty; sources_fini() frees all. A source lasts as long as its
 *            struct sources.
 * Errors:    a file that cannot be read is a source, too: it may appear later.
 */
#ifndef TWINRING_COMMON_MODEL_DOCUMENT_SOURCES_H
#define TWINRING_COMMON_MODEL_DOCUMENT_SOURCES_H

#include "common/base/scratch.h"

struct source {
	struct source *next;
	char *path;
	struct scratch text;
	int error; /* errno, if the file could not be read; else 0 */
};

struct sources {
	struct source *first; /* the main file, if there is one */
	bool is_closed;	      /* the disk is not asked: other files do not exist */
};

/* Add a file that the caller has read, or has failed to read with the errno `error`. */
const struct source *sources_put(struct sources *s, const char *path, struct slice text, int error);
/* The file with this path, which is read if it is new. NULL: there are too many files, or they are
 * too large together. */
const struct source *sources_get(struct sources *s, const char *path);
/* Does one of the files have another content now, or has it come or gone? */
bool sources_have_changed(const struct sources *s);

/* Append all files to `out`, as one text. */
void sources_pack(const struct sources *s, struct scratch *out);
/* Read such a text into the empty *out, which is then closed. false: the text is damaged. */
bool sources_unpack(struct slice packed, struct sources *out);

void sources_copy(const struct sources *s, struct sources *out);
void sources_fini(struct sources *s);

#endif
