#include "agent/move/mover.h"

#include <stdlib.h>
#include <string.h>

#include "agent/move/mover_batch.h"
#include "agent/move/mover_checkpoint.h"
#include "agent/move/mover_eta.h"
#include "agent/move/mover_half_copies.h"
#include "agent/move/mover_impl.h"
#include "agent/move/mover_latency.h"
#include "agent/move/mover_mc_flush.h"
#include "agent/move/mover_nodes.h"
#include "agent/move/mover_outcome.h"
#include "agent/move/mover_pass.h"
#include "agent/move/mover_redis.h"
#include "agent/move/mover_redis_save.h"
#include "agent/move/mover_redis_set_up.h"
#include "agent/move/mover_replicas.h"
#include "agent/server/server_label.h"
#include "common/base/clock.h"
#include "common/base/memory.h"

enum {
	SECOND_US = 1000000,
	BYTES_GUESS = 16384, /* the size of a value, before any was seen             */
};

static const char *const kind_names[MOVER_KIND_MAX] = {
	[MOVER_SCRUB_TARGETS] = "scrub-targets",
	[MOVER_MOVE] = "move",
	[MOVER_SCRUB_SOURCES] = "scrub-sources",
};

const char *mover_kind_name(enum mover_kind k)
{
	return kind_names[k];
}

/* --- the turn ------------------------------------------------------------------------------ */

static void mover_fail_by_big(struct mover *m, uint64_t bigs)
{
	const struct mover_big *b = &m->bigs[0];
	struct scratch key = { 0 };
	scratch_put_printable(&key, (struct slice){ b->key, b->n }, 80);
	mover_fail(m, NULL, "%llu %s because the new server cannot hold %s, like %.*s at %s: %s",
		   (unsigned long long)bigs, bigs == 1 ? "key stays" : "keys stay",
		   bigs == 1 ? "it" : "them", (int)key.n, key.p, b->server, b->why);
	scratch_fini(&key);
}

static void mover_fail_by_leftovers(struct mover *m, const struct mover_node *n)
{
	unsigned long long count = n->round_leftover;
	mover_fail(m, NULL,
		   count == 1 ? "%s holds %llu key that its owner does not have, %.80s: the only "
				"copy?"
			      : "%s holds %llu keys that their owners do not have, like %.80s: the "
				"only copies?",
		   n->name, count, n->leftover);
}

/* A crash must neither lose keys that a store has moved, nor bring back deleted copies. */
static bool must_save(const struct mover *m)
{
	if (m->kind == MOVER_SCRUB_SOURCES) return m->protocol == PROTOCOL_REDIS;
	return m->storage && (m->kind == MOVER_MOVE || m->kind == MOVER_SCRUB_TARGETS);
}

static void keys_are_safe(struct mover *m)
{
	if (must_save(m)) m->stage = STAGE_SAVE;
	else mover_end(m, true);
}

static void turn_after_keys(struct mover *m, uint64_t now)
{
	if (m->stage == STAGE_COPY) {
		if (mover_replicas_have_all(m, now)) keys_are_safe(m);
	} else if (m->stage == STAGE_COPY_LAST) {
		if (mover_replicas_have_all(m, now)) mover_end(m, true);
	} else if (mover_save_turn(m, now)) {
		if (mover_replicas_begin_all(m)) m->stage = STAGE_COPY_LAST;
		else mover_end(m, true);
	}
}

static void job_ended(struct mover *m)
{
	const uint64_t bigs = mover_big_count(m);
	for (uint32_t i = 0; i < m->node_count; i++)
		if (m->nodes[i].round_leftover) mover_fail_by_leftovers(m, &m->nodes[i]);
	if (m->over) return;
	if (m->kind == MOVER_MOVE && bigs && m->protocol == PROTOCOL_REDIS)
		mover_fail_by_big(m, bigs);
	else if (mover_replicas_begin_all(m)) m->stage = STAGE_COPY;
	else keys_are_safe(m);
}

