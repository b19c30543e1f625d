/* Servers of a cache die, fall silent and return, at default options and without an operator. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/cluster/cluster.h"

enum { KEYS = 120, NEWEST = CLUSTER_SERVERS - 1 };

/* The pace stands for a large cache, whose keys move and are swept for long. */
static const char slow[] = "moving: {bytes_per_s: 1, scrub_keys_per_s: 1}\n";

static int version; /* that all keys have */

static const char *key_of(int i)
{
	static char key[16];
	snprintf(key, sizeof(key), "%03d-key", i);
	return key;
}

/* No read may fail, or give an old value. */
static int count_hits(void)
{
	int hits = 0;
	for (int i = 0; i < KEYS; i++) {
		char right[64];
		snprintf(right, sizeof(right), "VALUE %s 0 3\r\n%03d\r\nEND\r\n", key_of(i),
			 version);
		const char *answer = cluster_ask("get %s\r\n", key_of(i));
		if (strcmp(answer, "END\r\n") == 0) continue;
		ck_assert_msg(strcmp(answer, right) == 0, "%s is not version %d: %s", answer,
			      version, cluster_read("pools/main/state"));
		hits++;
	}
	return hits;
}

/* Returns the hits before. */
static int renew_keys(void)
{
	const int hits = count_hits();
	version++;
	for (int i = 0; i < KEYS; i++)
		ck_assert_str_eq(cluster_ask("set %s 0 0 3\r\n%03d\r\n", key_of(i), version),
				 "STORED\r\n");
	return hits;
}

static int newest_at(uint32_t server)
{
	int count = 0;
	for (int i = 0; i < KEYS; i++) {
		const char *value = cluster_value_at(server, key_of(i));
		count += value && strtol(value, NULL, 10) == version;
	}
	return count;
}

static bool state_has(const char *text)
{
	return strstr(cluster_read("pools/main/state"), text) != NULL;
}

static void start(uint32_t servers, const char *pool_lines)
{
	cluster_start(1);
	cluster_configure_pool(pool_lines);
	cluster_configure_agents("nanny: true\n");
	cluster_start_agent("boss", true);
	cluster_configure_agents("");
	cluster_start_agent("web", false);
	cluster_start_agent("other", false);
	cluster_resize_pool(servers);
	cluster_await(cluster_has_settled(servers), 10);
	cluster_start_proxy("web");
	cluster_pass_ms(1100);
	renew_keys();
}

static void finish(uint32_t servers)
{
	cluster_configure_pool("");
	cluster_resize_pool(servers);
	cluster_await(cluster_has_settled(servers) && state_has("\"ejected\":[]") &&
			  !state_has("unswept"),
		      30);
	renew_keys();
	free(cluster_stop());
}

/* After a second all keys are served, and only those of this server are gone. */
static void kill_server(uint32_t server)
{
	const int had = newest_at(server);
	cluster_set_health(server, CACHE_DEAD);
	cluster_pass_ms(1000);
	ck_assert_int_ge(renew_keys(), KEYS - had);
}

static void revive_server(uint32_t server)
{
	cluster_set_health(server, CACHE_WELL);
	cluster_pass_ms(6500);
	renew_keys();
}

static const struct change {
	uint32_t from, to;
	const char *phase;
} changes[] = {
	{ 4, 4, "ring" },     { 3, 4, "\"hold\"" },  { 3, 4, "\"dual\"" },   { 3, 4, "\"drain\"" },
	{ 4, 3, "\"dual\"" }, { 4, 3, "\"drain\"" }, { 3, 4, "\"dual-r\"" }, { 4, 3, "\"dual-r\"" },
};
enum { CHANGES = sizeof(changes) / sizeof(changes[0]) };

/* Returns how many servers the pool has in the end. */
static uint32_t begin(const struct change *c)
{
	const bool goes_back = strstr(c->phase, "-r") != NULL;
	start(c->from, strstr(c->phase, "drain") ? "moving: {scrub_keys_per_s: 1}\n" : slow);
	cluster_resize_pool(c->to);
	if (goes_back) {
		cluster_await(cluster_moves_keys(), 5);
		renew_keys();
		cluster_resize_pool(c->from);
	}
	while (!state_has(c->phase)) cluster_await_step();
	if (!strstr(c->phase, "hold")) cluster_pass_ms(1100);
	return goes_back ? c->from : c->to;
}

