/* Requests that wait for a primary, replies that a later check confirms, and pops that are put
 * back. The test plays the search: it says which process is the primary. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "common/proto/redis/codec_resp.h"
#include "tests/sim/fake_redis.h"

#define UNCONFIRMED "-UNCONFIRMED written to 1 of 2 copies\r\n"
#define TIMEOUT	    "    timeout_ms: 1000\n"
#define NO_TIMEOUT  "    timeout_ms: 0\n"

enum { NOBODY = -1 };

static int primary;
static const char *options;
static bool is_coordinated, is_lost;

static void edit_pool(struct pool_spec *pool)
{
	struct replica_list *replicas = &pool->servers[0].replicas;
	*replicas = (struct replica_list){ xcalloc(1, sizeof(*replicas->items)), 1 };
	ck_assert_ptr_null(replica_spec_parse("127.0.0.1:2000", replicas->items));
	pool->promoted_by = is_coordinated ? PROMOTED_BY_AGENT : PROMOTED_BY_OTHER;
	pool->write_copies = 2;
	pool->servers[0].endpoint.port = (uint16_t)(SIM_PORT + (primary == NOBODY ? 2 : primary));
}

static void edit_server(struct pool_server *server)
{
	struct server_copy *instance = server->copy = xcalloc(1, sizeof(*instance));
	instance->search = 1;
	instance->is_lost = is_lost;
	if (primary == NOBODY) {
		server->addr.len = 0;
		return;
	}
	instance->term = instances[primary].label.term;
	snprintf(instance->process, sizeof(instance->process), "%s", instances[primary].process);
	snprintf(instance->history, sizeof(instance->history), "%s", instances[primary].history);
}

static void find(int index)
{
	primary = index;
	sim_swap("redis", 1, options, "");
}

static void set_label(uint32_t index, uint64_t term)
{
	struct label *l = &instances[index].label;
	*l = (struct label){ .pool = "p", .server = "s0", .term = term };
	snprintf(l->process, sizeof(l->process), "%s", instances[index].process);
	instances[index].is_replica = instances[index].lacks_replica = false;
}

static void promote(void)
{
	set_label(1, 7);
	find(1);
}

static void promote_as_planned(uint64_t since)
{
	set_label(1, 7);
	snprintf(instances[1].label.heir_of, LABEL_PROCESS_MAX, "old");
	instances[1].label.heir_since = since;
	find(1);
}

/* The client has a working connection to the primary of term 5. */
static struct sock *start_with(const char *pool_options, bool has_coordinator)
{
	fake_redis_start();
	set_label(0, 5);
	options = pool_options;
	is_coordinated = has_coordinator;
	is_lost = false;
	sim_start("redis", 1, "", "");
	sim.checks_labels = true;
	sim.edit_pool = edit_pool;
	sim.edit_server = edit_server;
	find(0);
	struct sock *c = sim_client();
	replies(0, "+OK\r\n");
	sim_send(c, "SET up 1\r\n");
	pass_ms(3);
	sim_expect(c, "+OK\r\n");
	answered(0, "SET up 1|");
	return c;
}

static struct sock *start(const char *pool_options)
{
	return start_with(pool_options, true);
}

static void stop_now(void)
{
	sim_stop();
	fake_redis_stop();
}

static void stop(void)
{
	pass_ms(5);
	ck_assert_ptr_null(sim.w->core.retry.queues);
	stop_now();
}

static void kill_primary(void)
{
	fake_set_accept(SIM_PORT, ACCEPT_REFUSE);
	for (uint32_t n = fake_connection_count(SIM_PORT); n > 0; n--) {
		struct sock *s = fake_connection(SIM_PORT, n - 1);
		s->eof = true;
		if (!s->closed) sim_send_bytes(s, "", 0);
	}
}

static void end_stream(struct sock *client)
{
	client->eof = true;
	sim_send_bytes(client, "", 0);
}

/* `c` has written, and the replica has not confirmed that for 200 ms. */
static void stall_replica(struct sock *c)
{
	instances[0].holds_wait = true;
	replies(0, "+OK\r\n");
	sim_send(c, "SET first 1\r\n");
	pass_ms(202);
	answered(0, "SET first 1|");
}

/* --- requests that have not run ------------------------------------------------------------ */

/* _i: 0 the port refuses, 1 no primary is known. */
START_TEST(requests_wait_for_the_next_primary_in_their_order)
{
	struct sock *c = start(NO_TIMEOUT);
	kill_primary();
	if (_i == 1) find(NOBODY);
	sim_send(c, "SET k 1\r\nGET k\r\n");
	pass_ms(2000);
	sim_send(c, "MSET k 2 j 2\r\n");
	pass_ms(2000);
	sim_expect(c, "%s", "");
	promote();
	sim_send(c, "INCR k\r\n");
	replies(1, "+OK\r\n", "$1\r\n1\r\n", "+OK\r\n", ":3\r\n");
	pass_ms(10);
	answered(1, "SET k 1|GET k|MSET k 2 j 2|INCR k|");
	sim_expect(c, "+OK\r\n$1\r\n1\r\n+OK\r\n:3\r\n");
	ck_assert_uint_eq(sim_server_metric(0, SERVER_primary_waits), 4);
	stop();
}
END_TEST

