/* Any name reaches the program as one word, and the advice fits the pool. */
#include "common/model/pool/advice.h"

#include <check.h>
#include <stdio.h>

#include "common/model/pool/diagnosis.h"

static const struct {
	const char *name, *word;
} words[] = {
	{ "10.0.0.1:6379", "10.0.0.1:6379" },
	{ "", "''" },
	{ "a b", "'a b'" },
	{ "it's", "'it'\\''s'" },
	{ "[::1]:6379", "'[::1]:6379'" },
	{ "$(reboot)", "'$(reboot)'" },
	{ "~", "'~'" },
	{ "caf\xc3\xa9", "'caf\xc3\xa9'" },
	{ "a\xc2\x9b'", "$'a\\xc2\\x9b\\x27'" },
};

START_TEST(a_name_is_one_word)
{
	struct scratch out = { 0 };
	advice_put_word(slice_of(words[_i].name), &out);
	scratch_put(&out, "", 1);
	ck_assert_str_eq(out.p, words[_i].word);
	scratch_fini(&out);
}
END_TEST

START_TEST(options_come_before_a_name_that_looks_like_one)
{
	const struct advice_names names = { .pool = "p", .server = "-x" };
	const struct advice_text lose = advice_text_of(ADVICE_LOSE_SERVER, &names);
	ck_assert_str_eq(lose.text, "bring it back; if -x is gone for good: "
				    "twinringctl transition lose --yes -- p -x");
}
END_TEST

static const char replicated[] =
    "{\"s\": {\"primary\": \"h:2\", \"copies\": [{\"address\": \"h:1\", \"role\": \"away\"},"
    "{\"address\": \"h:2\", \"role\": \"primary\"}, {\"address\": \"h:3\", \"role\": "
    "\"syncing\"}]}}";

START_TEST(a_fault_is_about_the_present_primary)
{
	struct arena a = { 0 };
	const struct diagnosis_context scene = {
		.name = "p",
		.shards = shard_statuses_read(&a, arena_hold(&a, json_loads(replicated, 0, NULL))),
	};
	struct pool_fault fault = {
		.error = "BUSY", .server = "s", .address = "h:1", .primary = "h:1"
	};
	ck_assert(diagnosis_is_outdated(&scene, &fault));
	fault.primary = "10.0.0.2:2";
	ck_assert(!diagnosis_is_outdated(&scene, &fault));
	diagnosis_add(&a, &scene, &fault);
	ck_assert_str_eq(fault.help, "stop the script: redis-cli -h h -p 2 script kill");
	fault.error = "unconfirmed";
	diagnosis_add(&a, &scene, &fault);
	ck_assert_str_eq(pool_fault_sentence(&a, &fault),
			 "s has no replica that confirms writes in time (too slow: h:3)");
	arena_fini(&a);
}
END_TEST

int main(void)
{
	Suite *s = suite_create("advice");
	TCase *t = tcase_create("advice");
	tcase_add_loop_test(t, a_name_is_one_word, 0, sizeof(words) / sizeof(words[0]));
	tcase_add_test(t, options_come_before_a_name_that_looks_like_one);
	tcase_add_test(t, a_fault_is_about_the_present_primary);
	suite_add_tcase(s, t);
	SRunner *runner = srunner_create(s);
	srunner_run_all(runner, CK_NORMAL);
	int failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	return failed != 0;
}
