/* The retry queue. README.md has the rules. */
#include "proxy/retry/queue.h"

#include <stdlib.h>

#include "common/proto/redis/codec_resp.h"
#include "proxy/core/departures.h"
#include "proxy/retry/gate.h"
#include "proxy/retry/replica_readers.h"
#include "proxy/server/base/outcome.h"
#include "proxy/shared/pending_writes.h"

enum {
	UNTIMED_US = 5000000, /* how long a request waits in a pool without `timeout_ms` */
	PAUSE_MIN_US = 2000,
	PAUSE_MAX_US = 50000,
	/* How often a queue with waiting requests is reviewed. Polling is needed because a write
	 * may be waiting for a write or a late confirmation in another worker, and that worker does
	 * not signal when these end. */
	REVIEW_US = 25000,
};

uint64_t retry_wait_us(const struct server_pool *pool)
{
	return pool->spec->timeout_ms > 0 ? pool->spec->timeout_ms * UINT64_C(1000) : UNTIMED_US;
}

/* --- when a queue acts --------------------------------------------------------------------- */

static void queues_on_turn_end(struct frame *f, struct request *req, const struct answer *a);

/* Schedule the queues to run at the end of this loop iteration. They cannot run at once: an answer
 * arrives while a connection is being processed, and sending a try could close that connection.
 *
 * This function creates a dummy request that fails at the end of the iteration, and the request's
 * callback runs the queues. That way the event loop needs no special code for retry queues. */
static void queues_await_turn_end(struct core *core)
{
	if (core->retry.awaits_turn_end) return;
	const struct frame bottom = { .reply = queues_on_turn_end, .owner = core };
	core->retry.awaits_turn_end = true;
	request_fail_later(
	    core, request_new_own(core, &resp_command_at(RESP_PING)->op, bottom, SLICE("")),
	    ERR_NO_SERVER, NULL);
}

static void queue_mark_due(struct retry_queue *q)
{
	struct core_retry *all = &q->core->retry;
	if (q->is_due) return;
	if (all->due == NULL) all->due = q;
	else all->last_due->next_due = q;
	all->last_due = q;
	q->is_due = true;
	q->next_due = NULL;
	queues_await_turn_end(q->core);
}

void retry_queue_wake(struct retry_queue *q)
{
	q->needs_review = true;
	queue_mark_due(q);
}

static void queue_on_timer(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	retry_queue_wake(owner);
}

static void queue_set_timer(struct retry_queue *q)
{
	const bool has_client = q->counts[RETRY_WAITING] + q->counts[RETRY_HELD] > 0;
	if (!has_client && (q->counts[RETRY_STRAY] == 0 || !retry_queue_is_paused(q))) return;
	const uint64_t now_us = core_now(q->core);
	uint64_t at_us = has_client ? now_us + REVIEW_US : q->next_try_us;
	if (q->next_try_us > now_us && q->next_try_us < at_us) at_us = q->next_try_us;
	if (q->next_end_us > now_us && q->next_end_us < at_us) at_us = q->next_end_us;
	if (io_timer_armed(&q->timer) && q->timer_us <= at_us) return;
	q->timer_us = at_us;
	io_timer_set(&q->timer, at_us - now_us);
}

bool retry_queue_is_paused(const struct retry_queue *q)
{
	return q->next_try_us > core_now(q->core);
}

void retry_queue_pause(struct retry_queue *q)
{
	if (retry_queue_is_paused(q)) return;
	q->pause_us = q->pause_us == 0 ? PAUSE_MIN_US : 2 * q->pause_us;
	if (q->pause_us > PAUSE_MAX_US) q->pause_us = PAUSE_MAX_US;
	q->next_try_us = core_now(q->core) + q->pause_us;
}

/* --- queues -------------------------------------------------------------------------------- */

struct retry_queue *retry_queue_find(const struct core *core, struct retry_key key)
{
	struct retry_queue *q = NULL;
	HASH_FIND(hh, core->retry.queues, &key, sizeof(key), q);
	return q;
}

static struct retry_queue *queue_get(const struct retry_policy *policy, struct retry_key key,
				     struct dest *d)
{
	struct retry_queue *q = retry_queue_find(d->core, key);
	if (q != NULL) return q;
	q = xcalloc(1, policy->queue_size);
	q->key = key;
	q->policy = policy;
	q->core = d->core;
	q->dest = d;
	q->delay = ERR_NO_ANSWER;
	dest_ref(d);
	TAILQ_INIT(&q->entries);
	io_timer_init(&q->timer, &d->core->loop, queue_on_timer, q);
	HASH_ADD(hh, d->core->retry.queues, key, sizeof(q->key), q);
	if (policy->init_queue != NULL) policy->init_queue(q, d);
	return q;
}