START_TEST(a_request_waits_as_long_as_the_timeout_allows)
{
	struct sock *c = start(_i ? TIMEOUT : NO_TIMEOUT);
	find(NOBODY);
	sim_send(c, "SET k 1\r\n");
	pass_ms(_i ? 990 : 4990);
	sim_expect(c, "%s", "");
	pass_ms(20);
	sim_take_line(c, "-TRYAGAIN the server has no primary");
	promote();
	replies(1, "+OK\r\n");
	pass_ms(200);
	answered(1, "");
	stop();
}
END_TEST

START_TEST(a_read_behind_a_refused_write_runs_again)
{
	struct sock *c = start(NO_TIMEOUT);
	instances[0].is_replica = true;
	replies(0, READONLY, "$3\r\nold\r\n");
	sim_send(c, "SET k new\r\nGET k\r\n");
	pass_ms(1);
	promote();
	replies(1, "+OK\r\n", "$3\r\nnew\r\n");
	pass_ms(10);
	sim_expect(c, "+OK\r\n$3\r\nnew\r\n");
	stop();
}
END_TEST

START_TEST(a_write_is_not_repeated_after_a_later_one_has_run)
{
	struct sock *c = start(NO_TIMEOUT);
	replies(0, NOREPLICAS, "$1\r\n0\r\n", "+OK\r\n", "+OK\r\n");
	sim_send(c, "SET k 1\r\nGET k\r\nSET k 2\r\n");
	pass_ms(200);
	answered(0, "SET k 1|GET k|SET k 2|");
	sim_take_line(c, "-TRYAGAIN no replica is in sync");
	sim_expect(c, "$1\r\n0\r\n+OK\r\n");
	stop();
}
END_TEST

START_TEST(a_new_request_does_not_overtake_one_at_the_old_primary)
{
	struct sock *c = start(NO_TIMEOUT);
	sim_send(c, "SET k 1\r\n");
	promote();
	sim_send(c, "SET k 2\r\n");
	replies(1, "+OK\r\n", "+OK\r\n");
	pass_ms(100);
	answered(1, "");
	instances[0].is_replica = true;
	replies(0, READONLY);
	pass_ms(20);
	answered(1, "SET k 1|SET k 2|");
	sim_expect(c, "+OK\r\n+OK\r\n");
	stop();
}
END_TEST

START_TEST(other_clients_read_while_a_write_waits)
{
	struct sock *c = start(NO_TIMEOUT), *reader = sim_client();
	replies(0, NOREPLICAS, "$-1\r\n", "+OK\r\n");
	sim_send(c, "SET k 1\r\n");
	serve(0);
	sim_send(reader, "GET j\r\n");
	serve(0);
	sim_expect(reader, "$-1\r\n");
	pass_ms(20);
	answered(0, "SET k 1|GET j|SET k 1|");
	sim_expect(c, "+OK\r\n");
	stop();
}
END_TEST

/* As when the reply exceeds the server's memory or its `client-output-buffer-limit`. */
START_TEST(a_read_that_has_ended_two_connections_fails)
{
	struct sock *c = start(NO_TIMEOUT);
	sim_send(c, "LRANGE l 0 -1\r\n");
	kill_primary();
	promote();
	pass_ms(20);
	struct sock *second = sim_server(1);
	ck_assert_ptr_nonnull(memmem(second->out, second->out_n, "LRANGE", 6));
	end_stream(second);
	pass_ms(1100);
	answered(1, "");
	sim_take_line(c, "-TRYAGAIN");
	stop();
}
END_TEST

START_TEST(a_lost_connection_repeats_only_reads_that_no_write_follows)
{
	struct sock *c = start(NO_TIMEOUT);
	sim_send(c, "GET a\r\nINCR a\r\nGET b\r\n");
	kill_primary();
	promote();
	replies(1, "$-1\r\n", "$-1\r\n");
	pass_ms(20);
	answered(1, "GET b|");
	sim_take_line(c, "-TRYAGAIN the server cannot be reached");
	sim_take_line(c, "-UNCONFIRMED the connection was lost");
	sim_expect(c, "$-1\r\n");
	stop();
}
END_TEST

START_TEST(a_script_is_repeated_only_if_its_first_write_was_refused)
{
	struct sock *c = start(NO_TIMEOUT);
	replies(0,
		"-READONLY You can't write against a read only replica. script: 1a, on @u:1.\r\n",
		READONLY, ":1\r\n");
	sim_send(c, "EVAL s 1 k\r\n");
	pass_ms(200);
	answered(0, "EVAL s 1 k|EVAL s 1 k|");
	sim_take_line(c, "-UNCONFIRMED the server refused a write of the script");
	stop();
}
END_TEST

START_TEST(a_script_with_flags_is_refused_before_it_runs)
{
	static const char *const commands[] = { "FCALL f 1 k", "EVAL #!lua 1 k" };
	struct sock *c = start(NO_TIMEOUT);
	char text[64];
	replies(0, READONLY, NOREPLICAS, ":1\r\n");
	snprintf(text, sizeof(text), "%s\r\n", commands[_i]);
	sim_send(c, text);
	pass_ms(400);
	sim_expect(c, ":1\r\n");
	stop();
}
END_TEST

START_TEST(the_requests_of_a_client_that_has_gone_do_not_run)
{
	struct sock *c = start(NO_TIMEOUT);
	find(NOBODY);
	sim_send(c, "LPOP q\r\n");
	c->error = ECONNRESET;
	sim_send(c, "x");
	promote();
	replies(1, "$3\r\njob\r\n");
	pass_ms(100);
	answered(1, "");
	stop();
}
END_TEST

