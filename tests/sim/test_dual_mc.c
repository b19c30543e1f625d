/* memcached keys on their way from one server to another: which bytes go where, in which order,
 * before the client hears anything. Server 0 is the old owner, server 1 the new one. */
#include <stdlib.h>

#include "proxy/routes/moving/dual_mc.h"
#include "proxy/routes/moving/flow.h"
#include "tests/sim/sim.h"

#define OPTIONS	 "    timeout_ms: 100\n"
#define RULES(p) "\"phase\": \"" p "\", \"promote\": true, \"hold_park_ms\": 250"
#define COLD(p)	 "\"phase\": \"" p "\", \"promote\": false, \"hold_park_ms\": 250"
#define LOST(p)	 RULES(p) ", \"lost\": [\"s0\"]"
#define START(r) dual_start(r)
#define OLD	 sim_server(0)
#define NEW	 sim_server(1)

static const char *k; /* a key that moves from server 0 to server 1 */

static struct sock *dual_start(const char *rules)
{
	sim_start("memcached", 1, OPTIONS, "");
	sim_transition("memcached", 1, 2, OPTIONS, rules);
	k = sim_moving(0, 1, 0);
	return sim_client();
}

static void dual_phase(const char *rules)
{
	sim_transition("memcached", 1, 2, OPTIONS, rules);
}

static void nothing_left(void)
{
	ck_assert_uint_eq(sim_live(), 0);
	ck_assert_uint_eq(flows_live(&sim.w->core), 0);
	sim_stop();
}

/* --- reads in DUAL ------------------------------------------------------------------------- */

START_TEST(a_read_of_what_the_target_has)
{
	struct sock *c = START(RULES("dual"));
	sim_send(c, "get %s\r\n", k);
	sim_expect(NEW, "mg %s s v f t c N5\r\n", k);
	sim_send(NEW, "VA 3 s3 f7 t-1 c9\r\nabc\r\n");
	sim_expect(c, "VALUE %s 7 3\r\nabc\r\nEND\r\n", k);
	sim_expect(OLD, "%s", "");
	nothing_left();
}
END_TEST

START_TEST(a_read_promotes_with_time_and_flags)
{
	struct sock *c = START(RULES("dual"));
	sim_send(c, "gets %s\r\n", k);
	sim_expect(NEW, "mg %s s v f t c N5\r\n", k);
	sim_send(NEW, "VA 0 s0 f0 t-1 c41 W\r\n\r\n");
	sim_expect(OLD, "mg %s s v f t c\r\n", k);
	sim_send(OLD, "VA 3 s3 f7 t60 c5\r\nabc\r\n");
	sim_expect(NEW, "ms %s 3 F7 T60 C41 c\r\nabc\r\n", k);
	sim_expect(c, "%s", "");
	sim_send(NEW, "HD c42\r\n");
	/* The token is the new copy's. */
	sim_expect(c, "VALUE %s 7 3 42\r\nabc\r\nEND\r\n", k);
	nothing_left();
}
END_TEST

START_TEST(a_value_that_lives_long_gets_a_date)
{
	struct sock *c = START(RULES("dual"));
	sim_send(c, "get %s\r\n", k);
	sim_send(NEW, "VA 0 s0 f0 t-1 c41 W\r\n\r\n");
	sim_send(OLD, "VA 1 s1 f0 t2592001 c5\r\nx\r\n");
	sim_take_line(NEW, "mg");
	uint64_t date = clock_wall_us() / 1000000 + 2592001;
	sim_expect(NEW, "ms %s 1 F0 T%llu C41 c\r\nx\r\n", k, (unsigned long long)date);
	sim_send(NEW, "HD c42\r\n");
	sim_expect(c, "VALUE %s 0 1\r\nx\r\nEND\r\n", k);
	nothing_left();
}
END_TEST

/* The source's clock is behind ours. memcached takes a date above 2^31 - 1 for a time in the past.
 */
START_TEST(the_last_date_does_not_overflow)
{
	struct sock *c = START(RULES("dual"));
	sim_send(c, "get %s\r\n", k);
	sim_send(NEW, "VA 0 s0 f0 t-1 c41 W\r\n\r\n");
	const uint64_t left_s = INT32_MAX - clock_wall_us() / 1000000 + 1;
	sim_send(OLD, "VA 1 s1 f0 t%llu c5\r\nx\r\n", (unsigned long long)left_s);
	sim_take_line(NEW, "mg");
	sim_expect(NEW, "ms %s 1 F0 T2147483647 C41 c\r\nx\r\n", k);
	sim_send(NEW, "HD c42\r\n");
	sim_expect(c, "VALUE %s 0 1\r\nx\r\nEND\r\n", k);
	nothing_left();
}
END_TEST

START_TEST(a_value_that_has_expired_is_no_value)
{
	struct sock *c = START(RULES("dual"));
	sim_send(c, "get %s\r\n", k);
	sim_send(NEW, "VA 0 s0 f0 t-1 c41 W\r\n\r\n");
	sim_send(OLD, "VA 1 s1 f0 t0 c5\r\nx\r\n");
	sim_take_line(NEW, "mg");
	sim_expect(NEW, "md %s C41\r\n", k);
	sim_expect(c, "%s", "");
	sim_send(NEW, "HD\r\n");
	sim_expect(c, "END\r\n");
	nothing_left();
}
END_TEST

START_TEST(while_another_promotes_the_source_is_read)
{
	struct sock *c = START(RULES("dual"));
	sim_send(c, "get %s\r\n", k);
	sim_send(NEW, "VA 0 s0 f0 t5 c41 Z\r\n\r\n");
	sim_send(OLD, "VA 3 s3 f7 t60 c5\r\nabc\r\n");
	sim_expect(c, "VALUE %s 7 3\r\nabc\r\nEND\r\n", k);
	sim_expect(NEW, "mg %s s v f t c N5\r\n", k);
	nothing_left();
}
END_TEST

START_TEST(what_was_read_is_true_though_the_copy_failed)
{
	struct sock *c = START(RULES("dual"));
	sim_send(c, "gets %s\r\n", k);
	sim_send(NEW, "VA 0 s0 f0 t-1 c41 W\r\n\r\n");
	sim_send(OLD, "VA 3 s3 f7 t60 c5\r\nabc\r\n");
	sim_send(NEW, "NF\r\n");
	sim_expect(c, "VALUE %s 7 3 5\r\nabc\r\nEND\r\n", k);
	nothing_left();
}
END_TEST

START_TEST(a_source_that_fails_gives_the_lease_back)
{
	struct sock *c = START(RULES("dual"));
	sim_send(c, "get %s\r\n", k);
	sim_send(NEW, "VA 0 s0 f0 t-1 c41 W\r\n\r\n");
	sim_take_line(NEW, "mg");
	sim_pass_ms(120);
	sim_expect(NEW, "md %s C41\r\n", k);
	sim_expect(c, "%s", "");
	sim_send(NEW, "HD\r\n");
	sim_expect(c, "SERVER_ERROR Connection timed out (server s0)\r\n");
	sim_send(OLD, "EN\r\n");
	nothing_left();
}
END_TEST

