#include "proxy/server/dest_health.h"

#include <stdlib.h>
#include <sys/param.h>

#include "common/base/log.h"
#include "proxy/server/base/database_lanes.h"
#include "proxy/server/base/dest_facts.h"
#include "proxy/server/base/dest_signals.h"
#include "proxy/server/base/host_name.h"
#include "proxy/server/conn/conn.h"
#include "proxy/server/conn/conn_abandoned.h"
#include "proxy/server/conn/conn_socket.h"
#include "proxy/server/conn/late_writes.h"
#include "proxy/server/dest_lanes.h"

enum {
	RECONNECT_US = 1000,
	QUARANTINE_WAIT_US = 1000000, /* how long a healthy server waits for old connections */
};

/* --- steps --------------------------------------------------------------------------------- */

struct health_input dest_health_input(const struct dest *d)
{
	return (struct health_input){
		.policy = dest_policy(d),
		.now_us = core_now(d->core),
		.random = core_random(d->core),
		.is_probing = d->probe != NULL,
		.is_marked_elsewhere = (dest_alarms(d) & ALARMS_DOWN) >= ALARM_MARKED,
		.has_late_writes = dest_late_count(d) > 0,
		.lets_writes_wait = dest_write_extra_us(d) > 0,
	};
}

/* The main thread decides about auto_eject_hosts: tell it that the server has failed as often as
 * the pool allows, or that it is well again. */
static void dest_post_state(const struct dest *d)
{
	bool failing = dest_state(d) == DEST_TKO &&
		       health_failures(&d->health) >= dest_policy(d)->failure_limit;
	if (dest_state(d) == DEST_TKO && !failing && !dest_policy(d)->has_gutter) return;
	mailbox_post(d->core->main, &(struct mail){ .kind = MAIN_DEST,
						    .id = d->id,
						    .number = failing,
						    .fd = (int)d->core->index });
}

static void dest_retire_lanes(struct dest *d)
{
	for (uint32_t i = 0; i < d->lane_count; i++) {
		struct conn *c = d->lanes[i];
		/* Its requests have not left, and fail for the reason that a worker found. */
		if (c && c->state <= CONN_CONNECTING && dest_policy(d)->marking->is_shared)
			conn_close(c, health_last_error(&d->health));
		else if (c) conn_retire(c, CONN_OWED_US);
	}
}

/* `change` is 1 when the server enters the state, and -1 when it leaves it. */
static void dest_count_state(const struct dest *d, enum dest_state state, int change)
{
	struct core_servers *all = &d->core->servers;
	if (state == DEST_READY) return;
	const bool is_down = state == DEST_TKO;
	metric_add(&d->stats->m[is_down ? SERVER_tko_workers : SERVER_fenced_workers],
		   (uint64_t)change);
	metric_add(is_down ? &all->down : &all->fenced, (uint64_t)change);
	if (is_down && dest_policy(d)->has_gutter)
		(change > 0 ? dest_begin_alarm : dest_end_alarm)(d, ALARM_MARKED);
}

static void dest_enter_state(struct dest *d, const char *why)
{
	const char *name = d->server->stats->name; /* that of a replica has its address */
	const bool takes_writes = health_takes_writes(&d->health);
	switch (dest_state(d)) {
	case DEST_READY:
		late_writes_settle(d);
		io_timer_stop(&d->probe_timer);
		log_notice("server %s is back: %s", name, why);
		break;
	case DEST_TKO:
		metric_add(&d->stats->m[SERVER_tko], 1);
		if (dest_policy(d)->has_gutter) dest_give_back_open(d);
		log_warn("server %s marked down: %s%s", name, why,
			 takes_writes ? "; writes still wait for it" : "");
		if (!takes_writes) dest_retire_lanes(d);
		break;
	case DEST_FENCED:
		log_warn("server %s is not served: %s", name, why);
		dest_retire_lanes(d);
		break;
	}
}

