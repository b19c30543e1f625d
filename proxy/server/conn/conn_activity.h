/* conn_activity.h - keeps two lists of a worker's server connections, and measures how long a
 * connection has been silent or idle.
 *
 * - A connection is *dirty* if it has bytes to send.
 * - A connection is *active* while it waits for its server. A timer, the *sweep*, checks all active
 *   connections for timeouts (conn_sweep.h).
 *
 * Threads:   a worker's own.
 * Ownership: the state is conn.activity, and the lists of core.conns.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SERVER_CONN_CONN_ACTIVITY_H
#define TWINRING_PROXY_SERVER_CONN_CONN_ACTIVITY_H

#include <sys/param.h>

#include "proxy/server/conn/conn_state.h"

enum { SWEEP_US = 10000 }; /* the interval of the sweep */

#define CONNS_FOREACH_ACTIVE(c, core, next) \
	LIST_FOREACH_SAFE (c, &(core)->conns.active, activity.link, next)

/* Have conn_flush() called at the end of this loop iteration. */
static inline void conn_mark_dirty(struct conn *c)
{
	if (c->activity.is_dirty) return;
	c->activity.is_dirty = true;
	c->activity.dirty_next = NULL;
	*c->core->conns.dirty_tail = c;
	c->core->conns.dirty_tail = &c->activity.dirty_next;
}

/* Remove and return the connection that became dirty first. NULL: none is dirty. */
static inline struct conn *conns_take_dirty(struct core *core)
{
	struct conn *c = core->conns.dirty;
	if (!c) return NULL;
	core->conns.dirty = c->activity.dirty_next;
	if (!core->conns.dirty) core->conns.dirty_tail = &core->conns.dirty;
	c->activity.is_dirty = false;
	return c;
}

static inline void conns_schedule_sweep(struct core *core)
{
	core->conns.sweep_due_us = core_now(core) + SWEEP_US;
	io_timer_set(&core->conns.sweep, SWEEP_US);
}

static inline void conn_set_active(struct conn *c, bool active)
{
	if (c->activity.is_active == active) return;
	c->activity.is_active = active;
	if (!active) {
		LIST_REMOVE(c, activity.link);
		return;
	}
	LIST_INSERT_HEAD(&c->core->conns.active, c, activity.link);
	if (c->gutter) c->activity.owed_us = core_now(c->core);
	if (!io_timer_armed(&c->core->conns.sweep)) conns_schedule_sweep(c->core);
}

/* Call it when the server has made progress without replying, for example by reading part of a
 * large request. The server's silence is then measured from now. */
static inline void conn_record_progress(struct conn *c, uint64_t now_us)
{
	c->activity.owed_us = now_us;
}

/* Call it when the worker itself has stalled for `stall_us`. The stall is not counted as silence of
 * the server. */
static inline void conn_excuse_stall(struct conn *c, uint64_t stall_us, uint64_t now_us)
{
	c->activity.owed_us = MIN(c->activity.owed_us + stall_us, now_us);
}

/* Returns how long the connection has waited for a reply without receiving any bytes. */
static inline uint64_t conn_silence_us(const struct conn *c, uint64_t now_us)
{
	const uint64_t since_us = MAX(c->read_us, c->activity.owed_us);
	return c->activity.is_active && now_us > since_us ? now_us - since_us : 0;
}

/* Returns how long the connection has had no request. Call it periodically: the idle time is
 * measured from the first call that finds the connection idle. */
static inline uint64_t conn_check_idle_us(struct conn *c, uint64_t now_us)
{
	if (c->count > 0 || c->activity.idle_from != c->queued_bytes ||
	    !c->activity.idle_since_us) {
		c->activity.idle_from = c->queued_bytes;
		c->activity.idle_since_us = now_us;
	}
	return now_us - c->activity.idle_since_us;
}

#endif
