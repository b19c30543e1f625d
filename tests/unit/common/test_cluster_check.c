/* What a pool with `distribution: redis_cluster` may have: in its spec, beside other pools, and
 * below routes. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/import/load.h"
#include "common/model/pool/label.h"
#include "common/model/pool/spec.h"
#include "common/model/routes/topology_routes.h"

#define COUNT(a) ((int)(sizeof(a) / sizeof((a)[0])))
#define CLUSTER	 "protocol: redis\ndistribution: redis_cluster\n"
#define SEED	 "servers: ['a:1']\n"
#define CACHE	 CLUSTER "mode: cache\n"
#define RING	 "protocol: redis\nmode: cache\nservers: ['a:1', 'b:1', 'c:1']\n"

static struct spec *good(const char *name, const char *text)
{
	struct spec *spec = NULL;
	struct config_issues issues;
	spec_parse(text, strlen(text), name, "f", &spec, &issues);
	ck_assert_msg(spec != NULL, "%s in %s", issues.items[0].at.why, text);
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
	{ "distribution: redis_cluster\nprotocol: memcached\n" SEED, "it must be a Redis pool" },
	{ "hash: md5\n" CACHE SEED, "hashes keys with crc16" },
	{ "hash_tag: '[]'\n" CACHE SEED, "hash tag is {}" },
	{ "hash_stop: '|#|'\n" CACHE SEED, "remove 'hash_stop'" },
	{ "hash_skips_prefix: true\n" CACHE SEED, "remove 'hash_skips_prefix'" },
	{ "redis_db: 1\n" CACHE SEED, "only database 0" },
	{ "auto_eject_hosts: true\n" CACHE SEED, "remove 'auto_eject_hosts'" },
	{ "failover: 'pool:q'\n" CACHE SEED, "a FailoverRoute" },
	{ "write_extra_ms: 5\n" CACHE SEED, "remove 'write_extra_ms'" },
	{ "promoted_by: other\n" CACHE SEED, "remove 'promoted_by'" },
	{ "sentinels: ['s:1']\n" CACHE SEED, "remove 'sentinels'" },
	{ "sentinel_auth: {password: x}\n" CACHE SEED, "remove 'sentinel_auth'" },
	{ "primary_racks: [a]\n" CACHE SEED, "remove 'primary_racks'" },
	{ "write_copies: 2\n" CACHE SEED, "clients can use WAIT" },
	{ "write_copies_min: 2\n" CACHE SEED, "min-replicas-to-write" },
	{ "reads: confirmed\n" CACHE SEED, "needs Twinring's internal keys" },
	{ "rack: a\n" CACHE SEED, "cannot be a rack" },
	{ "site: a\n" CACHE SEED, "cannot be a rack" },
	{ "filling: true\n" CACHE SEED, "'filling' is for racks" },
	{ "store_access: true\n" CACHE SEED, "'store_access' is for" },
	{ "dns: {name: a, port: 1}\n" CACHE, "names its own nodes" },
	{ "servers: ['/run/redis.sock:1']\n" CACHE, "no Unix sockets" },
	{ "servers: ['a:1:2']\n" CACHE, "weight must be 1" },
	{ "servers: [{host: a, port: 1, replicas: ['b:1']}]\n" CACHE, "remove 'replicas'" },
	{ "servers: [{host: a, port: 1, ejected: true}]\n" CACHE, "cannot be ejected" },
	{ "servers: [{host: a, port: 1, auth: {password: x}}]\n" CACHE, "the same password" },
	{ "transition: instant\n" CACHE SEED, "seeds change at once; remove 'transition'" },
	{ "moving: {keys_per_s: 5}\n" CACHE SEED, "move its keys; remove 'moving'" },
	{ "max_shrink_percent: 10\n" CACHE SEED, "remove 'max_shrink_percent'" },
	{ "confirm_shrink_to: 1\n" CACHE SEED, "remove 'confirm_shrink_to'" },
	{ "on_rejoin: flush\n" CACHE SEED, "flushed; remove 'on_rejoin'" },
	{ "pins: {'a:1': in}\n" CACHE SEED, "never ejected; remove 'pins'" },
	{ "has_data: {'a:1': 'a:1'}\n" CACHE SEED, "remove 'has_data'" },
	{ "lease_ms: 0\n" CACHE SEED, "remove 'lease_ms'" },
	{ "health: {fall: 2}\n" CACHE SEED, "its own nodes; remove 'health'" },
	{ "ejection: {cap_percent: 5}\n" CACHE SEED, "remove 'ejection'" },
};

START_TEST(an_option_without_effect_is_refused_at_its_line)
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

START_TEST(transactions_are_atomic_in_both_modes)
{
	struct spec *cache = good("p", CACHE SEED);
	struct spec *store = good("p", CLUSTER "mode: storage\n" SEED);
	ck_assert_int_eq(cache->pool->transactions, TRANSACTIONS_ATOMIC);
	ck_assert_int_eq(store->pool->transactions, TRANSACTIONS_UNSAID);
	ck_assert_int_eq(cache->health.probe, PROBE_NONE);
	ck_assert_int_eq(cache->on_rejoin, REJOIN_KEEP);
	spec_free(&cache);
	spec_free(&store);
}
END_TEST

START_TEST(a_spec_with_all_its_values_is_read_back)
{
	struct spec *spec = good("p", CACHE SEED "hash: crc16\nhash_tag: '{}'\nreads: near\n");
	json_t *first = spec_to_json(spec);
	char *text = json_dumps(first, 0);
	struct spec *again = good("p", text);
	json_t *second = spec_to_json(again);
	ck_assert(json_equal(first, second));
	json_decref(first);
	json_decref(second);
	free(text);
	spec_free(&spec);
	spec_free(&again);
}
END_TEST

/* --- beside other pools -------------------------------------------------------------------- */

