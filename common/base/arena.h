/* arena.h - memory that is freed all at once, and the growing arrays and texts that live in it.
 * It suits reports, which have many small parts and one lifetime. The data path does not use it.
 *
 * Threads:   an arena belongs to one.
 * Ownership: arena_fini() frees all that came from the arena. A zeroed arena is empty.
 * Errors:    none; out of memory aborts.
 */
#ifndef TWINRING_COMMON_BASE_ARENA_H
#define TWINRING_COMMON_BASE_ARENA_H

#include <jansson.h>
#include <stdarg.h>
#include <string.h>

#include "common/base/scratch.h"

struct arena {
	struct arena_block *blocks;
	json_t *documents;
};

/* The memory is zeroed. */
void *arena_alloc(struct arena *a, size_t bytes);
#define arena_new(a, type) ((type *)arena_alloc(a, sizeof(type)))
/* Takes the reference to `document`, which may be NULL, and returns the document. */
json_t *arena_hold(struct arena *a, json_t *document);
void arena_fini(struct arena *a);

/* --- texts --------------------------------------------------------------------------------- */

/* The copy of NULL is "". */
const char *arena_text(struct arena *a, const char *text);
const char *arena_printf(struct arena *a, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
const char *arena_vprintf(struct arena *a, const char *format, va_list ap)
    __attribute__((format(printf, 2, 0)));
/* Copies the contents of `text`, and frees `text`. */
const char *arena_take(struct arena *a, struct scratch *text);

/* These three treat NULL and "" alike. */
static inline bool text_is_set(const char *text)
{
	return text != NULL && *text != '\0';
}

static inline const char *text_or(const char *text, const char *otherwise)
{
	return text_is_set(text) ? text : otherwise;
}

static inline bool text_eq(const char *a, const char *b)
{
	return strcmp(text_or(a, ""), text_or(b, "")) == 0;
}

/* --- arrays: any struct that has `TYPE *items` and then `size_t count` ---------------------- */

/* Appends a zeroed item, and returns its address. Earlier items may move. */
#define array_add(a, array) \
	((typeof((array)->items))array_grow(a, (array), sizeof(*(array)->items)))
#define array_each(item, array)                            \
	for (typeof(&*(array).items) item = (array).items; \
	     (array).count > 0 && item < (array).items + (array).count; item++)
/* Returns the first item with this name, or NULL. An item's first member is its name. */
#define array_find(array, name)                                                                    \
	((typeof((array).items))array_search((array).items, (array).count, sizeof(*(array).items), \
					     name))

/* Only for these macros, and for code that knows an item's size but not its type. */
void *array_grow(struct arena *a, void *array, size_t item_bytes);
void *array_search(void *items, size_t count, size_t item_bytes, const char *name);

struct texts {
	const char **items;
	size_t count;
};

/* `text` is not copied, so it must live as long as the arena. */
void texts_add(struct arena *a, struct texts *list, const char *text);
void texts_printf(struct arena *a, struct texts *list, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Returns "a, b and 3 more", with at most `most` texts. */
const char *texts_join(struct arena *a, struct texts list, const char *between, size_t most);

#endif
