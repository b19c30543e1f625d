/* Any bytes as a file with mcrouter's macros: never a crash, always a reason with a place, and
 * within the budget. */
#include <stdlib.h>

#include "common/import/mcrouter/macros.h"
#include "common/import/mcrouter/reader.h"
#include "tests/fuzz/config_checks.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

/* Small, so that inputs which use it up do not take all the time. */
enum { BUDGET = 1 << 19 };

/* The bytes of the tree. It must have places, and no key twice. */
static size_t check_tree(const struct node *n, unsigned depth, struct report *duplicates)
{
	size_t bytes = sizeof(*n) + (n->text ? strlen(n->text) : 0);
	if (depth > NODE_DEPTH_MAX || n->line == 0 || node_is_scalar(n) != (n->text != NULL))
		abort();
	report_duplicate_keys(duplicates, n, NULL);
	NODE_FOREACH (child, n) {
		if ((n->kind == NODE_MAP) != (child->key != NULL)) abort();
		bytes += check_tree(child, depth + 1, duplicates);
	}
	return bytes;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
	static const struct mcrouter_options o = { .params = "a:b,n:@int(3)",
						   .macro_budget = BUDGET };
	struct sources sources = sources_of(data, n);
	struct report r = { .label = "main" }, duplicates = { 0 };
	struct err_at at;
	struct node *doc = mcrouter_read(&sources, "main", &at);
	struct node *out = doc ? mcrouter_expand(doc, &o, &sources, &r) : NULL;
	if (doc && r.error_count != (out ? 0 : 1)) abort();
	for (uint32_t i = 0; i < r.count; i++)
		if (r.items[i].line == 0 || !r.items[i].at.why[0]) abort();
	if (out && (check_tree(out, 0, &duplicates) > BUDGET || duplicates.count > 0)) abort();
	node_free(&out);
	node_free(&doc);
	report_fini(&r);
	sources_fini(&sources);
	return 0;
}
