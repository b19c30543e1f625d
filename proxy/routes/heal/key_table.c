#include "proxy/routes/heal/key_table.h"

#include <stdlib.h>
#include <xxhash.h>

#include "common/base/memory.h"

struct key_table_slot {
	uint64_t digest;
	uint32_t number; /* 0: the slot is free */
};

uint64_t key_table_digest(struct slice key)
{
	return XXH3_64bits(key.p, key.n);
}

static struct key_table_slot *slot_of(const struct key_table *t, uint64_t digest)
{
	uint32_t i = (uint32_t)digest & (t->capacity - 1);
	while (t->slots[i].number != 0 && t->slots[i].digest != digest)
		i = (i + 1) & (t->capacity - 1);
	return &t->slots[i];
}

uint32_t key_table_get(const struct key_table *t, uint64_t digest)
{
	return t->count > 0 ? slot_of(t, digest)->number : 0;
}

static void rebuild(struct key_table *t, uint32_t capacity, uint32_t above)
{
	struct key_table kept = { xcalloc(capacity, sizeof(*kept.slots)), 0, capacity };
	for (uint32_t i = 0; i < t->capacity; i++) {
		if (t->slots[i].number <= above) continue;
		*slot_of(&kept, t->slots[i].digest) = t->slots[i];
		kept.count++;
	}
	free(t->slots);
	*t = kept;
}

void key_table_put(struct key_table *t, uint64_t digest, uint32_t number)
{
	if (2 * t->count >= t->capacity) rebuild(t, t->capacity > 0 ? 2 * t->capacity : 64, 0);
	struct key_table_slot *slot = slot_of(t, digest);
	t->count += slot->number == 0;
	*slot = (struct key_table_slot){ digest, number };
}

void key_table_drop_up_to(struct key_table *t, uint32_t number)
{
	if (t->count > 0) rebuild(t, t->capacity, number);
	if (t->count == 0) key_table_fini(t);
}

void key_table_fini(struct key_table *t)
{
	free(t->slots);
	*t = (struct key_table){ 0 };
}