static void edit_later_ring(struct pool_spec *pool)
{
	edit_pool(pool);
	pool->ring_epoch = 9;
}

START_TEST(a_request_does_not_follow_a_ring_that_is_gone)
{
	struct sock *c = start(NO_TIMEOUT);
	find(NOBODY);
	sim_send(c, "SET k 1\r\n");
	sim.edit_pool = edit_later_ring;
	set_label(1, 7);
	primary = 1;
	sim_swap("redis", 2, "", "");
	replies(1, "+OK\r\n");
	pass_ms(20);
	answered(1, "");
	sim_take_line(c, "-TRYAGAIN the pool's ring is changing");
	stop();
}
END_TEST

START_TEST(the_worker_ends_while_requests_wait_and_are_held)
{
	struct sock *c = start(NO_TIMEOUT), *other = sim_client();
	instances[0].lacks_replica = true;
	replies(0, "$3\r\njob\r\n", NOREPLICAS);
	sim_send(c, "LPOP q\r\nSET k 1\r\n");
	serve(0);
	sim_pass_ms(1);
	sim_send(other, "GET k\r\n");
	ck_assert_ptr_nonnull(sim.w->core.retry.queues);
	stop_now();
}
END_TEST

/* --- writes whose check has failed --------------------------------------------------------- */

/* The old primary has run the command, and has become a replica before the check. */
static struct sock *start_unchecked(const char *command, const char *reply)
{
	struct sock *c = start(TIMEOUT);
	instances[0].is_replica = true;
	replies(0, reply);
	sim_send(c, "%s\r\n", command);
	pass_ms(100);
	sim_expect(c, "%s", "");
	return c;
}

/* _i: 0 the check is refused, 1 the connection closes before it is answered. */
START_TEST(the_heir_confirms_a_write_of_the_old_primary)
{
	struct sock *c = start(TIMEOUT);
	sim_send(c, "INCR n\r\n");
	struct sock *shared = fake_connection(SIM_PORT, 0);
	sock_take(shared, shared->out_n);
	sim_send(shared, ":1\r\n");
	if (_i == 0) sim_send(shared, READONLY);
	kill_primary();
	promote_as_planned(5);
	instances[1].lacks_replica = true;
	replies(1, ":2\r\n");
	pass_ms(100);
	sim_expect(c, "%s", "");
	instances[1].lacks_replica = false;
	pass_ms(100);
	sim_expect(c, ":1\r\n");
	answered(1, "");
	ck_assert_uint_eq(sim_server_metric(0, SERVER_confirmed_later), 1);
	ck_assert_uint_eq(sim_server_metric(0, SERVER_unconfirmed), 0);
	stop();
}
END_TEST

/* _i: 0 no heir, 1 the heir of later terms only, 2 the same process after another primary. */
START_TEST(another_primary_confirms_nothing_and_gets_no_element)
{
	struct sock *c = start_unchecked("LPOP q", "$3\r\njob\r\n");
	if (_i == 0) promote();
	if (_i == 1) promote_as_planned(6);
	if (_i == 2) {
		instances[0].history = "cccc";
		set_label(0, 7);
	}
	answered(0, "LPOP q|");
	replies(0, ":1\r\n");
	replies(1, ":1\r\n");
	pass_ms(2000);
	sim_take_line(c, "-UNCONFIRMED");
	answered(0, "");
	answered(1, "");
	ck_assert_uint_eq(sim_pool_metric(POOL_pops_lost), 1);
	ck_assert_uint_eq(sim_server_metric(0, SERVER_unconfirmed), 1);
	stop();
}
END_TEST

enum pop_story { CRASH, HOST_DIES, CRASH_AFTER_A_SLOW_WAIT, NO_REPLICA, LATE_REPLY, POP_STORIES };

/* _i: each story, with LPOP and BLPOP, with a coordinator and without one. */
START_TEST(a_pop_is_delivered_only_if_its_primary_died_right_after_the_reply)
{
	const enum pop_story story = (enum pop_story)(_i / 4);
	const bool blocks = _i & 1, is_delivered = story == CRASH || story == HOST_DIES;
	struct sock *c = start_with("    timeout_ms: 5000\n", _i & 2);
	instances[0].holds_wait = story != NO_REPLICA;
	instances[0].lacks_replica = true;
	sim_send(c, blocks ? "BLPOP q 0\r\n" : "LPOP q\r\n");
	if (story == LATE_REPLY) pass_ms(3000);
	replies(0, "$3\r\njob\r\n");
	pass_ms(story == CRASH_AFTER_A_SLOW_WAIT ? 500 : story == NO_REPLICA ? 250 : 5);
	instances[0].is_silent = story == HOST_DIES;
	if (story == HOST_DIES) pass_ms(3000);
	if (story != HOST_DIES) kill_primary();
	promote();
	replies(1, ":1\r\n");
	pass_ms(3000);
	if (is_delivered) sim_expect(c, "%s$3\r\njob\r\n", blocks ? "*2\r\n$1\r\nq\r\n" : "");
	else sim_take_line(c, "-UNCONFIRMED");
	answered(1, "");
	ck_assert_uint_eq(sim_pool_metric(POOL_pops_lost), !is_delivered);
	stop_now();
}
END_TEST

