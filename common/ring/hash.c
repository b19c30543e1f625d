#include "common/ring/hash.h"

#include <endian.h>
#include <math.h>
#include <stdio.h>
#include <zlib.h>

static hash_fn dynomite_fnv1_32, dynomite_fnv1_64, dynomite_fnv1a_32, dynomite_fnv1a_64;
static hash_fn dynomite_hsieh, one_at_a_time_unsigned;

static const struct {
	const char *name;
	hash_fn *fn;
} hashes[HASH_KIND_MAX] = {
	[HASH_FNV1A_64] = { "fnv1a_64", hash_fnv1a_64 },
	[HASH_ONE_AT_A_TIME] = { "one_at_a_time", hash_one_at_a_time },
	[HASH_MD5] = { "md5", hash_md5 },
	[HASH_CRC16] = { "crc16", hash_crc16 },
	[HASH_CRC32] = { "crc32", hash_crc32 },
	[HASH_CRC32A] = { "crc32a", hash_crc32a },
	[HASH_FNV1_64] = { "fnv1_64", hash_fnv1_64 },
	[HASH_FNV1_32] = { "fnv1_32", hash_fnv1_32 },
	[HASH_FNV1A_32] = { "fnv1a_32", hash_fnv1a_32 },
	[HASH_HSIEH] = { "hsieh", hash_hsieh },
	[HASH_MURMUR] = { "murmur", hash_murmur },
	[HASH_JENKINS] = { "jenkins", hash_jenkins },
	[HASH_FNV1A_64_ARM] = { "fnv1a_64_arm", dynomite_fnv1a_64 },
	[HASH_ONE_AT_A_TIME_ARM] = { "one_at_a_time_arm", one_at_a_time_unsigned },
	[HASH_FNV1_64_ARM] = { "fnv1_64_arm", dynomite_fnv1_64 },
	[HASH_FNV1_32_ARM] = { "fnv1_32_arm", dynomite_fnv1_32 },
	[HASH_FNV1A_32_ARM] = { "fnv1a_32_arm", dynomite_fnv1a_32 },
	[HASH_HSIEH_ARM] = { "hsieh_arm", dynomite_hsieh },
};

/* By the order of enum hash_kind, from HASH_FNV1A_64_ARM on. */
static const enum hash_kind x86_kinds[HASH_KIND_MAX - HASH_FNV1A_64_ARM] = {
	HASH_FNV1A_64, HASH_ONE_AT_A_TIME, HASH_FNV1_64, HASH_FNV1_32, HASH_FNV1A_32, HASH_HSIEH,
};

enum hash_kind hash_kind_on_x86(enum hash_kind kind)
{
	return kind >= HASH_FNV1A_64_ARM ? x86_kinds[kind - HASH_FNV1A_64_ARM] : kind;
}

enum hash_kind hash_kind_on_arm(enum hash_kind kind)
{
	for (enum hash_kind arm = HASH_FNV1A_64_ARM; arm < HASH_KIND_MAX; arm++)
		if (hash_kind_on_x86(arm) == kind) return arm;
	return kind;
}

bool hash_kind_parse(struct slice name, enum hash_kind *kind_out)
{
	for (unsigned k = 0; k < HASH_KIND_MAX; k++) {
		if (slice_eq(name, slice_of(hashes[k].name))) {
			*kind_out = (enum hash_kind)k;
			return true;
		}
	}
	return false;
}

const char *hash_kind_name(enum hash_kind kind)
{
	return (unsigned)kind < HASH_KIND_MAX ? hashes[kind].name : NULL;
}

hash_fn *hash_kind_fn(enum hash_kind kind)
{
	return hashes[kind].fn;
}

uint32_t hash_key(enum hash_kind kind, struct slice key)
{
	return hashes[kind].fn(key);
}

static struct slice hash_tag_find(struct slice key, const char tag[2])
{
	const char *end = key.p + key.n;
	const char *open = memchr(key.p, tag[0], key.n);
	if (open == NULL) return key;

	const char *inside = open + 1;
	const char *shut = memchr(inside, tag[1], (size_t)(end - inside));
	if (shut == NULL || shut == inside) return key;
	return (struct slice){ inside, (size_t)(shut - inside) };
}

struct slice hash_routing_prefix(struct slice key)
{
	const char *p = key.p, *end = key.p + key.n;
	if (key.n == 0 || *p != '/') return (struct slice){ 0 };
	for (int slashes = 1; slashes < 3; slashes++) {
		p = memchr(p + 1, '/', (size_t)(end - p - 1));
		if (!p) return (struct slice){ 0 };
	}
	/* A key that is nothing but a prefix is an ordinary key. */
	return p + 1 < end ? (struct slice){ key.p, (size_t)(p + 1 - key.p) } : (struct slice){ 0 };
}