void dest_take_step(struct dest *d, struct health_step step)
{
	if (step.tells_workers) /* main calls dest_on_news() in each of them */
		mailbox_post(d->core->main,
			     &(struct mail){ .kind = MAIN_TKO, .id = d->id, .number = step.news });
	if (step.probe_us != HEALTH_KEEP_TIMER) io_timer_set(&d->probe_timer, step.probe_us);
	if (step.restarts_probe && d->probe->state == CONN_CONNECTING)
		d->probe->deadline_us = core_now(d->core);
	if (step.why) {
		dest_count_state(d, step.was, -1);
		dest_count_state(d, dest_state(d), 1);
		dest_enter_state(d, step.why);
	}
	if (step.why || step.reaches_limit) dest_post_state(d);
}

static void dest_free(struct garbage *g)
{
	struct dest *d = (struct dest *)((char *)g - offsetof(struct dest, garbage));
	if (d->lanes != d->first_lanes) free(d->lanes);
	dest_facts_fini(d);
	database_lanes_fini(d);
	abandoned_clear(d);
	free(d);
}

void dest_unref(struct dest *d)
{
	if (--d->refs > 0) return;
	d->refs = 1; /* closing takes and drops references of its own */
	dest_close_conns(d);
	late_writes_settle(d);
	dest_count_state(d, dest_state(d), -1);
	io_timer_stop(&d->probe_timer);
	if (d->last_snapshot) snapshot_life_unref(d->last_snapshot);
	core_discard(d->core, &d->garbage, dest_free);
}

/* --- failures ------------------------------------------------------------------------------ */

/* When many servers of a pool fail, the fault may well be ours, or the network's. Then the pool
 * "fails open": from `tko_upper` down to `tko_lower` no more servers are marked down. */
static bool dest_pool_fails_open(const struct dest *d)
{
	const struct server_pool *pool = d->pool;
	const struct pool_spec *spec = pool->spec;
	const struct failure_policy *p = &pool->policy;
	if (stats_server_sum(d->server->stats, SERVER_tko_workers) > 0) return false;
	uint32_t down = 0;
	for (uint32_t i = 0; i < spec->server_count; i++)
		down += stats_server_sum(pool->servers[i].stats, SERVER_tko_workers) > 0;
	const bool was_open = __atomic_load_n(&pool->stats->fails_open, __ATOMIC_RELAXED);
	const bool is_open = down >= p->fail_open_upper || (was_open && down > p->fail_open_lower);
	__atomic_store_n(&pool->stats->fails_open, is_open, __ATOMIC_RELAXED);
	if (is_open && !was_open)
		log_warn("pool %s: %u servers are marked down; no more will be marked", spec->name,
			 down);
	return is_open;
}

/* Count it for all workers, and doubt what was known of the server. */
static void dest_note_failure(struct dest *d, struct health_failure *f)
{
	/* A name that DNS denies says nothing against the connections that are open. */
	if (f->err == ERR_UNRESOLVED && dest_state(d) == DEST_READY && d->server->addr.len > 0 &&
	    stats_server_sum(d->server->stats, SERVER_server_connections) > 0) {
		f->requests = 0;
		return;
	}
	f->of_all_workers = stats_server_fail(d->server->stats, f->err, f->requests);
	if (d->server->name) host_name_on_failure(d->server->name);
	if (dest_can_fail_over(d)) dest_recheck_address(d);
	if (d->server->outage)
		__atomic_store_n(&d->server->outage->is_refused, f->err == ERR_REFUSED,
				 __ATOMIC_RELAXED);
	if (f->err == ERR_REFUSED) quirks_forget(&d->quirks, d->server);
	d->sees_replies = true;
}

void dest_on_failure(struct dest *d, struct health_failure f)
{
	if (f.requests > 0) dest_note_failure(d, &f);
	if (f.sign == SIGN_OVERDUE && health_takes_writes(&d->health))
		log_warn("server %s is still silent: writes no longer wait for it",
			 d->server->stats->name);
	struct health_input in = dest_health_input(d);
	if (in.policy->fail_open_upper > 0 && health_would_mark_down(&d->health, in, f))
		in.fails_open = dest_pool_fails_open(d);
	dest_take_step(d, health_on_failure(&d->health, in, f));
	if (f.sign == SIGN_OVERDUE) dest_retire_lanes(d);
}

