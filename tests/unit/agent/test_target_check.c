#include <check.h>

#include "agent/coordinate/transition/target_check.h"

/* s0, s1 and s2 at ports 1, 2 and 3; in the next ring s2 is at port 4. */
static struct server_spec old_servers[3], new_servers[3];
static struct pool_spec ring, next;
static struct surveyed facts[4];
static struct pool_state state;
static struct state_transition transition;
static struct label_order order;
static struct target_question question;
static struct target_answer answer;

static void setup(void)
{
	static char *names[] = { "s0", "s1", "s2", "s2" };
	for (int i = 0; i < 3; i++) {
		old_servers[i] = (struct server_spec){ .name = names[i],
						       .ring_name = names[i],
						       .endpoint = { "h", (uint16_t)(i + 1) },
						       .weight = 1 };
		new_servers[i] = old_servers[i];
	}
	new_servers[2].endpoint.port = 4;
	ring = (struct pool_spec){
		.name = "p", .protocol = PROTOCOL_REDIS, .servers = old_servers, .server_count = 3
	};
	next = ring;
	next.servers = new_servers;
	for (int i = 0; i < 4; i++)
		facts[i] = (struct surveyed){ .name = names[i],
					      .host = "h",
					      .port = (uint16_t)(i + 1),
					      .is_source = i < 3,
					      .is_target = i != 2,
					      .answers = true,
					      .policy = "noeviction",
					      .persistence = PERSISTENCE_SOME,
					      .keys = i < 3 ? 100 : 0 };
	transition = (struct state_transition){ .rules.storage = true };
	state = (struct pool_state){
		.lineage = "c", .epoch = 7, .ring_epoch = 7, .transition = &transition
	};
	order = (struct label_order){ .label = { .cluster = "c", .pool = "p", .epoch = 7 } };
	pool_label_ring(&ring, order.in_force);
	question = (struct target_question){ .servers = facts,
					     .count = 4,
					     .ring = &ring,
					     .next = &next,
					     .state = &state,
					     .order = &order };
}

static bool good(void)
{
	json_decref(answer.has_data);
	target_check(&question, &answer);
	ck_assert_int_eq(answer.ok, answer.why[0] == 0);
	return answer.ok;
}

static bool refused(const char *why)
{
	return !good() && strstr(answer.why, why);
}

START_TEST(targets_are_as_good_as_sources)
{
	ck_assert(good());
	ck_assert_uint_eq(json_array_size(answer.has_data), 0);
	strcpy(facts[3].policy, "allkeys-lru");
	ck_assert(refused("s2 may evict keys"));
	question.accept_worse = true;
	ck_assert(good());
	question.accept_worse = false;
	for (int i = 0; i < 3; i++) strcpy(facts[i].policy, "allkeys-lru");
	ck_assert(good());
	facts[3].persistence = PERSISTENCE_NONE;
	ck_assert(refused("s2 writes nothing to disk"));
	facts[3].persistence = PERSISTENCE_UNKNOWN;
	ck_assert(good());
	facts[3].cannot_read = "s0";
	ck_assert(good());
	ck_assert_ptr_nonnull(strstr(answer.notes, "dumps of s0: keys are copied by value"));
	facts[3].cannot_read = NULL;
	strcpy(facts[3].master, "h:3");
	ck_assert(refused("REPLICAOF NO ONE first"));
	facts[3].master[0] = 0;
	facts[3].answers = false;
	ck_assert(refused("server s2: "));
	facts[3].answers = true;
	facts[3].clock_ms = -1800000;
	ck_assert(good());
	ck_assert_str_eq(answer.notes, "the clock of s2 is 1800 s behind that of the coordinator");
}
END_TEST

