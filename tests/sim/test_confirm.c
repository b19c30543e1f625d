/* Confirmed writes: which bytes a primary gets, and when a client hears of its write. The replies
 * come in orders that real servers seldom make. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/proto/redis/redis_import.h"
#include "tests/sim/sim.h"

#define OPTIONS	    "    timeout_ms: 1000\n    promoted_by: other\n    write_copies: 2\n"
#define COPIES	    "GET twinring:copies"
#define PUBLISH	    "PUBLISH twinring:copies "
#define CHECK(ms)   PUBLISH "|WAIT 1 " #ms
#define INCR	    "INCR twinring:progress"
#define ONE	    "$1\r\n1\r\n" /* replies to COPIES */
#define TWO	    "$1\r\n2\r\n"
#define FULL	    "-OOM command not allowed when used memory > 'maxmemory'.\r\n"
#define COUNTED	    ":0\r\n:1\r\n" /* the replies to CHECK */
#define NOT_COUNTED ":0\r\n:0\r\n"
#define UNCONFIRMED "-UNCONFIRMED written to 1 of 2 copies\r\n"
#define TIMED_OUT   "-UNCONFIRMED the request timed out, and may have run (server s0)\r\n"
#define LOST	    "-UNCONFIRMED the connection was lost, and the request may have run (server s0)\r\n"
#define DUAL	    "\"phase\": \"dual\", \"mode\": \"storage\", \"mark\": \"7.3\""
#define PRIMARY	    sim_server(0)

/* The server has got exactly these commands. '|' separates commands, and a blank words. */
#define asked(s, commands) asked_at(__FILE__ ":" SIM_STR(__LINE__), s, commands)
#define silent(s)	   sim_expect(s, "%s", "")

static void asked_at(const char *where, struct sock *s, const char *commands)
{
	struct scratch want = { 0 };
	char *copy = strdup(commands), *rest = copy;
	for (char *line = strsep(&rest, "|"); line; line = strsep(&rest, "|")) {
		uint64_t words = 1;
		for (const char *c = line; *c; c++) words += *c == ' ';
		resp_put_head(&want, '*', words);
		for (; words > 0; words--) resp_put_bulk(&want, slice_of(strsep(&line, " ")));
	}
	sim_expect_bytes_at(where, s, want.p, want.n);
	scratch_fini(&want);
	free(copy);
}

/* The server has got `part`, among other things. */
static bool took(struct sock *s, const char *part)
{
	const bool has_it = s && s->out_n > 0 && memmem(s->out, s->out_n, part, strlen(part));
	if (s) sock_take(s, s->out_n);
	return has_it;
}

static struct sock *start(const char *options)
{
	sim_start("redis", 1, options, "");
	return sim_client();
}

