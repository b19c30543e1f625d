#include <check.h>

#include "agent/move/marks/epoch_mark.h"
#include "common/base/log.h"
#include "tests/unit/agent/mover_rig.h"

static struct io_loop loop;
static struct real servers[RIG_SERVERS];
static struct rig_pool from, to;
static struct rig_client admin[3]; /* of no name: they are closed like others */

static struct {
	int calls;
	bool ok;
	struct failure failure;
	char why[200];
} answer;

static void on_done(void *ctx, const struct failure *failure)
{
	ck_assert_ptr_eq(ctx, &answer);
	answer.calls++;
	answer.ok = failure == NULL;
	answer.failure = failure != NULL ? *failure : (struct failure){ 0 };
	strlcpy(answer.why, failure_text(failure), sizeof(answer.why));
}

static void on_tick(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	io_timer_set(owner, 5000);
}

static bool run(const struct epoch_mark_plan *plan)
{
	struct io_timer tick;
	uint64_t end = clock_now_us() + 20000000;
	memset(&answer, 0, sizeof(answer));
	ck_assert_ptr_nonnull(epoch_mark_start(&loop, plan, on_done, &answer));
	ck_assert_int_eq(answer.calls, 0);
	io_timer_init(&tick, &loop, on_tick, &tick);
	io_timer_set(&tick, 0);
	while (!answer.calls && clock_now_us() < end) io_loop_turn(&loop);
	io_timer_stop(&tick);
	ck_assert_int_eq(answer.calls, 1);
	ck_assert_int_eq(answer.ok, answer.why[0] == '\0');
	return answer.ok;
}

static struct epoch_mark_plan plan_of(enum epoch_task task, const char *mark)
{
	return (struct epoch_mark_plan){
		.task = task, .from = &from.spec, .to = &to.spec, .mark = mark
	};
}

static bool write_mark(const char *mark)
{
	struct epoch_mark_plan plan = plan_of(EPOCH_WRITE, mark);
	return run(&plan);
}

static void connect_admin(void)
{
	for (int i = 0; i < 3; i++) {
		rig_hang_up(&admin[i]);
		rig_connect(&admin[i], servers[i].port);
	}
}

static void setup(void)
{
	log_level_set(LOG_LEVEL_CRIT);
	signal(SIGPIPE, SIG_IGN);
	ck_assert(io_loop_init(&loop));
	for (int i = 0; i < 3; i++) real_redis(&servers[i], "");
	rig_pool_init(&from, PROTOCOL_REDIS, servers, (const int[]){ 0, 1 }, 2);
	rig_pool_init(&to, PROTOCOL_REDIS, servers, (const int[]){ 1, 2 }, 2);
	connect_admin();
}

static void teardown(void)
{
	for (int i = 0; i < 3; i++) rig_hang_up(&admin[i]);
	rig_pool_fini(&from);
	rig_pool_fini(&to);
	for (int i = 0; i < RIG_SERVERS; i++) real_stop(&servers[i]);
	io_loop_fini(&loop);
}

static const char *mark_of(int i)
{
	static char value[64];
	fprintf(admin[i].out, "GET twinring:epoch\r\n");
	const char *v = rig_bulk(&admin[i], value, sizeof(value));
	return v ? v : "";
}

static const char *say(struct rig_client *c, const char *command)
{
	static char line[200];
	fprintf(c->out, "%s\r\n", command);
	return rig_ask(c, line, sizeof(line));
}

