#include "common/model/pool/replication.h"

#include <string.h>

enum promoted_by pool_promoted_by(const struct pool_spec *p)
{
	if (p->promoted_by != PROMOTED_BY_UNSET) return p->promoted_by;
	return p->sentinels.count > 0 ? PROMOTED_BY_SENTINEL : PROMOTED_BY_AGENT;
}

bool pool_is_coordinated(const struct pool_spec *p)
{
	const enum promoted_by who = pool_promoted_by(p);
	return who == PROMOTED_BY_AGENT || who == PROMOTED_BY_OPERATOR;
}

uint32_t pool_write_copies(const struct pool_spec *p)
{
	if (p->write_copies != 0) return p->write_copies;
	return pool_is_coordinated(p) || p->write_copies_min == 2 ? 2 : 1;
}

/* A `timeout_ms` that outlasts a failover, or 0 if the pool has no replicas. */
static uint32_t failover_timeout_ms(const struct pool_spec *p)
{
	enum { PROMOTION_MS = 5000 };
	if (pool_promoted_by(p) == PROMOTED_BY_SENTINEL) return SENTINEL_FAILOVER_MS;
	return pool_is_replicated(p) || !pool_is_coordinated(p) ? PROMOTION_MS : 0;
}

uint32_t pool_plain_timeout_ms(const struct pool_spec *p)
{
	const uint32_t least = failover_timeout_ms(p);
	const uint32_t most = least > 0 && pool_is_coordinated(p) ? least + BUSY_PRIMARY_MS : least;
	if (p->timeout_ms <= least) return p->timeout_ms;
	return p->timeout_ms <= most ? least : p->timeout_ms - (most - least);
}

uint32_t pool_confirm_ms(const struct pool_spec *p)
{
	return p->timeout_ms == 0 ? 1000 : (pool_plain_timeout_ms(p) + 1) / 2;
}

bool server_is_replicated(const struct pool_spec *p, const struct server_spec *s)
{
	return s->replicas.count > 0 || !pool_is_coordinated(p);
}

bool pool_is_replicated(const struct pool_spec *p)
{
	for (uint32_t i = 0; i < p->server_count; i++)
		if (server_is_replicated(p, &p->servers[i])) return true;
	return false;
}

bool server_moves_wait_for_replica(const struct pool_spec *p, const struct server_spec *s)
{
	/* If the pool has `promoted_by: other` and `write_copies: 1`, and the server lists no
	 * replicas, the server may really have none. A wait for a replica would then never end, and
	 * the keys could not move. */
	const bool may_be_single = pool_promoted_by(p) == PROMOTED_BY_OTHER &&
				   s->replicas.count == 0 && pool_write_copies(p) == 1;
	return server_is_replicated(p, s) && !may_be_single;
}

const char *pool_replication_setting(const struct pool_spec *p)
{
	for (uint32_t i = 0; i < p->server_count; i++) {
		if (p->servers[i].replicas.count > 0) return "replicas";
		if (p->servers[i].rack != NULL) return "rack";
	}
	if (p->promoted_by != PROMOTED_BY_UNSET) return "promoted_by";
	if (p->sentinels.count > 0) return "sentinels";
	if (pool_has_sentinel_auth(p)) return "sentinel_auth";
	if (p->write_copies != 0) return "write_copies";
	if (p->write_copies_min > 1) return "write_copies_min";
	if (p->reads != READS_PRIMARY) return "reads";
	return p->primary_racks.count > 0 ? "primary_racks" : NULL;
}

uint32_t server_instance_count(const struct server_spec *s)
{
	return 1 + s->replicas.count;
}

struct replica_spec server_instance_at(const struct server_spec *s, uint32_t index)
{
	if (index > 0) return s->replicas.items[index - 1];
	return (struct replica_spec){ s->endpoint, s->rack };
}

int server_instance_index(const struct server_spec *s, const struct endpoint *endpoint)
{
	for (uint32_t i = 0; i < server_instance_count(s); i++) {
		const struct replica_spec instance = server_instance_at(s, i);
		if (endpoint_equal(&instance.endpoint, endpoint)) return (int)i;
	}
	return -1;
}

bool server_instances_equal(const struct server_spec *a, const struct server_spec *b)
{
	if (a->replicas.count != b->replicas.count) return false;
	for (uint32_t i = 0; i < server_instance_count(a); i++) {
		const struct replica_spec x = server_instance_at(a, i),
					  y = server_instance_at(b, i);
		if (!endpoint_equal(&x.endpoint, &y.endpoint)) return false;
		if (strcmp(x.rack ? x.rack : "", y.rack ? y.rack : "") != 0) return false;
	}
	return true;
}

bool servers_share_address(const struct server_spec *a, const struct server_spec *b)
{
	for (uint32_t i = 0; i < server_instance_count(a); i++) {
		const struct replica_spec instance = server_instance_at(a, i);
		if (server_instance_index(b, &instance.endpoint) >= 0) return true;
	}
	return false;
}

bool servers_share_data(const struct pool_spec *pool, const struct server_spec *a,
			const struct server_spec *b)
{
	if (pool_promoted_by(pool) == PROMOTED_BY_SENTINEL &&
	    strcmp(a->ring_name, b->ring_name) == 0)
		return true;
	return servers_share_address(a, b);
}
