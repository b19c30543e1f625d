/* Servers that are slow, gone, wrong or full. */
#include <errno.h>
#include <stdlib.h>

#include "tests/sim/sim.h"

#define FAST "    timeout_ms: 100\n"

static enum dest_state state(uint32_t i)
{
	return dest_state(sim_dest(i));
}

START_TEST(a_timeout_answers_at_the_deadline)
{
	sim_start("memcached", 1, FAST, "");
	struct sock *c = sim_client();
	sim_send(c, "get a\r\n");
	sim_pass_ms(50);
	sim_send(c, "get b\r\n");
	sim_pass_ms(49);
	sim_expect(c, "%s", "");
	sim_pass_ms(12);
	sim_expect(c, "SERVER_ERROR Connection timed out (server s0)\r\n");
	sim_pass_ms(38);
	sim_expect(c, "%s", "");
	sim_pass_ms(12);
	sim_expect(c, "SERVER_ERROR Connection timed out (server s0)\r\n");
	ck_assert_uint_eq(sim_server_metric(0, SERVER_server_timedout), 2);
	sim_stop();
}
END_TEST

START_TEST(late_replies_shift_nobody)
{
	sim_start("memcached", 1, FAST, "");
	struct sock *c = sim_client();
	sim_send(c, "get a\r\n");
	sim_pass_ms(112);
	sim_expect(c, "SERVER_ERROR Connection timed out (server s0)\r\n");
	sim_send(c, "set b 0 0 1\r\nx\r\n");
	sim_expect(sim_server(0), "get a\r\nset b 0 0 1\r\nx\r\n");
	sim_send(sim_server(0), "VALUE a 0 4\r\nlate\r\nEND\r\nSTO");
	sim_expect(c, "%s", "");
	sim_send(sim_server(0), "RED\r\n");
	sim_expect(c, "STORED\r\n");
	ck_assert_uint_eq(sim_server_metric(0, SERVER_late_replies), 1);
	ck_assert_uint_eq(sim_live(), 0);
	sim_stop();
}
END_TEST

START_TEST(a_server_that_is_always_late_is_marked_down)
{
	sim_start("memcached", 1, FAST, "");
	struct sock *c = sim_client();
	for (int i = 0; i < 3; i++) {
		ck_assert_int_eq(state(0), DEST_READY);
		sim_send(c, "get a\r\n");
		sim_pass_ms(112);
		sim_expect(c, "SERVER_ERROR Connection timed out (server s0)\r\n");
		sim_send(sim_server(0), "END\r\n");
	}
	ck_assert_int_eq(state(0), DEST_TKO);
	sim_stop();
}
END_TEST

START_TEST(an_answer_in_time_forgives_failures)
{
	sim_start("memcached", 1, FAST, "");
	struct sock *c = sim_client();
	for (int i = 0; i < 2; i++) {
		sim_send(c, "get a\r\n");
		sim_pass_ms(112);
		sim_send(sim_server(0), "END\r\n");
	}
	sim_send(c, "get a\r\n");
	sim_send(sim_server(0), "END\r\n");
	ck_assert_uint_eq(health_failures(&sim_dest(0)->health), 0);
	ck_assert_int_eq(state(0), DEST_READY);
	sim_stop();
}
END_TEST

/* As for 10 s or more after a restart. */
START_TEST(a_redis_that_loads_its_data_is_left_out)
{
	sim_start("redis", 1, _i ? "    auto_eject_hosts: true\n" : "", "");
	struct sock *c = sim_client();
	for (int i = 0; i < 3; i++) {
		sim_send(c, "GET a\r\n");
		sim_send(sim_server(0), "-LOADING Redis is loading the dataset in memory\r\n");
		sim_expect(c, "-LOADING Redis is loading the dataset in memory\r\n");
	}
	ck_assert_int_eq(state(0), _i ? DEST_TKO : DEST_READY);
	sim_stop();
}
END_TEST

START_TEST(a_reply_owed_for_ever_is_given_up)
{
	sim_start("memcached", 1, FAST, "");
	struct sock *c = sim_client();
	sim_send(c, "get a\r\n");
	sim_pass_ms(112);
	struct sock *s = sim_server(0);
	sim_pass_ms(9900);
	ck_assert(!s->closed);
	ck_assert_uint_eq(sim_live(), 1);
	sim_pass_ms(120);
	ck_assert(s->closed);
	ck_assert_uint_eq(sim_live(), 0);
	sim_stop();
}
END_TEST

