#include "proxy/server/backlog.h"

#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/list.h"
#include "common/base/memory.h"
#include "common/model/pool/replication.h"
#include "common/proto/redis/codec_resp.h"
#include "proxy/server/inquest.h"
#include "proxy/server/outcome.h"

enum {
	WAIT_DEFAULT_US = 5000000, /* in a pool without `timeout_ms` */
	PAUSE_MIN_US = 5000,	   /* between two tries; it doubles */
	PAUSE_MAX_US = 80000,
};

enum entry_state { ENTRY_SENT, ENTRY_WAITING, ENTRY_HELD, ENTRY_LATE, ENTRY_STRAY, ENTRY_STATES };

/* One request. ENTRY_LATE is a pop that has timed out, and whose reply may still come. */
struct entry {
	struct buf *memory; /* this struct lies in it */
	struct backlog *backlog;
	TAILQ_ENTRY(entry) link;
	enum entry_state state;
	uint64_t number;		/* grows with the client's order */
	struct request *req;		/* NULL: it has been answered */
	const struct server_pool *ring; /* that has led `req` to the server; in its view */
	struct buf *command_buf;
	struct slice command;
	enum patience patience;
	bool changes;	     /* it is no read */
	bool is_pop;	     /* a plain one */
	bool is_in_inquest;  /* the open inquest began after it had run */
	bool has_waited;     /* it was counted */
	enum err err;	     /* what it gets when its time is over */
	uint64_t until_us;   /* its time is over then */
	uint64_t primary_id; /* of the last try: pool_server.id */
	struct write_origin origin;
	struct early_reply reply; /* to the last try; `buf` NULL: none is kept */
};

struct backlog_key {
	uint64_t search; /* server_copy.search: the server, whichever copy is its primary */
	uint64_t client; /* request.lane */
};

struct backlog {
	struct inquest inquest; /* must be first */
	struct backlog_key key;
	UT_hash_handle hh;
	struct core *core;
	struct dest *dest; /* the newest primary that it knows; one reference */
	TAILQ_HEAD(, entry) entries;
	uint32_t counts[ENTRY_STATES];
	uint64_t last_number;
	uint64_t last_change; /* the newest entry that has changed something, or may have */
	bool has_bounced;     /* a try has come back, so later reads have run too early */
	bool is_proven;	      /* the last try has succeeded, so all requests may be sent */
	bool is_passable;     /* all requests are on a good connection: new ones may follow */
	uint64_t pause_us, next_try_us;
	struct io_timer timer;
};

/* --- backlogs ------------------------------------------------------------------------------ */

static void backlog_on_timer(int fd, short what, void *owner);
static void backlog_on_inquest(struct inquest *q, const struct inquest_findings *found);

static struct backlog *backlog_find(const struct dest *d, const struct request *req)
{
	struct backlog *b = NULL;
	struct backlog_key key;
	if (d->core->backlogs.all == NULL || !backlog_may_need(d, req)) return NULL;
	memset(&key, 0, sizeof(key));
	key.search = d->server->copy->search;
	key.client = req->lane;
	HASH_FIND(hh, d->core->backlogs.all, &key, sizeof(key), b);
	return b;
}

static struct backlog *backlog_get(struct dest *d, const struct request *req)
{
	struct backlog *b = backlog_find(d, req);
	if (b != NULL) return b;
	b = xcalloc(1, sizeof(*b));
	b->inquest.on_end = backlog_on_inquest;
	b->key = (struct backlog_key){ d->server->copy->search, req->lane };
	b->core = d->core;
	b->dest = d;
	dest_ref(d);
	TAILQ_INIT(&b->entries);
	io_timer_init(&b->timer, &d->core->loop, backlog_on_timer, b);
	HASH_ADD(hh, d->core->backlogs.all, key, sizeof(b->key), b);
	return b;
}

static void backlog_free_if_empty(struct backlog *b)
{
	if (!TAILQ_EMPTY(&b->entries) || b->inquest.is_open) return;
	HASH_DEL(b->core->backlogs.all, b);
	io_timer_stop(&b->timer);
	dest_unref(b->dest);
	free(b);
}

