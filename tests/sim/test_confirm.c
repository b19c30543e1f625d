/* Confirmed writes: which commands a primary gets, and when a client hears of its write. The
 * replies and messages come in orders that real servers seldom make. */
#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "common/proto/redis/redis_import.h"
#include "tests/sim/fake_redis.h"

#define OPTIONS	    "    timeout_ms: 1000\n    promoted_by: other\n    write_copies: 2\n"
#define COPIES	    "GET twinring:copies|"
#define INCR	    "INCR twinring:progress|"
#define PUBLISH	    "SPUBLISH twinring:confirm|"
#define WAIT	    "PUBLISH twinring:copies|WAIT|INFO replication|"
#define ONE	    "$1\r\n1\r\n"
#define OK	    "+OK\r\n"
#define FULL	    "-OOM command not allowed when used memory > 'maxmemory'.\r\n"
#define UNCONFIRMED "-UNCONFIRMED written to 1 of 2 copies\r\n"
#define REFUSED	    "-UNCONFIRMED the request has run"
#define TIMED_OUT   "-UNCONFIRMED the request timed out, and may have run (server s0)\r\n"
#define LOST	    "-UNCONFIRMED the connection was lost, and the request may have run (server s0)\r\n"
#define DUAL	    "\"phase\": \"dual\", \"mode\": \"storage\", \"mark\": \"7.3\""

#define silent(s) sim_expect(s, "%s", "")

static struct fake_redis *const primary = &instances[0], *const replica = &instances[1];

/* The proxy has written `part`, among other things. */
static bool took(struct sock *s, const char *part)
{
	const bool has_it = s && s->out_n > 0 && memmem(s->out, s->out_n, part, strlen(part));
	if (s) sock_take(s, s->out_n);
	return has_it;
}

static void override(struct fake_redis *r, uint32_t place, const char *command, const char *reply)
{
	r->overrides[place][0] = command;
	r->overrides[place][1] = reply;
}

static void stop(void)
{
	ck_assert_uint_eq(sim_live(), 0);
	sim_stop();
	fake_redis_stop();
}

static void give_replicas(struct pool_spec *pool)
{
	for (uint32_t i = 0; i < pool->server_count; i++) {
		struct replica_list *replicas = &pool->servers[i].replicas;
		char address[32];
		snprintf(address, sizeof(address), "127.0.0.1:%u", 2000 + i);
		*replicas = (struct replica_list){ calloc(1, sizeof(*replicas->items)), 1 };
		ck_assert_ptr_null(replica_spec_parse(address, replicas->items));
	}
}

/* A proxy's own file cannot say this. */
static void give_coordinator(struct pool_spec *pool)
{
	give_replicas(pool);
	pool->promoted_by = PROMOTED_BY_AGENT;
}

