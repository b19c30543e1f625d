/* Retries requests at the next primary. */
#include "proxy/retry/failover_policy.h"

#include <sys/param.h>

#include "common/base/clock.h"
#include "common/model/pool/replication.h"
#include "common/proto/redis/codec_resp.h"
#include "proxy/core/departures.h"
#include "proxy/server/base/outcome.h"

struct failover_entry {
	struct retry_entry base;
	/* `first` and `ring` stay valid because the request holds a reference to its view. */
	const struct dest *first;	/* the server to which the request was routed */
	const struct server_pool *ring; /* the ring that chose that server; NULL: not known */
	struct buf *command_buf;
	struct slice command;
	uint64_t primary_id; /* pool_server.id of the primary that got the last try */
	struct write_origin origin;
	uint16_t database; /* copied from the request, because the entry may outlive it */
	bool is_pop;	   /* a pop that is not part of a transaction or a script */
	bool is_move;	   /* a pop that pushes its element onto another list, as LMOVE does */
	/* The pool has `on_error: close`, and the request is a client's pop or a transaction that
	 * contains a pop (entry_precedes_late_pop()). */
	bool is_closing_pop;
	bool is_late; /* a stray pop whose try has timed out; its reply may still come */
	/* True if the write check in flight began after this request ran. The result of an earlier
	 * write check says nothing about this request. */
	bool is_in_check;
};

struct failover_queue {
	struct retry_queue base;
	struct write_check check;
	uint32_t closing_pop_count; /* entries with `is_closing_pop` */
	struct dest *primary;	    /* the newest known primary; holds a reference */
};

static struct failover_entry *entry_of(struct retry_entry *e)
{
	return (struct failover_entry *)e;
}

static struct failover_queue *queue_of(const struct failover_entry *e)
{
	return (struct failover_queue *)e->base.queue;
}

/* --- setup and teardown -------------------------------------------------------------------- */

static void on_write_check(struct write_check *check, const struct write_findings *found);

static void init_queue(struct retry_queue *base, struct dest *d)
{
	struct failover_queue *q = (struct failover_queue *)base;
	q->check.on_end = on_write_check;
	q->primary = d;
	dest_ref(d);
}

static void fini_queue(struct retry_queue *q)
{
	dest_unref(((struct failover_queue *)q)->primary);
}

/* Look `d` up in the view in which the request was routed. d->server cannot be used, because it may
 * belong to a newer view. Sets `*ring_out` to the pool that contains the server. Returns NULL if
 * the request's view does not contain `d`. */
static const struct pool_server *server_in_view(const struct request *req, const struct dest *d,
						const struct server_pool **ring_out)
{
	const struct snapshot_view *view = req->view;
	*ring_out = d->pool;
	if (d->pool == req->pool) return d->server;
	for (uint32_t i = 0; i < view->pool_count; i++)
		for (const struct server_pool *p = view->pools[i]; p != NULL; p = p->next)
			for (uint32_t k = 0; k < p->spec->server_count; k++) {
				if (view->dests[p->dest_base + k] != d) continue;
				*ring_out = p;
				return &p->servers[k];
			}
	*ring_out = NULL;
	return NULL;
}

static void init_entry(struct retry_entry *base, struct dest *d)
{
	struct failover_entry *e = entry_of(base);
	struct request *req = base->req;
	const struct pool_server *was = server_in_view(req, d, &e->ring);
	if (was != NULL && was->copy != NULL) e->origin = write_origin_of(was->copy);
	e->first = d;
	e->primary_id = d->id;
	e->command_buf = buf_ref(req->sent_buf);
	e->command = req->sent;
	e->database = req->via.database;
	e->is_pop = outcome_is_pop(req->info);
	e->is_closing_pop = d->pool->spec->on_error == ON_ERROR_CLOSE && !req->via.is_poll &&
			    !request_outlives_client(req) && outcome_has_pop(req);
	queue_of(e)->closing_pop_count += e->is_closing_pop;
	e->is_move = req->info->id == RESP_LMOVE || req->info->id == RESP_RPOPLPUSH;
	/* A request on a client's private connection, as after WATCH, cannot be retried: a new
	 * connection would not be watching the keys. WATCH itself is the exception: see
	 * prepare(). */
	if (req->via.kind == LANE_OWN && req->info->id != RESP_WATCH)
		req->retry_mode = RETRY_MODE_ONE_TRY;
}

