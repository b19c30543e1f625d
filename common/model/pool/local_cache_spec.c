#include "common/model/pool/local_cache_spec.h"

#include <stdlib.h>

#include "common/base/memory.h"

enum { PREFIXES_MAX = 64, PREFIX_MAX_BYTES = 250 };

bool local_cache_spec_equal(const struct local_cache_spec *a, const struct local_cache_spec *b)
{
	if (a->memory_bytes != b->memory_bytes || a->max_age_ms != b->max_age_ms ||
	    a->prefixes.count != b->prefixes.count)
		return false;
	for (uint32_t i = 0; i < a->prefixes.count; i++)
		if (!slice_eq(a->prefixes.items[i], b->prefixes.items[i])) return false;
	return true;
}

void key_prefixes_add(struct key_prefixes *p, struct slice prefix)
{
	char *text = xcalloc(1, prefix.n + 1);
	if (prefix.n > 0) memcpy(text, prefix.p, prefix.n);
	p->items = xreallocarray(p->items, p->count + 1, sizeof(*p->items));
	p->items[p->count++] = (struct slice){ text, prefix.n };
}

void key_prefixes_fini(struct key_prefixes *p)
{
	for (uint32_t i = 0; i < p->count; i++) free((char *)p->items[i].p);
	free(p->items);
	*p = (struct key_prefixes){ 0 };
}

static bool prefixes_set(void *field, const struct node *value, char *why, size_t cap)
{
	struct key_prefixes *p = field;
	const bool is_text = value->kind != NODE_NULL && value->text != NULL;
	const struct slice prefix = slice_of(is_text ? value->text : "");
	if (prefix.n == 0 || prefix.n > PREFIX_MAX_BYTES) {
		snprintf(why, cap,
			 "must be texts of 1 to %d bytes; put one in quotes if it ends in a colon",
			 PREFIX_MAX_BYTES);
	} else if (prefix.p[prefix.n - 1] == '*') {
		snprintf(why, cap, "are not patterns: leave out the '*'");
	} else if (p->count == PREFIXES_MAX) {
		snprintf(why, cap, "may have %d entries at most", PREFIXES_MAX);
	} else {
		key_prefixes_add(p, prefix);
		return true;
	}
	return false;
}

static json_t *prefixes_to_json(const void *field)
{
	const struct key_prefixes *p = field;
	json_t *list = p->count > 0 ? json_array() : NULL;
	for (uint32_t i = 0; i < p->count; i++)
		json_array_append_new(list, json_string(p->items[i].p));
	return list;
}

static void prefixes_fini(void *field)
{
	key_prefixes_fini(field);
}

static void prefixes_copy(void *field, const void *from)
{
	const struct key_prefixes source = *(const struct key_prefixes *)from;
	struct key_prefixes *p = field;
	*p = (struct key_prefixes){ 0 };
	for (uint32_t i = 0; i < source.count; i++) key_prefixes_add(p, source.items[i]);
}

const struct setting_ops key_prefixes_ops = {
	.list = true,
	.set = prefixes_set,
	.to_json = prefixes_to_json,
	.fini = prefixes_fini,
	.copy = prefixes_copy,
};