/* The search has found the primary, and knows the address of instance 1. */
static void give_addresses(struct pool_server *server)
{
	const struct sockaddr_in at = { .sin_family = AF_INET,
					.sin_port = htons(SIM_PORT + 1),
					.sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	struct server_copy *instance = server->copy = xcalloc(1, sizeof(*instance));
	*instance = (struct server_copy){ .search = 1, .process = "old", .history = "aaaa" };
	instance->others = xcalloc(instance->other_count = 1, sizeof(*instance->others));
	instance->others->addr.len = sizeof(at);
	memcpy(&instance->others->addr.ss, &at, sizeof(at));
}

static struct sock *warm_up(void)
{
	struct sock *c = sim_client();
	replies(0, OK);
	sim_send(c, "SET k 0\r\n");
	pass_ms(5);
	sim_expect(c, OK);
	answered(0, "SET k 0|");
	scratch_clear(&primary->own_log);
	scratch_clear(&replica->own_log);
	return c;
}

static void begin(const char *options, void (*edit_pool)(struct pool_spec *),
		  void (*edit_server)(struct pool_server *))
{
	sim_start("redis", 1, "", "");
	sim.edit_pool = edit_pool;
	sim.edit_server = edit_server;
	sim_swap("redis", 1, options, "");
}

/* Without the addresses of replicas, and without retry queues. */
static struct sock *start(const char *options)
{
	fake_redis_start();
	begin(options, NULL, NULL);
	return warm_up();
}

static struct sock *start_coordinated(const char *options)
{
	char all[256];
	snprintf(all, sizeof(all), "    timeout_ms: 1000\n%s", options);
	fake_redis_start();
	begin(all, give_coordinator, NULL);
	return warm_up();
}

/* The caller has started the instances. From now on WAIT confirms nothing. */
static struct sock *subscribe(void (*edit_pool)(struct pool_spec *))
{
	replica->is_replica = true;
	begin(OPTIONS, edit_pool, give_addresses);
	struct sock *c = warm_up();
	primary->lacks_replica = true;
	return c;
}

static struct sock *start_subscribed(void)
{
	fake_redis_start();
	return subscribe(give_coordinator);
}

/* Returns the number that the primary has published after the write. */
static uint64_t run_write(struct sock *c)
{
	replies(0, OK);
	sim_send(c, "SET k 1\r\n");
	serve(0);
	return primary->published;
}

/* --- messages ------------------------------------------------------------------------------ */

START_TEST(a_write_is_confirmed_by_its_count_and_its_message)
{
	struct sock *c = start_subscribed();
	const uint64_t number = run_write(c);
	answered_own(0, INCR PUBLISH);
	silent(c);
	deliver(1, number);
	sim_expect(c, OK);
	/* The message may overtake the replies. */
	sim_send(c, "SET k 2\r\n");
	deliver(1, number + 1);
	silent(c);
	replies(0, OK);
	serve(0);
	sim_expect(c, OK);
	pass_ms(30000);
	answered_own(0, INCR PUBLISH);
	answered_own(1, "");
	ck_assert_msg(fake_connection_count(SIM_PORT) == 1,
		      "a first write opens a side connection");
	ck_assert_int_eq(sim_dest(0)->server->stats->wait_watch.recorded, WAIT_WITHOUT_CAUSE);
	ck_assert_uint_eq(sim_server_metric(0, SERVER_copy_messages), 2);
	stop();
}
END_TEST

START_TEST(reads_and_writes_do_not_wait_for_an_earlier_confirmation)
{
	struct sock *a = start_subscribed(), *b = sim_client();
	const uint64_t first = run_write(a);
	replies(0, ONE, OK);
	sim_send(b, "GET k\r\nSET j 1\r\n");
	pass_ms(3);
	sim_expect(b, ONE);
	ck_assert_ptr_null(sim.w->core.retry.queues);
	deliver(1, first);
	sim_expect(a, OK);
	silent(b);
	deliver(1, first + 1);
	sim_expect(b, OK);
	stop();
}
END_TEST

/* The primary was demoted, overwritten and promoted again between the two writes. */
START_TEST(a_later_message_proves_nothing_for_an_earlier_batch)
{
	fake_redis_start();
	struct sock *a = subscribe(give_replicas), *b = sim_client();
	run_write(a);
	primary->history = "cccc\r\nmaster_replid2:bbbb";
	primary->lacks_replica = false;
	deliver(1, run_write(b));
	silent(a);
	pass_ms(60);
	sim_take_line(a, REFUSED);
	sim_expect(b, OK);
	deliver(1, run_write(a));
	sim_expect(a, OK);
	stop();
}
END_TEST

/* _i: 0 the other address leads to the primary, 1 to a node of a Cluster, 2 it refuses the channel.
 */
START_TEST(an_instance_that_cannot_prove_gets_no_publish)
{
	fake_redis_start();
	if (_i == 0) replica->process = primary->process;
	if (_i == 1) replica->history = "aaaa\r\ncluster_enabled:1";
	if (_i == 2) override(replica, 0, "SSUBSCRIBE", "-NOPERM no\r\n");
	struct sock *c = subscribe(give_replicas);
	run_write(c);
	for (uint64_t number = 1; _i == 0 && number < 5; number++) deliver(1, number);
	ck_assert_uint_eq(primary->published, 0);
	silent(c);
	primary->lacks_replica = false;
	pass_ms(2);
	sim_expect(c, OK);
	stop();
}
END_TEST

START_TEST(a_refused_subscription_is_tried_again)
{
	fake_redis_start();
	override(replica, 0, "SSUBSCRIBE", "-NOPERM no\r\n");
	struct sock *c = subscribe(give_coordinator);
	primary->lacks_replica = false;
	override(replica, 0, NULL, NULL);
	pass_ms(10000);
	run_write(c);
	pass_ms(2);
	sim_expect(c, OK);
	primary->lacks_replica = true;
	deliver(1, run_write(c));
	sim_expect(c, OK);
	stop();
}
END_TEST

START_TEST(a_refused_publish_is_not_repeated_for_each_write)
{
	struct sock *c = start_subscribed();
	primary->lacks_replica = false;
	override(primary, 0, "SPUBLISH twinring:confirm", "-NOPERM no\r\n");
	for (int i = 0; i < 2; i++) {
		run_write(c);
		sim_expect(c, OK);
	}
	answered_own(0, INCR PUBLISH "INFO|" WAIT INCR WAIT);
	stop();
}
END_TEST

START_TEST(late_messages_switch_to_wait_until_one_comes)
{
	struct sock *c = start_subscribed();
	primary->lacks_replica = false;
	run_write(c);
	pass_ms(49);
	silent(c);
	pass_ms(2);
	sim_expect(c, OK);
	run_write(c);
	sim_expect(c, OK);
	primary->lacks_replica = true;
	deliver(1, run_write(c));
	sim_expect(c, OK);
	pass_ms(2);
	scratch_clear(&primary->own_log);
	deliver(1, run_write(c));
	answered_own(0, INCR PUBLISH);
	stop();
}
END_TEST

START_TEST(a_message_does_not_replace_a_refused_count)
{
	struct sock *c = start_subscribed();
	override(primary, 0, "INCR", FULL);
	replies(0, ":1\r\n");
	sim_send(c, "DEL k\r\n");
	serve(0);
	answered_own(0, INCR PUBLISH COPIES "EVAL|" PUBLISH "INFO replication|");
	deliver(1, primary->published - 1);
	silent(c);
	deliver(1, primary->published);
	sim_expect(c, ":1\r\n");
	stop();
}
END_TEST

START_TEST(a_primary_that_goes_on_alone_needs_no_message)
{
	struct sock *c = start_subscribed();
	run_write(c);
	pass_ms(300);
	silent(c);
	primary->is_alone = true;
	pass_ms(50);
	sim_expect(c, OK);
	pass_ms(2);
	scratch_clear(&primary->own_log);
	run_write(c);
	sim_expect(c, OK);
	answered_own(0, COPIES INCR);
	pass_ms(5000);
	ck_assert_msg(fake_connection(SIM_PORT, 1)->closed, "the side connection stays");
	/* A replica has joined. */
	primary->is_alone = false;
	run_write(c);
	pass_ms(50);
	silent(c);
	deliver(1, primary->published);
	sim_expect(c, OK);
	stop();
}
END_TEST

/* Its data has come from a new primary, which is alone. */
START_TEST(a_demoted_primary_does_not_waive_an_earlier_write)
{
	struct sock *c = start_subscribed();
	run_write(c);
	primary->is_alone = primary->is_replica = true;
	pass_ms(1010);
	sim_take_line(c, "-UNCONFIRMED");
	sim_stop();
	fake_redis_stop();
}
END_TEST

START_TEST(a_quarantined_connection_still_confirms_and_then_closes)
{
	struct sock *c = start_subscribed(), *data = fake_connection(SIM_PORT, 0);
	const uint64_t number = run_write(c);
	conn_retire(sim_dest(0)->lanes[0], CONN_OWED_US);
	deliver(1, number);
	sim_expect(c, OK);
	ck_assert(data->closed && replica->subscriber->closed);
	stop();
}
END_TEST

START_TEST(an_unexpected_element_gets_a_recheck)
{
	struct sock *c = start_subscribed();
	replies(0, "$3\r\njob\r\n", "$4\r\nnext\r\n");
	sim_send(c, "BLPOP q 0\r\n");
	serve(0);
	answered_own(0, COPIES INCR PUBLISH "INFO replication|");
	silent(c);
	deliver(1, primary->published);
	ck_assert(took(c, "job"));
	sim_send(c, "BLPOP q 0\r\n");
	serve(0);
	answered_own(0, INCR PUBLISH);
	deliver(1, primary->published);
	ck_assert(took(c, "next"));
	stop();
}
END_TEST

/* --- WAIT ---------------------------------------------------------------------------------- */

START_TEST(a_wait_proves_only_what_was_answered_before_it)
{
	struct sock *a = start(OPTIONS), *b = sim_client();
	primary->holds_wait = true;
	replies(0, "$-1\r\n", OK, ONE);
	sim_send(a, "GET k\r\nSET k 1\r\nGET k\r\n");
	pass_ms(2);
	sim_expect(a, "$-1\r\n");
	run_write(b);
	struct sock *side = fake_connection(SIM_PORT, 1);
	ck_assert(took(side, "WAIT"));
	sim_send(side, ":1\r\n$31\r\nrole:master\r\nmaster_replid:aaaa\r\n");
	pass_ms(2);
	sim_expect(a, OK ONE);
	silent(b);
	primary->holds_wait = false;
	primary->lacks_replica = true;
	pass_ms(490);
	silent(b);
	pass_ms(60);
	sim_expect(b, UNCONFIRMED);
	ck_assert_uint_eq(sim_server_metric(0, SERVER_unconfirmed), 1);
	stop();
}
END_TEST

static const struct {
	const char *history;
	bool has_lasted;
} histories[] = {
	{ "cccc\r\nmaster_replid2:aaaa", true },
	{ "cccc\r\nmaster_replid2:0000000000000000000000000000000000000000", true },
	{ "cccc\r\nmaster_replid2:bbbb", false },
};

START_TEST(a_wait_proves_nothing_in_another_history)
{
	struct sock *c = start(OPTIONS);
	primary->history = histories[_i].history;
	run_write(c);
	sim_take_line(c, histories[_i].has_lasted ? OK : REFUSED);
	stop();
}
END_TEST

START_TEST(a_wait_at_another_process_proves_nothing)
{
	struct sock *c = start(OPTIONS), *side = fake_connection(SIM_PORT, 1);
	primary->process = "restarted";
	side->eof = true;
	sim_send_bytes(side, "", 0);
	run_write(c);
	pass_ms(600);
	sim_expect(c, UNCONFIRMED);
	stop();
}
END_TEST

/* _i 1: the pool has no counter. */
START_TEST(a_wait_needs_a_change_of_its_own)
{
	struct sock *c = _i ? start(OPTIONS) : start_coordinated("");
	override(primary, 0, "PUBLISH", "-NOPERM no\r\n");
	run_write(c);
	sim_take_line(c, _i ? REFUSED : OK);
	answered_own(0, _i ? "PING|" WAIT : INCR WAIT INCR "WAIT|INFO replication|");
	stop();
}
END_TEST

/* --- the progress counter ------------------------------------------------------------------ */

START_TEST(a_full_server_counts_by_script)
{
	struct sock *c = start_coordinated("");
	override(primary, 0, "INCR", FULL);
	run_write(c);
	answered_own(0, INCR COPIES "EVAL|INFO replication|" WAIT);
	run_write(c);
	answered_own(0, "EVAL|" WAIT);
	pass_ms(2100);
	override(primary, 0, NULL, NULL);
	run_write(c);
	answered_own(0, INCR WAIT);
	sim_expect(c, OK OK OK);
	stop();
}
END_TEST

START_TEST(writes_go_on_where_nothing_can_count)
{
	struct sock *c = start_coordinated("");
	override(primary, 0, "INCR", "-NOPERM no\r\n");
	override(primary, 1, "EVAL", "-ERR value is not an integer\r\n");
	run_write(c);
	answered_own(0, INCR COPIES "EVAL|INFO replication|" COPIES "INFO replication|" WAIT);
	sim_expect(c, OK);
	stop();
}
END_TEST

START_TEST(a_write_whose_count_is_refused_is_not_acknowledged)
{
	static const char *const refusals[] = { READONLY, NOREPLICAS, "-MISCONF no\r\n" };
	struct sock *c = start_coordinated("");
	override(primary, 0, "INCR", refusals[_i]);
	run_write(c);
	sim_take_line(c, REFUSED);
	stop();
}
END_TEST

START_TEST(reads_are_confirmed_without_a_write)
{
	struct sock *c = start_coordinated("    reads: confirmed\n    promoted_by: other\n");
	replies(0, ONE, ONE, "-MISCONF no\r\n");
	sim_send(c, "GET k\r\n");
	serve(0);
	answered_own(0, "PING|" WAIT);
	sim_expect(c, ONE);
	/* Also next to a write that a broken disk refuses. */
	override(primary, 0, "INCR", "-MISCONF no\r\n");
	primary->holds_wait = true;
	sim_send(c, "GET k\r\nSET k 2\r\n");
	pass_ms(2);
	silent(c);
	primary->holds_wait = false;
	pass_ms(1);
	sim_expect(c, ONE "-MISCONF no\r\n");
	stop();
}
END_TEST

START_TEST(writes_that_need_one_copy_are_counted_but_do_not_wait)
{
	struct sock *c = start_coordinated("    write_copies: 1\n    promoted_by: other\n");
	replies(0, ONE, OK, ":1\r\n", "$3\r\njob\r\n");
	sim_send(c, "GET k\r\n");
	serve(0);
	answered_own(0, "");
	override(primary, 0, "INCR", FULL);
	sim_send(c, "SET k 1\r\nDEL k\r\n");
	serve(0);
	sim_expect(c, ONE OK ":1\r\n");
	answered_own(0, INCR "EVAL|");
	sim_send(c, "BLPOP q 0\r\n");
	serve(0);
	ck_assert(took(c, "job"));
	answered_own(0, "EVAL|");
	stop();
}
END_TEST

/* --- the number of copies ------------------------------------------------------------------ */

START_TEST(a_bad_number_of_copies_confirms_nothing)
{
	static const char *const bad[] = { "$1\r\n0\r\n", "$0\r\n\r\n", "$2\r\n1x\r\n",
					   ":1\r\n",	  "*0\r\n",	"-NOPERM no\r\n" };
	struct sock *c = start_coordinated("");
	primary->lacks_replica = true;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		override(primary, 0, "GET twinring:copies", bad[i]);
		run_write(c);
		pass_ms(60);
		ck_assert_msg(took(c, REFUSED), "%s", bad[i]);
	}
	stop();
}
END_TEST