/* Requests are sent, and backlogs freed, only from the timer: answers come in the middle of a
 * connection's work. */
static void backlog_look_soon(struct backlog *b)
{
	io_timer_set(&b->timer, 0);
}

static void backlog_back_off(struct backlog *b)
{
	if (b->next_try_us > core_now(b->core)) return;
	b->pause_us = b->pause_us == 0 ? PAUSE_MIN_US : 2 * b->pause_us;
	if (b->pause_us > PAUSE_MAX_US) b->pause_us = PAUSE_MAX_US;
	b->next_try_us = core_now(b->core) + b->pause_us;
}

static bool is_primary_of(const struct dest *d, uint64_t search)
{
	const struct server_copy *copy = d->server->copy;
	return d->last_snapshot == NULL && copy != NULL && !copy->is_replica &&
	       copy->search == search;
}

/* Find the server in the newest view. False: it is gone, or has no replicas any more. */
static bool backlog_follow(struct backlog *b)
{
	uint32_t place = 0;
	struct dest *d = b->dest;
	while (d != NULL && !is_primary_of(d, b->key.search))
		d = view_next_dest(b->core->view, &place);
	if (d == NULL || d == b->dest) return d != NULL;
	dest_ref(d);
	dest_unref(b->dest);
	b->dest = d;
	b->is_proven = b->is_passable = false;
	b->pause_us = b->next_try_us = 0;
	return true;
}

static void backlog_count(const struct backlog *b, enum server_metric m)
{
	metric_add(&b->dest->stats->m[m], 1);
}

/* --- entries ------------------------------------------------------------------------------- */

static bool state_is_stray(enum entry_state state)
{
	return state == ENTRY_STRAY || state == ENTRY_LATE;
}

static void entry_set_state(struct entry *e, enum entry_state state)
{
	struct backlog *b = e->backlog;
	b->counts[e->state]--;
	b->counts[state]++;
	b->core->backlogs.stray_count += state_is_stray(state);
	b->core->backlogs.stray_count -= state_is_stray(e->state);
	e->state = state;
	if (state == ENTRY_WAITING || state == ENTRY_HELD) b->is_passable = false;
	if (state != ENTRY_WAITING || e->has_waited) return;
	e->has_waited = true;
	backlog_count(b, SERVER_primary_waits);
}

/* The server of `d` as the view of `req` has it. */
static const struct pool_server *server_in_view(const struct request *req, const struct dest *d,
						const struct server_pool **ring_out)
{
	const struct snapshot_view *view = req->view;
	for (uint32_t i = 0; i < view->pool_count; i++)
		for (const struct server_pool *p = view->pools[i]; p != NULL; p = p->next)
			for (uint32_t k = 0; k < p->spec->server_count; k++) {
				if (view->dests[p->dest_base + k] != d) continue;
				*ring_out = p;
				return &p->servers[k];
			}
	return NULL;
}

static enum patience patience_of(const struct request *req)
{
	/* Another connection would not watch the keys. */
	if (req->via.kind == LANE_OWN && req->info->id != RESP_WATCH) return PATIENCE_ONE_TRY;
	return (enum patience)req->patience;
}

/* `req` has its bytes in `sent`. The entry is ENTRY_SENT. */
static struct entry *entry_new(struct dest *d, struct request *req)
{
	struct backlog *b = backlog_get(d, req);
	struct buf *memory = buf_get(&d->core->bufs, sizeof(struct entry));
	struct entry *e = (struct entry *)(void *)memory->data;
	const uint64_t timeout_us = d->pool->spec->timeout_ms * 1000ULL;
	*e = (struct entry){ .memory = memory,
			     .backlog = b,
			     .state = ENTRY_SENT,
			     .number = ++b->last_number,
			     .req = req,
			     .command_buf = buf_ref(req->sent_buf),
			     .command = req->sent,
			     .patience = patience_of(req),
			     .changes = outcome_effect(req) != EFFECT_NONE,
			     .is_pop = outcome_is_pop(req->info),
			     .err = ERR_NO_ANSWER,
			     .until_us = req->deadline_us,
			     .primary_id = d->id };
	if (e->until_us == 0)
		e->until_us = core_now(d->core) + (timeout_us ? timeout_us : WAIT_DEFAULT_US);
	const struct pool_server *was = server_in_view(req, d, &e->ring);
	if (was != NULL && was->copy != NULL) e->origin = write_origin_of(was->copy);
	if (req->ends != NULL) req->ends->known = false;
	req->flags |= REQ_QUEUED;
	TAILQ_INSERT_TAIL(&b->entries, e, link);
	b->counts[ENTRY_SENT]++;
	b->is_passable = false;
	return e;
}

