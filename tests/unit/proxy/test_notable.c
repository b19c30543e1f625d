/* Which slow requests are kept, and which keys count as hot. */
#include "proxy/stats/notable.h"

#include <check.h>
#include <stdio.h>

enum { SECOND = 1000000, MINUTE = 60 * SECOND };

static struct notable *n;
static struct slow_request slow[NOTABLE_SLOW];
static struct hot_share hot[NOTABLE_HOT];

static void setup(void)
{
	n = notable_new();
}

static void teardown(void)
{
	notable_free(&n);
	ck_assert_ptr_null(n);
}

static void add_slow(uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		notable_add_slow(n, &(struct slow_request){ .took_us = 1000 + i });
}

/* A key was asked for `times` times, at `now_us`. */
static void ask(const char *key, uint64_t hash, uint64_t times, uint64_t now_us)
{
	struct hot_key sample = { .hash = hash, .count = 1, .key = noted_key(slice_of(key)) };
	for (uint64_t i = 0; i < times; i++) notable_add_hot(n, &sample, 1, now_us);
}

START_TEST(the_latest_slow_requests_are_kept)
{
	ck_assert_uint_eq(notable_slow(n, slow), 0);
	add_slow(3);
	ck_assert_uint_eq(notable_slow(n, slow), 3);
	ck_assert_uint_eq(slow[0].took_us, 1002);
	ck_assert_uint_eq(slow[2].id, 0);
	add_slow(NOTABLE_SLOW + 5);
	ck_assert_uint_eq(notable_slow_count(n), NOTABLE_SLOW);
	ck_assert_uint_eq(notable_slow(n, slow), NOTABLE_SLOW);
	for (uint32_t i = 0; i < NOTABLE_SLOW; i++)
		ck_assert_uint_eq(slow[i].id, 3 + NOTABLE_SLOW + 4 - i);
}
END_TEST

START_TEST(after_a_reset_numbers_go_on)
{
	add_slow(2);
	notable_reset_slow(n);
	ck_assert_uint_eq(notable_slow_count(n), 0);
	ck_assert_uint_eq(notable_slow(n, slow), 0);
	add_slow(1);
	ck_assert_uint_eq(notable_slow(n, slow), 1);
	ck_assert_uint_eq(slow[0].id, 2);
}
END_TEST

START_TEST(a_long_key_is_cut_and_says_so)
{
	char key[NOTABLE_KEY_BYTES + 10];
	struct scratch text = { 0 };
	memset(key, 'k', sizeof(key));
	struct noted_key k = noted_key((struct slice){ key, NOTABLE_KEY_BYTES });
	noted_key_put(&k, &text);
	ck_assert_uint_eq(text.n, NOTABLE_KEY_BYTES);
	scratch_clear(&text);
	k = noted_key((struct slice){ key, sizeof(key) });
	noted_key_put(&k, &text);
	scratch_put(&text, "", 1);
	ck_assert_str_eq(text.p + NOTABLE_KEY_BYTES, "... (10 more bytes)");
	scratch_fini(&text);
}
END_TEST

/* Two keys have a half and a tenth of the requests; all others are asked for once. */
START_TEST(hot_keys_are_found_among_thousands)
{
	char name[16];
	for (uint32_t i = 0; i < 4000; i++) {
		if (i % 2 == 0) ask("hot", 1, 1, SECOND);
		else if (i % 10 == 1) ask("warm", 2, 1, SECOND);
		else {
			snprintf(name, sizeof(name), "k%u", i);
			ask(name, 100 + i, 1, SECOND);
		}
	}
	ck_assert_uint_eq(notable_hot(n, SECOND, hot), 2);
	ck_assert_mem_eq(hot[0].key.text, "hot", 3);
	ck_assert_double_eq_tol(hot[0].percent, 50, 1);
	ck_assert_mem_eq(hot[1].key.text, "warm", 4);
	ck_assert_double_eq_tol(hot[1].percent, 10, 2);
}
END_TEST

START_TEST(few_samples_make_no_hot_key)
{
	ask("a", 1, 2, SECOND);
	ck_assert_uint_eq(notable_hot(n, SECOND, hot), 0);
	ask("a", 1, 1, SECOND);
	ck_assert_uint_eq(notable_hot(n, SECOND, hot), 1);
}
END_TEST

START_TEST(what_was_hot_is_forgotten)
{
	ask("old", 1, 1000, SECOND);
	ask("new", 2, 20, SECOND + MINUTE / 2);
	ck_assert_uint_eq(notable_hot(n, SECOND + MINUTE / 2, hot), 2);
	ck_assert_double_eq_tol(hot[0].per_s, 1000.0 / 30, 1);
	ck_assert_uint_eq(notable_hot(n, SECOND + MINUTE, hot), 1);
	ck_assert_mem_eq(hot[0].key.text, "new", 3);
	ck_assert_double_eq(hot[0].percent, 100);
	ck_assert_uint_eq(notable_hot(n, SECOND + 60 * (uint64_t)MINUTE, hot), 0);
}
END_TEST

int main(void)
{
	Suite *s = suite_create("notable");
	TCase *t = tcase_create("notable");
	tcase_add_checked_fixture(t, setup, teardown);
	tcase_add_test(t, the_latest_slow_requests_are_kept);
	tcase_add_test(t, after_a_reset_numbers_go_on);
	tcase_add_test(t, a_long_key_is_cut_and_says_so);
	tcase_add_test(t, hot_keys_are_found_among_thousands);
	tcase_add_test(t, few_samples_make_no_hot_key);
	tcase_add_test(t, what_was_hot_is_forgotten);
	suite_add_tcase(s, t);
	SRunner *runner = srunner_create(s);
	srunner_run_all(runner, CK_NORMAL);
	int failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	return failed != 0;
}
