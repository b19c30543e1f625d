#include <check.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "agent/move/servers/pace.h"
#include "agent/move/keys/spool.h"

/* --- spool --------------------------------------------------------------------------------- */

enum { KEYS = 5000 };

static int seen[KEYS];

static void offer_all(struct mover_spool *s)
{
	char key[24];
	for (int i = 0; i < KEYS; i++) {
		int n = snprintf(key, sizeof(key), "key:%d", i);
		struct slice k = { key, (size_t)n };
		struct spool_entry e = { .hash = spool_hash(k), .cas = (uint64_t)i };
		if (spool_takes(s, e.hash)) spool_put(s, &e, k);
		ck_assert_uint_le(spool_bytes(s), s->bytes_max);
	}
}

static void take_all(struct mover_spool *s)
{
	char key[24];
	while (spool_waiting(s) > 0) {
		const struct spool_entry *e = spool_first(s);
		struct slice k = spool_key(s, e);
		snprintf(key, sizeof(key), "key:%d", (int)e->cas);
		ck_assert(slice_eq(k, slice_of(key)));
		ck_assert(spool_takes(s, e->hash));
		seen[e->cas]++;
		spool_pop(s);
	}
}

/* However little fits, each key has its turn, once. */
START_TEST(spool_rounds)
{
	static const size_t sizes[] = { 1 << 20, 100000, 20000, 8000 };
	struct mover_spool s;
	int ranges = 0;
	memset(seen, 0, sizeof(seen));
	spool_init(&s, sizes[_i]);
	do {
		offer_all(&s);
		take_all(&s);
		ranges++;
	} while (spool_next_range(&s));
	for (int i = 0; i < KEYS; i++) ck_assert_int_eq(seen[i], 1);
	if (_i == 0) ck_assert_int_eq(ranges, 1);
	else ck_assert_int_gt(ranges, (int)(KEYS * sizeof(struct spool_entry) / sizes[_i]));
	spool_reset(&s);
	ck_assert(spool_takes(&s, 0) && spool_takes(&s, UINT64_MAX));
	spool_fini(&s);
}
END_TEST

enum { LONG_LIST = 100000 };

static void offer_long_list(struct mover_spool *s, uint64_t from, uint64_t to)
{
	char key[24];
	for (uint64_t i = from; i < to; i++) {
		const struct slice k = { key,
					 (size_t)snprintf(key, sizeof(key), "key:%d", (int)i) };
		const struct spool_entry e = { .hash = spool_hash(k), .cas = i };
		if (spool_takes(s, e.hash)) spool_put(s, &e, k);
	}
}

/* Keys come three times as fast as they are taken. */
START_TEST(a_long_list_waits_in_a_file)
{
	struct mover_spool s;
	char key[24];
	size_t most_bytes = 0;
	uint64_t next = 0, wrong = 0;
	spool_init(&s, 1 << 20);
	for (uint64_t offered = 0; offered < LONG_LIST || spool_waiting(&s) > 0; next++) {
		const uint64_t to = offered + 3 < LONG_LIST ? offered + 3 : LONG_LIST;
		offer_long_list(&s, offered, to);
		offered = to;
		snprintf(key, sizeof(key), "key:%d", (int)next);
		wrong += spool_waiting(&s) != offered - next || spool_first(&s)->cas != next ||
			 !slice_eq(spool_key(&s, spool_first(&s)), slice_of(key));
		if (spool_bytes(&s) + s.block.n > most_bytes)
			most_bytes = spool_bytes(&s) + s.block.n;
		spool_pop(&s);
	}
	ck_assert_uint_eq(wrong, 0);
	ck_assert_uint_eq(next, LONG_LIST);
	ck_assert_uint_lt(most_bytes, 2 * SPOOL_MEMORY_BYTES);
	ck_assert(!spool_next_range(&s)); /* one list was enough */
	spool_fini(&s);
}
END_TEST

