/* A "poll" is a pop that the proxy sends on behalf of a blocking command, such as BLPOP. */
#include "proxy/server/conn/conn_confirm.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/model/pool/replication.h"
#include "common/proto/redis/codec_resp.h"
#include "proxy/server/base/dest_signals.h"
#include "proxy/server/base/outcome.h"
#include "proxy/server/base/progress.h"
#include "proxy/server/conn/conn_check.h"
#include "proxy/server/conn/conn_queue.h"
#include "proxy/stats/faults.h"

enum {
	LATE_US = 50000, /* a confirmation is late after this time, or an eighth of `timeout_ms` */
	UNTIMED_US = 1000000, /* how long a reply is held in a pool without `timeout_ms` */
	/* The longest time that a connection lags after its held requests have failed. If the
	 * replica is dead, a working coordinator sets twinring:copies to 1 much sooner. */
	AFTERMATH_US = 10000000,
	KEPT_ROOM = 256,	  /* an idle connection keeps room for so many held replies */
	LARGE_REPLY_BYTES = 8192, /* smaller replies are held even when memory is short */
	ALL_QUARTERS = 4,	  /* for core_is_short(): all four quarters of `memory_max` */
};

struct held_reply {
	struct slice bytes;
	struct buf *buf; /* the buffer that contains `bytes`; NULL: they are constant, or dropped */
	struct reply reply;
	/* The error that the request gets instead of the reply, or ERR_NONE. */
	enum err err;
	bool is_decided; /* it only waits for the replies before it */
	/* The request wrote nothing. Its reply is held only because of `reads: confirmed`. */
	bool has_not_written;
	/* The primary may never have sent the write to a replica: see
	 * early_reply.may_be_unreplicated. */
	bool may_be_unreplicated;
	struct redis_offset offset; /* see early_reply.offset */
};

/* A check, and the replies that it covers. */
struct checked_batch {
	struct conn_check check;
	TAILQ_ENTRY(checked_batch) link;
	uint64_t queued_at;  /* it covers no request that was queued before this position */
	uint64_t first, end; /* the numbers of the held replies that it covers */
	uint64_t answered_us;
	bool is_judged;
};

struct conn_confirm {
	struct conn *conn;
	conn_deliver_fn *deliver;
	struct prover *prover; /* NULL until the first check */
	struct io_timer timer; /* runs while replies are held, or the connection lags */

	/* The held replies belong to the oldest requests of the queue, in order. They are numbered,
	 * and reply n is held[n % held_room]; that is a power of two. */
	struct held_reply *held;
	uint64_t held_first, held_end, held_room;

	TAILQ_HEAD(, checked_batch) batches; /* oldest first */
	struct checked_batch *unanswered;    /* the oldest of those that are not answered */
	uint64_t flushed_at;		     /* conn.queued_bytes at the last flush */
	bool awaits_recheck;

	/* Since the last flush, these have been queued: a request that needs a check; such a write;
	 * a write that needs only a loose count. */
	bool owes_check, owes_count, owes_loose_count;
	bool owes_recheck;
	uint64_t uncounted_end; /* held replies below this number may still need a count */

	bool is_lagging;       /* this connection is counted in pool_server.lag_count */
	uint64_t lag_until_us; /* see AFTERMATH_US */
};

static struct held_reply *held_at(const struct conn_confirm *state, uint64_t number)
{
	return &state->held[number & (state->held_room - 1)];
}

static bool has_held(const struct conn_confirm *state)
{
	return state->held_first < state->held_end;
}

/* --- slow replicas and lost connections ---------------------------------------------------- */

static void set_lagging(const struct conn *c, bool lags)
{
	uint32_t *count = c->dest->server->lag_count;
	lags &= c->state == CONN_READY && dest_can_fail_over(c->dest) && count != NULL;
	if (lags) c->dest->confirms.lagged_us = core_now(c->core);
	if (c->confirm->is_lagging == lags) return;
	c->confirm->is_lagging = lags;
	if (lags) __atomic_add_fetch(count, 1, __ATOMIC_RELAXED);
	else __atomic_sub_fetch(count, 1, __ATOMIC_RELAXED);
}