START_TEST(a_server_dies_and_returns_twice_in_each_phase)
{
	const uint32_t servers = begin(&changes[_i / 2]), server = _i % 2 ? NEWEST : 0;
	kill_server(server);
	revive_server(server);
	if (server < servers) ck_assert_int_gt(newest_at(server), 0);
	/* Its stand-ins may still have copies. */
	cluster_set_health(server, CACHE_DEAD);
	cluster_pass_ms(1000);
	cluster_await(!state_has("held"), 18);
	cluster_pass_ms(100);
	renew_keys();
	revive_server(server);
	finish(servers);
}
END_TEST

START_TEST(a_rolling_reboot_costs_only_the_keys_of_each_server)
{
	static const struct change beside[] = { { 3, 3, "ring" }, { 3, 4, "\"dual\"" } };
	if (_i < 2) begin(&beside[_i]);
	else start(3, slow);
	if (_i == 2) cluster_set_health(NEWEST, CACHE_DEAD); /* `prepare` waits for it ... */
	if (_i >= 3) cluster_kill_agent("other");	     /* ... or for a host */
	if (_i >= 3) cluster_pass_ms(11000);
	if (_i == 2 || _i == 3) cluster_resize_pool(4);
	for (uint32_t server = 0; server < 3; server++) {
		kill_server(server);
		revive_server(server);
		ck_assert_int_gt(newest_at(server), 0);
	}
	if (_i == 2 || _i == 3) ck_assert(state_has("\"prepare\""));
	cluster_set_health(NEWEST, CACHE_WELL);
	if (_i >= 3) cluster_start_agent("other", false);
	finish(4);
}
END_TEST

START_TEST(a_server_that_keeps_crashing_takes_no_other_keys_along)
{
	start(3, slow);
	for (int i = 0; i < 5; i++) {
		kill_server(0);
		revive_server(0);
		ck_assert_int_gt(newest_at(0), 0);
	}
	finish(3);
}
END_TEST

START_TEST(a_second_restart_before_the_sweep_has_ended_empties_no_other_server)
{
	start(2, slow);
	cluster_set_health(2, CACHE_DEAD);
	cluster_resize_pool(3);
	kill_server(0);
	revive_server(0);
	const int others = newest_at(1);
	cluster_set_health(0, CACHE_DEAD);
	cluster_pass_ms(8000);
	ck_assert(state_has("held"));
	cluster_set_health(0, CACHE_WELL);
	cluster_pass_ms(6500);
	ck_assert_int_eq(renew_keys(), others);
	/* Now it stays away. */
	cluster_set_health(0, CACHE_DEAD);
	cluster_pass_ms(19000);
	ck_assert_int_eq(renew_keys(), 0);
	free(cluster_stop());
}
END_TEST

START_TEST(all_but_the_last_server_may_die_at_once)
{
	start(4, "");
	cluster_set_health(0, CACHE_DEAD);
	cluster_set_health(1, CACHE_DEAD);
	cluster_set_health(2, CACHE_DEAD);
	cluster_pass_ms(1000);
	renew_keys();
	cluster_set_health(3, CACHE_DEAD);
	cluster_pass_ms(2000);
	ck_assert(!state_has("\"s3\""));
	cluster_set_health(0, CACHE_WELL);
	cluster_pass_ms(9000);
	renew_keys();
	ck_assert_int_eq(newest_at(0), KEYS);
	for (uint32_t server = 1; server < 4; server++) cluster_set_health(server, CACHE_WELL);
	finish(4);
}
END_TEST

START_TEST(the_only_stand_in_dies_during_a_return)
{
	start(2, slow);
	kill_server(0);
	revive_server(0);
	ck_assert(state_has("returning"));
	kill_server(1);
	revive_server(1);
	finish(2);
}
END_TEST

START_TEST(a_silent_server_keeps_its_keys_for_ten_seconds)
{
	start(3, "");
	cluster_set_health(0, CACHE_SILENT);
	cluster_pass_ms(9800);
	cluster_set_health(0, CACHE_WELL);
	cluster_pass_ms(2000);
	ck_assert_int_eq(renew_keys(), KEYS);
	cluster_pass_ms(10000);
	cluster_set_health(0, CACHE_SILENT);
	cluster_pass_ms(11800);
	renew_keys();
	cluster_set_health(0, CACHE_WELL);
	cluster_pass_ms(20000);
	ck_assert(state_has("\"s0\"") && !state_has("returning"));
	finish(3);
}
END_TEST

