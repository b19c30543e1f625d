#include "agent/coordinate/pool/address_set.h"

#include <stdlib.h>
#include <xxhash.h>

#include "common/base/memory.h"
#include "common/model/pool/replication.h"

static uint64_t hash_of(const struct pool_spec *pool, const struct server_spec *server,
			uint32_t instance_index)
{
	const struct endpoint endpoint = server_instance_at(server, instance_index).endpoint;
	const uint64_t seed = (uint64_t)pool->protocol << 16 | endpoint.port;
	return XXH3_64bits_withSeed(endpoint.host, strlen(endpoint.host), seed);
}

static int by_value(const void *a, const void *b)
{
	const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
	return (x > y) - (x < y);
}

static bool has_hash(const struct address_set *set, uint64_t hash)
{
	return set->count > 0 && bsearch(&hash, set->hashes, set->count, sizeof(hash), by_value);
}

void address_set_fill(struct address_set *set, const struct pool_spec *ring)
{
	size_t room = 0;
	address_set_fini(set);
	for (uint32_t i = 0; i < ring->server_count; i++)
		room += server_instance_count(&ring->servers[i]);
	set->hashes = xcalloc(room, sizeof(*set->hashes));
	for (uint32_t i = 0; i < ring->server_count; i++)
		for (uint32_t k = 0; k < server_instance_count(&ring->servers[i]); k++)
			set->hashes[set->count++] = hash_of(ring, &ring->servers[i], k);
	qsort(set->hashes, set->count, sizeof(*set->hashes), by_value);
}

bool address_set_has(const struct address_set *set, const struct pool_spec *pool,
		     const struct server_spec *server)
{
	for (uint32_t k = 0; set->count > 0 && k < server_instance_count(server); k++)
		if (has_hash(set, hash_of(pool, server, k))) return true;
	return false;
}

bool address_sets_overlap(const struct address_set *a, const struct address_set *b)
{
	const struct address_set *few = a->count < b->count ? a : b, *many = few == a ? b : a;
	for (uint32_t i = 0; i < few->count; i++)
		if (has_hash(many, few->hashes[i])) return true;
	return false;
}

void address_set_fini(struct address_set *set)
{
	free(set->hashes);
	*set = (struct address_set){ 0 };
}
