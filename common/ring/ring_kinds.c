/* ring_kinds.c - what each kind of ring does: where it places points, and how it finds a
 * key's point.
 *
 * Ketama with MD5 points: twemproxy, libmemcached, last.fm's libketama.
 *
 * A server of weight w among n servers weighing W in all gets about 160 * n * w / W points. The
 * exact count is decided by IEEE single rounding: 25 equal servers have 156 points each in
 * twemproxy and 160 in last.fm's library. Every intermediate below is rounded where the originals
 * round it; their "+ 0.0000000001" is left out because a float of 1 or more cannot hold it.
 */
#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "common/base/memory.h"
#include "common/ring/ring_names.h"
#include "common/ring/ring_plan.h"
#include "common/ring/ring_variant.h"
#include "common/ring/slot.h"

_Static_assert(FLT_EVAL_METHOD == 0, "point counts need float expressions rounded to float");

/* Points of one MD5, and points per server of libmemcached's unweighted ring. */
enum { POINTS_PER_DIGEST = 4, LIBMEMCACHED_POINTS = 100 };

typedef uint32_t digest_count_fn(const struct ring_set *set, const struct ring_member *m);

static uint32_t ketama_digests(const struct ring_set *set, const struct ring_member *m)
{
	const float part = (float)m->weight / (float)set->weight_total;
	return (uint32_t)floorf(part * 160.0f / 4.0f * (float)set->count);
}

/* last.fm's library multiplies in double and rounds once. */
static uint32_t ketama_rj_digests(const struct ring_set *set, const struct ring_member *m)
{
	const float part = (float)m->weight / (float)set->weight_total;
	return (uint32_t)floorf((float)((double)part * 40.0 * (double)(float)set->count));
}

/* "name-k", rewritten in place for each k. */
struct ketama_label {
	char *text;
	size_t name_length, capacity;
};

enum { LABEL_SUFFIX_MAX = sizeof("-4294967295") };

static void label_init(struct ketama_label *l, const struct ring_set *set)
{
	size_t longest = 0;
	for (uint32_t i = 0; i < set->count; i++)
		if (set->at[i].name.n > longest) longest = set->at[i].name.n;
	l->capacity = longest + LABEL_SUFFIX_MAX;
	l->text = xmalloc(l->capacity);
}

static void label_name(struct ketama_label *l, struct slice name)
{
	memcpy(l->text, name.p, name.n);
	l->name_length = name.n;
}

static struct slice label_at(struct ketama_label *l, uint32_t k)
{
	int suffix = snprintf(l->text + l->name_length, l->capacity - l->name_length, "-%u", k);
	return (struct slice){ l->text, l->name_length + (size_t)suffix };
}

static void place_digests(const struct ring_set *set, struct ring_plan *plan,
			  digest_count_fn *count)
{
	struct ketama_label label;
	label_init(&label, set);
	for (uint32_t i = 0; i < set->count; i++) {
		const struct ring_member *m = &set->at[i];
		const uint32_t digests = count(set, m);
		label_name(&label, m->name);
		for (uint32_t k = 0; k < digests; k++) {
			uint32_t words[POINTS_PER_DIGEST];
			hash_md5_words(label_at(&label, k), words);
			for (int w = 0; w < POINTS_PER_DIGEST; w++)
				ring_plan_add(plan, words[w], i);
		}
	}
	free(label.text);
}

static void ketama_place(const struct ring_set *set, struct ring_plan *plan)
{
	place_digests(set, plan, ketama_digests);
}

static void ketama_rj_place(const struct ring_set *set, struct ring_plan *plan)
{
	place_digests(set, plan, ketama_rj_digests);
}

/* Without weights: 100 points each, placed with the key hash. The first weight above 1 switches
 * the whole ring to the weighted form while keys keep their hash; ejecting that server does not
 * switch it back. */
static void ketama_libmemcached_place(const struct ring_set *set, struct ring_plan *plan)
{
	struct ketama_label label;
	if (set->any_weight) {
		ketama_place(set, plan);
		return;
	}
	label_init(&label, set);
	for (uint32_t i = 0; i < set->count; i++) {
		label_name(&label, set->at[i].name);
		for (uint32_t k = 0; k < LIBMEMCACHED_POINTS; k++)
			ring_plan_add(plan, set->key_hash(label_at(&label, k)), i);
	}
	free(label.text);
}

/* The library takes C strings. */
static uint32_t md5_to_nul(struct slice key)
{
	return hash_md5((struct slice){ key.p, key.n ? strnlen(key.p, key.n) : 0 });
}

const struct ring_variant ring_ketama = {
	.name = ring_server_name,
	.order = ring_order_twemproxy,
	.place = ketama_place,
};

const struct ring_variant ring_ketama_libmemcached = {
	.name = ring_name_libmemcached,
	.place = ketama_libmemcached_place,
};

const struct ring_variant ring_ketama_libmemcached_weighted = {
	.name = ring_name_libmemcached,
	.place = ketama_place,
};

const struct ring_variant ring_ketama_rj = {
	.name = ring_name_libketama,
	.place = ketama_rj_place,
	.key_hash = md5_to_nul,
	.hashes_empty_key = true,
};

