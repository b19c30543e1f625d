/* The reader of `lru_crawler metadump`. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/proto/memcached/metadump.h"

START_TEST(a_line_has_a_key_and_its_numbers)
{
	struct metadump_item item;
	ck_assert(metadump_read(
	    SLICE("key=a%20b%00%fF exp=1795258999 la=17 cas=9 fetch=no cls=1 size=67\n"), &item));
	ck_assert(slice_eq((struct slice){ item.key, item.key_bytes }, SLICE("a b\0\xff")));
	ck_assert(item.expires_s == 1795258999 && item.cas == 9 && item.size_bytes == 67);
	ck_assert(metadump_read(SLICE("key=cas=5 exp=-1 la=17\r\n"), &item));
	ck_assert(item.key_bytes == 5 && item.expires_s == 0 && item.cas == 0 &&
		  item.size_bytes == 0);
}
END_TEST

START_TEST(a_broken_line_names_no_key)
{
	static const char *const lines[] = { "",
					     "OK\r\n",
					     "key=",
					     "key= exp=-1\n",
					     "key=a\n",
					     "key=a%2 exp=-1\n",
					     "key=%zz exp=-1\n" };
	struct metadump_item item;
	for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++)
		ck_assert_msg(!metadump_read(slice_of(lines[i]), &item), "%s", lines[i]);
}
END_TEST

START_TEST(a_key_has_a_limit)
{
	char line[MC_KEY_MAX + 32];
	struct metadump_item item;
	snprintf(line, sizeof(line), "key=%0*d exp=-1\n", MC_KEY_MAX, 0);
	ck_assert(metadump_read(slice_of(line), &item));
	ck_assert_uint_eq(item.key_bytes, MC_KEY_MAX);
	snprintf(line, sizeof(line), "key=%0*d exp=-1\n", MC_KEY_MAX + 1, 0);
	ck_assert(!metadump_read(slice_of(line), &item));
}
END_TEST

START_TEST(the_last_line_says_whether_to_try_again)
{
	static const struct {
		const char *line;
		enum metadump_end end;
	} cases[] = {
		{ "END\r\n", METADUMP_COMPLETE },
		{ "NOTSTARTED no items to crawl\r\n", METADUMP_COMPLETE },
		{ "BUSY currently processing crawler request\r\n", METADUMP_BUSY },
		{ "ERROR locked try again later\r\n", METADUMP_DELAYED },
		{ "SERVER_ERROR out of memory\r\n", METADUMP_DELAYED },
		{ "ERROR metadump not allowed\r\n", METADUMP_REFUSED },
		{ "BADCLASS invalid class id\r\n", METADUMP_REFUSED },
		{ "ERROR\r\n", METADUMP_REFUSED },
		{ "", METADUMP_REFUSED },
	};
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		ck_assert_msg(metadump_end_of(slice_of(cases[i].line)) == cases[i].end, "%s",
			      cases[i].line);
}
END_TEST

int main(void)
{
	Suite *s = suite_create("metadump");
	TCase *c = tcase_create("read");
	tcase_add_test(c, a_line_has_a_key_and_its_numbers);
	tcase_add_test(c, a_broken_line_names_no_key);
	tcase_add_test(c, a_key_has_a_limit);
	tcase_add_test(c, the_last_line_says_whether_to_try_again);
	suite_add_tcase(s, c);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}
