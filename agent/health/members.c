#include "agent/health/members.h"

#include <stdlib.h>

#include "common/base/memory.h"

struct members members_of(const struct pool_spec *ring, const struct pool_spec *next)
{
	const size_t others = next ? next->server_count : 0;
	struct members all = { .items =
				   xcalloc(ring->server_count + others + 1, sizeof(*all.items)) };
	for (uint32_t i = 0; i < ring->server_count; i++) {
		const struct server_spec *s = &ring->servers[i];
		all.items[all.count++] = (struct pool_member){ xstrdup(s->ring_name), s, ring };
	}
	for (size_t i = 0; i < others; i++) {
		char room[LOST_ENTRY_MAX];
		const struct server_spec *s = &next->servers[i];
		const struct server_spec *was = pool_spec_server(ring, s->ring_name);
		if (was && server_spec_same(was, s)) continue;
		all.items[all.count++] =
		    (struct pool_member){ xstrdup(lost_entry(ring, s, room)), s, next };
	}
	return all;
}

void members_fini(struct members *all)
{
	for (uint32_t i = 0; i < all->count; i++) free(all->items[i].name);
	free(all->items);
	*all = (struct members){ 0 };
}
