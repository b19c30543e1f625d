/* Which replies are a server's fault, and when a fault begins and ends. */
#include "proxy/stats/faults.h"

#include <check.h>

#include "common/model/pool/diagnosis.h"
#include "common/proto/redis/codec_resp.h"
#include "proxy/stats/refusals.h"

enum { SECOND_US = 1000000, WALL_MS = 1700000000 };

static const struct {
	const char *reply;
	enum fault fault;
} replies[] = {
	{ "-READONLY You can't write against a read only replica.\r\n", FAULT_READONLY },
	{ "-OOM command not allowed when used memory > 'maxmemory'.\r\n", FAULT_OOM },
	{ "-ERR Error running script (call to f_1): @user_script:1: @user_script: 1: -OOM command "
	  "not allowed\r\n",
	  FAULT_OOM },
	{ "+OK\r\n-MISCONF Errors writing\r\n-EXECABORT Transaction discarded\r\n", FAULT_MISCONF },
	{ "-EXECABORT Transaction discarded because of: NOREPLICAS Not enough\r\n",
	  FAULT_NOREPLICAS },
	{ "SERVER_ERROR out of memory storing object\r\n", FAULT_OOM },
	{ "SERVER_ERROR object too large for cache\r\n", FAULT_NONE },
	{ "-WRONGTYPE Operation against a key holding the wrong kind of value\r\n", FAULT_NONE },
	{ "-BUSYGROUP Consumer Group name already exists\r\n", FAULT_NONE },
	{ "-ERR unknown command 'x', with args beginning with: OOM \r\n", FAULT_NONE },
	{ "$10\r\n\r\n-OOM x\r\n\r\n-ERR syntax error\r\n", FAULT_NONE },
	{ "-EXECABORT : ", FAULT_NONE },
	{ "-NOPERM this user has no permissions to run the 'set' command\r\n", FAULT_NOPERM },
	{ "-ERR ACL failure in script: User default has no permissions\r\n", FAULT_NOPERM },
	{ "", FAULT_NONE },
};

START_TEST(only_refusals_are_faults)
{
	ck_assert_int_eq(fault_of_reply(slice_of(replies[_i].reply)), replies[_i].fault);
}
END_TEST

START_TEST(each_fault_has_words)
{
	for (int f = FAULT_NONE + 1; f < FAULT_MAX; f++) {
		struct arena a = { 0 };
		struct pool_fault fault = { .error = fault_name(f),
					    .server = "s%p",
					    .address = "[::1]:6379" };
		diagnosis_add(&a, &(struct diagnosis_context){ .name = "p" }, &fault);
		ck_assert_int_eq(fault_by_name(fault_name(f)), f);
		ck_assert_uint_gt(strlen(fault.help), 0);
		if (f == FAULT_BUSY)
			ck_assert_str_eq(fault.help,
					 "stop the script: redis-cli -h ::1 -p 6379 script kill");
		arena_fini(&a);
	}
}
END_TEST

static struct stats *stats;
static struct stats_server *server;
static struct fault_counts counts;
static uint64_t seconds;

static void setup(void)
{
	stats = stats_new(1);
	struct stats_pool *pool = stats_pool_get(stats, "p", &codec_resp);
	server = stats_server_get(pool, "s");
	stats_pool_unref(pool);
	counts = (struct fault_counts){ 0 };
	seconds = 0;
}

static void teardown(void)
{
	stats_server_unref(server);
	stats_free(&stats);
}

/* One second in which `worked` requests work, `writes` of them writes, and `failed` fail. Returns
 * the fault after it. */
static enum fault second(uint64_t worked, uint64_t writes, uint64_t failed, enum fault why)
{
	for (uint64_t i = 0; i < failed; i++) faults_count_server(server, 0, why);
	counts.worked += worked;
	counts.pool_writes += writes;
	counts.failed = stats_server_sum(server, SERVER_failed_requests);
	seconds++;
	faults_check(server->faults, counts, seconds * SECOND_US, WALL_MS + seconds * 1000);
	return server->faults->fault;
}

