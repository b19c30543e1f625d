/* Blocking pops: how many round trips and commands they cost. The servers are a small model of
 * Redis with lists and CLIENT TRACKING, which answers only when the test says so. The elements of a
 * list are the numbers from `first` up to `end`. */
#include <stdio.h>
#include <stdlib.h>

#include "common/proto/redis/codec_resp.h"
#include "tests/sim/sim.h"

enum { SERVERS = 4, LISTS_MAX = 1024, CROWD = 1000 };

struct list {
	char name[64];
	uint32_t first, end;
	struct sock *tracker; /* gets the next change; or NULL */
};

static struct {
	struct list lists[LISTS_MAX];
	uint32_t list_count;
	uint32_t commands, pops;
	bool refuses_tracking, refuses_llen;
	bool is_table_full;   /* a key is dropped from the tracking table as soon as it is added */
	bool is_deaf;	      /* trackers get no answers */
	bool takes_any_order; /* of elements that are put back */
	struct sock *tracker;
} model;

static struct list *list_of(struct slice name)
{
	for (struct list *l = model.lists; l < model.lists + model.list_count; l++)
		if (slice_eq(slice_of(l->name), name)) return l;
	ck_assert_uint_lt(model.list_count, LISTS_MAX);
	struct list *l = &model.lists[model.list_count++];
	snprintf(l->name, sizeof(l->name), "%.*s", (int)name.n, name.p);
	return l;
}

static void report_change(struct list *l)
{
	if (l->tracker && !l->tracker->closed)
		sim_feed(l->tracker, ">2\r\n$10\r\ninvalidate\r\n*1\r\n$%zu\r\n%s\r\n",
			 strlen(l->name), l->name);
	l->tracker = NULL;
}

static void push(const char *name, uint32_t count)
{
	struct list *l = list_of(slice_of(name));
	l->end += count;
	report_change(l);
	sim_settle();
}

static void answer_for_list(struct sock *s, struct slice name, struct list *l, struct slice value)
{
	const uint32_t length = l->end - l->first;
	model.pops += resp_is(name, "lpop");
	if (resp_is(name, "exists")) {
		sim_feed(s, ":%d\r\n", length > 0);
		l->tracker = s;
		if (model.is_table_full) report_change(l);
	} else if (resp_is(name, "llen")) {
		if (model.refuses_llen) sim_feed(s, "-NOPERM no LLEN\r\n");
		else sim_feed(s, ":%u\r\n", length);
	} else if (resp_is(name, "lpush")) {
		l->first--;
		ck_assert_ptr_nonnull(value.p);
		ck_assert(model.takes_any_order || strtoul(value.p, NULL, 10) == l->first);
		sim_feed(s, ":%u\r\n", length + 1);
		report_change(l);
	} else if (resp_is(name, "rpush")) {
		l->end++;
		sim_feed(s, ":%u\r\n", length + 1);
		report_change(l);
	} else if (length > 0) {
		sim_feed(s, "$4\r\n%04u\r\n", l->first++);
		report_change(l);
	} else {
		sim_feed(s, "$-1\r\n");
	}
}

static void answer(struct sock *s, struct slice command)
{
	size_t head = 0;
	uint64_t count = 0;
	struct slice words[3] = { 0 };
	ck_assert(resp_array(command, &head, &count) && count <= 3);
	command = (struct slice){ command.p + head, command.n - head };
	for (uint64_t i = 0; i < count; i++) words[i] = resp_text(resp_next_value(&command));
	model.commands++;
	if (resp_is(words[0], "hello")) model.tracker = s;
	if (model.is_deaf && s == model.tracker) return;
	if (resp_is(words[0], "hello")) sim_feed(s, "%%0\r\n");
	else if (resp_is(words[0], "ping")) sim_feed(s, "+PONG\r\n");
	else if (resp_is(words[0], "client"))
		sim_feed(s, "%s\r\n", model.refuses_tracking ? "-NOPERM no tracking" : "+OK");
	else answer_for_list(s, words[0], list_of(words[1]), words[2]);
}

