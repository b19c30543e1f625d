/* Slow requests: which are kept, and what is said of each. And samples for the hot keys. */
#include <stdlib.h>

#include "proxy/stats/command_times.h"
#include "proxy/stats/heavy.h"
#include "tests/sim/sim.h"

#define SLOW_MS "  slow_ms: 50\n"

static struct slow_request slow[NOTABLE_SLOW];

/* How many there are; their texts are in `slow`, the newest first. */
static uint32_t slow_count(void)
{
	return notable_slow(sim.snapshot->pools[0]->stats->notable, slow);
}

static void is_of(const struct slow_request *r, const char *command, const char *key, uint32_t keys,
		  const char *server)
{
	ck_assert_str_eq(r->info->name, command);
	ck_assert_uint_eq(r->key.bytes, strlen(key));
	ck_assert_mem_eq(r->key.text, key, r->key.bytes);
	ck_assert_uint_eq(r->key_count, keys);
	ck_assert_str_eq(r->server, server);
}

START_TEST(only_slow_requests_are_kept)
{
	sim_start("redis", 1, "", SLOW_MS);
	struct sock *c = sim_client();
	sim_send(c, "GET %s\r\n", sim_key(0, 0));
	sim_pass_ms(40);
	sim_send(sim_server(0), "$-1\r\n");
	ck_assert_uint_eq(slow_count(), 0);
	sim_send(c, "GET %s\r\n", sim_key(0, 1));
	sim_pass_ms(60);
	sim_send(sim_server(0), "$-1\r\n");
	ck_assert_uint_eq(slow_count(), 1);
	is_of(&slow[0], "get", sim_key(0, 1), 1, "s0");
	ck_assert_uint_ge(slow[0].took_us, 60000);
	ck_assert_uint_lt(slow[0].took_us, 75000);
	ck_assert_uint_eq(slow[0].server_us, slow[0].took_us);
	ck_assert_uint_eq(sim_pool_metric(POOL_slow_requests), 1);
	sim_stop();
}
END_TEST

START_TEST(a_key_is_known_whatever_the_command)
{
	static const struct {
		const char *ask, *answer, *command;
	} rows[] = {
		{ "get %s\r\n", "END\r\n", "get" },
		{ "gat 10 %s\r\n", "END\r\n", "gat" },
		{ "set %s 0 0 1\r\nx\r\n", "STORED\r\n", "set" },
		{ "cas %s 0 0 1 7\r\nx\r\n", "STORED\r\n", "cas" },
		{ "incr %s 1\r\n", "1\r\n", "incr" },
		{ "delete %s\r\n", "DELETED\r\n", "delete" },
	};
	sim_start("memcached", 1, "", SLOW_MS);
	struct sock *c = sim_client();
	for (uint32_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		char text[200];
		snprintf(text, sizeof(text), rows[i].ask, sim_key(0, i));
		sim_send(c, "%s", text);
		sim_pass_ms(60);
		sim_send(sim_server(0), "%s", rows[i].answer);
		ck_assert_uint_eq(slow_count(), i + 1);
		is_of(&slow[0], rows[i].command, sim_key(0, i), 1, "s0");
	}
	sim_stop();
}
END_TEST

START_TEST(a_key_need_not_be_ascii)
{
	static const char key[] = "gr\xc3\xbc\xc3\x9f";
	sim_start("memcached", 1, "", SLOW_MS);
	struct sock *c = sim_client();
	sim_send(c, "get %s\r\n", key);
	sim_pass_ms(60);
	sim_send(sim_server(0), "END\r\n");
	ck_assert_uint_eq(slow_count(), 1);
	is_of(&slow[0], "get", key, 1, "s0");
	sim_stop();
}
END_TEST

START_TEST(a_request_of_several_keys_names_its_slowest_server)
{
	sim_start("memcached", 2, "", SLOW_MS);
	struct sock *c = sim_client();
	sim_send(c, "get %s %s %s\r\n", sim_key(0, 0), sim_key(1, 0), sim_key(0, 1));
	sim_send(sim_server(0), "END\r\n");
	sim_pass_ms(60);
	sim_send(sim_server(1), "END\r\n");
	ck_assert_uint_eq(slow_count(), 1);
	is_of(&slow[0], "get", sim_key(0, 0), 3, "s1");
	sim_stop();
}
END_TEST

/* The first request has to wait for the connection's handshake. */
START_TEST(time_before_it_was_sent_is_not_the_servers)
{
	sim_start("redis", 1, "    auth: {password: pw}\n", SLOW_MS);
	struct sock *c = sim_client();
	sim_send(c, "AUTH pw\r\nGET %s\r\n", sim_key(0, 0));
	sim_pass_ms(100);
	sim_send(sim_server(0), "+OK\r\n");
	sim_pass_ms(20);
	sim_send(sim_server(0), "$-1\r\n");
	ck_assert_uint_eq(slow_count(), 1);
	ck_assert_uint_ge(slow[0].took_us, 120000);
	ck_assert_uint_ge(slow[0].server_us, 20000);
	ck_assert_uint_lt(slow[0].server_us, 40000);
	sim_stop();
}
END_TEST

