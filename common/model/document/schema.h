/* schema.h - reads a report from JSON into a struct, and writes a struct as JSON.
 *
 * A schema lists a struct's members. The compiler checks their names and finds their types:
 *
 *	#define SELF struct vote
 *	const struct schema vote_schema = SCHEMA(MEMBER(server), MEMBER(why, .if_empty = AS_NULL),
 *						 MEMBER(since_ms, .key = "since"));
 *	#undef SELF
 *
 * Reports come from other programs and releases, so reading never fails. What a user writes is
 * checked by settings.h instead.
 *
 * Threads:   any; the functions are pure.
 * Ownership: a struct that was read points into the arena, which also holds the document. The
 *            document must not change afterwards.
 * Errors:    none. A member that is missing, or has another type, reads as 0, false or "".
 */
#ifndef TWINRING_COMMON_MODEL_DOCUMENT_SCHEMA_H
#define TWINRING_COMMON_MODEL_DOCUMENT_SCHEMA_H

#include <stddef.h>
#include <stdint.h>

#include "common/base/arena.h"

/* Numbers for which 0 differs from "not known". The latter is null in JSON. */
struct maybe_integer {
	bool is_known;
	int64_t value;
};

struct maybe_real {
	bool is_known;
	double value;
};

#define KNOWN(n) ((struct maybe_integer){ true, (int64_t)(n) })

enum member_kind {
	MEMBER_BOOL,
	MEMBER_INTEGER,
	MEMBER_REAL, /* clamped as a figure */
	MEMBER_MAYBE_INTEGER,
	MEMBER_MAYBE_REAL,
	MEMBER_TEXT,
	MEMBER_TEXTS,
	MEMBER_JSON,
	MEMBER_ENUM,
	MEMBER_SOURCE,
	MEMBER_STRUCT,
	MEMBER_POINTER,
	MEMBER_LIST,
	MEMBER_MAP,
};

/* How a member is written if it is 0, false, "", NULL or an empty array. */
enum member_empty { AS_IT_IS, AS_NULL, OMITTED };

/* As a key: the member stands for the whole JSON value. The members of a struct then appear among
 * those of the struct that contains it. */
#define WHOLE_VALUE ""

struct schema_member {
	const char *name;
	const char *key; /* in JSON; NULL: the name */
	size_t offset;
	enum member_kind kind;
	enum member_empty if_empty;
	bool is_figure;	 /* it is read as 0 to 10^15, so that sums of such numbers fit */
	bool is_private; /* it is read, and never written */
	size_t only_if;	 /* ONLY_IF() */
	const struct schema *schema;
	const char *const *words; /* of an enum, by value; the last one is NULL */
};

struct schema {
	size_t bytes;
	const struct schema_member *members; /* the last one has no name */
};

/* clang-format off */
#define SCHEMA(...) { sizeof(SELF), (const struct schema_member[]){ __VA_ARGS__, { 0 } } }
#define MEMBER_AS(m, kind_, ...) \
	{ .name = #m, .offset = offsetof(SELF, m), .kind = kind_, __VA_ARGS__ }
#define MEMBER_KIND(expression, ...) _Generic(((SELF *)NULL)->expression, __VA_ARGS__)

/* Further arguments set the fields of struct schema_member. */
#define MEMBER(m, ...)                                                                             \
	MEMBER_AS(m, MEMBER_KIND(m, bool: MEMBER_BOOL, int64_t: MEMBER_INTEGER,                    \
				 double: MEMBER_REAL, struct maybe_integer: MEMBER_MAYBE_INTEGER,  \
				 struct maybe_real: MEMBER_MAYBE_REAL, const char *: MEMBER_TEXT,  \
				 struct texts: MEMBER_TEXTS, json_t *: MEMBER_JSON), __VA_ARGS__)
/* An enum, which is a word in JSON. An unknown word reads as 0. */
#define MEMBER_WORD(m, words_, ...) MEMBER_AS(m, MEMBER_ENUM, .words = words_, __VA_ARGS__)
/* Keeps the document that was read. If it is set, it is written in place of the struct, so that
 * members which the schema does not list are passed on. It comes first in its schema. */
#define MEMBER_DOCUMENT(m) MEMBER_AS(m, MEMBER_KIND(m, json_t *: MEMBER_SOURCE))
/* A `struct tag`, or a pointer to one. Its schema is tag_schema. */
#define MEMBER_OF(m, tag, ...)                                                                     \
	MEMBER_AS(m, MEMBER_KIND(m, struct tag: MEMBER_STRUCT, struct tag *: MEMBER_POINTER),      \
		  .schema = &tag##_schema, __VA_ARGS__)
/* An array (arena.h) of `struct tag`. */
#define MEMBER_LIST_OF(m, tag, ...)                                                                \
	MEMBER_AS(m, MEMBER_KIND(m.items, struct tag *: MEMBER_LIST), .schema = &tag##_schema,     \
		  __VA_ARGS__)
/* As a list, but in JSON it is an object. An item's first member is its name, and its key there. */
#define MEMBER_MAP_OF(m, tag, ...)                                                                 \
	MEMBER_AS(m, MEMBER_KIND(m.items, struct tag *: MEMBER_MAP), .schema = &tag##_schema,      \
		  __VA_ARGS__)
/* The member is written only if this bool of the same struct is true. */
#define ONLY_IF(flag) .only_if = MEMBER_KIND(flag, bool: offsetof(SELF, flag) + 1)
/* clang-format on */

/* Sets all members of *out that the schema lists. `document` may be NULL. */
void schema_read(struct arena *a, const struct schema *s, const json_t *document, void *out);
/* Returns a new reference. */
json_t *schema_write(const struct schema *s, const void *object);

/* The two functions for a `struct tag`, with a check of the pointer's type. */
#define READ_AS(tag, a, document, out) \
	schema_read(a, &tag##_schema, document, (struct tag *){ out })
#define JSON_OF(tag, object) schema_write(&tag##_schema, (const struct tag *){ object })

#endif
