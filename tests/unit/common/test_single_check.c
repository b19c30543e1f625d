/* What a pool with `distribution: single` may have: in its spec, and beside other pools. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/import/load.h"
#include "common/model/pool/label.h"
#include "common/model/pool/spec.h"

#define COUNT(a) ((int)(sizeof(a) / sizeof((a)[0])))
#define SINGLE	 "protocol: redis\ndistribution: single\n"
#define SERVER	 "servers: ['a:1']\n"
#define ADVICE	 "`twinringctl replica add`, then `twinringctl promote`"

static struct spec *good(const char *text)
{
	struct spec *spec = NULL;
	struct config_issues issues;
	spec_parse(text, strlen(text), "p", "f", &spec, &issues);
	ck_assert_msg(issues.count == 0, "%s in %s", issues.items[0].at.why, text);
	config_issues_fini(&issues);
	return spec;
}

static bool has_error(const struct config_issues *issues, const char *where, const char *why)
{
	for (uint32_t i = 0; i < issues->count; i++) {
		const struct config_issue *issue = &issues->items[i];
		if (!issue->warning && strstr(issue->at.where, where) && strstr(issue->at.why, why))
			return true;
	}
	return false;
}

/* --- one spec ------------------------------------------------------------------------------ */

/* The first line of `text` is at fault. */
static const struct {
	const char *text, *why;
} refusals[] = {
	{ "distribution: single\n" SERVER, "it must be a Redis pool" },
	{ "servers: ['a:1', 'b:1']\n" SINGLE, "it must have one server" },
	{ "servers: ['a:1', 'b:1']\n" SINGLE, ADVICE },
	{ "dns: {host: a, port: 1}\n" SINGLE, ADVICE },
	{ "dns: {host: a, port: 1}\nmode: cache\n" SINGLE, "remove 'dns'" },
	{ "mode: cache\n" SINGLE SERVER, "'mode' must be storage" },
	{ "on_error: close\nprotocol: redis\n" SERVER, "needs 'distribution: single'" },
	{ "gutter_ms: 1000\n" SINGLE SERVER, "remove 'gutter_ms'" },
	{ "auto_eject_hosts: true\n" SINGLE SERVER, "remove 'auto_eject_hosts'" },
	{ "failover: 'pool:q'\n" SINGLE SERVER, "remove 'failover'" },
	{ "local_cache: {}\n" SINGLE SERVER, "remove 'local_cache'" },
	{ "databases: {1: {prefix: q}}\n" SINGLE SERVER, "'databases' can only name pools" },
	{ "redis_db: 1\n" SINGLE SERVER, "remove 'redis_db'" },
	{ "rack: a\n" SINGLE SERVER, "cannot be a rack" },
	/* Another pool without a mode would become a cache by these. */
	{ "failover: ring\n" SINGLE SERVER, "'failover' must be error" },
	{ "on_rejoin: flush\n" SINGLE SERVER, "'on_rejoin' must be keep" },
};

START_TEST(an_option_that_does_not_fit_is_refused_at_its_line)
{
	const char *text = refusals[_i].text;
	struct spec *spec = NULL;
	struct config_issues issues;
	ck_assert_int_eq(spec_parse(text, strlen(text), "p", "f", &spec, &issues), ERR_INVALID);
	ck_assert_msg(has_error(&issues, "f:1:", refusals[_i].why), "%s: %s",
		      issues.items[0].at.where, issues.items[0].at.why);
	config_issues_fini(&issues);
}
END_TEST

START_TEST(without_a_mode_it_is_a_storage_pool)
{
	struct spec *spec = good(SINGLE "servers: [{host: a, port: 1, replicas: ['b:1']}]\n");
	ck_assert_int_eq(spec->mode, MODE_STORAGE);
	ck_assert_int_eq(spec->on_rejoin, REJOIN_KEEP);
	ck_assert_int_eq(spec->pool->failover, FAILOVER_ERROR);
	spec_free(&spec);
}
END_TEST

START_TEST(the_option_keeps_the_label_of_a_ketama_ring)
{
	struct spec *before = good("protocol: redis\nmode: storage\n" SERVER);
	struct spec *after = good(SINGLE SERVER);
	char ids[2][LABEL_RING_CHARS + 1];
	pool_label_ring(before->pool, ids[0]);
	pool_label_ring(after->pool, ids[1]);
	ck_assert_str_eq(ids[0], ids[1]);
	spec_free(&before);
	spec_free(&after);
}
END_TEST