static void entry_drop_reply(struct entry *e)
{
	if (e->reply.buf != NULL) buf_unref(e->reply.buf);
	e->reply = (struct early_reply){ 0 };
}

static void entry_free(struct entry *e)
{
	struct backlog *b = e->backlog;
	entry_set_state(e, ENTRY_SENT);
	b->counts[ENTRY_SENT]--;
	TAILQ_REMOVE(&b->entries, e, link);
	entry_drop_reply(e);
	buf_unref(e->command_buf);
	buf_unref(e->memory);
	backlog_look_soon(b);
}

static bool entry_is_awaited(const struct entry *e)
{
	return e->req != NULL && (e->req->flags & REQ_AWAITED);
}

/* --- answering ----------------------------------------------------------------------------- */

/* Tell redis/blocking/put_back.c of a pop whose reply no client gets. */
static void entry_give_up_pop(const struct entry *e, enum stray_fate fate, struct slice reply)
{
	const struct backlog *b = e->backlog;
	const struct stray_pop pop = { .fate = fate,
				       .pool = b->dest->pool,
				       .primary_id = e->primary_id,
				       .server = b->dest->server->spec->ring_name,
				       .origin = &e->origin,
				       .lane = (uint32_t)b->key.client,
				       .command = e->command,
				       .reply = reply };
	b->core->backlogs.on_stray_pop(b->core, &pop);
}

static void entry_answer(struct entry *e, const struct answer *a)
{
	struct request *req = e->req;
	const bool is_awaited = entry_is_awaited(e);
	if (e->is_pop && !is_awaited && a->err == ERR_NONE && a->kind == REPLY_HIT)
		entry_give_up_pop(e, STRAY_CONFIRMED, a->bytes);
	if (req == NULL) return;
	e->req = NULL;
	if (!is_awaited) {
		request_unqueue(e->backlog->core, req);
		return;
	}
	if (err_is_unconfirmed(a->err)) backlog_count(e->backlog, SERVER_unconfirmed);
	req->flags &= (uint8_t)~REQ_QUEUED;
	request_reply(req, a);
}

static struct answer entry_failure(const struct entry *e, enum err err)
{
	return (struct answer){ .kind = REPLY_ERROR,
				.err = err,
				.server = e->backlog->dest->server->spec->ring_name };
}

static struct answer entry_kept_answer(const struct entry *e)
{
	return (struct answer){ .bytes = e->reply.bytes,
				.buf = e->reply.buf,
				.kind = e->reply.kind,
				.hits = e->reply.hits,
				.tag = e->reply.tag,
				.server = e->backlog->dest->server->spec->ring_name };
}

static void entry_end(struct entry *e, struct answer a)
{
	entry_answer(e, &a);
	entry_free(e);
}

static bool entry_has_elements(const struct entry *e)
{
	return e->is_pop && e->reply.buf != NULL && e->reply.kind == REPLY_HIT &&
	       !e->reply.has_not_written;
}

/* A held or stray request that no primary will confirm. */
static void entry_end_in_doubt(struct entry *e)
{
	struct answer a = entry_failure(e, e->err);
	if (!e->reply.has_not_written) a.in_doubt = e->req;
	/* A blocking command reports its own loss. */
	if (entry_has_elements(e) && !(entry_is_awaited(e) && e->req->via.is_poll))
		entry_give_up_pop(e, STRAY_IN_DOUBT, e->reply.bytes);
	entry_end(e, a);
}

/* The client gets the error, and the backlog cares for the elements. */
static void entry_go_astray(struct entry *e, enum entry_state state, struct answer a)
{
	a.in_doubt = NULL;
	entry_set_state(e, state);
	e->until_us = UINT64_MAX;
	entry_answer(e, &a);
}

