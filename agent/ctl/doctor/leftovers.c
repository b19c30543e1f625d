/* leftovers.c - searches for absences that explain misplaced keys.
 *
 * - An "absence" is a time when one or two servers were out of the ring. An absence explains a key
 *   if the ring without those servers maps the key to the server on which it was found.
 * - A misplaced key is "open" while no absence explains it.
 * - A key's "owner" is the server where the full ring puts it. */
#include "agent/ctl/doctor/leftovers.h"

#include <math.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "common/model/pool/ring_body.h"

/* POINTS_MAX limits the total number of ring points that are built for one pool. Building that many
 * takes about 1 s. */
enum { POINTS_MAX = 10000000, ABSENCES_LEAST = 8, PAIRED_SERVERS_MAX = 12 };

enum { UNION_KEYS_LEAST = 200 };

static const double nearly_all = 0.9, deviations_least = 4;

/* One or two servers that were out of the ring together. */
struct absence {
	uint32_t first, second; /* server indexes; equal if only one server was out */
	/* True if only the keys of the absent servers moved, as when Twinring ejects a server.
	 * False if the whole ring was rebuilt, as in twemproxy. */
	bool is_bypassed;
	size_t lost_keys; /* open keys that these servers own */
	struct ring *ring;
	bool is_chosen;
};

/* How well an absence explains the open keys. `moved` counts the open keys that would go to a
 * server other than their owner during the absence. `hits` counts the moved keys that were really
 * found on that other server. */
struct absence_score {
	double moved, hits, hits_by_chance;
};

static bool is_open(const struct found_key *k)
{
	return k->class == KEY_UNEXPLAINED && found_key_has_owner(k);
}

static struct ring *ring_without(const struct pool_spec *pool, const struct absence *a)
{
	struct pool_spec other = *pool; /* a shallow copy */
	struct ring *ring = NULL;
	other.servers = xcalloc(pool->server_count, sizeof(*other.servers));
	memcpy(other.servers, pool->servers, pool->server_count * sizeof(*other.servers));
	other.servers[a->first].ejected = other.servers[a->second].ejected = true;
	other.failover = FAILOVER_RING;
	other.auto_eject_hosts = !a->is_bypassed;
	pool_ring_build(&other, &ring);
	free(other.servers);
	return ring;
}

/* Absences of one server sort before those of two. Within each group, an absence comes earlier if
 * its servers own more open keys. */
static int absence_compare(const void *left, const void *right)
{
	const struct absence *a = left, *b = right;
	const int order = (a->first != a->second) - (b->first != b->second);
	if (order != 0) return order;
	if (a->lost_keys != b->lost_keys) return a->lost_keys > b->lost_keys ? -1 : 1;
	return a->is_bypassed - b->is_bypassed;
}

/* List the absences to try, the most likely first. The caller frees the list and its rings. */
static struct absence *list_absences(const struct found_keys *open, size_t *count_out)
{
	const struct pool_spec *pool = open->pool->spec;
	const uint32_t n = pool->server_count;
	const bool has_pairs = n > 2 && n <= PAIRED_SERVERS_MAX;
	struct absence *all = xcalloc((size_t)n * (has_pairs ? n + 2 : 2), sizeof(*all));
	size_t count = 0;
	for (uint32_t i = 0; i < 2 * n; i++)
		all[count++] =
		    (struct absence){ .first = i / 2, .second = i / 2, .is_bypassed = i % 2 };
	for (size_t i = 0; i < open->count; i++) {
		all[2 * (size_t)open->items[i].owner].lost_keys++;
		all[2 * (size_t)open->items[i].owner + 1].lost_keys++;
	}
	for (uint32_t i = 0; has_pairs && i < n; i++)
		for (uint32_t k = 0; k < i; k++)
			all[count++] = (struct absence){ .first = k, .second = i };
	qsort(all, count, sizeof(*all), absence_compare);
	const size_t most = ABSENCES_LEAST + POINTS_MAX / (ring_point_count(open->pool->ring) + n);
	*count_out = count < most ? count : most;
	for (size_t i = 0; i < *count_out; i++) all[i].ring = ring_without(pool, &all[i]);
	return all;
}

/* Score the ring of one absence. `sampled` has the number of sampled keys of each server.
 * hits_by_chance is the number of hits to expect if each key were on a random server other than its
 * owner. */
