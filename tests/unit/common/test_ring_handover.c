/* Which servers hand keys to which others when a ring changes. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/ring/ring_handover.h"
#include "common/ring/ring_variant.h"

enum { SERVERS = 200 };

static bool reported[SERVERS][SERVERS];

static void record_handover(void *ctx, uint32_t from, uint32_t to)
{
	(void)ctx;
	reported[from][to] = true;
}

static struct ring *ring_of(enum ring_kind kind, uint32_t count)
{
	static struct ring_server servers[SERVERS];
	struct ring *ring = NULL;
	for (uint32_t i = 0; i < count; i++)
		servers[i] = (struct ring_server){ .host = "h", .port = 1 + i, .weight = 1 };
	const struct ring_spec spec = { .kind = kind, .servers = servers, .server_count = count };
	ck_assert_int_eq(ring_build(&spec, &ring), ERR_NONE);
	return ring;
}

/* The new server gets 160 arcs, some of which are far shorter than the step of any sample. */
START_TEST(every_arc_counts)
{
	struct ring *from = ring_of(RING_KETAMA_WAYFAIR, SERVERS - 1);
	struct ring *to = ring_of(RING_KETAMA_WAYFAIR, SERVERS);
	bool gives[SERVERS] = { false };
	memset(reported, 0, sizeof(reported));
	ring_handover_each(from, to, record_handover, NULL);
	for (uint32_t i = 0; i < to->point_count; i++)
		if (to->owners[i] == SERVERS - 1) gives[ring_owner(from, to->points[i])] = true;
	uint32_t wrong = 0;
	for (uint32_t a = 0; a < SERVERS - 1; a++)
		for (uint32_t b = 0; b < SERVERS; b++)
			wrong += reported[a][b] != (a == b || (b == SERVERS - 1 && gives[a]));
	ck_assert_uint_eq(wrong, 0);
	ring_free(&from);
	ring_free(&to);
}
END_TEST

START_TEST(the_pairs_are_those_of_real_keys)
{
	static const enum ring_kind kinds[] = { RING_KETAMA, RING_MODULA, RING_CH3,
						RING_RENDEZVOUS };
	for (uint32_t count = 1; count < 5; count++) {
		struct ring *from = ring_of(kinds[_i], count), *to = ring_of(kinds[_i], count + 1);
		static bool seen[SERVERS][SERVERS];
		memset(seen, 0, sizeof(seen));
		memset(reported, 0, sizeof(reported));
		ring_handover_each(from, to, record_handover, NULL);
		for (uint32_t i = 0; i < 20000; i++) {
			char text[32];
			const int n = snprintf(text, sizeof(text), "%u:user", i);
			const struct slice key = { text, (size_t)n };
			seen[ring_lookup(from, key, NULL)][ring_lookup(to, key, NULL)] = true;
		}
		ck_assert_int_eq(memcmp(seen, reported, sizeof(seen)), 0);
		ring_free(&from);
		ring_free(&to);
	}
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("ring_handover");
	TCase *t = tcase_create("all");
	tcase_set_timeout(t, 60);
	tcase_add_test(t, every_arc_counts);
	tcase_add_loop_test(t, the_pairs_are_those_of_real_keys, 0, 4);
	suite_add_tcase(suite, t);
	SRunner *runner = srunner_create(suite);
	srunner_run_all(runner, CK_ENV);
	const int failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}
