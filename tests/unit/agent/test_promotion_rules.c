/* The rules of promotion, one step at a time, on views that the tests make up. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#include "agent/promote/admission.h"
#include "agent/promote/counting.h"
#include "agent/promote/fitness.h"
#include "agent/promote/rules.h"
#include "common/model/pool/replication.h"

enum { SECOND_US = 1000000 };

static struct server_case c;
static struct instance instances[3];
static struct instance *const a = &instances[0], *const b = &instances[1], *const d = &instances[2];
static struct step step;
static uint64_t batch_us = 1000; /* how long a batch takes */

#define SET(field, text) snprintf(field, sizeof(field), "%s", text)

/* Time passes, and each copy that answers is asked again. */
static void pass(uint64_t us)
{
	c.now_us += us;
	for (size_t i = 0; i < 3; i++)
		if (instances[i].is_answering) instances[i].view.asked_us = c.now_us;
}

/* Ask for a step. A record is written, and a batch counts as done; the test changes the views. */
static enum step_kind next(void)
{
	pass(1000);
	if (!rules_next(&c, &step)) return STEP_NONE;
	if (step.kind == STEP_RECORD) c.record = step.record;
	pass(batch_us);
	if (step.kind == STEP_MARK)
		for (size_t i = 0; i < 3; i++)
			if (instances[i].is_answering) instances[i].view.progress++;
	if (step.instance) rules_on_done(&c, step.kind, step.instance, step.follower);
	if (step.instance && step.kind == STEP_DETACH) {
		struct replica_view *v = &step.instance->view;
		v->role.is_replica = true;
		v->role.is_master = v->role.is_linked = false;
		v->master_port = 0;
	}
	return step.kind;
}

static void expect(enum step_kind kind, const struct instance *instance)
{
	ck_assert_int_eq(next(), kind);
	ck_assert_ptr_eq(step.instance, instance);
}

static void silence(struct instance *instance)
{
	instance->is_answering = false;
	instance->failing_us = c.now_us;
}

static void make_instance(struct instance *instance, const char *name)
{
	*instance = (struct instance){
		.port = 1, .is_listed = true, .is_tried = true, .is_answering = true
	};
	struct replica_view *v = &instance->view;
	instance->was_heard = true;
	SET(instance->host, name);
	snprintf(instance->address, sizeof(instance->address), "%s:1", name);
	SET(v->role.process, name);
	SET(v->role.history, "history");
	SET(v->master_host, "a");
	v->master_port = 1;
	v->role.offset = v->applied_offset = 100;
	v->has_backlog = true;
	v->role.is_master = instance == a;
	v->role.is_replica = v->role.is_linked = instance != a;
	v->has_label = v->has_copies = v->knows_keys = true;
	v->label = (struct label){
		.cluster = "c", .pool = "p", .server = "s0", .term = 1, .process = "a"
	};
	v->key_count = 10;
	v->progress = PROGRESS_MIN;
	v->has_progress_key = true;
	v->traits = c.record.traits;
	v->copies = 2;
	v->min_replicas = 1;
	v->max_lag_s = REPLICA_LAG_MAX_S;
	c.instances[c.instance_count++] = instance;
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
						.fall = 3,
						.confirm_ms = 500 },
				  .has_record = true,
				  .record = { .server = "s0",
					      .term = 1,
					      .primary = { "a:1", "a" },
					      .followers = { { "b:1", "b", FOLLOWER_ACTIVE },
							     { "d:1", "d", FOLLOWER_ACTIVE } },
					      .follower_count = 2,
					      .history = "history",
					      .traits = { .version = 7000, .persists = true },
					      .cutoff = { 1, 0 } },
				  .now_us = SECOND_US };
	make_instance(a, "a");
	make_instance(b, "b");
	make_instance(d, "d");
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

static void expect_promotion(const struct instance *instance)
{
	expect(STEP_RECORD, NULL);
	ck_assert(step.is_promotion);
	ck_assert(c.record.alone == (c.record.follower_count == 0));
	ck_assert_str_eq(c.record.primary.address, instance->address);
	ck_assert_uint_eq(c.record.term, 2);
}

START_TEST(test_all_followers_are_detached_before_the_furthest_is_chosen)
{
	fail_primary();
	b->view.role.offset = 150;
	expect(STEP_RECORD, NULL);
	expect(STEP_DETACH, b);
	expect(STEP_DETACH, d);
	d->view.role.offset = 200; /* it went on until it was detached */
	d->view.progress++;
	expect_promotion(d);
	ck_assert(c.record.alone); /* b lacks writes */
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
	b->view.progress--;
	for (int i = 0; i < 3; i++) next();
	expect_promotion(d);
}
END_TEST

/* The application has deleted our keys, and the instance has applied that and later writes. */
static void wipe(struct instance *instance, uint64_t offset)
{
	struct replica_view *v = &instance->view;
	v->has_label = v->has_copies = v->has_progress_key = false;
	v->label = (struct label){ 0 };
	v->progress = v->copies = 0;
	v->role.offset = v->applied_offset = offset;
}

