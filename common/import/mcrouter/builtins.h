/* builtins.h - those built-in macros of mcrouter whose result depends only on their arguments.
 *
 * A "heap" (struct macro_heap, values.h) owns all values that one macro expansion creates. It also
 * records the expansion's first error.
 *
 * Threads:   one owner for each heap.
 * Ownership: results belong to the heap.
 * Errors:    a macro returns NULL, and the heap has the reason.
 */
#ifndef TWINRING_COMMON_IMPORT_MCROUTER_BUILTINS_H
#define TWINRING_COMMON_IMPORT_MCROUTER_BUILTINS_H

#include "common/import/mcrouter/values.h"

/* Flags for macro_param.takes: the types that an argument may have, and how it is passed. */
enum {
	TAKES_BOOL = 1 << NODE_BOOL,
	TAKES_INT = 1 << NODE_INT,
	TAKES_REAL = 1 << NODE_REAL,
	TAKES_TEXT = 1 << NODE_STRING,
	TAKES_LIST = 1 << NODE_LIST,
	TAKES_MAP = 1 << NODE_MAP,
	TAKES_MEMBERS = TAKES_LIST | TAKES_MAP,
	TAKES_ANY = (1 << NODE_BAD) - 1,
	TAKES_NONE = 1 << 16, /* the argument is optional, and NULL if omitted */
	/* The macro gets the argument unexpanded, and expands it if needed. */
	TAKES_UNEXPANDED = 1 << 17
};

enum { MACRO_PARAMS_MAX = 7 };

struct macro_param {
	const char *name; /* NULL ends the list of parameters */
	unsigned takes;
};

struct macro_builtin {
	const char *name;
	/* The arguments are in the order of `params`, and their types have been checked against
	 * `takes`. */
	const struct macro_value *(*compute)(struct macro_heap *h, const struct macro_builtin *self,
					     const struct macro_value *const *args);
	int variant; /* tells the macros apart if several share one `compute` */
	struct macro_param params[4];
};

/* NULL: there is none of this name. */
const struct macro_builtin *macro_builtin_find(const char *name);

#endif
