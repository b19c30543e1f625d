/* The rules of promotion, one step at a time, on views that the tests make up. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#include "agent/promote/admission.h"
#include "agent/promote/rules.h"

enum { SECOND_US = 1000000 };

static struct server_case c;
static struct copy copies[3];
static struct copy *const a = &copies[0], *const b = &copies[1], *const d = &copies[2];
static struct step step;
static uint64_t order_us = 1000; /* how long an order takes */

#define SET(field, text) snprintf(field, sizeof(field), "%s", text)

/* Time passes, and each copy that answers is asked again. */
static void pass(uint64_t us)
{
	c.now_us += us;
	for (size_t i = 0; i < 3; i++)
		if (copies[i].is_answering) copies[i].view.asked_us = c.now_us;
}

/* Ask for a step. A record is written, and an order counts as done; the test changes the views. */
static enum step_kind next(void)
{
	pass(1000);
	if (!rules_next(&c, &step)) return STEP_NONE;
	if (step.kind == STEP_RECORD) c.record = step.record;
	pass(order_us);
	if (step.copy) rules_note_done(&c, step.kind, step.copy, step.follower);
	if (step.copy && step.kind == STEP_CUT) {
		struct copy_view *v = &step.copy->view;
		v->role.is_replica = true;
		v->role.is_master = v->role.is_linked = false;
		v->master_port = 0;
	}
	return step.kind;
}

static void expect(enum step_kind kind, const struct copy *copy)
{
	ck_assert_int_eq(next(), kind);
	ck_assert_ptr_eq(step.copy, copy);
}

static void silence(struct copy *copy)
{
	copy->is_answering = false;
	copy->failing_us = c.now_us;
}

static void make_copy(struct copy *copy, const char *name)
{
	*copy =
	    (struct copy){ .port = 1, .is_listed = true, .is_tried = true, .is_answering = true };
	struct copy_view *v = &copy->view;
	SET(copy->host, name);
	snprintf(copy->address, sizeof(copy->address), "%s:1", name);
	SET(v->role.process, name);
	SET(v->role.history, "history");
	SET(v->master_host, "a");
	v->master_port = 1;
	v->role.offset = 100;
	v->role.is_master = copy == a;
	v->role.is_replica = v->role.is_linked = copy != a;
	v->has_label = v->has_copies = v->knows_keys = true;
	v->label = (struct label){
		.cluster = "c", .pool = "p", .server = "s0", .term = 1, .process = "a"
	};
	v->key_count = 10;
	v->copies = 2;
	v->min_replicas = 1;
	v->max_lag_s = REPLICA_LAG_MAX_S;
	c.copies[c.copy_count++] = copy;
}

/* a is the primary; b and d follow it, and are in step. */
static void set_up(void)
{
	c = (struct server_case){ .settings = { .cluster = "c",
						.pool = "p",
						.server = "s0",
						.is_automatic = true,
						.interval_ms = 1000,
						.timeout_ms = 500,
						.fall = 3 },
				  .has_record = true,
				  .record = { .server = "s0",
					      .term = 1,
					      .primary = { "a:1", "a" },
					      .followers = { { "b:1", "b" }, { "d:1", "d" } },
					      .follower_count = 2 },
				  .now_us = SECOND_US };
	make_copy(a, "a");
	make_copy(b, "b");
	make_copy(d, "d");
	SET(a->view.users[0], "b");
	SET(a->view.users[1], "d");
	a->view.user_count = a->view.acking_count = 2;
	for (int i = 0; i < 20 && next() != STEP_NONE; i++)
		ck_assert_int_ne(step.kind, STEP_RECORD);
	ck_assert_int_eq(next(), STEP_NONE);
}

static void fail_primary(void)
{
	silence(a);
	ck_assert_int_eq(next(), STEP_NONE);
	pass(2 * SECOND_US);
}