static void stop(void)
{
	ck_assert_uint_eq(sim_live(), 0);
	sim_stop();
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

static struct sock *start_coordinated(const char *options)
{
	char all[256];
	snprintf(all, sizeof(all), "    timeout_ms: 1000\n%s", options);
	sim_start("redis", 1, "", "");
	sim.edit_pool = give_coordinator;
	sim_swap("redis", 1, all, "");
	return sim_client();
}

START_TEST(later_writes_share_the_next_wait)
{
	struct sock *a = start(OPTIONS), *b = sim_client();
	sim_send(a, "GET k\r\nSET k 1\r\nGET k\r\n");
	asked(PRIMARY, "GET k|SET k 1|GET k|" CHECK(500));
	sim_send(PRIMARY, "$-1\r\n+OK\r\n$1\r\n1\r\n:0\r\n");
	sim_pass_ms(200);
	sim_expect(a, "$-1\r\n");
	sim_send(b, "SET j 1\r\n");
	sim_pass_ms(200);
	sim_send(a, "INCR n\r\n");
	asked(PRIMARY, "SET j 1|INCR n");
	/* The first WAIT says nothing about the writes behind it. */
	sim_send(PRIMARY, ":1\r\n+OK\r\n:1\r\n");
	sim_pass_ms(2);
	sim_expect(a, "+OK\r\n$1\r\n1\r\n");
	silent(b);
	asked(PRIMARY, CHECK(400));
	sim_send_pieces(PRIMARY, NOT_COUNTED, strlen(NOT_COUNTED), 1);
	sim_expect(a, UNCONFIRMED);
	sim_expect(b, UNCONFIRMED);
	ck_assert_uint_eq(sim_server_metric(0, SERVER_copy_waits), 2);
	ck_assert_uint_eq(sim_server_metric(0, SERVER_unconfirmed), 2);
	stop();
}
END_TEST

START_TEST(no_wait_holds_up_the_connection_while_writes_are_refused)
{
	struct sock *c = start(OPTIONS);
	sim_send(c, "SET k 1\r\n");
	asked(PRIMARY, "SET k 1|" CHECK(500));
	sim_send(PRIMARY, "-NOREPLICAS Not enough good replicas to write.\r\n");
	ck_assert(took(c, "-TRYAGAIN no replica is in sync"));
	sim_send(PRIMARY, NOT_COUNTED);
	sim_send(c, "SET k 2\r\n");
	asked(PRIMARY, "SET k 2");
	sim_send(PRIMARY, "+OK\r\n");
	silent(c);
	asked(PRIMARY, CHECK(500));
	sim_send(PRIMARY, COUNTED);
	sim_expect(c, "+OK\r\n");
	stop();
}
END_TEST

START_TEST(the_primary_says_how_many_copies_are_needed)
{
	struct sock *c = start_coordinated("");
	sim_send(c, "SET k 1\r\n");
	asked(PRIMARY, "SET k 1|" COPIES "|" INCR);
	sim_send(PRIMARY, "+OK\r\n" ONE);
	silent(c);
	sim_send(PRIMARY, ":1\r\n");
	sim_expect(c, "+OK\r\n");
	/* A replica has joined. */
	sim_send(c, "SET k 2\r\n");
	asked(PRIMARY, "SET k 2|" COPIES "|" INCR);
	sim_send(PRIMARY, "+OK\r\n" TWO ":2\r\n");
	silent(c);
	asked(PRIMARY, COPIES "|" CHECK(500));
	sim_send(PRIMARY, TWO COUNTED);
	sim_expect(c, "+OK\r\n");
	/* It has been dropped: the WAIT that is under way does not count. */
	sim_send(c, "SET k 3\r\n");
	asked(PRIMARY, "SET k 3|" COPIES "|" INCR "|WAIT 1 500");
	sim_send(PRIMARY, "+OK\r\n" ONE ":3\r\n");
	sim_expect(c, "+OK\r\n");
	sim_send(c, "SET k 4\r\n");
	sim_send(PRIMARY, ":0\r\n+OK\r\n");
	asked(PRIMARY, "SET k 4|" COPIES "|" INCR);
	sim_send(PRIMARY, ONE ":4\r\n");
	sim_expect(c, "+OK\r\n");
	stop();
}
END_TEST

/* --- the progress counter ------------------------------------------------------------------ */

/* The proxy has learnt that two copies are needed. */
static struct sock *start_protected(const char *options)
{
	struct sock *c = start_coordinated(options);
	sim_send(c, "SET k 0\r\n");
	sim_send(PRIMARY, "+OK\r\n" TWO ":1\r\n");
	sim_send(PRIMARY, TWO COUNTED);
	sim_expect(c, "+OK\r\n");
	took(PRIMARY, "");
	return c;
}

START_TEST(a_full_server_counts_by_script)
{
	struct sock *c = start_protected("");
	sim_send(c, "DEL k\r\n");
	asked(PRIMARY, "DEL k|" COPIES "|" INCR "|WAIT 1 500");
	sim_send(PRIMARY, ":1\r\n" TWO FULL ":1\r\n");
	silent(c);
	for (int i = 0; i < 2; i++) {
		ck_assert(took(PRIMARY, "INCRBY"));
		sim_send(PRIMARY, "%s" TWO ":2\r\n:1\r\n", i == 0 ? "" : ":1\r\n");
		sim_expect(c, ":1\r\n");
		if (i == 1) sim_pass_ms(2100);
		sim_send(c, "DEL k\r\n");
	}
	asked(PRIMARY, "DEL k|" COPIES "|" INCR "|WAIT 1 500");
	sim_send(PRIMARY, ":1\r\n" TWO ":3\r\n:1\r\n");
	sim_expect(c, ":1\r\n");
	stop();
}
END_TEST

START_TEST(writes_go_on_where_nothing_can_count)
{
	struct sock *c = start_protected("");
	sim_send(c, "SET k 1\r\n");
	sim_send(PRIMARY, "+OK\r\n" TWO "-NOPERM no\r\n:1\r\n");
	ck_assert(took(PRIMARY, "INCRBY"));
	sim_send(PRIMARY, TWO "-ERR value is not an integer\r\n:1\r\n");
	silent(c);
	asked(PRIMARY, COPIES "|" CHECK(500));
	sim_send(PRIMARY, TWO COUNTED);
	sim_expect(c, "+OK\r\n");
	stop();
}
END_TEST

START_TEST(a_write_whose_count_is_refused_is_not_acknowledged)
{
	static const char *const refusals[] = { "-READONLY no\r\n", "-NOREPLICAS no\r\n",
						"-MISCONF no\r\n" };
	struct sock *c = start_protected("");
	sim_send(c, "SET k 1\r\n");
	sim_send(PRIMARY, "+OK\r\n" TWO "%s:1\r\n", refusals[_i]);
	ck_assert(took(c, "-UNCONFIRMED the request has run"));
	stop();
}
END_TEST

START_TEST(reads_are_confirmed_without_a_write)
{
	struct sock *c = start_protected("    reads: confirmed\n    promoted_by: other\n");
	sim_send(c, "GET k\r\n");
	asked(PRIMARY, "GET k|" COPIES "|" CHECK(500));
	sim_send(PRIMARY, ONE TWO COUNTED);
	sim_expect(c, ONE);
	/* Also next to a write that a broken disk refuses. That WAIT may not cover the read. */
	sim_send(c, "GET k\r\nSET k 2\r\n");
	asked(PRIMARY, "GET k|SET k 2|" COPIES "|" INCR "|WAIT 1 500");
	sim_send(PRIMARY, ONE "-MISCONF no\r\n" TWO "-MISCONF no\r\n:1\r\n");
	silent(c);
	asked(PRIMARY, COPIES "|" CHECK(500));
	sim_send(PRIMARY, TWO COUNTED);
	sim_expect(c, ONE "-MISCONF no\r\n");
	stop();
}
END_TEST

START_TEST(writes_that_need_one_copy_are_counted_but_do_not_wait)
{
	struct sock *c = start_coordinated("    write_copies: 1\n    promoted_by: other\n");
	sim_send(c, "GET k\r\n");
	asked(PRIMARY, "GET k");
	sim_send(c, "SET k 1\r\nDEL k\r\n");
	asked(PRIMARY, "SET k 1|DEL k|" INCR);
	sim_send(PRIMARY, ONE "+OK\r\n:1\r\n");
	sim_expect(c, ONE "+OK\r\n:1\r\n");
	sim_send(PRIMARY, FULL);
	ck_assert(took(PRIMARY, "INCRBY"));
	sim_send(PRIMARY, ":1\r\n");
	silent(PRIMARY);
	stop();
}
END_TEST

/* _i + 1: `write_copies`. */
START_TEST(a_blocking_pop_is_counted_when_it_finds_an_element)
{
	struct sock *c = _i ? start_protected("")
			    : start_coordinated("    write_copies: 1\n    promoted_by: other\n");
	sim_send(c, "BLPOP q 0\r\n");
	ck_assert(!took(PRIMARY, "progress"));
	sim_send(PRIMARY, "$3\r\njob\r\n");
	if (_i) silent(c);
	ck_assert(took(PRIMARY, "progress"));
	sim_send(PRIMARY, "%s", _i ? TWO ":2\r\n:1\r\n" : ":2\r\n");
	ck_assert(took(c, "job"));
	stop();
}
END_TEST

/* --- failures ------------------------------------------------------------------------------ */

START_TEST(a_bad_number_of_copies_confirms_nothing)
{
	static const char *const bad[] = { "$1\r\n0\r\n", "$0\r\n\r\n", "$2\r\n1x\r\n",
					   ":1\r\n",	  "*0\r\n",	"-NOPERM no\r\n" };
	struct sock *c = start_coordinated("");
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		sim_send(c, "SET k 1\r\n");
		sim_send(PRIMARY, "+OK\r\n");
		asked(PRIMARY, "SET k 1|" COPIES "|" INCR);
		sim_send(PRIMARY, "%s:1\r\n", bad[i]);
		ck_assert_msg(took(c, "-UNCONFIRMED the request has run"), "%s", bad[i]);
	}
	stop();
}
END_TEST