START_TEST(a_timeout_is_slow_and_says_so)
{
	sim_start("redis", 1, "    timeout_ms: 100\n", SLOW_MS);
	struct sock *c = sim_client();
	sim_send(c, "GET %s\r\n", sim_key(0, 0));
	sim_pass_ms(120);
	ck_assert_uint_eq(slow_count(), 1);
	is_of(&slow[0], "get", sim_key(0, 0), 1, "s0");
	ck_assert_int_eq(slow[0].err, ERR_TIMEOUT);
	sim_stop();
}
END_TEST

/* All count, but the log gets the slowest request of each client and command. */
START_TEST(a_slow_pipeline_is_noted_once)
{
	sim_start("redis", 1, "", SLOW_MS);
	struct sock *one = sim_client(), *other = sim_client();
	sim_send(one, "GET first\r\n");
	sim_pass_ms(10);
	sim_send(one, "SET written 1\r\nGET b\r\nSET c 1\r\nGET d\r\n");
	sim_send(other, "GET other\r\n");
	sim_pass_ms(60);
	sim_send(sim_server(0), "$-1\r\n+OK\r\n$-1\r\n+OK\r\n$-1\r\n$-1\r\n");
	ck_assert_uint_eq(sim_pool_metric(POOL_slow_requests), 6);
	ck_assert_uint_eq(slow_count(), 3);
	is_of(&slow[2], "get", "first", 1, "s0");
	is_of(&slow[1], "set", "written", 1, "s0");
	is_of(&slow[0], "get", "other", 1, "s0");
	sim_stop();
}
END_TEST

START_TEST(a_slower_request_of_the_same_turn_is_noted)
{
	sim_start("redis", 2, "", SLOW_MS);
	struct sock *c = sim_client();
	sim_send(c, "GET %s\r\n", sim_key(1, 0));
	sim_pass_ms(100);
	sim_send(c, "GET %s\r\n", sim_key(0, 0));
	sim_pass_ms(60);
	sim_feed(sim_server(0), "$-1\r\n");
	sim_feed(sim_server(1), "$-1\r\n");
	sim_settle();
	ck_assert_uint_ge(slow_count(), 1);
	is_of(&slow[0], "get", sim_key(1, 0), 1, "s1");
	sim_stop();
}
END_TEST

START_TEST(a_reload_changes_the_limit)
{
	sim_start("redis", 1, "", "  slow_ms: 0\n");
	struct sock *c = sim_client();
	sim_send(c, "GET %s\r\n", sim_key(0, 0));
	sim_pass_ms(1000);
	sim_send(sim_server(0), "$-1\r\n");
	ck_assert_uint_eq(slow_count(), 0);
	sim_swap("redis", 1, "", "  slow_ms: 1\n");
	sim_send(c, "GET %s\r\n", sim_key(0, 0));
	sim_pass_ms(2);
	sim_send(sim_server(0), "$-1\r\n");
	ck_assert_uint_eq(slow_count(), 1);
	sim_stop();
}
END_TEST

/* Every tenth request is for one key; all others are for keys of their own. */
START_TEST(a_hot_key_is_found_by_samples)
{
	struct hot_share hot[NOTABLE_HOT];
	sim_start("redis", 1, "", "");
	struct sock *c = sim_client();
	for (uint32_t i = 0; i < 15000; i++) {
		const char *key = i % 10 == 0 ? "hot" : sim_key(0, 1 + i % 1000);
		sim_feed(c, "GET %s\r\n", key);
		if (i % 15 != 14) continue;
		sim_settle();
		for (int k = 0; k < 15; k++) sim_feed(sim_server(0), "$-1\r\n");
		sim_settle();
		sim_pass_ms(20);
		sock_take(c, c->out_n);
		sock_take(sim_server(0), sim_server(0)->out_n);
	}
	struct notable *n = sim.snapshot->pools[0]->stats->notable;
	uint32_t count = notable_hot(n, core_now(&sim.w->core), hot);
	ck_assert_uint_ge(count, 1);
	ck_assert_mem_eq(hot[0].key.text, "hot", 3);
	ck_assert_double_gt(hot[0].percent, 5);
	ck_assert_double_lt(hot[0].percent, 16);
	sim_stop();
}
END_TEST