START_TEST(a_large_value_is_moved_whole)
{
	struct sock *c = START(RULES("dual"));
	char *v = sim_value(300000, 1);
	struct scratch reply = { 0 }, want = { 0 }, fill = { 0 };
	scratch_printf(&reply, "VA 300000 s300000 f1 t-1 c5\r\n");
	scratch_put(&reply, v, 300000);
	scratch_printf(&reply, "\r\n");
	scratch_printf(&fill, "ms %s 300000 F1 C41 c\r\n", k);
	scratch_put(&fill, v, 300000);
	scratch_printf(&fill, "\r\n");
	scratch_printf(&want, "VALUE %s 1 300000\r\n", k);
	scratch_put(&want, v, 300000);
	scratch_printf(&want, "\r\nEND\r\n");
	sim_send(c, "get %s\r\n", k);
	sim_send(NEW, "VA 0 s0 f0 t-1 c41 W\r\n\r\n");
	sim_take_line(NEW, "mg");
	sim_send_bytes(OLD, reply.p, reply.n);
	sim_expect_bytes(NEW, fill.p, fill.n);
	sim_send(NEW, "HD c42\r\n");
	sim_expect_bytes(c, want.p, want.n);
	scratch_fini(&reply);
	scratch_fini(&want);
	scratch_fini(&fill);
	free(v);
	nothing_left();
}
END_TEST

START_TEST(the_reads_of_a_key_wait_only_for_its_writes)
{
	struct sock *c = START(RULES("drain"));
	sim_send(c, "get %s\r\nget %s\r\nset %s 0 0 1\r\ny\r\nget %s\r\nget %s\r\n", k, k, k, k, k);
	sim_expect(NEW, "mg %s s v f t c\r\nmg %s s v f t c\r\n", k, k);
	sim_send(NEW, "EN\r\n");
	ck_assert(OLD == NULL || OLD->out_n == 0);
	sim_send(NEW, "EN\r\n");
	sock_take(OLD, OLD->out_n);
	sim_send(OLD, "NOT_FOUND\r\n");
	sim_expect(NEW, "set %s 0 0 1\r\ny\r\n", k);
	sim_send(NEW, "STORED\r\n");
	sim_expect(NEW, "mg %s s v f t c\r\nmg %s s v f t c\r\n", k, k);
	sim_send(NEW, "VA 1 s1 f0 t-1 c1\r\ny\r\nVA 1 s1 f0 t-1 c1\r\ny\r\n");
	sim_expect(
	    c, "END\r\nEND\r\nSTORED\r\nVALUE %s 0 1\r\ny\r\nEND\r\nVALUE %s 0 1\r\ny\r\nEND\r\n",
	    k, k);
	nothing_left();
}
END_TEST

START_TEST(a_multiget_over_keys_that_move_and_one_that_stays)
{
	struct sock *c = START(RULES("dual"));
	const char *k2 = sim_moving(0, 1, 1), *stays = sim_moving(0, 0, 0);
	sim_send(c, "get %s %s %s %s\r\n", k, stays, k2, k);
	sim_expect(OLD, "get %s\r\n", stays);
	sim_expect(NEW, "mg %s s v f t c N5\r\nmg %s s v f t c N5\r\nmg %s s v f t c N5\r\n", k, k2,
		   k);
	sim_send(OLD, "VALUE %s 0 1\r\ns\r\nEND\r\n", stays);
	sim_send(NEW, "VA 1 s1 f0 t-1 c1\r\na\r\nVA 1 s1 f0 t-1 c2\r\nb\r\n");
	sim_send(NEW, "VA 1 s1 f0 t-1 c1\r\na\r\n");
	sim_expect(c,
		   "VALUE %s 0 1\r\na\r\nVALUE %s 0 1\r\ns\r\nVALUE %s 0 1\r\nb\r\n"
		   "VALUE %s 0 1\r\na\r\nEND\r\n",
		   k, stays, k2, k);
	nothing_left();
}
END_TEST

START_TEST(each_read_counts_for_the_server_that_it_needed)
{
	struct sock *c = START(_i ? RULES("dual-r") : RULES("dual"));
	sim_send(c, "get %s\r\n", k);
	struct sock *to = _i ? OLD : NEW;
	sim_send(to, "VA 3 s3 f7 t-1 c9\r\nabc\r\n");
	sim_moving_reads(1, 0);
	sim_send(c, "get %s\r\n", k); /* which somebody else promotes */
	sim_send(to, "VA 0 s0 f0 t5 c41 Z\r\n\r\n");
	struct sock *from = _i ? NEW : OLD;
	sim_send(from, "VA 3 s3 f7 t60 c5\r\nabc\r\n");
	sim_moving_reads(1, 1);
	sim_send(c, "gat 90 %s\r\n", k);
	sim_send(to, "HD s0 f0 t-1 c41 W\r\n");
	sim_send(from, "VA 1 s1 f4 t-1 c5\r\nq\r\n");
	sim_send(to, "HD c42\r\n");
	sim_send(from, "DELETED\r\n");
	sim_send(to, "VA 1 s1 f4 t90 c42\r\nq\r\n");
	sim_moving_reads(1, 2);
	/* Nobody has it. */
	sim_send(c, "get %s\r\n", k);
	sim_send(to, "VA 0 s0 f0 t-1 c41 W\r\n\r\n");
	sim_send(from, "EN\r\n");
	sim_send(to, "HD\r\n");
	sim_moving_reads(1, 2);
	/* It is no read. */
	sim_send(c, "add %s 3 9 2\r\nxy\r\n", k);
	sim_send(to, "HD s1 f0 t-1 c42\r\n");
	sim_moving_reads(1, 2);
	/* Nor does it move. */
	sim_send(c, "get %s\r\n", sim_moving(0, 0, 0));
	sim_send(OLD, "END\r\n");
	sim_moving_reads(1, 2);
	ck_assert_uint_eq(sim_pool_metric(POOL_promoted), 1);
	nothing_left();
}
END_TEST

/* --- mutations in DUAL and DRAIN ----------------------------------------------------------- */

static void set_crosses(const char *rules)
{
	struct sock *c = START(rules);
	sim_send(c, "set %s 1 2 3\r\nabc\r\n", k);
	sim_expect(OLD, "delete %s\r\n", k);
	sim_expect(NEW, "%s", "");
	sim_send(OLD, "NOT_FOUND\r\n");
	sim_expect(NEW, "set %s 1 2 3\r\nabc\r\n", k);
	sim_expect(c, "%s", "");
	sim_send(NEW, "STORED\r\n");
	sim_expect(c, "STORED\r\n");
	nothing_left();
}

START_TEST(a_set_deletes_at_the_source_first)
{
	set_crosses(RULES("drain"));
	set_crosses(COLD("dual"));
}
END_TEST

START_TEST(a_large_set_is_sent_once)
{
	struct sock *c = START(RULES("dual"));
	char *v = sim_value(200000, 1);
	struct scratch set = { 0 };
	scratch_printf(&set, "set %s 0 0 200000\r\n", k);
	scratch_put(&set, v, 200000);
	scratch_printf(&set, "\r\n");
	sim_send_bytes(c, set.p, set.n);
	sim_send(OLD, "EN\r\n");
	sim_expect_bytes(NEW, set.p, set.n);
	sim_send(NEW, "STORED\r\n");
	sim_expect(c, "STORED\r\n");
	scratch_fini(&set);
	free(v);
	nothing_left();
}
END_TEST

START_TEST(a_set_whose_source_does_not_answer_is_an_error)
{
	struct sock *c = START(RULES("dual"));
	sim_send(c, "set %s 0 0 1\r\na\r\n", k);
	sim_pass_ms(120);
	sim_expect(c, "SERVER_ERROR Connection timed out (server s0)\r\n");
	sim_expect(NEW, "%s", "");
	sim_send(OLD, "EN\r\n");
	sim_expect(NEW, "%s", "");
	nothing_left();
}
END_TEST

