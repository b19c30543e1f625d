#include "proxy/routes/heal/key_table.h"

#include <stdlib.h>
#include <xxhash.h>

#include "common/base/memory.h"

struct key_table_slot {
	uint64_t digest;
	uint64_t bits; /* 0: the slot is free */
};

uint64_t key_table_digest(struct slice key)
{
	return XXH3_64bits(key.p, key.n);
}

static struct key_table_slot *slot_of(const struct key_table *t, uint64_t digest)
{
	uint32_t i = (uint32_t)digest & (t->capacity - 1);
	while (t->slots[i].bits != 0 && t->slots[i].digest != digest)
		i = (i + 1) & (t->capacity - 1);
	return &t->slots[i];
}

uint64_t key_table_get(const struct key_table *t, uint64_t digest)
{
	return t->count > 0 ? slot_of(t, digest)->bits : 0;
}

static void grow(struct key_table *t)
{
	const uint32_t capacity = t->capacity > 0 ? 2 * t->capacity : 64;
	const struct key_table larger = { xcalloc(capacity, sizeof(*t->slots)), t->count,
					  capacity };
	for (uint32_t i = 0; i < t->capacity; i++)
		if (t->slots[i].bits != 0) *slot_of(&larger, t->slots[i].digest) = t->slots[i];
	free(t->slots);
	*t = larger;
}

void key_table_add(struct key_table *t, uint64_t digest, uint64_t bits)
{
	if (2 * t->count >= t->capacity) grow(t);
	struct key_table_slot *slot = slot_of(t, digest);
	t->count += slot->bits == 0;
	*slot = (struct key_table_slot){ digest, slot->bits | bits };
}

void key_table_fini(struct key_table *t)
{
	free(t->slots);
	*t = (struct key_table){ 0 };
}