static void restart_primary_from_snapshot(void)
{
	SET(a->view.role.process, "restarted");
	SET(a->view.history_before, "history");
	SET(a->view.role.history, "new");
	a->view.offset_before = 1000;
	a->view.progress += 1000;
}

/* 0: d lags, and still has its label. 1: d lags without it. 2: the primary is back with its
 * label. */
START_TEST(test_a_follower_without_a_label_wins_by_its_offset)
{
	if (_i == 2) restart_primary_from_snapshot();
	else fail_primary();
	wipe(b, 200);
	if (_i == 1) wipe(d, 150);
	for (int i = 0; i < 3; i++) next();
	expect_promotion(b);
	ck_assert(c.record.alone && c.record.history[0] == '\0' && c.record.intact_since == 0);
}
END_TEST

START_TEST(test_a_follower_that_has_its_label_again_wins_by_its_offset)
{
	fail_primary();
	wipe(b, 50);
	for (int i = 0; i < 3; i++) next();
	expect_promotion(d);
}
END_TEST

/* 6: it is in a full sync, but may have confirmed the writes of its snapshot. */
START_TEST(test_a_follower_without_a_label_needs_every_sign_of_its_data)
{
	fail_primary();
	wipe(b, 200);
	if (_i == 0) SET(b->view.role.process, "restarted");
	if (_i == 1 || _i == 6) SET(b->view.role.history, "other");
	if (_i == 2) c.record.history[0] = '\0';
	if (_i == 3) b->view.has_backlog = false;
	if (_i == 4) b->view.applied_offset = 1;
	if (_i == 5) c.record.alone = true;
	if (_i == 6) c.record.followers[0].state = FOLLOWER_JOINING;
	ck_assert_int_eq(next(), STEP_NONE);
	ck_assert(c.needs_operator);
}
END_TEST

/* 0: the follower is on the primary's stream. 1: it has restarted with its AOF. */
START_TEST(test_a_restarted_primary_does_not_go_on_past_keys_without_a_label)
{
	c.record.alone = true;
	restart_primary_from_snapshot();
	wipe(b, 200);
	if (_i == 1) SET(b->view.role.process, "restarted too");
	ck_assert_int_eq(next(), STEP_NONE);
	ck_assert(c.needs_operator);
}
END_TEST

/* Bit 0: the primary has restarted from older data since. Bit 1: the former one, from its AOF. */
START_TEST(test_a_former_primary_without_a_label_joins)
{
	char why[REPORT_WHY_SIZE];
	wipe(d, 200);
	d->view.role = (struct redis_role){ .process = "d", .history = "old", .is_master = true };
	d->view.has_progress_key = false;
	ck_assert(!admission_may_join(&c, a, d, why));
	if (_i & 2) d->view.has_progress_key = true;
	else SET(a->view.history_before, "old");
	if (_i & 1) primary_record_add_gap(&c.record, (struct data_gap){ { 1, 1 }, 2 });
	ck_assert(admission_may_join(&c, a, d, why) == !(_i & 1));
	d->is_listed = false;
	ck_assert(admission_may_join(&c, a, d, why) == (_i == 0));
}
END_TEST

START_TEST(test_nobody_is_promoted_if_writes_could_be_lost)
{
	if (_i == 0) silence(b);
	fail_primary();
	if (_i == 1) SET(b->view.role.process, "restarted");
	c.record.alone = _i == 2;
	c.record.is_unverified = _i == 3;
	ck_assert_int_eq(next(), STEP_NONE);
	ck_assert(c.needs_operator);
	ck_assert_ptr_nonnull(strstr(c.why, "twinringctl promote p s0 --lose-writes"));
}
END_TEST

START_TEST(test_followers_that_were_detached_in_vain_follow_again)
{
	fail_primary();
	expect(STEP_RECORD, NULL);
	expect(STEP_DETACH, b);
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
	ck_assert_uint_eq(c.record.cutoff.progress, a->view.progress + 1);
}
END_TEST

START_TEST(test_alone_is_set_before_one_copy_and_cleared_after_two)
{
	a->view.role.offset = 200;
	for (int i = 0; i < 2; i++) {
		pass(SECOND_US);
		ck_assert_int_eq(next(), STEP_NONE);
	}
	pass(SECOND_US + 1000);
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
	a->view.role.offset = 300; /* acknowledged without a replica, before the mark */
	ck_assert_int_eq(next(), STEP_NONE);
	b->view.role.offset = 300;
	expect(STEP_RECORD, NULL);
	ck_assert(!c.record.alone);
}
END_TEST

