/* Confirms writes with WAIT. conn_confirm.h explains "check", "count" and "lag". Two more terms:
 * - A "loose" count belongs to no check. It follows writes whose replies are not held.
 * - A "poll" is a pop that the proxy sends on behalf of a blocking command, such as BLPOP. */
#include "proxy/server/conn/conn_confirm.h"

#include <stdlib.h>

#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/model/pool/replication.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/redis_import.h"
#include "proxy/server/base/dest_signals.h"
#include "proxy/server/base/outcome.h"
#include "proxy/server/base/progress.h"
#include "proxy/server/conn/conn_own.h"
#include "proxy/server/conn/conn_queue.h"
#include "proxy/server/conn/conn_scripts.h"
#include "proxy/stats/faults.h"

enum {
	WAIT_DEFAULT_MS = 1000, /* the timeout of WAIT in a pool without `timeout_ms` */
	/* A longer wait is split into several WAITs of this length. Between them the proxy rereads
	 * twinring:copies, because one instance may have become enough. */
	WAIT_PART_MS = 1000,
	WAIT_LAGGING_MS = 100, /* replaces WAIT_PART_MS while the connection lags */
	/* The longest time that a connection lags after a failed WAIT. If the replica is dead, a
	 * working coordinator sets twinring:copies to 1 much sooner. */
	RECHECK_US = 10000000,
	LARGE_REPLY_BYTES = 8192, /* smaller replies are held even when memory is short */
	ALL_QUARTERS = 4,	  /* for core_is_short(): all four quarters of `memory_max` */
	REFUSAL_LOG_US = 10000000,
	REFUSAL_SHOWN_BYTES = 160,
};

struct held_reply {
	struct slice bytes;
	struct buf *buf; /* the buffer that contains `bytes`; NULL: the bytes were dropped */
	struct reply reply;
	/* The error that the request gets instead of the reply, or ERR_NONE. */
	enum err err;
	bool needs_check; /* the reply must be held until a check has succeeded */
	/* The request wrote nothing. Its reply is held only because of `reads: confirmed`. */
	bool has_not_written;
	/* The primary may never have sent the write to a replica: see early_reply.lacks_copy. */
	bool lacks_copy;
};

struct conn_confirm {
	conn_deliver_fn *deliver;
	/* The held replies. They belong to the oldest requests of the queue, in order. */
	struct held_reply *held;
	uint32_t held_count, held_cap;
	struct request *last_held; /* the request of the last held reply; NULL: none is held */

	uint32_t copies; /* how many instances must have a write, as of the last check */
	/* How many replies to the check in flight are outstanding; 0: no check is in flight. */
	uint32_t check_replies;
	const struct request *wait; /* the WAIT in flight; or NULL */
	uint64_t wait_ms;	    /* the timeout of that WAIT */
	bool has_work_behind_wait;  /* a client's request was queued after that WAIT */
	bool is_lagging;	    /* this connection is counted in pool_server.lag_count */
	uint64_t recheck_until_us;  /* after a failed WAIT, the connection lags until this time */
	/* How much waiting time is left for further WAITs, if the current one finds no replica. */
	uint64_t wait_left_ms;
	/* The next WAIT is a further part of a long wait (see WAIT_PART_MS), so its timeout comes
	 * from `wait_left_ms`. */
	bool waits_again;
	/* A request that needs a check was queued after the last check. */
	bool has_unchecked_queue;
	/* The last check has failed, or the server refuses writes. Another WAIT would probably
	 * block the connection for a long time. So the next check is not sent together with the
	 * writes, but only after a reply that needs confirmation has arrived. */
	bool is_failing;
	bool is_dismissed; /* see conn_confirm_is_dismissed() */

	/* The next three members say whether a count (an INCR of twinring:progress) is needed. */
	bool has_uncounted_queue; /* a write that needs a check was queued since the last count */
	bool has_uncounted_held;  /* a held write has not been followed by a successful count yet */
	bool has_uncounted_loose; /* a write that needs no check was queued since the last count */
	/* The check in flight has no count, because the server refuses every way of incrementing
	 * the counter. */
	bool check_cannot_count;
	/* The server has refused the count of the check in flight. The check's WAIT therefore
	 * proves nothing. Held replies may depend on the changes of other connections, and without
	 * the count the WAIT may not cover those changes. */
	bool check_is_void;
};

