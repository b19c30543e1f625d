/* Every hash against what the original program computed (tests/data/hash.*.json), and hash tags. */
#include <check.h>
#include <jansson.h>
#include <openssl/evp.h>
#include <stdio.h>

#include "common/ring/hash.h"

enum { KEYS_PER_FILE = 209, HEX_KEYS_PER_FILE = 64 };

static json_t *vectors_load(enum hash_kind kind)
{
	char path[128];
	snprintf(path, sizeof(path), "tests/data/hash.%s.json", hash_kind_name(kind));
	json_error_t error;
	json_t *root = json_load_file(path, 0, &error);
	ck_assert_msg(root != NULL, "%s: %s", path, error.text);
	return root;
}

static size_t unhex(const char *hex, char *out)
{
	size_t n = strlen(hex) / 2;
	for (size_t i = 0; i < n; i++) {
		unsigned byte;
		ck_assert_int_eq(sscanf(hex + 2 * i, "%2x", &byte), 1);
		out[i] = (char)byte;
	}
	return n;
}

START_TEST(golden_text_keys)
{
	const enum hash_kind kind = (enum hash_kind)_i;
	json_t *root = vectors_load(kind), *want, *keys = json_object_get(root, "keys");
	const char *key;

	ck_assert_uint_ge(json_object_size(keys), KEYS_PER_FILE);
	json_object_foreach (keys, key, want) {
		uint32_t got = hash_key(kind, slice_of(key));
		ck_assert_msg(got == json_integer_value(want), "%s(%s) = %u, not %lld",
			      hash_kind_name(kind), key, got, (long long)json_integer_value(want));
	}
	json_decref(root);
}
END_TEST

START_TEST(golden_servers_on_arm)
{
	const enum hash_kind kind = hash_kind_on_arm((enum hash_kind)_i);
	json_t *root = json_load_file("tests/data/twemproxy_arm.json", 0, NULL), *key;
	const char *want = json_string_value(
	    json_object_get(json_object_get(root, "servers"), hash_kind_name((enum hash_kind)_i)));
	size_t i;

	ck_assert_uint_eq(hash_kind_on_x86(kind), (unsigned)_i);
	ck_assert_uint_eq(json_array_size(json_object_get(root, "keys")), strlen(want));
	json_array_foreach (json_object_get(root, "keys"), i, key)
		ck_assert_uint_eq(hash_key(kind, slice_of(json_string_value(key))) % 7,
				  (unsigned)(want[i] - '0'));
	json_decref(root);
}
END_TEST

START_TEST(golden_binary_keys)
{
	const enum hash_kind kind = (enum hash_kind)_i;
	json_t *root = vectors_load(kind), *want, *keys = json_object_get(root, "hex_keys");
	const char *hex;
	char bytes[1024];

	ck_assert_uint_ge(json_object_size(keys), HEX_KEYS_PER_FILE);
	json_object_foreach (keys, hex, want) {
		ck_assert_uint_le(strlen(hex), 2 * sizeof(bytes));
		/* an exact heap copy lets the sanitizer see a read past the end */
		size_t n = unhex(hex, bytes);
		char *copy = malloc(n ? n : 1);
		memcpy(copy, bytes, n);
		uint32_t got = hash_key(kind, (struct slice){ copy, n });
		ck_assert_msg(got == json_integer_value(want), "%s(0x%s) = %u, not %lld",
			      hash_kind_name(kind), hex, got, (long long)json_integer_value(want));
		free(copy);
	}
	json_decref(root);
}
END_TEST

START_TEST(names_round_trip)
{
	for (unsigned k = 0; k < HASH_KIND_MAX; k++) {
		enum hash_kind kind = HASH_KIND_MAX;
		ck_assert(hash_kind_parse(slice_of(hash_kind_name((enum hash_kind)k)), &kind));
		ck_assert_uint_eq(kind, k);
	}
	ck_assert_ptr_null(hash_kind_name(HASH_KIND_MAX));
	ck_assert_str_eq(hash_kind_name((enum hash_kind)0), "fnv1a_64");

	static const char *const wrong[] = { "", "MD5", "md", "md55", "fnv1a_64 ", "crc" };
	for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
		enum hash_kind kind = HASH_KIND_MAX;
		ck_assert_msg(!hash_kind_parse(slice_of(wrong[i]), &kind), "%s", wrong[i]);
		ck_assert_uint_eq(kind, HASH_KIND_MAX);
	}
}
END_TEST

START_TEST(null_empty_key)
{
	for (unsigned k = 0; k < HASH_KIND_MAX; k++)
		ck_assert_uint_eq(hash_key((enum hash_kind)k, (struct slice){ NULL, 0 }),
				  hash_key((enum hash_kind)k, SLICE("")));
}
END_TEST