/* Pass NULL for `d` when the queue is freed. */
static void queue_set_dest(struct retry_queue *q, struct dest *d)
{
	struct dest *was = q->dest;
	if (d == was) return;
	if (q->ping != NULL) q->ping->bottom = request_unheeded(q->core);
	q->ping = NULL;
	q->dest = d;
	if (d != NULL) dest_ref(d);
	dest_unref(was);
}

static void queue_free(struct retry_queue *q)
{
	io_timer_stop(&q->timer);
	HASH_DELETE(hh, q->core->retry.queues, q);
	if (q->policy->fini_queue != NULL) q->policy->fini_queue(q);
	queue_set_dest(q, NULL);
	free(q);
}

/* --- entries ------------------------------------------------------------------------------- */

static void entry_tally(const struct retry_entry *e, uint32_t step)
{
	struct retry_queue *q = e->queue;
	q->counts[e->state] += step;
	if (e->state == RETRY_WAITING && e->err != ERR_NONE) q->troubled_count += step;
	if (e->state == RETRY_SENT && e->is_wide) q->wide_count += step;
}

static void entry_change(struct retry_entry *e, enum retry_state state, enum err err)
{
	entry_tally(e, UINT32_MAX);
	e->state = state;
	e->err = err;
	entry_tally(e, 1);
}

void retry_entry_set_state(struct retry_entry *e, enum retry_state state)
{
	entry_change(e, state, e->err);
}

/* `req` must have its bytes in `sent`. The caller puts the entry into the queue's list. */
static struct retry_entry *entry_new(struct retry_queue *q, struct dest *d, struct request *req)
{
	struct buf *memory = buf_get(&q->core->bufs, q->policy->entry_size);
	struct retry_entry *e = memset(memory->data, 0, q->policy->entry_size);
	e->queue = q;
	e->memory = memory;
	e->req = req;
	e->state = RETRY_WAITING;
	e->writes = outcome_effect(req) != EFFECT_NONE;
	e->until_us =
	    req->deadline_us != 0 ? req->deadline_us : core_now(q->core) + retry_wait_us(d->pool);
	request_hold(req);
	/* req->ends records where each value ends in the reply. An earlier reply that was cut off
	 * may have left some offsets there, so reset req->ends. */
	if (req->ends != NULL)
		*req->ends = (struct value_ends){ .at = req->ends->at, .count = req->ends->count };
	if (q->policy->init_entry != NULL) q->policy->init_entry(e, d);
	entry_tally(e, 1);
	q->core->retry.entry_count++;
	return e;
}

static void entry_keep_reply(struct retry_entry *e, struct early_reply reply)
{
	if (e->reply.buf != NULL) buf_unref(e->reply.buf);
	e->reply = reply;
}

static void try_on_answer(struct frame *f, struct request *try, const struct answer *a);

void retry_try_on_held(const struct request *try, const struct early_reply *reply)
{
	if (try->bottom.reply != try_on_answer) return;
	if (reply->buf != NULL) buf_ref(reply->buf);
	entry_keep_reply(try->bottom.owner, *reply);
}

struct answer retry_entry_failure(const struct retry_entry *e, enum err err)
{
	const bool has_server = err != ERR_SLOT_UNSERVED && err != ERR_SLOTS_UNKNOWN &&
				err != ERR_NO_POOL && err != ERR_SHUTDOWN;
	return (struct answer){ .kind = REPLY_ERROR,
				.err = err,
				.server =
				    has_server ? e->queue->dest->server->spec->ring_name : NULL };
}

struct answer retry_entry_early_answer(const struct retry_entry *e)
{
	return (struct answer){ .bytes = e->reply.bytes,
				.buf = e->reply.buf,
				.kind = e->reply.kind,
				.hits = e->reply.hits,
				.tag = e->reply.tag,
				.server = e->queue->dest->server->spec->ring_name };
}

void retry_entry_answer(struct retry_entry *e, const struct answer *a)
{
	struct retry_queue *q = e->queue;
	struct request *req = e->req;
	if (req == NULL) return;
	e->req = NULL;
	pending_write_free(&e->pending);
	if (e->writes) replica_readers_on_reply(q->core, req);
	if (!request_release(q->core, req)) return;
	if (err_is_unconfirmed(a->err)) metric_add(&q->dest->stats->m[SERVER_unconfirmed], 1);
	if (a->err != ERR_NONE && a->in_doubt == NULL) request_fail(req, a->err, a->server);
	else request_reply(req, a);
}

static void entry_unlink(struct retry_entry *e)
{
	struct retry_queue *q = e->queue;
	entry_tally(e, UINT32_MAX);
	if (q->unsent == e) q->unsent = TAILQ_NEXT(e, link);
	TAILQ_REMOVE(&q->entries, e, link);
	q->core->retry.entry_count--;
}