/* --- no continuum -------------------------------------------------------------------------- */

/* The hash, or a random number, modulo the length of a list. */

/* The keys of a bypassed server are divided into so many parts, and each part goes to another
 * server. The next server in the list could not bear all of them. */
enum { PARTS = 64 };

/* The member at `place` of the list. The plan begins with the last place of each member. */
static uint32_t modula_member(const struct ring_set *set, const struct ring_plan *plan,
			      uint32_t place)
{
	uint32_t low = 0, high = set->count - 1;
	while (low < high) {
		uint32_t middle = low + (high - low) / 2;
		if ((uint32_t)(plan->at[middle] >> 32) < place) low = middle + 1;
		else high = middle;
	}
	return low;
}

/* Who serves one part of a bypassed member's keys: places are drawn until one belongs to a server
 * that can. The draws depend on nothing but the member and the part. So when another server is
 * bypassed as well, only the parts that it had change hands. */
static uint32_t modula_substitute(const struct ring_set *set, const struct ring_plan *plan,
				  uint32_t length, uint32_t member, uint32_t part)
{
	uint64_t draw = set->at[member].name_sum + part;
	do {
		draw = XXH64("", 0, draw);
		member = modula_member(set, plan, (uint32_t)(draw % length));
	} while (set->at[member].bypassed);
	return member;
}

/* The list is repeated for each part: `hash % (PARTS * length)` names a part, and in it the place
 * that `hash % length` names. So the keys of all other servers stay where they are. */
static void modula_bypass(const struct ring_set *set, struct ring_plan *plan)
{
	const uint32_t length = plan->modulus, fit = UINT32_MAX / length;
	const uint32_t parts = fit < PARTS ? fit : PARTS;
	for (uint32_t part = 1; part < parts; part++)
		for (uint32_t i = 0; i < set->count; i++)
			ring_plan_add(plan, part * length + (uint32_t)(plan->at[i] >> 32), i);

	for (size_t at = 0; at < plan->count; at++) {
		const uint32_t member = (uint32_t)(at % set->count),
			       part = (uint32_t)(at / set->count);
		if (!set->at[member].bypassed) continue;
		plan->at[at] =
		    plan->at[at] >> 32 << 32 | modula_substitute(set, plan, length, member, part);
	}
	plan->modulus = parts * length;
}

/* twemproxy's list holds each server `weight` times in a row. A point at the last of its places
 * says the same without a list as long as the sum of weights. */
static void modula_place(const struct ring_set *set, struct ring_plan *plan)
{
	uint32_t end = 0;
	for (uint32_t i = 0; i < set->count; i++) {
		end += set->at[i].weight;
		ring_plan_add(plan, end - 1, i);
	}
	plan->modulus = end;
	if (set->bypassed_count > 0) modula_bypass(set, plan);
}

static void modula_place_once(const struct ring_set *set, struct ring_plan *plan)
{
	for (uint32_t i = 0; i < set->count; i++) ring_plan_add(plan, i, i);
	plan->modulus = set->count;
	if (set->bypassed_count > 0) modula_bypass(set, plan);
}

const struct ring_variant ring_modula = {
	.name = ring_server_name,
	.order = ring_order_twemproxy,
	.place = modula_place,
};

const struct ring_variant ring_modula_libmemcached = {
	.name = ring_name_libmemcached,
	.place = modula_place_once,
};

/* xorshift64*: one multiplication, and its upper half is good enough to pick a server. */
static uint32_t random_choose(const struct ring *r, struct slice key, uint64_t *rng)
{
	(void)key;
	uint64_t x = *rng ? *rng : r->random_seed;
	x ^= x >> 12;
	x ^= x << 25;
	x ^= x >> 27;
	*rng = x;
	return (uint32_t)((x * UINT64_C(0x2545f4914f6cdd1d)) >> 32);
}

const struct ring_variant ring_random = {
	.name = ring_server_name,
	.order = ring_order_twemproxy,
	.place = modula_place_once,
	.choose = random_choose,
};

/* --- mcrouter ------------------------------------------------------------------------------ */

/* mcrouter's functions name a server by its place in the list. While a server is bypassed there are
 * several copies of that list, one behind the other: see modula_bypass(). The key's hash says which
 * of them to look into. */
static uint32_t place_point(const struct ring *r, struct slice key, uint32_t place)
{
	const uint32_t parts = r->modulus / r->place_count;
	if (parts < 2) return place;
	return (uint32_t)(XXH3_64bits(key.p, key.n) % parts) * r->place_count + place;
}

static uint32_t ch3_choose(const struct ring *r, struct slice key, uint64_t *rng)
{
	(void)rng;
	return place_point(r, key, hash_ch3(key, r->place_count));
}

static uint32_t weighted_ch3_choose(const struct ring *r, struct slice key, uint64_t *rng)
{
	(void)rng;
	return place_point(r, key, hash_weighted_ch3(key, r->rivals, r->place_count));
}