/* _i: 0 the key is missing, 1 `write_copies_min` overrides it. */
START_TEST(two_copies_are_needed_unless_the_key_says_one)
{
	struct sock *c =
	    start_coordinated(_i ? "    write_copies_min: 2\n    promoted_by: other\n" : "");
	override(primary, 0, "GET twinring:copies", _i ? ONE : "$-1\r\n");
	primary->lacks_replica = true;
	run_write(c);
	pass_ms(600);
	sim_expect(c, UNCONFIRMED);
	stop();
}
END_TEST

/* --- failures ------------------------------------------------------------------------------ */

START_TEST(a_lost_connection_leaves_writes_unconfirmed)
{
	struct sock *c = start(OPTIONS), *gone = sim_client(), *data = fake_connection(SIM_PORT, 0);
	sim_send(c, "SET k 1\r\nGET k\r\nINCR n\r\n");
	sim_send(gone, "SET j 1\r\n");
	sim_send(data, OK ONE);
	gone->error = ECONNRESET;
	sim_send(gone, "x");
	data->eof = true;
	sim_send(data, ":");
	sim_pass_ms(20);
	sim_expect(c, LOST ONE LOST);
	ck_assert(!took(sim_server(0), "SET"));
	stop();
}
END_TEST

START_TEST(a_write_that_never_left_may_be_sent_again)
{
	begin(OPTIONS, NULL, NULL);
	struct sock *c = sim_client();
	fake_set_accept(SIM_PORT, ACCEPT_REFUSE);
	for (int i = 0; i < 2; i++) { /* the second time the server is marked down */
		sim_send(c, "SET k 1\r\n");
		sim_expect(c, "-TRYAGAIN the server cannot be reached (server s0)\r\n");
	}
	stop();
}
END_TEST

