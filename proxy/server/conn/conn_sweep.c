#include "proxy/server/conn/conn_sweep.h"

#include "common/base/log.h"
#include "proxy/server/base/dest_signals.h"
#include "proxy/server/conn/conn.h"
#include "proxy/server/conn/conn_expiry.h"
#include "proxy/server/conn/conn_gutter.h"
#include "proxy/server/conn/conn_own.h"
#include "proxy/server/conn/conn_progress.h"
#include "proxy/server/conn/conn_socket.h"
#include "proxy/server/conn/handshake.h"
#include "proxy/server/conn/late_writes.h"

enum { STALLED_US = 100000 }; /* a sweep that comes so late shows that we stood still */

/* True if `write_extra_ms` is over for the oldest request. */
static bool conn_is_too_late(const struct conn *c, uint64_t now_us)
{
	return c->was_late && c->state != CONN_QUARANTINE && conn_is_late(c) &&
	       c->head->deadline_us != 0 &&
	       c->head->deadline_us + dest_write_extra_us(c->dest) <= now_us;
}

/* True if a read times out although replies flow: clients ask for more than the link carries. The
 * replies behind it would come too late as well, and would take the link from wanted ones. */
static bool conn_is_saturated(const struct conn *c, uint64_t now_us)
{
	const struct request *req = c->cursor;
	if (c->state != CONN_READY || !req || !req->deadline_us || req->deadline_us > now_us ||
	    !req->dest_next || c->read_us + c->dest->pool->spec->timeout_ms * 500ull <= now_us ||
	    !late_writes_are_watched(c->dest))
		return false;
	/* A server that catches up after a pause will soon confirm its late writes. */
	if (conn_is_late(c) && (!c->in || conn_has_late_write(c))) return false;
	return c->head->info->access == OP_READ && !(conn_must_wait(c) && conn_has_writes(c));
}

/* True if the request that is about to time out is to go back to the gutter. */
static bool conn_offer_late(struct conn *c, struct request *req, struct sent_reader *reader)
{
	if (!sent_reader_restore(reader, c, req)) return false;
	late_writes_on_timeout(c, req); /* before its note, whose delete must not overtake it */
	return conn_offer(c, req, ERR_TIMEOUT);
}

/* Its frames may queue other requests on `c`, so the reader begins anew. */
static void conn_fail_late(struct conn *c, struct request *req, struct sent_reader *reader)
{
	conn_fail(c, req, ERR_TIMEOUT);
	sent_reader_fini(reader);
	*reader = sent_reader_of(c);
}

/* A reply may wait in the socket, so read before the server is blamed. */
static void conn_look_for_silence(struct conn *c, uint64_t now_us)
{
	if (!conn_is_silent(c, now_us)) return;
	if (c->state >= CONN_GREETING) conn_on_read(c);
	if (conn_is_silent(c, now_us))
		conn_report_failure(c->dest, SIGN_SILENCE,
				    c->state == CONN_READY ? ERR_TIMEOUT : ERR_CONNECT_TIMEOUT, 1);
}

static void conn_check_responsive(struct conn *c, uint64_t now_us)
{
	const struct request *req = conn_next_answered(c);
	if (!req) return;
	const uint64_t since_us = req->start_us > c->read_us ? req->start_us : c->read_us;
	if (now_us < since_us + RETRY_SILENCE_US) return;
	c->is_responsive = false;
	if (c->confirm != NULL) conn_nudge(c, req);
	conn_on_trouble(c);
}

/* At a server with replicas, or in a Cluster. */
static void conn_look_for_trouble(struct conn *c, uint64_t now_us)
{
	if (c->is_responsive) conn_check_responsive(c, now_us);
	/* A write whose reply is held may still be confirmed. */
	if (c->confirm && c->cursor && c->cursor->deadline_us && c->cursor->deadline_us <= now_us)
		conn_on_trouble(c);
}

/* Its writes have waited for `write_extra_ms` too, or hold up those of other connections. */
static void conn_give_up(struct conn *c)
{
	dest_ref(c->dest); /* the last request may be what keeps it */
	conn_report_failure(c->dest, SIGN_OVERDUE, ERR_TIMEOUT, 0);
	if (c->state < CONN_QUARANTINE) conn_retire(c, CONN_OWED_US);
	c->core->conns.events->release(c->dest);
}

/* The server has none of its requests, and after the reset it never gets them. */
static void conn_rule_out_dead(struct conn *c)
{
	log_warn(
	    "server %s: a connection is dead, and is replaced; a firewall may have forgotten it",
	    c->dest->server->spec->ring_name);
	io_forget_unsent(conn_fd(c));
	late_writes_rule_out(c);
	dest_on_dead_conn(c->dest);
}

