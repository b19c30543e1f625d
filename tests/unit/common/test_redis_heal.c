/* Which copy of a key is right, by the notes and the marks of restarts. */
#include <check.h>
#include <stdlib.h>

#include "common/proto/redis/redis_heal.h"

#define NONE HEAL_NO_SOURCE

/* Three racks; sets have a bit for each. */
static const struct {
	struct heal_copy copies[3];
	uint32_t seen, holders, restarted, source, targets, emptied;
} cases[] = {
	/* No note: nothing is written, whatever differs. */
	{ { { 1, 1, 0, 0 }, { 2, 1, 0, 0 }, { 2, 1, 0, 0 } }, 7, 0, 0, 1, 0, 0 },
	/* A note beats a majority, also for a key that is deleted. */
	{ { { 0, 0, 0, 0 }, { 2, 1, 9, 0 }, { 2, 1, 9, 0 } }, 7, 1, 0, 0, 6, 0 },
	/* The holder is the source, and a rack that no note names is left alone. */
	{ { { 1, 9, 0, 0 }, { 2, 1, 0, 0 }, { 3, 1, 9, 0 } }, 7, 2, 0, 1, 4, 0 },
	/* All lack a write: the latest write stays, but only when all racks answer. */
	{ { { 1, 1, 8, 0 }, { 2, 1, 5, 0 }, { 3, 1, 9, 0 } }, 7, 7, 0, 1, 5, 0 },
	{ { { 1, 1, 8, 0 }, { 2, 1, 5, 0 }, { 0, 0, 0, 0 } }, 3, 3, 0, NONE, 0, 0 },
	/* Emptied stores have no vote, and are no source for a rack that is behind. */
	{ { { 0, 0, 0, 0 }, { 0, 0, 0, 0 }, { 3, 1, 0, 0 } }, 7, 0, 3, 2, 3, 0 },
	{ { { 0, 0, 0, 0 }, { 0, 0, 0, 0 }, { 3, 1, 0, 0 } }, 7, 0, 7, 2, 3, 0 },
	{ { { 0, 0, 0, 0 }, { 2, 1, 5, 0 }, { 0, 0, 0, 0 } }, 3, 0, 1, NONE, 0, 0 },
	/* A restarted store that still has its note has its data, too. */
	{ { { 1, 1, 0, 0 }, { 2, 9, 5, 0 }, { 2, 9, 5, 0 } }, 7, 1, 1, 0, 6, 0 },
	/* A restarted store with an old snapshot does not bring a deleted key back. */
	{ { { 1, 1, 0, 0 }, { 0, 0, 0, 0 }, { 0, 0, 0, 0 } }, 7, 0, 1, 1, 1, 0 },
	/* Nor does a note in that snapshot, while a rack is neither named nor restarted. */
	{ { { 1, 1, 0, 0 }, { 2, 1, 0, 0 }, { 2, 1, 9, 0 } }, 7, 1, 1, 1, 5, 0 },
	/* What an emptied store has added does not replace a whole key; but a new key stays ... */
	{ { { 1, 1, 0, 0 }, { 2, 9, 8, 0 }, { 2, 9, 8, 0 } }, 7, 1, 1, 1, 5, 1 },
	{ { { 1, 1, 0, 0 }, { 0, 0, 2, 0 }, { 0, 0, 2, 0 } }, 7, 1, 1, 0, 6, 1 },
	/* ... and so does a new value, or a change in a store that has loaded its data. */
	{ { { 1, 1, 0, 0 }, { 2, 9, 9, 0 }, { 2, 9, 9, 0 } }, 7, 1, 1, 0, 6, 1 },
	{ { { 1, 1, 0, 0 }, { 2, 9, 2, 0 }, { 2, 9, 2, 0 } }, 7, 1, 1, 0, 6, 0 },
	/* Emptied stores that have run a write do not outvote the one that has kept the key. */
	{ { { 1, 1, 0, 0 }, { 1, 1, 0, 0 }, { 3, 9, 0, 0 } }, 7, 0, 7, 2, 3, 3 },
};

START_TEST(the_source_is_the_copy_that_lacks_nothing)
{
	const struct heal_evidence e = { cases[_i].copies,
					 7,
					 cases[_i].seen,
					 cases[_i].holders,
					 cases[_i].restarted,
					 cases[_i].emptied,
					 0,
					 0 };
	const struct heal_verdict v = heal_judge(&e);
	ck_assert_uint_eq(v.source, cases[_i].source);
	ck_assert_uint_eq(v.targets, cases[_i].targets);
}
END_TEST

START_TEST(the_source_has_a_dump_that_all_can_read)
{
	const struct heal_copy copies[] = { { 1, 9, 0, 12 }, { 2, 8, 0, 10 }, { 0, 0, 0, 0 } };
	const struct heal_evidence e = { .copies = copies, .all = 7, .seen = 7, .restarted = 4 };
	ck_assert_uint_eq(heal_judge(&e).source, 1);
}
END_TEST

START_TEST(a_note_begins_with_its_stamp)
{
	ck_assert_uint_eq(heal_stamp_of(SLICE("1700000000000:ab")), 1700000000000);
	ck_assert_uint_eq(heal_stamp_of(SLICE("x:1")), 0);
	ck_assert_uint_eq(heal_stamp_of(SLICE("17")), 0);
	ck_assert_uint_eq(heal_stamp_of((struct slice){ 0 }), 0);
}
END_TEST

int main(void)
{
	Suite *s = suite_create("redis_heal");
	TCase *c = tcase_create("judge");
	tcase_add_loop_test(c, the_source_is_the_copy_that_lacks_nothing, 0,
			    sizeof(cases) / sizeof(cases[0]));
	tcase_add_test(c, the_source_has_a_dump_that_all_can_read);
	tcase_add_test(c, a_note_begins_with_its_stamp);
	suite_add_tcase(s, c);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}
