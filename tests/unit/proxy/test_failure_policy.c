/* The policy of each combination of options, and the README's table of the rows. */
#include "proxy/core/failure_policy.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/disk.h"
#include "common/model/pool/gutter_check.h"

#define PAGE  "proxy/server/README.md"
#define TITLE "| policy | for pools with |"

static const uint32_t timeouts_ms[] = { 0, 100, 1000, 5000 };

enum { COMBINATIONS = 3 * 4 * 2 * 2 * 2 * 2 * 2 * 2 * 2 * 2 * 2 * 3 };

static uint32_t digit(uint32_t *number, uint32_t base)
{
	const uint32_t d = *number % base;
	*number /= base;
	return d;
}

/* False: the options are not allowed together. */
static bool combination(uint32_t n, struct pool_spec *s, struct pool_traits *t)
{
	*s = (struct pool_spec){ .server_failure_limit = 3, .probe_initial_ms = 7 };
	s->tko = digit(&n, 3);
	s->timeout_ms = timeouts_ms[digit(&n, 4)];
	s->protocol = digit(&n, 2) ? PROTOCOL_REDIS : PROTOCOL_MEMCACHED;
	s->distribution = digit(&n, 2) ? RING_DYNOMITE : RING_KETAMA;
	s->rack = digit(&n, 2) ? "r" : NULL;
	s->auto_eject_hosts = digit(&n, 2);
	s->write_extra_ms = 500 * digit(&n, 2);
	s->tko_upper = 2 * digit(&n, 2);
	s->gutter_on_hangup = digit(&n, 2);
	*t = (struct pool_traits){ .has_gutter = digit(&n, 2) };
	s->gutter_ms = t->has_gutter ? 60000 : 0;
	t->is_storage = digit(&n, 2);
	t->has_replicas = n == 1;
	t->is_cluster = n == 2;
	return !t->has_gutter || (n == 0 && pool_gutter_obstacle(s) == NULL);
}

static void check_probes(const struct failure_policy *p, const struct pool_spec *s)
{
	const bool is_mcrouter = s->tko == TKO_MCROUTER;
	const bool is_long = s->distribution == RING_DYNOMITE && s->timeout_ms > 1000;
	ck_assert(p->marking->marks_down == (s->tko != TKO_NEVER));
	ck_assert(p->marking->is_shared == is_mcrouter);
	ck_assert_uint_eq(p->marking->growth_percent, is_mcrouter ? 50 : 100);
	ck_assert_uint_eq(p->probe_timeout_ms, is_mcrouter && s->timeout_ms ? s->timeout_ms : 1000);
	ck_assert_uint_eq(p->refused_probe_timeout_ms,
			  is_long ? s->timeout_ms : p->probe_timeout_ms);
}

static void check_silence(const struct failure_policy *p, const struct pool_spec *s)
{
	static const uint32_t redis_ms[] = { 1000, 300, 1000, 5000 };
	static const uint32_t memcached_ms[] = { 700, 300, 700, 3500 };
	uint32_t i = 0;
	while (timeouts_ms[i] != s->timeout_ms) i++;
	const uint32_t ms = s->protocol == PROTOCOL_REDIS ? redis_ms[i] : memcached_ms[i];
	ck_assert_uint_eq(p->silence_us, ms * 1000);
	ck_assert_uint_eq(p->hangup_silence_us, s->gutter_on_hangup ? 700000 : ms * 1000);
	ck_assert_uint_eq(p->outlast_ms, s->timeout_ms > 1000 ? 5000 : 0);
}

/* Each rule is stated here by the options alone, without rows. */
START_TEST(every_combination_of_options_has_its_rules)
{
	uint32_t rows = 0;
	for (uint32_t n = 0; n < COMBINATIONS; n++) {
		struct pool_spec s;
		struct pool_traits t;
		if (!combination(n, &s, &t)) continue;
		const struct failure_policy p = failure_policy_of(&s, t);
		const bool is_rack = s.rack != NULL || s.distribution == RING_DYNOMITE;
		const bool is_cache = !t.is_storage && !t.has_replicas && !t.is_cluster;
		ck_assert(p.blocks_late_writes == (is_cache && !is_rack && s.write_extra_ms == 0 &&
						   s.tko == TKO_PER_WORKER && s.tko_upper == 0));
		ck_assert((p.reset == RESET_ALWAYS) == t.has_gutter);
		ck_assert((p.reset == RESET_WITH_JOURNAL) ==
			  (!t.has_gutter && is_rack && s.protocol == PROTOCOL_REDIS));
		ck_assert(p.has_gutter == t.has_gutter &&
			  p.ejects == (s.auto_eject_hosts && !t.has_gutter));
		ck_assert(p.retries == (t.has_replicas || t.is_cluster));
		ck_assert_uint_eq(p.write_extra_us, s.write_extra_ms * 1000);
		check_probes(&p, &s);
		if (t.has_gutter) check_silence(&p, &s);
		else ck_assert_uint_eq(p.outlast_ms, 0);
		rows |= 1U << p.row;
	}
	ck_assert_uint_eq(rows, (1U << POLICY_COUNT) - 1);
}
END_TEST