/* Not memmem(), which takes longer to set itself up than to search a key. */
static struct slice hash_stop_find(struct slice key, const char *stop)
{
	const char *end = key.p + key.n;
	for (const char *p = key.p; (p = memchr(p, stop[0], (size_t)(end - p))); p++)
		if (slice_begins((struct slice){ p, (size_t)(end - p) }, slice_of(stop)))
			return (struct slice){ key.p, (size_t)(p - key.p) };
	return key;
}

struct slice hash_cut_find(struct slice key, const struct hash_cut *cut)
{
	if (cut->skips_prefix) {
		const size_t n = hash_routing_prefix(key).n;
		key = (struct slice){ key.p + n, key.n - n };
	}
	if (cut->tag[0]) return hash_tag_find(key, cut->tag);
	return cut->stop[0] ? hash_stop_find(key, cut->stop) : key;
}

/* --- the Fowler-Noll-Vo family ------------------------------------------------------------- */

/* The "64" variants are the low half of the 64-bit hash. Multiplication and xor never carry
 * downwards, so the low halves of basis and prime give it without 64-bit arithmetic. */

enum { FNV_32_PRIME = 0x01000193, FNV_64_PRIME_LOW = 0x000001b3 };
#define FNV_64_BASIS_LOW 0x84222325u

static inline uint32_t fnv1(uint32_t h, uint32_t prime, struct slice key)
{
	for (size_t i = 0; i < key.n; i++) h = (h * prime) ^ hash_signed_byte(key.p[i]);
	return h;
}

/* Each step waits for the one before; unrolling leaves little else to execute, so that hashes of
 * neighbouring keys overlap (10.9 -> 6.5 ns for 16 bytes). This is the default hash. */
static inline uint32_t fnv1a(uint32_t h, uint32_t prime, struct slice key)
{
	const char *p = key.p, *end = p + key.n;
	for (; end - p >= 8; p += 8) {
		h = (h ^ hash_signed_byte(p[0])) * prime;
		h = (h ^ hash_signed_byte(p[1])) * prime;
		h = (h ^ hash_signed_byte(p[2])) * prime;
		h = (h ^ hash_signed_byte(p[3])) * prime;
		h = (h ^ hash_signed_byte(p[4])) * prime;
		h = (h ^ hash_signed_byte(p[5])) * prime;
		h = (h ^ hash_signed_byte(p[6])) * prime;
		h = (h ^ hash_signed_byte(p[7])) * prime;
	}
	for (; p < end; p++) h = (h ^ hash_signed_byte(*p)) * prime;
	return h;
}

uint32_t hash_fnv1_32(struct slice key)
{
	return fnv1(HASH_FNV_32_BASIS, FNV_32_PRIME, key);
}

uint32_t hash_fnv1a_32(struct slice key)
{
	return fnv1a(HASH_FNV_32_BASIS, FNV_32_PRIME, key);
}

uint32_t hash_fnv1_64(struct slice key)
{
	return fnv1(FNV_64_BASIS_LOW, FNV_64_PRIME_LOW, key);
}

uint32_t hash_fnv1a_64(struct slice key)
{
	return fnv1a(FNV_64_BASIS_LOW, FNV_64_PRIME_LOW, key);
}

uint32_t hash_fnv1a_32_unsigned(uint32_t basis, struct slice key)
{
	uint32_t h = basis;
	for (size_t i = 0; i < key.n; i++) h = (h ^ (uint8_t)key.p[i]) * FNV_32_PRIME;
	return h;
}

/* --- checksums used as key hashes ---------------------------------------------------------- */

/* One step of polynomial 0x1021, most significant bit first, for the byte (hi << 4 | lo). The
 * step is linear over xor, so two 16-entry tables give what a 256-entry one would. */
static const uint16_t crc16_hi[16] = {
	0x0000, 0x1231, 0x2462, 0x3653, 0x48c4, 0x5af5, 0x6ca6, 0x7e97,
	0x9188, 0x83b9, 0xb5ea, 0xa7db, 0xd94c, 0xcb7d, 0xfd2e, 0xef1f,
};
static const uint16_t crc16_lo[16] = {
	0x0000, 0x1021, 0x2042, 0x3063, 0x4084, 0x50a5, 0x60c6, 0x70e7,
	0x8108, 0x9129, 0xa14a, 0xb16b, 0xc18c, 0xd1ad, 0xe1ce, 0xf1ef,
};