static const struct {
	const char *info;
	bool has_pop;
} successors[] = {
	{ "master_replid2:aaaa\r\nsecond_repl_offset:101\r\n", true },
	{ "master_replid2:aaaa\r\nsecond_repl_offset:100\r\n", false },
	{ "master_replid2:cccc\r\nsecond_repl_offset:101\r\n", false },
	{ "master_replid2:aaaa\r\nsecond_repl_offset:-1\r\n", false },
};

/* _i: each successor, with LPOP and BLPOP. */
START_TEST(a_pop_is_delivered_if_a_slow_replica_was_promoted_after_it)
{
	const bool blocks = _i & 1, has_pop = successors[_i / 2].has_pop;
	struct sock *c = start_with("    timeout_ms: 5000\n", true);
	instances[0].lacks_replica = true;
	instances[0].more_info = "master_repl_offset:100\r\n";
	instances[1].more_info = successors[_i / 2].info;
	sim_send(c, blocks ? "BLPOP q 0\r\n" : "LPOP q\r\n");
	replies(0, "$3\r\njob\r\n");
	pass_ms(200);
	instances[0].more_info = "master_repl_offset:200\r\n";
	pass_ms(300);
	kill_primary();
	promote();
	pass_ms(3000);
	if (has_pop) sim_expect(c, "%s$3\r\njob\r\n", blocks ? "*2\r\n$1\r\nq\r\n" : "");
	else sim_take_line(c, "-UNCONFIRMED");
	answered(1, "");
	ck_assert_uint_eq(sim_pool_metric(POOL_pops_lost), !has_pop);
	stop_now();
}
END_TEST

START_TEST(a_switchover_that_is_undone_confirms_the_write)
{
	struct sock *c = start_unchecked("INCR n", ":1\r\n");
	instances[0].history = "cccc\r\nmaster_replid2:aaaa";
	set_label(0, 7);
	pass_ms(100);
	sim_expect(c, ":1\r\n");
	stop();
}
END_TEST

/* --- pops ---------------------------------------------------------------------------------- */

static const struct {
	const char *pop, *reply, *push;
} pops[] = {
	{ "LPOP q", "$1\r\na\r\n", "lpush q a|" },
	{ "RPOP q 2", "*2\r\n$1\r\na\r\n$0\r\n\r\n", "rpush q  a|" },
	{ "LMPOP 2 p q RIGHT", "*2\r\n$1\r\nq\r\n*1\r\n$1\r\na\r\n", "rpush q a|" },
	{ "SPOP q 1", "*1\r\n$1\r\na\r\n", "sadd q a|" },
	{ "ZPOPMIN q", "*2\r\n$1\r\na\r\n$1\r\n7\r\n", "zadd q NX 7 a|" },
	{ "ZMPOP 1 q MAX", "*2\r\n$1\r\nq\r\n*1\r\n*2\r\n$1\r\na\r\n$1\r\n7\r\n",
	  "zadd q NX 7 a|" },
	{ "LPOP q", "$-1\r\n", "" },
	{ "RPOPLPUSH q q", "$1\r\na\r\n", "" },
};

START_TEST(a_pop_that_is_confirmed_too_late_is_put_back_at_the_heir)
{
	struct sock *c = start_unchecked(pops[_i].pop, pops[_i].reply);
	pass_ms(1000);
	sim_take_line(c, "-UNCONFIRMED");
	promote_as_planned(5);
	replies(1, ":1\r\n", ":1\r\n");
	pass_ms(300);
	answered(1, pops[_i].push);
	ck_assert_uint_eq(sim_pool_metric(POOL_pops_lost), 0);
	stop();
}
END_TEST

START_TEST(an_element_waits_for_its_proof_for_an_hour)
{
	struct sock *c = start_unchecked(pops[0].pop, pops[0].reply);
	pass_ms(1000);
	sim_take_line(c, "-UNCONFIRMED");
	for (uint32_t minute = 0; minute < 60; minute++) {
		sim_pass_ms(60000);
		pass_ms(10);
	}
	ck_assert_uint_eq(sim_pool_metric(POOL_pops_lost), 0);
	promote_as_planned(5);
	replies(1, ":1\r\n", ":1\r\n");
	pass_ms(3000);
	answered(1, pops[0].push);
	stop();
}
END_TEST

START_TEST(a_pop_is_delivered_when_the_replica_is_back)
{
	struct sock *c = start(NO_TIMEOUT);
	instances[0].lacks_replica = true;
	replies(0, "$3\r\njob\r\n", ":1\r\n");
	sim_send(c, _i ? "BLPOP q 1\r\n" : "LPOP q\r\n");
	pass_ms(3000);
	sim_expect(c, "%s", "");
	instances[0].lacks_replica = false;
	pass_ms(100);
	sim_expect(c, "%s$3\r\njob\r\n", _i ? "*2\r\n$1\r\nq\r\n" : "");
	ck_assert_uint_eq(sim_pool_metric(POOL_put_back), 0);
	stop();
}
END_TEST

START_TEST(a_pop_whose_reply_comes_too_late_is_put_back)
{
	struct sock *c = start(TIMEOUT);
	sim_send(c, "LPOP q\r\n");
	pass_ms(1020);
	sim_take_line(c, "-UNCONFIRMED the request timed out");
	replies(0, "$3\r\njob\r\n", ":1\r\n");
	pass_ms(20);
	answered(0, "LPOP q|lpush q job|");
	stop();
}
END_TEST

