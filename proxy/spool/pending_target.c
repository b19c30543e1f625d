#include "proxy/spool/pending_target.h"

/* The list of the server that owns the key in this pool's ring. NULL if the ring has no server. */
static struct pending_list *list_of_owner(const struct server_pool *pool, struct slice key)
{
	uint64_t rng = 1; /* needed only for a random ring, which has no gutter */
	const uint32_t i = ring_lookup(pool->ring, key, &rng);
	return i != RING_NONE ? pool->servers[i].notes : NULL;
}

void pending_target_add(const struct server_pool *pool, const struct pending_list *list,
			struct slice key)
{
	struct pending_list *target = pool->next != NULL ? list_of_owner(pool->next, key) : NULL;
	if (target == NULL || target == list) return;
	const enum pending_kind kind =
	    pending_delete_is_optional(list, key) ? PENDING_OPTIONAL_KEY : PENDING_KEY;
	pending_delete_add(target, (struct pending_name){ kind, key }, NULL);
}

bool pending_target_waits(const struct server_pool *pool, const struct pending_list *list,
			  struct slice key)
{
	if (pool->next == NULL || list_of_owner(pool->next, key) != list) return false;
	struct pending_list *old = list_of_owner(pool, key);
	return old != NULL && old != list &&
	       pending_delete_exists(old, (struct pending_name){ PENDING_KEY, key });
}