START_TEST(other_seeds_are_the_same_ring)
{
	struct spec *three = good("p", CACHE "servers: ['a:1', 'b:1', 'c:1']\n");
	struct spec *one = good("p", CACHE "servers: ['d:1']\n");
	struct spec *ring = good("p", RING "distribution: modula\nhash: crc16\nhash_tag: '{}'\n");
	char ids[3][LABEL_RING_CHARS + 1];
	struct err_at at;
	pool_label_ring(three->pool, ids[0]);
	pool_label_ring(one->pool, ids[1]);
	pool_label_ring(ring->pool, ids[2]);
	ck_assert_str_eq(ids[0], ids[1]);
	ck_assert_str_ne(ids[0], ids[2]);
	ck_assert_int_eq(spec_check_shrink(one, three->pool, &at), ERR_NONE);
	spec_free(&three);
	spec_free(&one);
	spec_free(&ring);
}
END_TEST

START_TEST(a_cluster_takes_over_for_no_pool)
{
	struct spec *cluster = good("c", CACHE SEED),
		    *ring = good("p", RING "failover: 'pool:c'\n");
	struct err_at at;
	ck_assert_int_eq(spec_check_failover(ring, &cluster->pool, 1, &at), ERR_INVALID);
	ck_assert_ptr_nonnull(strstr(at.why, "pool 'c' is a Redis Cluster"));
	ck_assert_int_eq(spec_check_failover(cluster, &ring->pool, 1, &at), ERR_INVALID);
	ck_assert_ptr_nonnull(strstr(at.why, "must not flush a Redis Cluster"));
	spec_free(&cluster);
	spec_free(&ring);
}
END_TEST

/* --- below routes -------------------------------------------------------------------------- */

#define POOL(name)	     "{\"type\": \"PoolRoute\", \"pool\": \"" name "\"}"
#define BOTH		     "\"children\": [" POOL("ring") ", " POOL("c") "]"
#define ROUTE(type, members) "{\"type\": \"" type "\", " members "}"

static const struct {
	const char *route;
	bool is_allowed;
} routes[] = {
	{ ROUTE("RacksRoute", BOTH), false },
	{ ROUTE("AllSyncRoute", "\"copies\": true, " BOTH), false },
	{ ROUTE("AllInitialRoute", "\"copies\": true, " BOTH), false },
	{ ROUTE("AllFastestRoute", "\"copies\": true, " BOTH), false },
	{ ROUTE("AllMajorityRoute", "\"compare\": \"bytes\", " BOTH), false },
	{ ROUTE("FailoverRoute", "\"children\": [" ROUTE("RacksRoute", BOTH) "]"), false },
	{ ROUTE("AllSyncRoute",
		"\"copies\": true, \"children\": [" ROUTE("FailoverRoute", BOTH) "]"),
	  false },
	{ ROUTE("AllSyncRoute", BOTH), true },
	{ ROUTE("AllInitialRoute", BOTH), true },
	{ ROUTE("FailoverRoute", BOTH), true },
};

START_TEST(a_cluster_is_no_replica_in_a_file)
{
	char *text =
	    xasprintf("listeners: [{listen: '127.0.0.1:1', pool: c}]\n"
		      "pools:\n"
		      "  ring: {protocol: redis, servers: ['a:1']}\n"
		      "  c: {protocol: redis, distribution: redis_cluster, servers: ['b:1']}\n"
		      "routes:\n"
		      "  r: %s\n",
		      routes[_i].route);
	struct config *config = NULL;
	struct config_issues issues;
	const enum err e = config_parse(text, strlen(text), "f", &config, &issues);
	ck_assert_int_eq(e, routes[_i].is_allowed ? ERR_NONE : ERR_INVALID);
	ck_assert(
	    has_error(&issues, "f:6:", "pool 'c' is a Redis Cluster, and cannot be a replica") !=
	    routes[_i].is_allowed);
	config_free(&config);
	config_issues_fini(&issues);
	free(text);
}
END_TEST

START_TEST(a_replica_cannot_become_a_cluster)
{
	json_t *named = json_pack("{s:o}", "r", json_loads(routes[_i].route, 0, NULL));
	struct spec *copy = good("c", CACHE SEED), *other = good("other", CACHE SEED);
	struct err_at at = { 0 };
	ck_assert(routes_allow_pool(named, other->pool, &at));
	ck_assert(routes_allow_pool(named, copy->pool, &at) == routes[_i].is_allowed);
	ck_assert_str_eq(at.where, routes[_i].is_allowed ? "" : "route r");
	json_decref(named);
	spec_free(&copy);
	spec_free(&other);
}
END_TEST

int main(void)
{
	Suite *s = suite_create("cluster_check");
	TCase *tc = tcase_create("cluster_check");
	tcase_add_loop_test(tc, an_option_without_effect_is_refused_at_its_line, 0,
			    COUNT(refusals));
	tcase_add_test(tc, transactions_are_atomic_in_both_modes);
	tcase_add_test(tc, a_spec_with_all_its_values_is_read_back);
	tcase_add_test(tc, other_seeds_are_the_same_ring);
	tcase_add_test(tc, a_cluster_takes_over_for_no_pool);
	tcase_add_loop_test(tc, a_cluster_is_no_replica_in_a_file, 0, COUNT(routes));
	tcase_add_loop_test(tc, a_replica_cannot_become_a_cluster, 0, COUNT(routes));
	suite_add_tcase(s, tc);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	const int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
