/* The sums of several hosts' usage and traffic, and the sentences about them. */
#include <check.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "common/model/usage/figure.h"
#include "common/model/usage/findings.h"
#include "common/model/usage/key_mention.h"
#include "common/model/usage/usage.h"
#include "common/net/ctlmsg.h"
#include "common/net/traffic_sum.h"

/* JSON with ' in place of ". */
static json_t *parse(const char *text)
{
	char *copy = xstrdup(text);
	for (char *c = copy; *c != '\0'; c++)
		if (*c == '\'') *c = '"';
	json_t *doc = json_loads(copy, 0, NULL);
	ck_assert_msg(doc != NULL, "no JSON: %s", text);
	free(copy);
	return doc;
}

static const struct {
	const char *web1, *web2, *sentences;
} rows[] = {
	/* Shares are those of all hosts together. */
	{ "{'pools': {'p': {'keys_per_s': 100}}, 'hot': [{'pool': 'p', 'key': 'k', 'per_s': 10, "
	  "'samples': 9, 'server': 's0'}]}",
	  "{'pools': {'p': {'keys_per_s': 300}}, 'hot': [{'pool': 'p', 'key': 'k', 'per_s': 30, "
	  "'samples': 9, 'server': 's0'}]}",
	  "['k is hot: 10 % of all keys, 40 requests/s, server s0, on web2 and web1']" },
	/* Hidden keys may be different ones. */
	{ "{'pools': {'p': {'keys_per_s': 100}}, 'hot': [{'pool': 'p', 'key': 'h', 'is_hidden': "
	  "true, 'per_s': 50, 'samples': 99}]}",
	  "{'pools': {'p': {'keys_per_s': 100}}, 'hot': [{'pool': 'p', 'key': 'h', 'is_hidden': "
	  "true, 'per_s': 20, 'samples': 99}]}",
	  "['h is hot: 25 % of all keys, 50 requests/s, on web1', 'h is hot: 10 % of all keys, 20 "
	  "requests/s, on web2']" },
	/* A small share counts if no other key comes near it. Few samples say nothing. */
	{ "{'pools': {'p': {'keys_per_s': 1000}}, 'hot': [{'pool': 'p', 'key': 'k', 'per_s': 20, "
	  "'samples': 99}]}",
	  "{'pools': {'q': {'keys_per_s': 100}}, 'hot': [{'pool': 'q', 'key': 'k', 'per_s': 90, "
	  "'samples': 4}]}",
	  "['k is hot: 2 % of all keys, 20 requests/s, on web1']" },
	/* One slow script among many quick ones. */
	{ "{'pools': {'p': {}}, 'commands': [{'pool': 'p', 'command': 'evalsha', 'per_s': 1000, "
	  "'time_us_per_s': 500000}]}",
	  "{'slowest': [{'pool': 'p', 'command': 'evalsha', 'script': 'ab12', 'took_us': 250000, "
	  "'key': 'k', 'keys': 3}]}",
	  "['the slowest: evalsha took 250 ms, script ab12, key k and 2 more, on web2']" },
	/* The mean is that of all calls. */
	{ "{'pools': {'p': {}}, 'commands': [{'pool': 'p', 'command': 'keys', 'per_s': 1, "
	  "'time_us_per_s': 70000}]}",
	  "{'commands': [{'pool': 'p', 'command': 'keys', 'per_s': 3, 'time_us_per_s': 10000}]}",
	  "['keys takes 20 ms on average, 4.0 calls/s, on web1 and web2']" },
	/* The pool of a slow server may lie below a route. */
	{ "{'slow_servers': {'p': {'s1': {'since': 5, 'mean_us': 20000, 'peers_us': 100}}}}",
	  "{'slow_servers': {'p': {'s1': {'since': 9, 'mean_us': 90000, 'peers_us': 250}}}}",
	  "['s1 is slow: 90 ms for a request, other servers 0.25 ms, on web1 and web2']" },
	/* Neither a pool's only client nor a value of 50 kB stands out. */
	{ "{'pools': {'p': {'requests_per_s': 500, 'p99_us': 300}}, 'clients': [{'pool': 'p', "
	  "'client': 'c', 'per_s': 500, 'samples': 99}]}",
	  "{'large': [{'pool': 'p', 'key': 'k', 'bytes': 50000}]}", "[]" },
};

