/* The gutter: when a server counts as silent, the order of requests, and the way back. With two
 * servers, each is the other's gutter server. */
#include <errno.h>

#include "tests/sim/sim.h"

#define GUTTER	   "    gutter_ms: 60000\n"
#define HANGUP	   GUTTER "    gutter_on_hangup: true\n    timeout_ms: 3000\n"
#define GUTTER_KEY "twinring:gutter:p:0:"
#define VERSION	   "VERSION 1.6.18\r\n"
#define TIMED_OUT  "SERVER_ERROR Connection timed out (server s0)\r\n"

static struct sock *client, *home;
static char key[32];

static void start(const char *protocol, uint32_t servers, const char *options)
{
	const bool is_redis = strcmp(protocol, "redis") == 0;
	sim_start(protocol, servers, options, "");
	strlcpy(key, sim_key(0, 0), sizeof(key));
	client = sim_client();
	sim_send(client, "get %s\r\n", key);
	home = sim_server(0);
	sock_take(home, home->out_n);
	sim_send(home, is_redis ? "$-1\r\n" : "END\r\n");
	sock_take(client, client->out_n);
}

static uint32_t ms_until_down(uint32_t server)
{
	uint32_t ms = 0;
	for (; dest_state(sim_dest(server)) == DEST_READY && ms < 9000; ms += 10) sim_pass_ms(10);
	return ms;
}

/* Returns the milliseconds until the first server was up. */
static uint32_t answer_probes(void)
{
	uint32_t ms = 0;
	for (; dest_state(sim_dest(0)) != DEST_READY && ms < 5000; ms += 10) {
		struct sock *probe = sim_server(0);
		if (probe && probe != home && probe->out_n > 0) {
			sock_take(probe, probe->out_n);
			sim_send(probe, VERSION);
		}
		sim_pass_ms(10);
	}
	return ms;
}

static const struct {
	const char *protocol, *options;
	uint32_t ms;
} silences[] = {
	{ "memcached", GUTTER, 3500 },
	{ "memcached", GUTTER "    timeout_ms: 0\n", 700 },
	{ "memcached", GUTTER "    timeout_ms: 400\n", 300 },
	{ "memcached", GUTTER "    timeout_ms: 3000\n    server_failure_limit: 99\n", 2100 },
	{ "redis", GUTTER, 5000 },
	{ "redis", GUTTER "    timeout_ms: 0\n", 1000 },
	{ "redis", HANGUP, 3000 },
};

START_TEST(a_server_is_silent_after_its_time)
{
	start(silences[_i].protocol, 2, silences[_i].options);
	sim_pass_ms(3000); /* an idle connection is owed nothing */
	sim_send(client, "get %s\r\n", key);
	const uint32_t ms = ms_until_down(0);
	ck_assert_uint_ge(ms, silences[_i].ms);
	ck_assert_uint_le(ms, silences[_i].ms + 20);
	ck_assert_ptr_nonnull(
	    memmem(sim_server(1)->out, sim_server(1)->out_n, GUTTER_KEY, strlen(GUTTER_KEY)));
	sim_stop();
}
END_TEST

static void hang_up(struct sock *s, int error)
{
	s->eof = error == 0;
	s->error = error;
	sim_send(s, "%s", "");
}

static const struct {
	const char *options;
	bool has_two_keys;
	int error;
	uint32_t hangup_ms, down_ms;
} hangups[] = {
	{ HANGUP, false, 0, 1000, 1000 },
	{ HANGUP, false, ECONNRESET, 1000, 1000 },
	{ HANGUP, true, 0, 1000, 1000 },
	{ HANGUP, true, ECONNRESET, 1000, 1000 },
	{ HANGUP, false, 0, 50, 700 },
	{ HANGUP, true, ECONNRESET, 50, 700 },
	{ GUTTER "    timeout_ms: 3000\n", false, 0, 1000, 3000 },
};

