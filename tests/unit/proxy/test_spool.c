/* Deletes that a worker has put off: spool_keep_note(). */
#include "proxy/spool/spool.h"

#include <check.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "proxy/core/core.h"

static char folder[64];
static struct core core;

static void set_up(void)
{
	snprintf(folder, sizeof(folder), "/tmp/test_spool.XXXXXX");
	ck_assert_ptr_nonnull(mkdtemp(folder));
	core = (struct core){ .spool = spool_open(folder, SPOOL_AS2, 1) };
	ck_assert(io_loop_init(&core.loop));
}

/* As if all deletes were sent. Returns the number of files. */
static size_t remove_files(void)
{
	char pattern[80];
	glob_t found = { 0 };
	snprintf(pattern, sizeof(pattern), "%s/*.deletes", folder);
	glob(pattern, 0, NULL, &found);
	const size_t count = found.gl_pathc;
	for (size_t i = 0; i < count; i++) ck_assert_int_eq(unlink(found.gl_pathv[i]), 0);
	globfree(&found);
	return count;
}

static void tear_down(void)
{
	spool_end_worker(&core);
	spool_free(&core.spool);
	io_loop_fini(&core.loop);
	ck_assert_int_eq(rmdir(folder), 0);
}

static struct kept_delete delete_at(uint16_t port)
{
	const struct server_spec server = { .endpoint = { "127.0.0.1", port } };
	struct kept_delete d;
	kept_delete_init(&d, "rack", &server, SLICE("key"));
	return d;
}

static void miss_write(uint16_t port)
{
	const struct kept_delete d = delete_at(port);
	const uint32_t note = spool_note(&core, &d);
	ck_assert_uint_ne(note, 0);
	spool_keep_note(&core, note, &d);
}

static bool has_deletes(uint16_t port)
{
	const struct kept_delete d = delete_at(port);
	return spool_has_deletes(core.spool, &d);
}

/* Otherwise two servers that have missed the same write could confirm each other's old value. */
START_TEST(a_server_has_deletes_before_they_are_in_its_file)
{
	miss_write(1);
	miss_write(2);
	ck_assert_uint_eq(remove_files(), 0);
	ck_assert(has_deletes(1) && has_deletes(2) && !has_deletes(3));
	io_loop_turn(&core.loop);
	ck_assert(has_deletes(1) && has_deletes(2) && !has_deletes(3));
	ck_assert_uint_eq(remove_files(), 2);
	ck_assert(!has_deletes(1) && !has_deletes(2));
}
END_TEST

int main(void)
{
	Suite *s = suite_create("spool");
	TCase *t = tcase_create("spool");
	tcase_add_checked_fixture(t, set_up, tear_down);
	tcase_add_test(t, a_server_has_deletes_before_they_are_in_its_file);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
