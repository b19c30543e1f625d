/* memcached's meta commands where the pool's option says `auto`: proxy/worker/worker.h. */
#include "tests/sim/sim.h"

#define A(n)	sim_key(0, n)
#define B(n)	sim_key(1, n)
#define REFUSED "CLIENT_ERROR meta commands not supported\r\n"
#define NEW	"VERSION 1.6.18\r\n"
#define OLD	"VERSION 1.6.9\r\n"

START_TEST(the_first_client_waits_until_all_servers_have_answered)
{
	sim_start("memcached", 2, "", "");
	struct sock *c = sim_client();
	sim_send(c, "get %s\r\n", A(0));
	sim_expect(sim_server(0), "get %s\r\n", A(0));
	sim_send(sim_server(0), "END\r\n");
	sim_expect(c, "END\r\n");
	ck_assert_ptr_null(sim_server(1));
	sim_send(c, "ms %s 2\r\nhi\r\nget %s\r\nmn\r\n", A(0), A(0));
	sim_expect(sim_server(0), "version\r\n");
	sim_expect(sim_server(1), "version\r\n");
	sim_send(sim_server(1), NEW);
	sim_expect(sim_server(0), "%s", "");
	struct sock *other = sim_client(); /* nobody else waits */
	sim_send(other, "get %s\r\n", A(1));
	sim_expect(sim_server(0), "get %s\r\n", A(1));
	sim_send(sim_server(0), NEW "END\r\n");
	sim_expect(other, "END\r\n");
	sim_expect(sim_server(0), "ms %s 2\r\nhi\r\nget %s\r\n", A(0), A(0));
	sim_send(sim_server(0), "HD\r\nEND\r\n");
	sim_expect(c, "HD\r\nEND\r\nMN\r\n");
	/* From now on nobody is asked, nor after a reload. */
	sim_swap("memcached", 2, "", "");
	sim_send(other, "mg %s v\r\n", B(0));
	sim_expect(sim_server(1), "mg %s v\r\n", B(0));
	sim_send(sim_server(1), "EN\r\n");
	sim_expect(other, "EN\r\n");
	sim_stop();
}
END_TEST

START_TEST(one_old_server_refuses_them_for_the_pool)
{
	sim_start("memcached", 2, "", "");
	struct sock *c = sim_client();
	sim_send(c, "ms %s 11\r\nflush_all\r\n\r\nmn\r\nget %s\r\n", A(0), A(0));
	sim_expect(sim_server(0), "version\r\n");
	sim_send(sim_server(0), NEW);
	sim_send(sim_server(1), OLD);
	sim_expect(sim_server(0), "get %s\r\n", A(0));
	sim_send(sim_server(0), "END\r\n");
	sim_expect(c, REFUSED REFUSED "END\r\n");
	sim_stop();
}
END_TEST

START_TEST(a_classic_request_waits_for_the_second_old_server)
{
	sim_start("memcached", 2, "", "");
	struct sock *c = sim_client();
	sim_send(c, "mn\r\nget %s\r\n", B(0));
	sim_expect(sim_server(0), "version\r\n");
	sim_expect(sim_server(1), "version\r\n");
	sim_send(sim_server(0), OLD);
	sim_settle();
	sim_send(sim_server(1), OLD);
	sim_expect(sim_server(1), "get %s\r\n", B(0));
	sim_send(sim_server(1), "END\r\n");
	sim_expect(c, REFUSED "END\r\n");
	sim_stop();
}
END_TEST