START_TEST(a_set_whose_target_does_not_answer_is_an_error)
{
	struct sock *c = START(RULES("drain"));
	sim_send(c, "set %s 0 0 1\r\na\r\n", k);
	sim_send(OLD, "DELETED\r\n");
	sim_pass_ms(120);
	sim_expect(c, "SERVER_ERROR Connection timed out (server s1)\r\n");
	sim_send(NEW, "STORED\r\n");
	sim_expect(c, "%s", "");
	nothing_left();
}
END_TEST

static void delete_says(const char *rules, const char *old, const char *new, const char *says)
{
	struct sock *c = START(rules);
	sim_send(c, "delete %s\r\n", k);
	sim_expect(OLD, "delete %s\r\n", k);
	sim_send(OLD, "%s\r\n", old);
	sim_expect(NEW, "delete %s\r\n", k);
	sim_expect(c, "%s", "");
	sim_send(NEW, "%s\r\n", new);
	sim_expect(c, "%s\r\n", says);
	nothing_left();
}

START_TEST(a_delete_counts_wherever_the_value_was)
{
	static const char *const phases[] = { RULES("hold"), COLD("dual"), RULES("drain") };
	/* In DRAIN the source has a copy at most, which another delete may have left. */
	for (int i = 0; i < 3; i++) {
		delete_says(phases[i], "DELETED", "NOT_FOUND", i < 2 ? "DELETED" : "NOT_FOUND");
		delete_says(phases[i], "NOT_FOUND", "DELETED", "DELETED");
		delete_says(phases[i], "NOT_FOUND", "NOT_FOUND", "NOT_FOUND");
	}
}
END_TEST

/* What the new server says to the lease, to the copy and to the delete; what the client hears. */
static const struct {
	const char *lease, *copy, *deletion, *says;
} copies[] = {
	{ "HD s0 f0 t-1 c41 W", "HD c42", "DELETED", "DELETED" },
	/* Another delete was faster. */
	{ "HD s0 f0 t5 c41 Z", "EX", "NOT_FOUND", "NOT_FOUND" },
	{ "HD s1 f0 t-1 c42", NULL, "NOT_FOUND", "NOT_FOUND" },
	/* The key cannot be copied. */
	{ "HD s0 f0 t-1 c41 W", "SERVER_ERROR object too large for cache", "NOT_FOUND", "DELETED" },
	{ "SERVER_ERROR out of memory", NULL, "NOT_FOUND", "DELETED" },
};

static void copy_then_delete(int row)
{
	sim_expect(OLD, "mg %s s\r\n", k);
	sim_send(OLD, "HD s1\r\n");
	sim_expect(NEW, "mg %s s f t c N5\r\n", k);
	sim_send(NEW, "%s\r\n", copies[row].lease);
	if (copies[row].copy) {
		sim_expect(OLD, "mg %s s v f t c\r\n", k);
		sim_send(OLD, "VA 1 s1 f4 t-1 c5\r\nq\r\n");
		sim_expect(NEW, "ms %s 1 F4 C41 c\r\nq\r\n", k);
		sim_expect(OLD, "%s", "");
		sim_send(NEW, "%s\r\n", copies[row].copy);
	}
	sim_expect(OLD, "delete %s\r\n", k);
	sim_expect(NEW, "%s", "");
	sim_send(OLD, "DELETED\r\n");
}

START_TEST(a_set_leaves_no_moment_without_the_key)
{
	struct sock *c = START(RULES("dual"));
	sim_send(c, "set %s 1 2 3\r\nabc\r\n", k);
	copy_then_delete(_i);
	sim_expect(NEW, "set %s 1 2 3\r\nabc\r\n", k);
	sim_send(NEW, "STORED\r\n");
	sim_expect(c, "STORED\r\n");
	nothing_left();
}
END_TEST

START_TEST(one_server_decides_which_delete_finds_the_key)
{
	struct sock *c = START(RULES("dual"));
	sim_send(c, "delete %s\r\n", k);
	copy_then_delete(_i);
	sim_take_line(NEW, "mg");
	sim_send(NEW, "HD s1 f0 t-1 c42\r\n");
	sim_expect(NEW, "delete %s\r\n", k);
	sim_send(NEW, "%s\r\n", copies[_i].deletion);
	sim_expect(c, "%s\r\n", copies[_i].says);
	nothing_left();
}
END_TEST

/* A lease is given back; or another lease replaces it first; or an old value does. */
START_TEST(a_delete_takes_no_lease_for_a_value)
{
	struct sock *c = START(RULES("dual"));
	sim_send(c, "delete %s\r\n", k);
	sim_send(OLD, "EN\r\n");
	sim_expect(NEW, "mg %s s f t c\r\n", k);
	sim_send(NEW, "HD s0 f0 t5 c41 Z\r\n");
	sim_expect(NEW, "md %s C41\r\n", k);
	sim_send(NEW, _i ? "EX\r\n" : "HD\r\n");
	if (_i) {
		sim_expect(NEW, "ms %s 0 T-1 C41\r\n\r\n", k);
		sim_send(NEW, "EX\r\n");
		sim_expect(NEW, "mg %s s f t c\r\n", k);
		sim_send(NEW, _i == 1 ? "HD s0 f0 t5 c42 Z\r\n" : "HD s1 f0 t-1 c42\r\n");
	}
	if (_i == 2) {
		sim_expect(NEW, "delete %s\r\n", k);
		sim_send(NEW, "DELETED\r\n");
	}
	sim_expect(c, _i == 2 ? "DELETED\r\n" : "NOT_FOUND\r\n");
	nothing_left();
}
END_TEST

/* The new server has no memory for a lease, and the key has left the source meanwhile. */
START_TEST(a_set_goes_on_without_a_lease)
{
	struct sock *c = START(RULES("dual"));
	sim_send(c, "set %s 1 2 3\r\nabc\r\n", k);
	sim_send(OLD, "HD s1\r\n");
	sim_take_line(NEW, "mg");
	sim_send(NEW, "EN\r\n");
	sim_send(OLD, "EN\r\n");
	sim_send(OLD, "NOT_FOUND\r\n");
	sim_expect(NEW, "set %s 1 2 3\r\nabc\r\n", k);
	sim_send(NEW, "STORED\r\n");
	sim_expect(c, "STORED\r\n");
	nothing_left();
}
END_TEST

/* The reader gives its lease back first. Then another add is faster, or not. */
START_TEST(an_add_shares_a_readers_lease)
{
	struct sock *c = START(RULES("dual"));
	sim_send(c, "add %s 3 9 2\r\nxy\r\n", k);
	for (int cas = 41; cas <= 42; cas++) {
		sim_expect(NEW, "mg %s s f t c N5\r\n", k);
		sim_send(NEW, "HD s0 f0 t5 c%d Z\r\n", cas);
		sim_send(OLD, "EN\r\n");
		sim_expect(NEW, "ms %s 2 F3 T9 C%d c\r\nxy\r\n", k, cas);
		sim_send(NEW, cas == 41 ? "NF\r\n" : _i ? "EX\r\n" : "HD c43\r\n");
	}
	if (_i) sim_send(NEW, "HD s1 f0 t9 c43\r\n");
	sim_expect(c, _i ? "NOT_STORED\r\n" : "STORED\r\n");
	nothing_left();
}
END_TEST

START_TEST(an_add_respects_a_clients_placeholder)
{
	struct sock *c = START(_i ? RULES("drain") : RULES("dual"));
	sim_send(c, "add %s 3 9 2\r\nxy\r\n", k);
	if (_i) {
		sim_send(OLD, "NOT_FOUND\r\n");
		sim_send(NEW, "NOT_STORED\r\n");
	}
	sim_send(NEW, "HD s0 f0 t30 c41 Z\r\n");
	sim_expect(c, "NOT_STORED\r\n");
	nothing_left();
}
END_TEST