static uint32_t rendezvous_choose(const struct ring *r, struct slice key, uint64_t *rng)
{
	(void)rng;
	return place_point(r, key, hash_rendezvous(key, r->rivals, r->place_count));
}

static uint32_t weighted_rendezvous_choose(const struct ring *r, struct slice key, uint64_t *rng)
{
	(void)rng;
	return place_point(r, key, hash_weighted_rendezvous(key, r->rivals, r->place_count));
}

static uint32_t crc32_low(struct slice key)
{
	return hash_crc32a(key) & INT32_MAX;
}

const struct ring_variant ring_ch3 = {
	.name = ring_server_name,
	.place = modula_place_once,
	.choose = ch3_choose,
};

const struct ring_variant ring_crc32 = {
	.name = ring_server_name,
	.place = modula_place_once,
	.key_hash = crc32_low,
};

const struct ring_variant ring_weighted_ch3 = {
	.name = ring_server_name,
	.place = modula_place_once,
	.weighs = true,
	.choose = weighted_ch3_choose,
};

const struct ring_variant ring_rendezvous = {
	.name = ring_server_name,
	.order = ring_order_strcmp,
	.place = modula_place_once,
	.choose = rendezvous_choose,
};

const struct ring_variant ring_weighted_rendezvous = {
	.name = ring_server_name,
	.order = ring_order_strcmp,
	.place = modula_place_once,
	.weighs = true,
	.choose = weighted_rendezvous_choose,
};

/* --- Wayfair's ketama ---------------------------------------------------------------------- */

/* FNV-1a points, each hash being the basis of the next.
 *
 * Their libketama hashes key bytes unsigned and stops at NUL; their twemproxy keeps the pool's
 * hash. The two agree only on ASCII keys with `hash: fnv1a_32`, equal weights and server counts
 * where the library's float arithmetic reaches 160. */

_Static_assert(FLT_EVAL_METHOD == 0, "point counts need float expressions rounded to float");

enum {
	WAYFAIR_POINTS = 160,
	PROXY_NAME_MAX = 85, /* bytes; the rest is cut off silently, and below too */
	LIB_NAME_MAX = 21,
};

static void place_chain(const struct ring_set *set, struct ring_plan *plan, uint32_t member,
			size_t name_max, uint32_t points)
{
	struct slice name = set->at[member].name;
	if (name.n > name_max) name.n = name_max;

	uint32_t point = HASH_FNV_32_BASIS;
	for (uint32_t k = 0; k < points; k++) {
		point = hash_fnv1a_32_unsigned(point, name);
		ring_plan_add(plan, point, member);
	}
}

static void wayfair_place(const struct ring_set *set, struct ring_plan *plan)
{
	for (uint32_t i = 0; i < set->count; i++)
		place_chain(set, plan, i, PROXY_NAME_MAX, WAYFAIR_POINTS);
}

/* The original refuses more than 125 servers; the formula does not care. */
static void wayfair_lib_place(const struct ring_set *set, struct ring_plan *plan)
{
	for (uint32_t i = 0; i < set->count; i++) {
		const float part = (float)set->at[i].weight / (float)set->weight_total;
		const float points = floorf(part * (float)WAYFAIR_POINTS * (float)set->count);
		place_chain(set, plan, i, LIB_NAME_MAX, (uint32_t)points);
	}
}

static uint32_t fnv1a_to_nul(struct slice key)
{
	key.n = key.n ? strnlen(key.p, key.n) : 0;
	return hash_fnv1a_32_unsigned(HASH_FNV_32_BASIS, key);
}

const struct ring_variant ring_wayfair = {
	.name = ring_server_name,
	.order = ring_order_twemproxy,
	.place = wayfair_place,
};

const struct ring_variant ring_wayfair_lib = {
	.name = ring_name_libketama,
	.order = ring_order_strcmp,
	.place = wayfair_lib_place,
	.key_hash = fnv1a_to_nul,
	.hashes_empty_key = true,
};

/* --- Dynomite ------------------------------------------------------------------------------ */

/* A server owns the hashes above the next lower token, up to and including its own token. */
static void dynomite_place(const struct ring_set *set, struct ring_plan *plan)
{
	for (uint32_t i = 0; i < set->count; i++) ring_plan_add(plan, set->at[i].token, i);
}

const struct ring_variant ring_dynomite = {
	.name = ring_server_name,
	.order = ring_order_strcmp,
	.place = dynomite_place,
	.has_dynomite_hashes = true,
};

/* --- Redis Cluster ------------------------------------------------------------------------- */

/* One point at the end of each range of slots. The pool has the hash crc16 and the tag {}. */
static void slots_place(const struct ring_set *set, struct ring_plan *plan)
{
	const uint16_t *owners = set->slot_owners;
	if (!owners) {
		modula_place_once(set, plan);
		return;
	}
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		if (slot + 1 == SLOT_COUNT || owners[slot + 1] != owners[slot])
			ring_plan_add(plan, slot, owners[slot]);
	plan->modulus = SLOT_COUNT;
}

const struct ring_variant ring_redis_cluster = {
	.name = ring_server_name,
	.place = slots_place,
};
