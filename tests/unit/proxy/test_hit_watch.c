/* When hits count as collapsed. */
#include <check.h>
#include <stdlib.h>

#include "proxy/stats/hit_watch.h"

static struct hit_watch watch;
static uint64_t hits, misses, now_s;

static void setup(void)
{
	watch = (struct hit_watch){ 0 };
	hits = misses = now_s = 0;
}

/* Returns in how many of these seconds there was a collapse. */
static int read_for(int seconds, int found, int missed)
{
	int collapsed = 0;
	for (int i = 0; i < seconds; i++) {
		hits += (uint64_t)found;
		misses += (uint64_t)missed;
		now_s++;
		hit_watch_check(&watch, hits, misses, now_s * 1000000, now_s * 1000);
		collapsed += watch.is_collapsed;
	}
	return collapsed;
}

START_TEST(a_collapse_lasts_until_the_cache_is_warm)
{
	read_for(20, 100, 0);
	ck_assert_int_eq(read_for(5, 3, 97), 1);
	ck_assert(watch.usual_percent == 100 && watch.percent == 3 && watch.since_ms == 21000);
	ck_assert_int_eq(read_for(300, 60, 40), 300);
	ck_assert_int_eq(read_for(10, 80, 20), 2);
}
END_TEST

START_TEST(a_collapse_ends_without_reads_or_when_it_has_become_usual)
{
	read_for(600, 90, 10);
	read_for(5, 0, 100);
	ck_assert_int_eq(read_for(3000, 0, _i * 100), _i == 0 ? 59 : 899);
}
END_TEST

START_TEST(a_healthy_pool_has_none)
{
	ck_assert_int_eq(read_for(60, 0, 100), 0); /* it begins empty */
	ck_assert_int_eq(read_for(600, 30, 70), 0);
	ck_assert_int_eq(read_for(60, 5, 95), 0); /* it never had many hits */
	ck_assert_int_eq(read_for(2000, 95, 5), 0);
	ck_assert_int_eq(read_for(4, 0, 1000), 0); /* a burst of new keys */
	ck_assert_int_eq(read_for(60, 60, 40), 0); /* a third of the servers is out */
	ck_assert_int_eq(read_for(100, 0, 1), 0);  /* nearly idle */
}
END_TEST

int main(void)
{
	Suite *s = suite_create("hit_watch");
	TCase *t = tcase_create("hit_watch");
	tcase_add_checked_fixture(t, setup, NULL);
	tcase_add_test(t, a_collapse_lasts_until_the_cache_is_warm);
	tcase_add_loop_test(t, a_collapse_ends_without_reads_or_when_it_has_become_usual, 0, 2);
	tcase_add_test(t, a_healthy_pool_has_none);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_ENV);
	const int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed > 0 ? EXIT_FAILURE : EXIT_SUCCESS;
}