/* --- the answer to a try ------------------------------------------------------------------- */

static void entry_bounce(struct entry *e, enum err why)
{
	struct backlog *b = e->backlog;
	e->err = why;
	b->has_bounced = true;
	b->is_proven = false;
	entry_set_state(e, ENTRY_WAITING);
	backlog_back_off(b);
}

static void entry_note_change(const struct entry *e)
{
	struct backlog *b = e->backlog;
	if (e->changes && e->number > b->last_change) b->last_change = e->number;
}

static void entry_on_reply(struct entry *e, const struct answer *a)
{
	struct backlog *b = e->backlog;
	if (e->changes || !b->has_bounced || b->core->backlogs.is_closing) {
		entry_note_change(e);
		b->is_proven = !b->has_bounced;
		entry_end(e, *a);
		return;
	}
	/* The reply stays good if the earlier requests never run. */
	struct early_reply kept = { .kind = a->kind, .hits = a->hits, .tag = a->tag };
	if (!core_is_low(b->core))
		kept.buf = buf_hold(&b->core->bufs, a->buf, a->bytes, &kept.bytes);
	entry_drop_reply(e);
	e->reply = kept;
	entry_set_state(e, ENTRY_WAITING);
}

/* The request has run, or may have. True: the entry keeps the try for its late reply. */
static bool entry_on_doubt(struct entry *e, struct request *try, const struct answer *a)
{
	const struct backlog *b = e->backlog;
	const bool may_go_on = e->patience != PATIENCE_NONE && !b->core->backlogs.is_closing;
	const bool is_plain_pop = e->is_pop && !try->via.is_poll;
	entry_note_change(e);
	e->err = a->err;
	if (e->reply.buf != NULL && may_go_on && pool_is_coordinated(b->dest->pool->spec)) {
		entry_set_state(e, e->req != NULL ? ENTRY_HELD : ENTRY_STRAY);
		return false;
	}
	if (is_plain_pop && may_go_on && (try->flags & REQ_QUEUED)) {
		try->wants_late = true;
		try->top = &try->bottom;
		entry_go_astray(e, ENTRY_LATE, *a);
		return true;
	}
	/* After a lost connection the address may have another process. */
	enum stray_fate fate = a->err == ERR_UNCONFIRMED_LOST ? STRAY_IN_DOUBT : STRAY_AT_PRIMARY;
	if (pool_is_coordinated(b->dest->pool->spec)) fate = STRAY_UNPROVEN;
	if (is_plain_pop && entry_has_elements(e) && e->patience != PATIENCE_NONE)
		entry_give_up_pop(e, fate, e->reply.bytes);
	entry_end(e, *a);
	return false;
}

static void entry_on_not_run(struct entry *e, const struct request *try, struct answer a)
{
	const struct backlog *b = e->backlog;
	entry_drop_reply(e);
	if (e->req != NULL && e->patience == PATIENCE_FULL && !(try->flags & REQ_QUEUED) &&
	    !b->core->backlogs.is_closing)
		entry_bounce(e, a.err);
	else entry_end(e, a);
}

static void backlog_on_answer(struct frame *f, struct request *try, const struct answer *a)
{
	struct entry *e = f->owner;
	struct core *core = e->backlog->core;
	const bool has_reply = e->reply.buf != NULL;
	try->wants_late = false;
	backlog_look_soon(e->backlog);
	if (a->err == ERR_NONE) {
		entry_on_reply(e, a);
	} else if (e->reply.refusal != ERR_NONE) {
		entry_on_not_run(e, try, entry_failure(e, e->reply.refusal));
	} else if (has_reply && !e->reply.needs_check) {
		const struct answer kept = entry_kept_answer(e);
		entry_on_reply(e, &kept);
	} else if (err_is_not_run(a->err) &&
		   !(has_reply && pool_is_coordinated(e->backlog->dest->pool->spec))) {
		entry_on_not_run(e, try, *a);
	} else if (has_reply || a->in_doubt != NULL || err_is_unconfirmed(a->err)) {
		if (entry_on_doubt(e, try, a)) return;
	} else {
		entry_end(e, *a);
	}
	/* The owner of the request may have taken the try over, to get its late reply. */
	if (!try->wants_late) request_drop(core, try);
}

