/* The readers of INFO, SCAN and CLIENT LIST. */
#include <check.h>
#include <stdlib.h>

#include "common/proto/redis/redis_replies.h"

#define assert_bytes(got, literal) ck_assert(slice_eq(got, SLICE(literal)))

#define INFO                                                                             \
	"# Server\r\nconfig_file:\r\nexecutable:/run_id:x\r\nrun_id:abc\r\n\r\n"         \
	"# Persistence\r\nasync_loading:1\r\nloading_rdb:1\r\nloading:0\r\n\r\n"         \
	"# Replication\r\nslave_priority:100\r\n"                                        \
	"slave0:ip=::1,port=6380,state=online,offset=14,lag=2\r\n"                       \
	"slave1:ip=10.0.0.2,port=6381,state=wait_bgsave\r\n\r\n"                         \
	"# Modules\r\n\r\n# Keyspace\r\ndb0:keys=12,expires=1,avg_ttl=5,subexpiry=7\r\n" \
	"dbsize:9\r\ndb15:keys=3,expires=0\r\n"

START_TEST(a_field_is_found_by_its_whole_name)
{
	assert_bytes(redis_info_field(SLICE(INFO), SLICE("run_id")), "abc");
	assert_bytes(redis_info_field(SLICE(INFO), SLICE("loading")), "0");
	assert_bytes(redis_info_field(SLICE("role:master"), SLICE("role")), "master");
	ck_assert(redis_info_is(SLICE(INFO), "config_file", ""));
	ck_assert(!redis_info_is(SLICE(INFO), "run_id", "ab"));
	ck_assert(!redis_info_is(SLICE(INFO), "run", ""));
	ck_assert_uint_eq(redis_info_number(SLICE(INFO), "slave_priority"), 100);
	ck_assert_uint_eq(redis_info_number(SLICE(INFO), "slave"), 0);
	ck_assert_uint_eq(redis_info_number(SLICE("offset:-1"), "offset"), 0);
	ck_assert_ptr_null(redis_info_field((struct slice){ 0 }, SLICE("role")).p);
}
END_TEST

START_TEST(a_copied_field_is_cut_to_its_room)
{
	char text[3] = "?";
	ck_assert(!redis_info_copy(SLICE(INFO), "role", text, sizeof(text)));
	ck_assert_str_eq(text, "?");
	ck_assert(redis_info_copy(SLICE(INFO), "run_id", text, sizeof(text)));
	ck_assert_str_eq(text, "ab");
}
END_TEST

START_TEST(lines_without_a_colon_are_skipped)
{
	struct slice rest = SLICE("$30\r\n# Server\r\n\r\na:b:c\r\nlast:1");
	struct info_line line;
	ck_assert(redis_info_next(&rest, &line));
	assert_bytes(line.name, "a");
	assert_bytes(line.value, "b:c");
	ck_assert(redis_info_next(&rest, &line));
	assert_bytes(line.value, "1");
	ck_assert(!redis_info_next(&rest, &line));
}
END_TEST

START_TEST(a_section_ends_at_the_next_title)
{
	assert_bytes(redis_info_section(SLICE(INFO), "Persistence"),
		     "async_loading:1\r\nloading_rdb:1\r\nloading:0\r\n\r\n");
	assert_bytes(redis_info_section(SLICE(INFO), "Modules"), "\r\n");
	ck_assert_ptr_nonnull(redis_info_section(SLICE("# Keyspace\r\n"), "Keyspace").p);
	ck_assert_ptr_null(redis_info_section(SLICE(INFO), "Key").p);
}
END_TEST

START_TEST(the_text_is_the_same_in_both_dialects)
{
	assert_bytes(redis_info_text(SLICE("$5\r\na:1\r\n\r\n")), "a:1\r\n");
	assert_bytes(redis_info_text(SLICE("=9\r\ntxt:a:1\r\n\r\n")), "a:1\r\n");
	ck_assert_ptr_null(redis_info_text(SLICE("-NOPERM no\r\n")).p);
}
END_TEST

/* Redis 6 has no `rdb_saves`. The duration is -1 until a background save has ended. */
START_TEST(redis_6_shows_a_snapshot_by_the_duration_of_its_save)
{
	ck_assert(redis_info_shows_snapshot(SLICE("rdb_last_bgsave_time_sec:0\r\n")));
	ck_assert(redis_info_shows_snapshot(SLICE("rdb_last_bgsave_time_sec:12\r\n")));
	ck_assert(!redis_info_shows_snapshot(SLICE("rdb_last_bgsave_time_sec:-1\r\n")));
	ck_assert(!redis_info_shows_snapshot(SLICE(INFO)));
}
END_TEST

START_TEST(a_part_is_found_by_its_whole_name)
{
	const struct slice value = SLICE("failed_calls=1,usec_per_call=0.5,calls=7,usec=20");
	ck_assert_uint_eq(redis_info_part(value, "calls"), 7);
	ck_assert_uint_eq(redis_info_part(value, "usec"), 20);
	ck_assert_uint_eq(redis_info_part(value, "rejected_calls"), 0);
}
END_TEST

