/* memory.h - allocate memory; a process that gets none ends with a message.
 *
 * Use these functions for every allocation whose size is bounded. They never return NULL, so
 * callers have no branch for it. A free list keeps objects of one size for reuse.
 *
 * Threads:   allocation from any thread; a free list belongs to one.
 * Ownership: the caller frees with free(), and gives objects of a free list back to it.
 * Errors:    none. Without memory the process calls abort(), and log_last_words() says why.
 */
#ifndef TWINRING_COMMON_BASE_MEMORY_H
#define TWINRING_COMMON_BASE_MEMORY_H

#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

/* The hash of all uthash tables. uthash's own takes five times the instructions for a short key. */
unsigned table_hash(const void *key, size_t bytes);
#define HASH_FUNCTION(key, bytes, hash_out) ((hash_out) = table_hash(key, bytes))
#define uthash_fatal(why)		    abort()
#include <uthash.h>

/* Make libevent and jansson abort, too, when they get no memory: they would go on with half an
 * object. Call it first in main(). Not thread-safe. */
void memory_abort_when_out(void);

/* Like malloc(3), calloc(3) ..., but they abort instead of returning NULL. */
void *xmalloc(size_t bytes);
void *xcalloc(size_t count, size_t bytes);
void *xrealloc(void *old, size_t bytes);
void *xreallocarray(void *old, size_t count, size_t bytes);
/* The copy of NULL is NULL. */
char *xstrdup(const char *text);
/* At most `n` bytes of `text`, and a NUL. */
char *xstrndup(const char *text, size_t n);
char *xasprintf(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* --- free list of fixed-size objects for one thread ---------------------------------------- */

/* Objects are not zeroed. freelist_trim(), called now and then, frees half of the objects that were
 * not needed since its last call, so that the memory of a short peak is given back. In sanitizer
 * builds (POOL_MALLOC) every object is allocated anew, so that the sanitizer finds a pointer that
 * is used after its object was put back. */

struct freelist_item {
	struct freelist_item *next;
};

struct freelist {
	struct freelist_item *free;
	size_t size; /* bytes of one object */
	uint32_t free_count;
	uint32_t low_water; /* fewest free since the last trim */
	uint32_t live;	    /* objects handed out */
	uint32_t per_slab;  /* > 0: objects are cut from slabs of so many, which are kept */
	struct freelist_item *slabs;
};

void freelist_init(struct freelist *p, size_t size);
/* Cut the objects from blocks of `per_slab`: malloc's overhead is saved, but memory is freed only
 * by freelist_fini(). For many small objects that live long. */
void freelist_init_slab(struct freelist *p, size_t size, uint32_t per_slab);
/* Only for freelist_get(), when the list is empty. */
void *freelist_fresh(struct freelist *p);

static inline void *freelist_get(struct freelist *p)
{
	struct freelist_item *item = p->free;
	p->live++;
	if (!item) return freelist_fresh(p);
	p->free = item->next;
	if (--p->free_count < p->low_water) p->low_water = p->free_count;
	return item;
}

static inline void freelist_put(struct freelist *p, void *object)
{
	p->live--;
#ifdef POOL_MALLOC
	free(object);
#else
	struct freelist_item *item = object;
	item->next = p->free;
	p->free = item;
	p->free_count++;
#endif
}

void freelist_trim(struct freelist *p);
void freelist_fini(struct freelist *p);

#endif
