#include "agent/ctl/doctor/found_keys.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/model/pool/ring_body.h"

enum { SELECTED_MAX = 4000 };

/* Even a wrong ring finds some keys by chance. To fit, a ring must find that many keys, plus more
 * than this fraction of the rest. For example, if chance would find 200 of 1000 keys, the ring must
 * find more than 200 + 0.25 * 800 = 400.
 *
 * A statistical test would accept too many rings, because keys are not independent: with FNV or a
 * hash tag, keys with similar names share their server. */
static const double fit_part = 0.25;

/* Another pool that uses the same server and database. */
struct sharer {
	const struct checked_pool *pool;
	uint32_t place;
	bool has_same_ring;
};

static uint32_t place_by(const struct checked_pool *pool, const struct ring *ring, struct slice key)
{
	uint64_t rng = 0;
	const uint32_t server = ring_lookup(ring, key, &rng);
	return server != RING_NONE ? pool->places[server] : RING_NONE;
}

uint32_t found_keys_place(const struct found_keys *keys, const struct ring *ring, struct slice key)
{
	return place_by(keys->pool, ring, key);
}

/* Find the other pools that use the server of `sample`, and return their number. `out` must have
 * room for c->pool_count entries. */
static uint32_t find_sharers(const struct checkup *c, const struct checked_pool *pool,
			     const struct server_sample *sample, struct sharer *out)
{
	uint32_t count = 0;
	for (const struct checked_pool *p = c->pools; p < c->pools + c->pool_count; p++) {
		if (p == pool || p->ring == NULL) continue;
		uint32_t i = 0;
		while (i < p->spec->server_count && !sample_is_same_store(p->samples[i], sample))
			i++;
		if (i < p->spec->server_count)
			out[count++] =
			    (struct sharer){ p, i, pool_ring_equal(p->spec, pool->spec) };
	}
	return count;
}

static bool sharer_has(const struct sharer *s, struct slice key)
{
	return (s->pool->spec->distribution == RING_RANDOM ||
		place_by(s->pool, s->pool->ring, key) == s->place) &&
	       route_ways_admit(&s->pool->ways, key);
}

static struct found_key classify(const struct checked_pool *pool, uint32_t place, struct slice name,
				 const struct sharer *sharers, uint32_t sharer_count)
{
	struct found_key k = { .name = name,
			       .place = place,
			       .owner = place_by(pool, pool->ring, name),
			       .class = KEY_UNEXPLAINED,
			       .is_routed = route_ways_admit(&pool->ways, name) };
	for (const struct sharer *s = sharers; s < sharers + sharer_count && !k.is_shared; s++) {
		if (!sharer_has(s, name)) continue;
		k.class = KEY_OF_OTHER_POOL;
		k.is_shared = !s->has_same_ring;
	}
	if (k.is_routed && k.owner == place) k.class = KEY_IN_PLACE;
	return k;
}

void found_keys_init(struct found_keys *keys, const struct checkup *c,
		     const struct checked_pool *pool)
{
	struct sharer *sharers = xcalloc(c->pool_count, sizeof(*sharers));
	size_t room = 1;
	for (uint32_t i = 0; i < pool->spec->server_count; i++) room += pool->samples[i]->key_count;
	*keys = (struct found_keys){ .pool = pool, .items = xcalloc(room, sizeof(*keys->items)) };
	for (uint32_t i = 0; i < pool->spec->server_count; i++) {
		const struct server_sample *s = pool->samples[i];
		if (pool->places[i] != i) continue;
		const uint32_t sharer_count = find_sharers(c, pool, s, sharers);
		for (uint32_t k = 0; k < s->key_count; k++)
			keys->items[keys->count++] =
			    classify(pool, i, sample_key(s, k), sharers, sharer_count);
	}
	free(sharers);
}

void found_keys_fini(struct found_keys *keys)
{
	free(keys->items);
}

struct found_keys found_keys_select(const struct found_keys *keys,
				    bool (*takes)(const struct found_key *key))
{
	struct found_keys out = { keys->pool, xcalloc(SELECTED_MAX, sizeof(*out.items)), 0 };
	size_t count = 0, seen = 0;
	for (size_t i = 0; i < keys->count; i++) count += takes(&keys->items[i]);
	const size_t step = count / SELECTED_MAX + 1;
	for (size_t i = 0; i < keys->count; i++)
		if (takes(&keys->items[i]) && seen++ % step == 0)
			out.items[out.count++] = keys->items[i];
	return out;
}

bool found_keys_show_one_server(const struct found_keys *keys)
{
	const struct checked_pool *pool = keys->pool;
	uint32_t sampled_count = 0;
	for (uint32_t i = 0; i < pool->spec->server_count; i++)
		sampled_count += pool->places[i] == i && !sample_has_failed(pool->samples[i]);
	return sampled_count < 2;
}

/* Returns, for each place, the fraction of the keys (0 to 1) that `ring` sends there. The caller
 * frees the array.
 *
 * The fractions are measured with the sampled keys. Each server's theoretical share of the ring
 * could be far off, because some rings send nearly all keys of one pattern to one server. The
 * theoretical shares are used only if just one server was sampled, because that server's keys do
 * not represent the pool. */
static double *parts_by(const struct found_keys *keys, const struct ring *ring)
{
	const uint32_t server_count = keys->pool->spec->server_count;
	double *parts = xcalloc(server_count, sizeof(*parts));
	if (server_count == 1) {
		/* With one server, every ring finds every key, and a key is misplaced only if a
		 * route sends it to another pool. Such a route chooses among two or more pools, so
		 * assume that even a wrong route would send half of all keys to this pool. */
		parts[0] = 0.5;
	} else if (found_keys_show_one_server(keys)) {
		double *percent = ring_shares(ring, server_count);
		for (uint32_t i = 0; i < server_count; i++)
			parts[keys->pool->places[i]] += percent[i] / 100;
		free(percent);
	} else {
		for (size_t i = 0; i < keys->count; i++) {
			const uint32_t place = found_keys_place(keys, ring, keys->items[i].name);
			if (place != RING_NONE) parts[place] += 1 / (double)keys->count;
		}
	}
	return parts;
}

bool found_keys_fit(const struct found_keys *keys, const struct ring *ring)
{
	double *parts = parts_by(keys, ring);
	double by_chance = 0, found = 0;
	for (const struct found_key *k = keys->items; k < keys->items + keys->count; k++) {
		by_chance += parts[k->place];
		found += k->is_routed && found_keys_place(keys, ring, k->name) == k->place;
	}
	free(parts);
	/* The 0.5 allows for rounding errors. */
	return found - by_chance > fit_part * ((double)keys->count - by_chance) + 0.5;
}
