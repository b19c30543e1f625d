#include "common/model/document/report.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "common/base/utf8.h"
#include "common/model/document/secret_text.h"

/* Messages end on terminals and in JSON: neither may be fed what a file's author chose. */
static void report_make_safe(char *text)
{
	for (size_t at = 0, n = strlen(text); at < n;) {
		const struct utf8_char c = utf8_decode((struct slice){ text + at, n - at });
		const bool is_control = c.code < 0x20 || (c.code >= 0x7f && c.code < 0xa0);
		if (c.bytes == 0 || is_control) text[at++] = '?';
		else at += c.bytes;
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
	if (secret_text_is_in_key(n)) return used + (size_t)snprintf(buf, cap, "[...]");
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
	secret_text_hide(item->at.why, sizeof(item->at.why), n);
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

void report_limit(struct report *r, const struct node *n, enum report_at at, const char *fmt, ...)
{
	va_list ap;
	if (report_is_full(r)) {
		r->count--;
		r->dropped++;
	}
	va_start(ap, fmt);
	report_add(r, false, n, at, fmt, ap);
	va_end(ap);
	r->items[r->count - 1].is_limit = true;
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
	if (x->is_limit != y->is_limit) return x->is_limit ? -1 : 1;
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
