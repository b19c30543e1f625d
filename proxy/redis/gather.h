/* gather.h - collects bytes in a growing buffer. The buffer comes from the worker's buffer pool, so
 * it counts against the option `memory_max`.
 *
 * Threads:   the worker's own.
 * Ownership: the caller has the only reference to the buffer.
 */
#ifndef TWINRING_PROXY_REDIS_GATHER_H
#define TWINRING_PROXY_REDIS_GATHER_H

#include <string.h>

#include "common/base/buf.h"

/* Appends `s` to *b. If there is no room, *b is replaced by a larger buffer. */
static inline void buf_append(struct buf **b, struct slice s)
{
	if (buf_room(*b) < s.n) *b = buf_grow(*b, 2 * ((*b)->len + s.n));
	if (s.n > 0) memcpy((*b)->data + (*b)->len, s.p, s.n);
	(*b)->len += (uint32_t)s.n;
}

/* A new buffer with a copy of `s`. */
static inline struct buf *buf_of(struct buf_pool *pool, struct slice s)
{
	struct buf *b = buf_get(pool, s.n);
	buf_append(&b, s);
	return b;
}

static inline struct slice buf_slice(const struct buf *b)
{
	return (struct slice){ b->data, b->len };
}

#endif