static struct absence_score weigh(const struct found_keys *open, const struct ring *ring,
				  const double *sampled, double sampled_sum)
{
	struct absence_score e = { 0 };
	for (const struct found_key *k = open->items; k < open->items + open->count; k++) {
		const uint32_t place =
		    is_open(k) ? found_keys_place(open, ring, k->name) : RING_NONE;
		if (place == RING_NONE || place == k->owner) continue;
		e.moved++;
		e.hits += place == k->place;
		e.hits_by_chance += sampled[place] / (sampled_sum - sampled[k->owner]);
	}
	return e;
}

static bool beats_chance(const struct absence_score *e)
{
	return e->hits >= nearly_all * e->moved ||
	       e->hits - e->hits_by_chance > deviations_least * sqrt(e->hits_by_chance + 1);
}

static void mark(struct found_keys *keys, const struct ring *ring)
{
	for (struct found_key *k = keys->items; k < keys->items + keys->count; k++)
		if (is_open(k) && found_keys_place(keys, ring, k->name) == k->place)
			k->class = KEY_LEFTOVER;
}

struct absence_search {
	struct found_keys open;
	struct absence *absences;
	size_t count;
	double *sampled, sampled_sum;
	bool ring_fits;
	bool has_copies; /* nearly all open keys also exist on their owners */
};

/* Returns the absence that explains the most open keys, or NULL. Absences that were already chosen
 * are skipped. Absences of two servers are considered only if no absence of one server qualifies.
 * If an absence explains no key, its ring is freed. */
static struct absence *find_best(struct absence_search *s)
{
	struct absence *best = NULL;
	double most = 0;
	for (size_t i = 0; i < s->count; i++) {
		struct absence *a = &s->absences[i];
		if (best != NULL && best->first == best->second && a->first != a->second) break;
		if (a->ring == NULL || a->is_chosen || (!s->ring_fits && a->first != a->second))
			continue;
		const struct absence_score e = weigh(&s->open, a->ring, s->sampled, s->sampled_sum);
		if (e.hits == 0) ring_free(&a->ring);
		if (e.hits <= most || (s->ring_fits && !s->has_copies && !beats_chance(&e)))
			continue;
		most = e.hits;
		best = a;
	}
	return best;
}

/* Chooses absences, the best first. Returns false if the result is unreliable, because the absences
 * might explain the keys by mere chance.
 *
 * In a pool with few servers, many misplaced keys look like leftovers by chance. With two servers
 * all of them do, because there is only one wrong server. So if the pool's ring does not fit the
 * keys, the result is trusted only if the absences explain nearly all open keys. */
static bool choose(struct absence_search *s)
{
	const bool may_unite =
	    s->open.pool->spec->server_count > 2 && s->open.count >= UNION_KEYS_LEAST;
	for (struct absence *a = find_best(s); a != NULL; a = find_best(s)) {
		a->is_chosen = true;
		mark(&s->open, a->ring);
		if (!s->ring_fits && !may_unite) break;
	}
	double explained = 0;
	for (size_t i = 0; i < s->open.count; i++) explained += !is_open(&s->open.items[i]);
	return s->ring_fits || explained >= nearly_all * (double)s->open.count;
}

void leftovers_mark(struct found_keys *keys, bool ring_fits, double duplicate_part, bool *was_out)
{
	const uint32_t server_count = keys->pool->spec->server_count;
	struct absence_search s = { .open = found_keys_select(keys, is_open),
				    .sampled = xcalloc(server_count, sizeof(*s.sampled)),
				    .sampled_sum = (double)keys->count };
	for (size_t i = 0; i < keys->count; i++) s.sampled[keys->items[i].place]++;
	if (s.open.count > 0) {
		s.has_copies = duplicate_part >= nearly_all;
		s.ring_fits = ring_fits || s.has_copies;
		s.absences = list_absences(&s.open, &s.count);
	}
	const bool is_sure = choose(&s);
	for (size_t i = 0; i < s.count; i++) {
		struct absence *a = &s.absences[i];
		if (is_sure && a->is_chosen) {
			mark(keys, a->ring);
			was_out[a->first] = was_out[a->second] = true;
		}
		ring_free(&a->ring);
	}
	free(s.absences);
	free(s.sampled);
	found_keys_fini(&s.open);
}
