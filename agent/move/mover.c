#include "agent/move/mover.h"

#include <stdlib.h>

#include "agent/move/chores/mark_check.h"
#include "agent/move/mover_state.h"
#include "agent/move/servers/latency.h"
#include "agent/move/servers/nodes.h"
#include "agent/move/servers/outcome.h"
#include "agent/move/servers/protection.h"
#include "common/base/clock.h"
#include "common/base/memory.h"

enum {
	SECOND_US = 1000000,
	BYTES_GUESS = 16384, /* the size of a value, before any was seen             */
};

/* --- the stages, in order: each returns the stage of the next turn ------------------------- */

static enum mover_stage turn_set_up(struct mover *m, uint64_t now_us)
{
	(void)now_us;
	if (m->job.protocol != PROTOCOL_REDIS)
		return mover_flush_turn(m->flush) == CHORE_DONE ? STAGE_KEYS : STAGE_SET_UP;
	if (mover_roles_turn(m->roles) != CHORE_DONE) return STAGE_SET_UP;
	if (mover_roles_any_gets(m->roles) &&
	    (mover_redis_events_turn(m->redis_events) != CHORE_DONE ||
	     mover_functions_turn(m->functions) != CHORE_DONE))
		return STAGE_SET_UP;
	mover_roles_write_markers(m->roles);
	return STAGE_KEYS;
}

/* A crash must neither lose keys that a store has moved, nor bring back deleted copies. */
static enum mover_stage save_or_end(const struct mover_job *job)
{
	const bool saves =
	    job->kind == MOVER_SCRUB_SOURCES ? job->protocol == PROTOCOL_REDIS : job->storage;
	return saves ? STAGE_SAVE : STAGE_END;
}

static enum mover_stage turn_keys(struct mover *m, uint64_t now_us)
{
	mover_checkpoint_turn(m->checkpoint, now_us);
	mover_partial_copies_turn(m->partial_copies, now_us);
	if (!pipeline_turn(m->pipeline, now_us) || mover_checkpoint_runs(m->checkpoint) ||
	    mover_late_dumps_turn(m->late_dumps) != CHORE_DONE)
		return STAGE_KEYS;
	pipeline_fail_if_keys_stay(m->pipeline);
	if (m->job.over) return STAGE_KEYS;
	return mover_replicating_begin(m->copying) ? STAGE_COPY : save_or_end(&m->job);
}

static enum mover_stage turn_copy(struct mover *m, uint64_t now_us)
{
	if (mover_replicating_turn(m->copying, now_us) != CHORE_DONE) return m->stage;
	return m->stage == STAGE_COPY ? save_or_end(&m->job) : STAGE_END;
}

static enum mover_stage copy_or_end(struct mover *m)
{
	return mover_replicating_begin(m->copying) ? STAGE_COPY_LAST : STAGE_END;
}

static enum mover_stage turn_save(struct mover *m, uint64_t now_us)
{
	if (mover_saving_turn(m->saving, SAVING_AT_TARGETS, now_us) != CHORE_DONE)
		return STAGE_SAVE;
	if (m->job.kind != MOVER_MOVE) return copy_or_end(m);
	if (!mover_protection_prove(&m->job)) return STAGE_SAVE;
	mover_dropping_begin(m->dropping);
	return STAGE_DROP;
}

static enum mover_stage turn_drop(struct mover *m, uint64_t now_us)
{
	const enum dropping_result result = mover_dropping_turn(m->dropping, now_us);
	if (result == DROPPING_DONE) return copy_or_end(m);
	if (result != DROPPING_REVIVED) return STAGE_DROP;
	for (uint32_t i = 0; i < m->job.node_count; i++)
		mover_saving_begin(m->saving, &m->job.nodes[i], SAVING_ALL);
	return STAGE_SAVE;
}

static enum mover_stage (*const stages[STAGE_END])(struct mover *m, uint64_t now_us) = {
	[STAGE_SET_UP] = turn_set_up, [STAGE_KEYS] = turn_keys, [STAGE_COPY] = turn_copy,
	[STAGE_SAVE] = turn_save,     [STAGE_DROP] = turn_drop, [STAGE_COPY_LAST] = turn_copy,
};

/* Proxies move keys also in a pause. So a move sets its targets up, and checkpoints go on. */
static bool is_paused(const struct mover *m)
{
	const bool goes_on =
	    m->stage == STAGE_KEYS || (m->stage == STAGE_SET_UP && m->job.kind == MOVER_MOVE);
	return m->job.paused && !goes_on;
}