START_TEST(all_nodes_get_the_mark)
{
	ck_assert(write_mark("7.3"));
	for (int i = 0; i < 3; i++) ck_assert_str_eq(mark_of(i), "7.3");
	ck_assert(write_mark("7.3")); /* again */
	ck_assert(write_mark("7.12"));
	for (int i = 0; i < 3; i++) ck_assert_str_eq(mark_of(i), "7.12");
	ck_assert(write_mark("8.1"));
	ck_assert(!write_mark("7.13")); /* who comes late */
	ck_assert_ptr_nonnull(strstr(answer.why, ": twinring:epoch: -EPOCH is 8.1"));
	ck_assert_int_eq(answer.failure.code, FAILURE_LATER_MARK);
	for (int i = 0; i < 3; i++) ck_assert_str_eq(mark_of(i), "8.1");
	ck_assert_str_eq(say(&admin[2], "DEL twinring:epoch"), ":1");
	ck_assert_str_eq(say(&admin[2], "LPUSH twinring:epoch x"), ":1");
	ck_assert(!write_mark("9.1"));
	ck_assert_ptr_nonnull(strstr(answer.why, "c2: twinring:epoch: -WRONGTYPE"));
	ck_assert_int_eq(answer.failure.code, FAILURE_OTHER);
	ck_assert_str_eq(answer.failure.server, "c2");
}
END_TEST

START_TEST(connections_of_others_are_closed)
{
	struct rig_client live, dead, nameless;
	const char *spared[] = { "twinring-1-a", "twinring-2-b" };
	rig_connect(&live, servers[1].port);
	rig_connect(&dead, servers[1].port);
	rig_connect(&nameless, servers[2].port);
	ck_assert_str_eq(say(&live, "CLIENT SETNAME twinring-2-b"), "+OK");
	ck_assert_str_eq(say(&dead, "CLIENT SETNAME twinring-2"), "+OK");
	ck_assert_str_eq(say(&nameless, "PING"), "+PONG");
	struct epoch_mark_plan plan = plan_of(EPOCH_WRITE_AND_KILL, "7.3");
	plan.spared = spared;
	plan.spared_count = 2;
	ck_assert(run(&plan));
	ck_assert_str_eq(say(&live, "PING"), "+PONG");
	ck_assert_str_eq(say(&dead, "PING"), "(nothing)");
	ck_assert_str_eq(say(&nameless, "PING"), "(nothing)");
	connect_admin();
	for (int i = 0; i < 3; i++) ck_assert_str_eq(mark_of(i), "7.3");
	rig_hang_up(&live);
	rig_hang_up(&dead);
	rig_hang_up(&nameless);
}
END_TEST

/* What was sent before the task is done has been carried out by then, or never is. */
START_TEST(a_stalled_node)
{
	struct rig_client dead, backlog;
	char line[64];
	rig_connect(&dead, servers[1].port);
	ck_assert_str_eq(say(&dead, "CLIENT SETNAME twinring-dead"), "+OK");
	kill(servers[1].pid, SIGSTOP);
	fprintf(dead.out, "SET zombie 1\r\n");
	fflush(dead.out);
	struct epoch_mark_plan plan = plan_of(EPOCH_WRITE_AND_KILL, "7.3");
	plan.timeout_ms = 300;
	ck_assert(!run(&plan));
	ck_assert_ptr_nonnull(strstr(answer.why, "c1: "));
	rig_connect(&backlog, servers[1].port); /* not accepted yet, and says nothing yet */
	kill(servers[1].pid, SIGCONT);
	plan.timeout_ms = 5000;
	ck_assert(run(&plan));
	ck_assert_str_eq(say(&backlog, "PING"), "(nothing)");
	fprintf(dead.out, "SET zombie 2\r\n");
	fflush(dead.out);
	while (rig_line(&dead, line, sizeof(line))) ck_assert_str_eq(line, "+OK");
	connect_admin();
	ck_assert_str_eq(mark_of(1), "7.3");
	fprintf(admin[1].out, "GET zombie\r\n");
	const char *left = rig_bulk(&admin[1], line, sizeof(line));
	if (left) ck_assert_str_eq(left, "1");
	rig_hang_up(&dead);
	rig_hang_up(&backlog);
}
END_TEST