static void expect_promotion(const struct copy *copy)
{
	expect(STEP_RECORD, NULL);
	ck_assert(step.is_promotion && c.record.alone && c.record.follower_count == 0);
	ck_assert_str_eq(c.record.primary.address, copy->address);
	ck_assert_uint_eq(c.record.term, 2);
}

START_TEST(test_all_followers_are_cut_before_the_furthest_is_chosen)
{
	fail_primary();
	b->view.role.offset = 150;
	expect(STEP_RECORD, NULL);
	expect(STEP_CUT, b);
	expect(STEP_CUT, d);
	d->view.role.offset = 200; /* it went on until it was cut */
	expect_promotion(d);
	expect(STEP_LEAD, d);
	d->view.role.is_master = true;
	expect(STEP_GUARD, d);
	expect(STEP_MARK, d);
	ck_assert_uint_eq(step.copies, 2);
}
END_TEST

START_TEST(test_an_offset_of_another_history_does_not_count)
{
	fail_primary();
	SET(b->view.role.history, "older");
	SET(b->view.label.process, "b");
	b->view.role.offset = 999;
	for (int i = 0; i < 3; i++) next();
	expect_promotion(d);
}
END_TEST

START_TEST(test_nobody_is_promoted_if_writes_could_be_lost)
{
	if (_i == 0) silence(b);
	fail_primary();
	if (_i == 1) SET(b->view.role.process, "restarted");
	c.record.alone = _i == 2;
	c.record.is_doubted = _i == 3;
	ck_assert_int_eq(next(), STEP_NONE);
	ck_assert(c.needs_operator);
	ck_assert_ptr_nonnull(strstr(c.why, "twinringctl promote p s0 --lose-writes"));
}
END_TEST

START_TEST(test_followers_that_were_cut_in_vain_follow_again)
{
	fail_primary();
	expect(STEP_RECORD, NULL);
	expect(STEP_CUT, b);
	a->is_answering = true;
	a->failing_us = 0;
	expect(STEP_MARK, a);
	a->view.label.term = 2;
	expect(STEP_GRANT, a);
	expect(STEP_FOLLOW, b);
	fail_primary();
	expect(STEP_RECORD, NULL);
	ck_assert_uint_eq(c.record.term, 3);
}
END_TEST

START_TEST(test_a_follower_leaves_when_another_one_has_all)
{
	silence(d);
	pass(2 * SECOND_US);
	expect(STEP_REVOKE, a);
	a->view.user_count = 1;
	a->view.role.offset = 200;
	ck_assert_int_eq(next(), STEP_NONE);
	b->view.role.offset = 200;
	expect(STEP_RECORD, NULL);
	ck_assert(c.record.follower_count == 1 && !c.record.alone);
}
END_TEST

START_TEST(test_alone_is_set_before_one_copy_and_cleared_after_two)
{
	a->view.role.offset = 200;
	pass(4 * SECOND_US);
	expect(STEP_RECORD, NULL);
	ck_assert(c.record.alone);
	expect(STEP_MARK, a);
	ck_assert_uint_eq(step.copies, 1);
	a->view.copies = 1;
	a->view.min_replicas = 0;
	b->view.role.offset = 200;
	expect(STEP_MARK, a);
	ck_assert_uint_eq(step.copies, 2);
	a->view.copies = 2;
	a->view.min_replicas = 1;
	a->view.role.offset = 300; /* acknowledged without a copy, before the mark */
	ck_assert_int_eq(next(), STEP_NONE);
	b->view.role.offset = 300;
	expect(STEP_RECORD, NULL);
	ck_assert(!c.record.alone);
}
END_TEST

START_TEST(test_an_unknown_replica_may_have_confirmed_writes)
{
	a->view.replica_count = 1;
	expect(STEP_RECORD, NULL);
	ck_assert(c.record.alone);
	expect(STEP_GUARD, a);
}
END_TEST