static void entry_free(struct retry_entry *e)
{
	if (e->queue->policy->fini_entry != NULL) e->queue->policy->fini_entry(e);
	entry_keep_reply(e, (struct early_reply){ 0 });
	request_keys_fini(&e->keys);
	buf_unref(e->memory);
}

/* Unlink the entry first, because the answer may start the client's next request. */
void retry_entry_end(struct retry_entry *e, const struct answer *a)
{
	entry_unlink(e);
	retry_entry_answer(e, a);
	entry_free(e);
}

static void entry_keep_answer(struct retry_entry *e, const struct answer *a)
{
	struct early_reply kept = { .kind = a->kind, .hits = a->hits, .tag = a->tag };
	if (a->bytes.n > 0)
		kept.buf = buf_hold(&e->queue->core->bufs, a->buf, a->bytes, &kept.bytes);
	entry_keep_reply(e, kept);
}

/* --- order --------------------------------------------------------------------------------- */

/* A request whose keys cannot be parsed any more is assumed to use every key. */
bool retry_entries_conflict(struct retry_entry *a, struct retry_entry *b)
{
	if (a->queue->policy->order == ORDER_OF_ALL) return true;
	request_keys_read(&a->keys, a->req);
	request_keys_read(&b->keys, b->req);
	if (a->keys.count == 0 || b->keys.count == 0)
		return a->req->key_count > 0 && b->req->key_count > 0;
	return request_keys_overlap(&a->keys, &b->keys);
}

/* Returns the first entry that `e` has overtaken: an earlier entry that should have run before `e`,
 * but is still waiting to be sent again. Returns NULL if there is none. */
static const struct retry_entry *entry_find_passed(struct retry_entry *e)
{
	struct retry_entry *earlier = TAILQ_FIRST(&e->queue->entries);
	if (e->queue->troubled_count == 0) return NULL;
	for (; earlier != e; earlier = TAILQ_NEXT(earlier, link))
		if (earlier->state == RETRY_WAITING && retry_entries_conflict(earlier, e))
			return earlier;
	return NULL;
}

void retry_entry_record_run(struct retry_entry *e)
{
	struct retry_entry *earlier = TAILQ_FIRST(&e->queue->entries);
	for (; e->writes && earlier != e; earlier = TAILQ_NEXT(earlier, link)) {
		if (earlier->is_over || !retry_entries_conflict(earlier, e)) continue;
		earlier->is_over = true;
		if (earlier->state == RETRY_WAITING) retry_queue_wake(e->queue);
	}
}

/* The read has overtaken an earlier request, so its reply may be outdated, and the read must be
 * sent again. Keep the reply meanwhile: if all earlier requests fail without running, that reply is
 * still correct. */
static void entry_repeat_read(struct retry_entry *e, const struct answer *a, enum err why)
{
	struct retry_queue *q = e->queue;
	if (core_is_low(q->core)) entry_keep_reply(e, (struct early_reply){ 0 });
	else entry_keep_answer(e, a);
	entry_change(e, RETRY_WAITING, why);
	q->has_early_reads = true;
}

static void queue_forget_early_reads(struct retry_queue *q)
{
	struct retry_entry *e = NULL;
	q->has_early_reads = false;
	TAILQ_FOREACH (e, &q->entries, link)
		if (e->state == RETRY_WAITING) entry_keep_reply(e, (struct early_reply){ 0 });
}

void retry_entry_done(struct retry_entry *e, const struct answer *a)
{
	struct retry_queue *q = e->queue;
	const struct retry_entry *passed = entry_find_passed(e);
	if (a->err == ERR_NONE && !e->writes && passed != NULL) {
		entry_repeat_read(e, a, passed->err);
		return;
	}
	if (a->err == ERR_NONE || a->in_doubt != NULL) retry_entry_record_run(e);
	/* After a success, the queue returns to normal operation if `e` is the oldest entry, or if
	 * no failed entry is waiting. Otherwise older entries may still be failing, and the success
	 * of `e` says nothing about them. */
	if (a->err == ERR_NONE && e->req != NULL &&
	    (q->troubled_count == 0 || e == TAILQ_FIRST(&q->entries))) {
		q->is_cautious = q->counts_waits = q->has_stalled = false;
		q->served_us = core_now(q->core);
		q->pause_us = 0;
		q->delay = ERR_NO_ANSWER;
	}
	retry_entry_end(e, a);
}

static struct write_ticket entry_ticket(struct retry_entry *e)
{
	request_keys_read(&e->keys, e->req);
	return (struct write_ticket){ .keys = e->keys.digests,
				      .key_count = e->keys.count,
				      .client =
					  (uint64_t)e->queue->core->index << 32 | e->req->lane,
				      .came_us = e->req->start_us,
				      .server = e->queue->dest->id,
				      .may_be_dropped =
					  departure_exists(e->queue->core, e->req->lane) &&
					  !request_outlives_client(e->req) };
}