void conn_confirm_begin(struct conn *c, conn_deliver_fn *deliver)
{
	if (c->confirm || !c->dest->pool->has_replicas) return;
	c->confirm = xcalloc(1, sizeof(*c->confirm));
	c->confirm->deliver = deliver;
	c->confirm->copies = 1;
	c->inspects_requests = true;
}

static void set_lagging(const struct conn *c, bool lags)
{
	uint32_t *count = c->dest->server->lag_count;
	lags &= c->state == CONN_READY && dest_can_fail_over(c->dest) && count != NULL;
	if (c->confirm->is_lagging == lags) return;
	c->confirm->is_lagging = lags;
	if (lags) __atomic_add_fetch(count, 1, __ATOMIC_RELAXED);
	else __atomic_sub_fetch(count, 1, __ATOMIC_RELAXED);
}

/* Takes the held replies away from the connection. The caller frees the array. */
static struct held_reply *take_held(struct conn_confirm *state, uint32_t *count_out)
{
	struct held_reply *held = state->held;
	*count_out = state->held_count;
	state->held = NULL;
	state->has_uncounted_held = false;
	state->held_count = state->held_cap = 0;
	state->last_held = NULL;
	return held;
}

void conn_confirm_on_stand_in(struct conn *c, const struct request *req, struct request *stand_in)
{
	if (c->confirm->last_held == req) c->confirm->last_held = stand_in;
}

struct request *conn_confirm_next(const struct conn *c)
{
	return c->confirm->last_held ? c->confirm->last_held->dest_next : c->head;
}

enum wait_progress conn_confirm_wait(const struct conn *c)
{
	if (c == NULL || c->confirm == NULL || c->confirm->wait == NULL) return WAIT_NONE;
	const bool is_reached = conn_confirm_next(c) == c->confirm->wait;
	return is_reached && !c->confirm->has_work_behind_wait ? WAIT_REACHED : WAIT_SENT;
}

/* --- slow replicas and lost connections ---------------------------------------------------- */

static void share_reply(const struct conn *c, const struct request *req, const struct held_reply *h)
{
	if (!req->is_retry || !(req->flags & REQ_AWAITED) || h->err != ERR_NONE) return;
	const struct early_reply early = { .bytes = h->bytes,
					   .buf = h->buf,
					   .kind = h->reply.kind,
					   .hits = h->reply.hits,
					   .has_not_written = h->has_not_written,
					   .lacks_copy = h->lacks_copy };
	c->core->retry.hooks->on_held(req, &early);
}

void conn_confirm_share_held(const struct conn *c)
{
	const struct request *req = c->head;
	for (uint32_t i = 0; i < c->confirm->held_count; i++, req = req->dest_next)
		share_reply(c, req, &c->confirm->held[i]);
}

static bool is_overdue(const struct conn *c, const struct request *req)
{
	return core_now(c->core) >= req->start_us + RETRY_SILENCE_US;
}

bool conn_confirm_is_slow(const struct conn *c)
{
	return conn_confirm_wait(c) != WAIT_NONE && is_overdue(c, c->confirm->wait);
}

static void note_missing_replica(const struct conn *c)
{
	for (uint32_t i = 0; i < c->confirm->held_count; i++) c->confirm->held[i].lacks_copy = true;
	conn_confirm_share_held(c);
}

void conn_confirm_end(struct conn *c, enum err why)
{
	uint32_t count = 0;
	const bool has_crashed = why == ERR_CLOSED && c->head && !is_overdue(c, c->head);
	if (c->is_responsive && !has_crashed) note_missing_replica(c);
	struct held_reply *held = take_held(c->confirm, &count);
	set_lagging(c, false);
	for (uint32_t i = 0; i < count; i++)
		if (held[i].buf) buf_unref(held[i].buf);
	free(held);
}

uint64_t conn_confirm_on_slow(struct conn *c)
{
	const struct conn_confirm *state = c->confirm;
	if (conn_confirm_next(c) != state->wait) return 0;
	if (state->held_count > 0) set_lagging(c, true);
	return state->wait_ms * 1000;
}

bool conn_confirm_is_dismissed(const struct conn *c)
{
	return c->confirm->is_dismissed;
}

/* --- which requests need a check ----------------------------------------------------------- */

/* True for a command that is part of moving a key from a source server to its new server. All these
 * commands need confirmation. The move ends with an UNLINK at the source. If a failover lost that
 * UNLINK, the stale value would reappear at the source. Even the command that dumps a key needs
 * confirmation, although it only reads. It may report the key as missing because of an UNLINK that
 * a failover could still undo. */