/* The accumulator is never cut to 16 bits: older bytes stay in the upper half, as in twemproxy. */
uint32_t hash_crc16(struct slice key)
{
	uint32_t h = 0;
	for (size_t i = 0; i < key.n; i++) {
		uint8_t step = (uint8_t)(h >> 8) ^ (uint8_t)key.p[i];
		h = (h << 8) ^ crc16_hi[step >> 4] ^ crc16_lo[step & 15];
	}
	return h;
}

uint32_t hash_crc32a(struct slice key)
{
	/* zlib takes NULL for "give me the initial value", which is also the empty key's hash */
	return (uint32_t)crc32_z(0, (const unsigned char *)key.p, key.n);
}

/* The 15 bits libmemcached keeps. */
uint32_t hash_crc32(struct slice key)
{
	return (hash_crc32a(key) >> 16) & 0x7fff;
}

/* --- Bob Jenkins' one-at-a-time and lookup3 (the little-endian form) ----------------------- */

static inline uint32_t one_at_a_time(struct slice key, uint32_t mask)
{
	uint32_t h = 0;
	for (size_t i = 0; i < key.n; i++) {
		h += hash_signed_byte(key.p[i]) & mask;
		h += h << 10;
		h ^= h >> 6;
	}
	h += h << 3;
	h ^= h >> 11;
	h += h << 15;
	return h;
}

uint32_t hash_one_at_a_time(struct slice key)
{
	return one_at_a_time(key, UINT32_MAX);
}

static uint32_t one_at_a_time_unsigned(struct slice key)
{
	return one_at_a_time(key, UINT8_MAX);
}

struct jenkins_state {
	uint32_t a, b, c;
};

static inline uint32_t rotate(uint32_t x, unsigned bits)
{
	return x << bits | x >> (32 - bits);
}

/* Up to 12 bytes as three little-endian words, zero-padded. */
static inline void jenkins_absorb(struct jenkins_state *s, const char *p, size_t n)
{
	uint32_t w[3] = { 0, 0, 0 };
	memcpy(w, p, n);
	s->a += le32toh(w[0]);
	s->b += le32toh(w[1]);
	s->c += le32toh(w[2]);
}

static inline void jenkins_mix(struct jenkins_state *s)
{
	uint32_t a = s->a, b = s->b, c = s->c;
	/* clang-format off */
	a -= c; a ^= rotate(c, 4);  c += b;
	b -= a; b ^= rotate(a, 6);  a += c;
	c -= b; c ^= rotate(b, 8);  b += a;
	a -= c; a ^= rotate(c, 16); c += b;
	b -= a; b ^= rotate(a, 19); a += c;
	c -= b; c ^= rotate(b, 4);  b += a;
	/* clang-format on */
	*s = (struct jenkins_state){ a, b, c };
}

static inline uint32_t jenkins_final(const struct jenkins_state *s)
{
	uint32_t a = s->a, b = s->b, c = s->c;
	/* clang-format off */
	c ^= b; c -= rotate(b, 14);
	a ^= c; a -= rotate(c, 11);
	b ^= a; b -= rotate(a, 25);
	c ^= b; c -= rotate(b, 16);
	a ^= c; a -= rotate(c, 4);
	b ^= a; b -= rotate(a, 14);
	c ^= b; c -= rotate(b, 24);
	/* clang-format on */
	return c;
}

uint32_t hash_jenkins(struct slice key)
{
	enum { BLOCK = 12, INITVAL = 13 };
	const uint32_t start = 0xdeadbeef + (uint32_t)key.n + INITVAL;
	struct jenkins_state s = { start, start, start };
	if (key.n == 0) return s.c; /* the empty key is not finalised */

	/* The last block, full or not, goes through the final step instead of the mix. */
	for (; key.n > BLOCK; key.p += BLOCK, key.n -= BLOCK) {
		jenkins_absorb(&s, key.p, BLOCK);
		jenkins_mix(&s);
	}
	jenkins_absorb(&s, key.p, key.n);
	return jenkins_final(&s);
}

/* --- Paul Hsieh's SuperFastHash, starting from 0 rather than from the length --------------- */

static inline uint32_t load16(const char *p)
{
	uint16_t v;
	memcpy(&v, p, sizeof(v));
	return le16toh(v);
}

/* The one to three bytes left over. Only the third of three is sign-extended, as far as `mask`
 * keeps its upper bits. */