static void answer_all(struct sock *s)
{
	struct slice rest = { s->out, s->closed ? 0 : s->out_n };
	while (rest.n > 0) answer(s, resp_next_value(&rest));
	if (s->out_n > 0) sock_take(s, s->out_n);
}

/* The servers answer all that they have got. False: they have got nothing. */
static bool round_trip(void)
{
	const uint32_t before = model.commands;
	sim_settle();
	for (uint32_t server = 0; server < SERVERS; server++)
		for (uint32_t i = 0; i < fake_connection_count(SIM_PORT + server); i++)
			answer_all(fake_connection(SIM_PORT + server, i));
	sim_settle();
	return model.commands > before;
}

static void come_to_rest(void)
{
	for (uint32_t i = 0; round_trip(); i++) ck_assert_uint_lt(i, 20);
}

static void run_ms(uint32_t ms)
{
	for (uint32_t i = 0; i < ms; i += 5) {
		sim_pass_ms(5);
		come_to_rest();
	}
}

static void start(uint32_t servers)
{
	memset(&model, 0, sizeof(model));
	sim_start("redis", servers, "    timeout_ms: 60000\n", "");
}

static struct sock *wait_for(const char *keys)
{
	struct sock *c = sim_client();
	sim_send(c, "BLPOP %s 0\r\n", keys);
	return c;
}

static void expect_element(struct sock *c, const char *key, uint32_t number)
{
	sim_expect(c, "*2\r\n$%zu\r\n%s\r\n$4\r\n%04u\r\n", strlen(key), key, number);
}

/* One key on each server. Returns all of them, as the arguments of a command. */
static const char *four_keys(char keys[SERVERS][32])
{
	static char all[SERVERS * 32];
	for (uint32_t i = 0; i < SERVERS; i++) snprintf(keys[i], 32, "%s", sim_key(i, 0));
	snprintf(all, sizeof(all), "%s %s %s %s", keys[0], keys[1], keys[2], keys[3]);
	return all;
}

static void crowd_waits_for_own_keys(void)
{
	for (uint32_t i = 0; i < CROWD; i++) sim_send(sim_client(), "BLPOP q%u 0\r\n", i);
}

START_TEST(a_push_costs_one_round_trip_and_one_pop)
{
	char keys[SERVERS][32];
	struct sock *clients[100];
	start(SERVERS);
	const char *all = four_keys(keys);
	for (uint32_t i = 0; i < 100; i++) clients[i] = wait_for(all);
	come_to_rest();
	ck_assert_uint_eq(sim_pool_metric(POOL_blocked_clients), 100);
	for (uint32_t i = 0; i < 8; i++) {
		model.pops = 0;
		push(keys[i % SERVERS], 1);
		round_trip();
		expect_element(clients[i], keys[i % SERVERS], i / SERVERS);
		come_to_rest();
		ck_assert_uint_eq(model.pops, 1);
	}
	ck_assert_uint_eq(sim_pool_metric(POOL_blocked_clients), 92);
	ck_assert_uint_eq(sim_pool_metric(POOL_wait_wakeups), 8);
	ck_assert_uint_eq(sim_pool_metric(POOL_wait_polls), 0);
	sim_stop();
}
END_TEST

/* _i: the proxy may not count, and doubles its pops with each round trip instead. */
START_TEST(pops_for_many_clients_travel_together_and_in_order)
{
	struct sock *clients[60];
	start(1);
	model.refuses_llen = _i;
	for (uint32_t i = 0; i < 60; i++) clients[i] = wait_for(i % 2 ? "q" : "other q");
	come_to_rest();
	push("q", 50);
	for (uint32_t i = 0; i < (_i ? 6 : 2); i++) round_trip();
	for (uint32_t i = 0; i < 50; i++) expect_element(clients[i], "q", i);
	come_to_rest();
	ck_assert_uint_eq(sim_pool_metric(POOL_blocked_clients), 10);
	sim_stop();
}
END_TEST