/* _i 1: the primary refuses the element, and then another one takes over. */
START_TEST(without_a_coordinator_an_element_goes_back_to_the_same_primary_only)
{
	struct sock *c = start_with(TIMEOUT, false);
	instances[0].lacks_replica = true;
	replies(0, "$3\r\njob\r\n", _i ? NOREPLICAS : ":1\r\n");
	sim_send(c, "LPOP q\r\n");
	pass_ms(600);
	sim_expect(c, UNCONFIRMED);
	answered(0, "LPOP q|lpush q job|");
	promote();
	replies(1, ":1\r\n");
	pass_ms(1100);
	answered(1, "");
	ck_assert_uint_eq(sim_pool_metric(POOL_pops_lost), (uint64_t)_i);
	stop();
}
END_TEST

START_TEST(a_blocking_pop_whose_time_ends_in_a_promotion_gets_no_error)
{
	struct sock *c = start(NO_TIMEOUT);
	find(NOBODY);
	sim_send(c, "BLPOP q 0.1\r\n");
	pass_ms(500);
	sim_expect(c, "%s", "");
	promote();
	replies(1, "$-1\r\n", "$-1\r\n");
	pass_ms(20);
	sim_expect(c, "*-1\r\n");
	stop_now();
}
END_TEST

/* --- the gate ------------------------------------------------------------------------------ */

START_TEST(a_write_waits_in_the_proxy_while_a_confirmation_is_late)
{
	struct sock *c = start(TIMEOUT), *other = sim_client();
	stall_replica(c);
	replies(0, "+OK\r\n", "+OK\r\n");
	sim_send(other, "SET a 1\r\nSET b 1\r\n");
	pass_ms(100);
	answered(0, "");
	instances[0].holds_wait = false;
	pass_ms(30);
	answered(0, "SET a 1|SET b 1|");
	sim_expect(other, "+OK\r\n+OK\r\n");
	ck_assert_uint_eq(sim_server_metric(0, SERVER_primary_waits), 0);
	stop();
}
END_TEST

START_TEST(reads_pass_the_wait_of_another_client)
{
	struct sock *c = start(TIMEOUT), *early = sim_client(), *late = sim_client();
	instances[0].holds_wait = true;
	replies(0, "+OK\r\n", ":1\r\n", ":2\r\n");
	sim_feed(c, "SET k 1\r\n");
	sim_send(early, "LLEN a\r\n");
	pass_ms(1);
	sim_expect(early, ":1\r\n");
	sim_send(late, "LLEN b\r\n");
	pass_ms(2);
	answered(0, "SET k 1|LLEN a|LLEN b|");
	sim_expect(late, ":2\r\n");
	sim_expect(c, "%s", "");
	instances[0].holds_wait = false;
	stop();
}
END_TEST

START_TEST(a_confirmed_read_does_not_pass_a_wait)
{
	struct sock *c = start(TIMEOUT "    reads: confirmed\n    promoted_by: other\n");
	struct sock *reader = sim_client();
	stall_replica(c);
	replies(0, ":1\r\n");
	sim_send(reader, "LLEN a\r\n");
	pass_ms(100);
	sim_expect(reader, "%s", "");
	instances[0].holds_wait = false;
	pass_ms(2);
	sim_expect(reader, ":1\r\n");
	stop();
}
END_TEST

START_TEST(no_write_is_sent_until_a_silent_replica_is_given_up)
{
	struct sock *c = start(NO_TIMEOUT), *other = sim_client();
	instances[0].lacks_replica = true;
	replies(0, ":1\r\n", ":2\r\n");
	sim_send(c, "INCR a\r\n");
	pass_ms(210);
	sim_send(other, "INCR b\r\n");
	pass_ms(3000);
	answered(0, "INCR a|");
	instances[0].lacks_replica = false;
	instances[0].is_alone = true;
	pass_ms(100);
	sim_expect(c, ":1\r\n");
	sim_expect(other, ":2\r\n");
	stop();
}
END_TEST

START_TEST(a_silent_primary_gets_one_ping)
{
	struct sock *c = start(NO_TIMEOUT);
	scratch_clear(&instances[0].own_log);
	instances[0].overrides[0][0] = "PING";
	instances[0].overrides[0][1] = ""; /* no reply yet */
	sim_send(c, "LLEN a\r\n");
	pass_ms(300);
	replies(0, ":0\r\n");
	pass_ms(1000);
	sim_expect(c, ":0\r\n");
	instances[0].overrides[0][0] = NULL;
	pass_ms(1000);
	answered_own(0, "PING|");
	stop();
}
END_TEST

/* _i 1: the connection is new, and its greeting gets no answer. */
START_TEST(no_write_is_sent_to_a_silent_primary)
{
	struct sock *c = start(NO_TIMEOUT), *writer = sim_client();
	instances[0].is_silent = true;
	if (_i == 1) end_stream(fake_connection(SIM_PORT, 0));
	sim_send(c, "LLEN a\r\n");
	pass_ms(300);
	sim_send(writer, "INCR n\r\n");
	pass_ms(300);
	end_stream(writer);
	sim_take_line(writer, "-TRYAGAIN");
	instances[0].is_silent = false;
	replies(0, ":0\r\n", ":1\r\n");
	pass_ms(100);
	answered(0, "LLEN a|");
	stop();
}
END_TEST