/* --- in a proxy's own file ----------------------------------------------------------------- */

#define OWN	  "servers: [{name: m, host: a, port: 1, replicas: ['b:1']}], sentinels: ['s:1']"
#define LISTENERS "listeners: [{listen: '127.0.0.1:1', pool: one}]\n"
#define SHARED	  "pool 'one' and pool 'other' cannot both use server 'm'"

static const struct {
	const char *options;
	bool is_allowed;
} neighbours[] = {
	{ "servers: ['a:1']", false },
	{ "servers: ['c:1', 'a:1'], redis_db: 3", false },
	{ "servers: ['b:1'], redis_db: 3", false },
	{ "servers: [{host: c, port: 1, replicas: ['b:1']}], promoted_by: other", false },
	{ "servers: ['a:1'], distribution: single", false },
	{ "servers: [{name: m, host: c, port: 1}], sentinels: ['t:1', 's:1']", false },
	{ "servers: ['c:1'], failover: 'pool:one'", false },
	{ "servers: ['a:2']", true },
	{ "servers: ['c:1'], distribution: single", true },
	{ "servers: [{name: m, host: c, port: 1}], sentinels: ['t:1']", true },
	{ "servers: [{name: n, host: c, port: 1}], sentinels: ['s:1']", true },
};

/* `why` NULL: the file is good. */
static void check_file(const char *text, const char *why)
{
	struct config *config = NULL;
	struct config_issues issues;
	const enum err e = config_parse(text, strlen(text), "f", &config, &issues);
	ck_assert_msg(why != NULL ? has_error(&issues, "f:", why) : e == ERR_NONE, "%s in %s",
		      issues.count > 0 ? issues.items[0].at.why : "no error", text);
	config_free(&config);
	config_issues_fini(&issues);
}

START_TEST(no_other_pool_uses_its_server)
{
	char *pools[] = {
		xstrdup("  one: {protocol: redis, distribution: single, " OWN "}\n"),
		xasprintf("  other: {protocol: redis, %s}\n", neighbours[_i].options),
	};
	for (int first = 0; first < 2; first++) {
		char *text = xasprintf(LISTENERS "pools:\n%s%s", pools[first], pools[1 - first]);
		check_file(text, neighbours[_i].is_allowed ? NULL : SHARED);
		free(text);
	}
	free(pools[0]);
	free(pools[1]);
}
END_TEST

START_TEST(the_same_holds_in_a_file_of_twemproxy)
{
	check_file("one: {listen: '127.0.0.1:1', redis: true, distribution: single,\n"
		   "      servers: ['a:1:1 m']}\n"
		   "other: {listen: '127.0.0.1:2', redis: true, redis_db: 2, servers: ['a:1:1']}\n",
		   SHARED);
}
END_TEST

START_TEST(a_file_gives_it_no_servers_from_dns)
{
	check_file(LISTENERS "pools:\n"
			     "  one: {protocol: redis, distribution: single, mode: cache,\n"
			     "        dns: {host: a, port: 1}}\n",
		   "remove 'dns'");
}
END_TEST

START_TEST(it_is_no_replica_that_proxies_heal)
{
	check_file(LISTENERS "pools:\n"
			     "  one: {protocol: redis, distribution: single, servers: ['a:1']}\n"
			     "  other: {protocol: redis, servers: ['b:1']}\n"
			     "routes:\n"
			     "  r: {type: AllSyncRoute, copies: true,\n"
			     "      children: ['PoolRoute|other', 'PoolRoute|one']}\n",
		   "pool 'one' has 'distribution: single', and cannot be a replica");
}
END_TEST

int main(void)
{
	Suite *s = suite_create("single_check");
	TCase *tc = tcase_create("single_check");
	tcase_add_loop_test(tc, an_option_that_does_not_fit_is_refused_at_its_line, 0,
			    COUNT(refusals));
	tcase_add_test(tc, without_a_mode_it_is_a_storage_pool);
	tcase_add_test(tc, the_option_keeps_the_label_of_a_ketama_ring);
	tcase_add_loop_test(tc, no_other_pool_uses_its_server, 0, COUNT(neighbours));
	tcase_add_test(tc, the_same_holds_in_a_file_of_twemproxy);
	tcase_add_test(tc, a_file_gives_it_no_servers_from_dns);
	tcase_add_test(tc, it_is_no_replica_that_proxies_heal);
	suite_add_tcase(s, tc);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	const int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
