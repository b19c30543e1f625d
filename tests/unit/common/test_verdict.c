/* Each condition of a pool or of the hosts gives the same word and sentence in the verdict, in
 * `--json`, in `--check` and in the page's document. */
#include "common/model/status/fleet_verdict.h"

#include <check.h>

struct condition_case {
	const char *members; /* JSON, with ' for " */
	const char *word, *sentence;
	const char *help; /* a part of the advice; NULL: it is not checked */
};

#define SHARD(members)	 "'replicated': {'s0': {" members "}}"
#define CLUSTER(members) "'cluster': {'has_map': true, " members "}"
#define FAULT		 "'faults': [{'server': 's0', 'error': 'OOM', 'help': 'add memory'}]"
#define MOVE		 "'phase': 'dual', 'change': {'added': [{'server': 's9'}]}"

static const struct condition_case pool_cases[] = {
	{ "'warnings': []", "OK", "4 servers", NULL },
	{ SHARD("'why': 'gone', 'help': 'start it'"), "DOWN", "s0 has no primary: gone",
	  "start it" },
	{ CLUSTER("'is_down': true"), "DOWN", "the Cluster is down", NULL },
	{ CLUSTER("'slots_without_owner': 2"), "DEGRADED", "2 slots have no owner", NULL },
	{ FAULT, "DEGRADED", "s0 is out of memory", "add memory" },
	{ FAULT ", 'failed_percent': 25", "DEGRADED", "25 % of requests fail", "add memory" },
	{ "'ejected': [{'server': 's0', 'keys_fail': true, 'help': 'start it'}]", "DEGRADED",
	  "s0 is out, back when it answers again", "start it" },
	{ "'state': 'broken'", "BROKEN", "its state cannot be used", NULL },
	{ "'problem': {'where': 'a', 'why': 'b'}", "PROBLEM", "a: b", NULL },
	{ "'rejected': {'where': 'a', 'why': 'b'}, 'epoch': 1", "REJECTED", "a: b", "twinringctl" },
	{ "'state': 'no spec'", "NO SPEC", "its spec was deleted", "twinringctl" },
	{ "'ejected': [{'server': 's0', 'by_hand': true}]", "DEGRADED", "s0 is out",
	  "server restore p s0" },
	{ "'gutter': {'s0': {'is_away': true}}", "DEGRADED", "clients are being served", NULL },
	{ "'next_ejections': {'s0': {'at': 1}}", "DEGRADED", "s0 is about to be ejected", NULL },
	{ "'gutter': {'s0': {'waiting_deletes': 3}}", "AT RISK", "3 deletes wait for s0", NULL },
	{ CLUSTER("'trouble': 'x'"), "AT RISK", "slots may be stale: x", NULL },
	{ CLUSTER("'slots_moving': 1"), "MOVING", "1 slot is moving", NULL },
	{ "'transition': {'paused': true, " MOVE "}", "PAUSED", "+ s9   stopped", "resume p" },
	{ "'transition': {" MOVE "}", "MOVING", "+ s9   keys are moving", NULL },
	{ SHARD("'primary': 'h:1'"), "AT RISK", "s0 is not protected", NULL },
	{ "'differing_keys': 1, 'repair': 'twinringctl copies repair p'", "AT RISK",
	  "1 key differs", "copies repair p" },
	{ "'lacking_keys': 2", "AT RISK", "has missed writes of 2 keys", NULL },
	{ "'coordinator_silent': true", "WAITING", "the coordinator does not answer", NULL },
	{ "'blocked_on': ['web1']", "WAITING", "waits for host web1", NULL },
	{ "'state': 'undone'", "ABORTED", "that change was aborted", "twinringctl" },
	{ "'state': 'new'", "NEW", "not in force yet", NULL },
	{ "'state': 'pending'", "WAITING", "has not been picked up yet", NULL },
	{ "'slow_servers': {'s0': {'mean_us': 20000}}", "SLOW", "s0 is slow: 20 ms", NULL },
	{ "'lost_deletes': 1", "OK", "warning: the proxy has lost 1 delete", NULL },
	{ "'hit_collapse': {'usual_percent': 90}", "OK", "warning: hits are low", NULL },
	{ "'slow_confirmation': {'server': 's0'}", "OK", "warning: writes to s0", NULL },
	{ "'restarted': {'s0': 1000}", "OK", "warning: s0 restarted at", NULL },
	{ CLUSTER("'failed_nodes': ['h:1']"), "OK", "warning: the node h:1 has failed", NULL },
	{ SHARD("'primary': 'h:1', 'protected': true, 'copies': [{'address': 'h:3', 'role': "
		"'away'}]"),
	  "OK", "warning: s0: h:3 is away", NULL },
	{ SHARD("'primary': 'h:1', 'protected': true, 'foreign': {'count': 2, 'hosts': ['h'], "
		"'more': true}"),
	  "OK", "warning: 2 connections to s0 bypass the proxies, from h and other hosts", NULL },
	{ "'warnings': ['w']", "OK", "warning: w", NULL },
};