/* A write has copied the value under our lease, and has deleted it at the source. */
START_TEST(a_read_finds_what_another_has_stored_under_its_lease)
{
	struct sock *c = START(RULES("dual"));
	sim_send(c, "get %s\r\n", k);
	sim_send(NEW, "VA 0 s0 f0 t-1 c41 W\r\n\r\n");
	sim_send(OLD, "EN\r\n");
	sim_send(NEW, "EX\r\n");
	sim_send(NEW, "EX\r\n");
	sim_send(NEW, "VA 1 s1 f4 t90 c42\r\nq\r\n");
	sim_expect(c, "VALUE %s 4 1\r\nq\r\nEND\r\n", k);
	nothing_left();
}
END_TEST

START_TEST(an_add_takes_the_lease_for_its_value)
{
	struct sock *c = START(RULES("dual"));
	sim_send(c, "add %s 3 9 2\r\nxy\r\n", k);
	sim_expect(NEW, "mg %s s f t c N5\r\n", k);
	sim_send(NEW, "HD s0 f0 t-1 c41 W\r\n");
	sim_expect(OLD, "mg %s s v f t c\r\n", k);
	sim_send(OLD, "EN\r\n");
	sim_expect(NEW, "ms %s 2 F3 T9 C41 c\r\nxy\r\n", k);
	sim_send(NEW, "HD c42\r\n");
	sim_expect(c, "STORED\r\n");
	nothing_left();
}
END_TEST

/* 0: a stale value. 1: a client's placeholder. 2: the source does not confirm the deletion. */
START_TEST(an_add_first_deletes_what_does_not_move)
{
	struct sock *c = START(RULES("dual"));
	sim_send(c, "add %s 3 9 2\r\nxy\r\n", k);
	sim_take_line(NEW, "mg");
	sim_send(NEW, "HD s0 f0 t-1 c41 W\r\n");
	sim_take_line(OLD, "mg");
	sim_send(OLD, _i ? "VA 0 s0 f0 t600 c5 Z\r\n\r\n" : "VA 1 s1 f0 t-1 c5 W X\r\nq\r\n");
	sim_expect(OLD, "delete %s\r\n", k);
	sim_expect(NEW, "%s", "");
	if (_i == 2) sim_pass_ms(120);
	sim_send(OLD, "DELETED\r\n");
	if (_i == 2) sim_expect(NEW, "md %s C41\r\n", k);
	else sim_expect(NEW, "ms %s 2 F3 T9 C41 c\r\nxy\r\n", k);
	sim_send(NEW, _i == 2 ? "HD\r\n" : "HD c42\r\n");
	sim_expect(c, _i == 2 ? "SERVER_ERROR Connection timed out (server s0)\r\n" : "STORED\r\n");
	nothing_left();
}
END_TEST

START_TEST(an_add_meets_a_value_at_the_source)
{
	struct sock *c = START(RULES("dual"));
	sim_send(c, "add %s 3 9 2\r\nxy\r\n", k);
	sim_send(NEW, "HD s0 f0 t-1 c41 W\r\n");
	sim_take_line(NEW, "mg");
	sim_send(OLD, "VA 1 s1 f4 t-1 c5\r\nq\r\n");
	sim_expect(NEW, "ms %s 1 F4 C41 c\r\nq\r\n", k);
	sim_send(NEW, "HD c42\r\n");
	sim_expect(c, "NOT_STORED\r\n");
	nothing_left();
}
END_TEST

START_TEST(an_increment_promotes_deletes_then_changes)
{
	struct sock *c = START(RULES("dual"));
	sim_send(c, "incr %s 5\r\n", k);
	sim_expect(NEW, "mg %s s f t c u N5\r\n", k);
	sim_send(NEW, "HD s0 f0 t-1 c41 W\r\n");
	sim_expect(OLD, "mg %s s v f t c u\r\n", k);
	sim_send(OLD, "VA 2 s2 f4 t-1 c5\r\n10\r\n");
	sim_expect(NEW, "ms %s 2 F4 C41 c\r\n10\r\n", k);
	sim_send(NEW, "HD c42\r\n");
	sim_expect(OLD, "delete %s\r\n", k);
	sim_send(OLD, "DELETED\r\n");
	sim_expect(NEW, "ma %s D5 v\r\n", k);
	sim_send(NEW, "VA 2\r\n15\r\n");
	sim_expect(c, "15\r\n");
	nothing_left();
}
END_TEST

#define NO_NUMBER "CLIENT_ERROR cannot increment or decrement non-numeric value\r\n"

/* 0: the value is no number. 1: it was deleted, and the increment met a reader's lease. */
START_TEST(an_increment_fails_only_on_a_value)
{
	struct sock *c = START(RULES("dual"));
	sim_send(c, "incr %s 5\r\n", k);
	sim_take_line(NEW, "mg");
	sim_send(NEW, "HD s2 f0 t-1 c41\r\n");
	sim_send(OLD, "NOT_FOUND\r\n");
	sim_expect(NEW, "ma %s D5 v\r\n", k);
	sim_send(NEW, NO_NUMBER);
	sim_expect(NEW, "mg %s s f t c u\r\n", k);
	sim_send(NEW, _i ? "HD s0 f0 t5 c42 Z\r\n" : "HD s2 f0 t-1 c41\r\n");
	if (_i) {
		sim_send(NEW, "HD s0 f0 t-1 c43 W\r\n");
		sim_send(OLD, "EN\r\n");
		sim_send(NEW, "HD\r\n");
	}
	sim_expect(c, _i ? "NOT_FOUND\r\n" : NO_NUMBER);
	nothing_left();
}
END_TEST

/* One try of an append whose key is at the new server; the source is asked in the first only. */
static void append_gets(int try, const char *answer)
{
	sim_expect(NEW, "mg %s s f t c N5\r\n", k);
	sim_send(NEW, "HD s2 f0 t-1 c%d\r\n", 41 + try);
	if (try == 0) {
		sim_expect(OLD, "delete %s\r\n", k);
		sim_send(OLD, "NOT_FOUND\r\n");
	}
	sim_expect(NEW, "ms %s 2 MA C%d\r\nzz\r\n", k, 41 + try);
	sim_send(NEW, "%s\r\n", answer);
	if (try + 1 >= MC_TRIES_AT_ONCE) sim_expect(NEW, "%s", "");
	sim_pass_ms(MC_PAUSE_MAX_MS + 1);
}

START_TEST(an_append_tries_again_when_the_value_changes)
{
	struct sock *c = START(RULES("dual"));
	sim_send(c, "append %s 0 0 2\r\nzz\r\n", k);
	for (int i = 0; i < 100; i++) append_gets(i, "EX");
	sim_expect(c, "%s", "");
	append_gets(100, "HD");
	sim_expect(c, "STORED\r\n");
	nothing_left();
}
END_TEST

START_TEST(an_append_does_not_try_for_ever)
{
	struct sock *c = START(RULES("dual"));
	sim_send(c, "append %s 0 0 2\r\nzz\r\n", k);
	for (int i = 0; i < FLOW_MAX_US / 1000 / MC_PAUSE_MAX_MS && c->out_n == 0; i++)
		append_gets(i, "EX");
	sim_expect(c, "SERVER_ERROR the pool's ring is changing, try again\r\n");
	nothing_left();
}
END_TEST