/* Returns how long the oldest held reply has waited for a replica, or 0. */
static uint64_t held_for_us(const struct conn *c)
{
	const struct conn_confirm *state = c->confirm;
	const struct checked_batch *b = TAILQ_FIRST(&state->batches);
	while (b != state->unanswered && b->end <= state->held_first) b = TAILQ_NEXT(b, link);
	return b != state->unanswered ? core_now(c->core) - b->answered_us : 0;
}

static void review_lag(const struct conn *c)
{
	set_lagging(c, held_for_us(c) >= RETRY_SILENCE_US ||
			   core_now(c->core) < c->confirm->lag_until_us);
}

static uint64_t late_us(const struct conn *c)
{
	const uint64_t share_us = c->dest->pool->spec->timeout_ms * UINT64_C(1000) / 8;
	return share_us > 0 && share_us < LATE_US ? share_us : LATE_US;
}

static void on_timer(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct conn_confirm *state = owner;
	struct conn *c = state->conn;
	review_lag(c);
	if (!has_held(state) && state->held_room > KEPT_ROOM) {
		free(state->held);
		state->held = NULL;
		state->held_room = 0;
	}
	const uint64_t held_us = held_for_us(c);
	const bool is_late = held_us >= late_us(c) || state->is_lagging;
	if (is_late || has_held(state))
		io_timer_set(&state->timer, is_late ? late_us(c) : late_us(c) - held_us);
	if (!is_late) return;
	prover_on_late(state->prover, c);
	state->owes_recheck = true;
	conn_mark_dirty(c);
}

/* True if the held requests must fail, because half of the time that the oldest one had left is
 * over. Otherwise it would time out, and that would count as a failure of the healthy primary. */
static bool has_waited_enough(const struct conn *c)
{
	const uint64_t timeout_us = c->dest->pool->spec->timeout_ms * UINT64_C(1000);
	const uint64_t held_us = held_for_us(c);
	if (timeout_us == 0) return held_us >= UNTIMED_US;
	return held_us >= timeout_us / 8 && c->cursor != NULL &&
	       core_now(c->core) + held_us >= c->cursor->deadline_us;
}

static void share_reply(const struct conn *c, const struct request *req, const struct held_reply *h)
{
	if (!req->is_retry || !(req->flags & REQ_AWAITED) || h->err != ERR_NONE) return;
	struct early_reply early = { .kind = h->reply.kind,
				     .hits = h->reply.hits,
				     .has_not_written = h->has_not_written,
				     .may_be_unreplicated = h->may_be_unreplicated,
				     .offset = h->offset };
	if (h->bytes.n > 0) early.buf = buf_hold(&c->core->bufs, h->buf, h->bytes, &early.bytes);
	c->core->retry.hooks->on_held(req, &early);
	if (early.buf) buf_unref(early.buf);
}

void conn_confirm_share_held(const struct conn *c)
{
	const struct conn_confirm *state = c->confirm;
	const struct request *req = c->head;
	for (uint64_t n = state->held_first; n < state->held_end; n++, req = req->dest_next)
		share_reply(c, req, held_at(state, n));
}

static bool is_overdue(const struct conn *c, const struct request *req)
{
	return core_now(c->core) >= req->start_us + RETRY_SILENCE_US;
}

static void record_missing_replica(const struct conn *c)
{
	const struct conn_confirm *state = c->confirm;
	for (uint64_t n = state->held_first; n < state->held_end; n++)
		held_at(state, n)->may_be_unreplicated = true;
	conn_confirm_share_held(c);
}

/* A reply keeps its first offset, because a slow replica reaches that one soonest. */
static void record_offset(const struct conn *c, struct redis_offset offset)
{
	const struct conn_confirm *state = c->confirm;
	for (uint64_t n = state->held_first; n < state->held_end; n++)
		if (held_at(state, n)->offset.bytes == 0) held_at(state, n)->offset = offset;
	conn_confirm_share_held(c);
}

