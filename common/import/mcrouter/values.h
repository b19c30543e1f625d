/* values.h - the values that mcrouter's macros compute with.
 *
 * A value never changes once it is complete, so that lists and mappings can share their members.
 * A few lines of macros could describe gigabytes or years of work. Each byte that is allocated or
 * compared is therefore taken from one budget, and the computation fails when that is used up.
 *
 * Threads:   one owner for each heap.
 * Ownership: all values belong to their heap, until macro_heap_fini().
 * Errors:    a function returns NULL or false, and the heap has the first reason and its place.
 */
#ifndef TWINRING_COMMON_IMPORT_MCROUTER_VALUES_H
#define TWINRING_COMMON_IMPORT_MCROUTER_VALUES_H

#include "common/model/document/node.h"

enum { MACRO_STEP_COST = 4 }; /* one round of a loop, in bytes of the budget */

/* Where a value was written. */
struct macro_place {
	const char *file; /* NULL: the main file */
	uint32_t line, column;
	const struct macro_place *import; /* of that file, in the main file; or NULL */
};

struct macro_member {
	const struct macro_value *key; /* a text; NULL in a list */
	const struct macro_value *value;
};

struct macro_value {
	enum node_kind kind;
	uint32_t depth; /* lists and mappings inside one another */
	uint32_t count, capacity;
	struct macro_member *members;
	struct slice text; /* of all but lists and mappings; a NUL follows */
	int64_t number;	   /* NODE_INT; NODE_BOOL: 0 or 1 */
	double real;	   /* NODE_INT and NODE_REAL */
	const struct macro_place *place;
};

struct macro_heap {
	struct macro_block *blocks;
	int64_t budget;		      /* bytes that are left; below 0: it is used up */
	const struct macro_place *at; /* new values and errors get this place */
	const struct macro_place *failed_at;
	char why[200]; /* "": nothing has failed */
};

void macro_heap_fini(struct macro_heap *h);
/* Zeroed memory. It is given even when the budget is used up: the next step then fails. */
void *macro_alloc(struct macro_heap *h, size_t bytes);
/* Take from the budget. false: it is used up. */
bool macro_spend(struct macro_heap *h, uint64_t bytes);
/* Note the reason, unless there is one already. Returns NULL. */
const struct macro_value *macro_fail(struct macro_heap *h, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

const struct macro_value *macro_text(struct macro_heap *h, struct slice text);
const struct macro_value *macro_int(struct macro_heap *h, int64_t number);
const struct macro_value *macro_real(struct macro_heap *h, double real);
const struct macro_value *macro_bool(struct macro_heap *h, bool yes);

/* A list or a mapping is made empty, filled with macro_add(), and completed by macro_close(). */
struct macro_value *macro_open(struct macro_heap *h, enum node_kind kind);
/* Also false when `value` is NULL. A list ignores `key`. */
bool macro_add(struct macro_heap *h, struct macro_value *to, const struct macro_value *key,
	       const struct macro_value *value);
bool macro_add_all(struct macro_heap *h, struct macro_value *to, const struct macro_value *from);
/* A key that was added twice keeps its first position and gets its last value. */
const struct macro_value *macro_close(struct macro_heap *h, struct macro_value *v);

/* Are the two texts equal? The comparison is paid from the budget. */
bool macro_same_text(struct macro_heap *h, struct slice a, struct slice b);
/* Both are like strcmp(), and are paid from the budget. */
int macro_text_order(struct macro_heap *h, struct slice a, struct slice b);
int macro_value_order(struct macro_heap *h, const struct macro_value *a,
		      const struct macro_value *b);
/* False: the text is not a whole number of 64 bits. */
bool macro_read_int(const char *text, int64_t *number_out);
/* NULL: `map` has no such key, or is no mapping. That is no error. */
const struct macro_value *macro_get(struct macro_heap *h, const struct macro_value *map,
				    struct slice key);
/* "a list", "a string" ..., for messages. */
const char *macro_kind_name(const struct macro_value *v);

/* The value of a parsed file; `file` and `import` are as in struct macro_place. */
const struct macro_value *macro_from_node(struct macro_heap *h, const struct node *n,
					  const char *file, const struct macro_place *import);
/* A new tree. What comes from another file has the place of its import. */
struct node *macro_to_node(struct macro_heap *h, const struct macro_value *v);

#endif
