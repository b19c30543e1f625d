/* The defaults of a spec, and of a proxy's own file. */
#include <check.h>
#include <stdio.h>

#include "common/import/load.h"
#include "common/model/pool/spec.h"
#include "common/model/routes/topology_routes.h"

#define ONE	 "servers: ['h:1']"
#define CACHE	 "protocol: redis, mode: cache, " ONE
#define STORAGE	 "protocol: redis, mode: storage, " ONE
#define REPLICAS "protocol: redis, mode: storage, servers: [{host: h, port: 1, replicas: ['i:1']}]"

enum { FAILOVER = POOL_BELOW_FAILOVER, REPLICATION = POOL_BELOW_REPLICATION };

struct row {
	const char *options;
	unsigned uses;
	uint32_t timeout_ms, gutter_ms;
	bool gutter_on_hangup;
	enum on_server_error on_error;
};

static const struct row specs[] = {
	{ ONE, 0, 5000, 30000, false, ON_ERROR_MISS },
	{ ONE ", timeout_ms: 5000", 0, 5000, 30000, false, ON_ERROR_MISS },
	{ ONE ", gutter_ms: 60000", 0, 5000, 60000, false, ON_ERROR_MISS },
	{ ONE ", gutter_on_hangup: true", 0, 5000, 30000, true, ON_ERROR_MISS },
	{ ONE ", gutter_ms: 0", 0, 1000, 0, false, ON_ERROR_MISS },
	{ ONE ", on_error: miss", 0, 5000, 30000, false, ON_ERROR_MISS },
	{ ONE ", on_error: error", 0, 1000, 0, false, ON_ERROR_ERROR },
	{ ONE ", failover: ring", 0, 1000, 0, false, ON_ERROR_MISS },
	{ ONE ", on_rejoin: keep", 0, 1000, 0, false, ON_ERROR_MISS },
	{ ONE ", auto_eject_hosts: true", 0, 1000, 0, false, ON_ERROR_MISS },
	{ ONE ", distribution: random", 0, 1000, 0, false, ON_ERROR_MISS },
	{ ONE, FAILOVER, 1000, 30000, false, ON_ERROR_MISS },
	{ ONE, REPLICATION, 1000, 0, false, ON_ERROR_MISS },
	{ ONE ", gutter_ms: 20000", REPLICATION, 5000, 20000, false, ON_ERROR_MISS },
	{ CACHE, 0, 5000, 30000, false, ON_ERROR_ERROR },
	{ CACHE, REPLICATION, 5000, 0, false, ON_ERROR_ERROR },
	{ CACHE ", rack: a", 0, 1000, 0, false, ON_ERROR_ERROR },
	{ CACHE ", promoted_by: other", 0, 20000, 0, false, ON_ERROR_ERROR },
	{ CACHE ", distribution: redis_cluster", 0, 25000, 0, false, ON_ERROR_ERROR },
	{ "protocol: redis, on_rejoin: flush, " ONE, 0, 5000, 0, false, ON_ERROR_ERROR },
	{ "protocol: redis, " ONE, 0, 20000, 0, false, ON_ERROR_ERROR },
	{ STORAGE, FAILOVER, 1000, 0, false, ON_ERROR_ERROR },
	{ STORAGE ", timeout_ms: 0", FAILOVER, 0, 0, false, ON_ERROR_ERROR },
	{ STORAGE ", distribution: single", 0, 20000, 0, false, ON_ERROR_CLOSE },
	{ "protocol: redis, sentinels: ['s:1'], servers: ['h:1:1 a']", 0, 45000, 0, false,
	  ON_ERROR_ERROR },
	{ ONE ", default_gutter: true, gutter_ms: 30000", REPLICATION, 1000, 0, false,
	  ON_ERROR_MISS },
	{ ONE ", default_gutter: true, gutter_ms: 20000", REPLICATION, 5000, 20000, false,
	  ON_ERROR_MISS },
	{ REPLICAS, 0, 20000, 0, false, ON_ERROR_ERROR },
};

static void check_pool(const struct pool_spec *p, const struct row *row)
{
	ck_assert_uint_eq(p->timeout_ms, row->timeout_ms);
	ck_assert_uint_eq(p->gutter_ms, row->gutter_ms);
	ck_assert_int_eq(p->gutter_on_hangup, row->gutter_on_hangup);
	ck_assert_int_eq(p->on_error, row->on_error);
}

static struct spec *parse(const char *text)
{
	struct spec *spec = NULL;
	struct config_issues issues;
	spec_parse_as(slice_of(text), OMITTED_FOLLOWS_OPTIONS, "p", "f", &spec, &issues);
	ck_assert_msg(spec != NULL, "%s: %s", text, issues.items[0].at.why);
	config_issues_fini(&issues);
	return spec;
}