START_TEST(an_append_that_makes_the_value_too_large_is_not_stored)
{
	struct sock *c = START(RULES("dual"));
	sim_send(c, "append %s 0 0 2\r\nzz\r\n", k);
	append_gets(0, "NS");
	sim_expect(c, "NOT_STORED\r\n");
	nothing_left();
}
END_TEST

/* The ring has changed during its pause. */
START_TEST(an_append_that_pauses_follows_the_next_ring)
{
	struct sock *c = START(RULES("drain"));
	sim_send(c, "append %s 0 0 2\r\nzz\r\n", k);
	sim_send(OLD, "NOT_FOUND\r\n");
	for (int i = 0; i < MC_TRIES_AT_ONCE; i++) {
		sim_expect(NEW, "mg %s s f t c\r\n", k);
		sim_send(NEW, "HD s2 f0 t-1 c41\r\n");
		sim_expect(NEW, "ms %s 2 MA C41\r\nzz\r\n", k);
		sim_send(NEW, "EX\r\n");
	}
	sim_swap("memcached", 2, OPTIONS, "");
	sim_pass_ms(MC_PAUSE_MAX_MS + 1);
	sim_expect(NEW, "append %s 0 0 2\r\nzz\r\n", k);
	sim_send(NEW, "STORED\r\n");
	sim_expect(c, "STORED\r\n");
	nothing_left();
}
END_TEST

START_TEST(in_drain_a_placeholder_is_no_value)
{
	struct sock *c = START(RULES("drain"));
	sim_send(c, "append %s 0 0 2\r\nzz\r\nget %s\r\nincr %s 1\r\n", k, k, k);
	sim_expect(OLD, "delete %s\r\n", k);
	sim_send(OLD, "NOT_FOUND\r\n");
	sim_expect(NEW, "mg %s s f t c\r\n", k);
	sim_send(NEW, "HD s0 f0 t5 c1 Z\r\n");
	sim_expect(NEW, "mg %s s v f t c\r\n", k);
	sim_send(NEW, "VA 0 s0 f0 t5 c1 Z\r\n\r\n");
	sim_expect(OLD, "delete %s\r\n", k);
	sim_send(OLD, "NOT_FOUND\r\n");
	sim_expect(NEW, "mg %s s f t c u\r\n", k);
	sim_send(NEW, "HD s0 f0 t5 c1 Z\r\n");
	sim_pass_ms(2);
	sim_expect(c, "NOT_STORED\r\nEND\r\nNOT_FOUND\r\n");
	nothing_left();
}
END_TEST

/* Before a client's first meta command, the proxy asks all servers for their versions. */
static void tell_versions(void)
{
	for (int i = 0; i < 2; i++) {
		sim_expect(sim_server(i), "version\r\n");
		sim_send(sim_server(i), "VERSION 1.6.18\r\n");
	}
}

START_TEST(md_marks_no_lease_as_stale)
{
	struct sock *c = START(RULES("dual"));
	sim_send(c, "md %s I T90 O7\r\n", k);
	tell_versions();
	sim_expect(OLD, "mg %s s\r\n", k);
	sim_send(OLD, "EN\r\n");
	sim_take_line(NEW, "mg");
	sim_send(NEW, "HD s1 f0 t-1 c42\r\n");
	sim_expect(NEW, "md %s T90 O7\r\n", k);
	sim_send(NEW, "HD O7\r\n");
	sim_expect(c, "HD O7\r\n");
	nothing_left();
}
END_TEST

START_TEST(a_clients_placeholder_has_its_flags_and_lifetime)
{
	struct sock *c = START(RULES("dual"));
	sim_send(c, "mg %s N30 T90 v t f\r\n", k);
	tell_versions();
	sim_expect(NEW, "mg %s N90 s f t c\r\n", k);
	sim_send(NEW, "HD s0 f0 t90 c41 W\r\n");
	sim_expect(OLD, "mg %s s v f t c\r\n", k);
	sim_send(OLD, "EN\r\n");
	sim_expect(c, "VA 0 t90 f0 W\r\n\r\n");
	nothing_left();
}
END_TEST

START_TEST(in_hold_a_placeholder_waits_only_after_a_miss)
{
	struct sock *c = START(RULES("hold"));
	sim_send(c, "mg %s N30 v\r\n", k);
	tell_versions();
	sim_expect(OLD, "mg %s s v f t c\r\n", k);
	sim_send(OLD, "VA 1 s1 f0 t-1 c5\r\nx\r\n");
	sim_expect(c, "VA 1\r\nx\r\n");
	sim_send(c, "mg %s N30 v\r\n", k);
	sim_expect(OLD, "mg %s s v f t c\r\n", k);
	sim_send(OLD, "EN\r\n");
	sim_pass_ms(200);
	sim_expect(c, "%s", "");
	sim_pass_ms(100);
	sim_expect(c, "SERVER_ERROR the pool's ring is changing, try again\r\n");
	nothing_left();
}
END_TEST

START_TEST(a_touched_placeholder_goes)
{
	struct sock *c = START(RULES("drain"));
	sim_send(c, "touch %s 0\r\n", k);
	sim_expect(OLD, "delete %s\r\n", k);
	sim_send(OLD, "NOT_FOUND\r\n");
	sim_expect(NEW, "mg %s s f t c T0\r\n", k);
	sim_send(NEW, "HD s0 f0 t-1 c41 Z\r\n");
	sim_expect(NEW, "md %s C41\r\n", k);
	sim_send(NEW, "HD\r\n");
	sim_expect(c, "NOT_FOUND\r\n");
	nothing_left();
}
END_TEST

START_TEST(gat_promotes_deletes_then_touches)
{
	struct sock *c = START(RULES("dual"));
	sim_send(c, "gat 90 %s\r\n", k);
	sim_expect(NEW, "mg %s s f t c N5\r\n", k);
	sim_send(NEW, "HD s0 f0 t-1 c41 W\r\n");
	sim_send(OLD, "VA 1 s1 f4 t-1 c5\r\nq\r\n");
	sim_expect(NEW, "ms %s 1 F4 C41 c\r\nq\r\n", k);
	sim_send(NEW, "HD c42\r\n");
	sim_take_line(OLD, "mg");
	sim_expect(OLD, "delete %s\r\n", k);
	sim_expect(NEW, "%s", "");
	sim_send(OLD, "DELETED\r\n");
	sim_expect(NEW, "mg %s s v f t c T90\r\n", k);
	sim_send(NEW, "VA 1 s1 f4 t90 c42\r\nq\r\n");
	sim_expect(c, "VALUE %s 4 1\r\nq\r\nEND\r\n", k);
	nothing_left();
}
END_TEST

static void touch_ends(struct sock *c)
{
	sim_expect(OLD, "delete %s\r\n", k);
	sim_send(OLD, "NOT_FOUND\r\n");
	sim_expect(NEW, "mg %s s f t c T90\r\n", k);
	sim_send(NEW, "HD s1 f4 t90 c42\r\n");
	sim_expect(c, "TOUCHED\r\n");
	nothing_left();
}

/* Somebody else has read the value with its old lifetime, and is about to store it at the new
 * server. */
START_TEST(a_touch_waits_for_who_promotes)
{
	struct sock *c = START(RULES("dual"));
	sim_send(c, "touch %s 90\r\n", k);
	sim_expect(NEW, "mg %s s f t c N5\r\n", k);
	sim_send(NEW, "HD s0 f0 t5 c41 Z\r\n");
	sim_take_line(OLD, "mg");
	sim_send(OLD, "VA 1 s1 f4 t-1 c5\r\nq\r\n");
	sim_pass_ms(2);
	sim_expect(NEW, "mg %s s f t c N5\r\n", k);
	sim_send(NEW, "HD s1 f4 t-1 c42\r\n");
	touch_ends(c);
}
END_TEST