START_TEST(test_a_stall_of_the_primary_is_no_lag_of_its_followers)
{
	a->view.role.offset = 200;
	a->view.acking_count = 0;
	pass(4 * SECOND_US);
	ck_assert_int_eq(next(), STEP_NONE);
	for (int i = 0; i < 4 && !c.record.alone; i++) {
		pass(SECOND_US);
		next();
	}
	ck_assert(c.record.alone); /* they have not caught up afterwards */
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

START_TEST(test_an_unverified_primary_is_left_as_it_is_until_all_instances_answer)
{
	c.record.is_unverified = true;
	silence(b);
	pass(10 * SECOND_US);
	ck_assert_int_eq(next(), STEP_NONE);
	b->is_answering = true;
	b->failing_us = 0;
	expect(STEP_RECORD, NULL);
	ck_assert(c.record.alone && !c.record.is_unverified);
}
END_TEST

/* 0: all goes well. 1: the target stays behind. 2: the pause ends before the detaching. */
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
		if (_i == 2) batch_us = 2 * SECOND_US;
		expect(STEP_DETACH, a);
		batch_us = 1000;
		if (_i == 2) a->view.role.offset = 300;
		expect(STEP_DETACH, b);
		expect(STEP_DETACH, d);
	}
	if (_i == 0) {
		expect_promotion(b);
		ck_assert_str_eq(c.record.heir_of, "a");
		ck_assert_ptr_nonnull(primary_record_follower(&c.record, "a:1"));
		return;
	}
	expect(STEP_UNPAUSE, a);
	expect(STEP_ANSWER, NULL);
	ck_assert_ptr_nonnull(strstr(step.why, "the primary continues"));
	c.has_wish = false;
	expect(_i == 1 ? STEP_MARK : STEP_LEAD, a);
}
END_TEST

START_TEST(test_only_an_instance_of_this_server_may_join_with_keys)
{
	char why[REPORT_WHY_SIZE];
	b->view.role.is_replica = false;
	ck_assert(admission_may_join(&c, a, b, why));
	SET(b->view.label.cluster, "another");
	ck_assert(!admission_may_join(&c, a, b, why));
	b->view.has_label = b->view.has_copies = b->view.has_progress_key = false;
	ck_assert(!admission_may_join(&c, a, b, why));
	b->view.key_count = 0;
	ck_assert(admission_may_join(&c, a, b, why));
	SET(b->view.role.process, "a");
	ck_assert(!admission_may_join(&c, a, b, why));
	ck_assert_str_eq(why, "a:1 and b:1 are the same Redis");
}
END_TEST

/* Take steps until none is left. True if one of them was `kind`, for `instance`. */
static bool comes(enum step_kind kind, const struct instance *instance)
{
	for (int i = 0; i < 20 && next() != STEP_NONE; i++) {
		if (step.kind == STEP_REVOKE) a->view.user_count = 0;
		if (step.kind == kind && step.instance == instance) return true;
	}
	return false;
}

static void restart(struct instance *instance, int batches)
{
	struct replica_view *v = &instance->view;
	snprintf(v->role.process, sizeof(v->role.process), "%.20s2", instance->host);
	snprintf(v->role.history, sizeof(v->role.history), "%.20s2", instance->host);
	v->role.offset = 0;
	v->role.is_master = true;
	v->role.is_replica = v->role.is_linked = false;
	v->progress += (uint64_t)batches;
	instance->is_answering = true;
	instance->failing_us = 0;
}

/* All three have restarted. b has the first number of batches more than a. */
static const struct {
	int batches;
	bool is_uncounted;
	const char *leader; /* NULL: an operator must decide */
} restarts[] = {
	{ -1, false, "a2" }, { 0, false, "a2" }, { 1, false, "b2" },
	{ -1, true, "a2" },  { 0, true, NULL },	 { 1, true, "b2" },
};

START_TEST(test_after_a_restart_the_instance_with_the_most_goes_on)
{
	c.record.has_uncounted_writes = restarts[_i].is_uncounted;
	restart(a, 0);
	restart(b, restarts[_i].batches);
	restart(d, -5);
	if (!restarts[_i].leader) {
		ck_assert_int_eq(next(), STEP_NONE);
		ck_assert(c.needs_operator);
		return;
	}
	expect(STEP_RECORD, NULL);
	expect(STEP_RECORD, NULL);
	ck_assert_str_eq(c.record.primary.process, restarts[_i].leader);
	ck_assert_uint_eq(c.record.intact_since, 2);
	/* d comes back with files that were not known. */
	char why[REPORT_WHY_SIZE];
	struct instance *leader = case_primary(&c);
	leader->view.label.term = 2;
	ck_assert(admission_may_join(&c, leader, d, why));
	d->view.progress = leader->view.progress + 1;
	ck_assert(!admission_may_join(&c, leader, d, why));
}
END_TEST

START_TEST(test_the_replica_with_the_most_does_not_always_lead)
{
	restart(a, 0);
	restart(b, 1);
	restart(d, 0);
	c.settings.is_automatic = _i != 0;
	b->view.traits.persists = _i != 1;
	if (_i == 2) primary_record_add_damaged(&c.record, b->address);
	if (_i == 3) silence(d);
	if (_i == 4) c.record.is_unverified = true, SET(b->view.label.process, "unlisted");
	if (_i == 5) c.record.alone = true, a->view.has_label = false, a->view.key_count = 0;
	pass(3 * SECOND_US);
	ck_assert_int_eq(next(), STEP_NONE);
	ck_assert(c.needs_operator);
}
END_TEST