START_TEST(a_missing_number_of_copies_means_two)
{
	struct sock *c = start_coordinated("");
	sim_send(c, "SET k 1\r\n");
	sim_send(PRIMARY, "+OK\r\n");
	asked(PRIMARY, "SET k 1|" COPIES "|" INCR);
	sim_send(PRIMARY, "$-1\r\n:1\r\n");
	silent(c);
	ck_assert(took(PRIMARY, "WAIT"));
	sim_send(PRIMARY, "$-1\r\n" NOT_COUNTED);
	sim_expect(c, UNCONFIRMED);
	stop();
}
END_TEST

START_TEST(write_copies_min_beats_the_primary)
{
	struct sock *c = start_coordinated("    write_copies_min: 2\n    promoted_by: other\n");
	sim_send(c, "SET k 1\r\n");
	asked(PRIMARY, "SET k 1|" COPIES "|" INCR);
	sim_send(PRIMARY, "+OK\r\n" ONE ":1\r\n");
	asked(PRIMARY, COPIES "|" CHECK(500));
	sim_send(PRIMARY, "$1\r\n1\r\n" NOT_COUNTED);
	sim_expect(c, UNCONFIRMED);
	stop();
}
END_TEST

START_TEST(a_lost_connection_leaves_writes_unconfirmed)
{
	struct sock *c = start(OPTIONS), *gone = sim_client();
	sim_send(c, "SET k 1\r\nGET k\r\nINCR n\r\n");
	sim_send(gone, "SET j 1\r\n");
	sim_send(PRIMARY, "+OK\r\n$1\r\n1\r\n");
	gone->error = ECONNRESET;
	sim_send(gone, "x");
	PRIMARY->eof = true;
	sim_send(PRIMARY, ":");
	sim_pass_ms(20);
	sim_expect(c, LOST "$1\r\n1\r\n" LOST);
	ck_assert(!took(PRIMARY, "SET"));
	stop();
}
END_TEST