START_TEST(marks_are_cleaned)
{
	ck_assert(write_mark("7.3"));
	char command[100];
	for (int i = 0; i < 3; i++) {
		ck_assert_str_eq(say(&admin[i], "HSET twinring:moved:7-r a 1"), ":1");
		ck_assert_str_eq(say(&admin[i], "HSET twinring:moved:7 a 1 b 1"), ":2");
		for (int k = 0; k < 3000; k++) {
			snprintf(command, sizeof(command), "SET other:%d x", k);
			ck_assert_str_eq(say(&admin[i], command), "+OK");
		}
	}
	struct epoch_mark_plan plan = plan_of(EPOCH_CLEAN, "7.2");
	ck_assert(!run(&plan));
	ck_assert_ptr_nonnull(strstr(answer.why, ": EVAL: -EPOCH is 7.3"));
	for (int i = 0; i < 3; i++) ck_assert_str_eq(say(&admin[i], "DBSIZE"), ":3003");
	plan.mark = "7.3";
	ck_assert(run(&plan));
	for (int i = 0; i < 3; i++) ck_assert_str_eq(say(&admin[i], "DBSIZE"), ":3000");
	ck_assert(run(&plan)); /* again */
}
END_TEST

static bool has_scanned(int i)
{
	char stats[8000];
	fprintf(admin[i].out, "INFO commandstats\r\n");
	return strstr(rig_bulk(&admin[i], stats, sizeof(stats)), "cmdstat_scan:") != NULL;
}

/* Runs Lua statements for i from 1 to 1000. */
static void repeat_at(int i, const char *statements)
{
	char command[300];
	snprintf(command, sizeof(command), "EVAL \"for i = 1, 1000 do %s end return 1\" 0",
		 statements);
	ck_assert_str_eq(say(&admin[i], command), ":1");
}

/* Two transitions and many edits have followed each other while a host was behind. */
START_TEST(only_a_server_with_kept_copies_is_scanned)
{
	ck_assert(write_mark("3.200"));
	ck_assert_str_eq(say(&admin[0], "MSET twinring:moved:3:3.2 a twinring:moved:3-r:3.200 a"),
			 "+OK");
	ck_assert(write_mark("70.3"));
	ck_assert_str_eq(say(&admin[0], "MSET twinring:moved:70:70.1 a twinring:room:3 1"), "+OK");
	ck_assert_str_eq(say(&admin[0], "ZADD twinring:tags:3-r 0 a"), ":1");
	repeat_at(0, "redis.call('HSET', 'twinring:moved:3', i, 1)");
	repeat_at(1, "for _, id in ipairs({ '3', '3-r', '70' }) do "
		     "redis.call('HSET', 'twinring:parts:' .. id, i, 1) "
		     "redis.call('SET', 'twinring:part:' .. id .. ':' .. i, 1) end");
	repeat_at(2, "redis.call('SADD', 'twinring:kept:3-r', '3.9') "
		     "redis.call('SET', 'twinring:kept:3.9:' .. i, 1)");
	/* A RENAME and a repair are under way. */
	for (int i = 0; i < 3; i++)
		ck_assert_str_eq(say(&admin[i], "MSET k 1 twinring:rename:k 1 twinring:repair:1 1"),
				 "+OK");
	const struct epoch_mark_plan plan = plan_of(EPOCH_CLEAN, "150.0");
	ck_assert(run(&plan));
	for (int i = 0; i < 3; i++) {
		ck_assert_str_eq(say(&admin[i], "DBSIZE"), ":3");
		ck_assert_int_eq(has_scanned(i), i == 2);
	}
}
END_TEST

START_TEST(a_new_coordinator_finishes_the_cleaning)
{
	ck_assert(write_mark("7.3"));
	repeat_at(0, "redis.call('SADD', 'twinring:kept:7', '7.3') "
		     "redis.call('SET', 'twinring:kept:7.3:' .. i, 1)");
	const struct epoch_mark_plan plan = plan_of(EPOCH_CLEAN, "7.9");
	struct epoch_mark *e = epoch_mark_start(&loop, &plan, on_done, &answer);
	while (!has_scanned(0)) io_loop_turn(&loop);
	epoch_mark_cancel(&e);
	ck_assert_str_eq(mark_of(0), "");
	ck_assert_str_ne(say(&admin[0], "DBSIZE"), ":0");
	ck_assert(run(&plan));
	ck_assert_str_eq(say(&admin[0], "DBSIZE"), ":0");
}
END_TEST

