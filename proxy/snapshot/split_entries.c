#include "proxy/snapshot/split_entries.h"

#include "proxy/core/split_pools.h"

uint32_t split_entries_room(const struct topology *t, uint32_t listener_count)
{
	for (uint32_t i = 0; i < t->pool_count; i++)
		if (t->pools[i].split_from != NULL) return ENTRIES_MAX;
	return listener_count;
}

uint32_t split_entries_find(struct entry_list entries, const char *pool)
{
	for (uint32_t i = LISTENERS_MAX; i < entries.count; i++)
		if (entries.at[i] != NULL && strcmp(entries.at[i]->pool->spec->name, pool) == 0)
			return i;
	return ENTRIES_MAX;
}

static bool has_clients(struct entry_list entries, const struct pool_spec *pool)
{
	for (uint32_t i = 0; pool->split_from != NULL && i < entries.count; i++)
		if (entries.at[i] != NULL && pool_is_split_from(pool, entries.at[i]->pool->spec))
			return true;
	return false;
}

static bool is_taken(struct entry_list entries, uint32_t number)
{
	return number < entries.count && entries.at[number] != NULL;
}

uint32_t split_entries_choose(struct entry_list entries, struct entry_list before,
			      const struct pool_spec *pool)
{
	if (!has_clients(entries, pool)) return ENTRIES_MAX;
	uint32_t number = split_entries_find(before, pool->name);
	if (number < ENTRIES_MAX) return number;
	/* The number of a pool that has just gone is not free: clients still have it. */
	number = LISTENERS_MAX;
	while (is_taken(entries, number) || is_taken(before, number)) number++;
	return number;
}