/* True: the targets have what clients have given the pool besides keys. */
static bool turn_set_up(struct mover *m)
{
	if (m->protocol != PROTOCOL_REDIS) return mover_flush_turn(m);
	return mover_redis_set_up_turn(m);
}

static void turn_nodes(struct mover *m, uint64_t now)
{
	bool all_done = true;
	for (uint32_t i = 0; i < m->node_count && !m->over; i++) {
		struct mover_node *n = &m->nodes[i];
		if (n->conn) mover_node_watch(n, now);
		mover_replicas_turn(n);
	}
	if (!m->ready) m->ready = mover_nodes_ready(m);
	if (!m->ready || m->over) return;
	if (m->stage == STAGE_SET_UP) {
		/* Proxies move keys also while the mover is paused. */
		if ((m->paused && m->kind != MOVER_MOVE) || !turn_set_up(m)) return;
		m->stage = STAGE_KEYS;
	}
	if (m->stage != STAGE_KEYS) {
		if (!m->paused) turn_after_keys(m, now);
		return;
	}
	mover_checkpoint_turn(m, now);
	for (uint32_t i = 0; i < m->node_count && !m->over; i++) {
		struct mover_node *n = &m->nodes[i];
		mover_half_copies_turn(n, now);
		if (n->scan == SCAN_OFF) continue;
		mover_node_turn(n, now);
		all_done &= n->scan == SCAN_DONE;
	}
	if (all_done && !m->over && !mover_checkpoint_runs(m) && mover_redis_refuse_dumps(m))
		job_ended(m);
}

static void turn_second(struct mover *m, uint64_t now)
{
	if (now - m->second_us < SECOND_US) return;
	uint64_t worked = m->tally.moved + m->tally.deleted;
	double per_s =
	    (double)(worked - m->worked_before) * SECOND_US / (double)(now - m->second_us);
	m->per_s = m->per_s > 0 ? m->per_s * 0.7 + per_s * 0.3 : per_s;
	mover_eta_note(m, (double)(now - m->second_us) / SECOND_US);
	m->worked_before = worked;
	m->second_us = now;
	if (m->events->on_progress) m->events->on_progress(m->ctx); /* `m` may be gone */
}

/* One in each turn: the owner may free the job in the callback. */
static bool turn_big(struct mover *m)
{
	if (m->big_told == m->big_count || !m->events->on_big_key) return false;
	const struct mover_big *b = &m->bigs[m->big_told++];
	struct mover_big_key big = { b->server, { b->key, b->n }, b->bytes, b->why };
	io_timer_set(&m->timer, 0);
	m->events->on_big_key(m->ctx, &big);
	return true;
}

static void job_tell(struct mover *m)
{
	if (m->told) return;
	m->told = true;
	for (uint32_t i = 0; i < m->node_count; i++) {
		struct mover_node *n = &m->nodes[i];
		server_conn_free(&n->conn);
		server_conn_free(&n->sink);
		server_conn_free(&n->list);
		server_conn_free(&n->ping);
	}
	if (m->events->on_done) m->events->on_done(m->ctx, m->ok ? NULL : &m->failure);
}

static void mover_on_timer(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct mover *m = owner;
	if (!m->over && mover_awake(m) && m->events->may_go_on && !m->events->may_go_on(m->ctx))
		mover_fail(m, NULL, "this agent does not lead the transition any more");
	if (turn_big(m)) return;
	if (m->over) {
		job_tell(m);
		return;
	}
	uint64_t now = clock_now_us();
	m->turn_us = now;
	m->turn_wall_us = clock_wall_us();
	mover_limit_held(m);
	turn_nodes(m, now);
	mover_batches_send(m);
	io_timer_set(&m->timer, m->over ? 0 : MOVER_TURN_US);
	turn_second(m, now);
}

static void mover_on_send_timer(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct mover *m = owner;
	if (!mover_awake(m)) return;
	for (uint32_t i = 0; i < m->node_count && !m->over; i++) {
		mover_replicas_turn(&m->nodes[i]);
		mover_checkpoint_more(&m->nodes[i]);
		mover_node_list_more(&m->nodes[i]);
		mover_save_drop_more(&m->nodes[i]);
	}
	mover_batches_send(m);
}

