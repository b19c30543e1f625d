/* give_way(), with a scheduler that the test plays. */
#include <check.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/clock.h"

enum { SLICE_US = 5000, WORK_US = 50, ROUNDS = 400 };

static unsigned yields;

/* Another program computes, and takes a whole time slice. */
int sched_yield(void)
{
	yields++;
	return usleep(SLICE_US);
}

START_TEST(a_thread_works_as_long_as_it_has_waited)
{
	const uint64_t began_us = clock_now_us();
	for (unsigned i = 0; i < ROUNDS; i++) {
		const uint64_t until_us = clock_now_us() + WORK_US;
		while (clock_now_us() < until_us) continue;
		give_way();
	}
	ck_assert_uint_ge(yields, 1);
	ck_assert_uint_le(yields, 1 + (clock_now_us() - began_us) / SLICE_US / 2);
	ck_assert_uint_lt(yields, ROUNDS);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("give_way");
	TCase *tests = tcase_create("give_way");
	tcase_add_test(tests, a_thread_works_as_long_as_it_has_waited);
	suite_add_tcase(suite, tests);
	SRunner *runner = srunner_create(suite);
	srunner_run_all(runner, CK_ENV);
	const int failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