START_TEST(a_target_without_bgsave_needs_an_aof_if_a_source_saves)
{
	strcpy(facts[3].lacks.commands[NEED_SNAPSHOTS], "BGSAVE");
	ck_assert(refused("s2 refuses BGSAVE"));
	question.accept_worse = true;
	ck_assert(good());
	question.accept_worse = false;
	facts[3].has_aof = true;
	ck_assert(good());
	facts[3].has_aof = false;
	for (int i = 0; i < 3; i++) facts[i].persistence = PERSISTENCE_UNKNOWN;
	ck_assert(good());
	facts[2].has_snapshot = true;
	ck_assert(refused("s2 refuses BGSAVE"));
	facts[2].persistence = PERSISTENCE_NONE;
	ck_assert(good());
}
END_TEST

START_TEST(sources_are_waited_for)
{
	static char *lost[] = { "s0" };
	facts[0].answers = false;
	ck_assert(refused("twinringctl transition lose p s0"));
	transition.rules.lost = lost;
	transition.rules.lost_count = 1;
	ck_assert(good());
}
END_TEST

static bool has_data(void)
{
	return good() && json_array_size(answer.has_data) == 1 &&
	       strcmp(json_string_value(json_array_get(answer.has_data, 0)), "s2") == 0;
}

START_TEST(the_new_box_has_the_data)
{
	facts[3].keys = 100;
	ck_assert(refused("write has_data: {s2: \"h:4\"} into the spec"));
	question.has_data = json_pack("[s]", "s2");
	ck_assert(has_data());
	ck_assert(!answer.by_label);
	strcpy(facts[3].master, "h:3");
	ck_assert(refused("REPLICAOF NO ONE first"));
	facts[3].master[0] = 0;
	json_decref((json_t *)(uintptr_t)question.has_data);
	question.has_data = NULL;
	question.had_data = json_pack("[s]", "s2");
	ck_assert(refused("twinringctl transition discard p s2"));
	json_t *discard = json_pack("[s, s]", "s1", "s2");
	question.discard = discard;
	ck_assert(good());
	json_decref((json_t *)(uintptr_t)question.had_data);
	question.had_data = NULL;
	ck_assert_uint_eq(json_array_size(answer.has_data), 0);
	question.discard = NULL;
	json_decref(discard);
	/* The label of s2 proves it, but only while the old one is away. */
	facts[3].has_label = true;
	facts[3].label = (struct label){ .cluster = "c", .pool = "p", .server = "s2", .epoch = 6 };
	memcpy(facts[3].label.ring, order.in_force, sizeof(order.in_force));
	ck_assert(refused("both its old and its new server hold keys"));
	facts[2].answers = false;
	ck_assert(refused("may be missing its last writes"));
	facts[2].written = (struct replication_position){ "a", 500 };
	facts[3].copied = (struct replication_position){ "b", 500 };
	ck_assert(refused("may be missing its last writes"));
	facts[3].copied = (struct replication_position){ "a", 499 };
	ck_assert(refused("may be missing its last writes"));
	facts[3].copied.offset = 500;
	ck_assert(has_data());
	ck_assert(answer.by_label);
	strcpy(facts[3].label.server, "s1");
	ck_assert(refused("its old server is unreachable, and the new one holds keys"));
}
END_TEST

START_TEST(labels_of_others)
{
	facts[3].has_label = true;
	facts[3].label = (struct label){ .cluster = "c", .pool = "other", .server = "x" };
	ck_assert(refused("s2: it belongs to pool other of this fleet"));
	facts[3].label = (struct label){ .cluster = "c", .pool = "p", .server = "x", .epoch = 9 };
	ck_assert(refused("s2: it was used with a later ring, of epoch 9"));
}
END_TEST

int main(void)
{
	Suite *s = suite_create("target_check");
	TCase *t = tcase_create("rules");
	tcase_add_checked_fixture(t, setup, NULL);
	tcase_add_test(t, targets_are_as_good_as_sources);
	tcase_add_test(t, a_target_without_bgsave_needs_an_aof_if_a_source_saves);
	tcase_add_test(t, sources_are_waited_for);
	tcase_add_test(t, the_new_box_has_the_data);
	tcase_add_test(t, labels_of_others);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_ENV);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