bool backlog_is_try(const struct request *req)
{
	return req->bottom.reply == backlog_on_answer;
}

void backlog_note_reply(const struct request *try, const struct early_reply *reply)
{
	struct entry *e = try->bottom.owner;
	entry_drop_reply(e);
	e->reply = *reply;
	if (reply->buf != NULL) buf_ref(reply->buf);
}

/* --- taking requests ----------------------------------------------------------------------- */

static struct request *try_new(struct entry *e)
{
	const struct request *req = e->req;
	const struct frame bottom = { .reply = backlog_on_answer, .owner = e };
	struct request *try = request_new_own(e->backlog->core, req->info, bottom, e->command);
	try->key_count = req->key_count;
	try->lane = req->lane;
	try->via = req->via;
	try->is_extra = req->is_extra;
	try->flags |= req->flags & REQ_TRACED;
	return try;
}

/* Of the requests on an own lane, only WATCH can wait, and only a write can be held. */
static bool is_for_backlog(const struct dest *d, const struct request *req)
{
	return backlog_may_need(d, req) && !d->core->backlogs.is_closing && !backlog_is_try(req) &&
	       !inquest_owns(req) &&
	       (req->via.kind != LANE_OWN || req->info->id == RESP_WATCH ||
		outcome_effect(req) == EFFECT_WRITE);
}

struct request *backlog_take_queued(struct dest *d, struct request *req)
{
	if ((req->flags & (REQ_AWAITED | REQ_EXPIRED)) != REQ_AWAITED) return req;
	if (backlog_is_try(req)) ((struct entry *)req->bottom.owner)->backlog->is_passable = false;
	if (req->sent_buf == NULL || !is_for_backlog(d, req)) return req;
	struct request *try = try_new(entry_new(d, req));
	request_enter_view(try, req->pool, req->view);
	try->flags |= REQ_QUEUED;
	try->dest_next = req->dest_next;
	try->start_us = req->start_us;
	try->deadline_us = req->deadline_us;
	try->queued_at = req->queued_at;
	try->sent = req->sent;
	try->sent_buf = buf_ref(req->sent_buf);
	return try;
}

static struct entry *entry_new_waiting(struct dest *d, struct request *req)
{
	request_keep_bytes(d->core, req);
	struct entry *e = entry_new(d, req);
	entry_set_state(e, ENTRY_WAITING);
	if (!io_timer_armed(&e->backlog->timer)) backlog_look_soon(e->backlog);
	return e;
}

bool backlog_exists(const struct dest *d, const struct request *req)
{
	return backlog_find(d, req) != NULL;
}

bool backlog_take(struct dest *d, struct request *req)
{
	const struct backlog *b = backlog_find(d, req);
	if (b == NULL || req->via.kind == LANE_OWN || !is_for_backlog(d, req)) return false;
	const bool has_none_ahead =
	    b->counts[ENTRY_SENT] + b->counts[ENTRY_WAITING] + b->counts[ENTRY_HELD] == 0;
	if (has_none_ahead || (b->is_passable && b->dest == d)) return false;
	const struct entry *before = TAILQ_FIRST(&b->entries);
	entry_new_waiting(d, req)->err = err_is_not_run(before->err) ? before->err : ERR_NO_ANSWER;
	return true;
}

bool backlog_take_unsent(struct dest *d, struct request *req, enum err e)
{
	if (!err_is_not_run(e) || !is_for_backlog(d, req) || patience_of(req) != PATIENCE_FULL)
		return false;
	entry_new_waiting(d, req)->err = e;
	return true;
}

/* --- sending again ------------------------------------------------------------------------- */

/* The coordinator goes one step ahead while a proxy still has requests of the step before. It goes
 * further only if it has given the proxy up. */
static bool ring_is_recent(const struct server_pool *was, const struct server_pool *is)
{
	const struct pool_spec *from = was->label_spec, *to = is->label_spec;
	if (!was->in_transition && strcmp(was->ring_label, is->ring_label) == 0 &&
	    (!is->in_transition || to->transition->rules.phases[0] == PHASE_PREPARE))
		return true;
	return is->checks_labels == was->checks_labels && from->ring_epoch == to->ring_epoch &&
	       to->ring_step - from->ring_step <= 1 && (was->in_transition || is->in_transition);
}