/* --- beginning and end --------------------------------------------------------------------- */

void conn_confirm_configure(struct dest *d)
{
	const struct pool_spec *spec = d->pool->spec;
	const bool is_replicated =
	    d->pool->has_replicas && server_is_replicated(spec, d->server->spec);
	d->confirms.writes = is_replicated && pool_write_copies(spec) > 1;
	d->confirms.reads = is_replicated && spec->reads == READS_CONFIRMED;
	d->confirms.moves = is_replicated && server_moves_wait_for_replica(spec, d->server->spec);
	d->confirms.counts = progress_is_kept(d);
	if (d->confirms.prover) prover_follow_pool(d->confirms.prover);
}

void conn_confirm_begin(struct conn *c, conn_deliver_fn *deliver)
{
	if (c->confirm || !c->dest->pool->has_replicas) return;
	struct conn_confirm *state = c->confirm = xcalloc(1, sizeof(*state));
	state->conn = c;
	state->deliver = deliver;
	state->flushed_at = c->queued_bytes;
	io_timer_init(&state->timer, &c->core->loop, on_timer, state);
	TAILQ_INIT(&state->batches);
	c->inspects_requests = true;
}

void conn_confirm_free(struct conn_confirm *state)
{
	if (state) free(state->held);
	free(state);
}

void conn_confirm_move(struct conn *from, struct conn *to)
{
	struct checked_batch *b = NULL;
	set_lagging(from, false);
	free(to->confirm);
	to->confirm = from->confirm;
	to->confirm->conn = to;
	to->inspects_requests = true;
	from->confirm = NULL;
	TAILQ_FOREACH (b, &to->confirm->batches, link) b->check.proof.conn = to;
}

static void batch_free(struct conn_confirm *state, struct checked_batch *b)
{
	proof_end(state->prover, &b->check.proof);
	TAILQ_REMOVE(&state->batches, b, link);
	free(b);
}