START_TEST(two_hosts_in_words)
{
	json_t *web1 = parse(rows[_i].web1), *web2 = parse(rows[_i].web2), *sum = usage_new();
	json_t *wanted = parse(rows[_i].sentences);
	usage_add(sum, web1, "web1");
	usage_add(sum, web2, "web2");
	usage_finish(sum, NULL);
	json_t *findings = findings_of(sum);
	ck_assert_uint_eq(json_array_size(findings), json_array_size(wanted));
	for (size_t i = 0; i < json_array_size(wanted); i++)
		ck_assert_str_eq(figure_text_of(json_array_get(findings, i), "text"),
				 json_string_value(json_array_get(wanted, i)));
	json_decref(findings);
	json_decref(wanted);
	json_decref(sum);
	json_decref(web1);
	json_decref(web2);
}
END_TEST

START_TEST(the_traffic_of_two_hosts)
{
	json_t *web1 = parse("{'p': {'requests_per_s': 30, 'latency_us': 100, 'hit_percent': null, "
			     "'recent_p99_us': 900,"
			     "'servers': {'s0': {'requests_per_s': 30, 'marked_down': true}}}}");
	json_t *web2 = parse("{'p': {'requests_per_s': 10, 'latency_us': 500, 'hit_percent': null, "
			     "'recent_p99_us': 700,"
			     "'servers': {'s0': {'requests_per_s': 10}}}}");
	json_t *wanted = parse("{'p': {'requests_per_s': 40, 'latency_us': 200, 'hit_percent': "
			       "null, 'recent_p99_us': 900,"
			       "'servers': {'s0': {'requests_per_s': 40}}}}");
	json_t *sum = json_object();
	traffic_sum_add(sum, web1);
	traffic_sum_add(sum, web2);
	traffic_sum_finish(sum);
	ck_assert(json_equal(sum, wanted));
	json_decref(sum);
	json_decref(wanted);
	json_decref(web1);
	json_decref(web2);
}
END_TEST

/* A burst of requests times out a second after it began, and s1 is marked down. */
START_TEST(each_error_is_also_a_request)
{
	json_t *before = parse("{'p': {'client_requests': 90, 's0': {'requests': 90}}}");
	json_t *now = parse("{'p': {'client_requests': 100, 'failed_requests': 97, "
			    "'s0': {'requests': 90, 'failed_requests': 90}, "
			    "'s1': {'requests': 3, 'fast_fails': 7, 'failed_requests': 7}}}");
	json_t *traffic = json_object();
	traffic_add(traffic, before, now, 1000000);
	const json_t *pool = json_object_get(traffic, "p");
	const json_t *servers = json_object_get(pool, "servers");
	ck_assert(figure_of(pool, "requests_per_s") == 97);
	ck_assert(figure_of(json_object_get(servers, "s0"), "requests_per_s") == 90);
	ck_assert(figure_of(json_object_get(servers, "s1"), "requests_per_s") == 10);
	json_decref(traffic);
	json_decref(before);
	json_decref(now);
}
END_TEST

START_TEST(a_mentioned_key_is_hidden_whatever_its_name)
{
	struct scratch text = { 0 };
	key_mention_put(&text, SLICE("a\" key \"\\\nb"), 80);
	scratch_puts(&text, SLICE(" and "));
	key_mention_put(&text, SLICE("longer than four"), 4);
	json_t *doc = json_pack("{s:[s%, s%], s:{s:s}}", "lines", text.p, text.n, text.p,
				text.n - 2, "big", "key", "k");
	ck_assert_str_eq(json_string_value(json_array_get(json_object_get(doc, "lines"), 0)),
			 "key \"a\\x22 key \\x22\\x5c\\x0ab\" and key \"long\"");
	key_mentions_hide(doc);
	json_t *wanted = json_pack("{s:[s, s], s:{s:s}}", "lines", "key (hidden) and key (hidden)",
				   "key (hidden) and key (hidden)", "big", "key", "(hidden)");
	ck_assert(json_equal(doc, wanted));
	json_decref(doc);
	json_decref(wanted);
	scratch_fini(&text);
}
END_TEST

int main(void)
{
	Suite *s = suite_create("usage");
	TCase *t = tcase_create("usage");
	tcase_add_loop_test(t, two_hosts_in_words, 0, sizeof(rows) / sizeof(rows[0]));
	tcase_add_test(t, the_traffic_of_two_hosts);
	tcase_add_test(t, each_error_is_also_a_request);
	tcase_add_test(t, a_mentioned_key_is_hidden_whatever_its_name);
	suite_add_tcase(s, t);
	SRunner *runner = srunner_create(s);
	srunner_run_all(runner, CK_NORMAL);
	const int failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	return failed != 0;
}