START_TEST(a_full_disk_costs_more_lists_but_no_key)
{
	static bool taken[LONG_LIST];
	struct mover_spool s;
	struct rlimit before;
	int lists = 0, count = 0;
	memset(taken, 0, sizeof(taken));
	signal(SIGXFSZ, SIG_IGN);
	getrlimit(RLIMIT_FSIZE, &before);
	setrlimit(RLIMIT_FSIZE, &(struct rlimit){ _i ? 500000 : 30000, before.rlim_max });
	spool_init(&s, 2 << 20);
	do {
		offer_long_list(&s, 0, LONG_LIST);
		for (; spool_waiting(&s) > 0; spool_pop(&s)) taken[spool_first(&s)->cas] = true;
		lists++;
	} while (spool_next_range(&s));
	setrlimit(RLIMIT_FSIZE, &before);
	for (int i = 0; i < LONG_LIST; i++) count += taken[i];
	ck_assert_int_eq(count, LONG_LIST);
	ck_assert_int_gt(lists, 1);
	spool_fini(&s);
}
END_TEST

START_TEST(a_file_that_cannot_be_read_is_noticed)
{
	struct mover_spool s;
	spool_init(&s, 1 << 20);
	offer_long_list(&s, 0, LONG_LIST);
	ck_assert_int_eq(ftruncate(s.file.fd, 100000), 0);
	while (spool_waiting(&s) > 0) spool_pop(&s);
	ck_assert(s.has_lost_keys);
	spool_fini(&s);
}
END_TEST

/* A pipe: as much goes in as comes out. */
START_TEST(spool_as_a_queue)
{
	struct mover_spool s;
	char key[24];
	uint64_t next = 0;
	spool_init(&s, 10000);
	for (int i = 0; i < 20000; i++) {
		int n = snprintf(key, sizeof(key), "key:%d", i);
		struct slice k = { key, (size_t)n };
		struct spool_entry e = { .hash = spool_hash(k), .cas = (uint64_t)i };
		spool_put(&s, &e, k);
		if (spool_waiting(&s) < 20) continue;
		ck_assert_uint_eq(spool_first(&s)->cas, next++);
		spool_pop(&s);
	}
	ck_assert(!spool_next_range(&s)); /* nothing was put off */
	spool_fini(&s);
}
END_TEST

/* --- rate ---------------------------------------------------------------------------------- */

/* The job takes all keys that it may, while PINGs are late or not; returns the time afterwards. */
static uint64_t decide(struct mover_rate *r, uint64_t now_us, int late_count, int decisions)
{
	for (int i = 0; i < decisions * RATE_SAMPLES; i++) {
		now_us += 50000;
		while (rate_allows(r, now_us, 40000)) rate_take(r);
		rate_sample(r, now_us, i % RATE_SAMPLES < late_count);
	}
	return now_us;
}

START_TEST(late_pings_halve_the_pace_that_was_reached)
{
	struct mover_rate r;
	rate_init(&r, 0);
	uint64_t now = decide(&r, 0, 2, 4); /* a few late answers are no news */
	ck_assert_double_eq(r.pace, RATE_MAX);
	now = decide(&r, now, RATE_SAMPLES, 1);
	ck_assert_double_eq_tol(r.pace, 20000, 100);
	now = decide(&r, now, RATE_SAMPLES, 30);
	ck_assert_double_eq(r.pace, RATE_MIN); /* and never stops */
	decide(&r, now, 0, 28);		       /* seven seconds */
	ck_assert_double_gt(r.pace, 40000);
}
END_TEST

/* The job sends 10 MB/s, of which 20 kB are always under way. */
static uint64_t sample_clients(struct client_traffic *w, uint64_t others_per_s, uint64_t seconds)
{
	uint64_t seen_us = 0;
	for (uint64_t now = 200000; now <= seconds * 1000000; now += 200000) {
		const uint64_t ours = now * 10;
		const struct client_sample s = { ours + others_per_s * now / 1000000, ours - 10000,
						 ours + 10000 };
		clients_sample(w, now, &s);
		if (!seen_us && w->is_known && clients_present(w, now)) seen_us = now;
	}
	return seen_us;
}