/* Somebody else has moved the value between our looks at the two servers. */
START_TEST(a_touch_finds_what_another_has_just_moved)
{
	struct sock *c = START(RULES("dual"));
	sim_send(c, "touch %s 90\r\n", k);
	sim_send(NEW, "HD s0 f0 t5 c41 Z\r\n");
	sim_take_line(NEW, "mg");
	sim_take_line(OLD, "mg");
	sim_send(OLD, "EN\r\n");
	sim_expect(NEW, "mg %s s f t c\r\n", k);
	sim_send(NEW, "HD s1 f4 t-1 c42\r\n");
	touch_ends(c);
}
END_TEST

START_TEST(a_read_finds_what_another_has_just_moved)
{
	struct sock *c = START(RULES("dual"));
	sim_send(c, "get %s\r\n", k);
	sim_send(NEW, "VA 0 s0 f0 t5 c41 Z\r\n\r\n");
	sim_send(OLD, "EN\r\n");
	sim_send(NEW, "VA 1 s1 f4 t90 c42\r\nq\r\n");
	sim_expect(c, "VALUE %s 4 1\r\nq\r\nEND\r\n", k);
	nothing_left();
}
END_TEST

/* A proxy that is in DUAL already may have copied the value with its old lifetime. */
START_TEST(a_touch_waits_for_hold_to_end)
{
	struct sock *c = START(_i ? COLD("hold") : RULES("hold"));
	sim_send(c, "touch %s 90\r\n", k);
	sim_pass_ms(200);
	sim_expect(OLD, "%s", "");
	dual_phase(RULES("drain"));
	touch_ends(c);
}
END_TEST

/* --- order --------------------------------------------------------------------------------- */

START_TEST(a_client_reads_what_it_has_just_written)
{
	struct sock *c = START(RULES("dual"));
	struct sock *other = sim_client();
	sim_send(c, "set %s 0 0 1 noreply\r\na\r\nget %s\r\n", k, k);
	sim_expect(OLD, "mg %s s\r\n", k);
	sim_expect(NEW, "%s", "");
	/* Another client does not wait. */
	sim_send(other, "get %s\r\n", k);
	sim_expect(NEW, "mg %s s v f t c N5\r\n", k);
	sim_send(OLD, "EN\r\n");
	sim_expect(NEW, "set %s 0 0 1\r\na\r\n", k);
	sim_send(NEW, "VA 1 s1 f0 t-1 c1\r\nz\r\nSTORED\r\n");
	sim_expect(other, "VALUE %s 0 1\r\nz\r\nEND\r\n", k);
	sim_expect(NEW, "mg %s s v f t c N5\r\n", k);
	sim_send(NEW, "VA 1 s1 f0 t-1 c2\r\na\r\n");
	sim_expect(c, "VALUE %s 0 1\r\na\r\nEND\r\n", k);
	nothing_left();
}
END_TEST

/* The next ring's keys go straight to their servers: nothing may overtake what had steps to go. */
START_TEST(a_client_reads_what_it_wrote_before_the_ring_changed)
{
	struct sock *c = START(RULES("drain"));
	struct sock *other = sim_client();
	sim_send(c, "set %s 0 0 1\r\na\r\n", k);
	sim_expect(OLD, "delete %s\r\n", k);
	sim_swap("memcached", 2, OPTIONS, "");
	sim_send(c, "get %s\r\nget %s\r\n", k, sim_key(0, 0));
	sim_expect(NEW, "%s", "");
	sim_send(other, "get %s\r\n", k);
	sim_expect(NEW, "get %s\r\n", k);
	sim_send(NEW, "END\r\n");
	sim_expect(other, "END\r\n");
	sim_send(OLD, "NOT_FOUND\r\n");
	sim_expect(NEW, "set %s 0 0 1\r\na\r\n", k);
	sim_expect(OLD, "%s", "");
	sim_send(NEW, "STORED\r\n");
	sim_expect(NEW, "get %s\r\n", k);
	sim_expect(OLD, "get %s\r\n", sim_key(0, 0));
	sim_send(NEW, "VALUE %s 0 1\r\na\r\nEND\r\n", k);
	sim_send(OLD, "END\r\n");
	sim_expect(c, "STORED\r\nVALUE %s 0 1\r\na\r\nEND\r\nEND\r\n", k);
	nothing_left();
}
END_TEST

START_TEST(a_client_that_leaves_ends_no_flow)
{
	struct sock *c = START(RULES("dual"));
	sim_send(c, "set %s 0 0 1\r\na\r\n", k);
	c->error = 104;
	sim_settle();
	sim_send(OLD, "EN\r\n");
	sim_expect(NEW, "set %s 0 0 1\r\na\r\n", k);
	sim_send(NEW, "STORED\r\n");
	nothing_left();
}
END_TEST

/* --- HOLD ---------------------------------------------------------------------------------- */

START_TEST(a_set_waits_for_hold_to_end)
{
	struct sock *c = START(RULES("hold"));
	sim_send(c, "set %s 0 0 1\r\na\r\nget %s\r\n", k, k);
	sim_pass_ms(200);
	sim_expect(OLD, "%s", "");
	sim_expect(NEW, "%s", "");
	dual_phase(RULES("dual"));
	sim_expect(OLD, "mg %s s\r\n", k);
	sim_send(OLD, "EN\r\n");
	sim_take_line(NEW, "set");
	sim_take_line(NEW, "a");
	sim_send(NEW, "STORED\r\n");
	sim_take_line(NEW, "mg");
	sim_send(NEW, "VA 1 s1 f0 t-1 c2\r\na\r\n");
	sim_pass_ms(2);
	sim_expect(c, "STORED\r\nVALUE %s 0 1\r\na\r\nEND\r\n", k);
	sim_pass_ms(300);
	sim_expect(c, "%s", "");
	nothing_left();
}
END_TEST

START_TEST(a_step_back_lets_parked_writes_run_where_they_were)
{
	struct sock *c = START(RULES("hold"));
	sim_send(c, "set %s 0 0 1\r\na\r\nincr %s 1\r\nget %s\r\n", k, k, k);
	sim_pass_ms(100);
	dual_phase(RULES("prepare"));
	sim_expect(OLD, "set %s 0 0 1\r\na\r\nincr %s 1\r\nget %s\r\n", k, k, k);
	sim_send(OLD, "STORED\r\n");
	sim_send(OLD, "5\r\nEND\r\n");
	sim_pass_ms(2);
	sim_expect(c, "STORED\r\n5\r\nEND\r\n");
	nothing_left();
}
END_TEST

START_TEST(a_set_that_waited_too_long_deletes_both)
{
	struct sock *c = START(RULES("hold"));
	sim_send(c, "set %s 0 0 1\r\na\r\n", k);
	sim_pass_ms(251);
	sim_expect(OLD, "delete %s\r\n", k);
	sim_send(OLD, "DELETED\r\n");
	sim_expect(NEW, "delete %s\r\n", k);
	sim_expect(c, "%s", "");
	sim_send(NEW, "NOT_FOUND\r\n");
	sim_expect(c, "SERVER_ERROR the pool's ring is changing, try again\r\n");
	nothing_left();
}
END_TEST