static uint32_t hsieh_tail(uint32_t h, const char *p, size_t n, uint32_t mask)
{
	switch (n) {
	case 3:
		h += load16(p);
		h ^= h << 16;
		h ^= (hash_signed_byte(p[2]) & mask) << 18;
		return h + (h >> 11);
	case 2:
		h += load16(p);
		h ^= h << 11;
		return h + (h >> 17);
	case 1:
		h += (uint8_t)p[0];
		h ^= h << 10;
		return h + (h >> 1);
	}
	return h;
}

static inline uint32_t hsieh(struct slice key, uint32_t mask)
{
	uint32_t h = 0;
	if (key.n == 0) return h;

	for (; key.n >= 4; key.p += 4, key.n -= 4) {
		h += load16(key.p);
		h = (h << 16) ^ (load16(key.p + 2) << 11) ^ h;
		h += h >> 11;
	}
	h = hsieh_tail(h, key.p, key.n, mask);

	h ^= h << 3;
	h += h >> 5;
	h ^= h << 4;
	h += h >> 17;
	h ^= h << 25;
	h += h >> 6;
	return h;
}

uint32_t hash_hsieh(struct slice key)
{
	return hsieh(key, UINT32_MAX);
}

/* --- Dynomite's forms, which take bytes as unsigned ---------------------------------------- */

static uint32_t fnv1_unsigned(uint32_t h, uint32_t prime, struct slice key)
{
	for (size_t i = 0; i < key.n; i++) h = (h * prime) ^ (uint8_t)key.p[i];
	return h;
}

static uint32_t dynomite_fnv1_32(struct slice key)
{
	return fnv1_unsigned(HASH_FNV_32_BASIS, FNV_32_PRIME, key);
}

static uint32_t dynomite_fnv1_64(struct slice key)
{
	return fnv1_unsigned(FNV_64_BASIS_LOW, FNV_64_PRIME_LOW, key);
}

static uint32_t dynomite_fnv1a_32(struct slice key)
{
	return hash_fnv1a_32_unsigned(HASH_FNV_32_BASIS, key);
}

static uint32_t dynomite_fnv1a_64(struct slice key)
{
	uint32_t h = FNV_64_BASIS_LOW;
	for (size_t i = 0; i < key.n; i++) h = (h ^ (uint8_t)key.p[i]) * FNV_64_PRIME_LOW;
	return h;
}

static uint32_t dynomite_hsieh(struct slice key)
{
	return hsieh(key, UINT8_MAX);
}

hash_fn *hash_kind_dynomite_fn(enum hash_kind kind)
{
	return hash_kind_fn(kind == HASH_ONE_AT_A_TIME ? kind : hash_kind_on_arm(kind));
}

/* --- Austin Appleby's MurmurHash2, 32 bits, read as little-endian -------------------------- */

#define MURMUR_M 0x5bd1e995u

static inline uint32_t load_le(const char *p, size_t n)
{
	uint32_t w = 0;
	memcpy(&w, p, n);
	return le32toh(w);
}

uint32_t hash_murmur(struct slice key)
{
	/* libmemcached's seed, which twemproxy kept */
	uint32_t h = (0xdeadbeefu * (uint32_t)key.n) ^ (uint32_t)key.n;

	for (; key.n >= 4; key.p += 4, key.n -= 4) {
		uint32_t k = load_le(key.p, 4) * MURMUR_M;
		k ^= k >> 24;
		h = (h * MURMUR_M) ^ (k * MURMUR_M);
	}
	if (key.n > 0) h = (h ^ load_le(key.p, key.n)) * MURMUR_M;

	h ^= h >> 13;
	h *= MURMUR_M;
	h ^= h >> 15;
	return h;
}

/* --- MD5 (RFC 1321) for key placement, not for security ------------------------------------ */

/* Ours rather than libcrypto's because `hash: md5` runs per request: EVP needs a context allocated
 * per call or per thread, costs more than the digest of a short key, and is refused in FIPS mode,
 * where a ring must still route as before. */

enum { MD5_BLOCK = 64, MD5_LENGTH_AT = 56 };

/* The four round functions, with x selecting, combining or crossing y and z. */
#define MD5_F(x, y, z) ((z) ^ ((x) & ((y) ^ (z))))
#define MD5_G(x, y, z) (((x) & (z)) | ((y) & ~(z)))
#define MD5_H(x, y, z) ((x) ^ (y) ^ (z))
#define MD5_I(x, y, z) ((y) ^ ((x) | ~(z)))

#define MD5_STEP(fn, a, b, c, d, i, bits, sine) \
	a = (b) + rotate((a) + fn(b, c, d) + w[i] + (sine), bits)

