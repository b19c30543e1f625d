/* What a server of a Redis pool is asked before it gets a request, when an agent may exist: which
 * connection this is, that it closes earlier ones, and which ring it has seen. */
#include "common/model/pool/label.h"
#include "tests/sim/sim.h"

#define ASK_ID	  "*2\r\n$6\r\nCLIENT\r\n$2\r\nID\r\n"
#define ASK_INFO  "*2\r\n$4\r\nINFO\r\n$6\r\nserver\r\n"
#define ASK_LABEL "*2\r\n$3\r\nGET\r\n$14\r\ntwinring:label\r\n"
#define KILL(id)  "*4\r\n$6\r\nCLIENT\r\n$4\r\nKILL\r\n$2\r\nID\r\n$1\r\n" id "\r\n"
#define MAY_KILL  "*4\r\n$6\r\nCLIENT\r\n$4\r\nKILL\r\n$2\r\nID\r\n$19\r\n9223372036854775807\r\n"
#define PING	  "*1\r\n$4\r\nPING\r\n"
#define OLD_RING  "-TRYAGAIN this proxy's topology is older than the ring that the servers have seen"

static void start(const char *options)
{
	sim_start("redis", 2, options, "");
	sim.checks_labels = true;
	sim_swap("redis", 2, options, "");
}

static void get(struct sock *c, uint32_t server)
{
	sim_send(c, "GET %s\r\n", sim_key(server, 0));
}

static void expect_get(struct sock *s, uint32_t server)
{
	const char *key = sim_key(server, 0);
	sim_expect(s, "*2\r\n$3\r\nGET\r\n$%zu\r\n%s\r\n", strlen(key), key);
}

static void begins(struct sock *c, const char *text)
{
	ck_assert_msg(c->out_n > strlen(text) && memcmp(c->out, text, strlen(text)) == 0, "%.*s",
		      (int)c->out_n, c->out);
	sock_take(c, c->out_n);
}

/* A label of this pool and of our cluster, which has no name: the pools come from a file. */
static void tell(struct sock *s, unsigned epoch, const char *ring)
{
	struct label l = { .pool = "p", .server = "s", .epoch = epoch };
	struct scratch text = { 0 };
	snprintf(l.ring, sizeof(l.ring), "%s", ring);
	label_print(&l, &text);
	sim_send(s, "$%zu\r\n%.*s\r\n", text.n, (int)text.n, text.p);
	scratch_fini(&text);
}

/* The server always says that it has just started: its clock proves nothing. */
static struct sock *asked_for_process(uint32_t server, unsigned id, char run_id)
{
	struct sock *s = sim_server(server);
	sim_expect(s, ASK_ID);
	sim_send(s, ":%u\r\n", id);
	sim_expect(s, MAY_KILL);
	sim_send(s, ":0\r\n");
	sim_expect(s, ASK_INFO);
	sim_send(s, "$31\r\nuptime_in_seconds:0\r\nrun_id:%c\r\n\r\n", run_id);
	return s;
}

static struct sock *asked(uint32_t server, unsigned id)
{
	struct sock *s = asked_for_process(server, id, 'a');
	sim_expect(s, ASK_LABEL);
	return s;
}

START_TEST(no_request_leaves_before_the_label_is_read)
{
	static const char *const none[] = {
		"$-1\r\n",
		"-NOPERM this user has no permissions to run the 'get' command\r\n",
		"-WRONGTYPE Operation against a key holding the wrong kind of value\r\n",
		"$2\r\n{}\r\n",
	};
	for (size_t i = 0; i < sizeof(none) / sizeof(none[0]); i++) {
		start("");
		struct sock *c = sim_client();
		get(c, 0);
		struct sock *s = asked(0, 7);
		sim_send(s, "%s", none[i]);
		expect_get(s, 0);
		sim_send(s, "$1\r\nx\r\n");
		sim_expect(c, "$1\r\nx\r\n");
		sim_stop();
	}
}
END_TEST