/* A snapshot from the time of the transition brings its mark back, together with its records. */
START_TEST(cleaning_is_repeated_only_for_a_mark)
{
	struct epoch_mark_plan plan = plan_of(EPOCH_CLEAN, "7.9");
	plan.was_cleaned = true;
	ck_assert_str_eq(say(&admin[0], "HSET twinring:moved:7 a 1"), ":1");
	ck_assert(run(&plan));
	ck_assert_str_eq(say(&admin[0], "DBSIZE"), ":1");
	ck_assert_str_eq(say(&admin[0], "SET twinring:epoch 7.3"), "+OK");
	ck_assert(run(&plan));
	ck_assert_str_eq(say(&admin[0], "DBSIZE"), ":0");
}
END_TEST

/* A cache that an operator has put on a store's server by mistake. */
START_TEST(marks_of_another_pool_stay)
{
	ck_assert(write_mark("7.3"));
	ck_assert_str_eq(say(&admin[1], "SET " REDIS_LABEL_KEY " '{\"pool\":\"store\"}'"), "+OK");
	ck_assert_str_eq(say(&admin[1], "HSET twinring:moved:7 a 1"), ":1");
	struct epoch_mark_plan plan = plan_of(EPOCH_CLEAN, "8.0");
	ck_assert(!run(&plan));
	ck_assert_ptr_nonnull(strstr(answer.why, "c1: EVAL: -LABEL is of another pool"));
	ck_assert_str_eq(mark_of(1), "7.3");
	ck_assert_str_eq(say(&admin[1], "HLEN twinring:moved:7"), ":1");
}
END_TEST

/* A dead server whose place another one has taken is not waited for. */
START_TEST(marks_are_cleaned_without_a_dead_server)
{
	ck_assert(write_mark("7.3"));
	for (int i = 0; i < 2; i++)
		ck_assert_str_eq(say(&admin[i], "HSET twinring:moved:7 a 1"), ":1");
	real_stop(&servers[2]);
	struct epoch_mark_plan plan = plan_of(EPOCH_CLEAN, "7.3");
	plan.timeout_ms = 2000;
	ck_assert(run(&plan));
	for (int i = 0; i < 2; i++) ck_assert_str_eq(say(&admin[i], "DBSIZE"), ":0");
}
END_TEST

START_TEST(nodes_that_are_down)
{
	real_stop(&servers[2]);
	struct epoch_mark_plan plan = plan_of(EPOCH_WRITE, "7.3");
	plan.timeout_ms = 2000;
	ck_assert(!run(&plan));
	ck_assert_str_eq(answer.why, "c2: connect: Connection refused");
	const char *lost[] = { "c2" };
	plan.lost = lost;
	plan.lost_count = 1;
	ck_assert(run(&plan));
	struct epoch_mark *e = epoch_mark_start(&loop, &plan, on_done, &answer);
	epoch_mark_cancel(&e);
	ck_assert_ptr_null(e);
	epoch_mark_cancel(&e);
	ck_assert_int_eq(answer.calls, 1);
}
END_TEST

/* --- labels -------------------------------------------------------------------------------- */

static struct label_order order;
static char conflicts[400];

static void on_conflict(void *ctx, const char *server, const char *why)
{
	ck_assert_ptr_eq(ctx, &answer);
	size_t n = strlen(conflicts);
	snprintf(conflicts + n, sizeof(conflicts) - n, "%s: %s\n", server, why);
}

static bool label_all(enum epoch_task task, const char *mark, uint64_t epoch, const char *ring)
{
	struct epoch_mark_plan plan = plan_of(task, mark);
	order.label = (struct label){ .cluster = "ours", .pool = "main", .epoch = epoch };
	snprintf(order.label.ring, sizeof(order.label.ring), "%s", ring);
	snprintf(order.in_force, sizeof(order.in_force), "%s", ring);
	plan.label = &order;
	plan.on_conflict = on_conflict;
	conflicts[0] = 0;
	bool ok = run(&plan);
	connect_admin();
	return ok;
}

