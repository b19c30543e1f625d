#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/model/pool/redis_users.h"
#include "common/proto/redis/resp_commands.h"

/* SHA-256 of "pw" */
#define PW "#30c952fab122c3f9759f02a6d95c3758b246b4fee239957b2d4fee46e26170c4"

static struct redis_users users;
static char why[300];

static void tear_down(void)
{
	redis_users_ops.fini(&users);
}

static bool set_by(const struct setting_ops *ops, const char *rules)
{
	struct node *map = node_new(NULL, NODE_MAP, NULL, NULL);
	node_new(map, NODE_STRING, "u", rules);
	bool good = ops->set(&users, map, why, sizeof(why));
	node_free(&map);
	return good;
}

static bool set(const char *rules)
{
	return set_by(&redis_users_ops, rules);
}

static const struct redis_user *user(const char *rules)
{
	ck_assert_msg(set(rules), "%s", why);
	return redis_users_find(&users, SLICE("u"));
}

static bool runs(const struct redis_user *u, const char *command)
{
	const struct resp_command *row = resp_command_find(slice_of(command));
	return redis_user_may_run(u, row->op.id);
}

START_TEST(rules_are_read_from_left_to_right)
{
	const struct redis_user *u = user("on ~* &* +@all -@write +set -client +client|id");
	ck_assert(runs(u, "get") && runs(u, "set") && runs(u, "ping"));
	ck_assert(!runs(u, "del") && !runs(u, "lpush"));
	ck_assert(redis_user_may_run(u, RESP_CLIENT_ID));
	ck_assert(!redis_user_may_run(u, RESP_CLIENT_KILL));
	ck_assert(!redis_user_may_all(u));
	u = user("+@all nocommands +GET");
	ck_assert(runs(u, "get") && !runs(u, "set") && !runs(u, "getex"));
	ck_assert(redis_user_may_all(user("allkeys allchannels allcommands")));
	ck_assert(!redis_user_may_all(user("~a* allchannels allcommands")));
	/* "there is no such command" is told to everybody */
	ck_assert(redis_user_may_run(user("on"), RESP_NOT_KNOWN));
}
END_TEST

START_TEST(scripts_have_to_be_asked_for)
{
	ck_assert(runs(user("allkeys allchannels +@all"), "eval"));
	ck_assert(!runs(user("~a* allchannels +@all"), "eval"));
	ck_assert(!runs(user("allkeys allchannels +@all -flushall"), "evalsha"));
	ck_assert(runs(user("~a* +@all +@scripting"), "evalsha"));
	ck_assert(runs(user("~a* +@all +eval"), "eval"));
	ck_assert(!runs(user("~a* +@scripting -@scripting +@slow"), "eval"));
	ck_assert(!runs(user("~a* +@scripting -@all +@all"), "eval"));
}
END_TEST

START_TEST(waiting_is_reading)
{
	ck_assert(redis_user_may_run(user("+xread"), RESP_XREAD_BLOCK));
	ck_assert(!redis_user_may_run(user("+@all -xread"), RESP_XREAD_BLOCK));
}
END_TEST

START_TEST(passwords)
{
	const struct redis_user *u = user("on " PW);
	ck_assert(redis_user_may_enter(u, SLICE("pw")));
	ck_assert(!redis_user_may_enter(u, SLICE("pW")) && !redis_user_may_enter(u, SLICE("")));
	ck_assert(!redis_user_may_enter(user(PW), SLICE("pw"))); /* not on */
	ck_assert(!redis_user_may_enter(user("on"), SLICE("")));
	ck_assert(!redis_user_may_enter(user("on " PW " off"), SLICE("pw")));
	u = user("on nopass");
	ck_assert(redis_user_needs_no_password(u) && redis_user_may_enter(u, SLICE("any")));
	ck_assert(!redis_user_needs_no_password(user("on nopass " PW)));
}
END_TEST

START_TEST(keys_and_channels)
{
	const struct redis_user *u = user("~a:* ~x\\*[0-9] &news:*");
	ck_assert(redis_user_may_use_key(u, SLICE("a:")) &&
		  redis_user_may_use_key(u, SLICE("x*7")));
	ck_assert(redis_user_may_use_key(u, SLICE("a:\0b")));
	ck_assert(!redis_user_may_use_key(u, SLICE("A:b")) &&
		  !redis_user_may_use_key(u, SLICE("xy7")) &&
		  !redis_user_may_use_key(u, SLICE("")) && !redis_user_may_use_all_keys(u));
	ck_assert(redis_user_may_use_channel(u, SLICE("news:1")) &&
		  !redis_user_may_use_channel(u, SLICE("new")));
	ck_assert(redis_user_may_use_pattern(u, SLICE("news:*")) &&
		  !redis_user_may_use_pattern(u, SLICE("news:1*")));
	ck_assert(!redis_user_may_use_key(user("~a* resetkeys"), SLICE("a")));
}
END_TEST

