/* Which scripts are remembered, and which are forgotten first. */
#include "proxy/shared/scripts.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>

static struct scripts *s;

static void setup(void)
{
	s = scripts_new();
}

static void teardown(void)
{
	scripts_free(&s);
	ck_assert_ptr_null(s);
}

static struct script_digest digest(const char *digits)
{
	struct script_digest d;
	ck_assert(script_digest_read(slice_of(digits), &d));
	return d;
}

/* Of "return 1" and "return 2". */
static const char one[] = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db";
static const char two[] = "7F923F79FE76194C868D7E1D0820DE36700EB649";

static bool has(const char *digits, const char *text)
{
	const struct script_digest d = digest(digits);
	struct scratch out = { 0 };
	bool found = scripts_find(s, &d, &out);
	if (found) ck_assert(slice_eq(scratch_slice(&out), slice_of(text)));
	scratch_fini(&out);
	return found;
}

static void add_others(int count)
{
	char text[32];
	for (int i = 0; i < count; i++) {
		snprintf(text, sizeof(text), "return 'other %d'", i);
		scripts_add(s, slice_of(text), false);
	}
}

START_TEST(they_are_found_by_digest)
{
	struct script_digest d;
	ck_assert(!has(one, ""));
	scripts_add(s, SLICE("return 1"), true);
	scripts_add(s, SLICE("return 2"), false);
	ck_assert(has(one, "return 1") && has(two, "return 2"));
	ck_assert(!script_digest_read(SLICE("e0e1"), &d));
	ck_assert(!script_digest_read(SLICE("x0e1f9fabfc9d4800c877a703b823ac0578ff8db"), &d));
}
END_TEST

START_TEST(those_that_nobody_names_go_first)
{
	scripts_add(s, SLICE("return 1"), true);
	scripts_add(s, SLICE("return 2"), false);
	add_others(1022);
	ck_assert(has(one, "return 1"));
	add_others(1023);
	ck_assert(has(one, "return 1") && !has(two, ""));
}
END_TEST

START_TEST(their_bytes_are_bounded)
{
	enum { MIB = 1024 * 1024 };
	char *large = calloc(1, 9 * MIB);
	scripts_add(s, SLICE("return 1"), true);
	scripts_add(s, (struct slice){ large, 9 * MIB }, true); /* not kept */
	ck_assert(has(one, "return 1"));
	scripts_add(s, (struct slice){ large, 8 * MIB }, true);
	ck_assert(!has(one, ""));
	free(large);
}
END_TEST

START_TEST(the_version_tells_of_changes)
{
	ck_assert_uint_eq(scripts_version(s), 0);
	scripts_expect(s);
	uint64_t before = scripts_version(s);
	ck_assert_uint_ne(before, 0);
	scripts_expect(s);
	ck_assert_uint_eq(scripts_version(s), before);
	scripts_add(s, SLICE("return 1"), true);
	ck_assert_uint_gt(scripts_version(s), before);
	before = scripts_version(s);
	scripts_add(s, SLICE("return 1"), true);
	ck_assert_uint_eq(scripts_version(s), before);
	scripts_forget(s);
	ck_assert_uint_ne(scripts_version(s) >> 32, before >> 32);
	ck_assert(!has(one, ""));
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("scripts");
	TCase *t = tcase_create("scripts");
	tcase_add_checked_fixture(t, setup, teardown);
	tcase_add_test(t, they_are_found_by_digest);
	tcase_add_test(t, those_that_nobody_names_go_first);
	tcase_add_test(t, their_bytes_are_bounded);
	tcase_add_test(t, the_version_tells_of_changes);
	suite_add_tcase(suite, t);
	SRunner *r = srunner_create(suite);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