START_TEST(the_same_ring_or_no_later_change_is_served)
{
	for (int same_ring = 0; same_ring < 2; same_ring++) {
		start("    ring_epoch: 5\n");
		struct sock *c = sim_client();
		get(c, 0);
		struct sock *s = asked(0, 7);
		if (same_ring) tell(s, 9, sim.snapshot->pools[0]->ring_label);
		else tell(s, 5, "another");
		expect_get(s, 0);
		sim_send(s, "$1\r\nx\r\n");
		sim_expect(c, "$1\r\nx\r\n");
		sim_stop();
	}
}
END_TEST

START_TEST(one_newer_label_stops_the_pool_until_the_topology_is_newer)
{
	start("    ring_epoch: 5\n");
	struct sock *c = sim_client();
	get(c, 0);
	struct sock *s = asked(0, 7);
	tell(s, 6, "");
	ck_assert(s->closed);
	begins(c, OLD_RING);
	ck_assert_int_eq(dest_state(sim_dest(0)), DEST_FENCED);
	ck_assert_uint_eq(sim_server_metric(0, SERVER_tko), 0);
	ck_assert_uint_eq(sim_server_metric(0, SERVER_fenced_workers), 1);
	uint64_t connects = sim_server_metric(0, SERVER_connects);
	for (int i = 0; i < 100; i++) {
		get(c, 0);
		begins(c, OLD_RING);
		sim_pass_ms(5);
	}
	ck_assert_uint_eq(sim_server_metric(0, SERVER_connects), connects);
	/* Main was told, and publishes the same topology again. */
	sim_swap("redis", 2, "    ring_epoch: 5\n", "");
	get(c, 1);
	begins(c, OLD_RING);
	ck_assert_uint_eq(sim_server_metric(1, SERVER_connects), 0);
	sim_swap("redis", 2, "    ring_epoch: 6\n", "");
	get(c, 0);
	s = asked(0, 8);
	tell(s, 6, "");
	expect_get(s, 0);
	sim_send(s, "$1\r\nx\r\n");
	sim_expect(c, "$1\r\nx\r\n");
	sim_stop();
}
END_TEST

START_TEST(another_label_is_noticed)
{
	start("");
	struct sock *c = sim_client();
	get(c, 0);
	tell(asked(0, 7), 6, "another");
	begins(c, OLD_RING);
	sim_pass_ms(1300);
	tell(asked(0, 8), 6, "another");
	ck_assert_int_eq(dest_state(sim_dest(0)), DEST_FENCED);
	sim_pass_ms(2500);
	struct sock *s = asked(0, 9);
	tell(s, 7, sim.snapshot->pools[0]->ring_label);
	sim_expect(s, PING);
	sim_send(s, "+PONG\r\n");
	ck_assert_int_eq(dest_state(sim_dest(0)), DEST_READY);
	sim_swap("redis", 2, "", "");
	get(c, 0);
	expect_get(s, 0);
	sim_send(s, "$1\r\nx\r\n");
	sim_expect(c, "$1\r\nx\r\n");
	sim_stop();
}
END_TEST

START_TEST(a_server_that_loads_may_have_a_label)
{
	start("");
	struct sock *c = sim_client();
	get(c, 0);
	struct sock *s = asked(0, 7);
	sim_send(s, "-LOADING Redis is loading the dataset in memory\r\n");
	ck_assert(s->closed);
	begins(c, "-UNAVAILABLE Connection failed");
	sim_stop();
}
END_TEST

/* What a connection still brings the server must not run after what the next one brings. */
START_TEST(a_write_that_timed_out_is_stopped_before_the_next_request)
{
	start("    timeout_ms: 100\n    server_failure_limit: 1\n");
	struct sock *c = sim_client();
	get(c, 0);
	struct sock *old = asked(0, 7);
	sim_send(old, "$-1\r\n");
	expect_get(old, 0);
	sim_send(old, "$-1\r\n");
	sim_expect(c, "$-1\r\n");
	sim_send(c, "SET %s v\r\n", sim_key(0, 0));
	sim_pass_ms(112);
	begins(c, "-UNAVAILABLE Connection timed out");
	sim_pass_ms(130);
	struct sock *s = asked_for_process(0, 9, 'a');
	ck_assert(s != old && !old->closed);
	sim_expect(s, KILL("7"));
	sim_send(s, ":1\r\n");
	ck_assert_msg(old->closed, "it waits for replies that cannot come");
	sim_expect(s, ASK_LABEL);
	sim_send(s, "$-1\r\n");
	sim_expect(s, PING);
	sim_send(s, "+PONG\r\n");
	ck_assert_int_eq(dest_state(sim_dest(0)), DEST_READY);
	sock_take(old, old->out_n);
	sim_stop();
}
END_TEST

