/* Sends the pops of waiting clients. */
#include "proxy/redis/blocking/waiter.h"

#include <stdlib.h>
#include <sys/param.h>

#include "common/base/memory.h"
#include "common/model/pool/replication.h"
#include "proxy/core/departures.h"
#include "proxy/core/split_pools.h"
#include "proxy/redis/blocking/put_back.h"
#include "proxy/redis/prefix.h"
#include "proxy/session/replies.h"
#include "proxy/shared/owed_pops.h"

enum {
	ID_RETRY_US = 20000,
	/* Valkey GLIDE discards a reply that comes 500 ms after the command's timeout. */
	TOO_LATE_US = 400000,
	YIELD_US = 4000, /* twice as long as a rival's line may yield: wait_line.h */
};

/* All waiters of a worker. */
struct waiters {
	struct wait_lines lines; /* must be first */
	TAILQ_HEAD(, waiter) pending;
	uint32_t pending_count;
	/* For each listener: `blocked` is its number of blocked waiters, and `slots` points to the
	 * metrics whose gauge POOL_blocked_clients includes that number. */
	uint32_t blocked[ENTRIES_MAX];
	struct pool_slot *slots[ENTRIES_MAX];
};

/* A request for one key of a waiter. It has a reference to the waiter. */
struct waiter_request {
	struct waiter *waiter;
	uint32_t key;
	uint64_t sent_at;
	struct owed_pop *owed; /* set if the pop has timed out, and its answer may still come */
};

/* --- a waiter's state ---------------------------------------------------------------------- */

static void waiters_set_blocked(struct waiters *all, uint16_t listener, uint32_t count)
{
	struct pool_slot *was = all->slots[listener];
	struct pool_slot *is = count > 0 ? all->lines.worker->slots[listener] : NULL;
	if (is == was) {
		if (is)
			metric_add(&is->m[POOL_blocked_clients],
				   (uint64_t)count - all->blocked[listener]);
	} else {
		if (was) metric_sub(&was->m[POOL_blocked_clients], all->blocked[listener]);
		if (is) metric_add(&is->m[POOL_blocked_clients], count);
	}
	all->slots[listener] = is;
	all->blocked[listener] = count;
}

static void waiter_set_blocked(struct waiter *x, bool is_blocked)
{
	const uint16_t listener = x->sender.listener;
	const uint32_t count = x->all->blocked[listener];
	if (x->is_blocked == is_blocked) return;
	x->is_blocked = is_blocked;
	waiters_set_blocked(x->all, listener, is_blocked ? count + 1 : count - 1);
}

static void waiter_set_pending(struct waiter *x, bool is_pending)
{
	struct waiters *all = x->all;
	if (x->is_pending == is_pending) return;
	x->is_pending = is_pending;
	if (is_pending) {
		TAILQ_INSERT_TAIL(&all->pending, x, pending);
		all->pending_count++;
		wait_lines_schedule(&all->lines);
	} else {
		TAILQ_REMOVE(&all->pending, x, pending);
		all->pending_count--;
	}
}

static void waiter_unref(struct waiter *x)
{
	if (--x->refs > 0) return;
	for (uint32_t i = 0; i < x->place_count; i++) wait_line_unref(x->places[i].line);
	if (x->holds_departure) departure_unref(&x->sender.worker->core, x->sender.lane);
	free(x->command);
	free(x);
}

static void waiter_end(struct waiter *x)
{
	for (uint32_t i = 0; i < x->place_count; i++) wait_line_leave(&x->places[i]);
	waiter_set_pending(x, false);
	waiter_set_blocked(x, false);
	io_timer_stop(&x->timer);
	x->holds_departure = x->client->has_left;
	if (x->holds_departure) departure_ref(&x->sender.worker->core, x->sender.lane);
	x->client->waiter = NULL;
	x->client->holds &= (uint8_t)~HOLD_BLOCKED;
	x->client = NULL;
	waiter_unref(x);
}

void waiter_cancel(struct waiter *x)
{
	struct client_conn *c = x->client;
	struct request *req = x->req, *before = req; /* it is the newest */
	while (before->client_next != req) before = before->client_next;
	before->client_next = req->client_next;
	c->last = before == req ? NULL : before;
	c->in_flight--;
	request_drop(&c->worker->core, req);
	waiter_end(x);
}