START_TEST(a_refusal_marks_down_at_once)
{
	static const enum fake_accept how[] = { ACCEPT_REFUSE, ACCEPT_REFUSE_AT_ONCE };
	for (int i = 0; i < 2; i++) {
		sim_start("memcached", 1, FAST, "");
		fake_set_accept(SIM_PORT, how[i]);
		struct sock *c = sim_client();
		sim_send(c, "get a\r\nget b\r\n");
		sim_pass_ms(2);
		sim_expect(c, "SERVER_ERROR Connection refused (server s0)\r\n"
			      "SERVER_ERROR Connection refused (server s0)\r\n");
		ck_assert_int_eq(state(0), DEST_TKO);
		uint32_t attempts = fake_connection_count(SIM_PORT);
		sim_send(c, "get c\r\n");
		sim_expect(c, "SERVER_ERROR Connection refused (server s0)\r\n");
		ck_assert_uint_eq(fake_connection_count(SIM_PORT), attempts);
		ck_assert_uint_eq(sim_server_metric(0, SERVER_fast_fails), i == 0 ? 1 : 2);
		sim_stop();
	}
}
END_TEST

/* The first request after a server is back finds it, long before the next probe is due. */
START_TEST(a_server_that_is_back_serves_the_next_request)
{
	sim_start("memcached", 1, "", "");
	fake_set_accept(SIM_PORT, ACCEPT_REFUSE);
	struct sock *c = sim_client();
	for (int i = 0; i < 20; i++) {
		sim_send(c, "get a\r\n");
		sim_pass_ms(25);
		sim_expect(c, "SERVER_ERROR Connection refused (server s0)\r\n");
	}
	ck_assert_int_eq(state(0), DEST_TKO);
	fake_set_accept(SIM_PORT, ACCEPT_LATER);
	sim_send(c, "get b\r\nget c\r\n");
	sim_expect(sim_server(0), "version\r\nget b\r\nget c\r\n");
	sim_send(sim_server(0), "VERSION 1\r\nEND\r\n");
	ck_assert_int_eq(state(0), DEST_READY);
	sim_send(c, "get d\r\n");
	sim_expect(sim_server(0), "get d\r\n");
	sim_send(sim_server(0), "END\r\nEND\r\n");
	sim_expect(c, "END\r\nEND\r\nEND\r\n");
	sim_stop();
}
END_TEST

/* Large replies that come too late are not read to their end: others wait behind them. */
static void late_replies(const char *behind, bool closes)
{
	enum { SIZE = 3000000 };
	sim_start("memcached", 1, "    timeout_ms: 100\n    server_failure_limit: 100\n", "");
	struct sock *c = sim_client(), *other = sim_client();
	char *value = sim_value(SIZE, 1);
	sim_send(c, "get a\r\nget a\r\nget a\r\n");
	struct sock *s = sim_server(0);
	sim_pass_ms(150);
	sim_send(other, "%s", behind);
	for (int i = 0; i < 2 && !s->closed; i++) {
		sim_feed(s, "VALUE a 0 %d\r\n", SIZE);
		sock_send(s, value, SIZE);
		if (i == 0) sim_send(s, "\r\nEND\r\n");
		else sim_settle();
	}
	ck_assert_int_eq(s->closed, closes);
	ck_assert_int_eq(state(0), DEST_READY);
	sock_take(s, s->out_n);
	if (closes) {
		sim_expect(other, "SERVER_ERROR connection closed, because its replies came too "
				  "late (server s0)\r\n");
		sim_send(other, "get b\r\n");
		sim_expect(sim_server(0), "get b\r\n");
		sim_send(sim_server(0), "END\r\n");
		sim_expect(other, "END\r\n");
	}
	free(value);
	sim_stop();
}

START_TEST(late_large_replies_end_the_connection)
{
	late_replies("get b\r\n", true);
}
END_TEST

START_TEST(but_not_while_a_write_is_under_way)
{
	late_replies("set b 0 0 1\r\nx\r\n", false);
}
END_TEST

/* request_fail_later(): the answer must not come while the request is still on its way down. */
START_TEST(a_failure_is_never_told_inline)
{
	sim_start("memcached", 2, "", "");
	fake_set_accept(SIM_PORT, ACCEPT_REFUSE_AT_ONCE);
	fake_set_accept(SIM_PORT + 1, ACCEPT_REFUSE_AT_ONCE);
	struct sock *c = sim_client();
	sim_send(c, "get %s %s %s\r\nget %s %s\r\nset %s 0 0 1 noreply\r\nx\r\nversion\r\n",
		 sim_key(0, 0), sim_key(1, 0), sim_key(0, 1), sim_key(1, 1), sim_key(0, 2),
		 sim_key(0, 3));
	ck_assert_int_eq(memcmp(c->out, "SERVER_ERROR Connection refused (server s", 41), 0);
	const char *second = memchr(c->out, '\n', c->out_n) + 1;
	ck_assert_int_eq(memcmp(second, "SERVER_ERROR Connection refused", 31), 0);
	const char *third = strchr(second, '\n') + 1;
	ck_assert_int_eq(memcmp(third, "VERSION ", 8), 0);
	ck_assert_uint_eq(sim_live(), 0);
	sim_stop();
}
END_TEST