START_TEST(test_no_advice_passes_over_an_instance_with_more_that_forbids_a_command)
{
	restart(a, 0);
	restart(b, 1);
	restart(d, 0);
	SET(b->forbidden, "REPLICAOF");
	ck_assert_int_eq(next(), STEP_NONE);
	ck_assert(c.needs_operator);
	ck_assert_ptr_null(strstr(c.why, "--lose-writes"));
}
END_TEST

static void set_priority(struct instance *instance, uint64_t priority)
{
	instance->view.priority = priority;
	instance->view.is_last_choice = priority == 0;
}

static const struct {
	uint64_t priority, offset;
	uint32_t version, rack_rank;
	bool wins; /* against priority 100, offset 100, version 7002 and rank 1 */
} rivals[] = {
	{ 0, 100, 7000, 0, false },  { 0, 101, 7002, 1, true },	   { 200, 100, 7000, 2, true },
	{ 200, 100, 7002, 0, true }, { 200, 100, 7002, 1, false }, { 1, 100, 7002, 1, true },
	{ 1, 100, 7002, 2, false },  { 1, 100, 7004, 0, false },   { 1, 99, 7002, 1, false },
};

START_TEST(test_successors_rank_by_data_priority_0_version_rack_and_priority)
{
	struct instance *rival = _i % 2 ? b : d, *usual = _i % 2 ? d : b;
	fail_primary();
	set_priority(usual, 100);
	usual->view.traits.version = 7002;
	usual->rack_rank = 1;
	set_priority(rival, rivals[_i / 2].priority);
	rival->view.role.offset = rivals[_i / 2].offset;
	rival->view.traits.version = rivals[_i / 2].version;
	rival->rack_rank = rivals[_i / 2].rack_rank;
	for (int i = 0; i < 3; i++) next();
	expect_promotion(rivals[_i / 2].wins ? rival : usual);
}
END_TEST

/* The primary has restarted. 0: its counter equals theirs. 1: its counter is higher. */
START_TEST(test_only_sure_proof_passes_over_priority_0)
{
	set_priority(b, 0);
	set_priority(d, 0);
	restart(a, _i);
	for (int i = 0; i < 4; i++) next();
	ck_assert_str_eq(c.record.primary.process, _i ? "a2" : "b");
	ck_assert_uint_eq(c.record.intact_since, 0);
}
END_TEST

START_TEST(test_no_priority_beats_a_higher_offset_after_a_restart)
{
	c.record.alone = true;
	restart(a, -1);
	set_priority(d, 0);
	d->view.role.offset++;
	for (int i = 0; i < 3; i++) next();
	expect_promotion(d);
}
END_TEST

/* d is behind. 0: it catches up. 1: it does not. */
START_TEST(test_a_planned_promotion_waits_for_the_better_follower)
{
	set_priority(b, 0);
	a->view.role.offset = b->view.role.offset = 200;
	pass(SECOND_US);
	c.has_wish = true;
	c.wish = (struct promotion_wish){ .process = "a" };
	for (int i = 0; i < 3; i++) ck_assert_int_eq(next(), STEP_NONE);
	if (_i == 0) d->view.role.offset = 200;
	for (int i = 0; i < 10 && c.record.term == 1; i++) {
		pass(SECOND_US / 2);
		next();
	}
	ck_assert_str_eq(c.memory.switchover.target.process, _i ? "b" : "d");
}
END_TEST

START_TEST(test_priority_0_comes_after_the_target_of_a_failed_promotion)
{
	set_priority(b, 0);
	c.memory.switchover.target = instance_process_of(d);
	c.has_wish = true;
	c.wish = (struct promotion_wish){ .process = "a" };
	expect(STEP_RECORD, NULL);
	ck_assert_str_eq(c.memory.switchover.target.process, "d");
}
END_TEST

START_TEST(test_in_a_tie_an_instance_that_has_not_restarted_leads)
{
	c.record.alone = true;
	restart(a, 0);
	restart(b, 0);
	expect(STEP_RECORD, NULL);
	expect(STEP_DETACH, d);
	expect_promotion(d);
	ck_assert_uint_eq(c.record.intact_since, 2);
}
END_TEST

/* 0: it is stalled. 1: a script runs. 2: its host is dead. 3: the spec states `fall`. */
START_TEST(test_a_busy_primary_gets_more_time)
{
	c.settings.waits_for_busy = _i != 3;
	a->is_stalled = _i == 0 || _i == 3;
	if (_i == 1) SET(a->why, "BUSY Redis is busy running a script");
	fail_primary();
	if (_i < 2) {
		pass((_i == 1 ? 117 : 12) * SECOND_US);
		ck_assert_int_eq(next(), STEP_NONE);
		pass(SECOND_US);
	}
	expect(STEP_RECORD, NULL);
}
END_TEST

/* 0: d is silent. 1: it is unfit by its settings. */
START_TEST(test_a_useless_follower_stays_until_writes_wait_again)
{
	a->view.replicas[0] = (struct replica_client){ .process = "d" };
	a->view.replica_count = 1;
	c.record.alone = true;
	a->view.copies = 1;
	a->view.min_replicas = 0;
	a->view.role.offset = 200;
	if (_i == 0) silence(d);
	else d->view.traits.persists = false;
	pass(4 * SECOND_US);
	ck_assert(!comes(STEP_REVOKE, a));
	b->view.role.offset = 200;
	expect(STEP_REVOKE, a);
	ck_assert_str_eq(step.process, "d");
	a->view.user_count = 1;
	a->view.replica_count = 0;
	expect(STEP_MARK, a);
	ck_assert_uint_eq(step.copies, 2);
}
END_TEST

