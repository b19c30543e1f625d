#include "common/model/document/node.h"

#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/memory.h"

static const char *const kind_names[] = {
	[NODE_NULL] = "nothing",    [NODE_BOOL] = "true or false",	[NODE_INT] = "a number",
	[NODE_REAL] = "a fraction", [NODE_STRING] = "a string",		[NODE_LIST] = "a list",
	[NODE_MAP] = "a mapping",   [NODE_BAD] = "an unreadable value",
};

const char *node_kind_name(const struct node *n)
{
	return kind_names[n->kind];
}

bool node_is_scalar(const struct node *n)
{
	return n->kind <= NODE_STRING;
}

static size_t node_digits(const char *s)
{
	return strspn(s, "0123456789");
}

/* JSON's number grammar, after the sign and integer part. */
static bool node_is_fraction(const char *s)
{
	if (*s == '.') {
		size_t n = node_digits(s + 1);
		if (n == 0) return false;
		s += 1 + n;
	}
	if (*s == 'e' || *s == 'E') {
		s++;
		if (*s == '+' || *s == '-') s++;
		size_t n = node_digits(s);
		if (n == 0) return false;
		s += n;
	}
	return *s == '\0';
}

enum node_kind node_kind_of_plain(const char *text)
{
	if (*text == '\0' || strcmp(text, "~") == 0 || strcmp(text, "null") == 0) return NODE_NULL;
	if (strcmp(text, "true") == 0 || strcmp(text, "false") == 0) return NODE_BOOL;

	const char *s = *text == '-' ? text + 1 : text;
	size_t digits = node_digits(s);
	if (digits == 0) return NODE_STRING;
	if (s[digits] == '\0') return NODE_INT;
	return node_is_fraction(s + digits) ? NODE_REAL : NODE_STRING;
}

struct node *node_new(struct node *parent, enum node_kind kind, const char *key, const char *text)
{
	struct node *n = xcalloc(1, sizeof(*n));
	n->kind = kind;
	n->key = xstrdup(key);
	n->text = xstrdup(text);
	if (parent == NULL) return n;

	n->parent = parent;
	n->from_json = parent->from_json;
	n->index = parent->count++;
	if (parent->last != NULL) parent->last->next = n;
	else parent->first = n;
	parent->last = n;
	return n;
}

struct node *node_new_at(struct node *parent, enum node_kind kind, const char *key,
			 const char *text, const struct node *at)
{
	struct node *n = node_new(parent, kind, key, text);
	n->line = at->line;
	n->column = at->column;
	n->key_line = at->key_line > 0 ? at->key_line : at->line;
	n->key_column = at->key_line > 0 ? at->key_column : at->column;
	return n;
}

void node_put_text(struct node *parent, const char *key, const char *text, const struct node *at)
{
	if (text) node_new_at(parent, NODE_STRING, key, text, at);
}

void node_put_number(struct node *parent, const char *key, int64_t number, const struct node *at)
{
	char text[24];
	snprintf(text, sizeof(text), "%lld", (long long)number);
	node_new_at(parent, NODE_INT, key, text, at);
}

void node_put_true(struct node *parent, const char *key, const struct node *at)
{
	node_new_at(parent, NODE_BOOL, key, "true", at);
}

struct node *node_copy(struct node *parent, const char *key, const struct node *from)
{
	struct node *n = node_new_at(parent, from->kind, key, from->text, from);
	NODE_FOREACH (child, from) node_copy(n, child->key, child);
	return n;
}

void node_free(struct node **n)
{
	if (*n == NULL) return;
	for (struct node *child = (*n)->first; child != NULL;) {
		struct node *next = child->next;
		node_free(&child);
		child = next;
	}
	free((*n)->key);
	free((*n)->text);
	free(*n);
	*n = NULL;
}

const struct node *node_get(const struct node *map, const char *key)
{
	if (map->kind != NODE_MAP) return NULL;
	NODE_FOREACH (child, map)
		if (strcmp(child->key, key) == 0) return child;
	return NULL;
}