void waiter_take_back(struct waiter *x, struct scratch *out)
{
	struct session *s = &x->client->session;
	uint64_t now = core_now(&x->sender.worker->core), left_us = 0;
	if (x->until_us) left_us = x->until_us > now + 1000 ? x->until_us - now : 1000;
	if (s->muted & MUTED_NOW) s->muted |= MUTED_NEXT;
	/* It is read again with the prefix of the client's database. */
	wait_command_put(x->command, left_us, x->req->prefix_bytes, out);
	waiter_cancel(x);
}

void waiter_follow_database(struct waiter *x)
{
	struct client_conn *c = x->client;
	struct scratch command = { 0 };
	if (x->under_way > 0 ||
	    (x->sender.listener == c->listener && x->sender.database == c->session.server_database))
		return;
	waiter_take_back(x, &command);
	client_unread(c, scratch_slice(&command));
	scratch_fini(&command);
}

/* --- answering the client ------------------------------------------------------------------ */

/* Answers the client and ends its wait. `by` is the request that has brought the answer, or
 * NULL. */
static void waiter_answer(struct waiter *x, const struct request *by, const struct answer *a)
{
	struct client_conn *c = x->client;
	struct core *core = &c->worker->core;
	struct request *req = x->req;
	const struct route *entry = worker_entry(c->worker, c->listener);
	x->refs++; /* keep the waiter alive, because `a` may point into one of its lines */
	waiter_end(x);
	if (!by && (!entry || entry->pool->codec->protocol != PROTOCOL_REDIS)) {
		client_close(
		    c); /* the pool was removed, or the listener now leads to a memcached pool */
	} else {
		req->pool = by ? by->pool : entry->pool;
		req->view = by ? by->view : core->view;
		req->view->refs++;
		/* Restart the request's clock, so that the wait does not count as a slow
		 * request. */
		req->start_us = core_now(core);
		client_tell_keys(req, by ? by->info->id : req->info->id, a);
	}
	waiter_unref(x);
}

void waiter_tell(struct waiter *x, const struct answer *a)
{
	waiter_answer(x, NULL, a);
}

void waiter_give_up(struct waiter *x)
{
	const struct slice nil = x->sender.resp == 3 ? SLICE("_\r\n") : SLICE("*-1\r\n");
	waiter_tell(x, &(struct answer){ .bytes = nil, .kind = REPLY_MISS });
}

/* Gives the client the popped element. For BLPOP and similar commands, the client's reply must
 * include the key. The reply to LPOP has no key, so this function adds it. */
static void waiter_give(struct waiter *x, const struct request *by, const struct answer *a)
{
	struct core *core = &x->sender.worker->core;
	struct resp_cursor popped;
	struct outq reply = { 0 };
	if (x->command->kind->form != WAIT_POP) {
		waiter_answer(x, by, a);
		return;
	}
	if (!resp_enter(a->bytes, &popped)) popped = (struct resp_cursor){ a->bytes, 1 };
	scratch_clear(&core->text);
	resp_put_head(&core->text, '*', 1 + popped.left);
	const size_t prefix_bytes = x->req->prefix_bytes;
	resp_put_bulk(&core->text,
		      (struct slice){ by->key.p + prefix_bytes, by->key.n - prefix_bytes });
	outq_put(&core->bufs, &reply, NULL, scratch_slice(&core->text), core->text.n);
	outq_put(&core->bufs, &reply, a->buf, popped.bytes, popped.bytes.n);
	waiter_answer(x, by,
		      &(struct answer){ .chain = &reply, .kind = REPLY_HIT, .server = a->server });
	outq_clear(&core->bufs, &reply);
}

/* --- failovers ----------------------------------------------------------------------------- */

/* True if a replica or a failover has delayed the element for so long after the command's timeout
 * that the client may have stopped waiting, and would discard it. A slow primary does not count,
 * because it answers as late without a proxy. Always false for a stream: its entries are delivered
 * however late, because they cannot be put back. */
static bool waiter_is_too_late(const struct waiter *x, const struct request *req,
			       const struct answer *a)
{
	if (!x->client || !x->until_us || x->command->kind->form == WAIT_STREAMS ||
	    core_now(&x->sender.worker->core) <= x->until_us + TOO_LATE_US ||
	    !pool_is_like_single(req->pool->spec) || !req->pool->has_replicas)
		return false;
	const struct dest *d = wait_request_server(req, a);
	return x->is_at_last_try || d == NULL || d->last_snapshot != NULL ||
	       d->confirms.lagged_us >= x->until_us;
}