/* The defaults that are rules, and not only numbers. */
static void check_same_rules(const struct spec *a, const struct spec *b)
{
	ck_assert_int_eq(a->pool->has_default_gutter, b->pool->has_default_gutter);
	ck_assert_int_eq(a->health.waits_for_timeout, b->health.waits_for_timeout);
	ck_assert_int_eq(a->health.waits_for_busy, b->health.waits_for_busy);
	ck_assert_int_eq(a->health.has_default_fall, b->health.has_default_fall);
	ck_assert_int_eq(a->ejection.has_default_cap, b->ejection.has_default_cap);
	ck_assert_int_eq(a->ejection.has_default_backoff, b->ejection.has_default_backoff);
	ck_assert_int_eq(a->ejection.has_default_quarantine, b->ejection.has_default_quarantine);
}

START_TEST(a_spec_and_its_policy_have_these_values)
{
	char text[300];
	snprintf(text, sizeof(text), "{%s}", specs[_i].options);
	struct spec *spec = parse(text);
	spec_set_defaults(spec, specs[_i].uses);
	check_pool(spec->pool, &specs[_i]);

	json_t *doc = spec_to_policy(spec);
	char *stored = json_dumps(doc, 0);
	struct spec *policy = parse(stored);
	check_pool(policy->pool, &specs[_i]);
	spec_set_defaults(policy, specs[_i].uses);
	check_same_rules(policy, spec);
	json_t *values = spec_to_json(spec), *stored_values = spec_to_json(policy);
	ck_assert(json_equal(values, stored_values));
	json_decref(values);
	json_decref(stored_values);
	spec_free(&policy);
	spec_free(&spec);
	json_decref(doc);
	free(stored);
}
END_TEST

static const struct row files[] = {
	{ ONE, 0, 1000, 0, false, ON_ERROR_ERROR },
	{ ONE ", gutter_ms: 30000", 0, 5000, 30000, false, ON_ERROR_ERROR },
	{ "protocol: redis, " ONE, 0, 20000, 0, false, ON_ERROR_ERROR },
	{ "protocol: redis, " ONE, FAILOVER, 1000, 0, false, ON_ERROR_ERROR },
	{ "protocol: redis, gutter_ms: 30000, " ONE, 0, 5000, 30000, false, ON_ERROR_ERROR },
	{ "protocol: redis, auto_eject_hosts: true, " ONE, 0, 5000, 0, false, ON_ERROR_ERROR },
};

START_TEST(a_proxys_own_file_gets_only_the_timeouts)
{
	char text[400];
	struct config *config = NULL;
	struct config_issues issues;
	snprintf(text, sizeof(text),
		 "{listeners: [{listen: '127.0.0.1:1', route: r}], pools: {p: {%s}}, "
		 "routes: {r: {type: %s, children: [PoolRoute|p, PoolRoute|p]}}}",
		 files[_i].options, files[_i].uses == FAILOVER ? "FailoverRoute" : "HashRoute");
	ck_assert_int_eq(config_parse(text, strlen(text), "f", &config, &issues), ERR_NONE);
	check_pool(config->topology->pools, &files[_i]);
	config_issues_fini(&issues);
	config_free(&config);
}
END_TEST

START_TEST(a_route_counts_for_all_pools_below_it)
{
	json_t *routes = json_loads(
	    "{\"plain\": \"PoolRoute|a\", \"nested\": {\"type\": \"AllSyncRoute\", \"children\": "
	    "[\"PoolRoute|b\", {\"type\": \"FailoverRoute\", \"children\": [\"PoolRoute|c\", "
	    "\"PoolRoute|d\"]}]}}",
	    0, NULL);
	json_t *uses = routes_find_uses(routes);
	ck_assert_uint_eq(routes_uses_of(uses, "a"), 0);
	ck_assert_uint_eq(routes_uses_of(uses, "b"), REPLICATION);
	ck_assert_uint_eq(routes_uses_of(uses, "d"), REPLICATION | FAILOVER);
	json_decref(uses);
	json_decref(routes);
}
END_TEST

int main(void)
{
	Suite *s = suite_create("pool_defaults");
	TCase *t = tcase_create("pool_defaults");
	tcase_add_loop_test(t, a_spec_and_its_policy_have_these_values, 0,
			    sizeof(specs) / sizeof(specs[0]));
	tcase_add_loop_test(t, a_proxys_own_file_gets_only_the_timeouts, 0,
			    sizeof(files) / sizeof(files[0]));
	tcase_add_test(t, a_route_counts_for_all_pools_below_it);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_ENV);
	const int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
