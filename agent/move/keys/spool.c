#include "agent/move/keys/spool.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "common/base/log.h"
#include "common/base/memory.h"

enum { BLOCK_BYTES = 64 << 10 };

void spool_init(struct mover_spool *s, size_t bytes_max)
{
	*s = (struct mover_spool){ .bytes_max = bytes_max, .hi = UINT64_MAX };
}

void spool_fini(struct mover_spool *s)
{
	free(s->entries);
	scratch_fini(&s->keys);
	scratch_fini(&s->block);
	block_file_clear(&s->file);
	spool_init(s, s->bytes_max);
}

static void spool_clear(struct mover_spool *s)
{
	s->first = s->count = 0;
	scratch_clear(&s->keys);
}

static void spool_clear_later(struct mover_spool *s)
{
	block_file_clear(&s->file);
	scratch_clear(&s->block);
	s->later_count = 0;
}

void spool_reset(struct mover_spool *s)
{
	spool_clear(s);
	spool_clear_later(s);
	s->has_lost_keys = false;
	s->lo = 0;
	s->hi = UINT64_MAX;
}

bool spool_next_range(struct mover_spool *s)
{
	spool_clear(s);
	spool_clear_later(s);
	if (s->hi == UINT64_MAX) return false;
	s->lo = s->hi + 1;
	s->hi = UINT64_MAX;
	return true;
}

uint64_t spool_hash(struct slice key)
{
	return XXH3_64bits(key.p, key.n);
}

size_t spool_bytes(const struct mover_spool *s)
{
	return s->keys.n + (size_t)s->count * sizeof(*s->entries);
}

/* Drop the keys that the spool does not take any more, and those that were popped. */
static void spool_compact(struct mover_spool *s)
{
	struct scratch keys = { 0 };
	uint32_t n = 0;
	for (uint32_t i = s->first; i < s->count; i++) {
		struct spool_entry e = s->entries[i];
		if (!spool_takes(s, e.hash)) continue;
		struct slice key = spool_key(s, &e);
		e.at = (uint32_t)keys.n;
		scratch_puts(&keys, key);
		s->entries[n++] = e;
	}
	s->first = 0;
	s->count = n;
	scratch_fini(&s->keys);
	s->keys = keys;
}

static void spool_make_room(struct mover_spool *s, size_t more)
{
	if (s->first > s->count / 2) spool_compact(s);
	while (spool_bytes(s) + more > s->bytes_max && s->count > s->first && s->lo < s->hi) {
		s->hi = s->lo + (s->hi - s->lo) / 2;
		spool_compact(s);
	}
}

static void put_in_memory(struct mover_spool *s, const struct spool_entry *e, struct slice key)
{
	if (s->count == s->cap) {
		uint32_t cap = s->cap ? s->cap * 2 : 256;
		struct spool_entry *larger = xrealloc(s->entries, cap * sizeof(*larger));
		s->entries = larger;
		s->cap = cap;
	}
	struct spool_entry *to = &s->entries[s->count++];
	*to = *e;
	to->at = (uint32_t)s->keys.n;
	to->n = (uint32_t)key.n;
	scratch_puts(&s->keys, key);
}

static void put_for_later(struct mover_spool *s, const struct spool_entry *e, struct slice key)
{
	struct spool_entry stored = *e;
	stored.n = (uint32_t)key.n;
	scratch_put(&s->block, &stored, sizeof(stored));
	scratch_puts(&s->block, key);
	s->later_count++;
	if (s->block.n < BLOCK_BYTES) return;
	s->has_no_file = !block_file_put(&s->file, scratch_slice(&s->block));
	if (s->has_no_file)
		log_warn(
		    "a list of keys cannot be written to a temporary file (%s): its server may "
		    "be listed several times",
		    strerror(errno));
	else scratch_clear(&s->block);
}

/* No key waits in `entries`: bring the next block of later keys there. */
static void load_later(struct mover_spool *s)
{
	struct scratch block = { 0 };
	if (block_file_is_empty(&s->file)) {
		block = s->block;
		s->block = (struct scratch){ 0 };
	} else if (!block_file_take(&s->file, &block)) {
		log_warn("a list of keys cannot be read from its file: %s", strerror(errno));
		spool_clear_later(s);
		s->has_no_file = s->has_lost_keys = true;
	}
	for (size_t at = 0; at < block.n; s->later_count--) {
		struct spool_entry e;
		memcpy(&e, block.p + at, sizeof(e));
		put_in_memory(s, &e, (struct slice){ block.p + at + sizeof(e), e.n });
		at += sizeof(e) + e.n;
	}
	scratch_fini(&block);
}

void spool_put(struct mover_spool *s, const struct spool_entry *e, struct slice key)
{
	const size_t more = key.n + sizeof(*e);
	const bool is_full = spool_bytes(s) + more > SPOOL_MEMORY_BYTES && s->count > 0;
	if (is_full && s->later_count == 0 && s->first > s->count / 2) {
		spool_compact(s);
	} else if (!s->has_no_file && (is_full || s->later_count > 0)) {
		put_for_later(s, e, key);
		return;
	}
	if (spool_bytes(s) + more > s->bytes_max) spool_make_room(s, more);
	if (spool_takes(s, e->hash)) put_in_memory(s, e, key); /* else in a later range */
	if (s->count == 0 && s->later_count > 0) load_later(s);
}

void spool_pop(struct mover_spool *s)
{
	s->first++;
	if (s->first < s->count) return;
	spool_clear(s);
	if (s->later_count > 0) load_later(s);
}
