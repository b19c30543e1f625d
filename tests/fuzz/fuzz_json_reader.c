/* Any bytes as JSON: never a crash, and what jansson takes has the same shape and strings here. */
#include <stdlib.h>
#include <string.h>

#include "common/model/document/json_reader.h"

static bool is_same(const struct node *n, const json_t *value)
{
	if (json_is_string(value))
		return n->kind == NODE_STRING && strcmp(n->text, json_string_value(value)) == 0;
	if (json_is_number(value)) return n->kind == NODE_INT || n->kind == NODE_REAL;
	if (json_is_boolean(value)) return n->kind == NODE_BOOL;
	if (json_is_null(value)) return n->kind == NODE_NULL;
	if (!value || n->count != json_object_size(value) + json_array_size(value)) return false;
	NODE_FOREACH (child, n)
		if (!is_same(child, child->key ? json_object_get(value, child->key)
					       : json_array_get(value, child->index)))
			return false;
	return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
	const char *text = (const char *)data;
	struct node *ours = json_read_nodes(text, n, UINT32_MAX);
	/* jansson skips a NUL behind a number or a word. */
	json_t *theirs =
	    memchr(text, '\0', n) ? NULL : json_loadb(text, n, JSON_REJECT_DUPLICATES, NULL);
	size_t brackets = 0;
	for (size_t i = 0; i < n; i++) brackets += text[i] == '[' || text[i] == '{';
	if (theirs && (ours ? !is_same(ours, theirs) : brackets <= NODE_DEPTH_MAX)) abort();
	json_decref(theirs);
	node_free(&ours);
	return 0;
}