static void fini_entry(struct retry_entry *e)
{
	queue_of(entry_of(e))->closing_pop_count -= entry_of(e)->is_closing_pop;
	buf_unref(entry_of(e)->command_buf);
}

static void count_wait(const struct retry_queue *q)
{
	metric_add(&q->dest->stats->m[SERVER_primary_waits], 1);
}

/* --- where a try goes ---------------------------------------------------------------------- */

static bool is_primary_of(const struct dest *d, uint64_t search)
{
	const struct server_copy *instance = d->server->copy;
	return d->last_snapshot == NULL && instance != NULL && !instance->is_replica &&
	       instance->search == search;
}

/* Point q->primary at the server's primary in the newest view. Returns false if the server is gone,
 * or no longer has replicas. */
static bool queue_follow(struct failover_queue *q)
{
	uint32_t place = 0;
	struct dest *d = q->primary;
	if (q->base.core->retry.is_closing) return false;
	while (d != NULL && !is_primary_of(d, q->base.key.server))
		d = view_next_dest(q->base.core->view, &place);
	if (d == NULL || d == q->primary) return d != NULL;
	dest_ref(d);
	dest_unref(q->primary);
	q->primary = d;
	return true;
}

/* True if a waiting request may still be sent. `was` is the ring that routed the request, and `is`
 * is the current ring.
 *
 * A ring change proceeds in numbered steps. Before each step, the coordinator waits until every
 * proxy has finished its older requests. So the current ring is normally at most one step ahead of
 * a request's ring. If the current ring is further ahead, the coordinator has stopped waiting for
 * this proxy, and the key may already be on another server. */
static bool ring_is_recent(const struct server_pool *was, const struct server_pool *is)
{
	const struct pool_spec *from = was->label_spec, *to = is->label_spec;
	if (!was->in_transition && strcmp(was->ring_label, is->ring_label) == 0 &&
	    (!is->in_transition || to->transition->rules.phases[0] == PHASE_PREPARE))
		return true;
	return is->checks_labels == was->checks_labels && from->ring_epoch == to->ring_epoch &&
	       to->ring_step - from->ring_step <= 1 && (was->in_transition || is->in_transition);
}

static bool ring_lacks_lease(const struct core *core, const struct server_pool *ring)
{
	const struct transition *t = ring->label_spec->transition;
	return t != NULL && t->lease_ms != 0 &&
	       clock_boot_us() >= __atomic_load_n(core->lease_until_us, __ATOMIC_RELAXED);
}

/* Returns ERR_NONE if the waiting request may still go to the server that it was routed to.
 * Otherwise returns an error that says why not. */
static enum err entry_route_error(const struct failover_entry *e)
{
	const struct failover_queue *q = queue_of(e);
	if (e->ring == NULL || !ring_is_recent(e->ring, q->primary->pool)) return ERR_MOVING;
	return ring_lacks_lease(q->base.core, e->ring) ? ERR_FENCED : ERR_NONE;
}

/* True if `e` must fail because its queue has a long-delayed pop, which must not run on a new
 * primary. This applies to pools with `on_error: close`. A client of such a pool may time out on
 * its pop but keep its connection open, so the proxy cannot see that the client has stopped
 * waiting. The client assumes that a pop sent to a dead Redis never runs. If the new primary did
 * run the pop, the client would discard the late reply, and the popped element would be lost.
 *
 * The proxy fails the request at the head of the queue, even if the pop is further back. With
 * `on_error: close`, that failure closes the client's connection before any request has run, so the
 * client can safely repeat its whole pipeline. */
static bool entry_precedes_late_pop(const struct failover_entry *e)
{
	const struct failover_queue *q = queue_of(e);
	const uint64_t since_us = MAX(e->base.req->start_us, q->base.served_us);
	return q->closing_pop_count > 0 && &e->base == TAILQ_FIRST(&q->base.entries) &&
	       q->primary != e->first && !request_outlives_client(e->base.req) &&
	       core_now(q->base.core) >= since_us + GAVE_UP_AFTER_US;
}