/* If `e` is a delayed write, a newer write of the same keys could overtake it on another
 * connection. To prevent that, register `e` in shared/pending_writes.h, so that the newer write
 * waits. This is done in the two cases in which a client may send such a newer write:
 * - The client has disconnected. It may reconnect and write the same keys again.
 * - The write runs even if its client leaves (request_outlives_client()). For example, a client
 *   that wants no reply does not wait for the write, and may already be sending the next one. */
static void entry_claim_order(struct retry_entry *e)
{
	if (!e->writes || e->pending != NULL) return;
	const struct retry_queue *q = e->queue;
	const bool is_delayed = q->is_cautious || q->ping != NULL || dest_replica_lags(q->dest) ||
				core_now(q->core) >= e->req->start_us + REVIEW_US;
	if (!is_delayed ||
	    !(departure_exists(q->core, e->req->lane) || request_outlives_client(e->req)))
		return;
	struct write_ticket ticket = entry_ticket(e);
	ticket.server = ANY_SERVER;
	e->pending = pending_write_new(&ticket);
}

static bool entry_follows_pending_write(struct retry_entry *e)
{
	if (!e->writes || !pending_writes_exist() || e->req->retry_mode == RETRY_MODE_NONE)
		return false;
	const struct write_ticket ticket = entry_ticket(e);
	return pending_writes_precede(&ticket);
}

/* --- how long a request waits -------------------------------------------------------------- */

/* A moving slot or an unknown slot map does not count as an outage, because both also occur in a
 * healthy Cluster. */
static bool err_is_outage(enum err e)
{
	return e != ERR_NONE && e != ERR_SLOT_MOVING && e != ERR_SLOTS_UNKNOWN;
}

static bool entry_may_wait(const struct retry_entry *e, enum err why)
{
	const struct retry_queue *q = e->queue;
	if (!err_is_not_run(why)) return false;
	return !err_is_outage(why) ||
	       (e->req->retry_mode == RETRY_MODE_WAIT && e->req->unheard_bytes == 0 &&
		q->core->retry.entry_count <= q->dest->pool->spec->inflight_max);
}

static void entry_count_wait(struct retry_entry *e)
{
	if (!e->is_counted) e->queue->policy->count_wait(e->queue);
	e->is_counted = true;
}

static void entry_set_trouble(struct retry_entry *e, enum err why)
{
	entry_change(e, RETRY_WAITING, why);
	/* Send one try at a time from now on. If the server recovered in the middle of a pipeline,
	 * it would refuse the earlier requests and run the later ones. */
	e->queue->is_cautious = true;
	if (err_is_not_run(why)) e->queue->delay = why;
}

void retry_entry_again(struct retry_entry *e, enum err why, enum retry_pace pace)
{
	struct retry_queue *q = e->queue;
	entry_keep_reply(e, (struct early_reply){ 0 });
	if (e->req == NULL || e->is_over ||
	    (pace == RETRY_AFTER_PAUSE && !entry_may_wait(e, why))) {
		const struct answer failure = retry_entry_failure(e, why);
		q->is_cautious = true;
		retry_entry_end(e, &failure);
		return;
	}
	entry_set_trouble(e, why);
	if (pace == RETRY_AT_ONCE) return;
	q->counts_waits = true;
	entry_count_wait(e);
	retry_queue_pause(q);
	retry_queue_wake(q);
}

static bool entry_is_abandoned(const struct retry_entry *e)
{
	struct core *core = e->queue->core;
	const struct request *req = e->req;
	if (!e->writes && !(req->flags & REQ_AWAITED)) return true;
	if (!departure_exists(core, req->lane) || request_outlives_client(req)) return false;
	/* A blocking command ends when its client disconnects, even in a healthy pool. */
	if (req->via.is_poll) return true;
	/* The client has closed its connection. But that may be only a half-close, after which the
	 * client still reads replies. So the proxy has to guess whether the client has timed out:
	 * - If an outage has delayed the request, assume a timeout, and drop the request.
	 * - If the client left at once, and the primary is only slow or lacks replicas, keep the
	 *   request, because a Redis without replicas would run it. Pops are an exception.
	 * - If a slow replica has delayed a write, assume a timeout too, and drop the write.
	 * - Keep any other read.
	 * - Drop any other write only if departure_has_given_up() is true. That function guesses
	 *   from how long the client has waited. */
	if ((e->err == ERR_NONE || e->err == ERR_NO_REPLICAS) &&
	    departure_was_at_once(core, req->lane) && !outcome_has_pop(req))
		return false;
	if (!err_is_outage(e->err) &&
	    !(e->writes && (e->queue->has_stalled || departure_has_given_up(core, req->lane))))
		return false;
	departure_give_up(core, req->lane);
	return true;
}