START_TEST(hold_reads_the_source_and_refuses_locks)
{
	struct sock *c = START(RULES("hold"));
	sim_send(c, "get %s\r\nadd %s 0 0 1\r\na\r\ncas %s 0 0 1 7\r\na\r\n", k, k, k);
	sim_expect(OLD, "mg %s s v f t c\r\n", k);
	sim_send(OLD, "VA 1 s1 f3 t-1 c2\r\na\r\n");
	sim_pass_ms(240);
	sim_expect(c, "VALUE %s 3 1\r\na\r\nEND\r\n", k);
	sim_pass_ms(20);
	sim_expect(c, "SERVER_ERROR the pool's ring is changing, try again\r\n"
		      "SERVER_ERROR the pool's ring is changing, try again\r\n");
	sim_send(c, "incr %s 1\r\n", k);
	sim_pass_ms(260);
	sim_expect(c, "SERVER_ERROR the pool's ring is changing, try again\r\n");
	sim_expect(NEW, "%s", "");
	nothing_left();
}
END_TEST

START_TEST(add_and_cas_wait_for_hold_to_end)
{
	struct sock *c = START(RULES("hold"));
	sim_send(c, "add %s 0 0 1\r\na\r\ncas %s 0 0 1 7\r\na\r\n", k, k);
	sim_pass_ms(200);
	dual_phase(RULES("prepare"));
	sim_expect(OLD, "add %s 0 0 1\r\na\r\ncas %s 0 0 1 7\r\na\r\n", k, k);
	sim_send(OLD, "STORED\r\nSTORED\r\n");
	sim_expect(c, "STORED\r\nSTORED\r\n");
	nothing_left();
}
END_TEST

START_TEST(a_stop_while_writes_are_parked)
{
	struct sock *c = START(RULES("hold"));
	sim_send(c, "set %s 0 0 1\r\na\r\nset %s 0 0 1\r\nb\r\nget %s\r\n", k, k, k);
	sim_stop();
}
END_TEST

START_TEST(a_stop_in_the_middle_of_everything)
{
	struct sock *c = START(RULES("dual"));
	sim_send(c, "set %s 0 0 1\r\na\r\nget %s\r\nincr %s 1\r\n", k, k, k);
	const char *k2 = sim_moving(0, 1, 1);
	sim_send(c, "get %s %s\r\n", k, k2);
	sim_stop();
}
END_TEST

/* --- fenced, lost, cold -------------------------------------------------------------------- */

START_TEST(a_proxy_that_lost_touch)
{
	struct sock *c = START(RULES("dual") ", \"lease_ms\": 1000");
	sim_send(c, "get %s\r\nset %s 0 0 1\r\na\r\nadd %s 0 0 1\r\na\r\n", k, k, k);
	sim_pass_ms(2);
	sim_expect(c, "END\r\nSERVER_ERROR the pool's ring is changing, and this proxy has lost "
		      "touch\r\nSERVER_ERROR the pool's ring is changing, and this proxy has lost "
		      "touch\r\n");
	sim_expect(OLD, "%s", "");
	sim_send(c, "delete %s\r\n", k);
	sim_expect(OLD, "delete %s\r\n", k);
	sim_send(OLD, "DELETED\r\n");
	sim_expect(NEW, "delete %s\r\n", k);
	sim_send(NEW, "DELETED\r\n");
	sim_expect(c,
		   "SERVER_ERROR the pool's ring is changing, and this proxy has lost touch\r\n");
	sim_lease(clock_boot_us() + 1000000);
	sim_send(c, "delete %s\r\n", k);
	sim_send(OLD, "EN\r\n");
	sim_take_line(NEW, "mg");
	sim_send(NEW, "HD s1 f0 t-1 c42\r\n");
	sim_send(NEW, "DELETED\r\n");
	sim_expect(c, "DELETED\r\n");
	nothing_left();
}
END_TEST

/* The other proxies may have left PREPARE long ago. */
START_TEST(a_proxy_that_lost_touch_reads_no_old_values_of_several_keys)
{
	struct sock *c = START(RULES("prepare") ", \"lease_ms\": 1000");
	sim_send(c, "get %s %s\r\n", k, sim_key(0, 0));
	sim_expect(OLD, "get %s\r\n", sim_key(0, 0));
	sim_send(OLD, "END\r\n");
	sim_expect(c, "END\r\n");
	nothing_left();
}
END_TEST

START_TEST(a_lost_source_is_not_asked)
{
	struct sock *c = START(LOST("dual"));
	sim_send(c, "set %s 0 0 1\r\na\r\nget %s\r\n", k, k);
	sim_expect(NEW, "set %s 0 0 1\r\na\r\nmg %s s v f t c\r\n", k, k);
	sim_send(NEW, "STORED\r\nEN\r\n");
	sim_pass_ms(2);
	sim_expect(c, "STORED\r\nEND\r\n");
	sim_expect(OLD, "%s", "");
	nothing_left();
}
END_TEST

START_TEST(a_delete_is_acknowledged_only_if_the_lost_source_confirms)
{
	struct sock *c = START(LOST("hold"));
	fake_set_accept(SIM_PORT, ACCEPT_REFUSE);
	OLD->eof = true;
	sim_settle();
	sim_send(c, "delete %s\r\n", k);
	sim_expect(NEW, "delete %s\r\n", k);
	sim_send(NEW, "DELETED\r\n");
	sim_expect(c, "SERVER_ERROR Connection refused\r\n");
	nothing_left();
}
END_TEST

START_TEST(servers_without_meta_commands_get_none)
{
	struct sock *c = START(COLD("dual"));
	sim_send(c, "get %s\r\nincr %s 1\r\n", k, k);
	sim_expect(NEW, "get %s\r\n", k);
	sim_expect(OLD, "delete %s\r\n", k);
	sim_send(OLD, "NOT_FOUND\r\n");
	sim_expect(NEW, "incr %s 1\r\n", k);
	sim_send(NEW, "END\r\n7\r\n");
	sim_pass_ms(2);
	sim_expect(c, "END\r\n7\r\n");
	nothing_left();
}
END_TEST

START_TEST(on_the_way_back_roles_are_swapped)
{
	struct sock *c = START(RULES("dual-r"));
	sim_send(c, "set %s 0 0 1\r\na\r\n", k);
	sim_expect(NEW, "mg %s s\r\n", k);
	sim_send(NEW, "EN\r\n");
	sim_expect(OLD, "set %s 0 0 1\r\na\r\n", k);
	sim_send(OLD, "STORED\r\n");
	sim_expect(c, "STORED\r\n");
	nothing_left();
}
END_TEST

static struct sock *flushing_client(const char *rules)
{
	sim_start("memcached", 1, "    allow_flush: true\n", "");
	sim_transition("memcached", 1, 2, "    allow_flush: true\n", rules);
	return sim_client();
}

static void all_get_flush(void)
{
	sim_expect(OLD, "flush_all\r\n");
	sim_expect(NEW, "flush_all\r\n");
}

/* A copy may leave the old server before its flush, and reach the new one after that one's. */
START_TEST(flush_all_goes_round_twice_and_keeps_its_place)
{
	struct sock *c = flushing_client(RULES("dual"));
	k = sim_moving(0, 1, 0);
	sim_send(c, "delete %s noreply\r\nflush_all noreply\r\nget %s\r\n", k, k);
	sim_expect(OLD, "mg %s s\r\n", k);
	sim_expect(NEW, "%s", "");
	sim_send(OLD, "EN\r\n");
	sim_expect(NEW, "mg %s s f t c\r\n", k);
	sim_send(NEW, "EN\r\n");
	all_get_flush();
	sim_send(NEW, "OK\r\n");
	sim_expect(NEW, "%s", "");
	sim_send(OLD, "OK\r\n");
	all_get_flush();
	sim_send(NEW, "OK\r\n");
	sim_send(OLD, "OK\r\n");
	sim_take_line(NEW, "mg");
	sim_send(NEW, "VA 1 s1 f0 t-1 c42\r\nb\r\n");
	sim_expect(c, "VALUE %s 0 1\r\nb\r\nEND\r\n", k);
	nothing_left();
}
END_TEST

