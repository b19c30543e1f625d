/* node.h - a parsed document as a tree.
 *
 * Every node knows its line and column. The same checks therefore serve files, where messages say
 * file:line:column, and JSON messages, where they say a JSON path.
 *
 * Threads:   none shared.
 * Ownership: a node owns its children; node_free() frees the whole tree.
 * Errors:    problems go into a report (report.h), and reading goes on.
 */
#ifndef TWINRING_COMMON_MODEL_DOCUMENT_NODE_H
#define TWINRING_COMMON_MODEL_DOCUMENT_NODE_H

#include <jansson.h>

#include "common/base/err.h"
#include "common/base/slice.h"
#define NODE_DEPTH_MAX 64 /* containers inside one another; recursion below is bounded by it */

struct report;

enum node_kind {
	NODE_NULL,
	NODE_BOOL,
	NODE_INT,
	NODE_REAL,
	NODE_STRING,
	NODE_LIST,
	NODE_MAP,
	NODE_BAD, /* already reported: readers skip it without a message */
};

struct node {
	enum node_kind kind;
	struct node *parent; /* NULL for the root                                    */
	struct node *first;  /* children in document order, lists and maps only      */
	struct node *last;
	struct node *next; /* sibling                                              */
	uint32_t count;	   /* children                                             */
	uint32_t index;	   /* among its siblings                                   */
	uint32_t line;	   /* of the value, from 1; 0 when it came from JSON       */
	uint32_t column;   /* in characters, from 1                                */
	uint32_t key_line; /* of the key, when the parent is a map                 */
	uint32_t key_column;
	char *key;	/* NULL unless the parent is a map; never holds NUL     */
	char *text;	/* scalars, as typed without quotes; never holds NUL    */
	bool from_json; /* types are exact: 5 is no string                      */
};

/* What a plain (unquoted) scalar is: null, true/false, a decimal integer, a real, else a string. */
enum node_kind node_kind_of_plain(const char *text);

/* A node of `kind` with copies of key and text (each may be NULL), last child of `parent` unless
 * that is NULL. */
struct node *node_new(struct node *parent, enum node_kind kind, const char *key, const char *text);
/* The same at the place where `at` stands. */
struct node *node_new_at(struct node *parent, enum node_kind kind, const char *key,
			 const char *text, const struct node *at);
/* The same for a text, which may be NULL: then nothing is added. */
void node_put_text(struct node *parent, const char *key, const char *text, const struct node *at);
void node_put_number(struct node *parent, const char *key, int64_t number, const struct node *at);
void node_put_true(struct node *parent, const char *key, const struct node *at);
/* A deep copy, which keeps its places. */
struct node *node_copy(struct node *parent, const char *key, const struct node *from);
void node_free(struct node **n);

/* The child with this key; NULL: there is none, or `map` is no map. Looks at each child. */
const struct node *node_get(const struct node *map, const char *key);
/* Is the node's key one of `words`? Each word has a blank on both sides: " a b ". */
bool node_key_is_among(const struct node *n, const char *words);
#define NODE_FOREACH(child, container) \
	for (const struct node *child = (container)->first; child != NULL; child = child->next)

/* "a list", "a string" ..., for messages. */
const char *node_kind_name(const struct node *n);
bool node_is_scalar(const struct node *n);
/* Read true or false, also spelt True, TRUE, False or FALSE. False: the node is none of them. Those
 * four spellings stay NODE_STRING, because they are also valid names. */
bool node_truth(const struct node *n, bool *truth_out);

/* From JSON; NULL when nested deeper than NODE_DEPTH_MAX. Text with NUL inside
 * becomes NODE_BAD and is reported in `r`. */
struct node *node_from_json(const json_t *doc, struct report *r);
/* To JSON, a new reference. Duplicate keys: the last wins. */
json_t *node_to_json(const struct node *n);

#endif