/* 0: the primary is back with all that it had. 1: with an older snapshot. */
START_TEST(test_silent_followers_keep_their_proof_if_two_copies_are_needed)
{
	c.settings.needs_two = true;
	silence(b);
	silence(d);
	pass(4 * SECOND_US);
	ck_assert(comes(STEP_MARK, a));
	ck_assert(!c.record.alone && c.record.follower_count == 2);
	restart(a, -_i);
	if (_i == 1) {
		ck_assert_int_eq(next(), STEP_NONE);
		b->is_answering = d->is_answering = true;
		b->failing_us = d->failing_us = 0;
	}
	for (int i = 0; i < 6 && strcmp(c.record.primary.process, "a") == 0; i++) next();
	ck_assert_str_eq(c.record.primary.process, _i == 0 ? "a2" : "b");
	ck_assert_uint_eq(c.record.intact_since, 0);
}
END_TEST

START_TEST(test_a_restarted_primary_compares_again_when_the_replicas_are_detached)
{
	c.record.alone = true;
	c.settings.is_automatic = false;
	restart(a, 0);
	expect(STEP_RECORD, NULL);
	expect(STEP_DETACH, b);
	b->view.progress++; /* it had stalled, with this write in its socket */
	ck_assert_int_eq(next(), STEP_NONE);
	ck_assert(c.needs_operator);
}
END_TEST

START_TEST(test_a_follower_that_has_lost_its_data_is_no_proof)
{
	fail_primary();
	b->view.has_label = b->view.has_backlog = false;
	b->view.key_count = 0;
	ck_assert_int_eq(next(), STEP_NONE);
	ck_assert_ptr_nonnull(strstr(c.why, "b:1 has lost its data"));
}
END_TEST

static const char *make_unfit(struct replica_view *v, int kind)
{
	static const char *const words[] = { "maxmemory-policy", "nothing to disk", "maxmemory of",
					     "its disk",	 "Redis 6.2",	    "skipped" };
	if (kind == 0) v->traits.eviction = EVICTS_EXPIRING_KEYS;
	if (kind == 1) v->traits.persists = false;
	if (kind == 2) v->used_bytes = (v->traits.maxmemory_bytes = 1000) + 1;
	if (kind == 3) v->has_aof = v->has_failed_aof_write = true;
	if (kind == 4) v->traits.version = 6002;
	if (kind == 5) v->skipped_count = 1;
	return words[kind];
}

START_TEST(test_an_unfit_follower_is_not_promoted)
{
	fail_primary();
	const char *word = make_unfit(&b->view, _i);
	for (int i = 0; i < 3; i++) next();
	struct server_case before = c;
	expect_promotion(d);
	c = before;
	b->view.progress++;
	ck_assert_int_eq(next(), STEP_NONE);
	ck_assert(c.needs_operator);
	ck_assert_ptr_nonnull(strstr(c.why, word));
}
END_TEST

START_TEST(test_an_unfit_follower_loses_its_user)
{
	make_unfit(&b->view, _i);
	a->view.used_bytes = b->view.used_bytes;
	ck_assert(comes(STEP_REVOKE, a));
	ck_assert_str_eq(step.process, "b");
}
END_TEST

START_TEST(test_a_damaged_instance_needs_a_full_sync_also_after_a_restart)
{
	b->view.skipped_count = 1;
	ck_assert(comes(STEP_REVOKE, a));
	b->view.skipped_count = 0;
	restart(b, 0);
	ck_assert(comes(STEP_FOLLOW, b));
	ck_assert(step.needs_full_sync && step.holds);
}
END_TEST

START_TEST(test_a_loading_follower_is_held_and_not_waited_for)
{
	d->view.role.is_linked = false;
	d->view.is_loading = true;
	expect(STEP_HOLD, d);
	expect(STEP_GRANT, a);	   /* d never gets this password */
	a->view.role.offset = 200; /* this may be in its snapshot */
	ck_assert_int_eq(next(), STEP_NONE);
	b->view.role.offset = 200;
	expect(STEP_RECORD, NULL);
	ck_assert_int_eq(primary_record_follower(&c.record, "d:1")->state, FOLLOWER_HELD);
	fail_primary();
	expect(STEP_RECORD, NULL);
	expect(STEP_DETACH, b);
	expect_promotion(b);
}
END_TEST

/* 0: d is still empty. 1: it has loaded a snapshot, and has confirmed a write that b lacks. */
START_TEST(test_a_joining_follower_confirms_the_writes_in_its_snapshot)
{
	c.record.followers[1].state = FOLLOWER_JOINING;
	d->view.has_label = _i;
	d->view.key_count *= (uint64_t)_i;
	d->view.progress++;
	fail_primary();
	expect(STEP_RECORD, NULL);
	expect(STEP_DETACH, b);
	expect(STEP_DETACH, d);
	expect_promotion(_i ? d : b);
}
END_TEST

