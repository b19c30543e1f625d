/* Which replica of a key is right: common/proto/redis/redis_heal.h. Rack 0 is the target. */
#include <check.h>
#include <stdlib.h>

#include "common/proto/redis/redis_heal.h"

#define NONE HEAL_NO_SOURCE

enum {
	MISSED = HINT_MISSED,
	SET = HINT_MISSED | HINT_REPLACED,
	DEL = SET | HINT_DELETED,
	SECOND = 2, /* sets of racks */
	THIRD = 4,
	BOTH = 6,
};

static const struct rule_case {
	const char *name;
	struct heal_evidence e;
	struct {
		uint32_t holder, named;
		unsigned kinds;
	} hints[4];
	uint32_t proven, likely;
} cases[] = {
	/* clang-format off */
	{ "no note", { .digests = { 1, 2, 2 } }, { { 0 } }, NONE, 1 },
	{ "a missed write", { .digests = { 1, 2, 2 } }, { { 1, 0, MISSED }, { 2, 0, MISSED } }, 1, 1 },
	{ "a missed delete", { .digests = { 1, 0, 0 } }, { { 1, 0, DEL } }, 1, 1 },
	{ "two racks have missed it", { .digests = { 1, 1, 2 } },
	  { { 2, 0, MISSED }, { 2, 1, MISSED } }, 2, 2 },
	{ "each has missed one", { .digests = { 1, 2, 2 } },
	  { { 1, 0, SET }, { 0, 1, SET }, { 0, 2, SET } }, NONE, 1 },
	{ "whole racks disagree", { .digests = { 1, 2, 3 } },
	  { { 1, 0, MISSED }, { 2, 0, MISSED } }, NONE, 1 },
	{ "an old note", { .digests = { 1, 2, 2 } }, { { 1, 0, HINT_OLD } }, NONE, 2 },
	{ "a missed lock", { .digests = { 0, 2, 2 } }, { { 1, 0, HINT_CREATED } }, 1, 1 },
	{ "another lock", { .digests = { 1, 2, 2 } }, { { 1, 0, HINT_CREATED } }, NONE, 1 },
	{ "a doubt", { .digests = { 1, 2, 2 } }, { { 1, 0, HINT_UNVERIFIED } }, NONE, 1 },
	{ "a flagged holder", { .digests = { 1, 2, 3 }, .barred = SECOND }, { { 1, 0, SET } }, NONE, 2 },
	{ "a failed write yields", { .digests = { 1, 2, 2 } },
	  { { 1, 0, MISSED }, { 0, 1, HINT_FAILED }, { 0, 2, HINT_FAILED } }, 1, 1 },
	{ "only failed writes", { .digests = { 1, 2, 2 } },
	  { { 1, 0, HINT_FAILED }, { 0, 1, HINT_FAILED }, { 0, 2, HINT_FAILED } }, NONE, 1 },
	{ "a failed pop", { .digests = { 1, 2, 2 } },
	  { { 1, 0, MISSED }, { 1, 1, HINT_UNVERIFIED }, { 2, 2, HINT_UNVERIFIED } }, NONE, 1 },
	{ "restarted: a part", { .digests = { 1, 2, 2 }, .restarted = BOTH }, { { 1, 0, MISSED } },
	  NONE, 1 },
	{ "restarted: all", { .digests = { 1, 2, 2 }, .restarted = BOTH }, { { 1, 0, SET } }, 1, 1 },
	{ "restarted beside whole", { .digests = { 1, 2, 3 }, .restarted = SECOND },
	  { { 1, 0, MISSED }, { 2, 0, MISSED } }, 2, 2 },
	{ "evicting: a part", { .digests = { 1, 2, 2 }, .evicting = BOTH }, { { 1, 0, MISSED } },
	  NONE, 1 },
	{ "evicting: a new key", { .digests = { 0, 2, 2 }, .evicting = BOTH }, { { 1, 0, MISSED } },
	  1, 1 },
	{ "evicted", { .digests = { 1, 0, 0 }, .evicting = BOTH }, { { 1, 0, SET } }, NONE, NONE },
	{ "evicted in one", { .digests = { 1, 0, 2 }, .evicting = BOTH },
	  { { 1, 0, SET }, { 2, 0, SET } }, 2, 2 },
	{ "its holder has evicted it", { .digests = { 0, 0, 2 }, .evicting = BOTH }, { { 1, 0, SET } },
	  2, 2 },
	{ "evicting: deleted", { .digests = { 1, 0, 0 }, .evicting = BOTH }, { { 1, 0, DEL } }, 1, 1 },
	{ "a tie goes to the key", { .digests = { 0, 0, 2 } }, { { 0 } }, NONE, 2 },
	{ "but not to a doubted one", { .digests = { 0, 0, 2 } }, { { 2, 2, HINT_UNVERIFIED } }, NONE, 1 },
	{ "emptied racks have no vote", { .digests = { 0, 1, 2 }, .filling = SECOND }, { { 0 } },
	  NONE, 2 },
	/* clang-format on */
};