/* Lengths on both sides of every padding and block boundary. */
START_TEST(md5_equals_libcrypto)
{
	unsigned char text[300], digest[EVP_MAX_MD_SIZE];
	for (size_t i = 0; i < sizeof(text); i++) text[i] = (unsigned char)(i * 37 + 11);

	for (size_t n = 0; n <= sizeof(text); n++) {
		uint32_t words[4];
		ck_assert_int_eq(EVP_Digest(text, n, digest, NULL, EVP_md5(), NULL), 1);
		hash_md5_words((struct slice){ (const char *)text, n }, words);
		for (int w = 0; w < 4; w++) {
			const unsigned char *d = digest + 4 * w;
			ck_assert_uint_eq(words[w], (uint32_t)d[0] | (uint32_t)d[1] << 8 |
							(uint32_t)d[2] << 16 |
							(uint32_t)d[3] << 24);
		}
	}
}
END_TEST

START_TEST(fnv1a_unsigned)
{
	/* agrees with the signed one on ASCII, and must not on bytes from 0x80 */
	ck_assert_uint_eq(hash_fnv1a_32_unsigned(HASH_FNV_32_BASIS, SLICE("foobar")),
			  hash_key(HASH_FNV1A_32, SLICE("foobar")));
	ck_assert_uint_eq(hash_fnv1a_32_unsigned(HASH_FNV_32_BASIS, SLICE("foobar")), 0xbf9cf968);
	ck_assert_uint_ne(hash_fnv1a_32_unsigned(HASH_FNV_32_BASIS, SLICE("caf\xc3\xa9")),
			  hash_key(HASH_FNV1A_32, SLICE("caf\xc3\xa9")));
	ck_assert_uint_eq(hash_fnv1a_32_unsigned(7, SLICE("")), 7);
}
END_TEST

/* `tag` of two bytes; any other text is a stop. */
static struct hash_cut cut_of(const char *text)
{
	struct hash_cut cut = { 0 };
	if (strlen(text) == 2) memcpy(cut.tag, text, 2);
	else strcpy(cut.stop, text);
	return cut;
}

static const struct {
	const char *tag, *key, *want;
} tags[] = {
	{ "{}", "{user}:1", "user" },
	{ "{}", "a{b}c{d}e", "b" },
	{ "{}", "{}x{a}", "{}x{a}" },
	{ "{}", "x{{n}}y", "{n" },
	{ "{}", "}{", "}{" },
	{ "{}", "}{a}", "a" },
	{ "{}", "{open", "{open" },
	{ "{}", "shut}", "shut}" },
	{ "{}", "x{", "x{" },
	{ "{}", "", "" },
	{ "$$", "$a$b", "a" },
	{ "$$", "$$a$", "$$a$" },
	{ "$$", "$", "$" },
	{ "[]", "{a}[b]", "b" },
	{ "", "{user}:1", "{user}:1" },
	{ "|#|", "a:b|#|v", "a:b" },
	{ "|#|", "a|#|b|#|c", "a" },
	{ "|#|", "|#|v", "" },
	{ "|#|", "a|#", "a|#" },
	{ "|#|", "a||#|", "a|" },
	{ "|#|", "", "" },
};

START_TEST(tag_rules)
{
	const struct hash_cut cut = cut_of(tags[_i].tag);
	struct slice got = hash_cut_apply(slice_of(tags[_i].key), &cut);
	ck_assert_msg(slice_eq(got, slice_of(tags[_i].want)), "tag %s of %s is %.*s, not %s",
		      tags[_i].tag, tags[_i].key, (int)got.n, got.p, tags[_i].want);
}
END_TEST

START_TEST(tag_stays_inside_key)
{
	/* the closing byte lies beyond the slice */
	const struct hash_cut cut = cut_of("{}"), stop = cut_of("|#|");
	struct slice key = { "{abc}", 4 };
	ck_assert(slice_eq(hash_cut_apply(key, &cut), key));
	key.n = 1;
	ck_assert(slice_eq(hash_cut_apply(key, &cut), key));
	key = (struct slice){ "a|#|", 3 };
	ck_assert(slice_eq(hash_cut_apply(key, &stop), key));
	ck_assert_uint_eq(hash_cut_apply((struct slice){ NULL, 0 }, &cut).n, 0);
	/* binary keys */
	ck_assert(slice_eq(hash_cut_apply(SLICE("\0{\0}\0"), &cut), SLICE("\0")));
}
END_TEST

/* --- mcrouter's hashes --------------------------------------------------------------------- */

static json_t *mcrouter_load(const char *file)
{
	char path[128];
	snprintf(path, sizeof(path), "tests/data/%s.json", file);
	json_error_t error;
	json_t *root = json_load_file(path, 0, &error);
	ck_assert_msg(root != NULL, "%s: %s", path, error.text);
	ck_assert_uint_ge(json_array_size(json_object_get(root, "keys")), 200);
	return root;
}

/* An exact heap copy lets the sanitizer see a read past the end. */
static struct slice copy_key(const json_t *key)
{
	const size_t n = json_string_length(key);
	char *copy = malloc(n ? n : 1);
	memcpy(copy, json_string_value(key), n);
	return (struct slice){ copy, n };
}

