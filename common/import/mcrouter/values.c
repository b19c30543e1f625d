#include "common/import/mcrouter/values.h"

#include <errno.h>
#include <float.h>
#include <inttypes.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>

#include "common/base/memory.h"

enum {
	BLOCK_BYTES = 16 << 10,
	NODE_COST = 256, /* one node of the result */
};

/* --- the heap ------------------------------------------------------------------------------ */

struct macro_block {
	struct macro_block *next;
	size_t used, size;
	char bytes[];
};

void macro_heap_fini(struct macro_heap *h)
{
	for (struct macro_block *b; (b = h->blocks);) {
		h->blocks = b->next;
		free(b);
	}
}

const struct macro_value *macro_fail(struct macro_heap *h, const char *format, ...)
{
	if (h->why[0]) return NULL;
	va_list ap;
	va_start(ap, format);
	vsnprintf(h->why, sizeof(h->why), format, ap);
	va_end(ap);
	h->failed_at = h->at;
	return NULL;
}

bool macro_spend(struct macro_heap *h, uint64_t bytes)
{
	h->budget -= (int64_t)bytes;
	if (h->budget < 0) macro_fail(h, "the macros need too much time or memory");
	return h->budget >= 0;
}

void *macro_alloc(struct macro_heap *h, size_t bytes)
{
	struct macro_block *b = h->blocks;
	bytes = (bytes + 7) / 8 * 8;
	macro_spend(h, bytes);
#ifdef POOL_MALLOC
	const size_t size = bytes; /* a sanitizer then sees each object by itself */
#else
	const size_t size = bytes > BLOCK_BYTES ? bytes : BLOCK_BYTES;
#endif
	if (!b || b->size - b->used < bytes) {
		if (b) macro_spend(h, b->size - b->used);
		b = xcalloc(1, sizeof(*b) + size);
		b->next = h->blocks;
		b->size = size;
		h->blocks = b;
	}
	b->used += bytes;
	return b->bytes + b->used - bytes;
}

/* --- values -------------------------------------------------------------------------------- */

struct macro_value *macro_open(struct macro_heap *h, enum node_kind kind)
{
	struct macro_value *v = macro_alloc(h, sizeof(*v));
	v->kind = kind;
	v->place = h->at;
	return v;
}

static struct macro_value *scalar_new(struct macro_heap *h, enum node_kind kind, struct slice text)
{
	struct macro_value *v = macro_open(h, kind);
	char *copy = macro_alloc(h, text.n + 1);
	if (text.n > 0) memcpy(copy, text.p, text.n);
	v->text = (struct slice){ copy, text.n };
	return v;
}

const struct macro_value *macro_text(struct macro_heap *h, struct slice text)
{
	return scalar_new(h, NODE_STRING, text);
}

const struct macro_value *macro_int(struct macro_heap *h, int64_t number)
{
	char text[24];
	snprintf(text, sizeof(text), "%" PRId64, number);
	struct macro_value *v = scalar_new(h, NODE_INT, slice_of(text));
	v->number = number;
	v->real = (double)number;
	return v;
}

const struct macro_value *macro_bool(struct macro_heap *h, bool yes)
{
	struct macro_value *v = scalar_new(h, NODE_BOOL, slice_of(yes ? "true" : "false"));
	v->number = yes;
	return v;
}

/* Its text is the shortest that means the same number. */
const struct macro_value *macro_real(struct macro_heap *h, double real)
{
	char text[32];
	for (int digits = DBL_DIG; digits <= DBL_DECIMAL_DIG; digits++) {
		snprintf(text, sizeof(text), "%.*g", digits, real);
		if (strtod(text, NULL) == real) break;
	}
	struct macro_value *v = scalar_new(h, NODE_REAL, slice_of(text));
	v->real = real;
	return v;
}

const char *macro_kind_name(const struct macro_value *v)
{
	return node_kind_name(&(struct node){ .kind = v->kind });
}