/* Returns UINT64_MAX if the entry has no deadline now. An entry needs none while it has not failed
 * and only waits behind other entries' tries, because those tries have their own timeouts. */
static uint64_t entry_deadline_us(const struct retry_entry *e)
{
	const struct retry_queue *q = e->queue;
	const struct server_pool *pool = q->dest->pool;
	if (e->err == ERR_NONE && (pool->spec->timeout_ms == 0 || q->counts[RETRY_SENT] > 0))
		return UINT64_MAX;
	const uint64_t renewed_us = q->served_us != 0 ? q->served_us + retry_wait_us(pool) : 0;
	return renewed_us > e->until_us ? renewed_us : e->until_us;
}

/* Returns the server for a waiting entry, or NULL if there is none now. Sets `is_over` if the entry
 * must stop waiting. */
static struct dest *entry_locate(struct retry_entry *e)
{
	struct retry_queue *q = e->queue;
	enum err why = ERR_SHUTDOWN;
	if (e->is_over) return NULL;
	struct dest *d = q->core->retry.is_closing ? NULL : q->policy->locate(e, &why);
	if (d != NULL && d->server->copy != NULL && d->server->copy->is_lost) {
		why = ERR_UNREACHABLE;
		e->is_over = true;
		d = NULL;
	}
	if (d == NULL) {
		entry_set_trouble(e, why);
		e->is_over |= !entry_may_wait(e, why);
		q->counts_waits = true;
	}
	e->is_over |= entry_is_abandoned(e) || entry_deadline_us(e) <= core_now(q->core);
	if (q->counts_waits && !e->is_over) entry_count_wait(e);
	return e->is_over ? NULL : d;
}

/* End a waiting entry, normally with an error. The entry may have kept the reply to an earlier try
 * (entry_repeat_read()). `is_first` means that no earlier request can still run, so that the kept
 * reply is correct. In that case the client gets the kept reply instead of the error. */
static void entry_give_up(struct retry_entry *e, bool is_first)
{
	const enum err why = e->err != ERR_NONE ? e->err : e->queue->delay;
	const struct answer a = is_first && e->reply.buf != NULL ? retry_entry_early_answer(e)
								 : retry_entry_failure(e, why);
	retry_entry_end(e, &a);
}

static void queue_review(struct retry_queue *q)
{
	bool is_first = true;
	q->needs_review = false;
	q->next_end_us = UINT64_MAX;
	q->unsent = TAILQ_FIRST(&q->entries);
	while (q->unsent != NULL) {
		struct retry_entry *e = q->unsent;
		q->unsent = TAILQ_NEXT(e, link);
		if (e->state == RETRY_HELD && e->until_us < q->next_end_us)
			q->next_end_us = e->until_us;
		/* The client has disconnected, and may reconnect and write again while this try is
		 * stuck behind other requests. The newer write must wait for this try. */
		if (e->state == RETRY_SENT && departure_exists(q->core, q->key.client))
			entry_claim_order(e);
		if (e->state != RETRY_WAITING) continue;
		entry_locate(e);
		if (e->is_over) {
			entry_give_up(e, is_first);
			continue;
		}
		is_first = false;
		entry_claim_order(e);
		if (entry_deadline_us(e) < q->next_end_us) q->next_end_us = entry_deadline_us(e);
	}
}

/* --- tries --------------------------------------------------------------------------------- */

/* True for a read that can keep a server busy for seconds, even with few keys. */
static bool may_run_long(const struct op_info *info)
{
	return info->id == RESP_LEARNT || info->id == RESP_KEYS || info->id == RESP_SORT_RO ||
	       info->id == RESP_LCS || info->id == RESP_ARGREP || info->id == RESP_VSIM ||
	       resp_command_of(info)->rule == RULE_SCRIPT;
}

/* True if `try` may well have caused its server's failure. A slow command can stall a server. A
 * reply with many values can exhaust its memory, and in a `single` pool a second crash would affect
 * all keys. */
static bool is_likely_cause(const struct dest *d, const struct request *try)
{
	if (try->met_silence && may_run_long(try->info)) return true;
	return try->met_close && pool_is_single(d->pool->spec) &&
	       (try->info->shape & REPLY_T_MANY) != 0;
}

static void late_write_on_end(struct frame *f, struct request *try, const struct answer *a)
{
	(void)a;
	struct pending_write *pending = f->owner;
	pending_write_free(&pending);
	try->wants_late = false;
	request_drop(try->view->core, try);
}

/* Call it when a try has ended. If the try is a write that has timed out, the server may still run
 * it. The client gets an error, and may write the same keys again on another connection. So this
 * function registers the try as a pending write (shared/pending_writes.h), and returns that
 * registration. The client's new write then waits until the try is answered, or the try's
 * connection has closed. For any other try, returns NULL. */