static struct dest *locate(struct retry_entry *base, enum err *why_out)
{
	const struct failover_entry *e = entry_of(base);
	struct failover_queue *q = queue_of(e);
	const bool has_server = queue_follow(q);
	const struct pool_server *server = q->primary->server;
	/* If the request has never failed, it has only been waiting for its server to become ready
	 * (gate.h). Treat it like a request that is already queued on a connection: send it even if
	 * the ring that routed it is no longer current. */
	const bool is_on_its_way =
	    base->err == ERR_NONE && q->primary == e->first && q->primary->detour != DETOUR_DEPOSED;
	*why_out = is_on_its_way ? ERR_NONE : entry_route_error(e);
	if (!is_on_its_way && !has_server) {
		*why_out = base->err != ERR_NONE ? base->err : ERR_NO_PRIMARY;
		base->is_over = true;
	} else if (*why_out == ERR_NONE && server->copy != NULL && server->addr.len == 0) {
		*why_out = ERR_NO_PRIMARY;
		base->is_over = server->copy->is_lost;
	} else if (*why_out == ERR_NONE && entry_precedes_late_pop(e)) {
		*why_out = ERR_NO_PRIMARY;
		base->is_over = true;
	}
	return *why_out == ERR_NONE ? q->primary : NULL;
}

static void prepare(struct retry_entry *base, struct request *try)
{
	struct failover_entry *e = entry_of(base);
	const struct dest *d = base->queue->dest;
	/* The only request that is retried on a client's private connection is WATCH. The
	 * connection that watched the client's keys is lost, so the client's EXEC will return nil
	 * anyway. The client only needs a +OK for its WATCH, once there is a primary again. So send
	 * UNWATCH instead, which also returns +OK. */
	if (base->req->via.kind == LANE_OWN) try->head = SLICE(RESP_REQUEST_UNWATCH);
	if (d->server->copy != NULL) e->origin = write_origin_of(d->server->copy);
	e->primary_id = d->id;
}

/* --- pops ---------------------------------------------------------------------------------- */

/* No client gets the reply of this pop. Ask redis/blocking/put_back.c to put the elements back. */
static void entry_give_up_pop(const struct failover_entry *e, enum stray_fate fate,
			      struct slice reply)
{
	const struct failover_queue *q = queue_of(e);
	const struct stray_pop pop = { .fate = fate,
				       .pool = q->primary->pool,
				       .primary_id = e->primary_id,
				       .server = q->primary->server->spec->ring_name,
				       .origin = &e->origin,
				       .lane = q->base.key.client,
				       .database = e->database,
				       .command = e->command,
				       .reply = reply };
	q->base.core->retry.on_stray_pop(q->base.core, &pop);
}

static bool entry_has_elements(const struct failover_entry *e)
{
	const struct early_reply *reply = &e->base.reply;
	return e->is_pop && reply->buf != NULL && reply->kind == REPLY_HIT &&
	       !reply->has_not_written;
}

/* True if the popped elements probably exist only in this reply. A primary sends a pop to its
 * replicas at the same time as it sends the reply. So even if the primary dies before a replica
 * confirms, the next primary has removed the elements too. A move, such as LMOVE, is different: its
 * element is still in the target list. */
static bool entry_has_last_copy(const struct failover_entry *e)
{
	return entry_has_elements(e) && !e->base.reply.may_be_unreplicated && !e->is_move;
}

/* True if no client is left to receive the reply. Always false for a poll, because the code for
 * blocking commands puts undelivered elements back itself. */
static bool entry_has_lost_client(const struct failover_entry *e)
{
	const struct request *req = e->base.req;
	if (req == NULL) return true;
	if (req->via.is_poll || request_outlives_client(req)) return false;
	return !(req->flags & REQ_AWAITED) ||
	       departure_has_given_up(e->base.queue->core, req->lane);
}

/* Give the client the error, and keep the entry as stray, so that the popped elements can be put
 * back later. */