START_TEST(a_client_that_hangs_up_starts_the_gutter_for_a_patient_one)
{
	start("redis", 2, hangups[_i].options);
	struct sock *impatient = sim_client();
	sim_send(client, "get %s\r\n", key);
	if (hangups[_i].has_two_keys) sim_send(impatient, "mget %s %s\r\n", key, sim_key(1, 0));
	else sim_send(impatient, "get %s\r\n", key);
	if (hangups[_i].has_two_keys) sim_send(sim_server(1), "*1\r\n$-1\r\n");
	sim_pass_ms(hangups[_i].hangup_ms);
	ck_assert_int_eq(dest_state(sim_dest(0)), DEST_READY);
	hang_up(impatient, hangups[_i].error);
	const uint32_t ms = hangups[_i].hangup_ms + ms_until_down(0);
	ck_assert_uint_ge(ms, hangups[_i].down_ms);
	ck_assert_uint_le(ms, hangups[_i].down_ms + 20);
	sim_send(sim_server(1), "$-1\r\n");
	sim_expect(client, "$-1\r\n");
	sim_stop();
}
END_TEST

START_TEST(a_client_that_hangs_up_while_the_proxy_connects_starts_it_too)
{
	sim_start("redis", 2, HANGUP, "");
	fake_set_accept(SIM_PORT, ACCEPT_NEVER);
	client = sim_client();
	/* HELLO stops waiting for the server after 500 ms, and the GET behind it waits on. */
	sim_send(client, "%sget %s\r\n", _i == 0 ? "" : "hello 3\r\n", sim_key(0, 0));
	sim_pass_ms(1000);
	hang_up(client, 0);
	ck_assert_uint_le(ms_until_down(0), 20);
	sim_stop();
}
END_TEST

static const struct sender {
	const char *protocol, *request;
	uint32_t close_ms;
} senders[] = {
	{ "redis", "get %s\r\n", 0 },
	{ "redis", "client reply off\r\nset %s 1\r\n", 1000 },
	{ "memcached", "get %s\r\n", 0 },
	{ "memcached", "set %s 0 0 1 noreply\r\nv\r\n", 0 },
	{ "memcached", "set %s 0 0 1 noreply\r\nv\r\n", 1000 },
	{ "memcached", "delete %s noreply\r\n", 1000 },
};

/* With an odd _i, the connection to the server is still opening. */
START_TEST(a_client_that_closes_without_having_waited_starts_no_gutter)
{
	const struct sender *sender = &senders[_i / 2];
	if (_i % 2 == 0) start(sender->protocol, 2, HANGUP);
	else sim_start(sender->protocol, 2, HANGUP, "");
	fake_set_accept(SIM_PORT, ACCEPT_NEVER);
	struct sock *c = sim_client();
	sim_send(c, sender->request, sim_key(0, 0));
	sim_pass_ms(sender->close_ms);
	hang_up(c, 0);
	ck_assert_uint_ge(sender->close_ms + ms_until_down(0), 2000);
	sim_stop();
}
END_TEST

START_TEST(a_client_that_hangs_up_during_hello_starts_the_gutter)
{
	sim_start("redis", 2, HANGUP, "");
	fake_set_accept(SIM_PORT, ACCEPT_NEVER);
	client = sim_client();
	sim_send(client, "hello 3\r\nget %s\r\n", sim_key(0, 0));
	sim_pass_ms(300);
	hang_up(client, 0);
	ck_assert_uint_le(300 + ms_until_down(0), 720);
	sim_stop();
}
END_TEST

START_TEST(a_client_that_waited_for_another_server_starts_no_gutter)
{
	start("redis", 2, HANGUP);
	struct sock *other = sim_client();
	sim_send(client, "get %s\r\n", key);
	sim_pass_ms(2000);
	sim_send(other, "get %s\r\n", sim_key(1, 0));
	hang_up(other, 0);
	hang_up(sim_client(), 0);
	sim_pass_ms(600);
	sim_send(home, "$1\r\nv\r\n");
	sim_expect(client, "$1\r\nv\r\n");
	ck_assert_uint_eq(sim_pool_metric(POOL_gutter_requests), 0);
	sim_stop();
}
END_TEST