START_TEST(no_descriptor_is_no_proof_against_the_server)
{
	sim_start("memcached", 1, "    server_failure_limit: 3\n", "");
	fake_set_accept(SIM_PORT, ACCEPT_NO_FD);
	struct sock *c = sim_client();
	sim_send(c, "get a\r\n");
	sim_expect(c, "SERVER_ERROR Connection failed (server s0)\r\n");
	ck_assert_int_eq(state(0), DEST_READY);
	fake_set_accept(SIM_PORT, ACCEPT_LATER);
	sim_send(c, "get a\r\n");
	sim_send(sim_server(0), "END\r\n");
	sim_expect(c, "END\r\n");
	sim_stop();
}
END_TEST

START_TEST(a_connection_that_never_opens)
{
	sim_start("memcached", 1, "    timeout_ms: 400\n    connect_timeout_ms: 100\n", "");
	fake_set_accept(SIM_PORT, ACCEPT_NEVER);
	struct sock *c = sim_client();
	sim_send(c, "get a\r\nget b\r\n");
	sim_pass_ms(112);
	sim_expect(c, "SERVER_ERROR Connection timed out (server s0)\r\n"
		      "SERVER_ERROR Connection timed out (server s0)\r\n");
	ck_assert(fake_connection(SIM_PORT, 0)->closed);
	ck_assert_uint_eq(health_failures(&sim_dest(0)->health), 1);
	sim_stop();
}
END_TEST

/* Mark server 0 down by three timeouts; its connection still owes three replies. */
static struct sock *mark_down(struct sock *c)
{
	sim_send(c, "get a\r\nget b\r\n");
	sim_pass_ms(112);
	sim_send(c, "get c\r\n");
	sim_pass_ms(112);
	ck_assert_int_eq(state(0), DEST_READY);
	sim_send(c, "get d\r\n");
	sim_pass_ms(112);
	ck_assert_int_eq(state(0), DEST_TKO);
	struct sock *s = fake_connection(SIM_PORT, 0);
	sim_expect(s, "get a\r\nget b\r\nget c\r\nget d\r\n");
	sock_take(c, c->out_n);
	return s;
}

START_TEST(quarantine_keeps_the_connection_and_sends_nothing_on_it)
{
	sim_start("memcached", 1, FAST, "");
	struct sock *c = sim_client(), *old = mark_down(c);
	sim_send(c, "get e\r\n");
	sim_expect(c, "SERVER_ERROR Connection timed out (server s0)\r\n");
	ck_assert(!old->closed);
	sim_expect(old, "%s", "");
	/* The probe goes another way. */
	sim_pass_ms(130);
	struct sock *probe = sim_server(0);
	ck_assert_ptr_ne(probe, old);
	sim_expect(probe, "version\r\n");
	/* A part of what is owed changes nothing. */
	sim_send(old, "END\r\nEND\r\n");
	ck_assert(!old->closed);
	sim_expect(c, "%s", "");
	sim_send(old, "END\r\nEND\r\n");
	ck_assert(old->closed);
	sim_expect(c, "%s", "");
	sim_send(probe, "VERSION 1.6.18\r\n");
	ck_assert_int_eq(state(0), DEST_READY);
	sim_send(c, "get f\r\n");
	sim_expect(probe, "get f\r\n");
	sim_send(probe, "END\r\n");
	sim_expect(c, "END\r\n");
	ck_assert_uint_eq(sim_live(), 0);
	ck_assert_uint_ge(sim.dest_mails, 2);
	sim_stop();
}
END_TEST

START_TEST(a_server_that_is_back_waits_a_second_for_what_it_owes)
{
	sim_start("memcached", 1, FAST, "");
	struct sock *c = sim_client(), *old = mark_down(c);
	sim_pass_ms(130);
	struct sock *probe = sim_server(0);
	uint64_t first = clock_now_us();
	for (int i = 0; i < 40 && state(0) == DEST_TKO; i++) {
		if (probe->out_n) {
			sim_expect(probe, "version\r\n");
			sim_send(probe, "VERSION 1\r\n");
		}
		if (state(0) == DEST_TKO) sim_pass_ms(30);
	}
	ck_assert_int_eq(state(0), DEST_READY);
	ck_assert_uint_ge(clock_now_us() - first, 1000000);
	ck_assert_uint_le(clock_now_us() - first, 1200000);
	ck_assert(old->closed); /* or what it still sends would come after new requests */
	ck_assert_uint_eq(sim_live(), 0);
	sim_stop();
}
END_TEST