START_TEST(databases_have_numbers)
{
	struct slice rest = SLICE(INFO);
	struct info_database db;
	ck_assert(redis_info_next_database(&rest, &db));
	ck_assert(db.number == 0 && db.keys == 12 && db.expires == 1 && db.avg_ttl_ms == 5);
	ck_assert(redis_info_next_database(&rest, &db));
	ck_assert(db.number == 15 && db.keys == 3 && db.expires == 0 && db.avg_ttl_ms == 0);
	ck_assert(!redis_info_next_database(&rest, &db));
}
END_TEST

START_TEST(replicas_have_numbers)
{
	struct slice rest = redis_info_section(SLICE(INFO), "Replication");
	struct info_line line;
	struct info_replica r;
	ck_assert(redis_info_next(&rest, &line) && !redis_info_replica(&line, &r));
	ck_assert(redis_info_next(&rest, &line) && redis_info_replica(&line, &r));
	assert_bytes(r.ip, "::1");
	ck_assert(r.port == 6380 && r.is_online && r.offset == 14 && r.has_lag && r.lag_s == 2);
	ck_assert(redis_info_next(&rest, &line) && redis_info_replica(&line, &r));
	ck_assert(r.port == 6381 && !r.is_online && !r.has_lag);
}
END_TEST

START_TEST(a_page_has_a_cursor_and_elements)
{
	struct scan_page page;
	ck_assert(redis_scan_read(
	    SLICE("*2\r\n$20\r\n18446744073709551615\r\n*2\r\n$1\r\na\r\n$0\r\n\r\n"), &page));
	ck_assert_uint_eq(page.cursor, UINT64_MAX);
	ck_assert_uint_eq(page.elements.left, 2);
	ck_assert(resp_has_only_texts(page.elements));
	assert_bytes(resp_text(resp_next(&page.elements)), "a");
	ck_assert(redis_scan_read(SLICE("*2\r\n$1\r\n0\r\n*1\r\n$-1\r\n"), &page));
	ck_assert(!resp_has_only_texts(page.elements));
}
END_TEST

START_TEST(other_replies_are_no_pages)
{
	static const char *const replies[] = {
		"-ERR no\r\n",
		"*1\r\n$1\r\n7\r\n",
		"*2\r\n:7\r\n*0\r\n",
		"*2\r\n$2\r\n-1\r\n*0\r\n",
		"*2\r\n$20\r\n18446744073709551616\r\n*0\r\n",
		"*2\r\n$1\r\n7\r\n*-1\r\n",
	};
	for (size_t i = 0; i < sizeof(replies) / sizeof(replies[0]); i++) {
		struct scan_page page;
		ck_assert_msg(!redis_scan_read(slice_of(replies[i]), &page), "%s", replies[i]);
		ck_assert(page.cursor == 0 && page.elements.left == 0);
	}
}
END_TEST

START_TEST(a_client_has_an_id_and_fields)
{
	struct slice rest = SLICE("id=5 laddr=a:1 addr=b:2 lib-name=x name= cmd=get\n"
				  "id=x name=broken\nid=6 name=a=b\n");
	struct listed_client client;
	ck_assert(client_list_next(&rest, &client));
	ck_assert_uint_eq(client.id, 5);
	assert_bytes(client_list_field(client.line, "addr"), "b:2");
	assert_bytes(client_list_field(client.line, "name"), "");
	assert_bytes(client_list_field(client.line, "cmd"), "get");
	ck_assert_ptr_null(client_list_field(client.line, "user").p);
	ck_assert(client_list_next(&rest, &client));
	ck_assert_uint_eq(client.id, 6);
	assert_bytes(client_list_field(client.line, "name"), "a=b");
	ck_assert(!client_list_next(&rest, &client));
	assert_bytes(client_list_field(SLICE("$14\r\nid=1 flags=xd\n\r\n"), "flags"), "xd");
}
END_TEST

int main(void)
{
	Suite *s = suite_create("redis_replies");
	TCase *c = tcase_create("read");
	tcase_add_test(c, a_field_is_found_by_its_whole_name);
	tcase_add_test(c, a_copied_field_is_cut_to_its_room);
	tcase_add_test(c, lines_without_a_colon_are_skipped);
	tcase_add_test(c, a_section_ends_at_the_next_title);
	tcase_add_test(c, the_text_is_the_same_in_both_dialects);
	tcase_add_test(c, redis_6_shows_a_snapshot_by_the_duration_of_its_save);
	tcase_add_test(c, a_part_is_found_by_its_whole_name);
	tcase_add_test(c, databases_have_numbers);
	tcase_add_test(c, replicas_have_numbers);
	tcase_add_test(c, a_page_has_a_cursor_and_elements);
	tcase_add_test(c, other_replies_are_no_pages);
	tcase_add_test(c, a_client_has_an_id_and_fields);
	suite_add_tcase(s, c);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}