/* Four steps: message words i0..i3, additive constants k0..k3. */
#define MD5_FOUR(fn, r0, r1, r2, r3, i0, i1, i2, i3, k0, k1, k2, k3) \
	do {                                                         \
		MD5_STEP(fn, a, b, c, d, i0, r0, k0);                \
		MD5_STEP(fn, d, a, b, c, i1, r1, k1);                \
		MD5_STEP(fn, c, d, a, b, i2, r2, k2);                \
		MD5_STEP(fn, b, c, d, a, i3, r3, k3);                \
	} while (0)
#define MD5_ROUND1(...) MD5_FOUR(MD5_F, 7, 12, 17, 22, __VA_ARGS__)
#define MD5_ROUND2(...) MD5_FOUR(MD5_G, 5, 9, 14, 20, __VA_ARGS__)
#define MD5_ROUND3(...) MD5_FOUR(MD5_H, 4, 11, 16, 23, __VA_ARGS__)
#define MD5_ROUND4(...) MD5_FOUR(MD5_I, 6, 10, 15, 21, __VA_ARGS__)

static void md5_block(uint32_t state[4], const void *block)
{
	uint32_t w[16];
	memcpy(w, block, sizeof(w));
	for (int i = 0; i < 16; i++) w[i] = le32toh(w[i]);

	uint32_t a = state[0], b = state[1], c = state[2], d = state[3];
	/* clang-format off */
	MD5_ROUND1( 0,  1,  2,  3, 0xd76aa478, 0xe8c7b756, 0x242070db, 0xc1bdceee);
	MD5_ROUND1( 4,  5,  6,  7, 0xf57c0faf, 0x4787c62a, 0xa8304613, 0xfd469501);
	MD5_ROUND1( 8,  9, 10, 11, 0x698098d8, 0x8b44f7af, 0xffff5bb1, 0x895cd7be);
	MD5_ROUND1(12, 13, 14, 15, 0x6b901122, 0xfd987193, 0xa679438e, 0x49b40821);
	MD5_ROUND2( 1,  6, 11,  0, 0xf61e2562, 0xc040b340, 0x265e5a51, 0xe9b6c7aa);
	MD5_ROUND2( 5, 10, 15,  4, 0xd62f105d, 0x02441453, 0xd8a1e681, 0xe7d3fbc8);
	MD5_ROUND2( 9, 14,  3,  8, 0x21e1cde6, 0xc33707d6, 0xf4d50d87, 0x455a14ed);
	MD5_ROUND2(13,  2,  7, 12, 0xa9e3e905, 0xfcefa3f8, 0x676f02d9, 0x8d2a4c8a);
	MD5_ROUND3( 5,  8, 11, 14, 0xfffa3942, 0x8771f681, 0x6d9d6122, 0xfde5380c);
	MD5_ROUND3( 1,  4,  7, 10, 0xa4beea44, 0x4bdecfa9, 0xf6bb4b60, 0xbebfbc70);
	MD5_ROUND3(13,  0,  3,  6, 0x289b7ec6, 0xeaa127fa, 0xd4ef3085, 0x04881d05);
	MD5_ROUND3( 9, 12, 15,  2, 0xd9d4d039, 0xe6db99e5, 0x1fa27cf8, 0xc4ac5665);
	MD5_ROUND4( 0,  7, 14,  5, 0xf4292244, 0x432aff97, 0xab9423a7, 0xfc93a039);
	MD5_ROUND4(12,  3, 10,  1, 0x655b59c3, 0x8f0ccc92, 0xffeff47d, 0x85845dd1);
	MD5_ROUND4( 8, 15,  6, 13, 0x6fa87e4f, 0xfe2ce6e0, 0xa3014314, 0x4e0811a1);
	MD5_ROUND4( 4, 11,  2,  9, 0xf7537e82, 0xbd3af235, 0x2ad7d2bb, 0xeb86d391);
	/* clang-format on */
	state[0] += a;
	state[1] += b;
	state[2] += c;
	state[3] += d;
}