bool node_key_is_among(const struct node *n, const char *words)
{
	char word[64];
	const int bytes = snprintf(word, sizeof(word), " %s ", n->key);
	return bytes < (int)sizeof(word) && !strchr(n->key, ' ') && strstr(words, word) != NULL;
}

/* --- from and to JSON ---------------------------------------------------------------------- */

static struct node *node_scalar_from_json(struct node *parent, const char *key, const json_t *j,
					  struct report *r)
{
	char number[40];
	switch (json_typeof(j)) {
	case JSON_NULL: return node_new(parent, NODE_NULL, key, "null");
	case JSON_TRUE: return node_new(parent, NODE_BOOL, key, "true");
	case JSON_FALSE: return node_new(parent, NODE_BOOL, key, "false");
	case JSON_INTEGER:
		snprintf(number, sizeof(number), "%" JSON_INTEGER_FORMAT, json_integer_value(j));
		return node_new(parent, NODE_INT, key, number);
	case JSON_REAL:
		snprintf(number, sizeof(number), "%.17g", json_real_value(j));
		return node_new(parent, NODE_REAL, key, number);
	case JSON_STRING: break;
	case JSON_OBJECT: return node_new(parent, NODE_MAP, key, NULL);
	case JSON_ARRAY: return node_new(parent, NODE_LIST, key, NULL);
	}
	if (strlen(json_string_value(j)) == json_string_length(j))
		return node_new(parent, NODE_STRING, key, json_string_value(j));

	struct node *bad = node_new(parent, NODE_BAD, key, NULL);
	report_error(r, bad, AT_VALUE, "the text holds a NUL character");
	return bad;
}

static bool node_fill_from_json(struct node *n, const json_t *j, struct report *r, unsigned depth);

static bool node_add_from_json(struct node *parent, const char *key, const json_t *j,
			       struct report *r, unsigned depth)
{
	struct node *n = node_scalar_from_json(parent, key, j, r);
	return node_fill_from_json(n, j, r, depth + 1);
}

static bool node_fill_from_json(struct node *n, const json_t *j, struct report *r, unsigned depth)
{
	if (n->kind != NODE_LIST && n->kind != NODE_MAP) return true;
	if (depth >= NODE_DEPTH_MAX) {
		report_error(r, n, AT_VALUE, "nested deeper than %d levels", NODE_DEPTH_MAX);
		return false;
	}
	for (size_t i = 0; n->kind == NODE_LIST && i < json_array_size(j); i++) {
		if (!node_add_from_json(n, NULL, json_array_get(j, i), r, depth)) return false;
		give_way_each(64, i);
	}
	if (n->kind == NODE_LIST) return true;

	/* jansson's iterator wants a mutable object but changes nothing */
	json_t *object = (json_t *)(uintptr_t)j;
	for (void *it = json_object_iter(object); it != NULL;
	     it = json_object_iter_next(object, it))
		if (!node_add_from_json(n, json_object_iter_key(it), json_object_iter_value(it), r,
					depth))
			return false;
	return true;
}

struct node *node_from_json(const json_t *doc, struct report *r)
{
	struct node *root = node_scalar_from_json(NULL, NULL, doc, r);
	root->from_json = true;
	if (!node_fill_from_json(root, doc, r, 0)) node_free(&root);
	return root;
}

/* Numbers that jansson cannot hold stay text: the reader then reports a wrong type, not a wrong
 * value. */
static json_t *node_scalar_to_json(const struct node *n)
{
	if (n->kind == NODE_BOOL) return json_boolean(strcmp(n->text, "true") == 0);
	if (n->kind == NODE_REAL) {
		double d = strtod(n->text, NULL);
		return isfinite(d) ? json_real(d) : json_string(n->text);
	}
	if (n->kind == NODE_INT && strlen(n->text) <= 18)
		return json_integer(strtoll(n->text, NULL, 10));
	return n->text != NULL && n->kind != NODE_NULL ? json_string(n->text) : json_null();
}