static struct label label_at(int i)
{
	char value[400];
	struct label l = { 0 };
	fprintf(admin[i].out, "GET " REDIS_LABEL_KEY "\r\n");
	const char *text = rig_bulk(&admin[i], value, sizeof(value));
	if (text) ck_assert(label_parse(slice_of(text), &l));
	return l;
}

START_TEST(labels_follow_the_ring)
{
	ck_assert(label_all(EPOCH_WRITE_AND_KILL, "7.3", 7, ""));
	for (int i = 0; i < 3; i++) {
		struct label l = label_at(i);
		ck_assert_uint_eq(l.epoch, 7);
		ck_assert_str_eq(l.ring, "");
		ck_assert_str_eq(mark_of(i), "7.3");
	}
	ck_assert(label_all(EPOCH_CLEAN, "7.9", 7, "aaaaaaaaaaaaaaaa"));
	for (int i = 0; i < 3; i++) {
		ck_assert_str_eq(label_at(i).ring, "aaaaaaaaaaaaaaaa");
		ck_assert_str_eq(mark_of(i), "");
	}
	ck_assert_str_eq(label_at(0).server, "c0");
	ck_assert_str_eq(label_at(2).server, ""); /* it has left the ring */
	/* Who wakes up now must not mark a ring that is in force. */
	ck_assert(!label_all(EPOCH_WRITE, "7.4", 7, ""));
	ck_assert_ptr_nonnull(strstr(answer.why, "-LABEL is of epoch 7"));
	ck_assert(label_all(EPOCH_WRITE, "8.1", 8, ""));
}
END_TEST

START_TEST(labels_of_others_stay)
{
	const char *other = "SET " REDIS_LABEL_KEY
			    " '{\"cluster\":\"ours\",\"pool\":\"%s\",\"server\":\"x\",\"epoch\":%d,"
			    "\"step\":0,\"ring\":\"bbbbbbbbbbbbbbbb\"}'";
	char command[300];
	order.pools = json_pack("[s, s]", "main", "other");
	snprintf(command, sizeof(command), other, "other", 3);
	ck_assert_str_eq(say(&admin[0], command), "+OK");
	snprintf(command, sizeof(command), other, "main", 9);
	ck_assert_str_eq(say(&admin[1], command), "+OK");
	ck_assert(!label_all(EPOCH_LABEL, "", 7, "aaaaaaaaaaaaaaaa"));
	ck_assert_ptr_nonnull(strstr(conflicts, "c0: it belongs to pool other of this fleet"));
	ck_assert_ptr_nonnull(strstr(conflicts, "c1: it was used with a later ring, of epoch 9"));
	ck_assert_str_eq(label_at(0).pool, "other");
	ck_assert_uint_eq(label_at(1).epoch, 9);
	/* The pool has another name now: nobody else uses its servers. */
	json_decref((json_t *)(uintptr_t)order.pools);
	order.pools = json_pack("[s]", "main");
	ck_assert(label_all(EPOCH_LABEL, "", 9, "bbbbbbbbbbbbbbbb"));
	ck_assert_str_eq(label_at(0).pool, "main");
	json_decref((json_t *)(uintptr_t)order.pools);
	order.pools = NULL;
}
END_TEST

int main(void)
{
	Suite *s = suite_create("epoch_mark");
	TCase *t = tcase_create("redis");
	tcase_add_checked_fixture(t, setup, teardown);
	tcase_set_timeout(t, 60);
	tcase_add_test(t, all_nodes_get_the_mark);
	tcase_add_test(t, connections_of_others_are_closed);
	tcase_add_test(t, a_stalled_node);
	tcase_add_test(t, marks_are_cleaned);
	tcase_add_test(t, only_a_server_with_kept_copies_is_scanned);
	tcase_add_test(t, a_new_coordinator_finishes_the_cleaning);
	tcase_add_test(t, cleaning_is_repeated_only_for_a_mark);
	tcase_add_test(t, marks_are_cleaned_without_a_dead_server);
	tcase_add_test(t, marks_of_another_pool_stay);
	tcase_add_test(t, nodes_that_are_down);
	tcase_add_test(t, labels_follow_the_ring);
	tcase_add_test(t, labels_of_others_stay);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_ENV);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