START_TEST(test_a_held_follower_gets_a_password_only_after_the_record_has_changed)
{
	c.record.followers[1].state = FOLLOWER_HELD;
	d->view.role.is_linked = false;
	d->view.role.is_syncing = true;
	d->memory.joined_us = 0;
	ck_assert_int_eq(next(), STEP_NONE);
	d->view.role.is_syncing = false;
	expect(STEP_RECORD, NULL);
	ck_assert_int_eq(c.record.followers[1].state, FOLLOWER_JOINING);
	expect(STEP_GRANT, a);
	expect(STEP_FOLLOW, d);
	ck_assert(step.holds);
}
END_TEST

START_TEST(test_a_silent_follower_in_a_full_sync_keeps_its_connection)
{
	a->view.replicas[0] = (struct replica_client){ .process = "d", .is_in_full_sync = _i };
	a->view.replica_count = 1;
	silence(d);
	pass(10 * SECOND_US);
	ck_assert(comes(STEP_REVOKE, a) == !_i);
}
END_TEST

START_TEST(test_full_syncs_that_fail_come_to_an_end)
{
	a->view.replicas[0] = (struct replica_client){ .process = "b" };
	a->view.replica_count = 1;
	d->view.role.is_linked = false;
	for (int i = 0; i < 3; i++) {
		a->view.full_sync_count++;
		ck_assert(!comes(STEP_REVOKE, a));
	}
	a->view.full_sync_count++;
	ck_assert(comes(STEP_REVOKE, a));
}
END_TEST

START_TEST(test_a_promotion_that_fails_goes_on_to_the_next_replica)
{
	fail_primary();
	for (int i = 0; i < 3; i++) next();
	expect_promotion(b);
	expect(STEP_LEAD, b);
	if (_i == 0) silence(b);
	else SET(b->why, "ERR refused");
	pass(3 * SECOND_US);
	expect(STEP_RECORD, NULL);
	expect(STEP_RECORD, NULL);
	ck_assert_str_eq(c.record.primary.address, "d:1");
}
END_TEST

/* 0: the followers have their links. 1: they have lost them, and lack an unconfirmed write. */
START_TEST(test_a_primary_with_a_broken_disk_is_replaced)
{
	a->view.has_aof = a->view.has_failed_aof_write = true;
	a->view.progress += (uint64_t)_i;
	b->view.role.is_linked = d->view.role.is_linked = !_i;
	expect(STEP_RECORD, NULL);
	if (_i == 0) {
		expect(STEP_PAUSE, a);
		expect(STEP_DETACH, a);
	}
	expect(STEP_DETACH, b);
	expect(STEP_DETACH, d);
	expect_promotion(b);
}
END_TEST

/* A writer that does not count may have begun just before the restart. */
START_TEST(test_equal_counters_do_not_beat_a_follower_that_has_not_restarted)
{
	c.settings.is_automatic = false;
	restart(a, 0);
	ck_assert_int_eq(next(), STEP_NONE);
	ck_assert(c.needs_operator);
	ck_assert_ptr_null(strstr(c.why, "--lose-writes"));
}
END_TEST

START_TEST(test_only_the_old_primary_follows_while_it_has_clients)
{
	c.has_wish = true;
	c.wish = (struct promotion_wish){ .process = "a", .to = "b:1" };
	for (int i = 0; i < 10 && !step.is_promotion; i++) next();
	ck_assert_str_eq(c.record.primary.address, "b:1");
	c.has_wish = false;
	b->view.role =
	    (struct redis_role){ .is_master = true, .process = "b", .history = "history" };
	b->view.label.term = 2;
	SET(b->view.label.process, "b");
	uint64_t old_us = 0;
	for (int i = 0; i < 1000; i++) {
		pass(1000);
		if (next() != STEP_FOLLOW) continue;
		if (step.instance == d) break;
		old_us = c.now_us;
		SET(a->view.master_host, "b");
		a->view.master_port = 1;
		a->view.role.is_linked = true;
		SET(b->view.users[0], "a");
		b->view.user_count = 1;
	}
	ck_assert_ptr_eq(step.instance, d);
	ck_assert_uint_ne(old_us, 0);
	ck_assert_uint_eq(c.dismiss_us, 0);
}
END_TEST

/* 0: most nannies have lost it too. 1: they have not. 2: its followers have not. */
START_TEST(test_a_primary_that_only_the_coordinator_reaches_is_replaced)
{
	c.settings.needs_two = true;
	for (int i = 0; i < 10; i++) {
		pass(SECOND_US);
		for (int k = 0; k < 20 && next() != STEP_NONE; k++) continue;
	}
	c.nannies = _i == 1 ? NANNIES_FIND_GOOD : NANNIES_FIND_BAD;
	if (_i != 2) a->view.acking_count = 0;
	for (int i = 0; i < 10 && !step.is_promotion; i++) next();
	ck_assert(step.is_promotion == (_i == 0));
}
END_TEST