static const struct {
	const char *read, *at_successor;
} silent_reads[] = {
	{ "HGETALL h", "HGETALL h|" },
	{ "LRANGE l 0 9", "LRANGE l 0 9|" },
	{ "SINTER a b", "SINTER a b|" },
	{ "EVAL_RO s 1 k", "" },
	{ "SORT_RO l", "" },
	{ "ARGREP a 0 9 EXACT b", "" },
	{ "VSIM v ELE a", "" },
};

START_TEST(a_read_that_may_run_long_does_not_follow_a_silent_primary)
{
	struct sock *c = start(NO_TIMEOUT);
	instances[0].is_silent = true;
	sim_send(c, "%s\r\n", silent_reads[_i].read);
	pass_ms(3000);
	promote();
	replies(1, "*0\r\n");
	pass_ms(1100);
	answered(1, silent_reads[_i].at_successor);
	sim_take_line(c, silent_reads[_i].at_successor[0] != '\0' ? "*0" : "-TRYAGAIN");
	stop();
}
END_TEST

START_TEST(a_read_that_has_silenced_two_primaries_fails)
{
	struct sock *c = start("    timeout_ms: 30000\n");
	instances[0].is_silent = true;
	sim_send(c, "HGETALL h\r\n");
	pass_ms(1000);
	promote();
	pass_ms(2000);
	ck_assert_uint_gt(sim_server(1)->out_n, 0);
	instances[0].is_silent = false;
	set_label(0, 9);
	find(0);
	replies(0, "*0\r\n");
	pass_ms(1100);
	answered(0, "");
	sim_take_line(c, "-TRYAGAIN");
	stop();
}
END_TEST

/* _i: 0 the primary is silent, 1 none is known. */
START_TEST(no_request_waits_for_a_server_that_is_lost)
{
	struct sock *c = start(NO_TIMEOUT);
	instances[0].is_silent = is_lost = true;
	find(_i ? NOBODY : 0);
	sim_send(c, "GET k\r\nSET k 1\r\nWATCH k\r\n");
	for (int i = 0; i < 3; i++) sim_take_line(c, "-TRYAGAIN");
	instances[0].is_silent = is_lost = false;
	find(0);
	replies(0, "+OK\r\n");
	sim_send(c, "SET k 2\r\n");
	pass_ms(5);
	answered(0, "SET k 2|");
	stop();
}
END_TEST

/* --- clients that leave -------------------------------------------------------------------- */

static void feed_writes(struct sock *client, uint32_t count)
{
	struct scratch text = { 0 };
	for (uint32_t i = 0; i < count; i++) scratch_puts(&text, SLICE("INCR n\r\n"));
	sock_send(client, text.p, text.n);
	scratch_fini(&text);
}

START_TEST(a_client_that_only_shuts_its_side_gets_all_answers)
{
	enum { WRITES = 5000 };
	struct sock *c = start(TIMEOUT), *nc = sim_client();
	stall_replica(c);
	feed_writes(nc, WRITES);
	end_stream(nc);
	pass_ms(100);
	instances[0].holds_wait = false;
	for (int i = 0; i < WRITES && !nc->shut && !nc->closed; i++) {
		replies(0, ":1\r\n", ":1\r\n", ":1\r\n");
		pass_ms(i % 2); /* longer than HALF_CLOSED_US in all */
		serve(0);
	}
	ck_assert_uint_eq(nc->out_n, WRITES * strlen(":1\r\n"));
	stop();
}
END_TEST

/* _i: 0 the replica is slow, 1 the primary stalls. */
START_TEST(a_client_that_sends_and_closes_has_its_write_run_after_a_stall)
{
	struct sock *c = start("    timeout_ms: 20000\n"), *gone = sim_client();
	if (_i == 0) stall_replica(c);
	else sim_send(c, "LLEN a\r\n");
	instances[0].is_silent = _i == 1;
	pass_ms(300);
	replies(0, ":1\r\n", ":1\r\n");
	sim_send(gone, "INCR n\r\n");
	end_stream(gone);
	pass_ms(3000);
	answered(0, "");
	instances[0].is_silent = instances[0].holds_wait = false;
	pass_ms(50);
	answered(0, _i == 0 ? "INCR n|" : "LLEN a|INCR n|");
	stop();
}
END_TEST

START_TEST(the_end_of_a_stream_fails_what_waits_for_a_primary)
{
	struct sock *c = start(NO_TIMEOUT);
	find(NOBODY);
	sim_send(c, "SET k 1\r\nGET k\r\n");
	end_stream(c);
	sim_take_line(c, "-TRYAGAIN the server has no primary");
	sim_take_line(c, "-TRYAGAIN the server has no primary");
	promote();
	replies(1, "+OK\r\n");
	pass_ms(100);
	answered(1, "");
	stop();
}
END_TEST

/* The first writes have left. The others lie in input that the proxy has not parsed. */
START_TEST(the_rest_of_an_abandoned_pipeline_does_not_run)
{
	struct sock *c = start(NO_TIMEOUT);
	instances[0].is_silent = true;
	feed_writes(c, 30000);
	pass_ms(300);
	ck_assert_msg(c->in_at == c->in_n, "the end of the stream could not arrive");
	const uint64_t sent = sim_server_metric(0, SERVER_request_bytes);
	end_stream(c);
	instances[0].is_silent = false;
	for (int i = 0; i < 100; i++) {
		replies(0, ":1\r\n", ":1\r\n", ":1\r\n");
		pass_ms(1);
	}
	ck_assert(c->shut || c->closed);
	ck_assert_uint_eq(sim_server_metric(0, SERVER_request_bytes), sent);
	stop();
}
END_TEST