static bool is_import(const struct op_info *info)
{
	return (resp_command_of(info)->flags & RESP_IMPORTS) != 0;
}

static bool confirms_reads(const struct dest *d)
{
	return d->pool->spec->reads == READS_CONFIRMED;
}

/* A request without a `view` was created by the connection itself: for example, a probe or a
 * command of a check. Such a request needs no check. */
bool conn_confirm_needs_check(const struct dest *d, const struct request *req)
{
	if (!req->view || !server_is_replicated(d->pool->spec, d->server->spec)) return false;
	if (is_import(req->info))
		return server_moves_wait_for_replica(d->pool->spec, d->server->spec);
	if (req->info->id == RESP_LABEL) return req->is_write_check;
	if (confirms_reads(d)) return req->info->access != OP_ADMIN || req->info->id == RESP_LEARNT;
	return pool_write_copies(d->pool->spec) > 1 && outcome_effect(req) == EFFECT_WRITE;
}

static bool request_is_counted(const struct dest *d, const struct request *req)
{
	return req->view && (is_import(req->info) || outcome_effect(req) == EFFECT_WRITE) &&
	       progress_is_kept(d);
}

void conn_confirm_on_queue(struct conn *c, const struct request *req)
{
	struct conn_confirm *state = c->confirm;
	if (state->wait && req->view && !req->is_write_check && req->info->id != RESP_PING)
		state->has_work_behind_wait = true;
	/* Most polls find nothing, and then need no check. So decide about the check only when the
	 * reply has come. */
	if (req->via.is_poll) return;
	if (state->has_unchecked_queue &&
	    (state->has_uncounted_queue || !progress_is_kept(c->dest)))
		return;
	if (conn_confirm_needs_check(c->dest, req)) {
		state->has_unchecked_queue = true;
		if (!state->has_uncounted_queue)
			state->has_uncounted_queue = request_is_counted(c->dest, req);
	} else if (!state->has_uncounted_loose) {
		state->has_uncounted_loose = request_is_counted(c->dest, req);
	}
}

/* --- sending a check ----------------------------------------------------------------------- */

/* The callback of each request in a check. It has nothing to do, because conn_confirm_on_reply()
 * has already handled the reply. That function recognizes these requests by the address of this
 * callback. */
static void on_check_answer(struct frame *f, struct request *req, const struct answer *a)
{
	(void)a;
	request_drop(f->owner, req);
}

/* The callback of a loose count. It is a separate function only so that its address differs from
 * that of on_check_answer(). */
static void on_loose_count_answer(struct frame *f, struct request *req, const struct answer *a)
{
	on_check_answer(f, req, a);
}

static struct request *queue_own_request(struct conn *c, struct frame bottom, enum resp_id id,
					 struct slice head)
{
	bottom.owner = c->core;
	struct request *req = conn_queue_own(c, &resp_command_at(id)->op, bottom, head, 0);
	if (req->info->scripts) conn_look_for_scripts(c, req);
	return req;
}

static struct request *queue_check_request(struct conn *c, enum resp_id id, struct slice head)
{
	c->confirm->check_replies++;
	return queue_own_request(c, (struct frame){ .reply = on_check_answer }, id, head);
}

/* Queue a count. Returns false if the server refuses every way of incrementing the counter. */
static bool queue_count(struct conn *c, struct frame bottom)
{
	const enum progress_way way = progress_way_now(c->dest);
	if (way == PROGRESS_NOT_COUNTED) return false;
	if (conn_needs_script_for_own_keys(c))
		queue_own_request(c, bottom, RESP_EVAL, redis_progress_request_in_database_0());
	else
		queue_own_request(c, bottom, way == PROGRESS_BY_INCR ? RESP_INCR : RESP_EVAL,
				  redis_progress_request(way));
	return true;
}

static void queue_get_copies(struct conn *c)
{
	struct scratch head = { 0 };
	if (conn_needs_script_for_own_keys(c))
		resp_put_get_in_database(&head, SLICE(REDIS_COPIES_KEY), 0);
	queue_check_request(c, RESP_GET,
			    head.n > 0 ? scratch_slice(&head) : SLICE(RESP_REQUEST_GET_COPIES));
	scratch_fini(&head);
}