START_TEST(a_late_wait_confirms_only_for_those_who_still_wait)
{
	struct sock *a = start(OPTIONS "    server_failure_limit: 1\n"), *b = sim_client();
	struct sock *old = fake_connection(SIM_PORT, 0);
	sim_send(a, "SET k 1\r\n");
	sim_send(old, OK);
	sim_pass_ms(800);
	sim_send(b, "SET j 1\r\n");
	sim_pass_ms(220);
	sim_expect(a, TIMED_OUT);
	/* The connection is in quarantine now, and still confirms what it has sent. */
	ck_assert_int_eq(dest_state(sim_dest(0)), DEST_TKO);
	sock_take(old, old->out_n);
	sim_send(old, "+PONG\r\n" OK "+PONG\r\n");
	silent(b);
	pass_ms(2);
	silent(a);
	sim_expect(b, OK);
	ck_assert(old->closed);
	stop();
}
END_TEST

START_TEST(a_primary_that_became_a_replica_confirms_nothing)
{
	struct sock *c = start(OPTIONS);
	primary->is_replica = true;
	replies(0, OK, READONLY, "-ERR Error running script: " READONLY);
	sim_send(c, "SET k 1\r\nSET k 2\r\nEVAL s 1 k\r\n");
	pass_ms(2);
	sim_take_line(c, REFUSED);
	sim_take_line(c, "-TRYAGAIN the server is not the primary");
	sim_take_line(c, "-UNCONFIRMED the server refused a write of the script");
	stop();
}
END_TEST