START_TEST(a_write_that_never_left_may_be_sent_again)
{
	struct sock *c = start(OPTIONS);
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
	sim_send(a, "SET k 1\r\n");
	struct sock *old = PRIMARY;
	sim_send(old, "+OK\r\n:0\r\n");
	sim_pass_ms(800);
	sim_send(b, "SET j 1\r\n");
	asked(old, "SET k 1|" CHECK(500) "|SET j 1");
	sim_pass_ms(220);
	sim_expect(a, TIMED_OUT);
	/* The connection is in quarantine now, and still confirms what it has sent. */
	ck_assert_int_eq(dest_state(sim_dest(0)), DEST_TKO);
	sim_send(old, ":1\r\n+OK\r\n");
	silent(a);
	silent(b);
	ck_assert(took(old, "WAIT"));
	sim_send(old, COUNTED);
	sim_expect(b, "+OK\r\n");
	ck_assert(old->closed);
	sim_stop();
}
END_TEST

START_TEST(a_primary_that_became_a_replica_confirms_nothing)
{
	struct sock *c = start(OPTIONS);
	sim_send(c, "SET k 1\r\nSET k 2\r\nEVAL s 1 k\r\n");
	sim_send(PRIMARY,
		 "+OK\r\n-READONLY You can't write against a read only replica.\r\n"
		 "-ERR Error running script: -READONLY You can't write against a replica.\r\n"
		 ":0\r\n-ERR WAIT cannot be used with replica instances.\r\n");
	sim_take_line(c, "-UNCONFIRMED the request has run");
	sim_take_line(c, "-TRYAGAIN the server is not the primary");
	sim_take_line(c, "-UNCONFIRMED the server refused a write of the script");
	sim_stop();
}
END_TEST

START_TEST(commands_behind_a_refused_multi_have_run)
{
	struct sock *c = start(OPTIONS);
	sim_send(c, "MULTI\r\nINCR k\r\nINCR k\r\nEXEC\r\n");
	sim_pass_ms(2);
	sim_expect(c, "+OK\r\n+QUEUED\r\n+QUEUED\r\n");
	sim_send(PRIMARY, "-NOPERM no\r\n:1\r\n-NOREPLICAS Not enough good replicas to write.\r\n"
			  "-ERR EXEC without MULTI\r\n" NOT_COUNTED);
	sim_expect(c, UNCONFIRMED);
	stop();
}
END_TEST