static void turn_stage(struct mover *m, uint64_t now_us)
{
	if (!m->job.ready) m->job.ready = mover_nodes_ready(&m->job);
	if (!m->job.ready || m->job.over || is_paused(m)) return;
	const enum mover_stage next = stages[m->stage](m, now_us);
	if (next == STAGE_END) mover_end(&m->job);
	else m->stage = next;
}

/* --- what the parts tell each other -------------------------------------------------------- */

static void on_up(void *ctx, struct mover_node *n)
{
	(void)ctx;
	mover_mark_check(n);
}

static void on_identified(void *ctx, struct mover_node *n)
{
	const struct mover *m = ctx;
	mover_saving_on_identified(m->saving, n);
}

static void on_down(void *ctx, struct mover_node *n)
{
	const struct mover *m = ctx;
	mover_checkpoint_on_down(m->checkpoint);
	mover_saving_on_down(m->saving, n);
	mover_dropping_on_down(m->dropping, n);
	pipeline_on_down(m->pipeline, n);
}

static void on_list_down(void *ctx, struct mover_node *n)
{
	const struct mover *m = ctx;
	pipeline_on_list_down(m->pipeline, n);
}

static bool admits(void *ctx, struct mover_node *src, struct mover_node *dst, size_t name_bytes)
{
	const struct mover *m = ctx;
	return mover_room_admits(m->room, dst, name_bytes) &&
	       mover_checkpoint_admits(m->checkpoint, src, dst, name_bytes);
}

static bool may_empty(void *ctx, struct mover_node *n)
{
	const struct mover *m = ctx;
	return mover_flush_may_empty(m->flush, n);
}

/* --- the turn ------------------------------------------------------------------------------ */

/* For the estimate. Each second counts less than the one after it. */
static void note_speed(struct mover *m, double seconds)
{
	const double memory = 0.85;
	struct mover_speed *s = &m->speed;
	const uint64_t ended = m->job.tally.ended - s->ended_before;
	s->ended_before = m->job.tally.ended;
	if (m->job.paused || m->stage != STAGE_KEYS) return;
	s->keys = s->keys * memory + (double)ended;
	s->seconds = s->seconds * memory + seconds;
}

static void turn_second(struct mover *m, uint64_t now)
{
	if (now - m->second_us < SECOND_US) return;
	uint64_t worked = m->job.tally.moved + m->job.tally.deleted;
	double per_s =
	    (double)(worked - m->worked_before) * SECOND_US / (double)(now - m->second_us);
	m->per_s = m->per_s > 0 ? m->per_s * 0.7 + per_s * 0.3 : per_s;
	note_speed(m, (double)(now - m->second_us) / SECOND_US);
	m->worked_before = worked;
	m->second_us = now;
	if (m->events->on_progress) m->events->on_progress(m->ctx); /* `m` may be gone */
}

/* One in each turn: the owner may free the job in the callback. */
static bool turn_big(struct mover *m)
{
	struct mover_big_key big;
	if (!m->events->on_big_key || !pipeline_big_key(m->pipeline, m->big_told, &big))
		return false;
	m->big_told++;
	io_timer_set(&m->job.timer, 0);
	m->events->on_big_key(m->ctx, &big);
	return true;
}

static void job_tell(struct mover *m)
{
	const struct failure *failure = &m->job.outcome.failure;
	if (m->told) return;
	m->told = true;
	mover_nodes_close(&m->job);
	if (m->events->on_done)
		m->events->on_done(m->ctx, failure->code != FAILURE_NONE ? failure : NULL);
}

static void mover_on_timer(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct mover *m = owner;
	struct mover_job *job = &m->job;
	if (mover_awake(job) && m->events->may_go_on && !m->events->may_go_on(m->ctx))
		mover_fail(job, NULL, "this agent does not lead the transition any more");
	if (turn_big(m)) return;
	if (job->over) {
		job_tell(m);
		return;
	}
	const uint64_t now = mover_begin_turn(job);
	for (uint32_t i = 0; i < job->node_count; i++) mover_node_watch(&job->nodes[i], now);
	pipeline_tend(m->pipeline);
	turn_stage(m, now);
	pipeline_send(m->pipeline);
	io_timer_set(&job->timer, job->over ? 0 : MOVER_TURN_US);
	turn_second(m, now);
}

/* A server with clients takes one request at a time, so the first here go first. */
static void mover_on_send_timer(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct mover *m = owner;
	if (!mover_awake(&m->job)) return;
	pipeline_tend(m->pipeline);
	mover_checkpoint_more(m->checkpoint);
	pipeline_list_more(m->pipeline);
	mover_dropping_more(m->dropping);
	pipeline_send(m->pipeline);
}

