#include "proxy/spool/note_target.h"

void note_target_add(const struct server_pool *pool, const struct note_list *list, struct slice key)
{
	uint64_t rng = 1; /* no ring with a gutter draws lots */
	if (pool->next == NULL) return;
	const uint32_t i = ring_lookup(pool->next->ring, key, &rng);
	struct note_list *target = i != RING_NONE ? pool->next->servers[i].notes : NULL;
	if (target != NULL && target != list)
		note_add(target, (struct note_name){ NOTE_KEY, key }, NULL);
}

bool note_target_waits(const struct server_pool *pool, const struct note_list *list,
		       struct slice key)
{
	uint64_t rng = 1;
	if (pool->next == NULL) return false;
	const uint32_t i = ring_lookup(pool->ring, key, &rng);
	struct note_list *old = i != RING_NONE ? pool->servers[i].notes : NULL;
	return old != NULL && old != list && note_exists(old, (struct note_name){ NOTE_KEY, key });
}