START_TEST(a_write_from_before_the_setting_is_confirmed_too)
{
	struct sock *c = start("");
	sim_send(c, "SET k 1\r\n");
	asked(PRIMARY, "SET k 1");
	struct sock *s = PRIMARY;
	sim_swap("redis", 1, OPTIONS, "");
	sim_send(s, "+OK\r\n");
	silent(c);
	asked(s, CHECK(500));
	sim_send(s, COUNTED);
	sim_expect(c, "+OK\r\n");
	sim_swap("redis", 1, "", "");
	sim_send(c, "SET k 2\r\n");
	asked(PRIMARY, "SET k 2");
	sim_send(PRIMARY, "+OK\r\n");
	sim_expect(c, "+OK\r\n");
	stop();
}
END_TEST

START_TEST(a_check_moves_with_its_queue_to_a_new_connection)
{
	struct sock *c = start(OPTIONS);
	sim_send(c, "GET k\r\n");
	sim_send(PRIMARY, "$-1\r\n");
	sim_expect(c, "$-1\r\n");
	struct sock *old = PRIMARY;
	old->window = 0;
	sim_send(c, "SET k 1\r\n");
	old->eof = true;
	sim_send_bytes(old, "", 0);
	ck_assert(old->closed);
	asked(PRIMARY, "SET k 1|" CHECK(500));
	sim_send(PRIMARY, "+OK\r\n" COUNTED);
	sim_expect(c, "+OK\r\n");
	stop();
}
END_TEST

START_TEST(held_replies_stay_within_memory_max)
{
	enum { READS = 24, VALUE_BYTES = 512 << 10 };
	sim_start("redis", 1, OPTIONS "    reads: confirmed\n", "  memory_max: 4m\n");
	struct sock *writer = sim_client(), *readers[READS];
	char *value = sim_value(VALUE_BYTES, 1);
	for (int i = 0; i < READS; i++) readers[i] = sim_client();
	sim_send(writer, "SET k 0\r\nGET k\r\n"); /* its WAIT keeps the next one back */
	sim_send(writer, "SET k 1\r\n");
	for (int i = 0; i < READS; i++) sim_send(readers[i], "GET big\r\n");
	sim_send(PRIMARY, "+OK\r\n$-1\r\n" COUNTED "+OK\r\n");
	for (int i = 0; i < READS; i++) {
		sim_send(PRIMARY, "$%d\r\n", VALUE_BYTES);
		sim_send_bytes(PRIMARY, value, VALUE_BYTES);
		sim_send(PRIMARY, "\r\n");
		ck_assert_uint_le(sim.w->core.bufs.bytes, 5 << 20);
	}
	sim_send(PRIMARY, COUNTED);
	sim_expect(writer, "+OK\r\n$-1\r\n+OK\r\n");
	ck_assert_uint_gt(readers[0]->out_n, VALUE_BYTES);
	ck_assert(took(readers[READS - 1], "-UNAVAILABLE out of memory"));
	free(value);
	stop();
}
END_TEST

/* --- blocking pops ------------------------------------------------------------------------- */

/* The primary has given an element, and is asked for its copy. */
static struct sock *start_pop(void)
{
	struct sock *c = start(OPTIONS "    server_failure_limit: 10\n");
	sim_send(c, "BLPOP q 0\r\n");
	asked(PRIMARY, "lpop q");
	sim_send(PRIMARY, "$3\r\njob\r\n");
	asked(PRIMARY, CHECK(500));
	silent(c);
	return c;
}

START_TEST(a_late_element_that_is_not_confirmed_goes_back)
{
	struct sock *c = start_pop();
	sim_pass_ms(1020);
	sim_expect(c, TIMED_OUT);
	sim_send(PRIMARY, NOT_COUNTED);
	asked(PRIMARY, "lpush q job");
	sim_send(PRIMARY, ":1\r\n");
	sim_send(PRIMARY, NOT_COUNTED);
	took(PRIMARY, "");
	sim_pass_ms(500);
	silent(PRIMARY); /* it has run, so it is not repeated */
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
	struct sock *c = start_pop();
	sim_send(PRIMARY, NOT_COUNTED);
	sim_expect(c, UNCONFIRMED);
	asked(PRIMARY, "lpush q job");
	sim_send(PRIMARY, "-NOREPLICAS Not enough good replicas to write.\r\n");
	sim.edit_pool = move_primary;
	sim_swap("redis", 1, OPTIONS, "");
	sim_pass_ms(500);
	ck_assert_ptr_null(sim_server(1));
	ck_assert_uint_eq(sim_pool_metric(POOL_pops_lost), 1);
	stop();
}
END_TEST

/* --- keys that move from server 0 to server 1 ---------------------------------------------- */