START_TEST(probes_back_off)
{
	sim_start("memcached", 1, FAST, "");
	struct sock *c = sim_client();
	mark_down(c);
	fake_set_accept(SIM_PORT, ACCEPT_REFUSE);
	uint64_t last = clock_now_us(), expected = 100;
	for (uint32_t i = 0; i < 8; i++) {
		uint32_t before = fake_connection_count(SIM_PORT);
		while (fake_connection_count(SIM_PORT) == before) sim_pass_ms(1);
		uint64_t waited = (clock_now_us() - last) / 1000;
		ck_assert_msg(waited + 12 >= expected && waited <= expected * 6 / 5 + 12,
			      "probe %u after %lu ms", i, (unsigned long)waited);
		last = clock_now_us();
		expected = expected * 2 < 2000 ? expected * 2 : 2000;
	}
	fake_set_accept(SIM_PORT, ACCEPT_LATER);
	sim_pass_ms(2500);
	sim_expect(sim_server(0), "version\r\n");
	/* No answer for a second: the probe has failed. */
	struct sock *probe = sim_server(0);
	sim_pass_ms(1030);
	ck_assert(probe->closed);
	sim_pass_ms(2500);
	sim_send(sim_server(0), "VERSION 2\r\n");
	sim_pass_ms(100);
	if (state(0) == DEST_TKO) sim_pass_ms(10000);
	sim_stop();
}
END_TEST

#define MCROUTER FAST "    tko: mcrouter\n    probe_initial_ms: 1000\n    probe_max_ms: 3000\n"

/* Server 0 refuses connections. Let time pass until it is probed, while the client sends `request`
 * now and then. The wait must be `ms` and 5 to 50 % more. */
static void expect_probe_after(uint64_t ms, struct sock *c, const char *request)
{
	const uint32_t before = fake_connection_count(SIM_PORT);
	const uint64_t from_us = clock_now_us();
	while (fake_connection_count(SIM_PORT) == before) {
		sim_send(c, "%s", request);
		sim_pass_ms(10);
		sock_take(c, c->out_n);
	}
	const uint64_t waited_ms = (clock_now_us() - from_us) / 1000;
	ck_assert_uint_ge(waited_ms + 20, ms * 21 / 20);
	ck_assert_uint_le(waited_ms, ms * 3 / 2 + 20);
}

static struct sock *start_refused(const char *options)
{
	sim_start("memcached", 1, options, "");
	fake_set_accept(SIM_PORT, ACCEPT_REFUSE);
	struct sock *c = sim_client();
	sim_send(c, "get a\r\n");
	sim_pass_ms(2);
	sim_expect(c, "SERVER_ERROR Connection refused (server s0)\r\n");
	return c;
}

START_TEST(mcrouters_probes_wait_longer_each_time_but_not_while_deletes_fail)
{
	static const uint64_t waits_ms[] = { 1000, 1500, 2250, 3000, 3000 };
	struct sock *c = start_refused(MCROUTER);
	for (size_t i = 0; i < sizeof(waits_ms) / sizeof(waits_ms[0]); i++)
		expect_probe_after(waits_ms[i], c, "get a\r\n");
	for (int i = 0; i < 3; i++) expect_probe_after(1000, c, "delete a\r\n");
	sim_stop();
}
END_TEST

START_TEST(a_server_stays_down_over_a_reload_and_follows_the_new_settings)
{
	struct sock *c = start_refused(MCROUTER);
	sim_swap("memcached", 2, MCROUTER, "");
	ck_assert_int_eq(state(0), DEST_TKO);
	sim_swap("memcached", 1, "    tko: mcrouter\n    probe_initial_ms: 200\n", "");
	expect_probe_after(200, c, "get a\r\n");
	sim_swap("memcached", 1, "    tko: never\n", "");
	ck_assert_int_eq(state(0), DEST_READY);
	sim_stop();
}
END_TEST