START_TEST(a_server_that_answers_only_now_and_then_is_ejected)
{
	start(3, "");
	for (int i = 0; i < 4; i++) {
		cluster_set_health(0, CACHE_WELL);
		cluster_pass_ms(1200);
		cluster_set_health(0, CACHE_SILENT);
		cluster_pass_ms(6000);
	}
	renew_keys();
	free(cluster_stop());
}
END_TEST

START_TEST(proxies_keep_serving_when_the_agents_die_during_a_return)
{
	start(3, slow);
	kill_server(0);
	revive_server(0);
	ck_assert(state_has("returning"));
	cluster_kill_agent("boss");
	cluster_kill_agent("web");
	cluster_pass_ms(70000);
	ck_assert_int_eq(renew_keys(), KEYS);
	free(cluster_stop());
}
END_TEST

START_TEST(a_return_shows_no_lease_to_a_proxy_without_an_agent)
{
	start(3, slow);
	cluster_kill_agent("other");
	cluster_pass_ms(11000);
	kill_server(0);
	revive_server(0);
	ck_assert(state_has("\"drain\"") && state_has("\"promote\":false"));
	free(cluster_stop());
}
END_TEST

START_TEST(a_good_server_sits_out_no_back_off_while_a_bad_one_has_to_stay)
{
	start(3, "");
	cluster_set_health(0, CACHE_SILENT);
	cluster_pass_ms(12000);
	renew_keys();
	cluster_set_health(0, CACHE_WELL);
	cluster_set_health(1, CACHE_SILENT);
	cluster_pass_ms(15000);
	renew_keys();
	ck_assert_int_gt(newest_at(0), 0);
	cluster_set_health(1, CACHE_WELL);
	cluster_pass_ms(20000);
	finish(3);
}
END_TEST

START_TEST(more_than_a_silent_third_goes_when_the_first_stays_silent)
{
	start(4, "");
	cluster_set_health(0, CACHE_SILENT);
	cluster_set_health(1, CACHE_SILENT);
	cluster_pass_ms(12000);
	ck_assert(state_has("\"s0\"") != state_has("\"s1\""));
	cluster_pass_ms(55000);
	ck_assert(state_has("\"s0\"") != state_has("\"s1\""));
	cluster_pass_ms(7000);
	renew_keys();
	free(cluster_stop());
}
END_TEST

START_TEST(no_server_goes_while_all_are_silent)
{
	start(4, "");
	for (uint32_t server = 0; server < 4; server++) cluster_set_health(server, CACHE_SILENT);
	cluster_pass_ms(20000);
	ck_assert(state_has("\"ejected\":[]"));
	for (uint32_t server = 0; server < 4; server++) cluster_set_health(server, CACHE_WELL);
	cluster_pass_ms(20000);
	ck_assert_int_eq(renew_keys(), KEYS);
	free(cluster_stop());
}
END_TEST

START_TEST(what_a_host_writes_to_stand_ins_after_a_return_is_swept)
{
	start(3, "");
	kill_server(0);
	cluster_kill_agent("web");
	cluster_pass_ms(11000);
	revive_server(0);
	cluster_await(state_has("\"ejected\":[]"), 30);
	renew_keys();
	cluster_start_agent("web", false);
	cluster_pass_ms(5000);
	renew_keys();
	kill_server(0);
	free(cluster_stop());
}
END_TEST

START_TEST(limits_that_a_spec_states_count_dead_servers_too)
{
	static const char *const limits[] = { "ejection: {cap_percent: 34}\n",
					      "ejection: {min_interval_ms: 10000}\n",
					      "health: {fall: 11}\n" };
	start(4, limits[_i]);
	cluster_set_health(0, CACHE_DEAD);
	cluster_pass_ms(1000);
	cluster_set_health(1, CACHE_DEAD);
	cluster_pass_ms(5000);
	ck_assert(state_has("\"s0\"") == (_i < 2) && !state_has("\"s1\""));
	free(cluster_stop());
}
END_TEST