START_TEST(a_server_that_is_away_does_not_count_until_it_is_back)
{
	sim_start("memcached", 2, "", "");
	fake_set_accept(SIM_PORT + 1, ACCEPT_REFUSE);
	struct sock *c = sim_client();
	sim_send(c, "mg %s v\r\n", A(0));
	sim_expect(sim_server(0), "version\r\n");
	sim_send(sim_server(0), NEW);
	sim_expect(sim_server(0), "mg %s v\r\n", A(0));
	sim_send(sim_server(0), "EN\r\n");
	sim_expect(c, "EN\r\n");
	sim_send(c, "mg %s v\r\n", B(0));
	sim_pass_ms(25);
	sim_expect(c, "SERVER_ERROR Connection refused (server s1)\r\n");
	/* An old one is there now. It never sees the value that waits for it. */
	fake_set_accept(SIM_PORT + 1, ACCEPT_LATER);
	sim_send(c, "ms %s 11\r\nflush_all\r\n\r\n", B(0));
	sim_expect(sim_server(1), "version\r\n");
	sim_send(sim_server(1), OLD);
	sim_pass_ms(2);
	sim_expect(c, "SERVER_ERROR meta commands need memcached 1.6.10 or later (server s1)\r\n");
	sim_send(c, "mg %s v\r\n", A(0));
	sim_expect(c, REFUSED);
	sim_stop();
}
END_TEST

START_TEST(a_server_that_was_replaced_is_asked_again)
{
	sim_start("memcached", 1, "", "");
	struct sock *c = sim_client();
	sim_send(c, "mg a v\r\n");
	sim_send(sim_server(0), OLD);
	sim_expect(c, REFUSED);
	sim_server(0)->eof = true;
	sim_settle();
	sim_send(c, "get a\r\n");
	sim_expect(sim_server(0), "version\r\n");
	sim_send(sim_server(0), NEW);
	sim_expect(sim_server(0), "get a\r\n");
	sim_send(sim_server(0), "END\r\n");
	sim_expect(c, "END\r\n");
	sim_send(c, "mg a v\r\n");
	sim_expect(sim_server(0), "mg a v\r\n");
	sim_send(sim_server(0), "EN\r\n");
	sim_expect(c, "EN\r\n");
	sim_stop();
}
END_TEST

START_TEST(a_server_that_does_not_answer_is_asked_again)
{
	sim_start("memcached", 1, "    server_failure_limit: 2\n", "");
	struct sock *c = sim_client();
	sim_send(c, "get a\r\n");
	sim_send(sim_server(0), "END\r\n");
	sim_expect(c, "END\r\n");
	sim_send(c, "mn\r\n");
	sim_pass_ms(1100);
	sim_expect(sim_server(0), "get a\r\nversion\r\nversion\r\n");
	sim_expect(c, "%s", "");
	sim_send(sim_server(0), NEW NEW);
	sim_expect(c, "MN\r\n");
	sim_stop();
}
END_TEST

START_TEST(an_explicit_setting_asks_nobody)
{
	sim_start("memcached", 1, "    meta_commands: true\n", "");
	struct sock *c = sim_client();
	sim_send(c, "mg a v\r\n");
	sim_expect(sim_server(0), "mg a v\r\n");
	sim_send(sim_server(0), "EN\r\n");
	sim_expect(c, "EN\r\n");
	sim_swap("memcached", 1, "    meta_commands: false\n", "");
	sim_send(c, "mg a v\r\n");
	sim_expect(c, REFUSED);
	sim_stop();
}
END_TEST

START_TEST(a_client_that_leaves_while_it_waits)
{
	sim_start("memcached", 1, "", "");
	struct sock *c = sim_client();
	sim_send(c, "mn\r\n");
	sim_expect(sim_server(0), "version\r\n");
	c->eof = true;
	sim_settle();
	sim_send(sim_server(0), NEW);
	sim_expect(c, "MN\r\n");
	sim_settle();
	sim_stop();
}
END_TEST

int main(void)
{
	TCase *t = tcase_create("meta");
	tcase_add_test(t, the_first_client_waits_until_all_servers_have_answered);
	tcase_add_test(t, one_old_server_refuses_them_for_the_pool);
	tcase_add_test(t, a_classic_request_waits_for_the_second_old_server);
	tcase_add_test(t, a_server_that_is_away_does_not_count_until_it_is_back);
	tcase_add_test(t, a_server_that_was_replaced_is_asked_again);
	tcase_add_test(t, a_server_that_does_not_answer_is_asked_again);
	tcase_add_test(t, an_explicit_setting_asks_nobody);
	tcase_add_test(t, a_client_that_leaves_while_it_waits);
	return sim_run("meta", t);
}