START_TEST(a_blocking_command_takes_nothing_for_a_client_that_has_left)
{
	struct sock *c = start(NO_TIMEOUT), *worker = sim_client();
	stall_replica(c);
	sim_send(worker, _i ? "BLPOP q 0\r\n" : "XREADGROUP GROUP g c BLOCK 0 STREAMS s >\r\n");
	pass_ms(10);
	end_stream(worker);
	instances[0].holds_wait = false;
	replies(0, "*-1\r\n");
	pass_ms(100);
	answered(0, "");
	stop();
}
END_TEST

/* _i 1: the client has a very short timeout. */
START_TEST(a_pop_is_put_back_if_its_client_gives_up)
{
	struct sock *c = start(NO_TIMEOUT);
	instances[0].holds_wait = true;
	replies(0, "$3\r\njob\r\n");
	sim_send(c, "LPOP q\r\n");
	pass_ms(_i == 0 ? 300 : 100);
	end_stream(c);
	pass_ms(_i == 0 ? 0 : 200);
	instances[0].holds_wait = false;
	replies(0, ":1\r\n");
	pass_ms(10);
	answered(0, "LPOP q|lpush q job|");
	sim_take_line(c, "-UNCONFIRMED the pop has run");
	stop();
}
END_TEST

/* The later write's queue is the older one, so it would go first. */
START_TEST(a_write_without_reply_outlives_its_client_and_keeps_its_place)
{
	struct sock *c = start(NO_TIMEOUT), *gone = sim_client();
	find(NOBODY);
	sim_send(c, "LLEN other\r\n");
	sim_send(gone, "CLIENT REPLY OFF\r\nLLEN x\r\nLLEN y\r\nSET k old\r\n");
	gone->error = ECONNRESET;
	sim_send(gone, "x");
	pass_ms(1);
	sim_send(c, "SET k new\r\n");
	promote();
	replies(1, ":0\r\n", ":0\r\n", ":0\r\n", "+OK\r\n", "+OK\r\n");
	pass_ms(100);
	answered(1, "LLEN other|LLEN x|LLEN y|SET k old|SET k new|");
	stop();
}
END_TEST

/* _i 1: the pool has a coordinator, so it is a store. */
START_TEST(clients_that_write_one_key_and_close_do_not_wait_for_each_other)
{
	struct sock *c = start(NO_TIMEOUT);
	stall_replica(c);
	for (int i = 0; i < 6; i++) {
		struct sock *gone = sim_client();
		sim_send(gone, "INCR n\r\n");
		end_stream(gone);
		pass_ms(1);
	}
	pass_ms(100);
	instances[0].holds_wait = false;
	replies(0, ":1\r\n", ":2\r\n", ":3\r\n", ":4\r\n", ":5\r\n", ":6\r\n");
	pass_ms(30);
	answered(0, "INCR n|INCR n|INCR n|INCR n|INCR n|INCR n|");
	stop();
}
END_TEST

/* Two connections stand for those of two workers. The server reads the later write first. */
/* _i 0: the first client leaves. 1: its write times out. */
START_TEST(a_write_waits_for_an_abandoned_one_at_a_silent_primary)
{
	struct sock *gone = start(_i == 0 ? NO_TIMEOUT "    server_connections: 2\n"
					  : TIMEOUT "    server_connections: 2\n");
	struct sock *c = sim_client();
	struct sock *first = fake_connection(SIM_PORT, 0);
	replies(0, "+OK\r\n");
	sim_send(c, "SET other 1\r\n");
	pass_ms(3);
	answered(0, "SET other 1|");
	struct sock *second = sim_server(0);
	ck_assert_ptr_ne(first, second);
	instances[0].is_silent = true;
	sim_send(gone, "SET k old\r\n");
	pass_ms(_i == 0 ? 300 : 1100);
	if (_i == 0) end_stream(gone);
	else sim_take_line(gone, "-UNCONFIRMED");
	sim_send(c, "SET k new\r\n");
	pass_ms(300);
	instances[0].is_silent = false;
	replies(0, "+OK\r\n", "+OK\r\n");
	serve_connection(&instances[0], second);
	pass_ms(50);
	answered(0, "SET k old|SET k new|");
	stop();
}
END_TEST

START_TEST(a_late_write_holds_up_no_write_at_the_next_primary)
{
	struct sock *late = start(TIMEOUT), *c = sim_client();
	instances[0].is_silent = true;
	sim_send(late, "SET k old\r\n");
	pass_ms(1100);
	sim_take_line(late, "-UNCONFIRMED");
	promote();
	replies(1, "+OK\r\n");
	sim_send(c, "SET k new\r\n");
	pass_ms(10);
	sim_expect(c, "+OK\r\n");
	stop();
}
END_TEST

START_TEST(a_short_timeout_drops_a_write_that_waits_for_a_slow_replica)
{
	struct sock *c = start(NO_TIMEOUT), *gone = sim_client();
	stall_replica(c);
	sim_send(gone, "SET k old\r\n");
	pass_ms(100);
	end_stream(gone);
	pass_ms(300);
	instances[0].holds_wait = false;
	replies(0, "+OK\r\n");
	pass_ms(50);
	answered(0, "");
	stop();
}
END_TEST