START_TEST(mcrouter_counts_each_timeout_and_late_replies_bring_nothing_back)
{
	sim_start("memcached", 1, MCROUTER, "");
	struct sock *c = sim_client();
	sim_send(c, "get a\r\nget b\r\n");
	sim_pass_ms(112);
	sim_send(c, "get c\r\n");
	sim_send(sim_server(0), "END\r\nEND\r\nEND\r\n"); /* the third is in time */
	sim_send(c, "get a\r\nget b\r\n");
	sim_pass_ms(112);
	sim_send(sim_server(0), "END\r\n"); /* late */
	ck_assert_int_eq(state(0), DEST_READY);
	sim_send(c, "get c\r\n");
	sim_pass_ms(112);
	ck_assert_int_eq(state(0), DEST_TKO);
	sim_send(fake_connection(SIM_PORT, 0), "END\r\nEND\r\n");
	sim_pass_ms(1000);
	ck_assert_uint_eq(sim_server_metric(0, SERVER_probes), 0);
	while (!sim_server(0)) sim_pass_ms(10);
	sim_send(sim_server(0), "VERSION 1\r\n");
	ck_assert_int_eq(state(0), DEST_READY);
	sim_stop();
}
END_TEST

START_TEST(for_mcrouter_one_connect_timeout_is_enough)
{
	sim_start("memcached", 1, MCROUTER, "");
	fake_set_accept(SIM_PORT, ACCEPT_NEVER);
	sim_send(sim_client(), "get a\r\n");
	sim_pass_ms(112);
	ck_assert_int_eq(state(0), DEST_TKO);
	sim_stop();
}
END_TEST

START_TEST(with_tko_never_each_request_tries_the_server)
{
	struct sock *c = start_refused("    tko: never\n");
	for (uint32_t i = 1; i < 6; i++) {
		ck_assert_uint_eq(fake_connection_count(SIM_PORT), i);
		sim_send(c, "get a\r\n");
		sim_pass_ms(2);
		ck_assert_int_eq(state(0), DEST_READY);
	}
	sim_stop();
}
END_TEST

/* Is the server marked down after a request to it? */
static bool goes_down(struct sock *c, uint32_t server)
{
	fake_set_accept((uint16_t)(SIM_PORT + server), ACCEPT_REFUSE);
	sim_send(c, "get %s\r\n", sim_key(server, 0));
	sim_pass_ms(2);
	return state(server) == DEST_TKO;
}

static void come_back(uint32_t server)
{
	fake_set_accept((uint16_t)(SIM_PORT + server), ACCEPT_LATER);
	while (!sim_server(server) || sim_server(server)->out_n == 0) sim_pass_ms(10);
	sim_send(sim_server(server), "VERSION 1\r\n");
	ck_assert_int_eq(state(server), DEST_READY);
}

START_TEST(a_pool_fails_open_from_the_upper_bound_down_to_the_lower)
{
	sim_start("memcached", 4, MCROUTER "    tko_upper: 3\n    tko_lower: 1\n", "");
	struct sock *c = sim_client();
	ck_assert(goes_down(c, 0) && goes_down(c, 1) && goes_down(c, 2));
	ck_assert(!goes_down(c, 3));
	come_back(0);
	ck_assert(!goes_down(c, 3));
	come_back(1);
	ck_assert(goes_down(c, 3));
	sim_stop();
}
END_TEST

START_TEST(a_probe_that_is_answered_wrongly)
{
	sim_start("memcached", 1, FAST, "");
	struct sock *c = sim_client(), *old = mark_down(c);
	old->eof = true;
	sim_pass_ms(130);
	sim_send(sim_server(0), "ERROR\r\n");
	sim_pass_ms(20);
	ck_assert_int_eq(state(0), DEST_TKO);
	ck_assert_ptr_null(sim_server(0));
	sim_pass_ms(250);
	sim_send(sim_server(0), "-ERR unknown command\r\n");
	ck_assert_int_eq(state(0), DEST_TKO);
	ck_assert_ptr_null(sim_server(0));
	sim_pass_ms(490);
	sim_send(sim_server(0), "VERSION 1\r\n");
	ck_assert_int_eq(state(0), DEST_READY);
	sim_stop();
}
END_TEST

START_TEST(a_connection_that_closes_in_the_middle_of_a_reply)
{
	sim_start("memcached", 1, "", "");
	struct sock *c = sim_client();
	sim_send(c, "get a\r\nget b\r\nget c\r\n");
	sim_feed(sim_server(0), "VALUE a 0 1\r\nx\r\nEND\r\nVALUE b 0 10\r\n1234");
	sim_server(0)->eof = true;
	sim_pass_ms(3);
	sim_expect(c, "VALUE a 0 1\r\nx\r\nEND\r\n"
		      "SERVER_ERROR Connection closed by server (server s0)\r\n"
		      "SERVER_ERROR Connection closed by server (server s0)\r\n");
	sim_send(c, "get d\r\n");
	sim_send(sim_server(0), "END\r\n");
	sim_expect(c, "END\r\n");
	sim_stop();
}
END_TEST