START_TEST(commands_behind_a_refused_multi_have_run)
{
	struct sock *c = start(OPTIONS);
	primary->lacks_replica = true;
	replies(0, "-NOPERM no\r\n", ":1\r\n", NOREPLICAS, "-ERR EXEC without MULTI\r\n");
	sim_send(c, "MULTI\r\nINCR k\r\nINCR k\r\nEXEC\r\n");
	pass_ms(600);
	sim_expect(c, "+OK\r\n+QUEUED\r\n+QUEUED\r\n" UNCONFIRMED);
	stop();
}
END_TEST

START_TEST(a_write_from_before_the_setting_is_confirmed_too)
{
	struct sock *c = start("");
	primary->holds_wait = true;
	sim_send(c, "SET k 1\r\n");
	sim_swap("redis", 1, OPTIONS, "");
	replies(0, OK, OK);
	pass_ms(5);
	silent(c);
	primary->holds_wait = false;
	pass_ms(1);
	sim_expect(c, OK);
	sim_swap("redis", 1, "", "");
	scratch_clear(&primary->own_log);
	run_write(c);
	sim_expect(c, OK);
	answered_own(0, "");
	stop();
}
END_TEST

START_TEST(a_check_moves_with_its_queue_to_a_new_connection)
{
	struct sock *c = start_subscribed(), *old = fake_connection(SIM_PORT, 0);
	old->window = 0;
	sim_send(c, "SET k 1\r\n");
	old->eof = true;
	sim_send_bytes(old, "", 0);
	ck_assert(old->closed);
	replies(0, OK);
	pass_ms(2);
	silent(c);
	deliver(1, primary->published);
	sim_expect(c, OK);
	stop();
}
END_TEST