/* --- life ---------------------------------------------------------------------------------- */

static void parts_new(struct mover *m, const struct mover_plan *plan)
{
	struct mover_job *job = &m->job;
	m->pipeline = pipeline_new(job, plan, &(struct pipeline_gates){ admits, may_empty, m });
	m->flush = mover_flush_new(job);
	m->roles = mover_roles_new(job, m->events->use_of, m->ctx);
	m->redis_events = mover_redis_events_new(job, m->roles);
	m->functions = mover_functions_new(job, m->roles);
	m->room = mover_room_new(job);
	m->partial_copies = mover_partial_copies_new(job);
	m->late_dumps = mover_late_dumps_new(job);
	m->copying = mover_replicating_new(job);
	m->saving = mover_saving_new(job);
	m->dropping = mover_dropping_new(job, m->saving);
	m->checkpoint = mover_checkpoint_new(job, m->saving, m->copying);
}

static void parts_free(struct mover *m)
{
	mover_checkpoint_free(m->checkpoint);
	free(m->dropping);
	free(m->saving);
	free(m->copying);
	free(m->late_dumps);
	mover_partial_copies_free(m->partial_copies);
	free(m->room);
	mover_functions_free(m->functions);
	mover_redis_events_free(m->redis_events);
	mover_roles_free(m->roles);
	free(m->flush);
	pipeline_free(m->pipeline);
}

static void job_begin(struct mover_job *job, const struct mover_plan *plan)
{
	if (!mover_nodes_build(job, plan)) mover_fail(job, NULL, "the rings cannot be built");
	else if (job->protocol == PROTOCOL_REDIS && !job->mark[0] && !job->strays &&
		 !plan->only_sets_up)
		mover_fail(job, NULL, "no mark was given");
	if (job->over) return;
	/* Servers of a store may still keep copies of keys that a lost one had. */
	const bool has_work =
	    mover_nodes_connect(job, plan) || (job->storage && job->kind == MOVER_MOVE);
	/* With distribution random keys have no owners, so none moves. */
	if (!has_work || job->hash_random[0] || job->hash_random[1]) mover_end(job);
}

struct mover *mover_new(struct io_loop *l, const struct mover_plan *plan,
			const struct mover_events *events, void *ctx)
{
	struct mover *m = xcalloc(1, sizeof(*m));
	m->events = events;
	m->ctx = ctx;
	m->stage = plan->kind == MOVER_SCRUB_SOURCES ? STAGE_KEYS : STAGE_SET_UP;
	m->job = (struct mover_job){
		.loop = l,
		.kind = plan->kind,
		.protocol = plan->from->protocol,
		.back = plan->back,
		.storage = plan->storage && plan->from->protocol == PROTOCOL_REDIS,
		.strays = plan->unswept != NULL,
		.mark = xstrdup(plan->mark ? plan->mark : ""),
		.move_max_bytes = plan->move_max_bytes,
		.limits = plan->limits,
		.primaries = plan->primaries,
		.events = { on_up, on_identified, on_down, on_list_down, m },
		.tally.byte_guess = BYTES_GUESS,
	};
	m->second_us = mover_begin_turn(&m->job);
	io_timer_init(&m->job.timer, l, mover_on_timer, m);
	io_timer_init(&m->job.send_timer, l, mover_on_send_timer, m);
	io_timer_init(&m->job.share_timer, l, mover_on_send_timer, m);
	io_timer_set(&m->job.timer, 0);
	job_begin(&m->job, plan); /* connections report from the loop, so after the next line */
	parts_new(m, plan);
	return m;
}

void mover_pause(struct mover *m, bool paused)
{
	m->job.paused = paused;
}

void mover_throttle(struct mover *m, const struct mover_limits *limits)
{
	m->job.limits = *limits;
	m->speed = (struct mover_speed){ .ended_before = m->job.tally.ended };
	pipeline_on_new_limits(m->pipeline);
	mover_dropping_on_new_limits(m->dropping);
}

void mover_free(struct mover **mover)
{
	struct mover *m = *mover;
	if (!m) return;
	*mover = NULL;
	io_timer_stop(&m->job.timer);
	io_timer_stop(&m->job.send_timer);
	io_timer_stop(&m->job.share_timer);
	mover_nodes_close(&m->job);
	parts_free(m);
	mover_nodes_free(&m->job);
	free(m->job.mark);
	free(m);
}