START_TEST(a_delete_outlives_its_client_only_in_a_cache)
{
	struct sock *c = start_with(NO_TIMEOUT, _i == 1);
	find(NOBODY);
	sim_send(c, "DEL k\r\n");
	pass_ms(300);
	end_stream(c);
	promote();
	replies(1, ":1\r\n");
	pass_ms(100);
	answered(1, _i ? "" : "DEL k|");
	stop();
}
END_TEST

int main(void)
{
	TCase *t = tcase_create("retry");
	tcase_add_loop_test(t, requests_wait_for_the_next_primary_in_their_order, 0, 2);
	tcase_add_loop_test(t, a_request_waits_as_long_as_the_timeout_allows, 0, 2);
	tcase_add_test(t, a_read_behind_a_refused_write_runs_again);
	tcase_add_test(t, a_write_is_not_repeated_after_a_later_one_has_run);
	tcase_add_test(t, a_new_request_does_not_overtake_one_at_the_old_primary);
	tcase_add_test(t, other_clients_read_while_a_write_waits);
	tcase_add_test(t, a_lost_connection_repeats_only_reads_that_no_write_follows);
	tcase_add_test(t, a_script_is_repeated_only_if_its_first_write_was_refused);
	tcase_add_loop_test(t, a_script_with_flags_is_refused_before_it_runs, 0, 2);
	tcase_add_test(t, the_requests_of_a_client_that_has_gone_do_not_run);
	tcase_add_test(t, a_request_does_not_follow_a_ring_that_is_gone);
	tcase_add_test(t, the_worker_ends_while_requests_wait_and_are_held);
	tcase_add_loop_test(t, the_heir_confirms_a_write_of_the_old_primary, 0, 2);
	tcase_add_loop_test(t, a_pop_is_delivered_only_if_its_primary_died_right_after_the_reply, 0,
			    4 * POP_STORIES);
	tcase_add_loop_test(t, a_pop_is_delivered_if_a_slow_replica_was_promoted_after_it, 0,
			    2 * (sizeof(successors) / sizeof(successors[0])));
	tcase_add_loop_test(t, another_primary_confirms_nothing_and_gets_no_element, 0, 3);
	tcase_add_test(t, a_switchover_that_is_undone_confirms_the_write);
	tcase_add_loop_test(t, a_pop_that_is_confirmed_too_late_is_put_back_at_the_heir, 0,
			    sizeof(pops) / sizeof(pops[0]));
	tcase_add_test(t, an_element_waits_for_its_proof_for_an_hour);
	tcase_add_loop_test(t, a_pop_is_delivered_when_the_replica_is_back, 0, 2);
	tcase_add_test(t, a_pop_whose_reply_comes_too_late_is_put_back);
	tcase_add_loop_test(t, without_a_coordinator_an_element_goes_back_to_the_same_primary_only,
			    0, 2);
	tcase_add_test(t, a_blocking_pop_whose_time_ends_in_a_promotion_gets_no_error);
	tcase_add_test(t, a_write_waits_in_the_proxy_while_a_confirmation_is_late);
	tcase_add_test(t, reads_pass_the_wait_of_another_client);
	tcase_add_test(t, a_confirmed_read_does_not_pass_a_wait);
	tcase_add_test(t, no_write_is_sent_until_a_silent_replica_is_given_up);
	tcase_add_test(t, a_silent_primary_gets_one_ping);
	tcase_add_loop_test(t, no_write_is_sent_to_a_silent_primary, 0, 2);
	tcase_add_loop_test(t, a_read_that_may_run_long_does_not_follow_a_silent_primary, 0,
			    sizeof(silent_reads) / sizeof(silent_reads[0]));
	tcase_add_test(t, a_read_that_has_silenced_two_primaries_fails);
	tcase_add_test(t, a_read_that_has_ended_two_connections_fails);
	tcase_add_loop_test(t, no_request_waits_for_a_server_that_is_lost, 0, 2);
	tcase_add_test(t, a_client_that_only_shuts_its_side_gets_all_answers);
	tcase_add_loop_test(t, a_client_that_sends_and_closes_has_its_write_run_after_a_stall, 0,
			    2);
	tcase_add_test(t, the_end_of_a_stream_fails_what_waits_for_a_primary);
	tcase_add_test(t, the_rest_of_an_abandoned_pipeline_does_not_run);
	tcase_add_loop_test(t, a_blocking_command_takes_nothing_for_a_client_that_has_left, 0, 2);
	tcase_add_loop_test(t, a_pop_is_put_back_if_its_client_gives_up, 0, 2);
	tcase_add_test(t, clients_that_write_one_key_and_close_do_not_wait_for_each_other);
	tcase_add_loop_test(t, a_write_waits_for_an_abandoned_one_at_a_silent_primary, 0, 2);
	tcase_add_test(t, a_late_write_holds_up_no_write_at_the_next_primary);
	tcase_add_test(t, a_short_timeout_drops_a_write_that_waits_for_a_slow_replica);
	tcase_add_test(t, a_write_without_reply_outlives_its_client_and_keeps_its_place);
	tcase_add_loop_test(t, a_delete_outlives_its_client_only_in_a_cache, 0, 2);
	return sim_run("retry", t);
}