START_TEST(held_replies_stay_within_memory_max)
{
	enum { READS = 24, VALUE_BYTES = 512 << 10 };
	fake_redis_start();
	sim_start("redis", 1, OPTIONS "    reads: confirmed\n", "  memory_max: 4m\n");
	struct sock *writer = warm_up(), *readers[READS], *data = fake_connection(SIM_PORT, 0);
	char *value = sim_value(VALUE_BYTES, 1);
	sim_send(writer, "SET k 1\r\n");
	sim_send(data, OK "+PONG\r\n");
	for (int i = 0; i < READS; i++) sim_send(readers[i] = sim_client(), "GET big\r\n");
	sock_take(data, data->out_n);
	for (int i = 0; i < READS; i++) {
		sim_send(data, "$%d\r\n", VALUE_BYTES);
		sim_send_bytes(data, value, VALUE_BYTES);
		sim_send(data, "\r\n+PONG\r\n");
		ck_assert_uint_le(sim.w->core.bufs.bytes, 5 << 20);
	}
	pass_ms(2);
	sim_expect(writer, OK);
	ck_assert_uint_gt(readers[0]->out_n, VALUE_BYTES);
	ck_assert(took(readers[READS - 1], "-UNAVAILABLE out of memory"));
	free(value);
	stop();
}
END_TEST

/* --- blocking pops ------------------------------------------------------------------------- */