/* --- life ---------------------------------------------------------------------------------- */

static void job_begin(struct mover *m, const struct mover_plan *plan)
{
	bool listed = false;
	for (uint32_t i = 0; i < m->node_count; i++) {
		struct mover_node *n = &m->nodes[i];
		spool_init(&n->spool, MOVER_SPOOL_BYTES);
		if (m->strays && !(n->names[0] && names_have(plan->unswept, n->names[0]))) continue;
		if (n->lost && !mover_node_gets_keys(n)) continue;
		mover_node_connect(n);
		if (!mover_node_is_listed(n)) continue;
		n->scan = plan->only_sets_up ? SCAN_DONE : SCAN_START;
		listed = true;
	}
	/* Servers of a store may still keep copies of keys that a lost one had. */
	bool copies = m->storage && m->kind == MOVER_MOVE;
	/* With distribution random keys have no owners, so none moves. */
	if ((!listed && !copies) || m->hash_random[0] || m->hash_random[1]) mover_end(m, true);
}

struct mover *mover_new(struct io_loop *l, const struct mover_plan *plan,
			const struct mover_events *events, void *ctx)
{
	struct mover *m = xcalloc(1, sizeof(*m));
	m->loop = l;
	m->events = events;
	m->ctx = ctx;
	m->kind = plan->kind;
	m->protocol = plan->from->protocol;
	m->back = plan->back;
	m->strays = plan->unswept != NULL;
	m->keeps_both = plan->keeps_both;
	m->storage = plan->storage && m->protocol == PROTOCOL_REDIS;
	m->mark = xstrdup(plan->mark ? plan->mark : "");
	m->move_max_bytes = plan->move_max_bytes;
	m->limits = plan->limits;
	m->primaries = plan->primaries;
	m->ops = m->protocol == PROTOCOL_REDIS ? &mover_redis_ops : &mover_mc_ops;
	const bool sets_up = m->kind == MOVER_SCRUB_TARGETS || m->kind == MOVER_MOVE;
	m->stage = sets_up ? STAGE_SET_UP : STAGE_KEYS;
	m->byte_guess = BYTES_GUESS;
	m->turn_us = m->second_us = m->byte_at_us = clock_now_us();
	m->turn_wall_us = clock_wall_us();
	io_timer_init(&m->timer, l, mover_on_timer, m);
	io_timer_init(&m->send_timer, l, mover_on_send_timer, m);
	io_timer_init(&m->share_timer, l, mover_on_send_timer, m);
	io_timer_set(&m->timer, 0);
	if (!mover_nodes_build(m, plan)) mover_fail(m, NULL, "the rings cannot be built");
	else if (m->protocol == PROTOCOL_REDIS && !m->mark[0] && !m->strays && !plan->only_sets_up)
		mover_fail(m, NULL, "no mark was given");
	else if (!m->over) job_begin(m, plan);
	return m;
}

void mover_pause(struct mover *m, bool paused)
{
	m->paused = paused;
}

void mover_throttle(struct mover *m, const struct mover_limits *limits)
{
	m->limits = *limits;
	mover_eta_forget(m);
	m->byte_tokens = 0; /* the new limit counts from now on */
	m->byte_at_us = clock_now_us();
	for (uint32_t i = 0; i < m->node_count; i++) {
		m->nodes[i].scan_at_us = 0;
		if (m->nodes[i].save >= DROP_SCAN) m->nodes[i].save_at_us = 0;
	}
}

void mover_free(struct mover **mover)
{
	struct mover *m = *mover;
	if (!m) return;
	*mover = NULL;
	io_timer_stop(&m->timer);
	io_timer_stop(&m->send_timer);
	io_timer_stop(&m->share_timer);
	mover_nodes_free(m);
	for (uint32_t i = 0; i < m->big_count; i++) free(m->bigs[i].key);
	free(m->mark);
	free(m);
}