/* 0: it can resume. 1: it needs a snapshot of another format. 2: of a later Redis 8. */
START_TEST(test_an_older_version_follows_unless_that_would_empty_it)
{
	a->view.traits.version = _i == 2 ? 8002 : 7002;
	b->view.traits.version = _i == 2 ? 8000 : 7000;
	if (_i != 0) SET(b->view.role.history, "another");
	ck_assert(!fitness_is_good(&c, b));
	ck_assert(fitness_can_follow(&c, b) == (_i != 1));
}
END_TEST

START_TEST(test_a_replica_that_needs_more_room_than_it_has_is_unfit)
{
	a->view.used_bytes = b->view.used_bytes = 5000;
	b->view.traits.maxmemory_bytes = 8000;
	ck_assert(fitness_is_good(&c, b));
	b->view.used_bytes = 9000;
	ck_assert(!fitness_is_good(&c, b));
}
END_TEST

START_TEST(test_a_follower_that_has_never_connected_blocks_no_promotion)
{
	d->view.has_label = d->view.has_backlog = d->view.role.is_linked = false;
	d->view.key_count = d->view.progress = 0;
	expect(STEP_HOLD, d);
	for (int i = 0; i < 20 && next() != STEP_NONE; i++) continue;
	ck_assert(case_follows_as(&c, d, FOLLOWER_JOINING));
	fail_primary();
	for (int i = 0; i < 10 && !step.is_promotion; i++) next();
	ck_assert_str_eq(c.record.primary.address, "b:1");
}
END_TEST

START_TEST(test_an_old_primary_is_detached_also_while_the_new_one_is_away)
{
	fail_primary();
	for (int i = 0; i < 3; i++) next();
	expect_promotion(b);
	silence(b);
	a->is_answering = true;
	a->failing_us = 0;
	expect(STEP_DETACH, a);
}
END_TEST

START_TEST(test_a_port_that_refuses_is_a_failure_at_once)
{
	silence(a);
	a->is_refusing = true;
	c.nannies = NANNIES_FIND_GOOD;
	ck_assert_int_eq(next(), STEP_NONE);
	c.nannies = NANNIES_UNDECIDED;
	expect(STEP_RECORD, NULL);
}
END_TEST

/* 0: they count. 1: this coordinator has heard the primary. 2: no votes. 3: it may be busy. */
START_TEST(test_standing_votes_spare_a_new_coordinator_its_probes)
{
	silence(a);
	a->was_heard = _i == 1;
	c.nannies = _i == 2 ? NANNIES_UNDECIDED : NANNIES_FIND_BAD;
	a->is_stalled = c.settings.waits_for_busy = _i == 3;
	ck_assert_int_eq(next(), _i == 0 ? STEP_RECORD : STEP_NONE);
}
END_TEST

/* 0: so it does. 1: this coordinator has heard the replica. 2: the primary hears a replica. */
START_TEST(test_a_primary_without_acknowledgements_spares_them_too)
{
	silence(b);
	b->was_heard = _i == 1;
	a->view.acking_count = _i == 2;
	ck_assert(case_has_failed(&c, b) == (_i == 0));
}
END_TEST

START_TEST(test_the_agents_own_writes_of_a_ring_change_are_not_suspect)
{
	for (int i = 0; i < 5; i++) {
		c.settings.moves_keys = i < 2;
		a->view.change_count++;
		pass(SECOND_US);
		ck_assert_int_eq(next(), STEP_NONE);
		ck_assert(counting_is_due(&c));
	}
}
END_TEST

START_TEST(test_writers_that_do_not_count_are_recorded)
{
	pass(SECOND_US);
	a->view.change_count++;
	ck_assert_int_eq(next(), STEP_NONE);
	ck_assert(counting_is_due(&c));
	counting_on_sent(&c);
	a->view.change_count++;
	a->view.progress++;
	ck_assert_int_eq(next(), STEP_NONE);
	ck_assert(!counting_is_due(&c));
	pass(SECOND_US);
	a->view.progress += (uint64_t)_i; /* the writer's own count came late */
	ck_assert_int_eq(next(), _i ? STEP_NONE : STEP_RECORD);
	ck_assert(c.record.has_uncounted_writes == !_i);
}
END_TEST