START_TEST(a_worker_waits_no_longer_once_another_has_marked_the_server_down)
{
	start("redis", 2, HANGUP);
	sim_send(client, "get %s\r\n", key);
	dest_begin_alarm(sim_dest(0), ALARM_MARKED);
	ck_assert_uint_le(ms_until_down(0), 720);
	dest_end_alarm(sim_dest(0), ALARM_MARKED);
	sim_stop();
}
END_TEST

START_TEST(the_slow_log_does_not_blame_the_gutter_server)
{
	start("memcached", 2, GUTTER);
	sim_send(client, "get %s %s\r\n", key, _i == 0 ? "" : sim_key(0, 1));
	ms_until_down(0);
	sim_pass_ms(30);
	sim_send(sim_server(1), "END\r\n");
	sim_expect(client, "END\r\n");
	sim_send(client, "stats slow\r\n");
	const char *found = memmem(client->out, client->out_n, ":server_us ", 11);
	ck_assert_ptr_nonnull(found);
	ck_assert_uint_le(strtoul(found + 11, NULL, 10), 50000);
	ck_assert_ptr_null(memmem(client->out, client->out_n, ":server s1", 10));
	sim_stop();
}
END_TEST

START_TEST(the_only_server_gets_all_of_the_timeout)
{
	start("memcached", 1, GUTTER);
	sim_send(client, "delete %s\r\n", key);
	sim_expect(home, "delete %s\r\n", key);
	sim_pass_ms(950);
	sim_send(home, "DELETED\r\n");
	sim_expect(client, "DELETED\r\n");
	sim_stop();
}
END_TEST

START_TEST(a_shorter_stall_or_a_slow_reply_costs_only_its_time)
{
	start("memcached", 2, GUTTER "    timeout_ms: 0\n");
	sim_send(client, "get %s\r\n", key);
	sim_pass_ms(690);
	sim_send(home, "VALUE %s 0 2\r\n", key);
	sim_pass_ms(690);
	sim_send(home, "ab\r\nEND\r\n");
	sim_expect(client, "VALUE %s 0 2\r\nab\r\nEND\r\n", key);
	ck_assert_uint_eq(sim_pool_metric(POOL_gutter_requests), 0);
	sim_stop();
}
END_TEST

START_TEST(a_stall_of_the_proxy_is_no_silence_of_the_server)
{
	start("memcached", 2, GUTTER);
	sim_send(client, "get %s\r\n", key);
	fake_pass_us(900000);
	sim_settle();
	sim_send(home, "END\r\n");
	sim_expect(client, "END\r\n");
	ck_assert_uint_eq(sim_pool_metric(POOL_gutter_requests), 0);
	sim_stop();
}
END_TEST

/* Whole, in part and not at all: the socket takes a few bytes only. */
START_TEST(open_requests_go_on_in_their_order)
{
	char value[5000];
	for (size_t i = 0; i < sizeof(value); i++) value[i] = (char)('a' + i % 23);
	start("memcached", 2, GUTTER);
	home->window = 40 + (size_t)_i * 3000;
	sim_send(client, "set %s 0 0 1\r\na\r\nset %s 0 9 5000\r\n%.5000s\r\n", key, key, value);
	sim_pass_ms(400);
	sim_send(client, "get %s\r\n", key);
	ms_until_down(0);
	sim_send(client, "delete %s\r\n", key);
	sim_expect(sim_server(1),
		   "set " GUTTER_KEY "%s 0 60 1\r\na\r\nset " GUTTER_KEY
		   "%s 0 9 5000\r\n%.5000s\r\n"
		   "get " GUTTER_KEY "%s\r\ndelete " GUTTER_KEY "%s\r\n",
		   key, key, value, key, key);
	sim_send(sim_server(1),
		 "STORED\r\nSTORED\r\nVALUE " GUTTER_KEY "%s 0 1\r\nb\r\nEND\r\nDELETED\r\n", key);
	sim_expect(client, "STORED\r\nSTORED\r\nVALUE %s 0 1\r\nb\r\nEND\r\nDELETED\r\n", key);
	sim_stop();
}
END_TEST

