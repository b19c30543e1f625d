/* The latency of the last minute, and which servers are called slow. */
#include <check.h>
#include <stdlib.h>

#include "common/proto/redis/codec_resp.h"
#include "proxy/stats/fault_state.h"
#include "proxy/stats/recent.h"
#include "proxy/stats/slowness.h"

enum { SERVERS = 3, STEP_US = 2000000, QUICK_US = 200, SLOW_US = 200000 };

static struct stats *stats;
static struct stats_pool *pool;
static struct stats_server *servers[SERVERS];
static uint64_t now_us;

static void setup(void)
{
	static const char *const names[SERVERS] = { "s0", "s1", "s2" };
	stats = stats_new(2);
	pool = stats_pool_get(stats, "p", &codec_resp);
	for (int i = 0; i < SERVERS; i++) servers[i] = stats_server_get(pool, names[i]);
	now_us = 1000ULL * STEP_US;
}

static void teardown(void)
{
	for (int i = 0; i < SERVERS; i++) stats_server_unref(servers[i]);
	stats_pool_unref(pool);
	stats_free(&stats);
}

static void reply(int server, uint32_t count, uint64_t us)
{
	for (uint32_t i = 0; i < count; i++) {
		hist_record(&servers[server]->slots[i & 1].latency, us);
		hist_record(&pool->slots[i & 1].latency, us);
	}
}

/* In each step each server gives ten replies of this time; 0: none. */
static void run(uint32_t steps, uint64_t s0_us, uint64_t s1_us, uint64_t s2_us)
{
	const uint64_t us[SERVERS] = { s0_us, s1_us, s2_us };
	for (uint32_t step = 0; step < steps; step++) {
		for (int i = 0; i < SERVERS; i++) reply(i, us[i] > 0 ? 10 : 0, us[i]);
		now_us += STEP_US;
		slowness_step(pool, now_us, now_us / 1000);
	}
}

/* The reported mean; 0: the server is not slow. */
static json_int_t slow_mean_us(const char *server)
{
	json_t *report = slowness_report(stats);
	const json_t *slow = json_object_get(json_object_get(report, "p"), server);
	const json_int_t us = json_integer_value(json_object_get(slow, "mean_us"));
	json_decref(report);
	return us;
}

static void is_about(uint64_t us, uint64_t expected_us)
{
	ck_assert_uint_ge(us, expected_us);
	ck_assert_uint_le(us, expected_us + expected_us / 16);
}

START_TEST(few_slow_replies_count_beside_many_quick_ones)
{
	reply(0, 100000, QUICK_US);
	run(3, QUICK_US, 0, 0);
	is_about(recent_figures(servers[0]->recent).p99_us, QUICK_US);
	run(1, SLOW_US, 0, 0);
	is_about(recent_figures(servers[0]->recent).p50_us, QUICK_US);
	is_about(recent_figures(servers[0]->recent).p99_us, SLOW_US);
	is_about(recent_figures(pool->recent).p99_us, SLOW_US);
	run(3, SLOW_US, 0, 0);
	is_about(recent_figures(servers[0]->recent).p50_us, SLOW_US);
	ck_assert_ptr_null(servers[1]->recent);
}
END_TEST

START_TEST(a_rare_slow_reply_is_not_the_99th_percentile)
{
	reply(0, 1000, QUICK_US);
	reply(0, 5, SLOW_US);
	run(1, 0, 0, 0);
	is_about(recent_figures(servers[0]->recent).p99_us, QUICK_US);
}
END_TEST

START_TEST(replies_count_for_a_minute)
{
	run(5, SLOW_US, SLOW_US, 0);
	run(24, QUICK_US, 0, 0);
	is_about(recent_figures(servers[0]->recent).p99_us, SLOW_US);
	run(6, QUICK_US, 0, 0);
	is_about(recent_figures(servers[0]->recent).p99_us, QUICK_US);
	ck_assert(!recent_figures(servers[1]->recent).has_replies);
	now_us += 3600ULL * STEP_US; /* the process was stopped */
	run(1, 5000, 5000, 0);
	is_about(recent_figures(servers[0]->recent).p50_us, 5000);
	is_about(recent_figures(servers[1]->recent).p99_us, 5000);
}
END_TEST