void waiter_disconnect(struct waiter *x)
{
	struct client_conn *c = x->client;
	x->disconnects = x->under_way > 0 && x->command->kind->takes == RESP_XREADGROUP;
	if (x->disconnects) return;
	client_depart(c);
	client_stop_reading(c);
}

/* --- which key comes next ------------------------------------------------------------------ */

/* True if the waiter must send its own pop for this key, instead of relying on other clients'
 * results. One such case is a key of the wrong type: a client that has not been blocked yet must
 * get the server's -WRONGTYPE error. */
static bool place_needs_own_pop(const struct wait_place *p)
{
	return p->needs_own_pop || (p->line->finding == LINE_OTHER_TYPE && !p->waiter->has_waited);
}

/* True if this waiter need not check the key now. That requires a check after x->since that found
 * no element. If the key has changed after that check, it needs another one, unless the waiter has
 * timed out. */
static bool place_is_done(const struct wait_place *p)
{
	const struct waiter *x = p->waiter;
	if (place_needs_own_pop(p) || p->line->checked_at < x->since) return false;
	return x->is_overdue || !wait_line_may_have(p->line);
}

/* True if a key that comes before `p` in the waiter's command has elements, but is still being
 * moved to another server. That key has priority, so the waiter must not pop from the key of
 * `p`. */
static bool place_is_behind_large_key(const struct wait_place *p)
{
	for (const struct wait_place *q = p->waiter->places; q < p; q++)
		if (q->line->is_large) return true;
	return false;
}

/* Returns the place of the key to pop from next, or NULL if there is none. Each waiter gets at
 * least one pop, so that the server validates its command. */
static struct wait_place *waiter_choose(struct waiter *x)
{
	struct wait_place *end = x->places + x->place_count;
	struct wait_place *first = x->places;
	while (first < end && place_is_done(first)) first++;
	if (first == end || place_is_behind_large_key(first))
		return x->has_popped ? NULL : x->places;
	/* If a later key is known to have elements, go straight to it. That saves the round trips
	 * for the earlier keys. An earlier key is skipped only if it was found empty, and its
	 * server has reported no change of the key since. */
	struct wait_place *p = first;
	while (p < end &&
	       (place_is_done(p) || (wait_line_is_quiet(p->line) && !place_needs_own_pop(p))))
		p++;
	return p < end && p->line->backlog > 0 && wait_line_may_have(p->line) ? p : first;
}

/* True if the waiter may pop from this key now. */
static bool place_is_ready(struct wait_place *p)
{
	struct waiter *x = p->waiter;
	return x->under_way == 0 && (x->is_blocked || waiter_choose(x) == p) &&
	       !place_is_behind_large_key(p);
}

/* --- the answer to a pop ------------------------------------------------------------------- */

static struct waiter_request *waiter_request_new(struct waiter *x, uint32_t key)
{
	struct waiter_request *r = xmalloc(sizeof(*r));
	*r = (struct waiter_request){ .waiter = x, .key = key };
	r->sent_at = wait_lines_tick(&x->all->lines);
	x->refs++;
	return r;
}

static void waiter_request_free(struct waiter_request *r)
{
	waiter_unref(r->waiter);
	free(r);
}

static struct wait_line *line_of(const struct waiter_request *pop)
{
	return pop->waiter->places[pop->key].line;
}

/* Returns the oldest waiter that can use the reply to this pop, or NULL. If the pop is an XREAD,
 * clients that began to wait after it was sent cannot use the reply, which may be missing newer
 * entries. */
static struct waiter *pop_find_taker(const struct waiter_request *pop)
{
	const struct waiter *asker = pop->waiter;
	const bool takes = wait_command_takes(asker->command);
	for (struct wait_place *p = TAILQ_FIRST(&line_of(pop)->places); p;
	     p = TAILQ_NEXT(p, entry)) {
		struct waiter *x = p->waiter;
		if (x == asker) return x;
		if (x->sender.resp == asker->sender.resp && (takes || x->since < pop->sent_at) &&
		    wait_commands_ask_alike(x->command, asker->command) && place_is_ready(p))
			return x;
	}
	return NULL;
}