void dest_on_news(struct dest *d, enum err why)
{
	if (why == ERR_NONE)
		dest_take_step(d, health_on_up_elsewhere(&d->health, dest_health_input(d)));
	else dest_on_failure(d, (struct health_failure){ SIGN_OTHER_WORKER, why, 0, 0 });
}

/* --- probes -------------------------------------------------------------------------------- */

/* ERR_NONE: its connection has reported the failure. */
static void dest_probe_failed(struct dest *d, enum err e)
{
	health_on_failed_probe(&d->health, dest_health_input(d));
	if (e != ERR_NONE) dest_on_failure(d, (struct health_failure){ SIGN_COUNTED, e, 1, 0 });
	late_writes_on_failed_probe(d);
	dest_take_step(d, health_plan_probe(&d->health, dest_health_input(d)));
}

/* After an outage of the network the kernel still sends what was on its way then: an old write
 * would replace a new one. Redis is told to close such connections; and while keys move, nobody may
 * be sure that an old request will never run. But a connection with late writes always goes,
 * because it holds up all other writes. */
static void dest_forget_owed(struct dest *d)
{
	struct conn *c, *next;
	const bool keeps = d->pool->codec->protocol == PROTOCOL_REDIS || d->pool->in_transition;
	LIST_FOREACH_SAFE (c, &d->quarantine, quarantine, next) {
		if (c->state == CONN_CLOSED || (keeps && !conn_has_late_write(c))) continue;
		io_forget_unsent(conn_fd(c));
		conn_close(c, ERR_LATE);
	}
}

/* True if requests on a quarantined connection could do harm by running after new ones. With a
 * gutter every moment counts, so reads are not waited for. */
static bool dest_is_owed(const struct dest *d)
{
	const struct conn *c;
	LIST_FOREACH (c, &d->quarantine, quarantine)
		if (!dest_policy(d)->has_gutter || d->pool->in_transition || conn_has_writes(c))
			return true;
	return false;
}

/* A good reply marks the server as up again, unless a quarantined connection still owes replies:
 * requests on it could run after new ones. That wait is limited. */
static void dest_probe_answered(struct dest *d, struct conn *c)
{
	const struct health_input in = dest_health_input(d);
	if (d->server->outage)
		__atomic_store_n(&d->server->outage->reached_us, in.now_us, __ATOMIC_RELAXED);
	const uint64_t wait_us = dest_is_owed(d) ? QUARANTINE_WAIT_US : d->lost_write_wait_us;
	const struct health_step step = health_on_answered_probe(&d->health, in, wait_us);
	dest_take_step(d, step);
	if (step.probe_us != HEALTH_KEEP_TIMER) return;
	dest_ref(d); /* the last old request may be what keeps it */
	late_writes_settle(d);
	dest_forget_owed(d);
	const bool is_last = d->refs == 1;
	dest_unref(d);
	if (is_last) return;
	const bool is_clear = d->lost_write_wait_us == 0;
	if (is_clear) {
		d->probe = NULL;
		/* Those that have waited for this are sent now. */
		for (struct request *next = c->head; next; next = next->dest_next)
			next->was_down = false;
		if (!d->lanes[0]) d->lanes[0] = c;
	}
	dest_take_step(d, health_end_probes(&d->health, in, is_clear));
}

static void dest_on_probe_reply(struct frame *f, struct request *req, const struct answer *a)
{
	struct dest *d = f->owner;
	struct conn *c = d->probe;
	request_drop(d->core, req);
	if (dest_state(d) == DEST_READY) return;
	if (c && d->server->name && c->state == CONN_READY &&
	    !net_addr_equal(&c->dial.addr, &d->addr)) {
		d->probe = NULL; /* the name has moved meanwhile */
		io_timer_set(&d->probe_timer, 0);
		conn_close(c, ERR_NONE);
		return;
	}
	if (!c || a->kind != REPLY_HIT) {
		/* A connection that is gone has counted its own failure. */
		d->probe = NULL;
		dest_probe_failed(d, c ? (a->err ? a->err : ERR_CONNECT) : ERR_NONE);
		if (c) conn_retire(c, 0);
		return;
	}
	dest_probe_answered(d, c);
}