bool macro_add(struct macro_heap *h, struct macro_value *to, const struct macro_value *key,
	       const struct macro_value *value)
{
	if (!value || !macro_spend(h, MACRO_STEP_COST)) return false;
	if (value->depth >= NODE_DEPTH_MAX) {
		macro_fail(h, "nested deeper than %d levels", NODE_DEPTH_MAX);
		return false;
	}
	if (to->count == to->capacity) {
		to->capacity = to->capacity ? 2 * to->capacity : 2;
		struct macro_member *more = macro_alloc(h, to->capacity * sizeof(*more));
		if (to->count > 0) memcpy(more, to->members, to->count * sizeof(*more));
		to->members = more;
	}
	to->members[to->count++] =
	    (struct macro_member){ to->kind == NODE_MAP ? key : NULL, value };
	if (value->depth >= to->depth) to->depth = value->depth + 1;
	return true;
}

bool macro_add_all(struct macro_heap *h, struct macro_value *to, const struct macro_value *from)
{
	for (uint32_t i = 0; i < from->count; i++)
		if (!macro_add(h, to, from->members[i].key, from->members[i].value)) return false;
	return true;
}

/* Like strcmp(). When the budget is used up, all texts are equal. */
int macro_text_order(struct macro_heap *h, struct slice a, struct slice b)
{
	const size_t n = a.n < b.n ? a.n : b.n;
	if (!macro_spend(h, MACRO_STEP_COST + n / 8)) return 0;
	const int order = n > 0 ? memcmp(a.p, b.p, n) : 0;
	return order != 0 ? order : (a.n > b.n) - (a.n < b.n);
}

bool macro_same_text(struct macro_heap *h, struct slice a, struct slice b)
{
	return macro_spend(h, MACRO_STEP_COST) && a.n == b.n && macro_text_order(h, a, b) == 0;
}

const struct macro_value *macro_get(struct macro_heap *h, const struct macro_value *map,
				    struct slice key)
{
	for (uint32_t i = 0; map->kind == NODE_MAP && i < map->count; i++)
		if (macro_same_text(h, map->members[i].key->text, key))
			return map->members[i].value;
	return NULL;
}

/* For pointers to the members of one mapping: by key, then by position. */
static int key_order(const void *a, const void *b, void *heap)
{
	const struct macro_member *x = *(struct macro_member *const *)a;
	const struct macro_member *y = *(struct macro_member *const *)b;
	const int order = macro_text_order(heap, x->key->text, y->key->text);
	return order != 0 ? order : (x > y) - (x < y);
}

/* The members of a mapping in the order of their keys. The caller frees the array. */
static struct macro_member **by_key(struct macro_heap *h, const struct macro_value *map)
{
	struct macro_member **sorted = xcalloc(map->count + 1, sizeof(struct macro_member *));
	for (uint32_t i = 0; i < map->count; i++) sorted[i] = &map->members[i];
	qsort_r(sorted, map->count, sizeof(struct macro_member *), key_order, h);
	return sorted;
}

const struct macro_value *macro_close(struct macro_heap *h, struct macro_value *v)
{
	if (v->depth == 0) v->depth = 1;
	if (v->kind != NODE_MAP || v->count < 2) return v;
	struct macro_member **sorted = by_key(h, v), *first = sorted[0];
	for (uint32_t i = 1; i < v->count; i++) {
		if (!macro_same_text(h, first->key->text, sorted[i]->key->text)) {
			first = sorted[i];
			continue;
		}
		first->value = sorted[i]->value;
		sorted[i]->value = NULL;
	}
	free(sorted);
	uint32_t kept = 0;
	for (uint32_t i = 0; i < v->count; i++)
		if (v->members[i].value) v->members[kept++] = v->members[i];
	v->count = kept;
	return macro_spend(h, 0) ? v : NULL;
}

/* --- from and to nodes --------------------------------------------------------------------- */

bool macro_read_int(const char *text, int64_t *number_out)
{
	char *end;
	errno = 0;
	*number_out = strtoll(text, &end, 10);
	return errno == 0 && end != text && end[strspn(end, " \t\r\n")] == '\0';
}

static void go_to(struct macro_heap *h, struct macro_place place)
{
	h->at = memcpy(macro_alloc(h, sizeof(place)), &place, sizeof(place));
}