START_TEST(the_source_has_all_writes)
{
	const struct rule_case *c = &cases[_i];
	struct heal_evidence e = c->e;
	bool is_majority;
	e.seen = 7;
	for (size_t i = 0; i < 4 && c->hints[i].kinds != 0; i++)
		heal_evidence_add(&e, c->hints[i].holder, c->hints[i].named, c->hints[i].kinds);
	ck_assert_msg(heal_proven_source(&e) == c->proven, "proof: %s", c->name);
	ck_assert_msg(heal_likely_source(&e, BOTH, &is_majority) == c->likely, "vote: %s", c->name);
}
END_TEST

START_TEST(an_unverified_replica_does_not_stop_a_majority)
{
	struct heal_evidence e = { .digests = { 1, 2, 2 }, .seen = 7 };
	bool is_majority;
	heal_evidence_add(&e, 1, 1, HINT_UNVERIFIED);
	ck_assert_uint_eq(heal_likely_source(&e, 7, &is_majority), 2);
	ck_assert(is_majority);
	heal_likely_source(&e, 1 | THIRD, &is_majority);
	ck_assert(!is_majority);
}
END_TEST

START_TEST(only_a_hint_of_this_run_is_proof)
{
	const struct slice run = SLICE("0123abcd9999");
	ck_assert_uint_eq(heal_hint_kinds(SLICE("34:mwd-0123abcd-x1"), run), DEL);
	ck_assert_uint_eq(heal_hint_kinds(SLICE("34:mwd-0123abce-x1"), run), HINT_OLD);
	ck_assert_uint_eq(heal_hint_kinds(SLICE("34:c-0123abce-x1"), run), HINT_UNVERIFIED);
	ck_assert_uint_eq(heal_hint_kinds(SLICE("3400000000001:1700000000000:ab1"), run), HINT_OLD);
	ck_assert_uint_eq(heal_hint_kinds(SLICE("34:f-0123abce-x1"), run), HINT_UNVERIFIED);
	ck_assert_uint_eq(heal_hint_kinds(SLICE("34:m-0123"), run), HINT_OLD);
	ck_assert_uint_eq(heal_hint_kinds(SLICE("34:"), run), HINT_OLD);
	ck_assert_uint_eq(heal_hint_kinds((struct slice){ 0 }, run), HINT_OLD);
}
END_TEST

int main(void)
{
	Suite *s = suite_create("redis_heal");
	TCase *c = tcase_create("rule");
	tcase_add_loop_test(c, the_source_has_all_writes, 0, sizeof(cases) / sizeof(cases[0]));
	tcase_add_test(c, an_unverified_replica_does_not_stop_a_majority);
	tcase_add_test(c, only_a_hint_of_this_run_is_proof);
	suite_add_tcase(s, c);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}