START_TEST(a_server_is_slow_after_five_steps_and_well_after_three)
{
	run(4, QUICK_US, SLOW_US, QUICK_US);
	ck_assert_int_eq(slow_mean_us("s1"), 0);
	run(1, QUICK_US, SLOW_US, QUICK_US);
	ck_assert_int_eq(slow_mean_us("s1"), SLOW_US);
	ck_assert_int_eq(slow_mean_us("s0"), 0);
	run(2, QUICK_US, QUICK_US, QUICK_US);
	ck_assert_int_eq(slow_mean_us("s1"), SLOW_US);
	run(1, QUICK_US, QUICK_US, QUICK_US);
	ck_assert_int_eq(slow_mean_us("s1"), 0);
}
END_TEST

START_TEST(two_of_three_can_be_slow)
{
	run(5, SLOW_US, SLOW_US, QUICK_US);
	ck_assert_int_eq(slow_mean_us("s0"), SLOW_US);
	ck_assert_int_eq(slow_mean_us("s1"), SLOW_US);
}
END_TEST

START_TEST(a_server_must_be_much_slower_than_a_peer)
{
	static const uint64_t rows[][SERVERS] = {
		{ SLOW_US, 0, 0 },
		{ SLOW_US, SLOW_US, SLOW_US },
		{ SLOW_US, SLOW_US / 4, SLOW_US / 4 },
		{ 9000, QUICK_US, QUICK_US },
	};
	run(20, rows[_i][0], rows[_i][1], rows[_i][2]);
	ck_assert_int_eq(slow_mean_us("s0"), 0);
}
END_TEST

START_TEST(the_reported_figure_changes_seldom)
{
	run(5, SLOW_US, QUICK_US, 0);
	run(30, SLOW_US + SLOW_US / 2, QUICK_US, 0);
	ck_assert_int_eq(slow_mean_us("s0"), SLOW_US);
	run(1, SLOW_US / 4, QUICK_US, 0);
	run(10, SLOW_US, QUICK_US, 0);
	ck_assert_int_eq(slow_mean_us("s0"), SLOW_US / 4);
	run(5, SLOW_US, QUICK_US, 0);
	ck_assert_int_eq(slow_mean_us("s0"), SLOW_US);
}
END_TEST

START_TEST(a_new_primary_or_an_unused_server_is_not_slow)
{
	run(5, SLOW_US, SLOW_US, QUICK_US);
	servers[0]->faults->subject++;
	run(1, 0, 0, QUICK_US);
	ck_assert_int_eq(slow_mean_us("s0"), 0);
	ck_assert_int_eq(slow_mean_us("s1"), SLOW_US);
	run(15, 0, 0, QUICK_US);
	ck_assert_int_eq(slow_mean_us("s1"), 0);
}
END_TEST

int main(void)
{
	Suite *s = suite_create("slowness");
	TCase *t = tcase_create("slowness");
	tcase_add_checked_fixture(t, setup, teardown);
	tcase_add_test(t, few_slow_replies_count_beside_many_quick_ones);
	tcase_add_test(t, a_rare_slow_reply_is_not_the_99th_percentile);
	tcase_add_test(t, replies_count_for_a_minute);
	tcase_add_test(t, a_server_is_slow_after_five_steps_and_well_after_three);
	tcase_add_test(t, two_of_three_can_be_slow);
	tcase_add_loop_test(t, a_server_must_be_much_slower_than_a_peer, 0, 4);
	tcase_add_test(t, the_reported_figure_changes_seldom);
	tcase_add_test(t, a_new_primary_or_an_unused_server_is_not_slow);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_ENV);
	const int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed > 0 ? EXIT_FAILURE : EXIT_SUCCESS;
}