#define HOST(members) "'coordinator': 'a', 'agents': [{'agent': 'a', " members "}]"

static const struct condition_case host_cases[] = {
	{ HOST("'live': true"), "OK", "warning: no agent is a nanny", NULL },
	{ HOST("'live': false"), "ATTENTION", "host a is silent", NULL },
	{ HOST("'live': true, 'problem': 'x'"), "ATTENTION", "host a: x", NULL },
	{ HOST("'live': true, 'dead_proxies': [{'name': 'q'}]"), "DEAD PROXY", "q is dead", NULL },
	{ HOST("'live': true, 'proxies': [{'name': 'q', 'error': 'x'}]"), "ATTENTION", "q: x",
	  NULL },
	{ HOST("'live': true, 'proxies': [{'lag': 1}]"), "WAITING", "1 proxy is behind", NULL },
	{ "'agents': [{'agent': 'a', 'live': true}]", "ATTENTION", "no agent coordinates", NULL },
};

static void judge(struct fleet_status *f, const char *pool_members, const char *members)
{
	char *text = (char *)arena_printf(
	    &f->arena, "{'pools': [{'pool': 'p', 'servers': 4, %s}], %s}", pool_members, members);
	for (char *quote = text; (quote = strchr(quote, '\'')) != NULL;) *quote = '"';
	const json_t *doc = arena_hold(&f->arena, json_loads(text, 0, NULL));
	ck_assert_msg(doc != NULL, "%s", text);
	READ_AS(fleet_status, &f->arena, doc, f);
	fleet_judge(f);
}

/* `part` is an object with "health". `words` is its counterpart in the page's document. */
static void check_screens(const struct condition_case *c, json_t *part, json_t *words)
{
	const bool is_good = text_eq(c->word, "OK") || text_eq(c->word, "SLOW");
	const char *word = NULL, *page_word = NULL;
	json_t *help = NULL;
	ck_assert_int_eq(
	    json_unpack(part, "{s:{s:s, s:o}}", "health", "word", &word, "help", &help), 0);
	ck_assert_int_eq(json_unpack(words, "{s:s}", "word", &page_word), 0);
	ck_assert_str_eq(word, is_good ? "OK" : c->word);
	ck_assert_str_eq(page_word, c->word);
	char *page = json_dumps(words, 0);
	ck_assert_msg(strstr(page, c->sentence) != NULL, "%s", page);
	if (c->help != NULL) {
		ck_assert_msg(strstr(text_or(json_string_value(help), ""), c->help) != NULL, "%s",
			      page);
		ck_assert_ptr_nonnull(strstr(page, c->help));
	}
	free(page);
}

static void check_fleet(const struct condition_case *c, struct fleet_status *f)
{
	ck_assert_int_eq(verdict_word_is_good(f->verdict.word),
			 text_eq(c->word, "OK") || text_eq(c->word, "SLOW"));
	check_screens(c, arena_hold(&f->arena, JSON_OF(fleet_status, f)),
		      arena_hold(&f->arena, fleet_status_words(f)));
}

START_TEST(a_pool_has_one_verdict)
{
	const struct condition_case *c = &pool_cases[_i];
	struct fleet_status f = { 0 };
	judge(&f, c->members, "'agents': []");
	const json_t *words = arena_hold(&f.arena, fleet_status_words(&f));
	check_screens(c, arena_hold(&f.arena, JSON_OF(pool_status, f.pools.items)),
		      json_array_get(json_object_get(words, "pools"), 0));
	check_fleet(c, &f);
	fleet_status_fini(&f);
}
END_TEST

START_TEST(the_hosts_have_one_verdict)
{
	struct fleet_status f = { 0 };
	judge(&f, "'state': 'ok'", host_cases[_i].members);
	check_fleet(&host_cases[_i], &f);
	fleet_status_fini(&f);
}
END_TEST

START_TEST(a_slow_server_does_not_hide_a_silent_host)
{
	struct fleet_status f = { 0 };
	judge(&f, "'slow_servers': {'s0': {}}", HOST("'live': false"));
	ck_assert_int_eq(f.verdict.word, WORD_ATTENTION);
	fleet_status_fini(&f);
}
END_TEST

int main(void)
{
	Suite *s = suite_create("verdict");
	TCase *t = tcase_create("verdict");
	tcase_add_loop_test(t, a_pool_has_one_verdict, 0,
			    sizeof(pool_cases) / sizeof(pool_cases[0]));
	tcase_add_loop_test(t, the_hosts_have_one_verdict, 0,
			    sizeof(host_cases) / sizeof(host_cases[0]));
	tcase_add_test(t, a_slow_server_does_not_hide_a_silent_host);
	suite_add_tcase(s, t);
	SRunner *runner = srunner_create(s);
	srunner_run_all(runner, CK_NORMAL);
	int failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	return failed != 0;
}
