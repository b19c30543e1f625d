/* hash.h - hash functions for keys, bit for bit as other programs compute them, and hash tags.
 *
 * Keys stay on their servers only if every key gets the same hash as before the migration. Names
 * and results are those of twemproxy 0.5.0 on x86-64; those at the end are mcrouter's. There `char`
 * is signed: one_at_a_time, fnv* and the last bytes of hsieh extend the sign of bytes from 0x80 up.
 *
 * Threads:   any; the functions are pure.
 * Ownership: keys are borrowed for the call. They may have any bytes and any length.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_RING_HASH_H
#define TWINRING_COMMON_RING_HASH_H

#include "common/base/slice.h"

enum hash_kind {
	HASH_FNV1A_64, /* the default of the `hash:` option */
	HASH_ONE_AT_A_TIME,
	HASH_MD5,
	HASH_CRC16,
	HASH_CRC32, /* only 15 bits: with ketama nearly every key lands on one server */
	HASH_CRC32A,
	HASH_FNV1_64,
	HASH_FNV1_32,
	HASH_FNV1A_32,
	HASH_HSIEH,
	HASH_MURMUR,
	HASH_JENKINS,
	/* twemproxy's on ARM, where `char` is unsigned. Its other hashes are the same there. */
	HASH_FNV1A_64_ARM,
	HASH_ONE_AT_A_TIME_ARM,
	HASH_FNV1_64_ARM,
	HASH_FNV1_32_ARM,
	HASH_FNV1A_32_ARM,
	HASH_HSIEH_ARM,
	HASH_KIND_MAX
};

typedef uint32_t hash_fn(struct slice key);

/* The `hash:` word, case-sensitive. False leaves *kind_out alone. */
bool hash_kind_parse(struct slice name, enum hash_kind *kind_out);

/* Static text; NULL for a value that is no hash kind. */
const char *hash_kind_name(enum hash_kind kind);

/* The function itself, for callers that hash many keys the same way. Never NULL for a valid kind.
 */
hash_fn *hash_kind_fn(enum hash_kind kind);

/* What twemproxy computes under the same name on ARM, and on x86. That may be `kind` itself. */
enum hash_kind hash_kind_on_arm(enum hash_kind kind);
enum hash_kind hash_kind_on_x86(enum hash_kind kind);

/* The function as Dynomite has it. Its fnv* and hsieh take all bytes as unsigned, so they differ
 * from twemproxy's for keys with bytes from 0x80 up. */
hash_fn *hash_kind_dynomite_fn(enum hash_kind kind);

uint32_t hash_key(enum hash_kind kind, struct slice key);

/* Which part of a key is hashed. All of it, if both texts are empty.
 *   tag   twemproxy's: the bytes between the first tag[0] and the first tag[1] after it, or the
 *         whole key when either is missing or nothing lies between. No second attempt is made
 *         further on. The two bytes may be equal.
 *   stop  mcrouter's: what stands before this text, or the whole key when it is missing. With a
 *         tag there is no stop. */
enum { HASH_STOP_MAX = 13 };
struct hash_cut {
	char tag[2];
	char stop[HASH_STOP_MAX + 1];
	bool skips_prefix; /* hash_routing_prefix() is taken off first */
};

/* mcrouter's "/region/cluster/" at the start of the key; empty: it has none. */
struct slice hash_routing_prefix(struct slice key);

/* Only for hash_cut_apply(). */
struct slice hash_cut_find(struct slice key, const struct hash_cut *cut);

static inline bool hash_cut_is_whole(const struct hash_cut *cut)
{
	return cut->tag[0] == 0 && cut->stop[0] == 0 && !cut->skips_prefix;
}

static inline bool hash_cut_equal(const struct hash_cut *a, const struct hash_cut *b)
{
	return memcmp(a, b, sizeof(*a)) == 0;
}

/* What to hash of `key`. The result points into it. */
static inline struct slice hash_cut_apply(struct slice key, const struct hash_cut *cut)
{
	return hash_cut_is_whole(cut) || key.n == 0 ? key : hash_cut_find(key, cut);
}

/* --- for the rings only -------------------------------------------------------------------- */

/* The functions behind hash_kind_fn(). */

hash_fn hash_fnv1_32, hash_fnv1a_32, hash_fnv1_64, hash_fnv1a_64;
hash_fn hash_crc16, hash_crc32, hash_crc32a;
hash_fn hash_one_at_a_time, hash_jenkins;
hash_fn hash_hsieh;
hash_fn hash_murmur;
hash_fn hash_md5;

/* FNV-1a over unsigned bytes from a caller's basis, as Wayfair's libketama does. */
#define HASH_FNV_32_BASIS 2166136261u
uint32_t hash_fnv1a_32_unsigned(uint32_t basis, struct slice key);

/* The MD5 digest as four little-endian words: word i is digest bytes 4i..4i+3. */
void hash_md5_words(struct slice text, uint32_t words_out[4]);
/* As md5sum(1) prints it. */
void hash_md5_text(struct slice text, char text_out[33]);

/* The hashes that mcrouter places keys with. */
uint64_t hash_murmur64a(struct slice key, uint32_t seed);
uint64_t hash_spooky64(struct slice key, uint32_t seed);
uint32_t hash_spooky32(struct slice key, uint32_t seed);

/* mcrouter's Ch3: which of `count` servers, at most CH3_SERVERS_MAX, has the key. One server more
 * at the end of the list takes its part of the keys from all others, which keep the rest. */
enum { CH3_SERVERS_MAX = 1 << 23 };
uint32_t hash_ch3(struct slice key, uint32_t count);

/* One of the servers that are compared for a key. */
struct hash_rival {
	uint64_t name; /* hash_rival_name() */
	double weight; /* 0 to 1 */
};
uint64_t hash_rival_name(struct slice name);

/* WeightedCh3: as Ch3, but a server of weight 0.1 takes only a tenth of what would be its keys. */
uint32_t hash_weighted_ch3(struct slice key, const struct hash_rival *rivals, uint32_t count);
/* WeightedCh4: each server gets the same share as with WeightedCh3, but not the same keys. */
uint32_t hash_weighted_ch4(struct slice key, const struct hash_rival *rivals, uint32_t count);

/* Rendezvous, WeightedRendezvous: the key goes to the server with the highest score for it. The
 * first ignores weights. */
uint32_t hash_rendezvous(struct slice key, const struct hash_rival *rivals, uint32_t count);
uint32_t hash_weighted_rendezvous(struct slice key, const struct hash_rival *rivals,
				  uint32_t count);

/* A byte as the originals see it: x86 `char`, sign-extended to the accumulator. */
static inline uint32_t hash_signed_byte(char c)
{
	return (uint32_t)(int32_t)(int8_t)c;
}

#endif