START_TEST(a_backlog_in_the_last_list_costs_one_round_trip_for_each_job)
{
	char keys[SERVERS][32];
	start(SERVERS);
	const char *all = four_keys(keys);
	push(keys[3], 100);
	struct sock *c = wait_for(all);
	come_to_rest();
	expect_element(c, keys[3], 0);
	for (uint32_t i = 1; i < 10; i++) {
		model.commands = 0;
		sim_send(c, "BLPOP %s 0\r\n", all);
		round_trip();
		expect_element(c, keys[3], i);
		ck_assert_uint_eq(model.commands, 1);
	}
	push(keys[1], 1);
	sim_send(c, "BLPOP %s 0\r\n", all);
	come_to_rest();
	expect_element(c, keys[1], 0);
	sim_stop();
}
END_TEST

START_TEST(a_new_client_does_not_overtake_while_the_report_is_on_its_way)
{
	start(1);
	struct sock *first = wait_for("q");
	come_to_rest();
	list_of(SLICE("q"))->end++;
	struct sock *second = wait_for("q");
	come_to_rest();
	expect_element(first, "q", 0);
	sim_expect(second, "%s", "");
	sim_stop();
}
END_TEST

START_TEST(a_push_before_tracking_begins_is_not_missed)
{
	start(1);
	struct sock *c = wait_for("q");
	round_trip();
	push("q", 1);
	come_to_rest();
	expect_element(c, "q", 0);
	sim_stop();
}
END_TEST

START_TEST(idle_clients_cost_little_and_a_change_without_a_report_is_found)
{
	start(1);
	crowd_waits_for_own_keys();
	come_to_rest();
	model.commands = 0;
	list_of(SLICE("q999"))->end++;
	run_ms(12000);
	ck_assert_uint_le(model.commands, 12 * 110);
	ck_assert_uint_eq(fake_connection_count(SIM_PORT), 2);
	ck_assert_uint_eq(sim_pool_metric(POOL_blocked_clients), CROWD - 1);
	sim_stop();
}
END_TEST

START_TEST(a_full_tracking_table_causes_no_busy_loop)
{
	start(1);
	model.is_table_full = true;
	struct sock *c = wait_for("q");
	for (uint32_t i = 0; round_trip(); i++) ck_assert_uint_lt(i, 1100);
	push("q", 1);
	run_ms(100);
	expect_element(c, "q", 0);
	sim_stop();
}
END_TEST

/* _i: 0: tracking is refused; 1: it is never answered; 2: and counts are refused, too. */
START_TEST(without_tracking_the_keys_are_polled_in_their_order)
{
	start(1);
	model.refuses_tracking = _i != 1;
	model.is_deaf = _i == 1;
	model.refuses_llen = _i == 2;
	struct sock *c = wait_for("high low");
	run_ms(6000);
	for (uint32_t i = 0; i < 10; i++) {
		push("high", 1);
		if (_i < 2) push("low", 1);
		run_ms(110);
		expect_element(c, "high", i);
		list_of(SLICE("low"))->first = list_of(SLICE("low"))->end;
		sim_send(c, "BLPOP high low 0\r\n");
		run_ms(200);
		/* Another client shifts the polls of one key against those of the other. */
		sim_send(sim_client(), "BLPOP high 0.00%u\r\n", i + 1);
		run_ms(100 + 15 * i);
	}
	ck_assert_uint_gt(sim_pool_metric(POOL_wait_polls), 60);
	ck_assert_uint_le(fake_connection_count(SIM_PORT), 10);
	sim_stop();
}
END_TEST

START_TEST(an_element_that_came_since_the_last_poll_beats_the_timeout)
{
	start(1);
	model.refuses_tracking = true;
	struct sock *c = sim_client();
	sim_send(c, "BLPOP q 1\r\n");
	run_ms(995);
	push("q", 1);
	run_ms(10);
	expect_element(c, "q", 0);
	sim_stop();
}
END_TEST

