/* report.h - collects the errors and warnings about a YAML or JSON document, each with its
 * position.
 *
 * Functions that read a document add each problem and continue. At the end their caller calls
 * report_outcome(). A zeroed struct is an empty report.
 *
 * Threads:   none shared.
 * Ownership: a report owns its items until report_fini().
 * Errors:    none; out of memory aborts.
 */
#ifndef TWINRING_COMMON_MODEL_DOCUMENT_REPORT_H
#define TWINRING_COMMON_MODEL_DOCUMENT_REPORT_H

#include "common/model/document/node.h"

#define REPORT_ITEMS_MAX 10000 /* further problems are only counted */

struct report_item {
	struct err_at at;
	bool warning, is_limit;
	uint32_t line, column; /* sort key */
	uint32_t order;
};

/* What to do with an unknown key. In a file that a person wrote, the key is an error, because it is
 * probably a typo. In a message from another program, the key is ignored, because the sender may be
 * a later version that has more keys. */
enum report_unknown { UNKNOWN_REFUSED, UNKNOWN_IGNORED };

struct report {
	/* The file name for messages, borrowed. If NULL, messages give JSON paths instead. */
	const char *label;
	struct report_item *items;
	uint32_t count, capacity;
	uint32_t error_count;
	uint32_t dropped; /* the number of problems beyond REPORT_ITEMS_MAX */
	enum report_unknown unknown_keys;
};

enum report_at { AT_VALUE, AT_KEY };

/* Add an error or a warning about the node `n`, or about the whole document if `n` is NULL. The
 * message is sanitized: control characters and invalid UTF-8 become '?', and possible passwords are
 * removed from text in 'single quotes' (secret_text.h). */
void report_error(struct report *r, const struct node *n, enum report_at at, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
void report_warning(struct report *r, const struct node *n, enum report_at at, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
/* Report that the document is too large. This error is listed first, because it may be the cause of
 * the other errors. */
void report_limit(struct report *r, const struct node *n, enum report_at at, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
/* Report an error at a position that has no node. */
void report_error_line(struct report *r, uint32_t line, uint32_t column, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

/* For each key of the map that is not in `known`, warn that the key has no effect. `known` is a
 * list with a space before and after each key, such as " a b ". */
void report_other_keys(struct report *r, const struct node *map, const char *known);

/* Report each key that occurs twice in this map, except the key `except` (may be NULL). */
void report_duplicate_keys(struct report *r, const struct node *map, const char *except);
/* As report_duplicate_keys(), for `n` and all maps inside it. */
void report_duplicate_keys_deep(struct report *r, const struct node *n);

/* True if the report has REPORT_ITEMS_MAX items, so that further problems are only counted. */
bool report_is_full(const struct report *r);

/* Sort the items by their place in the file. */
void report_sort(struct report *r);
/* ERR_NONE or ERR_INVALID; the first error, if any, is copied to *first_out. */
enum err report_outcome(const struct report *r, struct err_at *first_out);
void report_fini(struct report *r);

#endif