/* `command` is on its way for a key that moves, with `write_copies: 1`. `after_text`: the source's
 * last key was a short string. */
static struct sock *start_import(const char *command, bool after_text)
{
	static const char options[] = "    promoted_by: other\n";
	sim_start("redis", 1, options, "");
	sim.edit_pool = give_replicas;
	sim_transition("redis", 1, 2, options, DUAL);
	struct sock *c = sim_client();
	sim_send(c, "%s %s\r\n", command, sim_moving(0, 1, 0));
	ck_assert(took(sim_server(1), "HMGET"));
	sim_dest(0)->imports.gives_texts = after_text;
	sim_send(sim_server(1), "*1\r\n$-1\r\n");
	return c;
}

static void answer_step(uint32_t server, const char *reply, const char *check)
{
	ck_assert(took(sim_server(server), "WAIT"));
	sim_send(sim_server(server), "%s", reply);
	ck_assert_msg(!took(sim_server(1 - server), "\r\n"), "the import went on without a copy");
	sim_send(sim_server(server), "%s", check);
}

/* _i: the step that is not confirmed; 3: none. */
START_TEST(each_step_of_an_import_waits_for_a_copy)
{
	static const char *const replies[] = { "*3\r\n$4\r\nDUMP\r\n:-1\r\n:0\r\n", ":1\r\n",
					       ":1\r\n" };
	struct sock *c = start_import("INCR", false);
	for (int step = 0; step <= _i && step < 3; step++)
		answer_step(step % 2, replies[step], step == _i ? NOT_COUNTED : COUNTED);
	if (_i < 3) {
		ck_assert(took(c, "-TRYAGAIN the pool's ring is changing"));
		ck_assert(!took(sim_server(0), "\r\n") && !took(sim_server(1), "\r\n"));
	} else {
		ck_assert(took(sim_server(1), "INCR"));
		sim_send(sim_server(1), ":8\r\n");
		sim_expect(c, ":8\r\n");
	}
	stop();
}
END_TEST

/* A deposed primary may still have a key that was deleted since. */
START_TEST(the_read_of_a_short_string_waits_for_a_copy)
{
	struct sock *c = start_import("INCR", true);
	ck_assert_ptr_nonnull(memmem(sim_server(0)->out, sim_server(0)->out_n, "GETRANGE", 8));
	answer_step(0, "$2\r\n41\r\n:-1\r\n$3\r\n7.3\r\n", NOT_COUNTED);
	ck_assert(took(c, "-TRYAGAIN "));
	ck_assert(!took(sim_server(1), "\r\n"));
	stop();
}
END_TEST

START_TEST(a_delete_that_gave_its_value_up_may_have_run)
{
	struct sock *c = start_import("DEL", false);
	answer_step(0, "*3\r\n$4\r\nDUMP\r\n:-1\r\n:0\r\n", COUNTED);
	sim_send(sim_server(1), "-OOM command not allowed\r\n" COUNTED);
	answer_step(1, ":1\r\n", NOT_COUNTED);
	ck_assert(took(c, "-UNCONFIRMED the request may have run in part"));
	stop();
}
END_TEST

int main(void)
{
	TCase *t = tcase_create("confirm");
	tcase_add_test(t, later_writes_share_the_next_wait);
	tcase_add_test(t, no_wait_holds_up_the_connection_while_writes_are_refused);
	tcase_add_test(t, the_primary_says_how_many_copies_are_needed);
	tcase_add_test(t, a_full_server_counts_by_script);
	tcase_add_test(t, writes_go_on_where_nothing_can_count);
	tcase_add_loop_test(t, a_write_whose_count_is_refused_is_not_acknowledged, 0, 3);
	tcase_add_test(t, reads_are_confirmed_without_a_write);
	tcase_add_test(t, writes_that_need_one_copy_are_counted_but_do_not_wait);
	tcase_add_loop_test(t, a_blocking_pop_is_counted_when_it_finds_an_element, 0, 2);
	tcase_add_test(t, a_bad_number_of_copies_confirms_nothing);
	tcase_add_test(t, a_missing_number_of_copies_means_two);
	tcase_add_test(t, write_copies_min_beats_the_primary);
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
	tcase_add_loop_test(t, each_step_of_an_import_waits_for_a_copy, 0, 4);
	tcase_add_test(t, the_read_of_a_short_string_waits_for_a_copy);
	tcase_add_test(t, a_delete_that_gave_its_value_up_may_have_run);
	return sim_run("confirm", t);
}