/* --- the README ------------------------------------------------------------------------------ */

static const char *const labels[POLICY_COUNT] = {
	[POLICY_CLUSTER] = "Cluster | `distribution: redis_cluster`",
	[POLICY_REPLICAS] = "replicas | replicas",
	[POLICY_GUTTER] = "gutter | `gutter_ms`",
	[POLICY_RACK] = "rack | `rack`, or `distribution: dynomite`",
	[POLICY_STORAGE] = "storage | `mode: storage` and agents",
	[POLICY_MCROUTER] = "mcrouter | `tko: mcrouter`",
	[POLICY_TWEMPROXY] = "twemproxy | `auto_eject_hosts`",
	[POLICY_PLAIN] = "plain | none of these",
};

static void put_marking(struct scratch *out, const struct failure_policy *p)
{
	const struct marking *m = p->marking;
	if (m->fatal_error == ERR_DESYNC) scratch_printf(out, "an invalid reply");
	else scratch_printf(out, "a connect timeout");
	if (m->is_shared) scratch_printf(out, ". All threads count together");
	if (p->has_gutter)
		scratch_printf(
		    out,
		    ", silence for `timeout_ms` (%d %% of it for "
		    "memcached; at least %d ms), or a connection that fails before its first reply",
		    GUTTER_MEMCACHED_PERCENT, GUTTER_SILENCE_MIN_US / 1000);
	scratch_printf(out, "%s | ", p->ejects ? ". `-LOADING` counts as a failure" : "");
	if (p->has_gutter) scratch_printf(out, "every %d ms | ", GUTTER_PROBE_US / 1000);
	else
		scratch_printf(out, "%g× backoff%s | ", 1 + m->growth_percent / 100.0,
			       m->probes_early ? ", on demand" : "");
}

static void put_row(struct scratch *out, const struct failure_policy *p)
{
	scratch_printf(out, "| %s | ", labels[p->row]);
	put_marking(out, p);
	scratch_printf(out, "%s | ", p->blocks_late_writes ? "yes" : "no");
	if (p->retries)
		scratch_printf(out, "wait for a primary, already after %d ms of silence |\n",
			       RETRY_SILENCE_US / 1000);
	else
		scratch_printf(out, "%s |\n",
			       p->has_gutter ? "go to the gutter"
			       : p->ejects   ? "fail until the proxy ejects the server"
					     : "fail");
}

/* To regenerate it: make docs */
START_TEST(the_readme_has_the_table)
{
	struct scratch page = { 0 }, want = { 0 };
	ck_assert(disk_read(PAGE, 1 << 20, &page, NULL));
	scratch_put(&page, "", 1);
	const char *table = strstr(page.p, TITLE);
	ck_assert_ptr_nonnull(table);
	scratch_put(&want, page.p, (size_t)(table - page.p));
	scratch_puts(
	    &want, SLICE(TITLE " also marks it down after | probes it | guards against "
			       "late writes | requests meanwhile |\n|---|---|---|---|---|---|\n"));
	for (uint32_t row = 0; row < POLICY_COUNT; row++) put_row(&want, &failure_policies[row]);
	scratch_puts(&want, slice_of(strstr(table, "\n\n") + 1));
	scratch_put(&want, "", 1);
	if (getenv("TWINRING_WRITE_DOCS") != NULL) {
		FILE *f = fopen(PAGE, "w");
		ck_assert(f != NULL && fputs(want.p, f) >= 0 && fclose(f) == 0);
	} else {
		ck_assert_msg(strcmp(want.p, page.p) == 0, PAGE " is old: make docs");
	}
	scratch_fini(&page);
	scratch_fini(&want);
}
END_TEST

int main(void)
{
	Suite *s = suite_create("failure policy");
	TCase *t = tcase_create("failure policy");
	tcase_add_test(t, every_combination_of_options_has_its_rules);
	tcase_add_test(t, the_readme_has_the_table);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_ENV);
	const int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