static void entry_go_astray(struct failover_entry *e, enum err err)
{
	const struct answer failure = retry_entry_failure(&e->base, err);
	retry_entry_set_state(&e->base, RETRY_STRAY);
	retry_entry_answer(&e->base, &failure);
}

/* --- the answer to a try ------------------------------------------------------------------- */

static void entry_on_reply(struct failover_entry *e, const struct answer *a)
{
	if (!e->is_pop || a->kind != REPLY_HIT || !entry_has_lost_client(e)) {
		retry_entry_done(&e->base, a);
		return;
	}
	const struct answer failure = retry_entry_failure(&e->base, ERR_UNCONFIRMED_PUT_BACK);
	retry_entry_record_run(&e->base);
	entry_give_up_pop(e, STRAY_CONFIRMED, a->bytes);
	retry_entry_end(&e->base, &failure);
}

/* Handle a try that has ended with an error, but that the server may have run anyway. */
static void entry_on_unknown_outcome(struct failover_entry *e, struct request *try,
				     const struct answer *a)
{
	struct retry_entry *base = &e->base;
	const bool is_coordinated = pool_is_coordinated(queue_of(e)->primary->pool->spec);
	const bool may_undo = try->retry_mode != RETRY_MODE_NONE;
	const bool may_go_on = may_undo && !base->queue->core->retry.is_closing;
	const bool is_plain_pop = e->is_pop && !try->via.is_poll;
	retry_entry_record_run(base);
	if (base->reply.buf != NULL && may_go_on && is_coordinated) {
		retry_entry_set_state(base, base->req != NULL ? RETRY_HELD : RETRY_STRAY);
		base->err = a->err;
		retry_queue_wake(base->queue);
		return;
	}
	if (may_go_on && entry_has_last_copy(e)) {
		const struct answer kept = retry_entry_early_answer(base);
		entry_on_reply(e, &kept);
		return;
	}
	if (is_plain_pop && may_go_on && (try->flags & REQ_EXPIRED) && base->req != NULL) {
		try->wants_late = e->is_late = true;
		try->top = &try->bottom;
		entry_go_astray(e, a->err);
		return;
	}
	/* If the connection was lost, the server may have restarted at the same address, and lost
	 * the pop. So the pop is in doubt. */
	enum stray_fate fate = a->err == ERR_UNCONFIRMED_LOST ? STRAY_IN_DOUBT : STRAY_AT_PRIMARY;
	if (is_coordinated) fate = STRAY_UNPROVEN;
	if (is_plain_pop && may_undo && entry_has_elements(e))
		entry_give_up_pop(e, fate, base->reply.bytes);
	retry_entry_end(base, a);
}

static void judge(struct retry_entry *base, struct request *try, const struct answer *a)
{
	struct failover_entry *e = entry_of(base);
	const bool has_reply = base->reply.buf != NULL;
	struct core *core = base->queue->core;
	e->is_late = false;
	/* The proxy cannot tell a closed connection from a half-closed one, whose client still
	 * reads replies. If the client has closed and the pop was slow, the client has probably
	 * timed out. So assume that the client will not read this reply. */
	if (e->is_pop && core_now(core) >= try->start_us + GAVE_UP_AFTER_US &&
	    departure_exists(core, try->lane))
		departure_give_up(core, try->lane);
	if (a->err == ERR_NONE) entry_on_reply(e, a);
	else if (err_is_not_run(a->err) &&
		 !(has_reply && pool_is_coordinated(queue_of(e)->primary->pool->spec)))
		retry_entry_again(base, a->err, RETRY_AFTER_PAUSE);
	else if (has_reply || a->in_doubt != NULL || err_is_unconfirmed(a->err))
		entry_on_unknown_outcome(e, try, a);
	else retry_entry_end(base, a);
}

/* --- held and stray entries ---------------------------------------------------------------- */

static bool entry_needs_proof(struct retry_entry *e)
{
	return e->state == RETRY_HELD || (e->state == RETRY_STRAY && !entry_of(e)->is_late);
}