json_t *node_to_json(const struct node *n)
{
	if (n->kind != NODE_LIST && n->kind != NODE_MAP) return node_scalar_to_json(n);

	json_t *j = n->kind == NODE_LIST ? json_array() : json_object();
	NODE_FOREACH (child, n) {
		json_t *value = node_to_json(child);
		if (n->kind == NODE_LIST) json_array_append_new(j, value);
		else json_object_set_new(j, child->key, value);
	}
	return j;
}

/* Length of the UTF-8 character at `s`, 0 when it is broken or a control character. */
static size_t report_char_length(const unsigned char *s)
{
	size_t n = s[0] < 0x80 ? 1 : s[0] < 0xc2 ? 0 : s[0] < 0xe0 ? 2 : s[0] < 0xf0 ? 3 : 4;
	if (n == 0 || s[0] > 0xf4 || s[0] < 0x20 || s[0] == 0x7f) return 0;
	for (size_t i = 1; i < n; i++)
		if ((s[i] & 0xc0) != 0x80) return 0;
	/* overlong forms, surrogates, beyond U+10FFFF, and the C1 controls */
	if ((s[0] == 0xe0 && s[1] < 0xa0) || (s[0] == 0xed && s[1] > 0x9f) ||
	    (s[0] == 0xf0 && s[1] < 0x90) || (s[0] == 0xf4 && s[1] > 0x8f) ||
	    (s[0] == 0xc2 && s[1] < 0xa0))
		return 0;
	return n;
}

/* Messages end on terminals and in JSON: neither may be fed what a file's author chose. */
static void report_make_safe(char *text)
{
	for (unsigned char *s = (unsigned char *)text; *s != '\0';) {
		size_t n = report_char_length(s);
		if (n == 0) *s = '?';
		s += n == 0 ? 1 : n;
	}
}

static bool report_key_is_plain(const char *key)
{
	return *key != '\0' && key[strspn(key, "abcdefghijklmnopqrstuvwxyz"
					       "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-")] == '\0';
}

/* JSON path of `n`, e.g. $.pools.alpha.servers[2]; cut at the end when too long. */
static size_t report_path(const struct node *n, char *buf, size_t cap)
{
	if (n == NULL || n->parent == NULL) return (size_t)snprintf(buf, cap, "$");
	size_t used = report_path(n->parent, buf, cap);
	if (used >= cap) return cap;
	buf += used;
	cap -= used;
	if (n->key == NULL) return used + (size_t)snprintf(buf, cap, "[%u]", n->index);
	if (!report_key_is_plain(n->key))
		return used + (size_t)snprintf(buf, cap, "[\"%s\"]", n->key);
	return used + (size_t)snprintf(buf, cap, ".%s", n->key);
}

/* A path name too long for `where` keeps its end, which tells files apart. */
static void report_file_place(struct err_at *at, const char *label, uint32_t line, uint32_t column)
{
	char place[32] = "";
	if (line > 0) snprintf(place, sizeof(place), ":%u:%u", line, column);
	size_t room = sizeof(at->where) - strlen(place) - 4;
	size_t n = strlen(label);
	bool cut = n > room;
	snprintf(at->where, sizeof(at->where), "%s%.*s%s", cut ? "..." : "", (int)(cut ? room : n),
		 cut ? label + n - room : label, place);
}

bool report_is_full(const struct report *r)
{
	return r->count == REPORT_ITEMS_MAX;
}

static struct report_item *report_new_item(struct report *r, bool warning)
{
	if (!warning) r->error_count++;
	if (report_is_full(r)) {
		r->dropped++;
		return NULL;
	}
	if (r->count == r->capacity) {
		r->capacity = r->capacity == 0 ? 16 : r->capacity * 2;
		r->items = xreallocarray(r->items, r->capacity, sizeof(*r->items));
	}
	struct report_item *item = &r->items[r->count];
	*item = (struct report_item){ .warning = warning, .order = r->count++ };
	return item;
}