/* Why the route of a waiting request does not hold any more; ERR_NONE: it holds. */
static enum err entry_route_error(const struct entry *e)
{
	const struct backlog *b = e->backlog;
	if (e->ring == NULL || !ring_is_recent(e->ring, b->dest->pool)) return ERR_MOVING;
	const struct transition *t = e->ring->label_spec->transition;
	const bool lacks_lease =
	    t != NULL && t->lease_ms != 0 &&
	    clock_boot_us() >= __atomic_load_n(b->core->lease_until_us, __ATOMIC_RELAXED);
	return lacks_lease ? ERR_FENCED : ERR_NONE;
}

/* False: the try has reached no connection. */
static bool entry_send(struct entry *e)
{
	struct dest *d = e->backlog->dest;
	struct request *try = try_new(e);
	const uint64_t timeout_us = d->pool->spec->timeout_ms * 1000ULL;
	request_enter_view(try, d->pool, d->core->view);
	try->in = e->command_buf;
	/* A try that left too late would time out for certain, and be in doubt. */
	if (timeout_us != 0) try->deadline_us = try->start_us + timeout_us / 2;
	if (timeout_us != 0 && try->deadline_us < e->until_us) try->deadline_us = e->until_us;
	/* The guard of a WATCH has lost its connection, so EXEC will return nil. The client only
	 * needs +OK, once there is a primary. */
	if (try->via.kind == LANE_OWN) {
		try->via = lane_shared(try->via.dialect);
		try->head = SLICE(RESP_REQUEST_UNWATCH);
	}
	e->req->waited_us = (uint32_t)(try->start_us - e->req->start_us);
	e->origin = write_origin_of(d->server->copy);
	e->primary_id = d->id;
	entry_set_state(e, ENTRY_SENT);
	dest_send_direct(d, try);
	return try->err == ERR_NONE;
}

/* Until a try has succeeded, send only up to the first write. If the server began to take writes
 * in the middle of a batch, those before would have to fail. */
static void backlog_send(struct backlog *b)
{
	struct entry *e = NULL;
	bool goes_on = true, is_good = b->is_proven;
	b->has_bounced = false;
	TAILQ_FOREACH (e, &b->entries, link) {
		if (e->state != ENTRY_WAITING) continue;
		entry_drop_reply(e);
		if (!goes_on) continue;
		const bool is_queued = entry_send(e);
		is_good &= is_queued;
		goes_on = is_queued && (b->is_proven || !e->changes);
	}
	b->is_passable = is_good;
}

/* --- held replies -------------------------------------------------------------------------- */

static void backlog_begin_inquest(struct backlog *b)
{
	struct entry *e = NULL;
	TAILQ_FOREACH (e, &b->entries, link)
		e->is_in_inquest = e->state == ENTRY_HELD || e->state == ENTRY_STRAY;
	inquest_begin(&b->inquest, b->dest, (uint32_t)b->key.client);
}

static void entry_on_findings(struct entry *e, const struct inquest_findings *found)
{
	if (inquest_proves(found, &e->origin)) {
		const struct answer kept = entry_kept_answer(e);
		backlog_count(e->backlog, SERVER_confirmed_later);
		entry_on_reply(e, &kept);
	} else if (e->reply.has_not_written && e->patience == PATIENCE_FULL && e->req != NULL) {
		entry_drop_reply(e);
		entry_bounce(e, ERR_READONLY);
	} else {
		entry_end_in_doubt(e);
	}
}

static void backlog_on_inquest(struct inquest *q, const struct inquest_findings *found)
{
	struct backlog *b = (struct backlog *)q;
	struct entry *e = NULL, *next = NULL;
	if (found == NULL) backlog_back_off(b);
	TAILQ_FOREACH_SAFE (e, &b->entries, link, next) {
		const bool is_open = e->state == ENTRY_HELD || e->state == ENTRY_STRAY;
		if (found != NULL && is_open && e->is_in_inquest) entry_on_findings(e, found);
	}
	backlog_look_soon(b);
}