static void pop_on_element(const struct waiter_request *pop, const struct request *req,
			   const struct answer *a)
{
	const struct waiter *asker = pop->waiter;
	struct waiter *taker = pop_find_taker(pop);
	wait_line_on_element(line_of(pop), pop->sent_at);
	if (!taker) {
		put_back(&asker->sender, asker->command, req, a);
		wait_lines_schedule(&asker->all->lines);
	}
	while (taker) {
		waiter_give(taker, req, a);
		taker = wait_command_takes(asker->command) ? NULL : pop_find_taker(pop);
	}
}

/* Records that the pop has found nothing. If one request covered all the waiter's keys, as XREAD
 * does, the result is recorded for each key. */
static void pop_on_nothing(const struct waiter_request *pop, const struct request *req,
			   const struct answer *a)
{
	const struct waiter *x = pop->waiter;
	const bool is_whole = wait_command_is_whole(x->command) && !x->command->reads_singly;
	const uint32_t end = is_whole ? x->place_count : pop->key + 1;
	for (uint32_t i = is_whole ? 0 : pop->key; i < end; i++)
		wait_line_on_nothing(x->places[i].line, pop->sent_at, req, a);
}

static void pop_undo(const struct waiter_request *pop, const struct request *req,
		     const struct answer *a)
{
	put_back_in_doubt(&pop->waiter->sender, pop->waiter->command, req, a);
	wait_lines_schedule(&pop->waiter->all->lines);
}

/* Handles the answer to a pop that had timed out. The answer may contain an element. */
static void pop_on_late(struct frame *f, struct request *req, const struct answer *a)
{
	struct waiter_request *pop = f->owner;
	req->key = line_of(pop)->key.name;
	owed_pop_free(pop->owed);
	if (a->in_doubt) pop_undo(pop, req, a);
	const bool has_element = a->kind != REPLY_ERROR && !wait_answer_is_nothing(a);
	/* A Redis Cluster may have promoted a replica meanwhile, which still has the element.
	 * If a client got the element now, the new primary could deliver it a second time. So call
	 * put_back_in_doubt() instead, which returns the element only to the primary that ran the
	 * pop. */
	if (has_element && req->pool->slots && !wait_command_is_whole(pop->waiter->command))
		pop_undo(pop, req, a);
	else if (has_element) pop_on_element(pop, req, a);
	wait_request_drop(pop->waiter->sender.worker, req);
	waiter_request_free(pop);
}

/* Handle a pop that has failed, but may still have removed an element. The caller must not use
 * `pop` and `req` afterwards. */
static void pop_on_unknown_outcome(struct waiter_request *pop, struct request *req,
				   const struct answer *a)
{
	struct waiter *x = pop->waiter;
	struct worker *w = x->sender.worker;
	const struct wait_command *c = x->command;
	struct answer failure = *a;
	failure.bytes = (struct slice){ 0 };
	wait_count(w, req->pool, POOL_pops_unanswered);
	pop_on_nothing(pop, req, a);
	if (x->client) waiter_answer(x, req, &failure);
	if (!wait_request_may_come_late(a->in_doubt)) {
		pop_undo(pop, req, a);
		wait_request_drop(w, req);
		waiter_request_free(pop);
		return;
	}
	const struct dest *d = wait_request_server(req, a);
	if (d && wait_command_is_whole(c))
		pop->owed = owed_pop_new(d->id, &c->argv[c->first_key], x->place_count);
	else if (d) pop->owed = owed_pop_new(d->id, &c->argv[c->first_key + pop->key], 1);
	wait_request_await_late(w, req, a->in_doubt,
				(struct frame){ .reply = pop_on_late, .owner = pop });
}

/* An error reply goes to the client whose command has caused it. The exception is -WRONGTYPE for a
 * client that has already found all its keys empty (`has_waited`): that client keeps waiting. */
static void pop_on_error_reply(const struct waiter_request *pop, const struct request *req,
			       const struct answer *a)
{
	struct waiter *x = pop->waiter;
	struct wait_command *c = x->command;
	const bool is_wrong_type = slice_begins(a->bytes, SLICE("-WRONGTYPE "));
	if (is_wrong_type && x->has_waited && !wait_command_takes(c) && !c->reads_singly) {
		/* The error does not say which key has the wrong type, and the other keys may have
		 * entries. So read each key separately from now on. */
		c->reads_singly = true;
		return;
	}
	const bool is_other_type = is_wrong_type && (!wait_command_is_whole(c) || c->reads_singly);
	if (is_other_type) pop_on_nothing(pop, req, a);
	if (x->client && !(is_other_type && x->has_waited)) waiter_answer(x, req, a);
}