/* _i: 0: the server closes the tracker; 1: it sends nonsense; 2: it falls silent. */
START_TEST(a_lost_tracker_is_replaced)
{
	start(1);
	struct sock *c = wait_for("q");
	come_to_rest();
	struct sock *old = model.tracker;
	if (_i == 0) fake_cut(old);
	if (_i == 1) sim_feed(old, ">2\r\n$10\r\ninvalidate\r\n*1\r\n:1\r\n>0\r\n:1\r\n");
	model.is_deaf = _i == 2;
	for (uint32_t i = 0; !old->closed; i++) {
		ck_assert_uint_lt(i, 12);
		run_ms(_i == 2 ? 1000 : 5);
	}
	model.is_deaf = false;
	run_ms(12000);
	push("q", 1);
	round_trip();
	expect_element(c, "q", 0);
	run_ms(6000);
	ck_assert(model.tracker->closed); /* nobody needs it any more */
	sim_stop();
}
END_TEST

START_TEST(after_a_flush_the_keys_are_tracked_again)
{
	start(1);
	struct sock *c = wait_for("q");
	come_to_rest();
	list_of(SLICE("q"))->tracker = NULL;
	const char flush[] = ">2\r\n$10\r\ninvalidate\r\n_\r\n";
	sim_send_pieces(model.tracker, flush, strlen(flush), 1);
	come_to_rest();
	push("q", 1);
	round_trip();
	expect_element(c, "q", 0);
	sim_stop();
}
END_TEST

/* The model checks that each LPUSH has the element that belongs in front. */
START_TEST(elements_of_clients_that_have_gone_return_in_their_order)
{
	struct sock *clients[5];
	start(1);
	push("q", 10);
	for (uint32_t i = 0; i < 5; i++) clients[i] = wait_for("q");
	for (uint32_t i = 0; i < 5; i++) fake_cut(clients[i]);
	come_to_rest();
	ck_assert_uint_eq(sim_pool_metric(POOL_put_back), 5);
	ck_assert_uint_eq(list_of(SLICE("q"))->first, 0);
	sim_stop();
}
END_TEST

/* --- random schedules ---------------------------------------------------------------------- */

enum { PLAYERS = 12, STEPS = 1500 };

static struct {
	uint64_t rng;
	char keys[SERVERS][32];
	struct sock *clients[PLAYERS];
	uint32_t awaited[PLAYERS]; /* a bit for each key; 0: the client does not wait */
	uint32_t pushed, received;
} game;

static uint32_t below(uint32_t n)
{
	game.rng = game.rng * 6364136223846793005U + 1442695040888963407U;
	return (uint32_t)(game.rng >> 33) % n;
}

static void game_collect(void)
{
	for (uint32_t i = 0; i < PLAYERS; i++) {
		struct sock *c = game.clients[i];
		if (c->out_n == 0) continue;
		ck_assert_msg(game.awaited[i] && c->out[0] == '*', "%.*s", (int)c->out_n, c->out);
		game.received += c->out[1] == '2';
		game.awaited[i] = 0;
		sock_take(c, c->out_n);
	}
}

static void game_wait(uint32_t player)
{
	if (game.awaited[player]) return;
	sim_feed(game.clients[player], "BLPOP");
	for (uint32_t n = 1 + below(3); n > 0; n--) {
		const uint32_t key = below(SERVERS);
		game.awaited[player] |= 1U << key;
		sim_feed(game.clients[player], " %s", game.keys[key]);
	}
	sim_feed(game.clients[player], " %s\r\n", below(3) ? "0" : "0.003");
}

/* Without the help of time, no client may be left waiting for a key that has an element. */
static void game_check(bool needs_polls)
{
	uint32_t left = 0;
	come_to_rest();
	if (needs_polls) run_ms(250);
	game_collect();
	for (uint32_t key = 0; key < SERVERS; key++) {
		const struct list *l = list_of(slice_of(game.keys[key]));
		left += l->end - l->first;
		for (uint32_t i = 0; i < PLAYERS; i++)
			ck_assert(l->end == l->first || !(game.awaited[i] & 1U << key));
	}
	ck_assert_uint_eq(game.pushed, game.received + left);
}

