/* From specs and votes to states, and from states to topologies: coordinator, reader and what they
 * stand on, against a directory of files. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/coordinate/coordinator.h"
#include "agent/follow/reader.h"
#include "agent/store/ephemeral.h"
#include "agent/store/store_file.h"
#include "common/base/clock.h"
#include "tests/unit/agent/rig.h"

#define SPEC                                                                                    \
	"servers: [\"127.0.0.1:1:1 a\", \"127.0.0.1:2:1 b\", \"127.0.0.1:3:1 c\"]\non_rejoin: " \
	"keep\n"

static char dir[64], cache[80];
static struct io_loop loop;
static struct rig rig; /* ours; the coordinator and the reader use it too */
static struct coordinator *coordinator;
static struct tree_reader *reader;
static struct keeper *keeper;
static struct coordinator_times times = { .ring_grace_ms = 3600000, .lease_ms = 500 };
static struct coordinator_view followed; /* what the coordinator is told of its own agent */
static unsigned topologies, decisions, stood_back;
static json_t *topology;
static char last_decision[400];

static void on_session(void *ctx, enum store_session s)
{
	(void)ctx;
	rig.sessions[s]++;
}

static void on_change(void *ctx, const char *path)
{
	(void)ctx;
	if (coordinator) coordinator_changed(coordinator, path);
	if (reader) reader_changed(reader, path);
}

static void on_decision(void *ctx, const char *what, const char *pool, const char *server,
			const char *why)
{
	(void)ctx;
	decisions++;
	snprintf(last_decision, sizeof(last_decision), "%s %s %s: %s", pool, what,
		 server ? server : "-", why ? why : "");
}

static bool in_force(void *ctx, const char *pool, struct coordinator_view *out)
{
	(void)ctx;
	(void)pool;
	*out = followed;
	return followed.epoch > 0;
}

static void stand_back(void *ctx)
{
	(void)ctx;
	stood_back++;
}

static void on_topology(void *ctx, const json_t *doc, const struct topology *t, bool confirmed)
{
	(void)ctx;
	(void)t;
	(void)confirmed;
	topologies++;
	json_decref(topology);
	topology = json_deep_copy(doc);
}

static void on_read(void *ctx)
{
	(void)ctx;
}

static void start(void)
{
	struct store_events events = { on_session, on_change, NULL };
	struct coordinator_events told = { on_decision, in_force, NULL, stand_back, NULL, NULL };
	struct reader_events read = { on_topology, on_read, on_read, NULL };
	struct err_at at;
	rig = (struct rig){ .loop = &loop };
	ck_assert_int_eq(store_file_new(&loop, dir, &events, &rig.store, &at), ERR_NONE);
	ck_assert(rig_wait(&loop, &rig.sessions[STORE_NEW_SESSION], 1));
	rig_create(&rig, "cluster", "{\"format\":1,\"lineage\":\"L\"}", 0);
	rig_create(&rig, "pools", "", 0);
	rig_create(&rig, "agents/me", "{}", STORE_PARENTS);
	coordinator = coordinator_new(&loop, rig.store, "me", &times, &told);
	coordinator_session(coordinator, STORE_NEW_SESSION);
	coordinator_elect(coordinator, true);
	reader = reader_new(&loop, rig.store, cache, 60000, &read);
	reader_poke(reader);
	keeper = keeper_new(&loop, rig.store);
	keeper_session(keeper, STORE_NEW_SESSION);
}

static void stop(void)
{
	store_free(&rig.store);
	coordinator_free(&coordinator);
	reader_free(&reader);
	keeper_free(&keeper);
	json_decref(topology);
	topology = NULL;
	topologies = decisions = 0;
	followed = (struct coordinator_view){ 0 };
}