/* Returns how long a WAIT may block: half of the time that the oldest request has left until its
 * deadline. If no replica answers, the WAIT must return before that deadline. Otherwise the request
 * would time out, and the proxy would count that as a failure of the healthy primary. Simply using
 * half of `timeout_ms` would not be safe, because the request may already have waited for an
 * earlier WAIT. */
static uint64_t wait_ms(const struct conn *c)
{
	const uint64_t timeout_ms = c->dest->pool->spec->timeout_ms;
	const uint64_t now_us = core_now(c->core);
	if (timeout_ms == 0) return WAIT_DEFAULT_MS;
	uint64_t left_ms = timeout_ms;
	if (c->cursor && c->cursor->deadline_us > now_us)
		left_ms = (c->cursor->deadline_us - now_us) / 1000;
	if (left_ms < timeout_ms / 4) left_ms = timeout_ms / 4;
	return left_ms < 2 ? 1 : left_ms / 2; /* a timeout of 0 would wait for ever */
}

static void queue_wait(struct conn *c)
{
	struct conn_confirm *state = c->confirm;
	struct scratch head = { 0 };
	const uint64_t left_ms = state->waits_again ? state->wait_left_ms : wait_ms(c);
	const uint64_t part_ms = state->is_lagging ? WAIT_LAGGING_MS : WAIT_PART_MS;
	const bool is_split = left_ms > part_ms && pool_is_coordinated(c->dest->pool->spec);
	const uint64_t ms = is_split ? part_ms : left_ms;
	state->waits_again = false;
	state->wait_left_ms = left_ms - ms;
	resp_put_head(&head, '*', 3);
	resp_put_bulk(&head, SLICE("WAIT"));
	resp_put_bulk(&head, SLICE("1"));
	redis_import_put_number(&head, (int64_t)ms);
	state->wait = queue_check_request(c, RESP_WAIT, scratch_slice(&head));
	state->wait_ms = ms;
	state->has_work_behind_wait = false;
	metric_add(&c->dest->stats->m[SERVER_copy_waits], 1);
	scratch_fini(&head);
}

/* Queue the check's count if the check needs one. Returns true if a count was queued. A check that
 * confirms only reads has no count. The reason is that reads must be confirmed even on a server
 * that refuses writes, and such a server would refuse the count. */
static bool queue_check_count(struct conn *c)
{
	struct conn_confirm *state = c->confirm;
	state->check_cannot_count = false;
	if (!state->has_uncounted_held && (!state->has_uncounted_queue || state->is_failing))
		return false;
	state->has_uncounted_queue = state->has_uncounted_loose = false;
	state->check_cannot_count = !queue_count(c, (struct frame){ .reply = on_check_answer });
	state->check_replies += !state->check_cannot_count;
	return !state->check_cannot_count;
}

static void queue_check(struct conn *c)
{
	struct conn_confirm *state = c->confirm;
	const bool asks_key = pool_is_coordinated(c->dest->pool->spec);
	state->has_unchecked_queue = state->check_is_void = false;
	if (asks_key) queue_get_copies(c);
	const bool counts = queue_check_count(c);
	if (asks_key && state->copies == 1) return;
	if (!counts) queue_check_request(c, RESP_PUBLISH, SLICE(RESP_REQUEST_PUBLISH_COPIES));
	queue_wait(c);
}

/* Queue a count for the writes that need no check. No reply waits for this count. */
static void queue_loose_count(struct conn *c)
{
	c->confirm->has_uncounted_loose = false;
	queue_count(c, (struct frame){ .reply = on_loose_count_answer });
}

static bool check_is_due(const struct conn_confirm *state)
{
	if (state->check_replies > 0) return false;
	return state->held_count > 0 || state->is_lagging ||
	       (state->has_unchecked_queue && !state->is_failing);
}

void conn_confirm_on_flush(struct conn *c)
{
	const bool is_open = c->state == CONN_READY || c->state == CONN_QUARANTINE;
	if (c->state != CONN_READY) set_lagging(c, false);
	if (is_open && (c->count > 0 || c->confirm->is_lagging) && check_is_due(c->confirm))
		queue_check(c);
	if (is_open && c->confirm->has_uncounted_loose) queue_loose_count(c);
}

/* --- delivering ---------------------------------------------------------------------------- */

/* True if someone still wants the reply. A request that has timed out has already got an error, so
 * it wants its reply only if `wants_late` is set. */
static bool is_awaited(const struct request *req)
{
	return (req->flags & REQ_AWAITED) && (!(req->flags & REQ_EXPIRED) || req->wants_late);
}