static void pop_on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	struct waiter_request *pop = f->owner;
	struct waiter *x = pop->waiter;
	struct wait_line *l = line_of(pop);
	x->under_way--;
	l->pops--;
	wait_line_mark_due(l);
	req->key = l->key.name; /* during a transition, req->key may have been replaced by a copy */
	if (wait_command_takes(x->command) && wait_request_in_doubt(req, a)) {
		pop_on_unknown_outcome(pop, req, a);
		return;
	}
	if (x->pushed == &x->places[pop->key]) {
		wait_line_on_own_push(l, !wait_answer_is_nothing(a));
		x->pushed = NULL;
	}
	if (a->err == ERR_CROSS_SLOT) {
		if (x->client) waiter_answer(x, req, a);
	} else if (wait_answer_is_nothing(a)) {
		pop_on_nothing(pop, req, a);
	} else if (a->kind == REPLY_ERROR) {
		pop_on_error_reply(pop, req, a);
	} else {
		if (waiter_is_too_late(x, req, a))
			waiter_tell(x, &(struct answer){ .err = ERR_UNCONFIRMED_PUT_BACK });
		pop_on_element(pop, req, a);
	}
	if (x->client && x->disconnects) waiter_disconnect(x);
	if (x->client) waiter_follow_database(x);
	if (x->client) waiter_set_pending(x, true);
	wait_request_drop(x->sender.worker, req);
	waiter_request_free(pop);
}

/* --- sending pops -------------------------------------------------------------------------- */

/* Starting at `first`, send a count for each key whose state is unknown. The counts go out
 * together, so they take one round trip. */
static void waiter_count_keys(struct waiter *x, const struct wait_place *first)
{
	for (const struct wait_place *p = first; p < x->places + x->place_count; p++)
		if (!place_is_done(p) && !place_needs_own_pop(p) && p->line->backlog == 0)
			wait_line_count(p->line, x->since);
}

static void place_pop(struct wait_place *p)
{
	struct waiter *x = p->waiter;
	struct wait_line *l = p->line;
	struct waiter_request *pop = waiter_request_new(x, (uint32_t)(p - x->places));
	struct scratch room = { 0 };
	struct wait_question q = wait_command_question(x->command, pop->key, &room);
	/* Unless this is the last try, do not let the pop wait for a new primary. The line retries
	 * by itself, and the waiter's other keys may get an element meanwhile. */
	q.retry_mode = x->is_at_last_try ? RETRY_MODE_WAIT : RETRY_MODE_ONE_TRY;
	q.expects_element = l->backlog > 0 || l->is_racing || l->last_pop_hit;
	const bool is_sent = wait_request_send(
	    &x->sender, &q, (struct frame){ .reply = pop_on_answer, .owner = pop });
	scratch_fini(&room);
	x->has_popped = true;
	p->needs_own_pop = false;
	if (!is_sent) {
		pop_on_nothing(pop, NULL, &(struct answer){ .err = ERR_NO_POOL });
		waiter_request_free(pop);
		return;
	}
	x->under_way++;
	waiter_set_pending(x, false);
	l->pops++;
	l->sender = x->sender;
	if (l->backlog > 0) l->backlog--;
	else if (!x->is_blocked && !l->last_pop_hit) waiter_count_keys(x, p + 1);
}

/* Call it before popping from the key of `p`. Returns true if the waiter must first wait for
 * the answer to a count (LLEN or ZCARD).
 *
 * Suppose that a client is blocked in `BLPOP a b`, and the proxy learns that `b` has an element. If
 * `a` got an element before `b` did, the client must get the element of `a`. But if `a` is polled
 * instead of tracked, the proxy may not have noticed that element yet. So this function sends a
 * count for each polled key that comes before `p`. */
