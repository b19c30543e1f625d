/* Which Sentinels count: new ones are followed, and a stale one leads nobody back. */
#include <check.h>

#include "common/client/sentinel_choice.h"

enum { SILENT = 0, OLD = 1, OURS = 2, NEW = 3 }; /* ports of masters */
enum { NEVER_MS = 60000 };

struct word {
	uint16_t master;
	uint64_t epoch;
};

static struct sentinel_choice choice;
static uint64_t now_us;

static void hear(const struct word *words, uint32_t count, enum master_state state)
{
	struct sentinel_probe sentinels[3] = { 0 };
	for (uint32_t i = 0; i < count; i++) {
		if (words[i].master != SILENT)
			sentinels[i].master = (struct endpoint){ (char *)"h", words[i].master };
		sentinels[i].epoch = words[i].epoch;
	}
	sentinel_choice_hear(&choice, sentinels, count, state, now_us);
}

/* The Sentinels say the same every 100 ms. */
static uint32_t ms_until_change(const struct word *words, uint32_t count, enum master_state state)
{
	const struct word before = { choice.master.port, choice.epoch };
	for (uint32_t ms = 0; ms < NEVER_MS; ms += 100, now_us += 100000) {
		hear(words, count, state);
		if (choice.master.port != before.master || choice.epoch != before.epoch) return ms;
	}
	return NEVER_MS;
}

/* One failover has led from OLD to OURS. */
static void setup(void)
{
	now_us = 1;
	hear(&(struct word){ OLD, 1 }, 1, MASTER_SILENT);
	hear(&(struct word){ OURS, 2 }, 1, MASTER_WORKS);
}

static void teardown(void)
{
	sentinel_choice_fini(&choice);
}

static const struct {
	uint32_t count;
	struct word words[3];
	enum master_state state;
	uint32_t after_ms; /* the first word is followed */
} rows[] = {
	{ 3, { { NEW, 3 }, { OURS, 2 }, { OURS, 2 } }, MASTER_WORKS, 0 },
	/* All were set up anew. */
	{ 3, { { NEW, 0 }, { NEW, 0 }, { NEW, 0 } }, MASTER_SILENT, 3000 },
	{ 3, { { NEW, 0 }, { NEW, 0 }, { NEW, 0 } }, MASTER_WORKS, 3000 },
	{ 3, { { OLD, 0 }, { OLD, 0 }, { OLD, 0 } }, MASTER_SILENT, 3000 },
	{ 3, { { OLD, 0 }, { OLD, 0 }, { OLD, 0 } }, MASTER_IS_REPLICA, 0 },
	{ 3, { { OURS, 0 }, { OURS, 0 }, { OURS, 0 } }, MASTER_WORKS, 0 },
	{ 1, { { NEW, 0 } }, MASTER_SILENT, 3000 },
	/* Most were. */
	{ 3, { { NEW, 0 }, { SILENT, 0 }, { NEW, 0 } }, MASTER_SILENT, 10000 },
	{ 3, { { NEW, 0 }, { SILENT, 0 }, { NEW, 0 } }, MASTER_WORKS, 10000 },
	{ 3, { { NEW, 2 }, { SILENT, 0 }, { NEW, 2 } }, MASTER_WORKS, 10000 },
	{ 3, { { OURS, 0 }, { SILENT, 0 }, { OURS, 0 } }, MASTER_WORKS, 10000 },
	{ 3, { { NEW, 0 }, { OURS, 2 }, { NEW, 0 } }, MASTER_SILENT, 10000 },
	/* Two have not heard of the failover. */
	{ 3, { { OLD, 1 }, { OURS, 2 }, { OLD, 1 } }, MASTER_WORKS, NEVER_MS },
	/* One is stale. */
	{ 3, { { OLD, 1 }, { OURS, 2 }, { OURS, 2 } }, MASTER_SILENT, NEVER_MS },
	{ 3, { { OLD, 1 }, { SILENT, 0 }, { SILENT, 0 } }, MASTER_SILENT, NEVER_MS },
	{ 3, { { OLD, 2 }, { SILENT, 0 }, { SILENT, 0 } }, MASTER_SILENT, NEVER_MS },
	{ 2, { { OLD, 0 }, { SILENT, 0 } }, MASTER_IS_REPLICA, NEVER_MS },
	{ 1, { { OLD, 1 } }, MASTER_SILENT, NEVER_MS },
};

START_TEST(who_is_followed_and_when)
{
	ck_assert_uint_eq(ms_until_change(rows[_i].words, rows[_i].count, rows[_i].state),
			  rows[_i].after_ms);
	if (rows[_i].after_ms == NEVER_MS) return;
	ck_assert_uint_eq(choice.master.port, rows[_i].words[0].master);
	ck_assert_uint_eq(choice.epoch, rows[_i].words[0].epoch);
}
END_TEST

START_TEST(an_agreement_that_breaks_begins_anew)
{
	const struct word all[] = { { OLD, 0 }, { OLD, 0 }, { OLD, 0 } };
	hear(all, 3, MASTER_WORKS);
	now_us += 2900000;
	hear((struct word[]){ { OLD, 0 }, { OURS, 2 }, { OURS, 2 } }, 3, MASTER_WORKS);
	ck_assert_uint_eq(ms_until_change(all, 3, MASTER_WORKS), 3000);
}
END_TEST

static void hand_over(void)
{
	struct sentinel_choice next = { 0 };
	json_t *memory = json_object();
	sentinel_choice_save(&choice, memory);
	sentinel_choice_set(&next, &choice.master, choice.epoch);
	sentinel_choice_recall(&next, memory);
	json_decref(memory);
	sentinel_choice_fini(&choice);
	choice = next;
}

START_TEST(an_outvoted_sentinel_counts_only_after_it_has_agreed)
{
	ms_until_change((struct word[]){ { NEW, 0 }, { NEW, 0 }, { SILENT, 0 } }, 3, MASTER_WORKS);
	hand_over();
	const struct word back[] = { { SILENT, 0 }, { SILENT, 0 }, { OURS, 2 } };
	ck_assert_uint_eq(ms_until_change(back, 3, MASTER_SILENT), NEVER_MS);
	hear((struct word[]){ { NEW, 0 }, { NEW, 0 }, { NEW, 0 } }, 3, MASTER_WORKS);
	ck_assert_uint_eq(ms_until_change(back, 3, MASTER_SILENT), 0);
}
END_TEST

START_TEST(the_next_process_knows_the_former_masters)
{
	hand_over();
	ck_assert_uint_eq(ms_until_change(&(struct word){ OLD, 1 }, 1, MASTER_SILENT), NEVER_MS);
}
END_TEST

int main(void)
{
	Suite *s = suite_create("sentinel_choice");
	TCase *tc = tcase_create("sentinel_choice");
	tcase_add_checked_fixture(tc, setup, teardown);
	tcase_add_loop_test(tc, who_is_followed_and_when, 0, sizeof(rows) / sizeof(*rows));
	tcase_add_test(tc, an_agreement_that_breaks_begins_anew);
	tcase_add_test(tc, an_outvoted_sentinel_counts_only_after_it_has_agreed);
	tcase_add_test(tc, the_next_process_knows_the_former_masters);
	suite_add_tcase(s, tc);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