START_TEST(flush_all_goes_round_twice_for_a_client_that_has_left)
{
	struct sock *c = flushing_client(RULES("dual"));
	sim_send(c, "flush_all noreply\r\n");
	fake_cut(c);
	sim_pass_ms(1);
	for (int round = 0; round < 2; round++) {
		all_get_flush();
		sim_send(OLD, "OK\r\n");
		sim_send(NEW, "OK\r\n");
	}
	nothing_left();
}
END_TEST

/* The coordinator has not accepted the new server yet: it may have another pool's keys. */
START_TEST(flush_all_spares_a_new_server_in_prepare)
{
	struct sock *c = flushing_client(RULES("prepare"));
	sim_send(c, "flush_all\r\n");
	for (int round = 0; round < 2; round++) {
		sim_expect(OLD, "flush_all\r\n");
		sim_send(OLD, "OK\r\n");
	}
	sim_expect(c, "OK\r\n");
	nothing_left();
}
END_TEST

START_TEST(flush_all_with_a_delay_is_refused)
{
	struct sock *c = flushing_client(RULES("dual"));
	sim_send(c, "flush_all 10\r\n");
	sim_expect(c, "SERVER_ERROR the pool's ring is changing, try again\r\n");
	nothing_left();
}
END_TEST

/* Without a lease, a flow may not begin an action at a server long after it was started. */
START_TEST(an_operation_ends_in_time)
{
	sim_start("memcached", 1, "    timeout_ms: 0\n", "");
	sim_transition("memcached", 1, 2, "    timeout_ms: 0\n",
		       RULES("dual") ", \"lease_ms\": 60000");
	sim_lease(clock_boot_us() + 5000000);
	k = sim_moving(0, 1, 0);
	struct sock *c = sim_client();
	sim_send(c, "set %s 0 0 1\r\na\r\n", k);
	sim_pass_ms(5001);
	sim_send(OLD, "EN\r\n");
	sim_expect(NEW, "%s", "");
	sim_expect(c, "SERVER_ERROR Connection timed out (server s1)\r\n");
	nothing_left();
}
END_TEST

int main(void)
{
	TCase *t = tcase_create("dual_mc");
	tcase_add_test(t, a_read_of_what_the_target_has);
	tcase_add_test(t, a_read_promotes_with_time_and_flags);
	tcase_add_test(t, a_value_that_lives_long_gets_a_date);
	tcase_add_test(t, the_last_date_does_not_overflow);
	tcase_add_test(t, a_value_that_has_expired_is_no_value);
	tcase_add_test(t, while_another_promotes_the_source_is_read);
	tcase_add_test(t, what_was_read_is_true_though_the_copy_failed);
	tcase_add_test(t, a_source_that_fails_gives_the_lease_back);
	tcase_add_test(t, a_large_value_is_moved_whole);
	tcase_add_test(t, the_reads_of_a_key_wait_only_for_its_writes);
	tcase_add_test(t, a_multiget_over_keys_that_move_and_one_that_stays);
	tcase_add_loop_test(t, each_read_counts_for_the_server_that_it_needed, 0, 2);
	tcase_add_test(t, a_set_deletes_at_the_source_first);
	tcase_add_test(t, a_large_set_is_sent_once);
	tcase_add_test(t, a_set_whose_source_does_not_answer_is_an_error);
	tcase_add_test(t, a_set_whose_target_does_not_answer_is_an_error);
	tcase_add_test(t, a_delete_counts_wherever_the_value_was);
	const int rows = sizeof(copies) / sizeof(copies[0]);
	tcase_add_loop_test(t, a_set_leaves_no_moment_without_the_key, 0, rows);
	tcase_add_loop_test(t, one_server_decides_which_delete_finds_the_key, 0, rows);
	tcase_add_loop_test(t, a_delete_takes_no_lease_for_a_value, 0, 3);
	tcase_add_test(t, a_set_goes_on_without_a_lease);
	tcase_add_loop_test(t, an_add_shares_a_readers_lease, 0, 2);
	tcase_add_loop_test(t, an_add_respects_a_clients_placeholder, 0, 2);
	tcase_add_test(t, a_read_finds_what_another_has_stored_under_its_lease);
	tcase_add_test(t, an_add_takes_the_lease_for_its_value);
	tcase_add_loop_test(t, an_add_first_deletes_what_does_not_move, 0, 3);
	tcase_add_test(t, an_add_meets_a_value_at_the_source);
	tcase_add_test(t, an_increment_promotes_deletes_then_changes);
	tcase_add_loop_test(t, an_increment_fails_only_on_a_value, 0, 2);
	tcase_add_test(t, an_append_tries_again_when_the_value_changes);
	tcase_add_test(t, an_append_does_not_try_for_ever);
	tcase_add_test(t, an_append_that_makes_the_value_too_large_is_not_stored);
	tcase_add_test(t, an_append_that_pauses_follows_the_next_ring);
	tcase_add_test(t, in_drain_a_placeholder_is_no_value);
	tcase_add_test(t, md_marks_no_lease_as_stale);
	tcase_add_test(t, a_clients_placeholder_has_its_flags_and_lifetime);
	tcase_add_test(t, in_hold_a_placeholder_waits_only_after_a_miss);
	tcase_add_test(t, a_touched_placeholder_goes);
	tcase_add_test(t, gat_promotes_deletes_then_touches);
	tcase_add_test(t, a_touch_waits_for_who_promotes);
	tcase_add_test(t, a_touch_finds_what_another_has_just_moved);
	tcase_add_test(t, a_read_finds_what_another_has_just_moved);
	tcase_add_loop_test(t, a_touch_waits_for_hold_to_end, 0, 2);
	tcase_add_test(t, a_client_reads_what_it_has_just_written);
	tcase_add_test(t, a_client_reads_what_it_wrote_before_the_ring_changed);
	tcase_add_test(t, a_client_that_leaves_ends_no_flow);
	tcase_add_test(t, a_set_waits_for_hold_to_end);
	tcase_add_test(t, a_step_back_lets_parked_writes_run_where_they_were);
	tcase_add_test(t, a_set_that_waited_too_long_deletes_both);
	tcase_add_test(t, hold_reads_the_source_and_refuses_locks);
	tcase_add_test(t, add_and_cas_wait_for_hold_to_end);
	tcase_add_test(t, a_stop_while_writes_are_parked);
	tcase_add_test(t, a_stop_in_the_middle_of_everything);
	tcase_add_test(t, a_proxy_that_lost_touch);
	tcase_add_test(t, a_proxy_that_lost_touch_reads_no_old_values_of_several_keys);
	tcase_add_test(t, a_lost_source_is_not_asked);
	tcase_add_test(t, a_delete_is_acknowledged_only_if_the_lost_source_confirms);
	tcase_add_test(t, servers_without_meta_commands_get_none);
	tcase_add_test(t, on_the_way_back_roles_are_swapped);
	tcase_add_test(t, flush_all_goes_round_twice_and_keeps_its_place);
	tcase_add_test(t, flush_all_goes_round_twice_for_a_client_that_has_left);
	tcase_add_test(t, flush_all_spares_a_new_server_in_prepare);
	tcase_add_test(t, flush_all_with_a_delay_is_refused);
	tcase_add_test(t, an_operation_ends_in_time);
	return sim_run("dual_mc", t);
}