int main(void)
{
	Suite *s = suite_create("promotion rules");
	TCase *tc = tcase_create("steps");
	tcase_add_checked_fixture(tc, set_up, NULL);
	tcase_add_test(tc, test_all_followers_are_detached_before_the_furthest_is_chosen);
	tcase_add_test(tc, test_an_offset_of_another_history_does_not_count);
	tcase_add_loop_test(tc, test_a_follower_without_a_label_wins_by_its_offset, 0, 3);
	tcase_add_test(tc, test_a_follower_that_has_its_label_again_wins_by_its_offset);
	tcase_add_loop_test(tc, test_a_follower_without_a_label_needs_every_sign_of_its_data, 0, 7);
	tcase_add_loop_test(tc, test_a_restarted_primary_does_not_go_on_past_keys_without_a_label,
			    0, 2);
	tcase_add_loop_test(tc, test_a_former_primary_without_a_label_joins, 0, 4);
	tcase_add_loop_test(tc, test_nobody_is_promoted_if_writes_could_be_lost, 0, 4);
	tcase_add_test(tc, test_followers_that_were_detached_in_vain_follow_again);
	tcase_add_test(tc, test_a_follower_leaves_when_another_one_has_all);
	tcase_add_test(tc, test_alone_is_set_before_one_copy_and_cleared_after_two);
	tcase_add_test(tc, test_an_unknown_replica_may_have_confirmed_writes);
	tcase_add_test(tc, test_passwords_change_every_minute);
	tcase_add_test(tc, test_a_follower_that_has_never_connected_blocks_no_promotion);
	tcase_add_test(tc, test_equal_counters_do_not_beat_a_follower_that_has_not_restarted);
	tcase_add_test(tc, test_only_the_old_primary_follows_while_it_has_clients);
	tcase_add_loop_test(tc, test_a_primary_that_only_the_coordinator_reaches_is_replaced, 0, 3);
	tcase_add_loop_test(tc, test_an_older_version_follows_unless_that_would_empty_it, 0, 3);
	tcase_add_test(tc, test_a_replica_that_needs_more_room_than_it_has_is_unfit);
	tcase_add_test(tc, test_an_unverified_primary_is_left_as_it_is_until_all_instances_answer);
	tcase_add_loop_test(tc, test_a_planned_promotion, 0, 3);
	tcase_add_test(tc, test_only_an_instance_of_this_server_may_join_with_keys);
	tcase_add_loop_test(tc, test_after_a_restart_the_instance_with_the_most_goes_on, 0, 6);
	tcase_add_loop_test(tc, test_the_replica_with_the_most_does_not_always_lead, 0, 6);
	tcase_add_test(tc, test_no_advice_passes_over_an_instance_with_more_that_forbids_a_command);
	tcase_add_test(tc, test_in_a_tie_an_instance_that_has_not_restarted_leads);
	tcase_add_loop_test(tc, test_successors_rank_by_data_priority_0_version_rack_and_priority,
			    0, 2 * sizeof(rivals) / sizeof(*rivals));
	tcase_add_loop_test(tc, test_only_sure_proof_passes_over_priority_0, 0, 2);
	tcase_add_test(tc, test_no_priority_beats_a_higher_offset_after_a_restart);
	tcase_add_loop_test(tc, test_a_planned_promotion_waits_for_the_better_follower, 0, 2);
	tcase_add_test(tc, test_priority_0_comes_after_the_target_of_a_failed_promotion);
	tcase_add_loop_test(tc, test_a_busy_primary_gets_more_time, 0, 4);
	tcase_add_loop_test(tc, test_a_useless_follower_stays_until_writes_wait_again, 0, 2);
	tcase_add_loop_test(tc, test_silent_followers_keep_their_proof_if_two_copies_are_needed, 0,
			    2);
	tcase_add_test(tc, test_a_follower_that_has_lost_its_data_is_no_proof);
	tcase_add_loop_test(tc, test_an_unfit_follower_is_not_promoted, 0, 6);
	tcase_add_loop_test(tc, test_an_unfit_follower_loses_its_user, 0, 6);
	tcase_add_test(tc, test_a_damaged_instance_needs_a_full_sync_also_after_a_restart);
	tcase_add_test(tc, test_a_loading_follower_is_held_and_not_waited_for);
	tcase_add_loop_test(tc, test_a_silent_follower_in_a_full_sync_keeps_its_connection, 0, 2);
	tcase_add_test(tc, test_full_syncs_that_fail_come_to_an_end);
	tcase_add_loop_test(tc, test_a_promotion_that_fails_goes_on_to_the_next_replica, 0, 2);
	tcase_add_test(tc, test_a_port_that_refuses_is_a_failure_at_once);
	tcase_add_loop_test(tc, test_standing_votes_spare_a_new_coordinator_its_probes, 0, 4);
	tcase_add_loop_test(tc, test_a_primary_without_acknowledgements_spares_them_too, 0, 3);
	tcase_add_loop_test(tc, test_writers_that_do_not_count_are_recorded, 0, 2);
	tcase_add_loop_test(tc, test_a_joining_follower_confirms_the_writes_in_its_snapshot, 0, 2);
	tcase_add_test(tc, test_a_held_follower_gets_a_password_only_after_the_record_has_changed);
	tcase_add_loop_test(tc, test_a_primary_with_a_broken_disk_is_replaced, 0, 2);
	tcase_add_test(tc, test_a_restarted_primary_compares_again_when_the_replicas_are_detached);
	tcase_add_test(tc, test_the_agents_own_writes_of_a_ring_change_are_not_suspect);
	tcase_add_test(tc, test_a_stall_of_the_primary_is_no_lag_of_its_followers);
	tcase_add_test(tc, test_an_old_primary_is_detached_also_while_the_new_one_is_away);
	suite_add_tcase(s, tc);
	SRunner *sr = srunner_create(s);
	srunner_run_all(sr, CK_ENV);
	const int failed = srunner_ntests_failed(sr);
	srunner_free(sr);
	return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}