void conn_confirm_end(struct conn *c, enum err why)
{
	struct conn_confirm *state = c->confirm;
	struct checked_batch *b = NULL, *next = NULL;
	const bool has_crashed = why == ERR_CLOSED && c->head && !is_overdue(c, c->head);
	if (c->is_responsive && !has_crashed) record_missing_replica(c);
	set_lagging(c, false);
	io_timer_stop(&state->timer);
	for (; has_held(state); state->held_first++)
		if (held_at(state, state->held_first)->buf)
			buf_unref(held_at(state, state->held_first)->buf);
	c->last_held = NULL;
	TAILQ_FOREACH_SAFE (b, &state->batches, link, next) batch_free(state, b);
	if (state->prover) prover_unref(state->prover);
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

/* A request without a `view` was created by the connection itself: for example, a probe or a
 * command of a check. Such a request needs no check. */
static inline bool needs_check(const struct dest *d, const struct request *req)
{
	if (!req->view) return false;
	if (is_import(req->info)) return d->confirms.moves;
	if (req->info->id == RESP_LABEL)
		return req->is_write_check && d->server->spec->replicas.count > 0;
	if (d->confirms.reads) return req->info->access != OP_ADMIN || req->info->id == RESP_LEARNT;
	return d->confirms.writes && outcome_effect(req) == EFFECT_WRITE;
}

bool conn_confirm_needs_check(const struct dest *d, const struct request *req)
{
	return needs_check(d, req);
}

static bool request_is_counted(const struct dest *d, const struct request *req)
{
	return req->view && (is_import(req->info) || outcome_effect(req) == EFFECT_WRITE) &&
	       d->confirms.counts;
}

void conn_confirm_on_queue(struct conn *c, const struct request *req)
{
	struct conn_confirm *state = c->confirm;
	/* A poll that finds nothing needs no check. If that is likely, wait for its reply. */
	if (state->owes_count || (state->owes_check && !c->dest->confirms.counts) ||
	    (req->via.is_poll && !req->via.expects_element))
		return;
	if (needs_check(c->dest, req)) {
		state->owes_check = true;
		state->owes_count = request_is_counted(c->dest, req);
	} else if (!state->owes_loose_count) {
		state->owes_loose_count = request_is_counted(c->dest, req);
	}
}

/* --- sending checks ------------------------------------------------------------------------ */

static void send_check(struct conn *c, bool is_recheck, bool counts)
{
	struct conn_confirm *state = c->confirm;
	struct checked_batch *b = xmalloc(sizeof(*b));
	*b = (struct checked_batch){ .check = { .is_recheck = is_recheck, .counts = counts },
				     .queued_at = state->flushed_at };
	if (!state->prover) state->prover = prover_ref(c);
	TAILQ_INSERT_TAIL(&state->batches, b, link);
	if (!state->unanswered) state->unanswered = b;
	check_send(c, state->prover, &b->check);
	state->awaits_recheck |= is_recheck;
	state->owes_recheck &= !is_recheck;
	state->owes_check = state->owes_count = false;
	state->owes_loose_count &= !counts;
}

void conn_confirm_on_flush(struct conn *c)
{
	struct conn_confirm *state = c->confirm;
	if (c->state != CONN_READY && c->state != CONN_QUARANTINE) return;
	state->owes_recheck &= has_held(state) || state->is_lagging;
	if (state->owes_recheck && !state->awaits_recheck)
		send_check(c, true, state->owes_count || state->uncounted_end > state->held_first);
	else if (state->owes_check) send_check(c, false, state->owes_count);
	if (state->owes_loose_count) check_send_loose_count(c);
	state->owes_loose_count = false;
	state->flushed_at = c->queued_bytes;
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

static __attribute__((cold, noinline)) void deliver_error(struct conn *c, struct request **link,
							  struct held_reply *h)
{
	struct request *req = *link;
	struct frame frame = { .next = req->top, .reply = replace_answer, .owner = &h->err };
	if (is_awaited(req)) {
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

/* Give the reply `h` to the request at `link`. If it is an error, the caller must have called
 * conn_on_trouble(). */
static inline void deliver(struct conn *c, struct request **link, struct held_reply *h)
{
	if (h->err) deliver_error(c, link, h);
	else c->confirm->deliver(c, link, h->bytes, h->buf, &h->reply);
}

/* If `e` is ERR_NONE, the replies that `b` covers are confirmed. Otherwise they fail with `e`. */
static void batch_decide(struct conn *c, const struct checked_batch *b, enum err e)
{
	struct conn_confirm *state = c->confirm;
	const uint64_t first = MAX(b->first, state->held_first);
	if (e == ERR_NONE) {
		state->lag_until_us = 0;
	} else if (first < b->end) {
		dest_recheck_address(c->dest);
		record_missing_replica(c);
		conn_on_trouble(c);
	}
	for (uint64_t n = first; n < b->end; n++) {
		struct held_reply *h = held_at(state, n);
		if (e && !h->is_decided) h->err = h->has_not_written ? ERR_UNCONFIRMED_READ : e;
		h->is_decided = true;
	}
}

/* `b` is answered. */
static void batch_judge(struct conn *c, struct checked_batch *b)
{
	struct conn_confirm *state = c->confirm;
	const enum check_result result = check_result(&b->check);
	if (result == CHECK_OPEN) return;
	b->is_judged = true;
	proof_end(state->prover, &b->check.proof);
	if (result == CHECK_VOID) {
		state->uncounted_end = MAX(state->uncounted_end, b->end);
		state->owes_recheck = true;
	} else {
		if (result == CHECK_REFUSED) state->lag_until_us = 0;
		batch_decide(c, b, result == CHECK_PASSED ? ERR_NONE : ERR_UNCONFIRMED_REFUSED);
	}
}

void conn_confirm_settle(struct conn *c)
{
	struct conn_confirm *state = c->confirm;
	struct checked_batch *b = NULL, *next = NULL;
	for (b = TAILQ_FIRST(&state->batches); b != state->unanswered; b = TAILQ_NEXT(b, link))
		if (!b->is_judged) batch_judge(c, b);
	while (has_held(state) && held_at(state, state->held_first)->is_decided) {
		struct held_reply *h = held_at(state, state->held_first++);
		struct buf *buf = h->buf;
		if (!has_held(state)) c->last_held = NULL;
		deliver(c, &c->head, h);
		if (buf) buf_unref(buf);
		if (c->state == CONN_CLOSED) return;
	}
	/* After a failure, a check without replies can still show that a replica is back. */
	for (b = TAILQ_FIRST(&state->batches); b != state->unanswered; b = next) {
		next = TAILQ_NEXT(b, link);
		const bool has_replies = b->first < b->end && state->held_first < b->end;
		if (!has_replies && (b->is_judged || core_now(c->core) >= state->lag_until_us))
			batch_free(state, b);
	}
	if (state->is_lagging) review_lag(c);
}

/* --- the replies to a check ---------------------------------------------------------------- */

/* The primary has answered a recheck, so it is up, but no replica has confirmed. */
static void recheck_on_open(struct conn *c, const struct checked_batch *b)
{
	const struct dest *d = c->dest;
	record_offset(c, b->check.offset);
	if (held_for_us(c) >= RETRY_SILENCE_US) record_missing_replica(c);
	if (!has_waited_enough(c)) return;
	batch_decide(c, b, ERR_UNCONFIRMED);
	if (pool_is_coordinated(d->pool->spec) && !dest_lane_is_own(d, c->lane))
		c->confirm->lag_until_us = core_now(c->core) + AFTERMATH_US;
	review_lag(c);
}

static void batch_on_answered(struct conn *c, struct checked_batch *b)
{
	struct conn_confirm *state = c->confirm;
	state->unanswered = TAILQ_NEXT(b, link);
	b->answered_us = core_now(c->core);
	if (b->check.is_recheck) {
		state->awaits_recheck = false;
		b->first = state->held_first;
		b->end = state->held_end;
		if (b->check.counts && !b->check.is_uncounted) state->uncounted_end = 0;
	}
	batch_judge(c, b);
	if (!b->is_judged && b->check.is_recheck) recheck_on_open(c, b);
	if (!b->is_judged && (b->first < b->end || state->is_lagging)) {
		proof_on_answered(state->prover, &b->check.proof);
		state->owes_recheck |=
		    !b->check.is_recheck && proof_needs_own_wait(state->prover, &b->check.proof);
	}
	if (!io_timer_armed(&state->timer)) io_timer_set(&state->timer, late_us(c));
	conn_mark_dirty(c);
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
	return may && req->view && d->confirms.counts && d->server->copy &&
	       !d->server->copy->is_replica;
}

/* Returns true if the reply must be held. */
static bool judge(struct conn *c, const struct request *req, struct held_reply *h)
{
	const struct dest *d = c->dest;
	const enum reply_kind kind = h->reply.kind;
	if (outcome_may_be_refusal(req, h->bytes, kind) && req->view && d->pool->has_replicas)
		h->err = outcome_of_refusal(req, h->bytes, c->core->scripts);
	if (h->err) {
		dest_recheck_address(c->dest);
		conn_on_trouble(c);
		return false;
	}
	const bool is_checked = needs_check(d, req);
	if (may_have_changed(d, req, kind) ||
	    (!is_checked && req->via.is_poll && !req->via.expects_element && kind == REPLY_HIT &&
	     request_is_counted(d, req))) {
		c->confirm->owes_loose_count = true;
		conn_mark_dirty(c);
	}
	if (!is_checked) return false;
	h->has_not_written = (req->via.is_poll && kind == REPLY_MISS && !is_import(req->info)) ||
			     ((kind == REPLY_ERROR || req->info->shape == REPLY_T_EXEC) &&
			      outcome_is_unchanged(req, h->bytes, kind));
	if (!d->confirms.reads) return !h->has_not_written;
	/* `is_write_check` marks a query with which a retry queue asks whether the primary has some
	 * earlier, unconfirmed writes (retry/write_check.h). Like a client's request, that query is
	 * confirmed by a check. The query only reads, but is treated as a write here, because those
	 * earlier writes still need a count. */
	h->has_not_written |= outcome_effect(req) != EFFECT_WRITE && !req->is_write_check;
	return true;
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

static __attribute__((noinline)) void grow_held(struct conn_confirm *state)
{
	const uint64_t room = state->held ? 2 * state->held_room : 16;
	struct held_reply *held = xreallocarray(NULL, room, sizeof(*held));
	for (uint64_t n = state->held_first; n < state->held_end; n++)
		held[n % room] = *held_at(state, n);
	free(state->held);
	state->held = held;
	state->held_room = room;
}

/* Give the newest held reply to the check that follows its request. If there is none, or it lacks a
 * count that the reply needs, the reply gets a recheck. */
static inline void cover(struct conn *c, const struct request *req, bool needs_count)
{
	struct conn_confirm *state = c->confirm;
	struct checked_batch *b = state->unanswered;
	if (b && (b->check.is_recheck || req->queued_at >= b->queued_at) &&
	    (b->check.counts || !needs_count)) {
		if (b->end == 0) b->first = state->held_end - 1;
		b->end = state->held_end;
		b->check.has_writes |= needs_count;
		return;
	}
	/* What a check covers has no gaps, so the recheck takes its earlier replies too. */
	if (b) b->first = b->end = 0;
	if (needs_count) state->uncounted_end = state->held_end;
	state->owes_recheck = true;
	conn_mark_dirty(c);
}

/* Returns the place for the reply to `req`, which the caller fills in. */
static inline struct held_reply *hold(struct conn *c, struct request *req, bool has_written)
{
	struct conn_confirm *state = c->confirm;
	if (state->held_end - state->held_first >= state->held_room) grow_held(state);
	struct held_reply *h = held_at(state, state->held_end++);
	c->last_held = req;
	cover(c, req, has_written && c->dest->confirms.counts);
	return h;
}

static __attribute__((noinline)) void on_any_reply(struct conn *c, struct request *req,
						   struct slice bytes, struct buf *buf,
						   const struct reply *reply)
{
	struct conn_confirm *state = c->confirm;
	struct held_reply h = { .bytes = bytes, .buf = buf, .reply = *reply };
	if (req->bottom.reply == check_on_answer) {
		struct checked_batch *b = state->unanswered;
		b->check.has_writes |=
		    b->check.is_recheck && state->uncounted_end > state->held_first;
		check_on_reply(c, state->prover, &b->check, req->info->id, bytes);
		if (b->check.replies_left == 0) batch_on_answered(c, b);
	} else if (req->bottom.reply == check_on_loose_answer) {
		state->owes_loose_count |= check_on_loose_reply(c, req->info->id, bytes);
		if (state->owes_loose_count) conn_mark_dirty(c);
	} else if (is_awaited(req) && judge(c, req, &h)) {
		keep_bytes(c, req, &h);
		/* If the reply came late, the primary has stalled, and may have lost its replicas
		 * meanwhile. */
		h.may_be_unreplicated = is_overdue(c, req);
		*hold(c, req, !h.has_not_written) = h;
		share_reply(c, req, &h);
		return;
	}
	deliver(c, c->last_held ? &c->last_held->dest_next : &c->head, &h);
}

/* The usual reply to a write, +OK, needs neither judge() nor a copy. */
void conn_confirm_on_reply(struct conn *c, struct request *req, struct slice bytes, struct buf *buf,
			   const struct reply *reply)
{
	if (!slice_eq(bytes, SLICE("+OK\r\n")) || req->info->access != OP_WRITE || req->is_retry ||
	    !conn_is_awaited(req) || !needs_check(c->dest, req)) {
		on_any_reply(c, req, bytes, buf, reply);
		return;
	}
	*hold(c, req, true) = (struct held_reply){ .bytes = SLICE("+OK\r\n"), .reply = *reply };
}
