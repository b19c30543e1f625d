/* A pool grows from three servers to four, in a cluster that is simulated as a whole. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "tests/sim/cluster/cluster.h"

enum { KEYS = 60 };

static void store_keys(void)
{
	for (int i = 0; i < KEYS; i++)
		ck_assert_str_eq(cluster_ask("set key%02d 0 0 7\r\nvalue%02d\r\n", i, i),
				 "STORED\r\n");
}

/* Each key is read through the proxy, and is at its owner in the ring and nowhere else. */
static void expect_keys_in_ring_of(uint32_t servers)
{
	char key[16], value[24], answer[64];
	for (int i = 0; i < KEYS; i++) {
		snprintf(key, sizeof(key), "key%02d", i);
		snprintf(value, sizeof(value), "value%02d", i);
		snprintf(answer, sizeof(answer), "VALUE %s 0 7\r\n%s\r\nEND\r\n", key, value);
		ck_assert_str_eq(cluster_ask("get %s\r\n", key), answer);
		for (uint32_t s = 0; s < CLUSTER_SERVERS; s++) {
			const char *there = cluster_value_at(s, key);
			if (s == cluster_owner(key, servers)) ck_assert_pstr_eq(there, value);
			else ck_assert_pstr_eq(there, NULL);
		}
	}
}

static void nothing_fails(void)
{
}

static void the_coordinator_is_killed(void)
{
	cluster_kill_agent("boss");
	cluster_pass_ms(500);
	cluster_start_agent("boss", true);
}

static void the_proxy_loses_its_agent(void)
{
	cluster_cut_control();
}

/* The trace of a run in which something happens while keys move; the caller frees it. */
static char *grow(uint64_t seed, void (*something_happens)(void))
{
	struct timespec from, to;
	clock_gettime(CLOCK_MONOTONIC, &from);
	cluster_start(seed);
	cluster_start_agent("boss", true);
	cluster_start_agent("web", false);
	cluster_resize_pool(3);
	cluster_await(cluster_has_settled(3), 10);
	cluster_start_proxy("web");
	store_keys();
	expect_keys_in_ring_of(3);

	double begun = cluster_seconds();
	cluster_resize_pool(4);
	cluster_await(cluster_moves_keys(), 60);
	something_happens();
	cluster_await(cluster_has_settled(4), 120);
	double took = cluster_seconds() - begun;
	cluster_pass_ms(5000); /* old copies are deleted */
	expect_keys_in_ring_of(4);

	char *trace = cluster_stop();
	clock_gettime(CLOCK_MONOTONIC, &to);
	printf("3 -> 4 servers in %.1f simulated seconds; the run took %.3f s\n", took,
	       (double)(to.tv_sec - from.tv_sec) + (double)(to.tv_nsec - from.tv_nsec) / 1e9);
	return trace;
}

START_TEST(keys_move_to_where_the_ring_says)
{
	free(grow(1, nothing_fails));
}
END_TEST

START_TEST(the_same_seed_gives_the_same_run)
{
	char *first = grow(2, nothing_fails), *again = grow(2, nothing_fails),
	     *other = grow(3, nothing_fails);
	ck_assert_str_eq(first, again);
	ck_assert_str_ne(first, other);
	free(first);
	free(again);
	free(other);
}
END_TEST

START_TEST(another_coordinator_goes_on)
{
	free(grow(4, the_coordinator_is_killed));
}
END_TEST

START_TEST(a_proxy_that_lost_its_agent_catches_up)
{
	free(grow(5, the_proxy_loses_its_agent));
}
END_TEST

int main(void)
{
	Suite *s = suite_create("transition of a simulated cluster");
	TCase *t = tcase_create("three servers become four");
	tcase_set_timeout(t, 60);
	tcase_add_test(t, keys_move_to_where_the_ring_says);
	tcase_add_test(t, the_same_seed_gives_the_same_run);
	tcase_add_test(t, another_coordinator_goes_on);
	tcase_add_test(t, a_proxy_that_lost_its_agent_catches_up);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_ENV);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