static struct sock *asked_without_client(uint32_t server)
{
	struct sock *s = sim_server(server);
	sim_expect(s, ASK_ID);
	sim_send(s, "-ERR unknown command 'CLIENT'\r\n");
	sim_expect(s, MAY_KILL);
	sim_send(s, "-ERR unknown command 'CLIENT'\r\n");
	sim_expect(s, ASK_LABEL);
	return s;
}

static void expect_label_and_get(struct sock *s, uint32_t server)
{
	const char *key = sim_key(server, 0);
	sim_expect(s, ASK_LABEL "*2\r\n$3\r\nGET\r\n$%zu\r\n%s\r\n", strlen(key), key);
}

/* The second time the label comes after its own timeout, but in time for a later request. */
START_TEST(the_label_is_read_again_where_connections_cannot_be_closed)
{
	for (int late = 0; late < 2; late++) {
		start("    timeout_ms: 20\n    server_failure_limit: 10\n");
		struct sock *c = sim_client();
		get(c, 0);
		struct sock *s = asked_without_client(0);
		tell(s, 0, "");
		expect_get(s, 0);
		sim_send(s, "$-1\r\n");
		sim_expect(c, "$-1\r\n");
		sim_pass_ms(LABEL_REREAD_MS);
		get(c, 0);
		expect_label_and_get(s, 0);
		tell(s, 0, "");
		sim_send(s, "$-1\r\n");
		sim_expect(c, "$-1\r\n");
		sim_pass_ms(LABEL_REREAD_MS);
		get(c, 0);
		expect_label_and_get(s, 0);
		if (late) {
			sim_pass_ms(40);
			begins(c, "-UNAVAILABLE Connection timed out");
			get(c, 0);
			expect_get(s, 0);
		}
		tell(s, 5, "");
		begins(c, OLD_RING);
		ck_assert(s->closed);
		ck_assert_int_eq(dest_state(sim_dest(0)), DEST_FENCED);
		sim_stop();
	}
}
END_TEST

/* The numbers of a server that has restarted begin anew: 7 may be anybody. A lower number shows
 * the restart, and so does another run id. */
START_TEST(a_restarted_server_closes_nobody)
{
	start("    timeout_ms: 100\n    server_failure_limit: 1\n");
	struct sock *c = sim_client();
	sim_send(c, "SET %s v\r\n", sim_key(0, 0));
	struct sock *old = asked(0, 7);
	sim_send(old, "$-1\r\n");
	sim_pass_ms(112);
	begins(c, "-UNAVAILABLE Connection timed out");
	sim_pass_ms(130);
	sim_expect(_i == 0 ? asked_for_process(0, 3, 'a') : asked_for_process(0, 9, 'b'),
		   ASK_LABEL);
	sock_take(old, old->out_n);
	sim_stop();
}
END_TEST

int main(void)
{
	TCase *t = tcase_create("labels");
	tcase_add_test(t, no_request_leaves_before_the_label_is_read);
	tcase_add_test(t, the_same_ring_or_no_later_change_is_served);
	tcase_add_test(t, one_newer_label_stops_the_pool_until_the_topology_is_newer);
	tcase_add_test(t, another_label_is_noticed);
	tcase_add_test(t, a_server_that_loads_may_have_a_label);
	tcase_add_test(t, a_write_that_timed_out_is_stopped_before_the_next_request);
	tcase_add_loop_test(t, a_restarted_server_closes_nobody, 0, 2);
	tcase_add_test(t, the_label_is_read_again_where_connections_cannot_be_closed);
	return sim_run("labels", t);
}