static void replace_answer(struct frame *f, struct request *req, const struct answer *a)
{
	const enum err *e = f->owner;
	struct answer failure = { .kind = REPLY_ERROR, .err = *e, .server = a->server };
	if (err_is_unconfirmed(*e) && *e != ERR_UNCONFIRMED_READ) {
		failure.in_doubt = req;
		if (req->via.is_poll && a->kind == REPLY_HIT) failure.bytes = a->bytes;
	}
	request_reply(req, &failure);
}

/* Give the reply `h` to its request. In the queue, that request directly follows those whose
 * replies are still held. */
static void deliver(struct conn *c, struct held_reply *h)
{
	if (h->err) conn_on_trouble(c);
	struct request *last_held = c->confirm->last_held;
	struct request **link = last_held ? &last_held->dest_next : &c->head;
	struct request *req = *link;
	struct frame frame = { .next = req->top, .reply = replace_answer, .owner = &h->err };
	if (h->err && is_awaited(req)) {
		req->top = &frame;
		if (req->view && fault_of_error(h->err) == FAULT_UNCONFIRMED)
			faults_count_server(c->dest->server->stats, c->core->index,
					    FAULT_UNCONFIRMED);
		/* Do not add a request to the metric twice: if it has timed out, it was added at
		 * the timeout. */
		if (err_is_unconfirmed(h->err) && !(req->flags & REQ_EXPIRED) && !req->is_retry)
			metric_add(&c->dest->stats->m[SERVER_unconfirmed], 1);
	}
	/* NOLINTNEXTLINE(clang-analyzer-core.StackAddressEscape): the delivery pops `frame` */
	c->confirm->deliver(c, link, h->bytes, h->buf, &h->reply);
}

/* Stop holding the replies. If `e` is ERR_NONE, they are all delivered; otherwise their requests
 * fail with `e`. */
static void release(struct conn *c, enum err e)
{
	uint32_t count = 0;
	if (e && c->confirm->held_count > 0) conn_on_trouble(c);
	struct held_reply *held = take_held(c->confirm, &count);
	for (struct held_reply *h = held; h < held + count; h++) {
		if (e) h->err = h->has_not_written ? ERR_UNCONFIRMED_READ : e;
		if (c->state != CONN_CLOSED) deliver(c, h);
		if (h->buf) buf_unref(h->buf);
	}
	free(held);
}

/* --- the replies to a check ---------------------------------------------------------------- */

static void check_fail(struct conn *c, enum err e)
{
	c->confirm->is_failing = true;
	if (e != ERR_UNCONFIRMED) set_lagging(c, false);
	dest_doubt_address(c->dest);
	note_missing_replica(c);
	release(c, e);
}

static void check_on_refusal(struct conn *c, const char *command, struct slice reply)
{
	struct dest *d = c->dest;
	const size_t shown = reply.n - 2 < REFUSAL_SHOWN_BYTES ? reply.n - 2 : REFUSAL_SHOWN_BYTES;
	if (c->confirm->held_count > 0 && core_now(c->core) >= d->confirm_log_us) {
		d->confirm_log_us = core_now(c->core) + REFUSAL_LOG_US;
		log_warn("pool %s: server %s cannot confirm writes: it answers %s with %.*s",
			 d->pool->spec->name, d->server->spec->ring_name, command, (int)shown,
			 reply.p);
	}
	check_fail(c, ERR_UNCONFIRMED_REFUSED);
}

/* Enough instances have the held writes, so deliver their replies. But if one of these writes has
 * not been followed by a successful count yet, all replies stay held until the next check, which
 * will have a count. */
static void check_succeed(struct conn *c)
{
	c->confirm->is_failing = false;
	c->confirm->recheck_until_us = 0;
	set_lagging(c, false);
	if (!c->confirm->has_uncounted_held) release(c, ERR_NONE);
}

static void check_on_copies(struct conn *c, struct slice reply)
{
	struct conn_confirm *state = c->confirm;
	/* A script or an eviction may have deleted the key. */
	const struct slice text = resp_is_nil(reply) ? SLICE("2") : resp_text(reply);
	if (!slice_eq(text, SLICE("1")) && !slice_eq(text, SLICE("2"))) {
		check_on_refusal(c, "GET " REDIS_COPIES_KEY, reply);
		return;
	}
	state->copies = (text.p[0] == '2' || c->dest->pool->spec->write_copies_min > 1) ? 2 : 1;
	if (state->check_cannot_count) state->has_uncounted_held = false;
	/* If two instances are needed, the replies stay held until a WAIT confirms them, in this
	 * check or in the next one. */
	if (state->copies == 1) check_succeed(c);
}

