/* Slow requests: which are kept, and what is said of each. And samples for the hot keys. */
#include <stdlib.h>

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

int main(void)
{
	TCase *t = tcase_create("slow");
	tcase_add_test(t, only_slow_requests_are_kept);
	tcase_add_test(t, a_key_is_known_whatever_the_command);
	tcase_add_test(t, a_key_need_not_be_ascii);
	tcase_add_test(t, a_request_of_several_keys_names_its_slowest_server);
	tcase_add_test(t, time_before_it_was_sent_is_not_the_servers);
	tcase_add_test(t, a_timeout_is_slow_and_says_so);
	tcase_add_test(t, a_reload_changes_the_limit);
	tcase_add_test(t, a_hot_key_is_found_by_samples);
	return sim_run("slow", t);
}
