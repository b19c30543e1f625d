/* The watches of a session have limits, and every path without one is polled. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "agent/store/zk_watches.h"

enum { PATH_BYTES = 96, LENGTH_BYTES = 4, PACKET_MAX = 1024 * 1024, PATH_COUNT = 20000 };

static struct zk_watches *watches;
static unsigned removed, changed;

static void on_remove(void *ctx, enum zk_watch_kind kind, const char *path)
{
	(void)ctx, (void)kind, (void)path;
	removed++;
}

static void on_change(void *ctx, const char *path)
{
	(void)ctx, (void)path;
	changed++;
}

static void setup(void)
{
	removed = changed = 0;
	watches = zk_watches_new(&(struct zk_watches_events){ on_remove, on_change, NULL });
}

static void teardown(void)
{
	zk_watches_free(&watches);
}

/* Asks for `count` paths of PATH_BYTES, each in a folder of its own. Returns how many got a watch.
 */
static unsigned admit_pools(unsigned first, unsigned count)
{
	char path[PATH_BYTES + 1];
	unsigned admitted = 0;
	for (unsigned i = first; i < first + count; i++) {
		snprintf(path, sizeof(path), "/pools/%083u/state", i);
		admitted += zk_watches_admit(watches, ZK_WATCH_DATA, path);
	}
	return admitted;
}

static void tick_until_settled(void)
{
	for (unsigned i = 0; i < PATH_COUNT / ZK_POLLS_PER_TICK; i++) zk_watches_tick(watches);
}

START_TEST(all_watches_fit_into_one_packet)
{
	const unsigned admitted = admit_pools(0, PATH_COUNT);
	ck_assert_uint_lt(admitted, PACKET_MAX / (PATH_BYTES + LENGTH_BYTES));
	ck_assert_uint_eq(admit_pools(0, PATH_COUNT), admitted);
	zk_watches_tick(watches);
	ck_assert_uint_eq(changed, ZK_POLLS_PER_TICK);
	tick_until_settled();
	ck_assert_uint_eq(changed, PATH_COUNT - admitted);
	ck_assert_uint_eq(removed, 0);
}
END_TEST

START_TEST(a_full_folder_keeps_no_other_from_its_watches)
{
	char path[PATH_BYTES];
	for (unsigned i = 0; i <= ZK_WATCHES_PER_FOLDER; i++) {
		snprintf(path, sizeof(path), "/agents/%u", i);
		ck_assert(zk_watches_admit(watches, ZK_WATCH_DATA, path) ==
			  (i < ZK_WATCHES_PER_FOLDER));
	}
	ck_assert(zk_watches_admit(watches, ZK_WATCH_CHILDREN, "/agents"));
	zk_watches_forget(watches, ZK_WATCH_DATA, "/agents/0");
	ck_assert(zk_watches_admit(watches, ZK_WATCH_DATA, path));
}
END_TEST

START_TEST(watches_that_have_doubled_are_removed_and_reported)
{
	admit_pools(0, ZK_WATCHES_SPARE);
	tick_until_settled();
	admit_pools(0, 3 * ZK_WATCHES_SPARE);
	zk_watches_tick(watches);
	ck_assert_uint_eq(removed, 0);
	const unsigned count = admit_pools(0, 3 * ZK_WATCHES_SPARE + 1);
	tick_until_settled();
	ck_assert_uint_eq(removed, count);
	ck_assert_uint_eq(changed, count);
}
END_TEST

int main(void)
{
	Suite *s = suite_create("zk_watches");
	TCase *t = tcase_create("zk_watches");
	tcase_add_checked_fixture(t, setup, teardown);
	tcase_add_test(t, all_watches_fit_into_one_packet);
	tcase_add_test(t, a_full_folder_keeps_no_other_from_its_watches);
	tcase_add_test(t, watches_that_have_doubled_are_removed_and_reported);
	suite_add_tcase(s, t);
	SRunner *runner = srunner_create(s);
	srunner_run_all(runner, CK_NORMAL);
	const int failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	return failed != 0;
}