static void desync(const char *answer, const char *client_gets)
{
	sim_start("memcached", 1, "", "");
	struct sock *c = sim_client();
	sim_send(c, "get a\r\n");
	struct sock *s = sim_server(0);
	sim_send(s, "%s", answer);
	sim_pass_ms(2);
	sim_expect(c, "%s", client_gets);
	ck_assert(s->closed);
	ck_assert_int_eq(state(0), DEST_TKO);
	ck_assert_uint_eq(sim_server_metric(0, SERVER_desync), 1);
	sim_stop();
}

START_TEST(what_nobody_asked_for_ends_the_connection)
{
	desync("END\r\nEND\r\n", "END\r\n");
	desync("VALUE b 0 1\r\nx\r\nEND\r\n",
	       "SERVER_ERROR protocol error from server (server s0)\r\n");
	desync("STORED\r\n", "SERVER_ERROR protocol error from server (server s0)\r\n");
	desync("VALUE a 0 1\r\nxEND\r\nEND\r\n",
	       "SERVER_ERROR protocol error from server (server s0)\r\n");
}
END_TEST

START_TEST(what_came_before_the_question_is_no_answer)
{
	sim_start("memcached", 1, "", "");
	struct sock *c = sim_client();
	sim_send(c, "set a 0 0 1\r\nx\r\n");
	sim_send(sim_server(0), "STORED\r\n");
	sim_expect(c, "STORED\r\n");
	/* Both arrive in one turn, the client's first. */
	struct sock *early = sim_client();
	struct sock *s = sim_server(0);
	ck_assert_int_lt(c->fd, s->fd);
	(void)early;
	sim_feed(c, "set b 0 0 1\r\ny\r\n");
	sim_feed(s, "STORED\r\n");
	sim_settle();
	sim_expect(c, "SERVER_ERROR protocol error from server (server s0)\r\n");
	ck_assert(s->closed);
	sim_stop();
}
END_TEST

START_TEST(an_early_refusal_of_a_large_body_is_an_answer)
{
	sim_start("memcached", 1, "", "");
	struct sock *c = sim_client();
	char *value = sim_value(100000, 3);
	sim_send(c, "get warm\r\n");
	struct sock *s = sim_server(0);
	sim_send(s, "END\r\n");
	sock_take(c, c->out_n);
	sock_take(s, s->out_n);
	s->window = 5000;
	sim_feed(c, "set a 0 0 100000\r\n");
	sock_send(c, value, 100000);
	sim_send(c, "\r\nget b\r\n");
	ck_assert_uint_eq(s->out_n, 5000);
	sim_send(s, "SERVER_ERROR object too large for cache\r\n");
	sim_pass_ms(2);
	sim_expect(c, "SERVER_ERROR object too large for cache\r\n");
	s->window = SIZE_MAX;
	sim_settle();
	ck_assert_uint_eq(s->out_n, 18 + 100002 + 7);
	sim_send(s, "END\r\n");
	sim_expect(c, "END\r\n");
	free(value);
	sim_stop();
}
END_TEST

START_TEST(a_refused_store_line_ends_the_connection)
{
	sim_start("memcached", 1, "", "");
	struct sock *c = sim_client();
	sim_send(c, "set a 0 0 9\r\nversion\r\n\r\n");
	sim_send(c, "get b\r\n");
	struct sock *s = sim_server(0);
	sim_send(s, "CLIENT_ERROR bad command line format\r\n");
	sim_pass_ms(2);
	sim_expect(c, "%s",
		   "CLIENT_ERROR bad command line format\r\n"
		   "SERVER_ERROR Connection closed by server (server s0)\r\n");
	ck_assert(s->closed);
	ck_assert_int_eq(state(0), DEST_READY);
	sim_stop();
}
END_TEST

START_TEST(a_reply_over_the_limit)
{
	sim_start("memcached", 1, "", "  reply_max: 100000\n");
	struct sock *c = sim_client();
	for (int i = 0; i < 5; i++) {
		sim_send(c, "get a\r\n");
		sim_send(sim_server(0), "VALUE a 0 200000\r\nabc");
		sim_expect(c, "SERVER_ERROR reply too large (server s0)\r\n");
		ck_assert_ptr_null(sim_server(0));
	}
	/* It was the client's wish, not the server's fault. */
	ck_assert_int_eq(state(0), DEST_READY);
	sim_stop();
}
END_TEST

