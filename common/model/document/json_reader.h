/* json_reader.h - reads JSON (RFC 8259) into nodes that know their line and column.
 *
 * libyaml refuses some valid JSON, such as surrogate pairs and long keys. It also treats U+2028 in
 * a string as a line break. So yaml_parse() tries this reader first. Like mcrouter, this reader
 * also accepts a comma before a closing bracket, and tabs in strings. An unpaired surrogate becomes
 * U+FFFD.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: the caller frees the tree with node_free().
 * Errors:    none are reported, because text that is not JSON may still be valid YAML. If the text
 *            is not valid YAML either, the YAML reader reports the error.
 */
#ifndef TWINRING_COMMON_MODEL_DOCUMENT_JSON_READER_H
#define TWINRING_COMMON_MODEL_DOCUMENT_JSON_READER_H

#include "common/model/document/node.h"

/* NULL: the text is not a JSON object or array, has a NUL in a string, is nested deeper than
 * NODE_DEPTH_MAX, or has more than `nodes_max` values. */
struct node *json_read_nodes(const char *text, size_t n, uint32_t nodes_max);

/* The length of the byte order mark that the text begins with: 3 or 0. */
size_t json_mark_bytes(const char *text, size_t n);

/* Replace each \u0000 in the JSON text with \ufffd, because a node cannot hold a NUL. */
void json_replace_nuls(char *text, size_t n);

#endif