static void report_add(struct report *r, bool warning, const struct node *n, enum report_at where,
		       const char *fmt, va_list ap)
{
	struct report_item *item = report_new_item(r, warning);
	if (item == NULL) return;
	if (n != NULL) {
		bool key = where == AT_KEY && n->key != NULL;
		item->line = key ? n->key_line : n->line;
		item->column = key ? n->key_column : n->column;
	}
	if (r->label != NULL) report_file_place(&item->at, r->label, item->line, item->column);
	else report_path(n, item->at.where, sizeof(item->at.where));
	vsnprintf(item->at.why, sizeof(item->at.why), fmt, ap);
	report_make_safe(item->at.where);
	report_make_safe(item->at.why);
}

void report_error(struct report *r, const struct node *n, enum report_at at, const char *fmt, ...)
{
	va_list ap;
	va_start(ap, fmt);
	report_add(r, false, n, at, fmt, ap);
	va_end(ap);
}

void report_warning(struct report *r, const struct node *n, enum report_at at, const char *fmt, ...)
{
	va_list ap;
	va_start(ap, fmt);
	report_add(r, true, n, at, fmt, ap);
	va_end(ap);
}

void report_error_line(struct report *r, uint32_t line, uint32_t column, const char *fmt, ...)
{
	struct node place = { .line = line, .column = column };
	va_list ap;
	va_start(ap, fmt);
	report_add(r, false, &place, AT_VALUE, fmt, ap);
	va_end(ap);
}

void report_other_keys(struct report *r, const struct node *map, const char *known)
{
	if (map->kind != NODE_MAP) return;
	NODE_FOREACH (child, map)
		if (!node_key_is_among(child, known))
			report_warning(r, child, AT_KEY, "'%.60s' has no effect here", child->key);
}

/* --- duplicate keys ------------------------------------------------------------------------ */

static int report_key_cmp(const void *a, const void *b)
{
	const struct node *x = *(const struct node *const *)a;
	const struct node *y = *(const struct node *const *)b;
	int c = strcmp(x->key, y->key);
	return c != 0 ? c : (x->index > y->index) - (x->index < y->index);
}

/* Sorting, because a map may hold millions of keys. */
void report_duplicate_keys(struct report *r, const struct node *map, const char *except)
{
	if (map->kind != NODE_MAP || map->count < 2) return;
	const struct node **sorted = xmalloc(map->count * sizeof(struct node *));
	NODE_FOREACH (child, map) sorted[child->index] = child;
	qsort(sorted, map->count, sizeof(struct node *), report_key_cmp);
	for (uint32_t i = 1, first = 0; i < map->count; i++) {
		if (strcmp(sorted[i]->key, sorted[first]->key) != 0) {
			first = i;
			continue;
		}
		if (except != NULL && strcmp(sorted[i]->key, except) == 0) continue;
		report_error(r, sorted[i], AT_KEY, "duplicate key '%.80s', first given at line %u",
			     sorted[i]->key, sorted[first]->key_line);
	}
	free(sorted);
}

void report_duplicate_keys_deep(struct report *r, const struct node *n)
{
	report_duplicate_keys(r, n, NULL);
	NODE_FOREACH (child, n)
		if (child->first != NULL) report_duplicate_keys_deep(r, child);
}

/* --- the end ------------------------------------------------------------------------------- */

static int report_item_cmp(const void *a, const void *b)
{
	const struct report_item *x = a, *y = b;
	if (x->line != y->line) return x->line < y->line ? -1 : 1;
	if (x->column != y->column) return x->column < y->column ? -1 : 1;
	return (x->order > y->order) - (x->order < y->order);
}

void report_sort(struct report *r)
{
	if (r->count > 1) qsort(r->items, r->count, sizeof(*r->items), report_item_cmp);
}

enum err report_outcome(const struct report *r, struct err_at *first_out)
{
	for (uint32_t i = 0; first_out != NULL && i < r->count; i++) {
		if (r->items[i].warning) continue;
		*first_out = r->items[i].at;
		break;
	}
	return r->error_count > 0 ? ERR_INVALID : ERR_NONE;
}

void report_fini(struct report *r)
{
	free(r->items);
	*r = (struct report){ .label = r->label };
}