START_TEST(a_full_server_socket)
{
	sim_start("memcached", 1, "    timeout_ms: 60000\n", "");
	struct sock *c = sim_client();
	sim_send(c, "get warm\r\n");
	struct sock *s = sim_server(0);
	sim_send(s, "END\r\n");
	sock_take(c, c->out_n);
	sock_take(s, s->out_n);
	s->window = 0;
	sim_send(c, "get a\r\nget b\r\n");
	sim_send(c, "get c\r\n");
	ck_assert_uint_eq(sim_server_metric(0, SERVER_in_queue), 3);
	sim_pass_ms(1000); /* bytes are counted once a second */
	ck_assert_uint_eq(sim_server_metric(0, SERVER_in_queue_bytes), 21);
	for (int i = 0; i < 21; i++) {
		s->window = 1;
		sim_settle();
		ck_assert_uint_eq(s->out_n, (size_t)i + 1);
	}
	sim_expect(s, "get a\r\nget b\r\nget c\r\n");
	ck_assert_uint_eq(sim_server_metric(0, SERVER_in_queue), 0);
	ck_assert_uint_eq(sim_server_metric(0, SERVER_out_queue), 3);
	sim_pass_ms(1000);
	ck_assert_uint_eq(sim_server_metric(0, SERVER_in_queue_bytes), 0);
	ck_assert_uint_eq(sim_server_metric(0, SERVER_out_queue_bytes), 21);
	sim_send(s, "END\r\nEND\r\nEND\r\n");
	sim_expect(c, "END\r\nEND\r\nEND\r\n");
	sim_stop();
}
END_TEST

START_TEST(a_write_that_fails)
{
	sim_start("memcached", 1, "", "");
	struct sock *c = sim_client();
	sim_send(c, "get warm\r\n");
	sim_send(sim_server(0), "END\r\n");
	sock_take(c, c->out_n);
	struct sock *s = sim_server(0);
	sim_feed(c, "get a\r\n");
	sim_turn();
	s->error = EPIPE;
	sim_send(c, "get b\r\n");
	sim_pass_ms(2);
	sim_expect(c, "SERVER_ERROR Connection closed by server (server s0)\r\n"
		      "SERVER_ERROR Connection closed by server (server s0)\r\n");
	sim_stop();
}
END_TEST

START_TEST(a_full_queue_pauses_the_client)
{
	sim_start("memcached", 1, "    inflight_max: 2\n", "");
	struct sock *c = sim_client();
	sim_send(c, "get a\r\nget b\r\nget c\r\nget d\r\n");
	sim_expect(sim_server(0), "get a\r\nget b\r\nget c\r\n");
	sim_send(sim_server(0), "END\r\nEND\r\nEND\r\n");
	sim_expect(sim_server(0), "get d\r\n");
	sim_send(sim_server(0), "END\r\n");
	sim_expect(c, "END\r\nEND\r\nEND\r\nEND\r\n");
	sim_stop();
}
END_TEST

START_TEST(a_full_queue_of_a_silent_server_refuses)
{
	sim_start("memcached", 1, "    inflight_max: 2\n    timeout_ms: 5000\n", "");
	struct sock *first = sim_client(), *c = sim_client();
	sim_send(first, "get a\r\nget b\r\n");
	sim_pass_ms(1001);
	sim_send(c, "get c\r\n");
	sim_expect(c, "SERVER_ERROR too many requests in flight (server s0)\r\n");
	sim_expect(sim_server(0), "get a\r\nget b\r\n");
	sim_stop();
}
END_TEST

START_TEST(a_full_queue_refuses_as_in_mcrouter)
{
	sim_start("memcached", 1, "    inflight_max: 2\n    tko: mcrouter\n", "");
	struct sock *c = sim_client();
	sim_send(c, "get a\r\nget b\r\nget c\r\nget d\r\n");
	sim_expect(sim_server(0), "get a\r\nget b\r\n");
	sim_send(sim_server(0), "END\r\nEND\r\n");
	sim_expect(c, "END\r\nEND\r\nSERVER_ERROR too many requests in flight (server s0)\r\n"
		      "SERVER_ERROR too many requests in flight (server s0)\r\n");
	sim_stop();
}
END_TEST

START_TEST(an_idle_connection_may_close)
{
	sim_start("memcached", 1, "", "");
	struct sock *c = sim_client();
	for (int i = 0; i < 5; i++) {
		sim_send(c, "get a\r\n");
		sim_send(sim_server(0), "END\r\n");
		sim_expect(c, "END\r\n");
		sim_server(0)->eof = true;
		sim_settle();
		ck_assert_uint_eq(health_failures(&sim_dest(0)->health), 0);
	}
	sim_stop();
}
END_TEST

