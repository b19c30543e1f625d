#include "proxy/spool/note_target.h"

/* NULL: the ring has no server. */
static struct note_list *notes_of_owner(const struct server_pool *pool, struct slice key)
{
	uint64_t rng = 1; /* a ring with a gutter is never random */
	const uint32_t i = ring_lookup(pool->ring, key, &rng);
	return i != RING_NONE ? pool->servers[i].notes : NULL;
}

void note_target_add(const struct server_pool *pool, const struct note_list *list, struct slice key)
{
	struct note_list *target = pool->next != NULL ? notes_of_owner(pool->next, key) : NULL;
	if (target != NULL && target != list)
		note_add(target, (struct note_name){ NOTE_KEY, key }, NULL);
}

bool note_target_waits(const struct server_pool *pool, const struct note_list *list,
		       struct slice key)
{
	if (pool->next == NULL || notes_of_owner(pool->next, key) != list) return false;
	struct note_list *old = notes_of_owner(pool, key);
	return old != NULL && old != list && note_exists(old, (struct note_name){ NOTE_KEY, key });
}