/* Time out the requests that are due, but not `moving`. Returns how many were late. */
static uint32_t conn_time_out_due(struct conn *c, const struct request *moving, uint64_t now_us)
{
	const bool is_patient = c->state != CONN_QUARANTINE && dest_write_extra_us(c->dest) > 0;
	uint32_t late = 0;
	struct request **link = &c->head, *spared = NULL;
	struct sent_reader reader = sent_reader_of(c);
	while (c->cursor && c->cursor->deadline_us <= now_us) {
		struct request *req = c->cursor;
		c->cursor = req->dest_next;
		if (req == moving) spared = req;
		if (req == moving || req->deadline_us == 0 || (req->flags & REQ_EXPIRED)) continue;
		c->was_late |= is_patient;
		late++;
		if (is_patient && req->info->access == OP_WRITE) continue;
		const bool goes_back = conn_offer_late(c, req, &reader);
		conn_time_out(c, req);
		if (goes_back || req->watch) { /* a stand-in keeps its place */
			while (*link != req) link = &(*link)->dest_next;
			conn_replace(c, link, request_stand_in(c->core, req));
		}
		if (goes_back) conn_give_back(c, req, ERR_TIMEOUT);
		else if (req->flags & REQ_AWAITED) conn_fail_late(c, req, &reader);
	}
	sent_reader_fini(&reader);
	/* The next sweep begins at the spared request again. Look it up anew: while we answered the
	 * others, its client may have left, or the connection may have closed. */
	if (spared) c->cursor = conn_next_answered(c);
	return late;
}

static void conn_expire(struct conn *c, uint64_t now_us)
{
	conn_progress_check(c, now_us);
	if (c->gutter) conn_look_for_silence(c, now_us);
	if (dest_can_fail_over(c->dest)) conn_look_for_trouble(c, now_us);
	const uint64_t timeout_us = c->dest->pool->spec->timeout_ms * 1000ull;
	if (conn_has_late_write(c) && conn_moving_request(c, now_us, timeout_us))
		late_writes_renew(c, now_us); /* the server cannot answer the write yet */
	if (conn_is_too_late(c, now_us) || late_writes_are_overdue(c, now_us)) conn_give_up(c);
	if (c->state == CONN_CLOSED) return;
	conn_outlast_outages(c);
	if (c->deadline_us && c->deadline_us <= now_us && !conn_awaits_stall(c, now_us)) {
		if (c->state == CONN_RESOLVING) conn_go_on(c);
		else if (c->state == CONN_GREETING && handshake_pauses(c)) handshake_resume(c);
		else if (c->state != CONN_QUARANTINE) conn_on_connect_error(c, ERR_CONNECT_TIMEOUT);
		else if (!conn_must_wait(c)) conn_close(c, ERR_NONE);
		return;
	}
	const bool is_patient = c->state != CONN_QUARANTINE && dest_write_extra_us(c->dest) > 0;
	const struct request *moving = conn_moving_request(c, now_us, timeout_us);
	const bool is_saturated = !moving && conn_is_saturated(c, now_us);
	const bool is_dead = conn_is_dead(c, now_us);
	if (is_dead) conn_rule_out_dead(c);
	const bool is_to_blame = !moving && !is_dead;
	const uint32_t late = conn_time_out_due(c, moving, now_us);
	if (late > 0 && is_to_blame && c->state == CONN_READY)
		conn_report_failure(c->dest, SIGN_COUNTED, ERR_TIMEOUT, late);
	if (is_saturated || is_dead) conn_close(c, ERR_LATE);
	/* Too few failed to mark the server down, and nobody asks it any more. */
	struct request *oldest = c->head;
	if (c->state == CONN_READY && !is_patient && oldest && (oldest->flags & REQ_EXPIRED) &&
	    oldest->deadline_us + CONN_OWED_US <= now_us) {
		if (conn_must_wait(c)) conn_retire(c, CONN_OWED_US);
		else conn_close(c, ERR_TIMEOUT);
	}
}

/* One timer for all timeouts of a worker; it stops when nothing is awaited. */
static void conns_on_sweep(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct core *core = owner;
	uint64_t now = core_now(core);
	const uint64_t late_us =
	    now > core->conns.sweep_due_us ? now - core->conns.sweep_due_us : 0;
	struct conn *c, *next;
	CONNS_FOREACH_ACTIVE (c, core, next) {
		if (late_us > STALLED_US) conn_excuse_stall(c, late_us, now);
		conn_expire(c, now);
	}
	if (!LIST_EMPTY(&core->conns.active)) conns_schedule_sweep(core);
}

void conns_init(struct core *core, const struct conn_events *events)
{
	core->conns.events = events;
	core->conns.dirty_tail = &core->conns.dirty;
	LIST_INIT(&core->conns.active);
	io_timer_init(&core->conns.sweep, &core->loop, conns_on_sweep, core);
}

void conns_fini(struct core *core)
{
	io_timer_stop(&core->conns.sweep);
}

void conns_on_lookup(struct core *core)
{
	struct conn *c, *next;
	CONNS_FOREACH_ACTIVE (c, core, next)
		if (c->state == CONN_RESOLVING) conn_go_on(c);
}

bool conns_have_async(const struct core *core)
{
	const struct conn *c, *next;
	CONNS_FOREACH_ACTIVE (c, core, next)
		for (const struct request *req = c->head; req; req = req->dest_next)
			if (req->unheard_bytes > 0 && !(req->flags & REQ_EXPIRED)) return true;
	return false;
}

void conns_close(struct core *core)
{
	while (!LIST_EMPTY(&core->conns.active))
		conn_close(LIST_FIRST(&core->conns.active), ERR_SHUTDOWN);
}