START_TEST(a_machine_dies_with_its_server_and_its_agent)
{
	const uint32_t servers = begin(&changes[_i * 2]);
	cluster_kill_agent("other");
	kill_server(0);
	cluster_pass_ms(5000);
	revive_server(0);
	ck_assert_int_gt(newest_at(0), 0);
	cluster_start_agent("other", false);
	finish(servers);
}
END_TEST

START_TEST(a_successor_knows_whose_keys_have_stale_copies)
{
	begin(&changes[2]);
	kill_server(0);
	cluster_set_health(0, CACHE_WELL);
	while (!state_has("unswept")) cluster_await_step();
	cluster_kill_agent("boss");
	cluster_pass_ms(11000);
	renew_keys();
	cluster_configure_agents("nanny: true\n");
	cluster_start_agent("boss", true);
	cluster_pass_ms(1100);
	kill_server(1);
	ck_assert(state_has("unswept"));
	/* Keys move to this one from the server that has returned. */
	cluster_set_health(NEWEST, CACHE_DEAD);
	cluster_pass_ms(1000);
	ck_assert(state_has("held"));
	cluster_await(!state_has("held"), 18);
	cluster_pass_ms(100);
	renew_keys();
	free(cluster_stop());
}
END_TEST

START_TEST(a_restart_pauses_no_move)
{
	begin(&changes[2]);
	cluster_pass_ms(3000);
	cluster_set_health(0, CACHE_DEAD);
	cluster_set_health(0, CACHE_WELL);
	cluster_pass_ms(5000);
	ck_assert(state_has("\"paused\":false"));
	finish(4);
}
END_TEST

START_TEST(keys_move_on_when_a_host_goes)
{
	start(3, "moving: {keys_per_s: 1}\n");
	cluster_resize_pool(4);
	cluster_await(newest_at(NEWEST) > 0, 5);
	cluster_kill_agent("other");
	cluster_pass_ms(40000);
	for (int i = 0; i < KEYS; i++)
		ck_assert_ptr_nonnull(cluster_value_at(cluster_owner(key_of(i), 4), key_of(i)));
	ck_assert(cluster_moves_keys());
	free(cluster_stop());
}
END_TEST

int main(void)
{
	Suite *s = suite_create("ejections in a simulated cluster");
	TCase *t = tcase_create("a cache goes on by itself");
	tcase_set_timeout(t, 120);
	tcase_add_loop_test(t, a_server_dies_and_returns_twice_in_each_phase, 0, 2 * CHANGES);
	tcase_add_loop_test(t, a_rolling_reboot_costs_only_the_keys_of_each_server, 0, 5);
	tcase_add_test(t, a_server_that_keeps_crashing_takes_no_other_keys_along);
	tcase_add_test(t, a_second_restart_before_the_sweep_has_ended_empties_no_other_server);
	tcase_add_test(t, all_but_the_last_server_may_die_at_once);
	tcase_add_test(t, the_only_stand_in_dies_during_a_return);
	tcase_add_test(t, a_silent_server_keeps_its_keys_for_ten_seconds);
	tcase_add_test(t, a_server_that_answers_only_now_and_then_is_ejected);
	tcase_add_test(t, proxies_keep_serving_when_the_agents_die_during_a_return);
	tcase_add_test(t, a_return_shows_no_lease_to_a_proxy_without_an_agent);
	tcase_add_test(t, a_good_server_sits_out_no_back_off_while_a_bad_one_has_to_stay);
	tcase_add_test(t, more_than_a_silent_third_goes_when_the_first_stays_silent);
	tcase_add_test(t, no_server_goes_while_all_are_silent);
	tcase_add_test(t, what_a_host_writes_to_stand_ins_after_a_return_is_swept);
	tcase_add_loop_test(t, limits_that_a_spec_states_count_dead_servers_too, 0, 3);
	tcase_add_loop_test(t, a_machine_dies_with_its_server_and_its_agent, 0, 2);
	tcase_add_test(t, a_successor_knows_whose_keys_have_stale_copies);
	tcase_add_test(t, a_restart_pauses_no_move);
	tcase_add_test(t, keys_move_on_when_a_host_goes);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_ENV);
	const int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
