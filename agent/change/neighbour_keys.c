#include "agent/change/neighbour_keys.h"

#include "common/model/pool/replication.h"

static const struct server_spec *find_shared(const struct pool_spec *ring,
					     const struct pool_spec *other)
{
	if (ring->protocol != other->protocol || ring->redis_db != other->redis_db) return NULL;
	for (uint32_t i = 0; i < ring->server_count; i++)
		for (uint32_t k = 0; k < other->server_count; k++)
			if (servers_share_address(&ring->servers[i], &other->servers[k]))
				return &ring->servers[i];
	return NULL;
}

const struct server_spec *neighbour_keys_at_risk(const struct pool_spec *from,
						 const struct pool_spec *to,
						 const struct pool_spec *other)
{
	const struct server_spec *s = find_shared(from, other);
	return s != NULL ? s : find_shared(to, other);
}

bool neighbour_keys_replaces_dead(const struct pool_spec *from, const struct pool_spec *to,
				  const bool *is_dead)
{
	bool replaces = false;
	if (from->server_count != to->server_count || from->hash != to->hash ||
	    from->distribution != to->distribution)
		return false;
	for (uint32_t i = 0; i < from->server_count; i++) {
		const struct server_spec *was = &from->servers[i];
		const struct server_spec *is = pool_spec_server(to, was->ring_name);
		if (is != NULL && is->weight != was->weight) return false;
		if (is != NULL && server_spec_same(was, is)) continue;
		if (!is_dead[i]) return false;
		replaces = true;
	}
	return replaces;
}
