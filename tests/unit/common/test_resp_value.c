/* Reading the values inside a reply, writing commands, and the lengths in the constants. */
#include <check.h>
#include <stdlib.h>

#include "common/proto/redis/codec_resp.h"

#define assert_bytes(got, literal) ck_assert(slice_eq(got, SLICE(literal)))

START_TEST(a_cursor_takes_each_element_once)
{
	struct resp_cursor c;
	ck_assert(resp_enter(SLICE("*3\r\n$1\r\na\r\n*1\r\n:2\r\n$-1\r\n+NEXT\r\n"), &c));
	ck_assert_uint_eq(c.left, 3);
	assert_bytes(resp_text(resp_next(&c)), "a");
	assert_bytes(resp_next(&c), "*1\r\n:2\r\n");
	ck_assert(resp_is_nil(resp_next(&c)));
	ck_assert_uint_eq(c.left, 0);
	ck_assert_uint_eq(resp_next(&c).n, 0);
}
END_TEST

static const char *const no_arrays[] = { "",	   "*-1\r\n",	 "_\r\n", "-ERR no\r\n",
					 ":1\r\n", "$1\r\n*\r\n" };

START_TEST(other_values_have_no_elements)
{
	const struct slice value = slice_of(no_arrays[_i]);
	struct resp_cursor c = { SLICE("old"), 7 };
	ck_assert(!resp_enter(value, &c));
	ck_assert_uint_eq(c.left, 0);
	ck_assert_uint_eq(resp_elements(value).n, 0);
	ck_assert_uint_eq(resp_contents(value).n, 0);
	ck_assert_uint_eq(resp_element(value, 0).n, 0);
	ck_assert_uint_eq(resp_member(value, SLICE("a")).n, 0);
}
END_TEST

START_TEST(an_element_is_found_behind_attributes)
{
	const struct slice array = SLICE("|1\r\n+a\r\n+b\r\n*2\r\n:1\r\n:-2\r\n");
	int64_t number = 0;
	ck_assert(resp_integer(resp_element(array, 1), &number));
	ck_assert_int_eq(number, -2);
	ck_assert_uint_eq(resp_element(array, 2).n, 0);
}
END_TEST

START_TEST(a_member_is_found_by_its_name_only)
{
	const struct slice array = SLICE("*4\r\n$1\r\na\r\n$1\r\nb\r\n$1\r\nb\r\n:2\r\n");
	const struct slice map = SLICE("%2\r\n$1\r\na\r\n$1\r\nb\r\n$1\r\nb\r\n:2\r\n");
	assert_bytes(resp_member(array, SLICE("b")), ":2\r\n");
	assert_bytes(resp_member(map, SLICE("b")), ":2\r\n");
	ck_assert_uint_eq(resp_member(map, SLICE("c")).n, 0);
}
END_TEST

START_TEST(a_command_may_have_any_bytes)
{
	struct scratch out = { 0 };
	resp_put_command(&out, RESP_WORDS(SLICE("SET"), SLICE("a\0\r\n"), SLICE("")));
	resp_put_strings(&out, RESP_STRINGS("GET", "key"));
	assert_bytes(scratch_slice(&out), "*3\r\n$3\r\nSET\r\n$4\r\na\0\r\n\r\n$0\r\n\r\n"
					  "*2\r\n$3\r\nGET\r\n$3\r\nkey\r\n");
	scratch_fini(&out);
}
END_TEST

static const struct {
	const char *constant, *words[4];
} requests[] = {
	{ RESP_REQUEST_PING, { "PING" } },
	{ RESP_REQUEST_TIME, { "TIME" } },
	{ RESP_REQUEST_INFO, { "INFO" } },
	{ RESP_REQUEST_INFO_REPLICATION, { "INFO", "replication" } },
	{ RESP_REQUEST_CLIENT_INFO, { "CLIENT", "INFO" } },
	{ RESP_REQUEST_FLUSHDB, { "FLUSHDB" } },
	{ RESP_REQUEST_UNWATCH, { "UNWATCH" } },
	{ RESP_REQUEST_MULTI, { "MULTI" } },
	{ RESP_REQUEST_EXEC, { "EXEC" } },
	{ RESP_REQUEST_SCRIPT_EXISTS_0, { "SCRIPT", "EXISTS", "0" } },
	{ RESP_REQUEST_GET_COPIES, { "GET", REDIS_COPIES_KEY } },
	{ RESP_REQUEST_PUBLISH_COPIES, { "PUBLISH", REDIS_COPIES_KEY, "" } },
	{ RESP_REQUEST_INCR_PROGRESS, { "INCR", REDIS_PROGRESS_KEY } },
};

START_TEST(a_constant_has_the_right_lengths)
{
	struct scratch out = { 0 };
	resp_put_strings(&out, requests[_i].words);
	ck_assert(slice_eq(scratch_slice(&out), slice_of(requests[_i].constant)));
	scratch_fini(&out);
}
END_TEST

int main(void)
{
	Suite *s = suite_create("resp_value");
	TCase *c = tcase_create("values");
	tcase_add_test(c, a_cursor_takes_each_element_once);
	tcase_add_loop_test(c, other_values_have_no_elements, 0,
			    sizeof(no_arrays) / sizeof(no_arrays[0]));
	tcase_add_test(c, an_element_is_found_behind_attributes);
	tcase_add_test(c, a_member_is_found_by_its_name_only);
	tcase_add_test(c, a_command_may_have_any_bytes);
	tcase_add_loop_test(c, a_constant_has_the_right_lengths, 0,
			    sizeof(requests) / sizeof(requests[0]));
	suite_add_tcase(s, c);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}