/* --- the timer ----------------------------------------------------------------------------- */

/* `is_first`: no earlier request waits. True: the entry has ended. */
static bool entry_review_waiting(struct entry *e, bool is_over, bool is_first)
{
	const struct backlog *b = e->backlog;
	const bool lacks_primary = b->dest->server->addr.len == 0;
	if (lacks_primary) e->err = ERR_NO_PRIMARY;
	is_over |= e->number < b->last_change || !entry_is_awaited(e) ||
		   (lacks_primary && e->patience != PATIENCE_FULL);
	const enum err err = is_over ? e->err : entry_route_error(e);
	if (err == ERR_NONE) return false;
	entry_end(e,
		  is_first && e->reply.buf != NULL ? entry_kept_answer(e) : entry_failure(e, err));
	return true;
}

/* End what cannot go on. Returns the next time at which a request's time is over. */
static uint64_t backlog_review(struct backlog *b, bool has_server)
{
	struct entry *e = NULL, *next = NULL;
	uint64_t next_us = UINT64_MAX;
	bool is_first = true;
	TAILQ_FOREACH_SAFE (e, &b->entries, link, next) {
		const bool is_over = !has_server || e->until_us <= core_now(b->core);
		if (e->state == ENTRY_SENT || e->state == ENTRY_LATE) continue;
		if (e->state == ENTRY_WAITING) {
			if (entry_review_waiting(e, is_over, is_first)) continue;
			is_first = false;
		} else if (is_over && has_server && e->state == ENTRY_HELD &&
			   entry_has_elements(e)) {
			entry_go_astray(e, ENTRY_STRAY, entry_failure(e, e->err));
		} else if (is_over && entry_has_elements(e)) {
			entry_give_up_pop(e, STRAY_UNPROVEN, e->reply.bytes);
			entry_end(e, entry_failure(e, e->err));
			continue;
		} else if (is_over) {
			entry_end_in_doubt(e);
			continue;
		}
		if (e->until_us < next_us) next_us = e->until_us;
	}
	return next_us;
}

static void backlog_on_timer(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct backlog *b = owner;
	const uint32_t *counts = b->counts;
	const uint64_t now_us = core_now(b->core);
	const bool has_server = !b->core->backlogs.is_closing && backlog_follow(b);
	uint64_t next_us = backlog_review(b, has_server);
	const bool has_primary = has_server && b->dest->server->addr.len > 0;
	const bool asks = !b->inquest.is_open && counts[ENTRY_HELD] + counts[ENTRY_STRAY] > 0;
	const bool sends =
	    counts[ENTRY_WAITING] > 0 && counts[ENTRY_SENT] + counts[ENTRY_HELD] == 0;
	if (has_primary && now_us >= b->next_try_us) {
		if (sends) backlog_send(b);
		if (asks) backlog_begin_inquest(b);
	} else if (has_primary && (asks || sends) && b->next_try_us < next_us) {
		next_us = b->next_try_us;
	}
	/* An answer may have added an entry, or ended one, and has set the timer then. */
	if (!io_timer_armed(&b->timer) &&
	    counts[ENTRY_WAITING] + counts[ENTRY_HELD] + counts[ENTRY_STRAY] > 0) {
		if (next_us > now_us + PAUSE_MAX_US) next_us = now_us + PAUSE_MAX_US;
		io_timer_set(&b->timer, next_us > now_us ? next_us - now_us : 0);
	}
	backlog_free_if_empty(b);
}

/* --- all backlogs of a worker -------------------------------------------------------------- */

void backlogs_adopt(struct core *core)
{
	struct backlog *b = NULL, *next = NULL;
	HASH_ITER (hh, core->backlogs.all, b, next) {
		b->next_try_us = 0;
		backlog_look_soon(b);
	}
}

bool backlogs_have_strays(const struct core *core)
{
	return core->backlogs.stray_count > 0;
}

void backlogs_close(struct core *core)
{
	struct backlog *b = NULL, *next = NULL;
	core->backlogs.is_closing = true;
	HASH_ITER (hh, core->backlogs.all, b, next) {
		backlog_review(b, false);
		backlog_free_if_empty(b);
	}
}