START_TEST(rare_timeouts_are_no_fault)
{
	for (int i = 0; i < 10; i++)
		ck_assert_int_eq(second(1000, 0, 5, FAULT_TIMEOUT), FAULT_NONE);
	ck_assert_int_eq(second(100, 0, 20, FAULT_TIMEOUT), FAULT_NONE);
	ck_assert_int_eq(second(100, 0, 20, FAULT_TIMEOUT), FAULT_TIMEOUT);
	ck_assert_uint_eq(server->faults->since_ms, WALL_MS + 11000);
	ck_assert_uint_eq(faults_percent(server->faults), 17);
	for (int i = 0; i < 2; i++) ck_assert_int_eq(second(100, 0, 0, FAULT_NONE), FAULT_TIMEOUT);
	ck_assert_int_eq(second(100, 0, 0, FAULT_NONE), FAULT_NONE);
}
END_TEST

START_TEST(reads_do_not_prove_that_writes_work)
{
	ck_assert_int_eq(second(1000, 1, 1, FAULT_OOM), FAULT_OOM);
	for (int i = 0; i < 10; i++) ck_assert_int_eq(second(1000, 0, 0, FAULT_NONE), FAULT_OOM);
	ck_assert_int_eq(second(1000, 10, 0, FAULT_NONE), FAULT_NONE);
}
END_TEST

START_TEST(a_fault_ends_without_requests)
{
	second(0, 1, 1, FAULT_READONLY);
	while (seconds < 100 && second(0, 0, 0, FAULT_NONE) == FAULT_READONLY) continue;
	ck_assert_uint_eq(seconds, 1 + FAULT_REFUSAL_IDLE_US / SECOND_US);
}
END_TEST

START_TEST(a_refused_greeting_names_the_fault)
{
	faults_record_reply(server, SLICE("-LOADING Redis is loading the dataset in memory\r\n"));
	faults_count_unanswered(server, 0, ERR_CONNECT);
	ck_assert_int_eq(second(0, 0, 0, FAULT_NONE), FAULT_LOADING);
}
END_TEST

START_TEST(a_server_that_turns_connections_away_is_not_dead)
{
	faults_record_reply(server, SLICE("-ERR max number of clients reached\r\n"));
	faults_count_unanswered(server, 0, ERR_TKO);
	ck_assert_int_eq(second(0, 0, 0, FAULT_NONE), FAULT_MAXCLIENTS);
	faults_record_close(server, ERR_REFUSED);
	ck_assert_int_eq(faults_last_refusal(server), FAULT_NONE);
}
END_TEST

static bool is_fault_after(struct refusals *r, int requests, uint64_t at_s)
{
	for (int i = 0; i < requests; i++) refusals_record_error(r, ERR_CROSS_SLOT);
	refusals_check(r, at_s * SECOND_US, WALL_MS);
	return refusals_since_ms(r, FAULT_SPREAD_KEYS) != 0;
}

START_TEST(the_proxys_refusals_count_when_they_go_on)
{
	struct refusals r = { 0 };
	ck_assert(!is_fault_after(&r, 1000, 1));
	ck_assert(!is_fault_after(&r, 1, 50));
	ck_assert(is_fault_after(&r, 1, 100));
	ck_assert(is_fault_after(&r, 0, 160));
	ck_assert(!is_fault_after(&r, 0, 161));
	for (int i = 1; i < REFUSALS_LEAST; i++)
		ck_assert(!is_fault_after(&r, 1, 200 + (uint64_t)i));
	refusals_record_reply(&r, SLICE("-ERR unknown command 'x', with args beginning with: "
					"': allow_flush is off for this pool'\r\n"));
	ck_assert_uint_eq(r.runs[FAULT_NO_FLUSH - FAULT_FIRST_RULE].recorded, 0);
}
END_TEST

int main(void)
{
	Suite *s = suite_create("faults");
	TCase *t = tcase_create("faults");
	tcase_add_checked_fixture(t, setup, teardown);
	tcase_add_loop_test(t, only_refusals_are_faults, 0, sizeof(replies) / sizeof(replies[0]));
	tcase_add_test(t, each_fault_has_words);
	tcase_add_test(t, rare_timeouts_are_no_fault);
	tcase_add_test(t, reads_do_not_prove_that_writes_work);
	tcase_add_test(t, a_fault_ends_without_requests);
	tcase_add_test(t, a_refused_greeting_names_the_fault);
	tcase_add_test(t, a_server_that_turns_connections_away_is_not_dead);
	tcase_add_test(t, the_proxys_refusals_count_when_they_go_on);
	suite_add_tcase(s, t);
	SRunner *runner = srunner_create(s);
	srunner_run_all(runner, CK_NORMAL);
	int failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	return failed != 0;
}
