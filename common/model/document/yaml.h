/* yaml.h - read YAML or JSON text into a tree of nodes, and write JSON values as YAML.
 *
 * Unquoted values get types as in JSON: null, true, false, decimal numbers; everything else is a
 * string, and node.text has the text as typed. Anchors, aliases and tags are refused, because with
 * them a few lines could describe gigabytes.
 *
 * Threads:   none shared; the functions are pure.
 * Ownership: the caller frees the tree with node_free().
 * Errors:    problems go into the report, with line and column.
 */
#ifndef TWINRING_COMMON_MODEL_DOCUMENT_YAML_H
#define TWINRING_COMMON_MODEL_DOCUMENT_YAML_H

#include <jansson.h>

#include "common/base/scratch.h"
#include "common/model/document/report.h"
#define YAML_TEXT_MAX  (16u << 20) /* bytes */
#define YAML_NODES_MAX (2u << 20)  /* a node costs some 150 bytes */

/* Read one document. A value that is refused becomes NODE_BAD. NULL: the text cannot be read to its
 * end. Messages name r->label as the file. */
struct node *yaml_parse(const char *text, size_t n, struct report *r);

/* --- JSON as YAML that people like to read ------------------------------------------------- */

/* Texts have no quotes where every reader of YAML 1.1 and 1.2 takes them for text. yaml_parse()
 * reads back an equal document. */

/* Append `doc`, an object, as block mappings; `indent` blanks before each key of it. */
void yaml_emit(const json_t *doc, unsigned indent, struct scratch *out);

/* As json_text_take(), for a text that yaml_parse() will read: it escapes the characters that YAML
 * refuses, or takes for the end of a line. */
char *yaml_json_take(json_t *value, size_t flags);

enum yaml_style {
	YAML_BLOCK, /* texts without quotes where possible               */
	YAML_FLOW,  /* as JSON                                           */
};

/* Append one value on one line; containers always as JSON. */
void yaml_emit_inline(const json_t *value, enum yaml_style style, struct scratch *out);
/* The same for a key of a mapping. */
void yaml_emit_key(const char *key, enum yaml_style style, struct scratch *out);

#endif