START_TEST(a_late_element_that_is_not_confirmed_goes_back)
{
	struct sock *c = start(OPTIONS "    server_failure_limit: 10\n");
	primary->lacks_replica = true;
	sim_send(c, "BLPOP q 0\r\n");
	struct sock *data = fake_connection(SIM_PORT, 0);
	ck_assert(took(data, "lpop"));
	sim_send(data, "$3\r\njob\r\n");
	sim_pass_ms(1020);
	sim_expect(c, TIMED_OUT);
	replies(0, ":1\r\n", ":2\r\n");
	pass_ms(2000);
	answered(0, "lpush q job|"); /* it has run, so it is not repeated */
	ck_assert_uint_eq(sim_pool_metric(POOL_put_back), 1);
	ck_assert_uint_eq(sim_pool_metric(POOL_pops_lost), 0);
	ck_assert_uint_eq(sim_server_metric(0, SERVER_unconfirmed), 2);
	stop();
}
END_TEST

static void move_primary(struct pool_spec *pool)
{
	pool->servers[0].endpoint.port = SIM_PORT + 1;
}

START_TEST(an_element_does_not_go_back_to_another_primary)
{
	struct sock *c = start(OPTIONS "    server_failure_limit: 10\n");
	primary->lacks_replica = true;
	replies(0, "$3\r\njob\r\n", NOREPLICAS);
	sim_send(c, "BLPOP q 0\r\n");
	for (int ms = 0; ms < 600 && primary->next_reply < 2; ms++) pass_ms(1);
	sim_expect(c, UNCONFIRMED);
	answered(0, "lpop q|lpush q job|");
	sim.edit_pool = move_primary;
	sim_swap("redis", 1, OPTIONS, "");
	pass_ms(500);
	ck_assert_ptr_null(sim_server(1));
	ck_assert_uint_eq(sim_pool_metric(POOL_pops_lost), 1);
	stop();
}
END_TEST

/* --- keys that move from server 0 to server 1 ---------------------------------------------- */

/* The requests of the import on the first connection to the server. They end with its check. */
static bool took_step(uint32_t server, const char *part)
{
	return took(fake_connection(SIM_PORT + server, 0), part);
}

/* `command` is on its way for a key that moves, with `write_copies: 1`. `after_text`: the source's
 * last key was a short string. */
static struct sock *start_import(const char *command, bool after_text)
{
	static const char options[] = "    timeout_ms: 1000\n    promoted_by: other\n";
	fake_redis_start();
	sim_start("redis", 1, options, "");
	sim.edit_pool = give_replicas;
	sim_transition("redis", 1, 2, options, DUAL);
	struct sock *c = sim_client();
	sim_send(c, "%s %s\r\n", command, sim_moving(0, 1, 0));
	ck_assert(took_step(1, "HMGET"));
	sim_dest(0)->imports.gives_texts = after_text;
	sim_send(fake_connection(SIM_PORT + 1, 0), "*1\r\n$-1\r\n");
	return c;
}

/* Answers the server's requests up to the check, and leaves that to the fake. */
static void answer_step(uint32_t server, const char *reply, bool confirms)
{
	struct sock *s = fake_connection(SIM_PORT + server, 0);
	const char *check = memmem(s->out, s->out_n, "*1\r\n$4\r\n", 8);
	ck_assert_ptr_nonnull(check);
	sock_take(s, (size_t)(check - s->out));
	instances[server].lacks_replica = true;
	sim_send(s, "%s", reply);
	pass_ms(5);
	ck_assert_msg(!took_step(1 - server, "\r\n"), "the import went on without a copy");
	instances[server].lacks_replica = !confirms;
	pass_ms(confirms ? 1 : 600);
}

/* _i: the step that is not confirmed; 3: none. */
START_TEST(each_step_of_an_import_waits_for_a_replica)
{
	static const char *const steps[] = { "*3\r\n$4\r\nDUMP\r\n:-1\r\n:0\r\n", ":1\r\n",
					     ":1\r\n" };
	struct sock *c = start_import("INCR", false);
	for (int step = 0; step <= _i && step < 3; step++)
		answer_step(step % 2, steps[step], step != _i);
	if (_i < 3) {
		ck_assert(took(c, "-TRYAGAIN the pool's ring is changing"));
		ck_assert(!took_step(0, "\r\n") && !took_step(1, "\r\n"));
	} else {
		ck_assert(took_step(1, "INCR"));
		sim_send(fake_connection(SIM_PORT + 1, 0), ":8\r\n");
		sim_expect(c, ":8\r\n");
	}
	stop();
}
END_TEST