/* One client sends 100 requests at once, and another sends as many one by one. */
START_TEST(a_pipeline_counts_as_much_as_single_requests)
{
	struct busy_client clients[HEAVY_CLIENTS];
	double all_per_s = 0;
	sim_start("redis", 1, "", "");
	struct sock *both[] = { sim_client(), sim_client() };
	sim_send(both[0], "CLIENT SETNAME batch\r\n");
	sim_send(both[1], "CLIENT SETNAME single\r\n");
	for (uint32_t round = 0; round < 200; round++) {
		for (uint32_t step = 0; step <= 100; step++) {
			const uint32_t count = step == 0 ? 100 : 1;
			struct sock *c = both[step > 0];
			for (uint32_t i = 0; i < count; i++) sim_feed(c, "GET k\r\n");
			sim_settle();
			for (uint32_t i = 0; i < count;) { /* a new client sends few at first */
				const size_t sent =
				    sim_server(0)->out_n / strlen("*2\r\n$3\r\nGET\r\n$1\r\nk\r\n");
				ck_assert_uint_gt(sent, 0);
				sock_take(sim_server(0), sim_server(0)->out_n);
				for (size_t k = 0; k < sent; k++, i++)
					sim_feed(sim_server(0), "$-1\r\n");
				sim_settle();
			}
			sim_pass_ms(1);
			sock_take(c, c->out_n);
		}
	}
	struct heavy *heavy = sim.snapshot->pools[0]->stats->heavy;
	ck_assert_uint_eq(heavy_clients(heavy, core_now(&sim.w->core), clients, &all_per_s), 2);
	ck_assert_double_eq_tol(all_per_s, 1980, 400);
	ck_assert_double_eq_tol(clients[0].per_s / all_per_s, 0.5, 0.12);
	ck_assert_uint_lt(clients[0].samples + clients[1].samples, 600); /* in 20 s */
	sim_stop();
}
END_TEST

/* Only a few of many large requests take the lock, but a still larger one always does. */
START_TEST(one_large_value_is_found_among_many_smaller_ones)
{
	struct large_value large[HEAVY_LARGE];
	sim_start("memcached", 1, "", "");
	struct sock *c = sim_client();
	for (uint32_t i = 0; i < 100; i++) {
		const int bytes = i == 70 ? 3000 : 1500;
		sim_send(c, "set key%u 0 0 %d\r\n%0*d\r\n", i, bytes, bytes, 0);
		sim_send(sim_server(0), "STORED\r\n");
		sock_take(sim_server(0), sim_server(0)->out_n);
	}
	ck_assert_uint_lt(sim.w->core.inspection.large_count, 20);
	struct heavy *heavy = sim.snapshot->pools[0]->stats->heavy;
	const uint64_t now_us = core_now(&sim.w->core);
	uint32_t largest = 0;
	ck_assert_uint_eq(heavy_large(heavy, now_us, large), 4); /* of one client */
	for (uint32_t i = 1; i < 4; i++)
		if (large[i].bytes > large[largest].bytes) largest = i;
	ck_assert_str_eq(large[largest].key.text, "key70");
	ck_assert_str_eq(large[largest].server, "s0");
	ck_assert_uint_eq(heavy_large(heavy, now_us + 60000000, large), 0);
	sim_stop();
}
END_TEST

START_TEST(the_time_of_a_command_counts_for_a_minute)
{
	sim_start("redis", 1, "", SLOW_MS);
	struct stats_pool *stats = sim.snapshot->pools[0]->stats;
	struct slow_request slowest[HEAVY_SLOWEST];
	sim_send(sim_client(), "HSCAN big 0\r\n");
	sim_pass_ms(60);
	sim_send(sim_server(0), "-ERR no\r\n");
	uint64_t now_us = core_now(&sim.w->core);
	ck_assert_uint_eq(heavy_slowest(stats->heavy, now_us, slowest), 1);
	is_of(&slowest[0], "hscan", "big", 1, "s0");
	for (uint32_t step = 1; step <= 31; step++) {
		command_times_step(stats, now_us += 2000000, 2000000);
		const struct command_minute minute = command_times_read(stats, now_us);
		if (step < 25)
			ck_assert(minute.count == 1 && minute.list[0].time_us >= 60000 &&
				  minute.slow_requests == 1);
		if (step == 31) ck_assert(minute.count == 0 && minute.slow_requests == 0);
		free(minute.list);
	}
	ck_assert_uint_eq(heavy_slowest(stats->heavy, now_us, slowest), 0);
	sim_stop();
}
END_TEST

int main(void)
{
	TCase *t = tcase_create("slow");
	tcase_add_test(t, only_slow_requests_are_kept);
	tcase_add_test(t, a_key_is_known_whatever_the_command);
	tcase_add_test(t, a_key_need_not_be_ascii);
	tcase_add_test(t, a_request_of_several_keys_names_its_slowest_server);
	tcase_add_test(t, time_before_it_was_sent_is_not_the_servers);
	tcase_add_test(t, a_timeout_is_slow_and_says_so);
	tcase_add_test(t, a_slow_pipeline_is_noted_once);
	tcase_add_test(t, a_slower_request_of_the_same_turn_is_noted);
	tcase_add_test(t, a_reload_changes_the_limit);
	tcase_add_test(t, a_hot_key_is_found_by_samples);
	tcase_add_test(t, a_pipeline_counts_as_much_as_single_requests);
	tcase_add_test(t, one_large_value_is_found_among_many_smaller_ones);
	tcase_add_test(t, the_time_of_a_command_counts_for_a_minute);
	return sim_run("slow", t);
}
