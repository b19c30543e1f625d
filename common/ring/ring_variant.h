/* ring_variant.h - what ring.c and ring_kinds.c share: the parts of a kind of ring, and a built
 * ring.
 *
 * ring.c collects the live servers, names and sorts them, lets the kind place its points, sorts
 * those and builds the table in which a lookup takes constant time. Only ring*.c and their tests
 * include this header.
 *
 * Threads:   a built ring never changes.
 * Ownership: see ring.h.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_RING_RING_VARIANT_H
#define TWINRING_COMMON_RING_RING_VARIANT_H

#include "common/ring/hash.h"
#include "common/ring/ring.h"

struct ring_member {	   /* a live server */
	struct slice name; /* ends in NUL; lives as long as the set */
	uint32_t weight, token;
	uint32_t server; /* index into the spec's servers */
	bool bypassed;
	uint64_t name_sum; /* XXH64 of the name */
};

struct ring_set {
	struct ring_member *at; /* in the variant's order */
	uint32_t count;
	uint32_t bypassed_count; /* of them; smaller than `count` when points are placed */
	uint32_t weight_total;
	bool any_weight;   /* some configured server, ejected or not, weighs more than 1 */
	hash_fn *key_hash; /* the spec's, for variants that place points with it */
	const uint16_t *slot_owners; /* the spec's */
};

struct ring_plan {
	uint64_t *at; /* point << 32 | member, in the order placed: earlier wins a tie */
	size_t count, capacity;
	uint32_t modulus; /* 0: points lie on the whole 32-bit circle */
};

/* The point of a key where no hash alone decides. `rng`: see ring_lookup(). */
typedef uint32_t ring_choose_fn(const struct ring *ring, struct slice key, uint64_t *rng);

typedef size_t ring_name_fn(const struct ring_server *server, char *buf, size_t cap);
typedef int ring_order_fn(const struct ring_member *a, const struct ring_member *b);
typedef void ring_place_fn(const struct ring_set *set, struct ring_plan *plan);

struct ring_variant {
	ring_name_fn *name;
	ring_order_fn *order; /* NULL: configuration order */
	ring_place_fn *place;
	hash_fn *key_hash;	  /* NULL: the spec's */
	bool has_dynomite_hashes; /* the spec's hash is hash_kind_dynomite_fn() */
	bool hashes_empty_key;	  /* false: the empty key hashes to 0 */
	bool weighs;		  /* together with `choose` */
	ring_choose_fn *choose;	  /* NULL: a key's point is its hash */
};

/* ring_kinds.c */
extern const struct ring_variant ring_ketama, ring_ketama_libmemcached,
    ring_ketama_libmemcached_weighted, ring_ketama_rj;
extern const struct ring_variant ring_wayfair, ring_wayfair_lib;
extern const struct ring_variant ring_modula, ring_modula_libmemcached, ring_random;
extern const struct ring_variant ring_ch3, ring_crc32, ring_weighted_ch3, ring_rendezvous,
    ring_weighted_rendezvous;
extern const struct ring_variant ring_dynomite, ring_redis_cluster;

/* What most lookups need to know of a bucket, in one cache line: a large ring is in no cache. */
struct ring_slot {
	_Alignas(16) uint32_t point; /* the first in this bucket or later */
	uint32_t more;		     /* the second, if in this bucket too: its index; else 0 */
	uint32_t owners[2]; /* of keys up to `point`; of those beyond, unless there is `more` */
};

/* One allocation: the arrays follow the struct. */
struct ring {
	hash_fn *key_hash;
	uint32_t empty_hash; /* of the empty key */
	uint32_t modulus;    /* 0: none; else the hash is reduced by it first */
	uint32_t shift;	     /* bucket of h = h >> shift, at most bucket_count */
	uint32_t bucket_count;
	uint32_t member_count; /* servers that can own keys */
	uint32_t sole;	       /* the answer while member_count < 2 */
	bool whole_keys;       /* `cut` is empty */
	ring_choose_fn *choose;
	struct hash_cut cut;
	uint32_t point_count;
	uint32_t place_count;	   /* servers that a key is chosen from, bypassed ones included */
	struct hash_rival *rivals; /* [place_count]; NULL for those that do not `choose` */
	uint64_t random_seed;
	uint64_t checksum;
	uint32_t *points; /* [point_count + 1]: ascending; the last is UINT32_MAX, a sentinel */
	uint32_t *owners; /* [point_count + 1]: the sentinel's is owners[0], which wraps around */
	struct ring_slot slots[]; /* [bucket_count + 1]; the last: of what is beyond all points */
};

#endif