START_TEST(a_request_waits_for_one_more_silence_at_most)
{
	start("memcached", 4, GUTTER "    timeout_ms: 1000\n");
	sim_send(client, "get %s\r\n", key);
	sim_pass_ms(1390);
	sim_expect(client, "%s", "");
	sim_pass_ms(50);
	sim_expect(client, TIMED_OUT);
	sim_stop();
}
END_TEST

static const enum fake_accept refusals[] = { ACCEPT_REFUSE, ACCEPT_REFUSE_AT_ONCE, ACCEPT_LATER };

START_TEST(a_server_that_refuses_or_closes_a_new_connection_is_away_at_once)
{
	sim_start("memcached", 2, GUTTER, "");
	fake_set_accept(SIM_PORT, refusals[_i]);
	sim_send(sim_client(), "get %s\r\n", sim_key(0, 0));
	if (refusals[_i] == ACCEPT_LATER) {
		sim_server(0)->eof = true;
		sim_send(sim_server(0), "%s", "");
	}
	ck_assert_int_eq(dest_state(sim_dest(0)), DEST_TKO);
	sim_expect(sim_server(1), "get " GUTTER_KEY "%s\r\n", sim_key(0, 0));
	sim_stop();
}
END_TEST

START_TEST(an_error_reply_is_an_answer)
{
	start("memcached", 2, GUTTER);
	sim_send(client, "set %s 0 0 1\r\na\r\n", key);
	sim_send(home, "SERVER_ERROR out of memory storing object\r\n");
	sim_expect(client, "SERVER_ERROR out of memory storing object\r\n");
	ck_assert_uint_eq(dest_alarms(sim_dest(0)), 0);
	sim_stop();
}
END_TEST

START_TEST(a_delete_that_our_limit_refuses_is_sent_later)
{
	start("memcached", 2, "    gutter_ms: 30000\n    timeout_ms: 5000\n    inflight_max: 1\n");
	sim_send(client, "get %s\r\n", key);
	sim_pass_ms(1001);
	sim_send(client, "delete %s\r\n", key);
	sim_expect(home, "get %s\r\n", key);
	sim_send(home, "END\r\n");
	sim_expect(client, "END\r\nSERVER_ERROR %s (server s0)\r\n", err_text(ERR_QUEUE_FULL));
	sim_swap("memcached", 2, GUTTER, "");
	sim_expect(home, "delete %s\r\n", key);
	/* Until that is answered, the first request of each connection brings a delete. */
	sim_send(client, "get %s\r\nget %s\r\n", key, key);
	sim_expect(home, "delete %s\r\nget %s\r\nget %s\r\n", key, key, key);
	sim_stop();
}
END_TEST

/* The packets are dropped for a time of any length. */
START_TEST(a_return_is_noticed_within_300_ms)
{
	start("memcached", 2, GUTTER);
	fake_set_accept(SIM_PORT, ACCEPT_NEVER);
	sim_send(client, "get %s\r\n", key);
	sim_pass_ms(5000 + (uint64_t)_i * 1070);
	fake_set_accept(SIM_PORT, ACCEPT_LATER);
	ck_assert_uint_le(answer_probes(), 300);
	sim_stop();
}
END_TEST

START_TEST(the_delete_waits_for_a_late_write_and_the_gutter_value_goes_last)
{
	start("memcached", 2, GUTTER);
	sim_send(client, "set %s 0 0 1\r\na\r\n", key);
	ms_until_down(0);
	sock_take(sim_server(1), sim_server(1)->out_n);
	sim_send(sim_server(1), "STORED\r\n");
	ck_assert_uint_ge(answer_probes(), 1000);
	ck_assert(home->closed);
	sim_expect(sim_server(0), "delete %s\r\n", key);
	sim_expect(sim_server(1), "%s", "");
	sim_send(sim_server(0), "DELETED\r\n");
	sim_expect(sim_server(1), "delete " GUTTER_KEY "%s\r\n", key);
	sim_send(sim_server(1), "DELETED\r\n");
	ck_assert_uint_eq(dest_alarms(sim_dest(0)) | dest_alarms(sim_dest(1)), 0);
	sim_stop();
}
END_TEST