static enum progress_result count_result(struct conn *c, enum resp_id id, struct slice reply)
{
	return progress_on_reply(c->dest, id == RESP_INCR ? PROGRESS_BY_INCR : PROGRESS_BY_SCRIPT,
				 reply);
}

static void check_on_count(struct conn *c, enum resp_id id, struct slice reply)
{
	struct conn_confirm *state = c->confirm;
	const enum progress_result result = count_result(c, id, reply);
	state->check_is_void = result != PROGRESS_RAISED;
	switch (result) {
	case PROGRESS_RAISED:
		state->has_uncounted_held = false;
		if (state->copies == 1) release(c, ERR_NONE);
		break;
	case PROGRESS_NO_WRITES:
		state->is_failing = true;
		if (state->has_uncounted_held)
			check_on_refusal(c, "INCR " REDIS_PROGRESS_KEY, reply);
		break;
	case PROGRESS_TRY_NEXT: break; /* the replies stay held for the next check */
	}
}

/* WAIT has returned 0: no replica has the writes yet. There may be no held replies left: if the
 * check's GET has shown that one instance is enough, the replies were already delivered. */
static void check_on_no_replica(struct conn *c)
{
	struct conn_confirm *state = c->confirm;
	const struct dest *d = c->dest;
	const bool has_held = state->held_count > 0;
	state->waits_again = has_held && state->wait_left_ms > 0;
	const bool fails = has_held && !state->waits_again;
	if (fails && pool_is_coordinated(d->pool->spec) && !dest_lane_is_own(d, c->lane))
		state->recheck_until_us = core_now(c->core) + RECHECK_US;
	set_lagging(c, state->waits_again || core_now(c->core) < state->recheck_until_us);
	if (fails) check_fail(c, ERR_UNCONFIRMED);
	else note_missing_replica(c);
}

static void check_on_wait(struct conn *c, struct slice reply)
{
	int64_t replicas = 0;
	const bool is_number = resp_integer(reply, &replicas);
	c->confirm->wait = NULL;
	if (is_number && replicas < 1) {
		check_on_no_replica(c);
		return;
	}
	set_lagging(c, false);
	if (!is_number) {
		/* A primary that becomes a replica ends a WAIT with this error, and then closes the
		 * connection. */
		c->confirm->is_dismissed |= slice_begins(
		    reply,
		    SLICE("-UNBLOCKED force unblock from blocking operation, instance state"));
		check_on_refusal(c, "WAIT", reply);
	} else if (!c->confirm->check_is_void) {
		check_succeed(c);
	}
}

/* Handle the reply to one command of a check. If this reply makes the check fail, all held requests
 * fail at once. The server still answers the check's remaining commands, but those answers affect
 * no client, because no request is held any more. Nor can another request become held before the
 * check ends: no client's request is queued between the commands of a check. */
static void check_on_reply(struct conn *c, enum resp_id id, struct slice reply)
{
	c->confirm->check_replies--;
	if (id == RESP_GET) check_on_copies(c, reply);
	else if (id == RESP_WAIT) check_on_wait(c, reply);
	else if (id != RESP_PUBLISH) check_on_count(c, id, reply);
	else if (resp_is_error(reply)) check_on_refusal(c, "PUBLISH " REDIS_COPIES_CHANNEL, reply);
}

static void loose_count_on_reply(struct conn *c, enum resp_id id, struct slice reply)
{
	if (count_result(c, id, reply) == PROGRESS_TRY_NEXT) c->confirm->has_uncounted_loose = true;
}

/* --- the replies to other requests --------------------------------------------------------- */

/* True for a command that may have changed data, although it looks like a read. PFCOUNT caches its
 * result in the key, and XREADGROUP creates its consumer even if it finds nothing. These commands
 * need a count. Otherwise the coordinator would see the data change while the progress counter
 * stays the same, and would suspect that some client writes without the proxy. */
static bool may_have_changed(const struct dest *d, const struct request *req, enum reply_kind kind)
{
	const bool may = req->info->id == RESP_PFCOUNT || (req->info->id == RESP_XREADGROUP &&
							   req->via.is_poll && kind == REPLY_MISS);
	return may && req->view && progress_is_kept(d) && d->server->copy &&
	       !d->server->copy->is_replica;
}

