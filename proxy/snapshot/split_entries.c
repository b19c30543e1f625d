#include "proxy/snapshot/split_entries.h"

#include "proxy/core/split_pools.h"
#include "proxy/snapshot/snapshot.h"

uint32_t split_entries_room(const struct topology *t, uint32_t listener_count)
{
	for (uint32_t i = 0; i < t->pool_count; i++)
		if (t->pools[i].split_from != NULL) return ENTRIES_MAX;
	return listener_count;
}

uint32_t split_entries_find(const struct snapshot *s, const char *pool)
{
	for (uint32_t i = LISTENERS_MAX; i < s->entry_count; i++)
		if (s->entries[i] != NULL && strcmp(s->entries[i]->pool->spec->name, pool) == 0)
			return i;
	return ENTRIES_MAX;
}

static bool has_clients(const struct snapshot *s, const struct pool_spec *pool)
{
	for (uint32_t i = 0; pool->split_from != NULL && i < LISTENERS_MAX; i++)
		if (s->entries[i] != NULL && pool_is_split_from(pool, s->entries[i]->pool->spec))
			return true;
	return false;
}

static void set_entry(struct snapshot *s, uint32_t number, const struct route *root)
{
	s->entries[number] = s->named_pools[number] = root;
	if (number >= s->entry_count) s->entry_count = number + 1;
}

/* The number of a pool that has just gone is not free: clients still have it. */
static bool is_free(const struct snapshot *s, const struct snapshot *before, uint32_t number)
{
	return s->entries[number] == NULL &&
	       (before == NULL || number >= before->entry_count || before->entries[number] == NULL);
}

void split_entries_add(struct snapshot *s, const struct snapshot *before)
{
	for (uint32_t i = 0; i < s->topology->pool_count; i++) {
		const struct server_pool *pool = s->pools[i];
		if (!has_clients(s, pool->spec)) continue;
		uint32_t number =
		    before != NULL ? split_entries_find(before, pool->spec->name) : ENTRIES_MAX;
		for (uint32_t k = LISTENERS_MAX; number == ENTRIES_MAX && k < ENTRIES_MAX; k++)
			if (is_free(s, before, k)) number = k;
		if (number < ENTRIES_MAX) set_entry(s, number, pool->root);
	}
}
