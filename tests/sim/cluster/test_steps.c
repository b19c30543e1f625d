/* The order and the times of a ring change, at default options: what happens at each of its steps,
 * and how long it waits for a host. */
#include <check.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/cluster/cluster.h"

enum { KEYS = 30, LEASE_S = 60 };

static const char *const phases[] = { "prepare", "hold", "dual", "drain" };
enum { PHASES = sizeof(phases) / sizeof(phases[0]) };

static void write_keys(char value)
{
	for (int i = 0; i < KEYS; i++)
		ck_assert_str_eq(cluster_ask("set %02d-key 0 0 1\r\n%c\r\n", i, value),
				 "STORED\r\n");
}

static void expect_keys(char value)
{
	char answer[64];
	for (int i = 0; i < KEYS; i++) {
		snprintf(answer, sizeof(answer), "VALUE %02d-key 0 1\r\n%c\r\nEND\r\n", i, value);
		ck_assert_str_eq(cluster_ask("get %02d-key\r\n", i), answer);
	}
}

static bool is_in(const char *phase)
{
	char quoted[16];
	snprintf(quoted, sizeof(quoted), "\"%s\"", phase);
	return strstr(cluster_read("pools/main/state"), quoted) != NULL;
}

/* Returns at the moment when the coordinator has written that phase. */
static void step_to(const char *phase)
{
	for (int steps = 0; !is_in(phase); steps++) {
		ck_assert_int_lt(steps, 20);
		cluster_await_step();
	}
}

static void start(uint64_t seed, const char *agent_lines)
{
	cluster_start(seed);
	cluster_configure_agents(agent_lines);
	cluster_start_agent("boss", true);
	cluster_start_agent("web", false);
	cluster_start_agent("other", false);
	cluster_resize_pool(3);
	cluster_await(cluster_has_settled(3), 10);
	cluster_start_proxy("web");
	write_keys('a');
}

static void finish(uint32_t servers, char value)
{
	cluster_await(cluster_has_settled(servers), 120);
	expect_keys(value);
	free(cluster_stop());
}

START_TEST(the_coordinator_dies_right_after_each_step)
{
	start(_i, "");
	cluster_resize_pool(4);
	step_to(phases[_i]);
	cluster_kill_agent("boss");
	expect_keys('a');
	cluster_start_agent("boss", true);
	finish(4, 'a');
}
END_TEST

START_TEST(an_abort_at_each_step_keeps_the_newest_values)
{
	start(_i, "");
	cluster_resize_pool(4);
	step_to(phases[_i]);
	json_t *state = json_loads(cluster_read("pools/main/state"), 0, NULL);
	char wish[64];
	snprintf(wish, sizeof(wish), "{\"epoch\":%lld,\"wish\":\"abort\"}",
		 json_integer_value(json_object_get(state, "epoch")));
	json_decref(state);
	cluster_write("pools/main/wish", wish);
	write_keys('b');
	finish(3, 'b');
}
END_TEST

START_TEST(hold_ends_after_two_seconds_if_a_host_does_not_follow)
{
	start(1, "");
	cluster_resize_pool(4);
	step_to("hold");
	cluster_pause_agent("other", true);
	const double began = cluster_seconds();
	step_to("prepare");
	ck_assert_double_ge(cluster_seconds() - began, 2);
	ck_assert_double_lt(cluster_seconds() - began, 2.5);
	write_keys('b');
	cluster_pause_agent("other", false);
	finish(4, 'b');
}
END_TEST

START_TEST(a_dead_host_is_passed_over_only_when_its_proxy_has_lost_its_lease)
{
	start(1, "");
	cluster_resize_pool(4);
	step_to("dual");
	cluster_kill_agent("web");
	const double began = cluster_seconds();
	step_to("drain");
	ck_assert_double_gt(cluster_seconds() - began, LEASE_S);
	int moved = 0;
	for (int i = 0; i < KEYS; i++) {
		char key[16];
		snprintf(key, sizeof(key), "%02d-key", i);
		if (cluster_owner(key, 4) == cluster_owner(key, 3)) continue;
		ck_assert_str_ne(cluster_ask("set %s 0 0 1\r\nb\r\n", key), "STORED\r\n");
		moved++;
	}
	ck_assert_int_gt(moved, 0);
	cluster_start_agent("web", false);
	cluster_pass_ms(5000);
	finish(4, 'a');
}
END_TEST

START_TEST(a_silent_host_is_deregistered_only_after_the_longest_lease)
{
	start(1, "deregister_after_ms: 5000\n");
	cluster_kill_agent("other");
	const double began = cluster_seconds();
	cluster_resize_pool(4);
	cluster_await(cluster_read("agents/other") == NULL, 100);
	ck_assert_double_gt(cluster_seconds() - began, 1.1 * LEASE_S);
	finish(4, 'a');
}
END_TEST

int main(void)
{
	Suite *s = suite_create("steps of a simulated cluster");
	TCase *t = tcase_create("three servers become four");
	tcase_add_loop_test(t, the_coordinator_dies_right_after_each_step, 0, PHASES);
	tcase_add_loop_test(t, an_abort_at_each_step_keeps_the_newest_values, 0, PHASES);
	tcase_add_test(t, hold_ends_after_two_seconds_if_a_host_does_not_follow);
	tcase_add_test(t, a_dead_host_is_passed_over_only_when_its_proxy_has_lost_its_lease);
	tcase_add_test(t, a_silent_host_is_deregistered_only_after_the_longest_lease);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_ENV);
	const int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