static void setup(void)
{
	ck_assert(io_loop_init(&loop));
	/* Some cases depend on time, and a busy disk needs a second for each write. */
	snprintf(dir, sizeof(dir), "%s/twinring-plane-XXXXXX",
		 access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp");
	ck_assert_ptr_nonnull(mkdtemp(dir));
	snprintf(cache, sizeof(cache), "%.63s.cache", dir);
	start();
}

static void teardown(void)
{
	char command[300];
	stop();
	io_loop_fini(&loop);
	snprintf(command, sizeof(command), "rm -rf %s %s %s.old", dir, cache, cache);
	ck_assert_int_eq(system(command), 0);
}

/* Turn the loop until `path` holds `text` somewhere. */
static void await(const char *path, const char *text)
{
	struct answer a = { 0 };
	for (int i = 0; i < 400; i++) {
		a = rig_get(&rig, path, false);
		if (a.rc == STORE_OK && strstr(a.data, text)) return;
		rig_pass(&loop, 10);
	}
	ck_abort_msg("%s has no %s: %s", path, text, a.data);
}

static void await_topologies(unsigned n)
{
	ck_assert_msg(rig_wait(&loop, &topologies, n), "%u topologies", topologies);
}

static bool server_is_ejected(const char *name)
{
	json_t *servers =
	    json_object_get(json_object_get(json_object_get(topology, "pools"), "p"), "servers");
	json_t *s;
	size_t i;
	json_array_foreach (servers, i, s) {
		if (strcmp(json_string_value(json_object_get(s, "name")), name) == 0)
			return json_is_true(json_object_get(s, "ejected"));
	}
	return false;
}

/* An ejection takes one topology or two: the server may be held at first. */
static void await_ejected(const char *name, bool ejected)
{
	for (int i = 0; i < 400 && server_is_ejected(name) != ejected; i++) rig_pass(&loop, 10);
	ck_assert_int_eq(server_is_ejected(name), ejected);
}

START_TEST(a_spec_becomes_a_state_and_a_topology)
{
	rig_create(&rig, "pools/p/spec", SPEC, STORE_PARENTS);
	await("pools/p/state", "\"epoch\":1");
	await("pools/p/state", "\"lineage\":\"L\"");
	await_topologies(1);
	ck_assert_uint_eq(json_array_size(json_object_get(
			      json_object_get(json_object_get(topology, "pools"), "p"), "servers")),
			  3);
	await("pools/p/status", "\"waiting\"");
	await("pools/p/status", "\"blocked_on\":[\"me\"]");
	keeper_set(keeper, "pools/p/barrier/1.0/me", SLICE("{}"), true);
	await("pools/p/status", "\"ok\"");
}
END_TEST

START_TEST(a_refused_spec_changes_nothing_but_the_status)
{
	rig_create(&rig, "pools/p/spec", SPEC, STORE_PARENTS);
	await_topologies(1);
	rig_put(&rig, "pools/p/spec", SPEC "tiemout_ms: 5\n", STORE_ANY_VERSION);
	await("pools/p/status", "\"rejected\"");
	await("pools/p/status", "spec:3:1");
	await("pools/p/state", "\"epoch\":1");
	rig_put(&rig, "pools/p/spec", SPEC "timeout_ms: 5\n", STORE_ANY_VERSION);
	await("pools/p/state", "\"epoch\":2");
	await("pools/p/status", "\"rejected\":null");
	await_topologies(2);
}
END_TEST

static void all_agents_follow(void)
{
	for (int i = 0; i < 6; i++) {
		char path[60];
		snprintf(path, sizeof(path), "pools/p/barrier/1.%d/me", i);
		keeper_set(keeper, path, SLICE("{}"), true);
	}
}

#define LESS "servers: [\"127.0.0.1:1:1 a\"]\non_rejoin: keep\n"

/* The spec that takes the pin away is refused. */
START_TEST(a_pinned_out_server_stays_out)
{
	rig_create(&rig, "pools/p/spec", SPEC "pins: {b: out}\n", STORE_PARENTS);
	await_topologies(1);
	all_agents_follow();
	await("pools/p/state", "\"ejected\":[{");
	rig_put(&rig, "pools/p/spec", LESS, STORE_ANY_VERSION);
	await("pools/p/status", "\"rejected\":{");
	rig_pass(&loop, 1000);
	ck_assert(server_is_ejected("b"));
}
END_TEST

/* The options in force still have the pin, but it never took effect: they may be older than the
 * last word on it. */
START_TEST(a_refused_spec_pins_nobody_out)
{
	rig_create(&rig, "pools/p/spec", SPEC "pins: {b: out}\n", STORE_PARENTS);
	await_topologies(1);
	rig_put(&rig, "pools/p/spec", LESS, STORE_ANY_VERSION);
	await("pools/p/status", "\"rejected\":{");
	all_agents_follow();
	rig_pass(&loop, 1000);
	ck_assert(!server_is_ejected("b"));
}
END_TEST

START_TEST(a_pool_that_shrinks_too_much_needs_a_word)
{
	const char *less = "servers: [\"127.0.0.1:1:1 a\"]\non_rejoin: keep\n";
	char confirmed[200];
	rig_create(&rig, "pools/p/spec", SPEC, STORE_PARENTS);
	await_topologies(1);
	rig_put(&rig, "pools/p/spec", less, STORE_ANY_VERSION);
	await("pools/p/status", "\"rejected\":{");
	snprintf(confirmed, sizeof(confirmed), "%sconfirm_shrink_to: 1\n", less);
	rig_put(&rig, "pools/p/spec", confirmed, STORE_ANY_VERSION);
	await("pools/p/state", "\"epoch\":2");
}
END_TEST

/* Two changes at the same moment: a store is to move keys from a server that another pool wants. */
START_TEST(keys_move_on_no_server_of_two_pools)
{
#define STORE_SPEC \
	"protocol: redis\nmode: storage\nservers: [\"127.0.0.1:1:1 a\", \"127.0.0.1:2:1 b\""
	rig_create(&rig, "pools/p/spec", STORE_SPEC "]\n", STORE_PARENTS);
	await_topologies(1);
	all_agents_follow();
	rig_put(&rig, "pools/p/spec", STORE_SPEC ", \"127.0.0.1:3:1 c\"]\n", STORE_ANY_VERSION);
	rig_create(&rig, "pools/q/spec",
		   "protocol: redis\nmode: cache\nservers: [\"127.0.0.1:2:1 x\"]\n", STORE_PARENTS);
	rig_pass(&loop, 1000);
	struct answer p = rig_get(&rig, "pools/p/state", false);
	bool moves = strstr(p.data, "\"next\"");
	bool has_q = rig_get(&rig, "pools/q/state", false).rc == STORE_OK;
	ck_assert_msg(moves != has_q, "moves: %d, q is used: %d", moves, has_q);
}
END_TEST

START_TEST(votes_eject_and_their_end_returns)
{
	rig_create(&rig, "pools/p/spec", SPEC "ejection: {backoff_ms: 50}\n", STORE_PARENTS);
	await_topologies(1);
	keeper_set(keeper, "lock/nanny/n1", SLICE("{\"abstains\":null}"), true);
	keeper_set(keeper, "pools/p/votes/b/n1", SLICE("{\"why\":\"it burns\"}"), true);
	await("pools/p/state", "it burns");
	await_ejected("b", true);
	ck_assert(strstr(last_decision, "p ejected b") == last_decision);
	keeper_unset(keeper, "pools/p/votes/b/n1");
	await("pools/p/state", "\"ejected\":[]");
	await_ejected("b", false);
	ck_assert_uint_eq(reader_pool_count(reader), 1);
}
END_TEST

/* The value of a gauge of pool p; -1: it has none. */
static int64_t gauge(enum agent_managed_metric which)
{
	struct agent_metrics m;
	agent_metrics_init(&m);
	coordinator_observe(coordinator, &m);
	int64_t v = m.pool_count > 0 ? (int64_t)m.pools[0].managed[which] : -1;
	agent_metrics_fini(&m);
	return v;
}

START_TEST(gauges_say_how_a_pool_is)
{
	rig_create(&rig, "agents/slow", "{}", STORE_PARENTS);
	rig_create(&rig, "pools/p/spec", SPEC, STORE_PARENTS);
	keeper_set(keeper, "lock/nanny/n1", SLICE("{\"abstains\":null}"), true);
	await_topologies(1);
	rig_pass(&loop, 300);
	ck_assert_int_eq(gauge(AGENT_MANAGED_degraded), 0);
	ck_assert_int_eq(gauge(AGENT_MANAGED_ejections_left), 1);
	ck_assert_int_eq(gauge(AGENT_MANAGED_spec_rejected), 0);
	ck_assert_int_eq(gauge(AGENT_MANAGED_agents_behind), 2);
	ck_assert_int_eq(gauge(AGENT_MANAGED_transition_progress_ratio), 1000000);
	keeper_set(keeper, "pools/p/votes/b/n1", SLICE("{}"), true);
	await("pools/p/state", "\"server\":\"b\"");
	keeper_set(keeper, "pools/p/votes/c/n1", SLICE("{}"), true);
	await("pools/p/verdict", "\"panic\":true");
	/* The store has the state before the coordinator has the answer to its write. */
	for (int i = 0; i < 400 && gauge(AGENT_MANAGED_degraded) == 0; i++) rig_pass(&loop, 10);
	ck_assert_int_eq(gauge(AGENT_MANAGED_degraded), 1);
	ck_assert_int_eq(gauge(AGENT_MANAGED_ejections_left), 0);
	ck_assert_int_eq(gauge(AGENT_MANAGED_cap_reached), 1);
	rig_put(&rig, "pools/p/spec", "servers: []\n", STORE_ANY_VERSION);
	await("pools/p/status", "\"rejected\":{");
	ck_assert_int_eq(gauge(AGENT_MANAGED_spec_rejected), 1);
	coordinator_elect(coordinator, false);
	ck_assert_int_eq(gauge(AGENT_MANAGED_spec_rejected), -1);
}
END_TEST

START_TEST(an_ejected_server_is_held_until_nobody_asks_it)
{
	char path[STORE_PATH_MAX];
	rig_create(&rig, "agents/slow", "{}", STORE_PARENTS);
	rig_create(&rig, "agents/dead", "{}", STORE_PARENTS);
	keeper_set(keeper, "live/slow", SLICE("{}"), true);
	rig_create(&rig, "pools/p/spec", SPEC, STORE_PARENTS);
	await_topologies(1);
	keeper_set(keeper, "lock/nanny/n1", SLICE("{\"abstains\":null}"), true);
	keeper_set(keeper, "pools/p/votes/b/n1", SLICE("{\"why\":\"it burns\"}"), true);
	await("pools/p/state", "it burns");
	rig_pass(&loop, 300);
	await("pools/p/state", "\"held\":true");
	ck_assert(server_is_ejected("b"));
	snprintf(path, sizeof(path), "pools/p/barrier/2.0/slow");
	rig_create(&rig, path, "{}", STORE_PARENTS);
	rig_create(&rig, "pools/p/barrier/2.0/me", "{}", STORE_PARENTS);
	await("pools/p/state", "\"step\":1");
	struct answer a = rig_get(&rig, "pools/p/state", false);
	ck_assert_ptr_null(strstr(a.data, "held"));
}
END_TEST

START_TEST(a_nanny_that_abstains_has_no_vote)
{
	rig_create(&rig, "pools/p/spec", SPEC, STORE_PARENTS);
	await_topologies(1);
	keeper_set(keeper, "lock/nanny/n1", SLICE("{\"abstains\":\"cut off\"}"), true);
	keeper_set(keeper, "pools/p/votes/b/n1", SLICE("{}"), true);
	rig_pass(&loop, 300);
	await("pools/p/state", "\"ejected\":[]");
}
END_TEST

START_TEST(a_broken_or_deleted_state_changes_nothing)
{
	rig_create(&rig, "pools/p/spec", SPEC, STORE_PARENTS);
	await_topologies(1);
	ck_assert_ptr_null(reader_alarm(reader));
	coordinator_elect(coordinator, false);
	rig_put(&rig, "pools/p/state", "{", STORE_ANY_VERSION);
	for (int i = 0; i < 500 && !reader_problem(reader); i++) rig_pass(&loop, 10);
	ck_assert_uint_eq(topologies, 1);
	ck_assert_ptr_nonnull(reader_problem(reader));
	ck_assert_ptr_nonnull(reader_alarm(reader));
	rig_delete(&rig, "pools/p/state", STORE_ANY_VERSION);
	rig_pass(&loop, 200);
	ck_assert_uint_eq(topologies, 1);
	ck_assert_uint_eq(reader_pool_count(reader), 1);
	rig_create(&rig, "removed/p", "", STORE_PARENTS);
	for (int i = 0; i < 100 && reader_pool_count(reader) > 0; i++) rig_pass(&loop, 10);
	ck_assert_uint_eq(reader_pool_count(reader), 0);
}
END_TEST

START_TEST(a_successor_goes_on_from_the_tree_alone)
{
	rig_create(&rig, "pools/p/spec", SPEC, STORE_PARENTS);
	await_topologies(1);
	stop();
	start();
	/* From the cache at once, then confirmed: the same topology is not told twice. */
	await_topologies(1);
	await("pools/p/state", "\"epoch\":1");
	rig_put(&rig, "pools/p/spec", SPEC "timeout_ms: 77\n", STORE_ANY_VERSION);
	await("pools/p/state", "\"epoch\":2");
	await_topologies(2);
}
END_TEST

START_TEST(a_broken_state_is_reported_and_waits_for_an_operator)
{
	rig_create(&rig, "pools/p/spec", SPEC, STORE_PARENTS);
	await_topologies(1);
	await("pools/p/status", "\"problem\":null");
	rig_put(&rig, "pools/p/state", "{\"lineage\":", STORE_ANY_VERSION);
	await("pools/p/status", "\"broken\"");
	await("pools/p/status", "\"where\":\"state");
	ck_assert_msg(strstr(last_decision, "p state broken -: state") == last_decision, "%s",
		      last_decision);
	rig_put(&rig, "pools/p/spec", SPEC "timeout_ms: 5\n", STORE_ANY_VERSION);
	rig_pass(&loop, 200);
	ck_assert_str_eq(rig_get(&rig, "pools/p/state", false).data, "{\"lineage\":");
	rig_delete(&rig, "pools/p/state", STORE_ANY_VERSION);
	await("pools/p/state", "\"epoch\":2");
	await("pools/p/status", "\"problem\":null");
	await_topologies(2);
}
END_TEST

START_TEST(a_state_of_another_lineage_is_reported)
{
	char other[4096];
	rig_create(&rig, "pools/p/spec", SPEC, STORE_PARENTS);
	await("pools/p/status", "\"epoch\":1");
	struct answer a = rig_get(&rig, "pools/p/state", false);
	snprintf(other, sizeof(other), "%s", a.data);
	char *at = strstr(other, "\"L\"");
	ck_assert_ptr_nonnull(at);
	at[1] = 'M';
	rig_put(&rig, "pools/p/state", other, STORE_ANY_VERSION);
	await("pools/p/status", "another lineage");
	rig_put(&rig, "pools/p/state", a.data, STORE_ANY_VERSION);
	await("pools/p/status", "\"waiting\"");
	ck_assert(strstr(last_decision, "p state whole") == last_decision);
}
END_TEST

START_TEST(what_our_own_agent_does_not_follow_is_reported)
{
	rig_create(&rig, "pools/p/spec", SPEC, STORE_PARENTS);
	await("pools/p/state", "\"epoch\":1");
	await("pools/p/status", "\"waiting\"");
	followed = (struct coordinator_view){ "L", 7, "is older than what is in force", 0 };
	coordinator_changed(coordinator, "pools/p/state");
	rig_pass(&loop, 300);
	/* It reads the tree a moment before or after us: that is no trouble. */
	ck_assert_ptr_null(strstr(rig_get(&rig, "pools/p/status", false).data, "broken"));
	await("pools/p/status", "is older than");
	/* No edit takes effect before the tree has what is in force. */
	rig_put(&rig, "pools/p/spec", SPEC "timeout_ms: 5\n", STORE_ANY_VERSION);
	rig_pass(&loop, 500);
	await("pools/p/state", "\"epoch\":1");
	/* Another lineage counts its epochs by itself. */
	followed = (struct coordinator_view){ "M", 70, NULL, 0 };
	coordinator_changed(coordinator, "pools/p/state");
	await("pools/p/state", "\"epoch\":8"); /* more than there has been */
	await("pools/p/status", "\"problem\":null");
}
END_TEST

/* Turn the loop until so many ring bodies are there. */
static void await_rings(uint32_t count)
{
	struct answer a = { 0 };
	for (int i = 0; i < 400; i++) {
		a = rig_list(&rig, "pools/p/rings", false);
		if (a.rc == STORE_OK && a.name_count == count) return;
		rig_pass(&loop, 10);
	}
	ck_abort_msg("%u ring bodies, not %u", a.name_count, count);
}

static void ring_of_state(char out[65])
{
	struct answer a = rig_get(&rig, "pools/p/state", false);
	const char *at = strstr(a.data, "\"ring\":\"");
	ck_assert_ptr_nonnull(at);
	snprintf(out, 65, "%.64s", at + strlen("\"ring\":\""));
}

static void restart_with_grace(uint32_t ms)
{
	stop();
	times.ring_grace_ms = ms;
	start();
	times.ring_grace_ms = 3600000;
}

/* --- hosts that are gone ------------------------------------------------------------------- */

/* A pool that waits for "gone", an agent without a session. */
static void restart_with_a_gone_host(uint32_t deregister_after_ms, const char *spec)
{
	stop();
	times.deregister_after_ms = deregister_after_ms;
	start();
	times.deregister_after_ms = 0;
	keeper_set(keeper, "live/me", SLICE("{}"), true);
	rig_create(&rig, "agents/gone", "{}", 0);
	rig_create(&rig, "pools/p/spec", spec, STORE_PARENTS);
	await("pools/p/state", "\"epoch\":1");
	keeper_set(keeper, "pools/p/barrier/1.0/me", SLICE("{}"), true);
	await("pools/p/status", "\"blocked_on\":[\"gone\"]");
}

START_TEST(a_silent_agent_is_deregistered_when_its_leases_have_run_out)
{
	uint64_t began = clock_now_us();
	/* 110 % of what agents give, and four timeouts: 950 ms. */
	restart_with_a_gone_host(1, SPEC "lease_ms: 100\ntimeout_ms: 100\n");
	await("pools/p/status", "\"deregistered_at\":{\"gone\":1");
	await("pools/p/status", "\"ok\"");
	ck_assert_uint_ge(clock_now_us() - began, 900000);
	ck_assert_int_eq(rig_get(&rig, "agents/gone", false).rc, STORE_NO_NODE);
	ck_assert_int_eq(rig_get(&rig, "agents/me", false).rc, STORE_OK);
	ck_assert_msg(strstr(last_decision, " deregistered gone: silent for") == last_decision,
		      "%s", last_decision);
}
END_TEST

START_TEST(an_agent_that_comes_back_in_time_stays_registered)
{
	restart_with_a_gone_host(1500, SPEC "lease_ms: 100\ntimeout_ms: 10\n");
	rig_pass(&loop, 500);
	keeper_set(keeper, "live/gone", SLICE("{}"), true);
	rig_pass(&loop, 300);
	keeper_unset(keeper, "live/gone");
	rig_pass(&loop, 1000); /* longer than the first silence had left */
	ck_assert_int_eq(rig_get(&rig, "agents/gone", false).rc, STORE_OK);
	await("pools/p/status", "\"ok\"");
}
END_TEST

START_TEST(what_was_not_seen_is_no_silence)
{
	restart_with_a_gone_host(1000, SPEC "lease_ms: 100\ntimeout_ms: 10\n");
	rig_pass(&loop, 300);
	coordinator_session(coordinator, STORE_LOST);
	rig_pass(&loop, 900);
	coordinator_session(coordinator, STORE_CONNECTED);
	rig_pass(&loop, 500);
	ck_assert_int_eq(rig_get(&rig, "agents/gone", false).rc, STORE_OK);
	await("pools/p/status", "\"ok\"");
}
END_TEST

START_TEST(some_clusters_wait_for_an_operator)
{
	restart_with_a_gone_host(0, SPEC "lease_ms: 100\ntimeout_ms: 10\n");
	rig_pass(&loop, 1000);
	ck_assert_int_eq(rig_get(&rig, "agents/gone", false).rc, STORE_OK);
	rig_delete(&rig, "pools/p/spec", STORE_ANY_VERSION);
	rig_delete(&rig, "pools/p/state", STORE_ANY_VERSION);
	rig_create(&rig, "pools/q/spec", SPEC "lease_ms: 0\n", STORE_PARENTS);
	stop();
	times.deregister_after_ms = 1;
	start();
	times.deregister_after_ms = 0;
	keeper_set(keeper, "live/me", SLICE("{}"), true);
	await("pools/q/status", "\"gone\"");
	rig_pass(&loop, 1500);
	ck_assert_int_eq(rig_get(&rig, "agents/gone", false).rc, STORE_OK);
	await("pools/q/status", "\"deregistered_at\":{}");
}
END_TEST

/* A new coordinator cannot read a pool, so it does not know that the pool gives no leases. */
START_TEST(nobody_is_deregistered_before_all_pools_are_read)
{
	char spec[100];
	restart_with_a_gone_host(0, SPEC "lease_ms: 0\n");
	stop();
	snprintf(spec, sizeof(spec), "%s/pools/p/spec", dir);
	ck_assert_int_eq(unlink(spec), 0);
	ck_assert_int_eq(symlink(spec, spec), 0);
	times.deregister_after_ms = 1;
	start();
	times.deregister_after_ms = 0;
	keeper_set(keeper, "live/me", SLICE("{}"), true);
	ck_assert_int_ne(rig_get(&rig, "pools/p/spec", false).rc, STORE_NO_NODE);
	rig_pass(&loop, 1500);
	ck_assert_int_eq(rig_get(&rig, "agents/gone", false).rc, STORE_OK);
	ck_assert_int_eq(unlink(spec), 0);
	rig_create(&rig, "pools/p/spec", SPEC "lease_ms: 100\ntimeout_ms: 10\n", 0);
	await("pools/p/state", "\"epoch\":2");
	for (int i = 0; i < 400 && rig_get(&rig, "agents/gone", false).rc == STORE_OK; i++)
		rig_pass(&loop, 10);
	ck_assert_int_eq(rig_get(&rig, "agents/gone", false).rc, STORE_NO_NODE);
}
END_TEST

/* Else who deregisters a silent agent could not tell that it has just come back. */
START_TEST(an_agent_that_is_back_writes_its_registration_anew)
{
	keeper_set(keeper, "agents/back", SLICE("{}"), false);
	rig_pass(&loop, 100);
	int32_t version = rig_get(&rig, "agents/back", false).stat.version;
	keeper_session(keeper, STORE_LOST);
	keeper_session(keeper, STORE_NEW_SESSION);
	rig_pass(&loop, 100);
	ck_assert_int_gt(rig_get(&rig, "agents/back", false).stat.version, version);
	rig_delete(&rig, "agents/back", STORE_ANY_VERSION);
	keeper_session(keeper, STORE_NEW_SESSION);
	rig_pass(&loop, 100);
	ck_assert_int_eq(rig_get(&rig, "agents/back", false).rc, STORE_OK);
}
END_TEST

START_TEST(ring_bodies_go_when_nobody_has_named_them_for_long)
{
	char first[65], now[65], path[STORE_PATH_MAX];
	restart_with_grace(700);
	rig_create(&rig, "pools/p/spec", SPEC, STORE_PARENTS);
	await("pools/p/state", "\"epoch\":1");
	ring_of_state(first);
	rig_put(&rig, "pools/p/spec", SPEC "timeout_ms: 5\n", STORE_ANY_VERSION);
	await("pools/p/state", "\"epoch\":2");
	rig_put(&rig, "pools/p/spec", SPEC "timeout_ms: 6\n", STORE_ANY_VERSION);
	await("pools/p/state", "\"epoch\":3");
	await_rings(3);
	/* The first is used again before its time is over: then its time begins anew. */
	rig_pass(&loop, 400);
	rig_put(&rig, "pools/p/spec", SPEC, STORE_ANY_VERSION);
	await("pools/p/state", "\"epoch\":4");
	ring_of_state(now);
	ck_assert_str_eq(first, now);
	rig_pass(&loop, 100);
	rig_put(&rig, "pools/p/spec", SPEC "timeout_ms: 7\n", STORE_ANY_VERSION);
	await("pools/p/state", "\"epoch\":5");
	await_rings(3); /* the second is gone */
	snprintf(path, sizeof(path), "pools/p/rings/%s", first);
	ck_assert_int_eq(rig_get(&rig, path, false).rc, STORE_OK);
	await_rings(1);
	ring_of_state(now);
	snprintf(path, sizeof(path), "pools/p/rings/%s", now);
	ck_assert_int_eq(rig_get(&rig, path, false).rc, STORE_OK);
}
END_TEST

START_TEST(a_ring_that_the_state_names_anywhere_stays)
{
	static const char other[] =
	    "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";
	char state[4096], with_other[8192], path[STORE_PATH_MAX];
	restart_with_grace(300);
	rig_create(&rig, "pools/p/spec", SPEC, STORE_PARENTS);
	await("pools/p/state", "\"epoch\":1");
	struct answer a = rig_get(&rig, "pools/p/state", false);
	snprintf(state, sizeof(state), "%s", a.data);
	char *end = strrchr(state, '}');
	ck_assert_ptr_nonnull(end);
	snprintf(with_other, sizeof(with_other), "%.*s,\"whatever\":\"%s\"}", (int)(end - state),
		 state, other);
	ck_assert_int_eq(rig_put(&rig, "pools/p/state", with_other, STORE_ANY_VERSION).rc,
			 STORE_OK);
	snprintf(path, sizeof(path), "pools/p/rings/%s", other);
	ck_assert_int_eq(rig_create(&rig, path, "to be", 0).rc, STORE_OK);
	rig_pass(&loop, 900);
	ck_assert_int_eq(rig_get(&rig, path, false).rc, STORE_OK);
	rig_put(&rig, "pools/p/state", state, STORE_ANY_VERSION);
	await_rings(1);
	ck_assert_int_eq(rig_get(&rig, path, false).rc, STORE_NO_NODE);
}
END_TEST

static void on_elected(void *ctx, bool elected)
{
	*(bool *)ctx = elected;
}

/* --- what is remembered beside the state --------------------------------------------------- */

static void replace_state(const char *from, const char *to)
{
	char text[4096];
	struct answer a = rig_get(&rig, "pools/p/state", false);
	const char *at = strstr(a.data, from);
	ck_assert_msg(at != NULL, "%s is not in %s", from, a.data);
	snprintf(text, sizeof(text), "%.*s%s%s", (int)(at - a.data), a.data, to, at + strlen(from));
	ck_assert_int_eq(rig_put(&rig, "pools/p/state", text, STORE_ANY_VERSION).rc, STORE_OK);
}

/* What the state says of `key`, a text. */
static void state_text(const char *key, char *out, size_t size)
{
	char quoted[40];
	struct answer a = rig_get(&rig, "pools/p/state", false);
	snprintf(quoted, sizeof(quoted), "\"%s\":\"", key);
	const char *at = strstr(a.data, quoted);
	ck_assert_msg(at != NULL, "no %s in %s", key, a.data);
	at += strlen(quoted);
	snprintf(out, size, "%.*s", (int)strcspn(at, "\""), at);
}

/* A state as a program wrote it that knew no policies. */
static void forget_policy(void)
{
	char hex[65], member[100];
	state_text("policy", hex, sizeof(hex));
	snprintf(member, sizeof(member), ",\"policy\":\"%s\"", hex);
	replace_state(member, "");
	state_text("spec_sum", hex, sizeof(hex));
	snprintf(member, sizeof(member), ",\"spec_sum\":\"%s\"", hex);
	replace_state(member, "");
}

static void vote_against_b(void)
{
	keeper_set(keeper, "lock/nanny/n1", SLICE("{\"abstains\":null}"), true);
	keeper_set(keeper, "pools/p/votes/b/n1", SLICE("{\"why\":\"it burns\"}"), true);
}

START_TEST(a_successor_knows_the_options_in_force_behind_a_refused_spec)
{
	char hex[65], path[STORE_PATH_MAX];
	rig_create(&rig, "pools/p/spec", SPEC "pins: {b: in}\n", STORE_PARENTS);
	await("pools/p/state", "\"policy\"");
	state_text("policy", hex, sizeof(hex));
	snprintf(path, sizeof(path), "pools/p/policies/%s", hex);
	await(path, "\"on_rejoin\":\"keep\"");
	rig_put(&rig, "pools/p/spec", SPEC "what: 5\n", STORE_ANY_VERSION);
	await("pools/p/status", "\"rejected\":{");
	stop();
	start();
	vote_against_b(); /* which is pinned */
	rig_pass(&loop, 500);
	await("pools/p/state", "\"ejected\":[]");
	await("pools/p/status", "\"problem\":null");
}
END_TEST

START_TEST(without_known_options_nobody_is_ejected)
{
	rig_create(&rig, "pools/p/spec", SPEC, STORE_PARENTS);
	await("pools/p/state", "\"policy\"");
	coordinator_elect(coordinator, false);
	rig_put(&rig, "pools/p/spec", SPEC "what: 5\n", STORE_ANY_VERSION);
	forget_policy();
	coordinator_elect(coordinator, true);
	vote_against_b();
	await("pools/p/status", "the options in force are not known");
	rig_pass(&loop, 500);
	await("pools/p/state", "\"ejected\":[]");
	rig_put(&rig, "pools/p/spec", SPEC, STORE_ANY_VERSION);
	await("pools/p/state", "it burns");
	await("pools/p/status", "\"problem\":null");
}
END_TEST

START_TEST(an_older_programs_state_gets_its_policy)
{
	rig_create(&rig, "pools/p/spec", SPEC, STORE_PARENTS);
	await("pools/p/state", "\"policy\"");
	coordinator_elect(coordinator, false);
	forget_policy();
	coordinator_elect(coordinator, true);
	await("pools/p/state", "\"policy\"");
	await("pools/p/state", "\"spec_sum\"");
	await("pools/p/state", "\"epoch\":1");
}
END_TEST

START_TEST(a_spec_is_known_by_its_text)
{
	rig_create(&rig, "pools/p/spec", SPEC, STORE_PARENTS);
	await("pools/p/state", "\"spec_sum\"");
	unsigned before = decisions;
	rig_put(&rig, "pools/p/spec", SPEC, STORE_ANY_VERSION); /* as in a copied tree */
	rig_pass(&loop, 300);
	ck_assert_uint_eq(decisions, before);
}
END_TEST

START_TEST(a_state_of_a_newer_program_is_left_alone)
{
	rig_create(&rig, "pools/p/spec", SPEC, STORE_PARENTS);
	await("pools/p/state", "\"format\":5");
	unsigned before = stood_back;
	replace_state("\"format\":5", "\"format\":99");
	await("pools/p/status", "written by a newer program");
	ck_assert_uint_eq(stood_back, before + 1);
	rig_put(&rig, "pools/p/spec", SPEC "timeout_ms: 5\n", STORE_ANY_VERSION);
	rig_pass(&loop, 300);
	await("pools/p/state", "\"epoch\":1");
}
END_TEST

/* A tree from a backup: the state is older than what agents had, and so is the spec. */
START_TEST(what_agents_have_in_force_is_put_back)
{
	char old[4096], newer[4096];
	rig_create(&rig, "pools/p/spec", SPEC, STORE_PARENTS);
	await("pools/p/state", "\"epoch\":1");
	snprintf(old, sizeof(old), "%s", rig_get(&rig, "pools/p/state", false).data);
	rig_put(&rig, "pools/p/spec", SPEC "timeout_ms: 5\n", STORE_ANY_VERSION);
	await("pools/p/state", "\"epoch\":2");
	coordinator_elect(coordinator, false);
	replace_state("\"spec_version\":", "\"spec_version\":9"); /* than any of the backup's */
	snprintf(newer, sizeof(newer), "%s", rig_get(&rig, "pools/p/state", false).data);
	rig_put(&rig, "pools/p/state", old, STORE_ANY_VERSION);
	rig_put(&rig, "pools/p/spec", SPEC, STORE_ANY_VERSION);
	rig_create(&rig, "pools/p/newer/2.0", newer, STORE_PARENTS);
	coordinator_elect(coordinator, true);
	await("pools/p/state", "\"epoch\":2");
	await("pools/p/state", "\"undone\"");
	/* An operator edits the spec. That waits: an agent that has not been heard may know a later
	 * state. */
	rig_put(&rig, "pools/p/spec", SPEC "timeout_ms: 6\n", STORE_ANY_VERSION);
	await("pools/p/status", "\"blocked_on\":[\"me\"]");
	rig_pass(&loop, 300);
	await("pools/p/state", "\"epoch\":2");
	keeper_set(keeper, "pools/p/barrier/2.0/me", SLICE("{}"), true);
	await("pools/p/state", "\"epoch\":3");
	ck_assert_uint_eq(rig_list(&rig, "pools/p/newer", false).name_count, 0);
	ck_assert_ptr_null(strstr(rig_get(&rig, "pools/p/state", false).data, "undone"));
}
END_TEST

/* ZooKeeper comes back from a backup while keys move, and the only agent that is there knows an
 * earlier step than the others had: keys may have moved since. */
START_TEST(a_step_that_was_put_back_is_left_only_when_all_agents_were_heard)
{
	char old[4096], hold[4096];
	rig_create(&rig, "agents/other", "{}", 0);
	rig_create(&rig, "pools/p/spec", SPEC, STORE_PARENTS);
	await("pools/p/state", "\"epoch\":1");
	rig_put(&rig, "pools/p/spec",
		"servers: [\"127.0.0.1:1:1 a\", \"127.0.0.1:2:1 b\"]\non_rejoin: keep\n",
		STORE_ANY_VERSION);
	await("pools/p/state", "\"phase\":\"prepare\"");
	coordinator_elect(coordinator, false);
	snprintf(old, sizeof(old), "%s", rig_get(&rig, "pools/p/state", false).data);
	replace_state("\"phase\":\"prepare\"", "\"phase\":\"hold\"");
	replace_state("\"step\":0", "\"step\":1");
	snprintf(hold, sizeof(hold), "%s", rig_get(&rig, "pools/p/state", false).data);
	rig_put(&rig, "pools/p/state", old, STORE_ANY_VERSION);
	rig_create(&rig, "pools/p/newer/2.1", hold, STORE_PARENTS);
	keeper_set(keeper, "pools/p/barrier/2.1/me", SLICE("{}"), true);
	coordinator_elect(coordinator, true);
	await("pools/p/status", "\"blocked_on\":[\"other\"]");
	rig_pass(&loop, 5000); /* HOLD is left after 2 s when not every agent follows */
	await("pools/p/state", "\"step\":1");
	await("pools/p/state", "\"phase\":\"hold\"");
	rig_delete(&rig, "agents/other", STORE_ANY_VERSION);
	await("pools/p/state", "\"step\":2");
}
END_TEST

START_TEST(one_is_elected_and_another_follows)
{
	bool first = false, second = false;
	struct election *a = election_new(&loop, rig.store, "lock/test", "a", on_elected, &first);
	election_session(a, STORE_NEW_SESSION);
	for (int i = 0; i < 100 && !first; i++) rig_pass(&loop, 10);
	ck_assert(first);
	struct election *b = election_new(&loop, rig.store, "lock/test", "b", on_elected, &second);
	election_session(b, STORE_NEW_SESSION);
	rig_pass(&loop, 100);
	ck_assert(!second && election_won(a));
	struct answer nodes = rig_list(&rig, "lock/test", false);
	ck_assert_uint_eq(nodes.name_count, 2);
	char path[STORE_PATH_MAX];
	snprintf(path, sizeof(path), "lock/test/%s", nodes.names[0]);
	rig_delete(&rig, path, STORE_ANY_VERSION);
	for (int i = 0; i < 100 && !second; i++) {
		election_changed(b, path);
		rig_pass(&loop, 10);
	}
	ck_assert(second);
	store_free(&rig.store);
	election_free(&a);
	election_free(&b);
}
END_TEST

int main(void)
{
	Suite *s = suite_create("coordinator");
	TCase *t = tcase_create("coordinator");
	tcase_set_timeout(t, 30);
	tcase_add_checked_fixture(t, setup, teardown);
	tcase_add_test(t, a_spec_becomes_a_state_and_a_topology);
	tcase_add_test(t, a_refused_spec_changes_nothing_but_the_status);
	tcase_add_test(t, a_pinned_out_server_stays_out);
	tcase_add_test(t, a_refused_spec_pins_nobody_out);
	tcase_add_test(t, a_pool_that_shrinks_too_much_needs_a_word);
	tcase_add_test(t, keys_move_on_no_server_of_two_pools);
	tcase_add_test(t, votes_eject_and_their_end_returns);
	tcase_add_test(t, gauges_say_how_a_pool_is);
	tcase_add_test(t, an_ejected_server_is_held_until_nobody_asks_it);
	tcase_add_test(t, a_nanny_that_abstains_has_no_vote);
	tcase_add_test(t, a_broken_or_deleted_state_changes_nothing);
	tcase_add_test(t, a_broken_state_is_reported_and_waits_for_an_operator);
	tcase_add_test(t, a_state_of_another_lineage_is_reported);
	tcase_add_test(t, what_our_own_agent_does_not_follow_is_reported);
	tcase_add_test(t, ring_bodies_go_when_nobody_has_named_them_for_long);
	tcase_add_test(t, a_ring_that_the_state_names_anywhere_stays);
	tcase_add_test(t, a_successor_goes_on_from_the_tree_alone);
	tcase_add_test(t, a_successor_knows_the_options_in_force_behind_a_refused_spec);
	tcase_add_test(t, without_known_options_nobody_is_ejected);
	tcase_add_test(t, an_older_programs_state_gets_its_policy);
	tcase_add_test(t, a_spec_is_known_by_its_text);
	tcase_add_test(t, a_state_of_a_newer_program_is_left_alone);
	tcase_add_test(t, what_agents_have_in_force_is_put_back);
	tcase_add_test(t, a_step_that_was_put_back_is_left_only_when_all_agents_were_heard);
	tcase_add_test(t, a_silent_agent_is_deregistered_when_its_leases_have_run_out);
	tcase_add_test(t, an_agent_that_comes_back_in_time_stays_registered);
	tcase_add_test(t, what_was_not_seen_is_no_silence);
	tcase_add_test(t, some_clusters_wait_for_an_operator);
	tcase_add_test(t, nobody_is_deregistered_before_all_pools_are_read);
	tcase_add_test(t, an_agent_that_is_back_writes_its_registration_anew);
	tcase_add_test(t, one_is_elected_and_another_follows);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