START_TEST(ch3)
{
	json_t *root = mcrouter_load("furc"), *index = json_object_get(root, "index"), *want, *key;
	const char *count;
	size_t i;
	ck_assert_uint_ge(json_object_size(index), 8);
	json_object_foreach (index, count, want) {
		const uint32_t n = (uint32_t)atoi(count);
		json_array_foreach (json_object_get(root, "keys"), i, key) {
			struct slice k = copy_key(key);
			const uint32_t got = hash_ch3(k, n);
			ck_assert_msg(got == json_integer_value(json_array_get(want, i)),
				      "%u servers, %.40s: %u", n, k.p, got);
			free((char *)k.p);
		}
	}
	json_decref(root);
}
END_TEST

/* test_ring.c has the servers for these sums, but builds no ring of 8,388,608. */
START_TEST(crc32_of_mcrouter)
{
	json_t *root = mcrouter_load("mcrouter_crc32"), *key;
	const json_t *sums = json_object_get(root, "crc32");
	const json_t *places = json_object_get(json_object_get(root, "index"), "8388608");
	size_t i;
	json_array_foreach (json_object_get(root, "keys"), i, key) {
		const uint32_t sum = hash_crc32a(slice_of(json_string_value(key)));
		ck_assert_uint_eq(sum, json_integer_value(json_array_get(sums, i)));
		ck_assert_uint_eq(sum % 8388608, json_integer_value(json_array_get(places, i)));
	}
	json_decref(root);
}
END_TEST

typedef uint32_t rival_fn(struct slice key, const struct hash_rival *rivals, uint32_t count);

/* One set of a file: what `fn` chooses must be what stands under `name`. */
static void choose_all(const json_t *root, const json_t *set, const char *name, rival_fn *fn)
{
	struct hash_rival rivals[100] = { 0 };
	const json_t *weights = json_object_get(set, "weights"),
		     *names = json_object_get(set, "tags");
	const json_t *want = json_object_get(set, name), *key;
	const size_t count = json_array_size(weights);
	size_t i;
	ck_assert(want && count > 1 && count <= 100);
	for (i = 0; i < count; i++) {
		rivals[i].weight = json_number_value(json_array_get(weights, i));
		if (names)
			rivals[i].name =
			    hash_rival_name(slice_of(json_string_value(json_array_get(names, i))));
	}
	json_array_foreach (json_object_get(root, "keys"), i, key) {
		struct slice k = copy_key(key);
		const uint32_t got = fn(k, rivals, (uint32_t)count);
		ck_assert_msg(got == json_integer_value(json_array_get(want, i)),
			      "%s of %zu, %.40s: %u", name, count, k.p, got);
		free((char *)k.p);
	}
}

START_TEST(rivals)
{
	json_t *root = mcrouter_load("mcrouter_weighted"), *set;
	size_t i;
	ck_assert_uint_ge(json_array_size(json_object_get(root, "sets")), 6);
	json_array_foreach (json_object_get(root, "sets"), i, set) {
		choose_all(root, set, "WeightedCh3", hash_weighted_ch3);
		choose_all(root, set, "WeightedCh4_removed_upstream_2025", hash_weighted_ch4);
	}
	json_decref(root);

	root = mcrouter_load("mcrouter_rendezvous");
	ck_assert_uint_ge(json_array_size(json_object_get(root, "sets")), 3);
	json_array_foreach (json_object_get(root, "sets"), i, set) {
		choose_all(root, set, "Rendezvous", hash_rendezvous);
		choose_all(root, set, "WeightedRendezvous", hash_weighted_rendezvous);
	}
	json_decref(root);
}
END_TEST

/* Redis has keys that are longer than any of mcrouter's. */
START_TEST(weighted_ch3_takes_long_keys)
{
	enum { KEYS = 2000, LENGTH = 2000 };
	const struct hash_rival two[2] = { { .weight = 1 }, { .weight = 0.25 } };
	static char key[LENGTH];
	int second = 0;
	memset(key, 'x', sizeof(key));
	for (int i = 0; i < KEYS; i++) {
		snprintf(key, 16, "%d", i);
		second += (int)hash_weighted_ch3((struct slice){ key, LENGTH }, two, 2);
	}
	/* a fifth of them: 400, deviation 18 */
	ck_assert(second > 300 && second < 500);
}
END_TEST

int main(void)
{
	Suite *s = suite_create("hash");
	TCase *t = tcase_create("hash");
	tcase_add_loop_test(t, golden_text_keys, 0, HASH_FNV1A_64_ARM);
	tcase_add_loop_test(t, golden_binary_keys, 0, HASH_FNV1A_64_ARM);
	tcase_add_loop_test(t, golden_servers_on_arm, 0, HASH_FNV1A_64_ARM);
	tcase_add_test(t, names_round_trip);
	tcase_add_test(t, null_empty_key);
	tcase_add_test(t, md5_equals_libcrypto);
	tcase_add_test(t, fnv1a_unsigned);
	tcase_add_loop_test(t, tag_rules, 0, sizeof(tags) / sizeof(tags[0]));
	tcase_add_test(t, tag_stays_inside_key);
	tcase_add_test(t, ch3);
	tcase_add_test(t, crc32_of_mcrouter);
	tcase_add_test(t, rivals);
	tcase_add_test(t, weighted_ch3_takes_long_keys);
	suite_add_tcase(s, t);

	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
