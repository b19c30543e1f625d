#include "proxy/redis/transaction/own_lanes.h"

#include <stdlib.h>

#include "common/base/list.h"
#include "common/base/memory.h"
#include "proxy/session/replies.h"

enum {
	FIRST_LANES = 32, /* this many are lent without any wait */
	KEPT_LANES = 4,	  /* this many lanes keep their connections even when idle */
	TICK_US = 1000,	  /* at most one lane is added in this time */
	STALL_US = 50000, /* a lane is added if none has been given back for this long */
	SLOW_US = 250000, /* a lane is also added if the first client has waited this long */
	/* If `watch_max` is reached, the first client in the queue is resumed without a lane once
	 * it has waited this long. */
	GIVE_UP_US = 2000000,
	TRIM_S = 60,
};

struct lane_wait {
	struct client_conn *client;
	uint64_t since_us;
	TAILQ_ENTRY(lane_wait) entry;
};

/* --- the queue ------------------------------------------------------------------------------ */

static bool has_free_lane(const struct worker *w)
{
	const struct worker_watches *s = &w->watches;
	const uint32_t taken = s->lent + s->promised;
	return taken < s->limit && taken < worker_limits(w)->watch_max;
}

static void leave_queue(struct worker_watches *s, struct lane_wait *wait, enum lane_turn turn)
{
	wait->client->lane_turn = turn;
	TAILQ_REMOVE(&s->queue, wait, entry);
	free(wait);
}

static void wake_first(struct worker_watches *s)
{
	struct lane_wait *first = TAILQ_FIRST(&s->queue);
	client_look_again(first->client);
	leave_queue(s, first, LANE_TURN_NOW);
	s->promised++;
}

static void wake_for_free_lanes(struct worker *w)
{
	while (!TAILQ_EMPTY(&w->watches.queue) && has_free_lane(w)) wake_first(&w->watches);
}

static void on_tick(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	struct worker *w = owner;
	struct worker_watches *s = &w->watches;
	const struct lane_wait *first = TAILQ_FIRST(&s->queue);
	const uint64_t now = core_now(&w->core);
	/* `promised` counts the clients that were woken for a free lane, but have not taken it yet.
	 * Their lanes count as taken. But a woken client may be held up by something else, and its
	 * lane would then stay unused. So each tick normally cancels these reservations. The
	 * exception is a loop iteration in which a lane was lent or given back: a client may have
	 * just been woken, and has had no time to take its lane. */
	if (s->moved_us != now) s->promised = 0;
	if (!first) return;
	if (s->lent >= worker_limits(w)->watch_max) {
		if (now >= first->since_us + GIVE_UP_US) wake_first(s);
	} else if (s->lent >= s->limit &&
		   (now >= s->moved_us + STALL_US || now >= first->since_us + SLOW_US)) {
		s->limit = s->lent + 1;
	}
	wake_for_free_lanes(w);
	io_timer_set(&s->tick, TICK_US);
}

bool own_lanes_must_wait(struct client_conn *c)
{
	struct worker *w = c->worker;
	struct worker_watches *s = &w->watches;
	if (c->lane_turn == LANE_TURN_NOW) {
		c->lane_turn = LANE_TURN_NONE;
		s->promised -= s->promised > 0;
		return false;
	}
	if (c->lane_turn == LANE_TURN_AWAITED) return true;
	if (TAILQ_EMPTY(&s->queue) && has_free_lane(w)) {
		s->moved_us = core_now(&w->core);
		return false;
	}
	struct lane_wait *wait = xcalloc(1, sizeof(*wait));
	wait->client = c;
	wait->since_us = core_now(&w->core);
	TAILQ_INSERT_TAIL(&s->queue, wait, entry);
	c->lane_turn = LANE_TURN_AWAITED;
	if (!io_timer_armed(&s->tick)) io_timer_set(&s->tick, TICK_US);
	return true;
}

void own_lanes_forget(struct client_conn *c)
{
	struct worker_watches *s = &c->worker->watches;
	if (c->lane_turn != LANE_TURN_AWAITED) return;
	struct lane_wait *wait = TAILQ_FIRST(&s->queue);
	while (wait->client != c) wait = TAILQ_NEXT(wait, entry);
	leave_queue(s, wait, LANE_TURN_NONE);
}

/* --- the lanes ------------------------------------------------------------------------------ */

/* Lend the free lane with the lowest number, so that the high ones stay idle and can be closed. */
uint32_t own_lanes_lend_spare(struct worker *w, struct guard *g)
{
	struct worker_watches *s = &w->watches;
	uint32_t lane = 0;
	while (lane < s->count && s->guards[lane]) lane++;
	if (lane == s->count) s->guards = xreallocarray(s->guards, ++s->count, sizeof(void *));
	s->guards[lane] = g;
	s->lent++;
	if (lane >= s->needed) s->needed = lane + 1;
	return lane;
}

uint32_t own_lanes_lend(struct worker *w, struct guard *g)
{
	return w->watches.lent < worker_limits(w)->watch_max ? own_lanes_lend_spare(w, g) : NO_LANE;
}

void own_lanes_give_back(struct worker *w, uint32_t lane)
{
	struct worker_watches *s = &w->watches;
	s->guards[lane] = NULL;
	s->lent--;
	s->moved_us = core_now(&w->core);
	wake_for_free_lanes(w);
}

void own_lanes_trim(struct worker *w, uint32_t now_s)
{
	struct worker_watches *s = &w->watches;
	if (now_s < s->trimmed_s + TRIM_S) return;
	s->trimmed_s = now_s;
	const uint32_t kept = s->needed > KEPT_LANES ? s->needed : KEPT_LANES;
	if (kept < s->count) {
		const struct snapshot_view *view = w->core.view;
		struct dest *d = NULL;
		for (uint32_t i = 0; (d = view_next_dest(view, &i));) dest_close_own_lanes(d, kept);
		s->count = kept;
		s->limit = kept > FIRST_LANES ? kept : FIRST_LANES;
	}
	s->needed = s->count;
	while (s->needed > 0 && !s->guards[s->needed - 1]) s->needed--;
}

void own_lanes_init(struct worker *w)
{
	w->watches.limit = FIRST_LANES;
	TAILQ_INIT(&w->watches.queue);
	io_timer_init(&w->watches.tick, &w->core.loop, on_tick, w);
}

void own_lanes_fini(struct worker *w)
{
	io_timer_stop(&w->watches.tick);
	free((void *)w->watches.guards);
}