static struct pending_write *entry_claim_late(struct retry_entry *e, const struct request *try)
{
	const int late = REQ_QUEUED | REQ_EXPIRED;
	if (!e->writes || e->req == NULL || (try->flags & late) != late) return NULL;
	struct write_ticket ticket = entry_ticket(e);
	ticket.may_be_dropped = false;
	return pending_write_new(&ticket);
}

static void try_on_answer(struct frame *f, struct request *try, const struct answer *a)
{
	struct retry_entry *e = f->owner;
	struct retry_queue *q = e->queue;
	try->wants_late = false;
	e->try = NULL;
	if (e->state == RETRY_SENT) {
		retry_entry_set_state(e, RETRY_WAITING);
		e->req->waited_us = (uint32_t)(try->start_us - e->req->start_us) + try->waited_us;
		e->req->was_down = a->was_down;
	}
	/* A try that has timed out is still queued at its server, so do not send another. */
	e->is_over |= (try->flags & REQ_EXPIRED) != 0;
	/* The server fell silent or hung up during this read. The read itself may be the cause, and
	 * would then stall or crash the next primary too. So retry the read at most once. */
	if (try->met_silence || try->met_close) {
		e->is_over |= e->has_met_failure || is_likely_cause(q->dest, try);
		e->has_met_failure = true;
	}
	if (q->counts[RETRY_SENT] == 0) queue_mark_due(q);
	struct pending_write *late = entry_claim_late(e, try);
	q->policy->judge(e, try, a);
	/* If the policy has set `wants_late`, the policy now owns this try. A policy does that when
	 * a pop has timed out, so that it still gets the pop's reply. */
	if (try->wants_late) {
		pending_write_free(&late);
	} else if (late != NULL) {
		try->wants_late = true;
		try->bottom = (struct frame){ .reply = late_write_on_end, .owner = late };
		try->top = &try->bottom;
	} else {
		request_drop(q->core, try);
	}
}

struct held_view {
	struct request_state base;
	struct snapshot_view *view;
};

static void held_view_fini(struct request_state *state)
{
	view_unref(((struct held_view *)state)->view);
}

/* A try that has timed out may run after its request has ended. Until then, the proxy must not
 * acknowledge a newer topology, which may have fenced the try's database. */
static void try_hold_view(struct request *try, struct snapshot_view *view)
{
	struct held_view *held = request_new_state(try, sizeof(*held), held_view_fini);
	held->view = view;
	view->refs++;
}

/* Create a try or a PING for q->dest, on behalf of `e`. */
static struct request *child_new(const struct retry_entry *e, const struct op_info *info,
				 struct frame bottom, struct lane_choice via)
{
	const struct dest *d = e->queue->dest;
	struct snapshot_view *view = d->last_snapshot == NULL ? d->core->view : e->req->view;
	const uint64_t timeout_us = d->pool->spec->timeout_ms * UINT64_C(1000);
	struct request *child = request_new_child_in(
	    view, view == e->req->view ? e->req->pool : d->pool, e->req, info, bottom);
	child->via.kind = via.kind;
	child->is_retry = true;
	if (timeout_us == 0) return child;
	/* Give the try at least half of `timeout_ms`, even if the entry's deadline is sooner. With
	 * less time the try would probably time out, and the outcome of a write would then be
	 * unknown. */
	child->deadline_us = child->start_us + timeout_us / 2;
	if (child->deadline_us < entry_deadline_us(e))
		child->deadline_us = entry_deadline_us(e) < child->start_us + timeout_us
					 ? entry_deadline_us(e)
					 : child->start_us + timeout_us;
	return child;
}

static void entry_begin_try(struct retry_entry *e, struct request *try)
{
	const struct request *req = e->req;
	e->try = try;
	try->head = req->sent;
	try->in = req->sent_buf;
	try->key_count = req->key_count;
	try->slot = req->slot;
	try->unheard_bytes = req->unheard_bytes;
	try->asks = e->queue->open_asks = e->asks;
	entry_change(e, RETRY_SENT, ERR_NONE);
}

static void entry_send(struct retry_entry *e, struct lane_choice via)
{
	struct retry_queue *q = e->queue;
	const struct frame bottom = { .reply = try_on_answer, .owner = e };
	struct request *try = child_new(e, e->req->info, bottom, via);
	if (try->view != e->req->view && pool_is_single(q->dest->pool->spec))
		try_hold_view(try, e->req->view);
	entry_begin_try(e, try);
	q->policy->prepare(e, try);
	dest_send_direct(q->dest, try);
	q->conn = dest_conn(q->dest, q->key.client, via);
}