static void game_step(bool has_faults)
{
	const uint32_t player = below(PLAYERS);
	const uint32_t server = below(SERVERS);
	const uint32_t connections = fake_connection_count(SIM_PORT + server);
	const uint32_t what = below(100);
	if (what < 30) {
		game_wait(player);
	} else if (what < 40) {
		const uint32_t count = below(4) ? 1 : 6;
		game.pushed += count;
		push(game.keys[server], count);
	} else if (what < 43) {
		fake_cut(game.clients[player]);
		game.clients[player] = sim_client();
		game.awaited[player] = 0;
	} else if (what < 45 && has_faults) {
		if (below(2)) sim_swap("redis", SERVERS, "    timeout_ms: 60000\n", "");
		else if (model.tracker && !model.tracker->closed) fake_cut(model.tracker);
	} else if (what < 50) {
		sim_pass_ms(1);
	} else if (what < 52) {
		game_check(has_faults);
	} else if (connections > 0) {
		answer_all(fake_connection(SIM_PORT + server, below(connections)));
	}
	sim_settle();
	game_collect();
}

/* _i: the seed. Connections are answered one by one, in any order. */
START_TEST(no_schedule_loses_an_element_or_a_wakeup)
{
	start(SERVERS);
	memset(&game, 0, sizeof(game));
	game.rng = (uint64_t)_i;
	model.takes_any_order = true;
	model.refuses_llen = _i % 5 == 4;
	four_keys(game.keys);
	for (uint32_t i = 0; i < PLAYERS; i++) game.clients[i] = sim_client();
	for (uint32_t i = 0; i < STEPS; i++) game_step(_i % 2);
	game_check(true);
	sim_stop();
}
END_TEST

/* Whatever a tracker receives, the client gets its element. */
START_TEST(damaged_reports_do_no_harm)
{
	start(1);
	struct sock *c = sim_client();
	for (uint32_t i = 0; i < 200; i++) {
		char report[] = ">2\r\n$10\r\ninvalidate\r\n*2\r\n$1\r\nq\r\n$0\r\n\r\n";
		const char bytes[] = "0129-*>$%_|:~\r\n";
		sim_send(c, "BLPOP q 0\r\n");
		come_to_rest();
		for (uint32_t n = 1 + below(2); n > 0; n--)
			report[below(strlen(report))] = bytes[below(strlen(bytes))];
		sim_send(model.tracker, "%s", report);
		if (!model.tracker->closed) fake_cut(model.tracker);
		push("q", 1);
		run_ms(10);
		expect_element(c, "q", i);
		sim_pass_ms(30000); /* the longest pause before a tracker connects again */
	}
	sim_stop();
}
END_TEST

/* _i 1: another proxy waits for the key too. It gets each report a moment later. */
START_TEST(a_proxy_that_always_hears_first_lets_its_rival_take_turns)
{
	enum { JOBS = 200 };
	uint32_t left_to_rival = 0;
	start(1);
	struct sock *c = wait_for("q");
	for (uint32_t job = 0; job < JOBS; job++) {
		run_ms(20);
		const uint32_t pops = model.pops;
		push("q", 1);
		round_trip();
		left_to_rival += model.pops == pops;
		if (model.pops == pops && _i == 1) list_of(SLICE("q"))->first++;
		run_ms(5);
		ck_assert_uint_eq(list_of(SLICE("q"))->first, job + 1);
		if (c->out_n == 0) continue;
		sock_take(c, c->out_n);
		sim_send(c, "BLPOP q 0\r\n");
	}
	if (_i == 1) ck_assert_uint_ge(left_to_rival, JOBS / 2);
	else ck_assert_uint_le(left_to_rival, JOBS / 16);
	come_to_rest();
	sim_stop();
}
END_TEST

/* The client sends a push to `key` and a pop from q together. Returns true if one round trip has
 * brought the element. Otherwise, with `has_rival`, another proxy takes the element first. */
static bool push_and_pop(struct sock *c, const char *key, bool has_rival)
{
	struct list *q = list_of(SLICE("q"));
	sim_send(c, "RPUSH %s x\r\nBLPOP q 0\r\n", key);
	round_trip();
	const bool is_prompt = q->first == q->end;
	if (!is_prompt && has_rival) {
		q->first++;
		run_ms(10);
		push("q", 1);
	}
	run_ms(10);
	ck_assert_uint_eq(q->first, q->end);
	sock_take(c, c->out_n);
	return is_prompt;
}