/* Fail a request whose outcome will stay unknown, because no primary can confirm it. */
static void entry_end_in_doubt(struct failover_entry *e)
{
	const struct request *req = e->base.req;
	struct answer a = retry_entry_failure(&e->base, e->base.err);
	if (!e->base.reply.has_not_written) a.in_doubt = e->base.req;
	/* For a poll, the blocking command reports the lost elements itself. */
	if (entry_has_elements(e) && !(req != NULL && req->via.is_poll))
		entry_give_up_pop(e, STRAY_IN_DOUBT, e->base.reply.bytes);
	retry_entry_end(&e->base, &a);
}

static void entry_on_findings(struct failover_entry *e, const struct write_findings *found)
{
	struct retry_entry *base = &e->base;
	/* The offset counts only for a pop that has removed elements. For a request that has
	 * changed nothing, it would not rule out that an already replaced primary gave the reply.
	 */
	const bool is_proven = write_check_proves(found, &e->origin) ||
			       (entry_has_elements(e) &&
				redis_was_promoted_after(found->replication, base->reply.offset));
	if (is_proven || entry_has_last_copy(e)) {
		const struct answer kept = retry_entry_early_answer(base);
		metric_add(&queue_of(e)->primary->stats->m[SERVER_confirmed_later], is_proven);
		entry_on_reply(e, &kept);
	} else if (base->reply.has_not_written && base->req != NULL &&
		   base->req->retry_mode == RETRY_MODE_WAIT) {
		retry_entry_again(base, ERR_READONLY, RETRY_AFTER_PAUSE);
	} else {
		entry_end_in_doubt(e);
	}
}

static void on_write_check(struct write_check *check, const struct write_findings *found)
{
	struct retry_queue *q =
	    (struct retry_queue *)(void *)((char *)check - offsetof(struct failover_queue, check));
	struct retry_entry *e = NULL, *next = NULL;
	q->is_busy = false;
	retry_queue_wake(q);
	if (found == NULL) {
		retry_queue_pause(q);
		return;
	}
	TAILQ_FOREACH_SAFE (e, &q->entries, link, next) {
		if (entry_needs_proof(e) && entry_of(e)->is_in_check)
			entry_on_findings(entry_of(e), found);
	}
}

/* Stop waiting for a write check. Either the entry is held and has timed out, or its server has
 * been removed from the pool (`has_server` is false). */
static void entry_expire(struct failover_entry *e, bool has_server)
{
	const struct answer failure = retry_entry_failure(&e->base, e->base.err);
	if (!entry_has_elements(e)) {
		entry_end_in_doubt(e);
	} else if (has_server) {
		entry_go_astray(e, e->base.err);
	} else {
		entry_give_up_pop(e, STRAY_UNPROVEN, e->base.reply.bytes);
		retry_entry_end(&e->base, &failure);
	}
}

static void tend(struct retry_queue *base)
{
	struct failover_queue *q = (struct failover_queue *)base;
	struct retry_entry *e = NULL, *next = NULL;
	const bool has_server = queue_follow(q);
	TAILQ_FOREACH_SAFE (e, &base->entries, link, next) {
		const bool is_due = e->state == RETRY_HELD && e->until_us <= core_now(base->core);
		if (entry_needs_proof(e) && (is_due || !has_server))
			entry_expire(entry_of(e), has_server);
	}
	if (!has_server || q->primary->server->addr.len == 0 || base->is_busy ||
	    retry_queue_is_paused(base))
		return;
	TAILQ_FOREACH (e, &base->entries, link) {
		entry_of(e)->is_in_check = entry_needs_proof(e);
		base->is_busy |= entry_of(e)->is_in_check;
	}
	if (base->is_busy) write_check_begin(&q->check, q->primary, base->key.client);
}

const struct retry_policy failover_policy = { .queue_size = sizeof(struct failover_queue),
					      .entry_size = sizeof(struct failover_entry),
					      .order = ORDER_OF_ALL,
					      .init_queue = init_queue,
					      .init_entry = init_entry,
					      .fini_queue = fini_queue,
					      .fini_entry = fini_entry,
					      .locate = locate,
					      .prepare = prepare,
					      .judge = judge,
					      .tend = tend,
					      .count_wait = count_wait };