/* A deposed primary may still have a key that was deleted since. */
START_TEST(the_read_of_a_short_string_waits_for_a_replica)
{
	struct sock *c = start_import("INCR", true), *source = fake_connection(SIM_PORT, 0);
	ck_assert_ptr_nonnull(memmem(source->out, source->out_n, "GETRANGE", 8));
	answer_step(0, "$2\r\n41\r\n:-1\r\n*0\r\n$3\r\n7.3\r\n", false);
	ck_assert(took(c, "-TRYAGAIN "));
	ck_assert(!took_step(1, "\r\n"));
	stop();
}
END_TEST

START_TEST(a_delete_that_gave_its_value_up_may_have_run)
{
	struct sock *c = start_import("DEL", false);
	answer_step(0, "*3\r\n$4\r\nDUMP\r\n:-1\r\n:0\r\n", true);
	replies(1, "-OOM command not allowed\r\n");
	pass_ms(5);
	answer_step(1, ":1\r\n", false);
	ck_assert(took(c, "-UNCONFIRMED the request may have run in part"));
	stop();
}
END_TEST

int main(void)
{
	TCase *t = tcase_create("confirm");
	tcase_add_test(t, a_write_is_confirmed_by_its_count_and_its_message);
	tcase_add_test(t, reads_and_writes_do_not_wait_for_an_earlier_confirmation);
	tcase_add_test(t, a_later_message_proves_nothing_for_an_earlier_batch);
	tcase_add_loop_test(t, an_instance_that_cannot_prove_gets_no_publish, 0, 3);
	tcase_add_test(t, a_refused_subscription_is_tried_again);
	tcase_add_test(t, a_refused_publish_is_not_repeated_for_each_write);
	tcase_add_test(t, late_messages_switch_to_wait_until_one_comes);
	tcase_add_test(t, a_message_does_not_replace_a_refused_count);
	tcase_add_test(t, a_primary_that_goes_on_alone_needs_no_message);
	tcase_add_test(t, a_demoted_primary_does_not_waive_an_earlier_write);
	tcase_add_test(t, a_quarantined_connection_still_confirms_and_then_closes);
	tcase_add_test(t, an_unexpected_element_gets_a_recheck);
	tcase_add_test(t, a_wait_proves_only_what_was_answered_before_it);
	tcase_add_loop_test(t, a_wait_proves_nothing_in_another_history, 0, 3);
	tcase_add_test(t, a_wait_at_another_process_proves_nothing);
	tcase_add_loop_test(t, a_wait_needs_a_change_of_its_own, 0, 2);
	tcase_add_test(t, a_full_server_counts_by_script);
	tcase_add_test(t, writes_go_on_where_nothing_can_count);
	tcase_add_loop_test(t, a_write_whose_count_is_refused_is_not_acknowledged, 0, 3);
	tcase_add_test(t, reads_are_confirmed_without_a_write);
	tcase_add_test(t, writes_that_need_one_copy_are_counted_but_do_not_wait);
	tcase_add_test(t, a_bad_number_of_copies_confirms_nothing);
	tcase_add_loop_test(t, two_copies_are_needed_unless_the_key_says_one, 0, 2);
	tcase_add_test(t, a_lost_connection_leaves_writes_unconfirmed);
	tcase_add_test(t, a_write_that_never_left_may_be_sent_again);
	tcase_add_test(t, a_late_wait_confirms_only_for_those_who_still_wait);
	tcase_add_test(t, a_primary_that_became_a_replica_confirms_nothing);
	tcase_add_test(t, commands_behind_a_refused_multi_have_run);
	tcase_add_test(t, a_write_from_before_the_setting_is_confirmed_too);
	tcase_add_test(t, a_check_moves_with_its_queue_to_a_new_connection);
	tcase_add_test(t, held_replies_stay_within_memory_max);
	tcase_add_test(t, a_late_element_that_is_not_confirmed_goes_back);
	tcase_add_test(t, an_element_does_not_go_back_to_another_primary);
	tcase_add_loop_test(t, each_step_of_an_import_waits_for_a_replica, 0, 4);
	tcase_add_test(t, the_read_of_a_short_string_waits_for_a_replica);
	tcase_add_test(t, a_delete_that_gave_its_value_up_may_have_run);
	return sim_run("confirm", t);
}
