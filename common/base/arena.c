#include "common/base/arena.h"

#include <stddef.h>
#include <stdio.h>

#include "common/base/memory.h"

/* Each allocation is a block of its own, so that the sanitizers see its bounds. */
struct arena_block {
	struct arena_block *next;
	max_align_t data[];
};

void *arena_alloc(struct arena *a, size_t bytes)
{
	struct arena_block *block = xcalloc(1, sizeof(*block) + bytes);
	block->next = a->blocks;
	a->blocks = block;
	return block->data;
}

json_t *arena_hold(struct arena *a, json_t *document)
{
	if (document == NULL) return NULL;
	if (a->documents == NULL) a->documents = json_array();
	json_array_append_new(a->documents, document);
	return document;
}

void arena_fini(struct arena *a)
{
	for (struct arena_block *block = a->blocks, *next = NULL; block != NULL; block = next) {
		next = block->next;
		free(block);
	}
	json_decref(a->documents);
	*a = (struct arena){ 0 };
}

/* --- texts --------------------------------------------------------------------------------- */

static const char *copy_bytes(struct arena *a, const char *bytes, size_t n)
{
	return n > 0 ? memcpy(arena_alloc(a, n + 1), bytes, n) : "";
}

const char *arena_text(struct arena *a, const char *text)
{
	return text != NULL ? copy_bytes(a, text, strlen(text)) : "";
}

const char *arena_vprintf(struct arena *a, const char *format, va_list ap)
{
	char *text = NULL;
	if (vasprintf(&text, format, ap) < 0) abort();
	const char *out = arena_text(a, text);
	free(text);
	return out;
}

const char *arena_printf(struct arena *a, const char *format, ...)
{
	va_list ap;
	va_start(ap, format);
	const char *out = arena_vprintf(a, format, ap);
	va_end(ap);
	return out;
}

const char *arena_take(struct arena *a, struct scratch *text)
{
	const char *out = copy_bytes(a, text->p, text->n);
	scratch_fini(text);
	return out;
}

/* --- arrays -------------------------------------------------------------------------------- */

/* The capacity is not stored: it is the count, rounded up to a power of two. */
void *array_grow(struct arena *a, void *array, size_t item_bytes)
{
	struct {
		char *items;
		size_t count;
	} *list = array;
	if ((list->count & (list->count - 1)) == 0) {
		char *larger = arena_alloc(a, (list->count > 0 ? 2 * list->count : 1) * item_bytes);
		if (list->count > 0) memcpy(larger, list->items, list->count * item_bytes);
		list->items = larger;
	}
	return list->items + list->count++ * item_bytes;
}

void *array_search(void *items, size_t count, size_t item_bytes, const char *name)
{
	for (size_t i = 0; i < count; i++) {
		void *item = (char *)items + i * item_bytes;
		if (text_eq(*(const char **)item, name)) return item;
	}
	return NULL;
}

void texts_add(struct arena *a, struct texts *list, const char *text)
{
	*array_add(a, list) = text;
}

void texts_printf(struct arena *a, struct texts *list, const char *format, ...)
{
	va_list ap;
	va_start(ap, format);
	texts_add(a, list, arena_vprintf(a, format, ap));
	va_end(ap);
}

const char *texts_join(struct arena *a, struct texts list, const char *between, size_t most)
{
	struct scratch text = { 0 };
	for (size_t i = 0; i < list.count && i < most; i++)
		scratch_printf(&text, "%s%s", i > 0 ? between : "", list.items[i]);
	if (list.count > most) scratch_printf(&text, " and %zu more", list.count - most);
	return arena_take(a, &text);
}
