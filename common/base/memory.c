#include "common/base/memory.h"

#include <errno.h>
#include <event2/event.h>
#include <jansson.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <xxhash.h>

unsigned table_hash(const void *key, size_t bytes)
{
	return (unsigned)XXH3_64bits(key, bytes);
}

/* `p`, or the end: log.c writes the message when it sees ENOMEM. */
static void *memory_check(void *p)
{
	if (p) return p;
	errno = ENOMEM;
	abort();
}

void *xmalloc(size_t bytes)
{
	return memory_check(malloc(bytes ? bytes : 1));
}

void *xcalloc(size_t count, size_t bytes)
{
	return memory_check(calloc(count ? count : 1, bytes));
}

void *xrealloc(void *old, size_t bytes)
{
	return memory_check(realloc(old, bytes ? bytes : 1));
}

void *xreallocarray(void *old, size_t count, size_t bytes)
{
	return memory_check(reallocarray(old, count ? count : 1, bytes));
}

char *xstrdup(const char *text)
{
	return text ? memory_check(strdup(text)) : NULL;
}

char *xstrndup(const char *text, size_t n)
{
	return memory_check(strndup(text, n));
}

char *xasprintf(const char *format, ...)
{
	char *text;
	va_list args;
	va_start(args, format);
	int n = vasprintf(&text, format, args);
	va_end(args);
	return memory_check(n < 0 ? NULL : text);
}

void memory_abort_when_out(void)
{
	event_set_mem_functions(xmalloc, xrealloc, free);
	json_set_alloc_funcs(xmalloc, free);
}

enum { FREELIST_KEEP = 32 }; /* objects that trimming leaves */

void freelist_init(struct freelist *p, size_t size)
{
	*p = (struct freelist){ .size = size };
}

void freelist_init_slab(struct freelist *p, size_t size, uint32_t per_slab)
{
	*p = (struct freelist){ .size = size, .per_slab = per_slab };
}

#ifndef POOL_MALLOC
static void freelist_add_slab(struct freelist *p)
{
	struct freelist_item *slab = xmalloc(sizeof(*slab) + p->size * p->per_slab);
	slab->next = p->slabs;
	p->slabs = slab;
	char *object = (char *)(slab + 1);
	for (uint32_t i = 0; i < p->per_slab; i++, object += p->size) {
		struct freelist_item *item = (struct freelist_item *)object;
		item->next = p->free;
		p->free = item;
	}
	p->free_count += p->per_slab;
}
#endif

void *freelist_fresh(struct freelist *p)
{
#ifndef POOL_MALLOC
	if (p->per_slab) {
		freelist_add_slab(p);
		p->live--; /* counted again */
		return freelist_get(p);
	}
#endif
	p->low_water = 0;
	return xmalloc(p->size);
}

static void freelist_drop(struct freelist *p, uint32_t count)
{
	while (count-- > 0 && p->free) {
		struct freelist_item *item = p->free;
		p->free = item->next;
		p->free_count--;
		free(item);
	}
}

void freelist_trim(struct freelist *p)
{
	if (p->per_slab) return;
	uint32_t idle = p->low_water > FREELIST_KEEP ? p->low_water - FREELIST_KEEP : 0;
	freelist_drop(p, (idle + 1) / 2);
	p->low_water = p->free_count;
}

void freelist_fini(struct freelist *p)
{
	if (!p->per_slab) freelist_drop(p, p->free_count);
	while (p->slabs) {
		struct freelist_item *slab = p->slabs;
		p->slabs = slab->next;
		free(slab);
	}
}