void hash_md5_words(struct slice text, uint32_t words_out[4])
{
	uint32_t state[4] = { 0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476 };
	const uint64_t bits = htole64((uint64_t)text.n * 8);

	for (; text.n >= MD5_BLOCK; text.p += MD5_BLOCK, text.n -= MD5_BLOCK)
		md5_block(state, text.p);

	/* The rest, a 0x80 byte, zeros, and the bit count ending the last block. */
	char tail[2 * MD5_BLOCK] = { 0 };
	const size_t tail_blocks = text.n < MD5_LENGTH_AT ? 1 : 2;
	if (text.n > 0) memcpy(tail, text.p, text.n);
	tail[text.n] = (char)0x80;
	memcpy(tail + tail_blocks * MD5_BLOCK - sizeof(bits), &bits, sizeof(bits));
	for (size_t i = 0; i < tail_blocks; i++) md5_block(state, tail + i * MD5_BLOCK);

	memcpy(words_out, state, sizeof(state));
}

void hash_md5_text(struct slice text, char text_out[33])
{
	uint32_t words[4];
	hash_md5_words(text, words);
	for (unsigned i = 0; i < 4; i++)
		snprintf(text_out + i * 8, 9, "%08x", htobe32(htole32(words[i])));
}

uint32_t hash_md5(struct slice key)
{
	uint32_t words[4];
	hash_md5_words(key, words);
	return words[0];
}

/* --- mcrouter's ---------------------------------------------------------------------------- */

/* Up to eight bytes as one little-endian number. */
static uint64_t load_bytes(const char *p, size_t n)
{
	uint64_t word = 0;
	if (n > 0) memcpy(&word, p, n);
	return le64toh(word);
}

static inline uint64_t murmur64a(struct slice key, uint32_t seed)
{
	const uint64_t m = UINT64_C(0xc6a4a7935bd1e995);
	uint64_t h = seed ^ (key.n * m), tail = 0;

	for (; key.n >= 8; key.p += 8, key.n -= 8) {
		uint64_t k = load_bytes(key.p, 8) * m;
		h = (h ^ (k ^ k >> 47) * m) * m;
	}
	for (size_t i = key.n; i > 0; i--) tail = tail << 8 | (uint8_t)key.p[i - 1];
	if (key.n > 0) h = (h ^ tail) * m;
	h = (h ^ h >> 47) * m;
	return h ^ h >> 47;
}

uint64_t hash_murmur64a(struct slice key, uint32_t seed)
{
	return murmur64a(key, seed);
}

static inline uint64_t rotate64(uint64_t x, unsigned by)
{
	return x << by | x >> (64 - by);
}

/* SpookyHash V2, of which only the first result is wanted. Texts below
 * SPOOKY_LONG bytes go through four words, longer ones through twelve. Each table has the
 * rotations of its rounds. */
enum { SPOOKY_LONG = 192, SPOOKY_WORDS = 12, SPOOKY_BLOCK = 8 * SPOOKY_WORDS };
#define SPOOKY_START UINT64_C(0xdeadbeefdeadbeef)

static void spooky_short_mix(uint64_t h[4])
{
	static const uint8_t by[12] = { 50, 52, 30, 41, 54, 48, 38, 37, 62, 34, 5, 36 };
	for (unsigned i = 0; i < 12; i++) {
		uint64_t *a = &h[(i + 2) % 4];
		*a = rotate64(*a, by[i]) + h[(i + 3) % 4];
		h[i % 4] ^= *a;
	}
}

static void spooky_short_end(uint64_t h[4])
{
	static const uint8_t by[11] = { 15, 52, 26, 51, 28, 9, 47, 54, 32, 25, 63 };
	for (unsigned i = 0; i < 11; i++) {
		uint64_t *a = &h[(i + 2) % 4], *b = &h[(i + 3) % 4];
		*b ^= *a;
		*a = rotate64(*a, by[i]);
		*b += *a;
	}
}

static uint64_t spooky_short(struct slice key, uint32_t seed)
{
	uint64_t h[4] = { seed, seed, SPOOKY_START, SPOOKY_START };
	const uint64_t length = (uint64_t)key.n << 56;

	for (; key.n >= 16; key.p += 16, key.n -= 16) {
		h[2] += load_bytes(key.p, 8);
		h[3] += load_bytes(key.p + 8, 8);
		spooky_short_mix(h);
		if (key.n < 32) continue;
		key.p += 16;
		key.n -= 16;
		h[0] += load_bytes(key.p, 8);
		h[1] += load_bytes(key.p + 8, 8);
	}
	h[3] += length;
	if (key.n == 0) {
		h[2] += SPOOKY_START;
		h[3] += SPOOKY_START;
	} else {
		const size_t first = key.n < 8 ? key.n : 8;
		h[2] += load_bytes(key.p, first);
		h[3] += load_bytes(key.p + first, key.n - first);
	}
	spooky_short_end(h);
	return h[0];
}