static void judge(struct conn *c, const struct request *req, struct held_reply *h)
{
	const struct dest *d = c->dest;
	const enum reply_kind kind = h->reply.kind;
	if (outcome_may_be_refusal(req, h->bytes, kind) && req->view && d->pool->has_replicas)
		h->err = outcome_of_refusal(req, h->bytes, c->core->scripts);
	if (h->err) {
		c->confirm->is_failing = true;
		dest_doubt_address(c->dest);
		return;
	}
	if (may_have_changed(d, req, kind)) c->confirm->has_uncounted_loose = true;
	if (!conn_confirm_needs_check(d, req)) {
		if (req->via.is_poll && kind == REPLY_HIT && request_is_counted(d, req))
			c->confirm->has_uncounted_loose = true;
		return;
	}
	h->has_not_written = (req->via.is_poll && kind == REPLY_MISS && !is_import(req->info)) ||
			     outcome_is_unchanged(req, h->bytes, kind);
	h->needs_check = !h->has_not_written || confirms_reads(d);
	/* `is_write_check` marks a query with which a retry queue asks whether the primary has some
	 * earlier, unconfirmed writes (retry/write_check.h). Like a client's request, that query is
	 * confirmed by a check. The query only reads, but is treated as a write here, because those
	 * earlier writes still need a count. */
	h->has_not_written |=
	    confirms_reads(d) && outcome_effect(req) != EFFECT_WRITE && !req->is_write_check;
	if (!h->has_not_written && !c->confirm->has_uncounted_held)
		c->confirm->has_uncounted_held = progress_is_kept(d);
}

/* Keep the bytes of a reply that has to wait. When memory is short, the large reply to a read is
 * dropped, as for a slow client. The reply to a write is always kept, because it may hold the only
 * copy of a popped element. */
static void keep_bytes(struct conn *c, const struct request *req, struct held_reply *h)
{
	const bool is_large = h->bytes.n >= LARGE_REPLY_BYTES;
	if (is_large && is_awaited(req) && !h->err &&
	    core_is_short(c->core, h->bytes.n, ALL_QUARTERS) && outcome_effect(req) == EFFECT_NONE)
		h->err = ERR_NOMEM;
	if (is_large && (h->err || !is_awaited(req))) {
		h->buf = NULL;
		h->bytes = (struct slice){ "", 0 };
		h->reply.kind = REPLY_MISS;
		return;
	}
	h->buf = buf_hold(&c->core->bufs, h->buf, h->bytes, &h->bytes);
}

static void hold(struct conn *c, struct request *req, struct held_reply *h)
{
	struct conn_confirm *state = c->confirm;
	keep_bytes(c, req, h);
	/* If the reply came late, the primary has stalled, and may have lost its replicas
	 * meanwhile. */
	h->lacks_copy = is_overdue(c, req);
	if (state->held_count == state->held_cap) {
		state->held_cap = state->held_cap ? 2 * state->held_cap : 16;
		state->held = xreallocarray(state->held, state->held_cap, sizeof(*state->held));
	}
	state->held[state->held_count++] = *h;
	state->last_held = req;
	share_reply(c, req, h);
}

void conn_confirm_on_reply(struct conn *c, struct slice bytes, struct buf *buf,
			   const struct reply *reply)
{
	struct conn_confirm *state = c->confirm;
	struct request *req = conn_confirm_next(c);
	struct held_reply h = { .bytes = bytes, .buf = buf, .reply = *reply };
	if (req->bottom.reply == on_check_answer) check_on_reply(c, req->info->id, bytes);
	else if (req->bottom.reply == on_loose_count_answer)
		loose_count_on_reply(c, req->info->id, bytes);
	else if (is_awaited(req)) judge(c, req, &h);
	if (c->state == CONN_CLOSED) return;
	if (h.needs_check) hold(c, req, &h);
	else deliver(c, &h);
	if (c->state == CONN_CLOSED) return;
	if (check_is_due(state) || state->has_uncounted_loose) conn_mark_dirty(c);
	const enum wait_progress progress = conn_confirm_wait(c);
	if (progress != WAIT_SENT && retry_has_gated(c->dest) &&
	    (progress == WAIT_REACHED || state->check_replies == 0))
		c->core->retry.hooks->on_wait(c->dest, progress);
}