static bool place_awaits_earlier_keys(const struct wait_place *p)
{
	bool awaits = false;
	for (const struct wait_place *q = p->waiter->places; q < p; q++) {
		struct wait_line *l = q->line;
		if (l->is_polled && l->finding == LINE_EMPTY && !wait_line_may_have(l) &&
		    l->checked_at < p->line->filled_at)
			awaits |= wait_line_count(l, p->line->filled_at);
	}
	return awaits;
}

/* Send as many pops as the key seems to have elements, or one pop if that number is not known. If
 * no pop has been sent for a waiter yet, send one regardless of that number, so that the server
 * validates the waiter's command. But that waiter does not overtake the waiters ahead of it in the
 * line. */
static void line_serve(struct wait_line *l)
{
	bool has_idle_waiters = false;
	struct wait_place *p = TAILQ_FIRST(&l->places);
	for (; p && wait_line_may_have(l); p = TAILQ_NEXT(p, entry)) {
		struct waiter *x = p->waiter;
		if (x->under_way > 0 || x->is_yielding) continue;
		if (!place_is_ready(p)) {
			has_idle_waiters = true;
			continue;
		}
		if (x->is_blocked && place_awaits_earlier_keys(p)) {
			waiter_set_pending(x, true);
			return;
		}
		if (x->has_popped && !p->needs_own_pop && l->backlog == 0 &&
		    l->pops + l->counts > 0) {
			has_idle_waiters = true;
			break;
		}
		place_pop(p);
	}
	if (has_idle_waiters && l->backlog == 0 && wait_line_may_have(l)) wait_line_count(l, 0);
}

/* --- the end of the loop iteration --------------------------------------------------------- */

/* Call it when none of the waiter's keys has an element. The waiter becomes blocked, or its client
 * gets nil (a timeout) or an error. */
static void waiter_settle(struct waiter *x)
{
	const struct wait_line *failed = NULL;
	const struct wait_line *delayed = NULL;
	uint32_t failed_count = 0;
	for (uint32_t i = 0; i < x->place_count; i++) {
		const struct wait_line *l = x->places[i].line;
		if (l->finding == LINE_DELAYED) delayed = l;
		if (l->finding == LINE_FAILED) failed = l;
		failed_count += l->finding == LINE_FAILED;
	}
	/* Nil would say that all keys are empty, also those that could not be asked. */
	if (failed && (failed_count == x->place_count || x->is_overdue)) {
		waiter_tell(x, &(struct answer){ .err = failed->err, .server = failed->server });
	} else if (x->is_overdue && delayed && err_is_not_run(delayed->err) && !x->is_at_last_try) {
		x->is_at_last_try = true;
		for (uint32_t i = 0; i < x->place_count; i++)
			x->places[i].needs_own_pop = x->places[i].line->finding == LINE_DELAYED;
		wait_lines_schedule(&x->all->lines);
	} else if (x->is_overdue && delayed) {
		waiter_tell(x, &(struct answer){ .err = delayed->err });
	} else if (x->is_overdue) {
		waiter_give_up(x);
	} else {
		x->has_waited |= !failed && !delayed;
		waiter_set_blocked(x, true);
		waiter_set_pending(x, false);
	}
}

static void waiter_review(struct waiter *x)
{
	struct wait_place *p = waiter_choose(x);
	if (!p) waiter_settle(x);
	/* Let the line serve its older clients first. */
	else if (wait_line_may_have(p->line)) wait_line_mark_due(p->line);
	else if (!x->has_popped || place_needs_own_pop(p) || !p->line->can_count) place_pop(p);
	else waiter_count_keys(x, p);
}

static void line_review(struct wait_line *l)
{
	if (l->has_new_failure) {
		l->has_new_failure = false;
		for (struct wait_place *p = TAILQ_FIRST(&l->places); p; p = TAILQ_NEXT(p, entry))
			if (p->waiter->under_way == 0) waiter_set_pending(p->waiter, true);
		wait_lines_schedule(l->all);
	}
	if (wait_line_yields(l)) return;
	if (wait_line_may_have(l)) line_serve(l);
	else if (!TAILQ_EMPTY(&l->places)) wait_line_rest(l);
}

