/* How often the coordinator lists an instance's clients, and which of them it reports. */
#include "agent/promote/foreign_watch.h"

#include <check.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "common/proto/redis/resp_value.h"

enum { SECOND_US = 1000000 };

static void read_list(struct foreign_watch *w, const char *lines)
{
	struct scratch reply = { 0 };
	resp_put_bulk(&reply, slice_of(lines));
	foreign_watch_read(w, scratch_slice(&reply));
	scratch_fini(&reply);
}

/* Polls each instance once a second. Returns how many lists were sent. */
static uint64_t count_lists(uint32_t instance_count, uint64_t client_count, bool clients_change,
			    uint64_t seconds)
{
	/* The budget lasts from one test to the next, so time must not go back. */
	static uint64_t now_us;
	struct foreign_watch *watches = xcalloc(instance_count, sizeof(*watches));
	struct replica_view *view = xcalloc(1, sizeof(*view));
	uint64_t count = 0;
	view->client_count = client_count;
	now_us += 3600ULL * SECOND_US;
	for (uint64_t s = 0; s < seconds; s++, now_us += SECOND_US) {
		view->accepted_count += clients_change;
		for (uint32_t i = 0; i < instance_count; i++)
			count += foreign_watch_wants_list(&watches[i], view, now_us);
	}
	for (uint32_t i = 0; i < instance_count; i++) ck_assert_uint_ne(watches[i].listed_us, 0);
	free(view);
	free(watches);
	return count;
}

START_TEST(an_unchanged_instance_is_listed_once_a_minute)
{
	ck_assert_uint_eq(count_lists(1, 100, false, 600), 10);
	ck_assert_uint_eq(count_lists(1, 100, true, 600), 120);
}
END_TEST

START_TEST(a_large_fleet_keeps_the_budget)
{
	ck_assert_uint_le(count_lists(3000, 500, true, 600) * 500, 600ULL * 5000);
}
END_TEST

START_TEST(only_lasting_clients_of_data_count)
{
	struct foreign_watch w = { 0 };
	read_list(&w, "id=1 addr=a:1 name=twinring-7-x age=99 flags=N cmd=set user=default\n"
		      "id=2 addr=b:1 name= age=99 flags=S cmd=replconf user=default\n"
		      "id=3 addr=c:1 name= age=99 flags=M cmd=set user=(superuser)\n"
		      "id=4 addr=d:1 name= age=99 flags=N cmd=replconf user=twinring-replica-1\n"
		      "id=5 addr=e:1 name= age=99 flags=N cmd=slowlog|get user=default\n"
		      "id=6 addr=f:1 name= age=4 flags=N cmd=set user=default\n"
		      "id=7 addr=[::1]:1 name=shop age=5 flags=b cmd=brpop user=default\n"
		      "id=8 addr=[::1]:2 name= age=5 flags=P cmd=ping user=default\n");
	ck_assert_uint_eq(w.found.count, 2);
	ck_assert_uint_eq(w.found.host_count, 1);
	ck_assert_str_eq(w.found.hosts[0], "[::1]");
	ck_assert(!w.found.has_more_hosts);
	read_list(&w, "id=1 addr=a:1 age=9 cmd=get\nid=2 addr=b:1 age=9 cmd=get\n"
		      "id=3 addr=c:1 age=9 cmd=get\nid=4 addr=d:1 age=9 cmd=get\n");
	ck_assert_uint_eq(w.found.count, 4);
	ck_assert(w.found.has_more_hosts);
	foreign_watch_read(&w, SLICE("-NOPERM no\r\n"));
	ck_assert_uint_eq(w.found.count, 0);
}
END_TEST

int main(void)
{
	Suite *s = suite_create("foreign_watch");
	TCase *t = tcase_create("foreign_watch");
	tcase_add_test(t, an_unchanged_instance_is_listed_once_a_minute);
	tcase_add_test(t, a_large_fleet_keeps_the_budget);
	tcase_add_test(t, only_lasting_clients_of_data_count);
	suite_add_tcase(s, t);
	SRunner *runner = srunner_create(s);
	srunner_run_all(runner, CK_NORMAL);
	const int failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	return failed != 0;
}
