/* When a job sends a request to a Redis server, and how large. No server runs: the tests set what
 * the job knows about one, and give it the time. */
#include <check.h>

#include "agent/move/servers/requests.h"
#include "common/base/clock.h"

static struct io_loop loop;
static struct mover_job job;
static struct mover_node node;
static struct mover_batch_pace restores;
static uint64_t now_us;

/* A server nearby. It counts as having clients, as it has not shown otherwise. */
static void setup(void)
{
	ck_assert(io_loop_init(&loop));
	job = (struct mover_job){ .protocol = PROTOCOL_REDIS, .limits.latency_max_ms = 50 };
	node = (struct mover_node){ .m = &job, .latency.fastest_ping_us = 100 };
	node.ping = (struct server_conn *)&loop; /* only compared with NULL */
	restores = (struct mover_batch_pace){ .node = &node, .step = BATCH_RESTORE };
	io_timer_init(&job.share_timer, &loop, NULL, NULL);
	now_us = clock_now_us();
}

static void teardown(void)
{
	io_timer_stop(&job.share_timer);
	io_loop_fini(&loop);
}

static uint32_t batch_keys(void)
{
	return mover_request_sizes(&node, now_us)->batch_keys;
}

START_TEST(a_server_with_clients_gets_one_request_at_a_time)
{
	ck_assert(mover_may_send(&node, now_us));
	node.requests.under_way = 1;
	ck_assert(!mover_may_send(&node, now_us));
	ck_assert(!mover_may_list(&node, now_us));
	ck_assert_uint_eq(batch_keys(), 48);
}
END_TEST

START_TEST(other_servers_get_several_and_larger_ones)
{
	node.requests.under_way = 1;
	node.latency.fastest_ping_us = 2000;
	ck_assert(mover_may_send(&node, now_us));
	ck_assert_uint_eq(batch_keys(), 64);

	node.latency.fastest_ping_us = 100;
	job.limits.keys_per_s = 1000;
	ck_assert(mover_may_send(&node, now_us));
	ck_assert_uint_eq(batch_keys(), 64);

	node.latency.clients.is_known = true; /* no clients */
	ck_assert_uint_eq(batch_keys(), 256);
	job.limits.keys_per_s = 0;
	ck_assert(mover_may_send(&node, now_us));
	ck_assert_uint_eq(batch_keys(), 512);
}
END_TEST

/* Runs a batch whose keys take `key_us` each, and returns the size of the next one. */
static uint32_t run_batch(uint64_t key_us, uint64_t delay_us)
{
	struct mover_batch_pace *b = &restores;
	const uint32_t keys = mover_request_keys(b, now_us);
	b->sent_us = now_us;
	now_us += node.latency.last_ping_us[0] + keys * key_us + delay_us;
	mover_request_done(b, keys, now_us);
	return mover_request_keys(b, now_us);
}

/* _i: the time of a PING, in units of 400 us. */
START_TEST(a_batch_is_sized_by_its_time)
{
	node.latency.last_ping_us[0] = node.latency.last_ping_us[1] = 400 * (uint64_t)_i;
	ck_assert_uint_eq(run_batch(2, 0), 2 * BATCH_FIRST_KEYS);
	for (int i = 0; i < 5; i++) run_batch(2, 0);
	ck_assert_uint_eq(run_batch(2, 20000), 48); /* two late answers prove nothing */
	ck_assert_uint_eq(run_batch(2, 20000), 48);
	for (int i = 0; i < 2; i++) run_batch(28, 0);
	ck_assert_uint_eq(run_batch(28, 0), BATCH_US / 28);
	for (int i = 0; i < 2; i++) run_batch(5000, 0);
	ck_assert_uint_eq(run_batch(5000, 0), BATCH_MIN_KEYS);
	for (int i = 0; i < 3; i++) run_batch(2, 0);
	ck_assert_uint_eq(run_batch(2, 0), 48);
}
END_TEST

START_TEST(scans_and_batches_alternate)
{
	node.requests.has_listed_last = true;
	ck_assert(mover_may_list(&node, now_us));
	node.requests.keys_waiting = 1;
	ck_assert(!mover_may_list(&node, now_us));
	node.requests.has_listed_last = false;
	ck_assert(mover_may_list(&node, now_us));
}
END_TEST

START_TEST(the_job_wakes_when_it_has_time_again)
{
	node.latency.share =
	    (struct time_share){ .is_idle = _i, .credit_us = -300, .at_us = now_us };
	ck_assert(!mover_may_send(&node, now_us));
	ck_assert(io_timer_armed(&job.share_timer));
	const uint64_t wait_us = share_wait_us(&node.latency.share);
	ck_assert_double_eq_tol((double)wait_us, _i ? 910 : 1500, 10);
	ck_assert(mover_may_send(&node, now_us + wait_us));
}
END_TEST

START_TEST(a_long_wait_behind_clients_causes_no_long_pause)
{
	node.latency.share = (struct time_share){ .at_us = now_us, .credit_us = -60000 };
	ck_assert(!mover_may_send(&node, now_us));
	ck_assert(mover_may_send(&node, now_us + 16000));
}
END_TEST

START_TEST(a_server_is_idle_if_it_works_at_most_half_of_the_time)
{
	struct server_cpu cpu = { 0 };
	ck_assert(!cpu_sample_is_idle(&cpu, 1000000, 5000)); /* not known yet */
	ck_assert(cpu_sample_is_idle(&cpu, 1200000, 105000));
	ck_assert(!cpu_sample_is_idle(&cpu, 1400000, 206000));
	ck_assert(!cpu_sample_is_idle(&cpu, 1600000, 1000)); /* restarted */
	ck_assert(cpu_sample_is_idle(&cpu, 1800000, 2000));
}
END_TEST

START_TEST(an_idle_server_gives_a_larger_share)
{
	struct time_share share = { .is_idle = _i };
	uint64_t at_us = 0, used_us = 0;
	while (at_us < 10000000) {
		const bool asks = share_allows(&share, at_us, used_us);
		at_us += asks ? 300 : share_wait_us(&share);
		used_us += asks ? 300 : 0;
	}
	ck_assert_double_eq_tol((double)used_us / (double)at_us, _i ? 0.33 : 0.2, 0.005);
}
END_TEST

int main(void)
{
	Suite *s = suite_create("mover_requests");
	TCase *t = tcase_create("requests");
	tcase_add_checked_fixture(t, setup, teardown);
	tcase_add_test(t, a_server_with_clients_gets_one_request_at_a_time);
	tcase_add_test(t, other_servers_get_several_and_larger_ones);
	tcase_add_loop_test(t, a_batch_is_sized_by_its_time, 0, 2);
	tcase_add_test(t, scans_and_batches_alternate);
	tcase_add_loop_test(t, the_job_wakes_when_it_has_time_again, 0, 2);
	tcase_add_test(t, a_long_wait_behind_clients_causes_no_long_pause);
	tcase_add_test(t, a_server_is_idle_if_it_works_at_most_half_of_the_time);
	tcase_add_loop_test(t, an_idle_server_gives_a_larger_share, 0, 2);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_ENV);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