const struct macro_value *macro_from_node(struct macro_heap *h, const struct node *n,
					  const char *file, const struct macro_place *import)
{
	go_to(h, (struct macro_place){ file, n->line, n->column, import });
	if (n->kind == NODE_BAD) return macro_fail(h, "the value cannot be read");
	if (node_is_scalar(n)) {
		struct macro_value *v = scalar_new(h, n->kind, slice_of(n->text));
		if (n->kind == NODE_BOOL) v->number = n->text[0] == 't';
		if (n->kind == NODE_INT || n->kind == NODE_REAL) v->real = strtod(n->text, NULL);
		if (n->kind == NODE_INT && !macro_read_int(n->text, &v->number))
			v->kind = NODE_REAL;
		return v;
	}
	struct macro_value *v = macro_open(h, n->kind);
	NODE_FOREACH (child, n) {
		const struct macro_value *key = NULL;
		if (child->key) {
			go_to(h, (struct macro_place){ file, child->key_line, child->key_column,
						       import });
			key = macro_text(h, slice_of(child->key));
		}
		if (!macro_add(h, v, key, macro_from_node(h, child, file, import))) return NULL;
	}
	return macro_close(h, v);
}

static const struct macro_place *in_main_file(const struct macro_value *v)
{
	return v->place->import ? v->place->import : v->place;
}

/* A shared member becomes one copy for each of its uses, so the budget counts here as well. */
static struct node *put_node(struct macro_heap *h, struct node *parent, struct macro_member m)
{
	const struct macro_value *v = m.value;
	const struct macro_place *at = in_main_file(v), *key_at = m.key ? in_main_file(m.key) : at;
	/* Some writers of JSON give 1000 as 1e3. Options that take fractions take whole numbers
	 * too. */
	const bool is_whole = v->kind == NODE_REAL && strpbrk(v->text.p, "eE") &&
			      fabs(v->real) < 0x1p53 && v->real == floor(v->real);
	if (is_whole) v = macro_int(h, (int64_t)v->real);
	struct node *n = node_new(parent, v->kind, m.key ? m.key->text.p : NULL, v->text.p);
	n->line = at->line;
	n->column = at->column;
	n->key_line = key_at->line;
	n->key_column = key_at->column;
	h->at = v->place;
	macro_spend(h, NODE_COST + v->text.n + (m.key ? m.key->text.n : 0));
	for (uint32_t i = 0; i < v->count && h->budget >= 0; i++) put_node(h, n, v->members[i]);
	return n;
}

struct node *macro_to_node(struct macro_heap *h, const struct macro_value *v)
{
	struct node *n = put_node(h, NULL, (struct macro_member){ .value = v });
	if (h->budget < 0) node_free(&n);
	return n;
}

/* --- comparing ----------------------------------------------------------------------------- */

/* Mappings are equal when they have the same members, in whatever order. */
static int map_order(struct macro_heap *h, const struct macro_value *a, const struct macro_value *b)
{
	if (a->count != b->count) return a->count < b->count ? -1 : 1;
	struct macro_member **x = by_key(h, a), **y = by_key(h, b);
	int order = 0;
	for (uint32_t i = 0; i < a->count && order == 0; i++) {
		order = macro_text_order(h, x[i]->key->text, y[i]->key->text);
		if (order == 0) order = macro_value_order(h, x[i]->value, y[i]->value);
	}
	free(x);
	free(y);
	return order;
}

/* Like strcmp(). Different kinds are in the order that mcrouter gives them. */
int macro_value_order(struct macro_heap *h, const struct macro_value *a,
		      const struct macro_value *b)
{
	static const int rank[NODE_BAD + 1] = {
		[NODE_LIST] = 1, [NODE_BOOL] = 2, [NODE_REAL] = 3,
		[NODE_INT] = 3,	 [NODE_MAP] = 4,  [NODE_STRING] = 5
	};
	if (!macro_spend(h, MACRO_STEP_COST)) return 0;
	if (rank[a->kind] != rank[b->kind]) return rank[a->kind] - rank[b->kind];
	if (a->kind == NODE_REAL || b->kind == NODE_REAL)
		return (a->real > b->real) - (a->real < b->real);
	if (a->kind == NODE_STRING) return macro_text_order(h, a->text, b->text);
	if (a->kind == NODE_MAP) return map_order(h, a, b);
	if (a->kind != NODE_LIST) return (a->number > b->number) - (a->number < b->number);
	for (uint32_t i = 0; i < a->count && i < b->count; i++) {
		const int order = macro_value_order(h, a->members[i].value, b->members[i].value);
		if (order != 0) return order;
	}
	return (a->count > b->count) - (a->count < b->count);
}