static struct retry_entry *queue_first_waiting(const struct retry_queue *q)
{
	struct retry_entry *e = q->counts[RETRY_WAITING] > 0 ? TAILQ_FIRST(&q->entries) : NULL;
	while (e != NULL && e->state != RETRY_WAITING) e = TAILQ_NEXT(e, link);
	return e;
}

/* The PING was sent on behalf of the first waiting request. If the PING fails, the policy handles
 * the error as if a try of that request had failed. */
static void ping_on_answer(struct frame *f, struct request *ping, const struct answer *a)
{
	struct retry_queue *q = f->owner;
	struct retry_entry *e = queue_first_waiting(q);
	q->ping = NULL;
	queue_mark_due(q);
	if (a->err != ERR_NONE && e != NULL) {
		const struct answer failure = retry_entry_failure(e, a->err);
		e->req->was_down = a->was_down;
		q->policy->judge(e, ping, &failure);
	}
	request_drop(q->core, ping);
}

static void entry_send_ping(struct retry_entry *e, struct lane_choice via)
{
	struct retry_queue *q = e->queue;
	const struct frame bottom = { .reply = ping_on_answer, .owner = q };
	q->ping = child_new(e, &resp_command_at(RESP_PING)->op, bottom, via);
	q->ping->head = SLICE("*1\r\n$4\r\nPING\r\n");
	q->ping->via = via;
	q->delay = q->is_cautious ? q->delay : ERR_NO_ANSWER;
	dest_send_direct(q->dest, q->ping);
}

static bool entry_may_join_tries(const struct retry_entry *e, const struct dest *d)
{
	const struct retry_queue *q = e->queue;
	return !q->is_cautious && e->err == ERR_NONE && d == q->dest && e->asks == q->open_asks &&
	       !(e->writes && q->wide_count > 0);
}

/* Send `e`, the first waiting entry, to `d` if it may go now. Returns true if it was sent. */
static bool entry_advance(struct retry_entry *e, struct dest *d)
{
	struct retry_queue *q = e->queue;
	const bool has_open = q->counts[RETRY_SENT] > 0;
	if (q->counts[RETRY_HELD] > 0 || retry_queue_is_paused(q) ||
	    (has_open && !entry_may_join_tries(e, d)))
		return false;
	queue_set_dest(q, d);
	if (q->ping != NULL || entry_follows_pending_write(e)) return false;
	const struct gate gate = gate_for(d, e->req, e->writes);
	if (has_open && (gate.conn == NULL || gate.conn != q->conn)) return false;
	if (q->has_early_reads) queue_forget_early_reads(q);
	switch (gate.action) {
	case GATE_GO: entry_send(e, gate.via); return true;
	case GATE_PING:
		if (!has_open) entry_send_ping(e, gate.via);
		break;
	case GATE_AWAIT_REPLICA:
		q->delay = ERR_NO_COPY;
		q->has_stalled = true;
		d->confirms.lagged_us = core_now(q->core);
		break;
	}
	return false;
}

/* Sends the waiting requests in their order, and stops at the first that has to wait. */
static void queue_send(struct retry_queue *q)
{
	q->unsent = queue_first_waiting(q);
	while (q->unsent != NULL && q->unsent->state == RETRY_WAITING && !q->is_due) {
		struct retry_entry *e = q->unsent;
		struct dest *d = entry_locate(e);
		q->unsent = TAILQ_NEXT(e, link);
		if (e->is_over) entry_give_up(e, true);
		else if (d == NULL || !entry_advance(e, d)) break;
	}
	q->unsent = NULL;
}

static void queue_run(struct retry_queue *q)
{
	if (q->needs_review) queue_review(q);
	if (q->counts[RETRY_HELD] + q->counts[RETRY_STRAY] > 0) q->policy->tend(q);
	queue_send(q);
	queue_set_timer(q);
	if (TAILQ_EMPTY(&q->entries) && !q->is_due && !q->is_busy) queue_free(q);
}

static void queues_wake_departed(struct core *core)
{
	core->retry.has_departure = false;
	for (struct retry_queue *q = core->retry.queues; q != NULL; q = q->hh.next)
		if (departure_exists(core, q->key.client)) retry_queue_wake(q);
}

static void queues_on_turn_end(struct frame *f, struct request *req, const struct answer *a)
{
	(void)a;
	struct core *core = f->owner;
	request_drop(core, req);
	if (core->retry.has_departure) queues_wake_departed(core);
	struct retry_queue *due = core->retry.due;
	core->retry.due = NULL;
	core->retry.awaits_turn_end = false;
	/* Review all queues before any of them sends. The review registers delayed writes in
	 * shared/pending_writes.h, which keeps the writes of other queues from overtaking them. */
	for (struct retry_queue *q = due; q != NULL; q = q->next_due)
		if (q->needs_review) queue_review(q);
	while (due != NULL) {
		struct retry_queue *q = due;
		due = q->next_due;
		q->is_due = false;
		queue_run(q);
	}
}

