/* The UTF-8 decoder accepts exactly the texts that jansson accepts. */
#include "common/base/utf8.h"

#include <check.h>
#include <jansson.h>

static const struct {
	const char *text;
	struct utf8_char want;
} cases[] = {
	{ "", { 0, 0 } },
	{ "ab", { 'a', 1 } },
	{ "a\x80", { 'a', 1 } },
	{ "\xc2\x80", { 0x80, 2 } },
	{ "\xe2\x82\xac!", { 0x20ac, 3 } },
	{ "\xf4\x8f\xbf\xbf", { 0x10ffff, 4 } },
	{ "\xe2\x82", { 0, 0 } },
};

START_TEST(the_first_character_is_decoded)
{
	const struct utf8_char c = utf8_decode(slice_of(cases[_i].text));
	ck_assert_uint_eq(c.code, cases[_i].want.code);
	ck_assert_uint_eq(c.bytes, cases[_i].want.bytes);
}
END_TEST

static bool is_valid(const char *text, size_t n)
{
	for (size_t at = 0, bytes; at < n; at += bytes) {
		bytes = utf8_decode((struct slice){ text + at, n - at }).bytes;
		if (bytes == 0) return false;
	}
	return true;
}

/* The first two bytes decide whether a form is overlong, a surrogate, or too large. */
START_TEST(jansson_agrees)
{
	for (unsigned pair = 0; pair <= 0xffff; pair++) {
		const char text[] = { (char)(pair >> 8u), (char)pair, (char)0x80, (char)0xbf };
		for (size_t n = 1; n <= sizeof(text); n++) {
			json_t *string = json_stringn(text, n);
			if (is_valid(text, n) != (string != NULL))
				ck_abort_msg("%zu bytes that begin with %04x", n, pair);
			json_decref(string);
		}
	}
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("utf8");
	TCase *t = tcase_create("utf8");
	tcase_add_loop_test(t, the_first_character_is_decoded, 0, sizeof(cases) / sizeof(cases[0]));
	tcase_add_test(t, jansson_agrees);
	suite_add_tcase(suite, t);
	SRunner *r = srunner_create(suite);
	srunner_run_all(r, CK_ENV);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
