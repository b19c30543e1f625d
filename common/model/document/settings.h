/* settings.h - describe the options of an object in a table, and read and write them by it.
 *
 * One table gives the defaults, the parser, the checks, the JSON output, deep copies and the
 * manual. An object is a plain struct; the table names its fields by offset.
 *
 * Threads:   tables are constant; a call touches only its arguments.
 * Ownership: texts in an object belong to it until settings_fini().
 * Errors:    a wrong value is reported and the field keeps its old value; reading goes on.
 */
#ifndef TWINRING_COMMON_MODEL_DOCUMENT_SETTINGS_H
#define TWINRING_COMMON_MODEL_DOCUMENT_SETTINGS_H

#include <stdio.h>

#include "common/model/document/report.h"

enum setting_type {
	SETTING_BOOL,	 /* bool                                                       */
	SETTING_U16,	 /* uint16_t */
	SETTING_U32,	 /* uint32_t                                                   */
	SETTING_U64,	 /* uint64_t                                                   */
	SETTING_BYTES32, /* uint32_t; "64k" "8m" "1g" are understood                   */
	SETTING_BYTES64, /* uint64_t                                                   */
	SETTING_NAME,	 /* char *, owned or NULL; no control characters               */
	SETTING_SECRET,	 /* char *, owned or NULL; any characters                      */
	SETTING_ENUM,	 /* unsigned-sized enum; words from `words`                    */
	SETTING_CUSTOM,	 /* by `ops`                                                   */
	SETTING_GROUP,	 /* a nested mapping whose options, from `group`, live in the
			  * same struct                                                */
	SETTING_READER,	 /* read by the object's own code (servers); only documented here */
};

/* Words of an enum; the value is the index. Returns NULL beyond the last. */
typedef const char *(*setting_word_fn)(unsigned value);

struct setting_ops {
	/* The option has one value or a list of them. `set` is called for each, and adds it. */
	bool list;
	/* False: `why` (of `cap` bytes) says why not. The field is left alone then. */
	bool (*set)(void *field, const struct node *value, char *why, size_t cap);
	json_t *(*to_json)(const void *field); /* a new reference; NULL: leave it out */
	void (*fini)(void *field);	       /* NULL: nothing owned, plain bytes    */
	/* `field` is a byte copy of `from`: give it copies of what `from` owns. NULL: plain bytes.
	 */
	void (*copy)(void *field, const void *from);
};

struct settings;

/* Who sets an option. The manual lists the options in this order. */
enum setting_use {
	SETTING_COMMON,
	SETTING_RARE,	    /* its default is nearly always right */
	SETTING_BY_PROGRAM, /* only the agent or twinringctl sets it */
};

struct setting {
	const char *key;
	enum setting_type type;
	size_t offset;	       /* of the field in the object                                 */
	int64_t min, max;      /* numbers: value; texts: length in bytes                     */
	const char *def;       /* as one would type it; NULL: none (zero); "(prose)": computed
				* after reading by the object's own code                     */
	const char *unit;      /* "ms", "bytes"...; "" when none                             */
	const char *alias;     /* the same option in nutcracker.yml, or NULL                 */
	const char *alias_def; /* its default there when it differs, or NULL               */
	const char *help;
	enum setting_use use;
	bool late; /* left out of documents while it has its default: a ring is named by the hash
		    * of its document, and must keep that name when a setting is added */
	setting_word_fn words;
	const struct setting_ops *ops;
	const struct settings *group;
};

struct settings {
	const char *title; /* of the documentation's section, and how messages call it */
	const char *intro; /* one paragraph                                            */
	const struct setting *items;
	size_t count;
};

/* Our defaults, or those of nutcracker. */
enum setting_dialect { SETTING_NATIVE, SETTING_NUTCRACKER };

/* Fill the fields; `object` is zeroed or fresh. */
void settings_defaults(const struct settings *s, void *object, enum setting_dialect d);

/* Read every key of `map`: unknown keys, wrong types and impossible values are reported. */
void settings_read(const struct settings *s, void *object, const struct node *map,
		   struct report *r);

/* The same for a map that two tables describe: keys of the table `other` are skipped. The caller
 * reads them with a second call. */
void settings_read_beside(const struct settings *s, void *object, const struct node *map,
			  const struct settings *other, struct report *r);

/* One option from its value. */
void setting_read(const struct setting *s, void *object, const struct node *value,
		  struct report *r);

/* NULL when there is none. */
const struct setting *settings_find(const struct settings *s, const char *key);
const struct setting *settings_find_alias(const struct settings *s, const char *alias);

/* For "did you mean": how many letters must be inserted, deleted, changed or swapped to get `b`
 * from `a`. UINT_MAX: too many for a typing mistake. */
unsigned settings_distance(const char *a, const char *b);
/* The key that is most similar to `word`; NULL: none is similar. */
const char *settings_nearest_key(const struct settings *s, const char *word);

/* Has `n` this kind? If not, reports "`what` must be ...". */
bool settings_expect(const struct node *n, enum node_kind kind, const char *what, struct report *r);

/* All of an object's options, as a new JSON object. */
json_t *settings_to_json(const struct settings *s, const void *object);

/* `object` is a byte copy of `from`: give it texts of its own. A SETTING_CUSTOM that owns something
 * needs its `copy`. */
void settings_copy(const struct settings *s, void *object, const void *from);
void settings_fini(const struct settings *s, void *object);

/* The section of the manual, in Markdown. It has a column for nutcracker.yml's names only if some
 * option has such a name. */
void settings_document(const struct settings *s, FILE *out);

/* "64k", "8M", "1g" or plain digits. False when it is no size or does not fit. */
bool settings_parse_bytes(const char *text, uint64_t *bytes_out);

#endif