START_TEST(memcached_users_may_enter_or_not)
{
	ck_assert_msg(set_by(&sasl_users_ops, PW), "%s", why);
	struct redis_users copy;
	sasl_users_ops.copy(&copy, &users);
	const struct redis_user *u = redis_users_find(&copy, SLICE("u"));
	ck_assert(redis_user_may_enter(u, SLICE("pw")) && !redis_user_may_enter(u, SLICE("")));
	ck_assert(redis_user_may_all(u));
	sasl_users_ops.fini(&copy);
	ck_assert(set_by(&sasl_users_ops, PW " off"));
	ck_assert(!redis_user_may_enter(redis_users_find(&users, SLICE("u")), SLICE("pw")));
	ck_assert(!set_by(&sasl_users_ops, PW " nopass"));
	ck_assert_msg(strstr(why, "'nopass' of 'u' is no rule of memcached users") != NULL, "%s",
		      why);
	ck_assert(!set_by(&sasl_users_ops, ">pw") && !set_by(&sasl_users_ops, "#1"));
}
END_TEST

START_TEST(the_last_rule_on_databases_counts)
{
	const struct database_set *allowed = redis_user_databases(user("db=1 DB=2,30"));
	ck_assert(!database_set_has(allowed, 0) && !database_set_has(allowed, 1));
	ck_assert(database_set_has(allowed, 2) && database_set_has(allowed, 30));
	ck_assert(!database_set_has(redis_user_databases(user("db=0 resetdbs")), 0));
	ck_assert(database_set_has(redis_user_databases(user("db=1 alldbs")), 7));
}
END_TEST

START_TEST(databases_restrict_and_a_rate_does_not)
{
	ck_assert(!runs(user("~* &* +@all db=1"), "eval"));
	ck_assert(runs(user("~* &* +@all +@scripting db=1"), "eval"));
	ck_assert(!redis_user_may_all(user("~* &* +@all +@scripting db=1")));
	const struct redis_user *u = user("~* &* +@all rate=250");
	ck_assert(runs(u, "eval") && redis_user_may_all(u));
	ck_assert_uint_eq(redis_user_rate(u), 250);
}
END_TEST

static const struct {
	const char *rules, *why;
} wrong[] = {
	{ "on >secret", "word 2 in the rules of 'u' would show the password" },
	{ "on #30c9", "must be '#' and 64 hexadecimal digits" },
	{ PW "0", "must be '#' and 64 hexadecimal digits" },
	{ "+gett", "the rule '+gett' of 'u' names no command and no category" },
	{ "-@dangerou", "names no command and no category" },
	{ "+", "names no command" },
	{ "%R~a", "a key may be read and written, or neither" },
	{ "(~a +get)", "a user has one set of rules" },
	{ "db=", "the rule 'db=' of 'u' must list numbers of databases" },
	{ "db=1, 2", "the rule 'db=1,' of 'u' must list numbers of databases without blanks" },
	{ "db=-1", "must list numbers of databases" },
	{ "db=one", "must list numbers of databases" },
	{ "rate=0", "the rule 'rate=0' of 'u' must give requests a second" },
	{ "rate=5k", "must give requests a second" },
	{ "rate=10000001", "must give requests a second" },
	{ "on yes", "word 2 in the rules of 'u' is no rule" },
};

START_TEST(wrong_rules)
{
	ck_assert(!set(wrong[_i].rules));
	ck_assert_msg(strstr(why, wrong[_i].why) != NULL, "%s", why);
	ck_assert_uint_eq(users.count, 0);
}
END_TEST

int main(void)
{
	Suite *s = suite_create("redis_users");
	TCase *t = tcase_create("redis_users");
	tcase_add_checked_fixture(t, NULL, tear_down);
	tcase_add_test(t, rules_are_read_from_left_to_right);
	tcase_add_test(t, scripts_have_to_be_asked_for);
	tcase_add_test(t, waiting_is_reading);
	tcase_add_test(t, passwords);
	tcase_add_test(t, keys_and_channels);
	tcase_add_test(t, memcached_users_may_enter_or_not);
	tcase_add_test(t, the_last_rule_on_databases_counts);
	tcase_add_test(t, databases_restrict_and_a_rate_does_not);
	tcase_add_loop_test(t, wrong_rules, 0, sizeof(wrong) / sizeof(wrong[0]));
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_ENV);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}