START_TEST(clients_are_told_from_the_job_and_from_probes)
{
	struct client_traffic idle = { 0 }, few = { 0 }, many = { 0 };
	ck_assert(clients_present(&idle, 1)); /* not known yet */
	ck_assert_uint_eq(sample_clients(&idle, 1000, 60), 0);
	ck_assert_uint_eq(sample_clients(&many, 1000000, 10), 400000);
	ck_assert_uint_gt(sample_clients(&few, 20000, 10), 0);
	ck_assert(clients_present(&few, 10000000));
	ck_assert(!clients_present(&few, 10000000 + CLIENTS_STAY_US));
}
END_TEST

/* _i: the kB that clients send in a second. */
START_TEST(a_few_clients_are_never_overlooked)
{
	struct client_traffic w = { 0 };
	for (uint64_t now = 1000000; now < 20000000; now += 200000) {
		const struct client_sample s = { .read_bytes = (uint64_t)_i * now / 1000 };
		clients_sample(&w, now, &s);
		ck_assert(clients_present(&w, now));
	}
}
END_TEST

/* Whether requests are short or long. One that waits for a halted server is soon forgotten. */
START_TEST(the_job_takes_its_share_of_the_time)
{
	static const uint64_t request_us[] = { 100, 700, 15000 };
	struct time_share s = { 0 };
	uint64_t now = 0, used = 0;
	while (now < 10000000) {
		const bool asks = share_allows(&s, now, used);
		now += asks ? request_us[_i] : 10000;
		used += asks ? request_us[_i] : 0;
	}
	ck_assert_double_eq_tol((double)used / (double)now, SHARE_PERCENT / 100.0, 0.02);
	ck_assert(!share_allows(&s, now + 5000000, used + 5000000));
	ck_assert(share_allows(&s, now + 5200000, used + 5000000));
}
END_TEST

static int allowed(struct mover_rate *r, uint64_t from_us, uint64_t to_us, uint32_t limit)
{
	int n = 0;
	for (uint64_t now = from_us; now < to_us; now += 1000)
		while (rate_allows(r, now, limit)) {
			rate_take(r);
			n++;
		}
	return n;
}

START_TEST(keys_per_second)
{
	struct mover_rate r;
	rate_init(&r, 1000000);
	int n = allowed(&r, 1000000, 3000000, 500);
	ck_assert_int_ge(n, 990);
	ck_assert_int_le(n, 1001);
	n = allowed(&r, 3000000, 4000000, 4000);
	ck_assert_int_ge(n, 3960);
	ck_assert_int_le(n, 4040);
	/* what was not used is not saved up for long */
	ck_assert_int_le(allowed(&r, 60000000, 60001000, 4000), 4000 / 20 + 1);
	/* less than one a turn */
	ck_assert_int_eq(allowed(&r, 61000000, 70900000, 1), 10);
}
END_TEST

int main(void)
{
	Suite *s = suite_create("mover_parts");
	TCase *t = tcase_create("spool");
	tcase_set_timeout(t, 60);
	tcase_add_loop_test(t, spool_rounds, 0, 4);
	tcase_add_test(t, spool_as_a_queue);
	tcase_add_test(t, a_long_list_waits_in_a_file);
	tcase_add_loop_test(t, a_full_disk_costs_more_lists_but_no_key, 0, 2);
	tcase_add_test(t, a_file_that_cannot_be_read_is_noticed);
	suite_add_tcase(s, t);
	t = tcase_create("rate");
	tcase_add_test(t, late_pings_halve_the_pace_that_was_reached);
	tcase_add_loop_test(t, a_few_clients_are_never_overlooked, 4, 10);
	tcase_add_test(t, clients_are_told_from_the_job_and_from_probes);
	tcase_add_loop_test(t, the_job_takes_its_share_of_the_time, 0, 3);
	tcase_add_test(t, keys_per_second);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_ENV);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