START_TEST(test_passwords_change_every_minute)
{
	pass(60 * SECOND_US);
	expect(STEP_GUARD, a);
	expect(STEP_GRANT, a);
	expect(STEP_FOLLOW, b);
}
END_TEST

START_TEST(test_a_doubted_primary_is_left_as_it_is_until_all_copies_answer)
{
	c.record.is_doubted = true;
	silence(b);
	pass(10 * SECOND_US);
	ck_assert_int_eq(next(), STEP_NONE);
	b->is_answering = true;
	b->failing_us = 0;
	expect(STEP_RECORD, NULL);
	ck_assert(c.record.alone && !c.record.is_doubted);
}
END_TEST

/* 0: all goes well. 1: the target stays behind. 2: the pause ends before the cut. */
START_TEST(test_a_planned_promotion)
{
	c.has_wish = true;
	c.wish = (struct promotion_wish){ .process = "a", .to = "b:1" };
	expect(STEP_RECORD, NULL);
	a->view.role.offset = 200;
	expect(STEP_PAUSE, a);
	ck_assert_int_eq(next(), STEP_NONE);
	if (_i == 1) {
		pass(SECOND_US);
	} else {
		b->view.role.offset = 200;
		if (_i == 2) order_us = 2 * SECOND_US;
		expect(STEP_CUT, a);
		order_us = 1000;
		if (_i == 2) a->view.role.offset = 300;
		expect(STEP_CUT, b);
		expect(STEP_CUT, d);
	}
	if (_i == 0) {
		expect_promotion(b);
		return;
	}
	expect(STEP_UNPAUSE, a);
	expect(STEP_ANSWER, NULL);
	ck_assert_ptr_nonnull(strstr(step.why, "the primary goes on"));
	c.has_wish = false;
	expect(_i == 1 ? STEP_MARK : STEP_LEAD, a);
}
END_TEST

START_TEST(test_only_a_copy_of_this_server_may_join_with_keys)
{
	char why[COPIES_WHY_SIZE];
	b->view.role.is_replica = false;
	ck_assert(admission_may_join(&c, a, b, why));
	SET(b->view.label.cluster, "another");
	ck_assert(!admission_may_join(&c, a, b, why));
	b->view.has_label = b->view.has_copies = false;
	ck_assert(!admission_may_join(&c, a, b, why));
	b->view.key_count = 0;
	ck_assert(admission_may_join(&c, a, b, why));
	SET(b->view.role.process, "a");
	ck_assert(!admission_may_join(&c, a, b, why));
	ck_assert_str_eq(why, "a:1 and b:1 are the same Redis");
}
END_TEST

int main(void)
{
	Suite *s = suite_create("promotion rules");
	TCase *tc = tcase_create("steps");
	tcase_add_checked_fixture(tc, set_up, NULL);
	tcase_add_test(tc, test_all_followers_are_cut_before_the_furthest_is_chosen);
	tcase_add_test(tc, test_an_offset_of_another_history_does_not_count);
	tcase_add_loop_test(tc, test_nobody_is_promoted_if_writes_could_be_lost, 0, 4);
	tcase_add_test(tc, test_followers_that_were_cut_in_vain_follow_again);
	tcase_add_test(tc, test_a_follower_leaves_when_another_one_has_all);
	tcase_add_test(tc, test_alone_is_set_before_one_copy_and_cleared_after_two);
	tcase_add_test(tc, test_an_unknown_replica_may_have_confirmed_writes);
	tcase_add_test(tc, test_passwords_change_every_minute);
	tcase_add_test(tc, test_a_doubted_primary_is_left_as_it_is_until_all_copies_answer);
	tcase_add_loop_test(tc, test_a_planned_promotion, 0, 3);
	tcase_add_test(tc, test_only_a_copy_of_this_server_may_join_with_keys);
	suite_add_tcase(s, tc);
	SRunner *sr = srunner_create(s);
	srunner_run_all(sr, CK_ENV);
	const int failed = srunner_ntests_failed(sr);
	srunner_free(sr);
	return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}
