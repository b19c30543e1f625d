#include "common/base/saved_log.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/log.h"

enum { DAY_S = 86400 };

static char dir[64], path[128], old[128], large[SAVED_LOG_MIN_BYTES + 1];
static struct saved_log file;
static struct scratch changes;
static struct err_at at;
static uint64_t age_s;

static void setup(void)
{
	log_level_set(LOG_LEVEL_CRIT);
	snprintf(dir, sizeof(dir), "/tmp/twinring-saved-XXXXXX");
	ck_assert_ptr_nonnull(mkdtemp(dir));
	snprintf(path, sizeof(path), "%s/file", dir);
	snprintf(old, sizeof(old), "%s/file.old", dir);
	memset(large, 'x', SAVED_LOG_MIN_BYTES);
	file = (struct saved_log){ 0 };
	for (int i = 0; i < 2; i++)
		ck_assert_int_eq(saved_log_write(&file, path, slice_of(large), &at), ERR_NONE);
}

static void teardown(void)
{
	unlink(path);
	unlink(old);
	rmdir(dir);
	scratch_fini(&changes);
}

static bool take(void *ctx, struct slice text, bool is_change)
{
	(void)ctx;
	if (is_change) scratch_puts(&changes, text);
	return true;
}

/* Are these all changes of the file, one after the other? */
static bool has_changes(const char *expected)
{
	const struct saved_log_reader reader = { take, NULL };
	struct saved_log fresh = { 0 };
	scratch_clear(&changes);
	ck_assert_int_eq(saved_log_read(&fresh, path, SAVED_NEWEST, &reader, &age_s, &at),
			 ERR_NONE);
	return changes.n == strlen(expected) &&
	       (changes.n == 0 || slice_eq(scratch_slice(&changes), slice_of(expected)));
}

START_TEST(changes_are_read_in_order_and_older_programs_read_nothing)
{
	ck_assert(saved_log_append(&file, path, SLICE("one\n")));
	ck_assert(saved_log_append(&file, path, SLICE("two")));
	ck_assert(has_changes("one\ntwo") && age_s < DAY_S);
	ck_assert_int_eq(saved_read(path, SAVED_NEWEST, &changes, NULL, &at), ERR_INVALID);
	ck_assert_int_eq(saved_read(path, SAVED_BEFORE, &changes, NULL, &at), ERR_UNKNOWN_NAME);
}
END_TEST

START_TEST(a_cut_change_makes_the_file_old)
{
	ck_assert(saved_log_append(&file, path, SLICE("one")));
	const size_t first = file.file_bytes;
	ck_assert(saved_log_append(&file, path, SLICE("two")));
	for (size_t size = file.file_bytes - 1; size > first; size--) {
		ck_assert_int_eq(truncate(path, (off_t)size), 0);
		ck_assert(has_changes("one") && age_s > DAY_S);
	}
}
END_TEST

START_TEST(changes_grow_no_larger_than_the_body)
{
	const struct slice change = { large, SAVED_LOG_MIN_BYTES / 3 };
	ck_assert(saved_log_append(&file, path, change));
	ck_assert(saved_log_append(&file, path, change));
	ck_assert(!saved_log_append(&file, path, change));
	ck_assert(!saved_log_append(&file, path, SLICE("after a gap")));
	ck_assert_int_eq(saved_log_write(&file, path, SLICE("small"), &at), ERR_NONE);
	ck_assert(!saved_log_append(&file, path, SLICE("x")));
}
END_TEST

START_TEST(a_file_of_somebody_else_gets_no_change)
{
	struct saved_log before = file;
	ck_assert_int_eq(saved_write(path, slice_of(large), &at), ERR_NONE);
	ck_assert(!saved_log_append(&file, path, SLICE("x")));
	unlink(path);
	ck_assert(!saved_log_append(&before, path, SLICE("x")));
	ck_assert_int_ne(access(path, F_OK), 0);
}
END_TEST

int main(void)
{
	Suite *s = suite_create("saved_log");
	TCase *t = tcase_create("saved_log");
	tcase_set_timeout(t, 60);
	tcase_add_checked_fixture(t, setup, teardown);
	tcase_add_test(t, changes_are_read_in_order_and_older_programs_read_nothing);
	tcase_add_test(t, a_cut_change_makes_the_file_old);
	tcase_add_test(t, changes_grow_no_larger_than_the_body);
	tcase_add_test(t, a_file_of_somebody_else_gets_no_change);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_ENV);
	const int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