static void spooky_mix(uint64_t h[SPOOKY_WORDS], const char *block)
{
	static const uint8_t by[SPOOKY_WORDS] = { 11, 32, 43, 31, 17, 28, 39, 57, 55, 54, 22, 46 };
	for (unsigned i = 0; i < SPOOKY_WORDS; i++) {
		uint64_t *before = &h[(i + 11) % SPOOKY_WORDS];
		h[i] += load_bytes(block + (size_t)8 * i, 8);
		h[(i + 2) % SPOOKY_WORDS] ^= h[(i + 10) % SPOOKY_WORDS];
		*before ^= h[i];
		h[i] = rotate64(h[i], by[i]);
		*before += h[(i + 1) % SPOOKY_WORDS];
	}
}

static void spooky_end(uint64_t h[SPOOKY_WORDS])
{
	static const uint8_t by[SPOOKY_WORDS] = { 44, 15, 34, 21, 38, 33, 10, 13, 38, 53, 42, 54 };
	for (unsigned i = 0; i < 3 * SPOOKY_WORDS; i++) {
		uint64_t *before = &h[(i + 11) % SPOOKY_WORDS], *next = &h[(i + 1) % SPOOKY_WORDS];
		*before += *next;
		h[(i + 2) % SPOOKY_WORDS] ^= *before;
		*next = rotate64(*next, by[i % SPOOKY_WORDS]);
	}
}

uint64_t hash_spooky64(struct slice key, uint32_t seed)
{
	if (key.n < SPOOKY_LONG) return spooky_short(key, seed);

	uint64_t h[SPOOKY_WORDS];
	for (unsigned i = 0; i < SPOOKY_WORDS; i++) h[i] = i % 3 == 2 ? SPOOKY_START : seed;
	for (; key.n >= SPOOKY_BLOCK; key.p += SPOOKY_BLOCK, key.n -= SPOOKY_BLOCK)
		spooky_mix(h, key.p);

	char last[SPOOKY_BLOCK] = { 0 };
	memcpy(last, key.p, key.n);
	last[SPOOKY_BLOCK - 1] = (char)key.n;
	for (unsigned i = 0; i < SPOOKY_WORDS; i++) h[i] += load_bytes(last + (size_t)8 * i, 8);
	spooky_end(h);
	return h[0];
}

uint32_t hash_spooky32(struct slice key, uint32_t seed)
{
	return (uint32_t)hash_spooky64(key, seed);
}

/* Ch3 reads a key as an endless row of bits: its hash, the hash of that, and so on. */
#define CH3_SEED 4193360111u
enum { CH3_TRIES = 32, CH3_STEP = 23 };

/* One word of that row. Ch3 reads forwards, but for the bits of the first word. */
struct ch3_bits {
	uint64_t first, word;
	uint32_t index; /* of `word` */
};

static inline unsigned ch3_bit(struct ch3_bits *b, uint32_t at)
{
	if (at / 64 < b->index) *b = (struct ch3_bits){ b->first, b->first, 0 };
	for (; b->index < at / 64; b->index++) {
		const uint64_t last = htole64(b->word);
		b->word = murmur64a((struct slice){ (const char *)&last, sizeof(last) }, CH3_SEED);
	}
	return b->word >> at % 64 & 1;
}

uint32_t hash_ch3(struct slice key, uint32_t count)
{
	if (count < 2) return 0;
	const uint64_t first = murmur64a(key, CH3_SEED);
	struct ch3_bits bits = { first, first, 0 };

	/* Each zero at the start halves the servers that are left; the bits after the first one are
	 * the number of a server. A number that nobody has is drawn again. */
	uint32_t digits = 32 - (uint32_t)__builtin_clz(count - 1), at = digits;
	for (int tries = 0; tries < CH3_TRIES; tries++) {
		/* In one step, as each bit is a coin toss for the branch predictor. */
		const uint32_t start =
		    ch3_bit(&bits, at) << digits | (first & ((1u << digits) - 1));
		if (start < 2) return 0;
		const uint32_t highest = 31 - (uint32_t)__builtin_clz(start);
		at = highest == digits ? at : highest;
		digits = highest;
		uint32_t number = 1;
		for (uint32_t i = 1; i < digits; i++) {
			at += CH3_STEP;
			number = 2 * number + ch3_bit(&bits, at);
		}
		at += CH3_STEP;
		if (number < count) return number;
	}
	return 0;
}

/* For another try a key gets the number of the try at its end, last digit first. A key that is too
 * long for the buffer, as only Redis has them, is replaced by its hash. */
enum { AGAIN_KEY_MAX = 512, AGAIN_SEED = 0xf };

