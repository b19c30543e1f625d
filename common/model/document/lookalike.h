/* lookalike.h - find characters that are invisible, or that look like ASCII but are not.
 *
 * Web pages and word processors put such characters into text that people copy. A server's name is
 * hashed to place it on the ring, so such a character in the name changes which keys the server
 * gets. Still, the character causes only a warning and not an error, because configurations that
 * earlier releases have stored may have such names.
 *
 * Threads:   any; the functions are pure.
 * Ownership: texts in results are static.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_MODEL_DOCUMENT_LOOKALIKE_H
#define TWINRING_COMMON_MODEL_DOCUMENT_LOOKALIKE_H

#include "common/model/document/report.h"

struct lookalike {
	uint32_t code;	  /* the Unicode code point */
	const char *what; /* such as "a no-break space" */
};

/* Find the first such character. False: `text` has none. `text` need not be valid UTF-8. */
bool lookalike_find(struct slice text, struct lookalike *out);

/* Warn of each key and each value in `doc` that has such a character. A warning never shows a
 * password. */
void lookalike_warn(const struct node *doc, struct report *r);

#endif