/* _i 0: the client pushes to another key, so its pop never waits. 1: it pushes to the same key. */
START_TEST(a_pop_behind_a_push_needs_one_round_trip_without_rivals)
{
	enum { JOBS = 300, SECONDS = JOBS / 100 };
	uint32_t delayed = 0;
	start(1);
	struct sock *c = sim_client();
	sim_send(c, "LLEN q\r\n");
	come_to_rest();
	model.commands = 0;
	for (uint32_t job = 0; job < JOBS; job++) {
		if (_i == 0) push("q", 1);
		delayed += !push_and_pop(c, _i == 0 ? "done" : "q", false);
	}
	ck_assert_uint_le(delayed, _i == 0 ? 0 : SECONDS);
	ck_assert_uint_eq(model.commands, 2 * JOBS);
	sim_stop();
}
END_TEST

START_TEST(a_pop_behind_a_push_yields_for_as_long_as_the_key_has_rivals)
{
	uint32_t delayed = 0;
	start(1);
	struct sock *c = sim_client();
	sim_pass_ms(1000);
	for (uint32_t job = 0; job < 100; job++) ck_assert(!push_and_pop(c, "q", true));
	for (uint32_t job = 0; job < 90; job++) delayed += !push_and_pop(c, "q", false);
	ck_assert_uint_le(delayed, 5);
	sim_stop();
}
END_TEST

/* _i 0: its time is over, 1: the client leaves. */
START_TEST(a_waiter_can_end_while_it_yields)
{
	start(1);
	struct sock *c = sim_client();
	sim_pass_ms(1000);
	sim_send(c, "RPUSH q x\r\nBLPOP q 0.001\r\n");
	if (_i == 1) fake_cut(c);
	round_trip();
	run_ms(10);
	if (_i == 0) sim_expect(c, ":1\r\n*2\r\n$1\r\nq\r\n$4\r\n0000\r\n");
	ck_assert_uint_eq(model.pops, _i == 0);
	sim_stop();
}
END_TEST

int main(void)
{
	TCase *t = tcase_create("waits");
	tcase_set_timeout(t, 120);
	tcase_add_test(t, a_push_costs_one_round_trip_and_one_pop);
	tcase_add_loop_test(t, pops_for_many_clients_travel_together_and_in_order, 0, 2);
	tcase_add_test(t, a_backlog_in_the_last_list_costs_one_round_trip_for_each_job);
	tcase_add_test(t, a_new_client_does_not_overtake_while_the_report_is_on_its_way);
	tcase_add_test(t, a_push_before_tracking_begins_is_not_missed);
	tcase_add_test(t, idle_clients_cost_little_and_a_change_without_a_report_is_found);
	tcase_add_test(t, a_full_tracking_table_causes_no_busy_loop);
	tcase_add_loop_test(t, without_tracking_the_keys_are_polled_in_their_order, 0, 3);
	tcase_add_test(t, an_element_that_came_since_the_last_poll_beats_the_timeout);
	tcase_add_loop_test(t, a_lost_tracker_is_replaced, 0, 3);
	tcase_add_test(t, after_a_flush_the_keys_are_tracked_again);
	tcase_add_loop_test(t, a_pop_behind_a_push_needs_one_round_trip_without_rivals, 0, 2);
	tcase_add_test(t, a_pop_behind_a_push_yields_for_as_long_as_the_key_has_rivals);
	tcase_add_loop_test(t, a_waiter_can_end_while_it_yields, 0, 2);
	tcase_add_test(t, elements_of_clients_that_have_gone_return_in_their_order);
	tcase_add_loop_test(t, no_schedule_loses_an_element_or_a_wakeup, 0, 10);
	tcase_add_test(t, damaged_reports_do_no_harm);
	tcase_add_loop_test(t, a_proxy_that_always_hears_first_lets_its_rival_take_turns, 0, 2);
	return sim_run("waits", t);
}