static void waiters_run(struct wait_lines *lines)
{
	struct waiters *all = (struct waiters *)lines;
	put_backs_send(lines->worker);
	for (uint32_t n = all->pending_count; n > 0 && all->pending_count > 0; n--) {
		struct waiter *x = TAILQ_FIRST(&all->pending);
		TAILQ_REMOVE(&all->pending, x, pending);
		TAILQ_INSERT_TAIL(&all->pending, x, pending);
		waiter_review(x);
	}
	for (struct wait_line *l = wait_lines_next_due(lines); l; l = wait_lines_next_due(lines)) {
		line_review(l);
		wait_line_unref(l);
	}
}

/* --- beginning ----------------------------------------------------------------------------- */

static bool waiter_time_is_over(const struct waiter *x)
{
	return x->until_us && x->until_us <= core_now(&x->sender.worker->core);
}

/* True if an earlier, unanswered request of the client writes `key`. Of each request, only the
 * beginning of its first key is known. A false match only delays a pop. */
static bool client_is_writing(const struct client_conn *c, struct slice key)
{
	for (const struct request *req = client_oldest(c); req != c->last;
	     req = client_next(c, req))
		if (!(req->flags & REQ_DONE) && req->info->access == OP_WRITE &&
		    req->key.n == key.n &&
		    memcmp(req->kept_key, key.p, MIN(key.n, sizeof(req->kept_key))) == 0)
			return true;
	return false;
}

static const struct wait_place *waiter_find_pushed(const struct waiter *x)
{
	if (!x->follows_requests || !wait_command_takes(x->command)) return NULL;
	for (const struct wait_place *p = x->places; p < x->places + x->place_count; p++)
		if (client_is_writing(x->client, p->line->key.name)) return p;
	return NULL;
}

static bool waiter_must_yield(const struct waiter *x)
{
	return x->pushed && (x->pushed->line->rivalry > 0 ||
			     x->client->yielded_s != (uint8_t)client_now_s(x->client));
}

/* Let the waiter send its first pop. */
static void waiter_start(struct waiter *x)
{
	const uint64_t now_us = core_now(&x->sender.worker->core);
	x->is_yielding = false;
	if (x->until_us) io_timer_set(&x->timer, x->until_us > now_us ? x->until_us - now_us : 0);
	waiter_set_pending(x, true);
}

static void waiter_yield(struct waiter *x)
{
	x->is_yielding = true;
	x->client->yielded_s = (uint8_t)client_now_s(x->client);
	io_timer_set(&x->timer, YIELD_US);
}

static void waiter_join_lines(struct waiter *x)
{
	x->place_count = wait_command_awaited_count(x->command);
	for (uint32_t i = 0; i < x->place_count; i++) {
		struct wait_place *p = &x->places[i];
		p->waiter = x;
		/* If the client still has requests in flight, one of them may be a push to this
		 * key. Another client's pop can overtake that push on another connection, and find
		 * the key empty. So this client cannot rely on other clients' results, and needs
		 * its own pop. */
		p->needs_own_pop =
		    x->follows_requests && (i == 0 || !wait_command_is_whole(x->command));
		wait_line_join(&x->all->lines, &x->sender, x->command, i, p);
	}
	x->since = wait_lines_tick(&x->all->lines);
	x->pushed = waiter_find_pushed(x);
	if (waiter_must_yield(x)) waiter_yield(x);
	else waiter_start(x);
}

/* Returns the id in a reply to XREVRANGE, which is [[id, [field, value, ...]]]. */
static struct slice newest_id(const struct answer *a)
{
	struct resp_cursor entries;
	if (!resp_enter(a->bytes, &entries) || entries.left != 1) return SLICE("0-0");
	const struct slice id = resp_element(resp_next(&entries), 0);
	return id.n > 0 ? resp_text(id) : SLICE("");
}

static void waiter_on_newest(struct frame *f, struct request *req, const struct answer *a)
{
	struct waiter_request *r = f->owner;
	struct waiter *x = r->waiter;
	/* The XREAD itself reports a key of another type, unless it has an earlier mistake. */
	const bool has_failed =
	    a->err || (a->kind == REPLY_ERROR && !slice_begins(a->bytes, SLICE("-WRONGTYPE")));
	x->under_way--;
	if (answer_says_try_again(a->err, a->bytes))
		x->id_delay = err_is_not_run(a->err) ? a->err : ERR_MOVING;
	else if (has_failed && x->client) waiter_answer(x, req, a);
	else if (!has_failed && !wait_command_set_id(x->command, r->key, newest_id(a)))
		x->id_delay = ERR_DESYNC;
	if (x->client) waiter_follow_database(x);
	if (x->client && x->under_way == 0) {
		if (!x->id_delay) waiter_join_lines(x);
		else if (waiter_time_is_over(x))
			waiter_tell(x, &(struct answer){ .err = x->id_delay });
		else io_timer_set(&x->timer, ID_RETRY_US);
	}
	wait_request_drop(x->sender.worker, req);
	waiter_request_free(r);
}