static uint64_t dest_probe_deadline_us(const struct dest *d)
{
	const struct failure_policy *p = dest_policy(d);
	const bool has_refused = health_last_error(&d->health) == ERR_REFUSED;
	return core_now(d->core) +
	       (has_refused ? p->refused_probe_timeout_ms : p->probe_timeout_ms) * 1000ULL;
}

struct request *dest_probe_request(struct dest *d, struct frame bottom)
{
	struct core *core = d->core;
	scratch_clear(&core->aside);
	const struct op_info *info = d->pool->codec->probe(&core->aside);
	struct request *req = request_new_own(core, info, bottom, scratch_slice(&core->aside));
	req->deadline_us = dest_probe_deadline_us(d);
	return req;
}

void dest_probe(struct dest *d)
{
	enum err e = ERR_NONE;
	const uint64_t connect_us = health_on_probe(&d->health, dest_health_input(d));
	metric_add(&d->stats->m[SERVER_probes], 1);
	if (!d->probe) d->probe = dest_open_conn(d, 0, &e);
	if (!d->probe) {
		dest_probe_failed(d, e);
		return;
	}
	if (connect_us > 0 && d->probe->state == CONN_CONNECTING)
		d->probe->deadline_us = core_now(d->core) + connect_us;
	const struct frame bottom = { .reply = dest_on_probe_reply, .owner = d };
	conn_queue(d->probe, dest_probe_request(d, bottom));
}

void dest_renew_probe(struct dest *d)
{
	const uint64_t deadline_us = dest_probe_deadline_us(d);
	struct request *probe = d->probe->cursor;
	if (!probe || probe->bottom.reply != dest_on_probe_reply) return;
	/* Requests time out in their order, so the probe must not hold up the one behind it. */
	const uint64_t next_us = probe->dest_next ? probe->dest_next->deadline_us : 0;
	probe->deadline_us =
	    MAX(probe->deadline_us, next_us ? MIN(next_us, deadline_us) : deadline_us);
}

/* In a short break the requests that wait are the probe. */
static void dest_await_late_lanes(struct dest *d)
{
	bool is_late = false;
	for (uint32_t i = 0; i < d->lane_count; i++)
		is_late |=
		    d->lanes[i] && (conn_is_late(d->lanes[i]) || d->lanes[i]->state != CONN_READY);
	if (is_late) dest_take_step(d, health_end_probes(&d->health, dest_health_input(d), false));
	else dest_take_step(d, health_on_recovery(&d->health, "no request is overdue now"));
}

void dest_preconnect(struct dest *d)
{
	enum err e = ERR_NONE;
	if (dest_state(d) != DEST_READY || d->lanes[0]) return;
	if (d->detour == DETOUR_DEPOSED || (d->server->copy && d->server->addr.len == 0)) return;
	d->lanes[0] = dest_open_conn(d, 0, &e);
	if (!d->lanes[0]) dest_on_failure(d, (struct health_failure){ SIGN_COUNTED, e, 1, 0 });
}

static void dest_on_probe_timer(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct dest *d = owner;
	if (d->detour == DETOUR_DEPOSED) return;
	if (health_takes_writes(&d->health)) dest_await_late_lanes(d);
	else if (dest_state(d) != DEST_READY) dest_probe(d);
	else dest_preconnect(d);
}

void dest_health_init(struct dest *d)
{
	io_timer_init(&d->probe_timer, &d->core->loop, dest_on_probe_timer, d);
}

void dest_reconnect_soon(struct dest *d)
{
	if (dest_state(d) == DEST_READY) io_timer_set(&d->probe_timer, RECONNECT_US);
}