START_TEST(a_connection_that_closes_as_it_is_needed)
{
	for (int i = 0; i < 2; i++) {
		sim_start("memcached", 1, "", "");
		struct sock *c = sim_client();
		sim_send(c, "get a\r\n");
		struct sock *s = sim_server(0);
		sim_send(s, "END\r\n");
		sim_expect(c, "END\r\n");
		sock_take(s, s->out_n);
		sim_feed(c, "get b\r\nset c 0 0 1\r\nx\r\n");
		/* The client's event comes first, and its request is queued already. */
		if (i == 0) s->eof = true;
		if (i == 1) s->error = ECONNRESET;
		sim_settle();
		ck_assert(s->closed);
		sim_expect(s, "%s", "");
		sim_expect(sim_server(0), "get b\r\nset c 0 0 1\r\nx\r\n");
		sim_send(sim_server(0), "END\r\nSTORED\r\n");
		sim_expect(c, "END\r\nSTORED\r\n");
		sim_stop();
	}
}
END_TEST

START_TEST(a_server_that_only_accepts_and_closes)
{
	sim_start("memcached", 1, "", "");
	struct sock *c = sim_client();
	for (int i = 0; i < 3; i++) {
		sim_feed(c, "get a\r\n");
		sim_turn();
		ck_assert_uint_eq(fake_connection_count(SIM_PORT), (uint32_t)i + 1);
		sim_server(0)->eof = true;
		sim_settle();
		sim_expect(c, "SERVER_ERROR Connection closed by server (server s0)\r\n");
	}
	ck_assert_int_eq(state(0), DEST_TKO);
	sim_stop();
}
END_TEST

START_TEST(stopping_with_requests_in_flight_leaves_nothing)
{
	sim_start("memcached", 2, FAST, "");
	struct sock *c = sim_client();
	sim_send(c, "get %s %s\r\nget %s\r\n", sim_key(0, 0), sim_key(1, 0), sim_key(0, 1));
	sim_stop();
	sim_start("memcached", 1, FAST, "");
	mark_down(sim_client());
	sim_stop();
}
END_TEST

int main(void)
{
	TCase *t = tcase_create("failures");
	tcase_add_test(t, a_timeout_answers_at_the_deadline);
	tcase_add_test(t, late_replies_shift_nobody);
	tcase_add_test(t, a_server_that_is_always_late_is_marked_down);
	tcase_add_test(t, an_answer_in_time_forgives_failures);
	tcase_add_loop_test(t, a_redis_that_loads_its_data_is_left_out, 0, 2);
	tcase_add_test(t, a_reply_owed_for_ever_is_given_up);
	tcase_add_test(t, a_refusal_marks_down_at_once);
	tcase_add_test(t, a_server_that_is_back_serves_the_next_request);
	tcase_add_test(t, late_large_replies_end_the_connection);
	tcase_add_test(t, but_not_while_a_write_is_under_way);
	tcase_add_test(t, a_failure_is_never_told_inline);
	tcase_add_test(t, no_descriptor_is_no_proof_against_the_server);
	tcase_add_test(t, a_connection_that_never_opens);
	tcase_add_test(t, quarantine_keeps_the_connection_and_sends_nothing_on_it);
	tcase_add_test(t, a_server_that_is_back_waits_a_second_for_what_it_owes);
	tcase_add_test(t, probes_back_off);
	tcase_add_test(t, mcrouters_probes_wait_longer_each_time_but_not_while_deletes_fail);
	tcase_add_test(t, a_server_stays_down_over_a_reload_and_follows_the_new_settings);
	tcase_add_test(t, mcrouter_counts_each_timeout_and_late_replies_bring_nothing_back);
	tcase_add_test(t, for_mcrouter_one_connect_timeout_is_enough);
	tcase_add_test(t, with_tko_never_each_request_tries_the_server);
	tcase_add_test(t, a_pool_fails_open_from_the_upper_bound_down_to_the_lower);
	tcase_add_test(t, a_probe_that_is_answered_wrongly);
	tcase_add_test(t, a_connection_that_closes_in_the_middle_of_a_reply);
	tcase_add_test(t, what_nobody_asked_for_ends_the_connection);
	tcase_add_test(t, what_came_before_the_question_is_no_answer);
	tcase_add_test(t, an_early_refusal_of_a_large_body_is_an_answer);
	tcase_add_test(t, a_refused_store_line_ends_the_connection);
	tcase_add_test(t, a_reply_over_the_limit);
	tcase_add_test(t, a_full_server_socket);
	tcase_add_test(t, a_write_that_fails);
	tcase_add_test(t, a_full_queue_pauses_the_client);
	tcase_add_test(t, a_full_queue_of_a_silent_server_refuses);
	tcase_add_test(t, a_full_queue_refuses_as_in_mcrouter);
	tcase_add_test(t, an_idle_connection_may_close);
	tcase_add_test(t, a_connection_that_closes_as_it_is_needed);
	tcase_add_test(t, a_server_that_only_accepts_and_closes);
	tcase_add_test(t, stopping_with_requests_in_flight_leaves_nothing);
	return sim_run("failures", t);
}