/* Starts the wait. In XREAD, '$' means the newest entry at the moment when the client asked, so the
 * proxy first reads that entry's id. */
static void waiter_begin(struct waiter *x)
{
	x->id_delay = ERR_NONE;
	for (uint32_t i = 0; i < x->command->key_count; i++) {
		if (!wait_command_lacks_id(x->command, i)) continue;
		const struct slice argv[] = { wait_command_key(x->command, i), SLICE("+"),
					      SLICE("-"), SLICE("COUNT"), SLICE("1") };
		const struct wait_question q = {
			.id = RESP_XREVRANGE, .argv = argv, .argc = 5, .key_count = 1
		};
		struct waiter_request *r = waiter_request_new(x, i);
		if (!wait_request_send(&x->sender, &q,
				       (struct frame){ .reply = waiter_on_newest, .owner = r })) {
			waiter_tell(x, &(struct answer){ .err = ERR_NO_POOL });
			waiter_request_free(r);
			return;
		}
		x->under_way++;
	}
	if (x->under_way == 0) waiter_join_lines(x);
}

static void waiter_on_timer(int fd, short what, void *owner)
{
	struct waiter *x = owner;
	(void)fd, (void)what;
	if (x->place_count == 0) {
		waiter_begin(x);
		return;
	}
	if (x->is_yielding) {
		/* Rivals hear of the push only when it has run. */
		if (x->client->in_flight > 1 && !waiter_time_is_over(x)) waiter_yield(x);
		else waiter_start(x);
		return;
	}
	x->is_overdue = true;
	/* A key that is not tracked may have got an element since its last poll. Check the keys
	 * once more before the client gets nil. */
	for (uint32_t i = 0; x->is_blocked && i < x->place_count; i++)
		if (!wait_line_is_quiet(x->places[i].line))
			x->since = wait_lines_tick(&x->all->lines);
	if (x->under_way == 0) waiter_set_pending(x, true);
	wait_lines_schedule(&x->all->lines);
}

static struct waiters *waiters_of(struct worker *w)
{
	if (w->waits.waiters) return w->waits.waiters;
	struct waiters *all = w->waits.waiters = xcalloc(1, sizeof(*all));
	wait_lines_init(&all->lines, w, waiters_run);
	TAILQ_INIT(&all->pending);
	return all;
}

void waiter_new(struct client_conn *c, const struct route *entry, const struct command *cmd,
		struct wait_command *command)
{
	struct core *core = &c->worker->core;
	struct waiter *x =
	    xcalloc(1, sizeof(*x) + wait_command_awaited_count(command) * sizeof(x->places[0]));
	x->client = c;
	x->command = command;
	x->all = waiters_of(c->worker);
	x->sender = (struct wait_sender){ c->worker, c->listener, c->session.resp, c->id,
					  c->session.server_database };
	x->refs = 1;
	x->follows_requests = c->in_flight > 0;
	if (command->timeout_us) x->until_us = core_now(core) + command->timeout_us;
	io_timer_init(&x->timer, &core->loop, waiter_on_timer, x);
	x->req = client_request(c, entry, cmd, NULL);
	x->req->prefix_bytes = c->session.prefix_bytes;
	request_leave_view(x->req); /* a long wait must not keep an old configuration in use */
	c->waiter = x;
	c->holds |= HOLD_BLOCKED;
	waiter_begin(x);
}

void waiters_adopt(struct worker *w)
{
	struct waiters *all = w->waits.waiters;
	if (!all) return;
	for (uint32_t i = 0; i < ENTRIES_MAX; i++)
		waiters_set_blocked(all, (uint16_t)i, all->blocked[i]);
	wait_lines_adopt(&all->lines);
}

void waiters_close(struct worker *w)
{
	if (w->waits.waiters) wait_lines_fini(&w->waits.waiters->lines);
	free(w->waits.waiters);
	w->waits.waiters = NULL;
}