/* --- taking requests ----------------------------------------------------------------------- */

static struct retry_entry *queue_append(struct retry_queue *q, struct dest *d, struct request *req)
{
	request_keep_bytes(q->core, req);
	struct retry_entry *e = entry_new(q, d, req);
	TAILQ_INSERT_TAIL(&q->entries, e, link);
	return e;
}

void retry_queue_join(const struct retry_policy *policy, struct retry_key key, struct dest *d,
		      struct request *req)
{
	struct core *core = d->core;
	struct retry_queue *q = queue_get(policy, key, d);
	/* `inflight_max` limits the entries of all queues of this worker together. Once the limit
	 * is reached, refuse new requests only in queues whose server is failing, because requests
	 * for healthy servers still need entries. Their clients pause instead. */
	if (core->retry.entry_count >= d->pool->spec->inflight_max) {
		if (q->troubled_count > 0 && err_is_outage(q->delay)) {
			request_fail_later(core, req, ERR_QUEUE_FULL, NULL);
			return;
		}
		core->conns.hold_sender(core);
	}
	struct retry_entry *e = queue_append(q, d, req);
	struct dest *to = entry_locate(e);
	if (e->is_over) retry_queue_wake(q);
	else if (to != NULL && q->counts[RETRY_WAITING] == 1 && entry_advance(e, to)) return;
	else entry_claim_order(e);
	queue_set_timer(q);
}

struct request *retry_queue_adopt(const struct retry_policy *policy, struct retry_key key,
				  const struct conn *c, struct request *req)
{
	struct retry_queue *q = queue_get(policy, key, c->dest);
	q->conn = q->counts[RETRY_SENT] == 0 || q->conn == c ? c : NULL;
	queue_set_dest(q, c->dest);
	struct retry_entry *e = entry_new(q, c->dest, req);
	TAILQ_INSERT_HEAD(&q->entries, e, link);
	const struct frame bottom = { .reply = try_on_answer, .owner = e };
	struct request *try = request_new_child(req, req->info, bottom);
	entry_begin_try(e, try);
	if (departure_exists(q->core, key.client)) retry_queue_wake(q);
	request_hold(try);
	try->is_retry = true;
	try->flags |= req->flags & REQ_TAGGED;
	try->dest_next = req->dest_next;
	try->start_us = req->start_us;
	try->deadline_us = req->deadline_us;
	try->queued_at = req->queued_at;
	try->sent = req->sent;
	try->sent_buf = buf_ref(req->sent_buf);
	req->flags &= (uint8_t)~REQ_TAGGED;
	return try;
}

/* --- reads whose policy sends the tries ----------------------------------------------------- */

struct retry_entry *retry_queue_add(const struct retry_policy *policy, struct retry_key key,
				    struct dest *d, struct request *req)
{
	struct retry_queue *q = queue_get(policy, key, d);
	queue_set_dest(q, d);
	return queue_append(q, d, req);
}

static void entry_give_up_try(const struct retry_entry *e)
{
	if (e->try != NULL) e->try->bottom = request_unheeded(e->queue->core);
}

struct request *retry_entry_new_try(struct retry_entry *e)
{
	const struct frame bottom = { .reply = try_on_answer, .owner = e };
	entry_give_up_try(e);
	entry_begin_try(e, request_new_child(e->req, e->req->info, bottom));
	return e->try;
}

void retry_entry_hold(struct retry_entry *e, const struct answer *a)
{
	entry_keep_answer(e, a);
	entry_change(e, RETRY_HELD, a->err);
}

struct request *retry_entry_take(struct retry_entry *e)
{
	struct retry_queue *q = e->queue;
	struct request *req = e->req;
	entry_give_up_try(e);
	entry_unlink(e);
	entry_free(e);
	queue_mark_due(q);
	return request_release(q->core, req) ? req : NULL;
}

/* --- all queues of a worker ---------------------------------------------------------------- */

void retry_queues_on_departure(struct core *core)
{
	if (core->retry.queues == NULL) return;
	core->retry.has_departure = true;
	queues_await_turn_end(core);
}

void retry_queues_adopt(struct core *core)
{
	for (struct retry_queue *q = core->retry.queues; q != NULL; q = q->hh.next) {
		if (q->policy->adopt != NULL) q->policy->adopt(q);
		q->next_try_us = 0;
		retry_queue_wake(q);
	}
}

void retry_queues_close(struct core *core)
{
	core->retry.is_closing = true;
	for (struct retry_queue *q = core->retry.queues; q != NULL; q = q->hh.next)
		retry_queue_wake(q);
}