struct again_key {
	char text[AGAIN_KEY_MAX + 2];
	size_t n;
};

static void again_begin(struct again_key *a, struct slice key)
{
	uint64_t sum;
	if (key.n > AGAIN_KEY_MAX) {
		sum = htole64(hash_murmur64a(key, AGAIN_SEED));
		key = (struct slice){ (const char *)&sum, sizeof(sum) };
	}
	if (key.n > 0) memcpy(a->text, key.p, key.n);
	a->n = key.n;
}

static struct slice again_next(struct again_key *a, unsigned number)
{
	size_t n = a->n;
	do a->text[n++] = (char)('0' + number % 10);
	while ((number /= 10) > 0);
	return (struct slice){ a->text, n };
}

#define WEIGHT_SEED 0xface2014u

uint32_t hash_weighted_ch3(struct slice key, const struct hash_rival *rivals, uint32_t count)
{
	struct again_key again;
	uint32_t at = 0;
	for (unsigned tries = 0; tries < CH3_TRIES; tries++) {
		if (tries == 1) again_begin(&again, key);
		if (tries > 0) key = again_next(&again, tries - 1);
		at = hash_ch3(key, count);
		if (hash_spooky32(key, WEIGHT_SEED) < rivals[at].weight * UINT32_MAX) break;
	}
	return at;
}

/* Ch3 for the bits from *at on, one bit at a time. Leaves *at behind those that it has used. */
static uint32_t ch4_draw(struct ch3_bits *bits, uint32_t count, uint32_t *at)
{
	const uint32_t first = *at;
	uint32_t digits = 32 - (uint32_t)__builtin_clz(count - 1);
	*at += digits;
	for (int tries = 0; tries < CH3_TRIES; tries++) {
		while (!ch3_bit(bits, *at) && --digits > 0) *at = first + digits;
		uint32_t number = digits > 0;
		*at += CH3_STEP;
		for (uint32_t i = 1; i < digits; i++, *at += CH3_STEP)
			number = 2 * number + ch3_bit(bits, *at);
		if (number < count) return number;
	}
	return 0;
}

uint32_t hash_weighted_ch4(struct slice key, const struct hash_rival *rivals, uint32_t count)
{
	if (count < 2) return 0;
	const uint64_t first = murmur64a(key, CH3_SEED);
	struct ch3_bits bits = { first, first, 0 };
	uint32_t at = 0, lot = 0;
	for (int tries = 0; tries < CH3_TRIES; tries++) {
		const uint32_t server = ch4_draw(&bits, count, &at);
		if (rivals[server].weight >= 1) return server;
		/* The next draw begins with the same bits, so read them from a copy. */
		struct ch3_bits ahead = bits;
		lot = 0;
		for (uint32_t i = 0; i < 32; i++) lot |= ch3_bit(&ahead, at + i) << i;
		if (lot < (uint32_t)(rivals[server].weight * UINT32_MAX)) return server;
	}
	return lot % count;
}

#define RIVAL_NAME_SEED 4193360111u
#define RIVAL_KEY_SEED	2718281828u

uint64_t hash_rival_name(struct slice name)
{
	return hash_murmur64a(name, RIVAL_NAME_SEED);
}

static uint64_t rival_score(uint64_t name, uint64_t key)
{
	const uint64_t m = UINT64_C(0x9ddfea08eb382d69);
	uint64_t a = (key ^ name) * m;
	uint64_t b = (name ^ a ^ a >> 47) * m;
	return (b ^ b >> 47) * m;
}

uint32_t hash_rendezvous(struct slice key, const struct hash_rival *rivals, uint32_t count)
{
	const uint64_t hash = hash_murmur64a(key, RIVAL_KEY_SEED);
	uint64_t best = 0;
	uint32_t at = 0;
	for (uint32_t i = 0; i < count; i++) {
		const uint64_t score = rival_score(rivals[i].name, hash);
		if (score < best) continue;
		best = score;
		at = i;
	}
	return at;
}

uint32_t hash_weighted_rendezvous(struct slice key, const struct hash_rival *rivals, uint32_t count)
{
	const uint64_t hash = hash_murmur64a(key, RIVAL_KEY_SEED), low = (UINT64_C(1) << 53) - 1;
	double best = 0;
	uint32_t at = 0;
	for (uint32_t i = 0; i < count; i++) {
		const double part = ldexp((double)(rival_score(rivals[i].name, hash) & low), -53);
		const double score = rivals[i].weight / -log(part);
		if (score < best) continue;
		best = score;
		at = i;
	}
	return at;
}