START_TEST(a_gutter_value_written_after_the_return_is_deleted_too)
{
	start("memcached", 2, GUTTER);
	sim_send(client, "set %s 0 0 1\r\na\r\n", key);
	home->eof = true;
	sim_send(home, "%s", "");
	sim_send(sim_server(0), "DELETED\r\n");
	struct sock *gutter = sim_server(1);
	sim_expect(gutter, "set " GUTTER_KEY "%s 0 60 1\r\na\r\ndelete " GUTTER_KEY "%s\r\n", key,
		   key);
	sim_send(gutter, "STORED\r\nDELETED\r\n");
	sim_expect(client, "STORED\r\n");
	sim_expect(gutter, "delete " GUTTER_KEY "%s\r\n", key);
	sim_stop();
}
END_TEST

START_TEST(a_moving_key_gets_no_gutter_but_its_delete_is_kept)
{
	sim_start("memcached", 2, GUTTER, "");
	sim_transition("memcached", 2, 3, GUTTER, "\"phase\": \"dual\"");
	fake_set_accept(SIM_PORT, ACCEPT_REFUSE);
	sim_server(0)->eof = true;
	client = sim_client();
	strlcpy(key, sim_moving(0, 2, 0), sizeof(key));
	sim_send(client, "delete %s\r\n", key);
	sim_take_line(client, "SERVER_ERROR");
	ck_assert_uint_eq(sim_pool_metric(POOL_gutter_requests), 0);
	sim_swap("memcached", 3, GUTTER, "");
	sim_pass_ms(300);
	/* One for its own pending delete, and one for that of the old server. */
	sim_expect(sim_server(2), "delete %s\r\ndelete %s\r\n", key, key);
	sim_stop();
}
END_TEST

int main(void)
{
	TCase *t = tcase_create("gutter");
	tcase_add_loop_test(t, a_server_is_silent_after_its_time, 0, 7);
	tcase_add_test(t, a_shorter_stall_or_a_slow_reply_costs_only_its_time);
	tcase_add_test(t, a_stall_of_the_proxy_is_no_silence_of_the_server);
	tcase_add_loop_test(t, open_requests_go_on_in_their_order, 0, 3);
	tcase_add_test(t, a_request_waits_for_one_more_silence_at_most);
	tcase_add_loop_test(t, a_server_that_refuses_or_closes_a_new_connection_is_away_at_once, 0,
			    3);
	tcase_add_test(t, an_error_reply_is_an_answer);
	tcase_add_loop_test(t, a_client_that_hangs_up_starts_the_gutter_for_a_patient_one, 0, 7);
	tcase_add_loop_test(t, a_client_that_hangs_up_while_the_proxy_connects_starts_it_too, 0, 2);
	tcase_add_loop_test(t, a_client_that_closes_without_having_waited_starts_no_gutter, 0,
			    2 * sizeof(senders) / sizeof(senders[0]));
	tcase_add_test(t, a_client_that_hangs_up_during_hello_starts_the_gutter);
	tcase_add_test(t, a_client_that_waited_for_another_server_starts_no_gutter);
	tcase_add_test(t, a_worker_waits_no_longer_once_another_has_marked_the_server_down);
	tcase_add_loop_test(t, the_slow_log_does_not_blame_the_gutter_server, 0, 2);
	tcase_add_test(t, the_only_server_gets_all_of_the_timeout);
	tcase_add_test(t, a_delete_that_our_limit_refuses_is_sent_later);
	tcase_add_loop_test(t, a_return_is_noticed_within_300_ms, 0, 8);
	tcase_add_test(t, the_delete_waits_for_a_late_write_and_the_gutter_value_goes_last);
	tcase_add_test(t, a_gutter_value_written_after_the_return_is_deleted_too);
	tcase_add_test(t, a_moving_key_gets_no_gutter_but_its_delete_is_kept);
	return sim_run("gutter", t);
}
