#include "proxy/server/slot_queue.h"

#include <stdlib.h>
#include <xxhash.h>

#include "common/base/memory.h"
#include "common/proto/redis/codec_resp.h"
#include "proxy/core/route.h"
#include "proxy/server/outcome.h"
#include "proxy/server/redirection.h"
#include "proxy/server/replica_reads.h"

enum {
	UNTIMED_US = 5000000,
	PAUSE_MIN_US = 1000,
	PAUSE_MAX_US = 50000,
	HOPS_MAX = 5, /* redirections that are followed at once; nodes may disagree for a while */
	/* A request that was told to ask another node goes to the owner again after this time. The
	 * slot may be in another move by then, with the key at its source. */
	TARGET_US = 1000000,
};

/* A script has been turned away, or it has run and has returned the same words. */
struct doubt {
	struct scratch reply, check;
	uint64_t node; /* pool_server.id */
};

struct slot_entry {
	TAILQ_ENTRY(slot_entry) link;
	struct slot_queue *queue;
	struct request *req;
	struct request *try; /* NULL: it waits */
	uint64_t target;     /* pool_server.id that a redirection has named; 0: the owner */
	uint64_t target_us;
	struct doubt *doubt; /* not NULL: its next try is the check */
	uint64_t *keys;	     /* digests; NULL: not needed so far */
	uint32_t key_count;
	enum err err; /* why it has to be sent again; ERR_NONE: it has met no trouble */
	uint8_t hops;
	bool asks, writes, has_several_keys, has_paused;
};

struct queue_key {
	uint64_t pool; /* codec_limits.pool */
	uint32_t client, slot;
};

struct slot_queue {
	UT_hash_handle hh;
	struct queue_key key;
	struct core *core;
	const struct server_pool *pool; /* of the newest view; NULL: it is gone */
	TAILQ_HEAD(entry_list, slot_entry) entries;
	struct slot_entry *unsent; /* queue_send(): the next one */
	uint32_t open_count, waiting_count;
	uint32_t troubled_count; /* of the waiting ones: those with `err` */
	uint32_t several_count;	 /* of the open ones: those with several keys */
	uint64_t open_at;	 /* pool_server.id of the open tries */
	uint64_t refuser; /* of the node that has last refused a try, and has not served since */
	uint32_t doubt_count;
	bool open_asks;
	bool probes;	    /* one try at a time, until the first request is served */
	uint64_t served_us; /* when a node last served one, or when the queue was made */
	uint32_t pause_us;
	struct io_timer pause;
	bool is_due;
	struct slot_queue *next_due;
};

/* --- queues -------------------------------------------------------------------------------- */

static void queues_on_turn_end(struct frame *f, struct request *req, const struct answer *a);

/* Sending can close connections, which answers other tries. So queues act only at the end of the
 * turn. A deferred request is the hook: turns without queues test nothing more. */
static void queue_mark_due(struct slot_queue *q)
{
	struct core *core = q->core;
	if (q->is_due) return;
	if (core->slots.due == NULL) {
		const struct frame bottom = { .reply = queues_on_turn_end, .owner = core };
		request_fail_later(
		    core, request_new_own(core, &resp_command_at(RESP_PING)->op, bottom, SLICE("")),
		    ERR_NO_SERVER, NULL);
		core->slots.due = q;
	} else {
		core->slots.last_due->next_due = q;
	}
	core->slots.last_due = q;
	q->is_due = true;
	q->next_due = NULL;
}

static void queue_on_pause(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	queue_mark_due(owner);
}

static struct queue_key key_of(const struct dest *d, const struct request *req)
{
	return (struct queue_key){ d->pool->limits.pool, req->lane, req->slot - 1U };
}

static struct slot_queue *queue_find(const struct dest *d, const struct request *req)
{
	const struct queue_key key = key_of(d, req);
	struct slot_queue *q = NULL;
	HASH_FIND(hh, d->core->slots.queues, &key, sizeof(key), q);
	return q;
}

static const struct server_pool *newest_pool(const struct core *core, const struct server_pool *was)
{
	if (core->view == NULL || core->slots.is_closing) return NULL;
	const struct route *root = view_pool_root(core->view, was->spec->name);
	return root != NULL && root->pool->slots != NULL ? root->pool : NULL;
}

static struct slot_queue *queue_of(const struct dest *d, const struct request *req)
{
	struct core *core = d->core;
	struct slot_queue *q = queue_find(d, req);
	if (q != NULL) return q;
	q = xcalloc(1, sizeof(*q));
	q->key = key_of(d, req);
	q->core = core;
	q->pool = d->last_snapshot == NULL && !core->slots.is_closing ? d->pool
								      : newest_pool(core, d->pool);
	q->served_us = core_now(core);
	q->probes = d->is_refusing;
	TAILQ_INIT(&q->entries);
	io_timer_init(&q->pause, &core->loop, queue_on_pause, q);
	HASH_ADD(hh, core->slots.queues, key, sizeof(q->key), q);
	return q;
}

static void queue_free(struct slot_queue *q)
{
	io_timer_stop(&q->pause);
	HASH_DELETE(hh, q->core->slots.queues, q);
	free(q);
}

static void count_in_pool(const struct slot_queue *q, enum pool_metric m)
{
	if (q->pool != NULL) metric_add(&q->pool->stats->slots[q->core->index].m[m], 1);
}

/* --- entries ------------------------------------------------------------------------------- */

static bool has_several_keys(const struct request *req)
{
	return req->key_count > 1 || req->info->shape == REPLY_T_EXEC;
}

/* `req` has its bytes in `sent`. The caller puts the entry into the list. */
static struct slot_entry *entry_new(struct slot_queue *q, struct request *req)
{
	struct slot_entry *e = xmalloc(sizeof(*e));
	*e = (struct slot_entry){ .queue = q,
				  .req = req,
				  .writes = outcome_effect(req) != EFFECT_NONE,
				  .has_several_keys = has_several_keys(req) };
	req->flags |= REQ_QUEUED;
	/* A reply that broke off may have begun to fill them in. */
	if (req->ends != NULL)
		*req->ends = (struct value_ends){ .at = req->ends->at, .count = req->ends->count };
	q->waiting_count++;
	q->core->slots.held_count++;
	return e;
}

static void entry_set_trouble(struct slot_entry *e, enum err err)
{
	e->queue->troubled_count += (uint32_t)(err != ERR_NONE) - (uint32_t)(e->err != ERR_NONE);
	e->err = err;
}

static void doubt_free(struct doubt *doubt)
{
	if (doubt == NULL) return;
	scratch_fini(&doubt->reply);
	scratch_fini(&doubt->check);
	free(doubt);
}

/* The caller frees the result, which may be NULL. */
static struct doubt *entry_take_doubt(struct slot_entry *e)
{
	struct doubt *doubt = e->doubt;
	e->queue->doubt_count -= doubt != NULL;
	e->doubt = NULL;
	return doubt;
}

/* Takes a waiting entry out of its queue, and answers its request. */
static void entry_answer(struct slot_entry *e, const struct answer *a)
{
	struct slot_queue *q = e->queue;
	struct request *req = e->req;
	entry_set_trouble(e, ERR_NONE);
	if (q->unsent == e) q->unsent = NULL;
	TAILQ_REMOVE(&q->entries, e, link);
	q->waiting_count--;
	q->core->slots.held_count--;
	if (e->writes) replica_reads_on_reply(q->core, req);
	doubt_free(entry_take_doubt(e));
	free(e->keys);
	free(e);
	if (!(req->flags & REQ_AWAITED)) {
		request_unqueue(q->core, req);
		return;
	}
	req->flags &= (uint8_t)~REQ_QUEUED;
	if (a->err != ERR_NONE && a->in_doubt == NULL) request_fail(req, a->err, a->server);
	else request_reply(req, a);
}

static void entry_fail(struct slot_entry *e, enum err err)
{
	const struct server_pool *pool = e->queue->pool;
	const char *server = NULL;
	if (pool != NULL && pool->slots->are_known && err != ERR_SLOT_UNSERVED)
		server = pool->servers[pool->slots->owners[e->queue->key.slot]].spec->ring_name;
	entry_answer(e, &(struct answer){ .kind = REPLY_ERROR, .err = err, .server = server });
}

static int compare_digests(const void *a, const void *b)
{
	const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
	return (x > y) - (x < y);
}

static void entry_read_keys(struct slot_entry *e)
{
	struct parser p = { .learnt = e->queue->core->parser.learnt };
	struct slice rest = e->req->sent;
	struct command cmd;
	if (e->keys != NULL) return;
	e->keys = xmalloc(sizeof(*e->keys));
	while (resp_next_command(&p, &e->req->pool->limits, &rest, &cmd)) {
		e->keys =
		    xreallocarray(e->keys, e->key_count + cmd.key_count + 1, sizeof(*e->keys));
		for (uint32_t i = 0; i < cmd.key_count; i++)
			e->keys[e->key_count++] =
			    XXH3_64bits(command_key(&cmd, i).p, command_key(&cmd, i).n);
	}
	qsort(e->keys, e->key_count, sizeof(*e->keys), compare_digests);
	parser_fini(&p);
}

/* A request whose keys cannot be read any more may have any of them. */
static bool entries_share_a_key(struct slot_entry *a, struct slot_entry *b)
{
	entry_read_keys(a);
	entry_read_keys(b);
	if (a->key_count == 0 || b->key_count == 0)
		return a->req->key_count > 0 && b->req->key_count > 0;
	for (uint32_t i = 0; i < a->key_count; i++)
		if (bsearch(&a->keys[i], b->keys, b->key_count, sizeof(*b->keys), compare_digests))
			return true;
	return false;
}

/* The first request in front of `e` that waits to be sent again, and has one of its keys. */
static struct slot_entry *entry_find_passed(struct slot_entry *e)
{
	struct slot_entry *earlier = TAILQ_FIRST(&e->queue->entries);
	if (e->queue->troubled_count == 0) return NULL;
	for (; earlier != e; earlier = TAILQ_NEXT(earlier, link))
		if (earlier->err != ERR_NONE && entries_share_a_key(earlier, e)) return earlier;
	return NULL;
}

/* --- tries --------------------------------------------------------------------------------- */

static void try_on_answer(struct frame *f, struct request *try, const struct answer *a);

static struct request *try_new(struct slot_entry *e, struct snapshot_view *view, struct dest *d)
{
	struct slot_queue *q = e->queue;
	const struct request *req = e->req;
	const struct frame bottom = { .reply = try_on_answer, .owner = e };
	struct request *try = request_new_own(q->core, req->info, bottom, req->sent);
	request_enter_view(try, view == req->view ? req->pool : q->pool, view);
	try->in = req->sent_buf;
	if (e->doubt != NULL) {
		try->info = &resp_command_at(RESP_EXISTS)->op;
		try->head = scratch_slice(&e->doubt->check);
	}
	try->key_count = req->key_count;
	try->lane = req->lane;
	try->slot = req->slot;
	try->via = req->via;
	try->asks = e->asks;
	try->is_extra = req->is_extra;
	try->unheard_bytes = req->unheard_bytes;
	try->flags |= req->flags & (REQ_TRACED | REQ_TAGGED);
	entry_set_trouble(e, ERR_NONE);
	e->try = try;
	q->waiting_count--;
	q->open_count++;
	q->several_count += e->has_several_keys;
	q->open_at = d->id;
	d->has_had_try = true;
	q->open_asks = e->asks;
	return try;
}

static struct dest *queue_find_dest(const struct slot_queue *q, uint64_t id)
{
	for (uint32_t i = 0; q->pool != NULL && i < q->pool->spec->server_count; i++)
		if (q->pool->servers[i].id == id)
			return q->core->view->dests[q->pool->dest_base + i];
	return NULL;
}

static struct dest *entry_dest(struct slot_entry *e)
{
	const struct slot_queue *q = e->queue;
	struct dest *d = e->doubt != NULL ? queue_find_dest(q, e->doubt->node) : NULL;
	if (d != NULL) return d;
	doubt_free(entry_take_doubt(e));
	if (e->target != 0 && core_now(q->core) < e->target_us + TARGET_US)
		d = queue_find_dest(q, e->target);
	if (d != NULL) return d;
	e->target = 0;
	e->asks = false;
	return q->core->view->dests[q->pool->dest_base + q->pool->slots->owners[q->key.slot]];
}

uint64_t slot_queues_patience_us(const struct server_pool *pool)
{
	return pool->spec->timeout_ms > 0 ? pool->spec->timeout_ms * UINT64_C(1000) : UNTIMED_US;
}

static bool entry_may_wait(const struct slot_entry *e, enum err err)
{
	const struct slot_queue *q = e->queue;
	const struct request *req = e->req;
	const uint64_t since_us = req->start_us > q->served_us ? req->start_us : q->served_us;
	if (q->core->slots.held_count > q->pool->spec->inflight_max) return false;
	/* Who can ask elsewhere, or has no client, waits only for a slot that moves. */
	if (err != ERR_SLOT_MOVING && err != ERR_SLOTS_UNKNOWN &&
	    (req->patience != PATIENCE_FULL || req->unheard_bytes > 0))
		return false;
	return core_now(q->core) < since_us + slot_queues_patience_us(q->pool);
}

static void entry_pause(struct slot_entry *e)
{
	struct slot_queue *q = e->queue;
	if (!e->has_paused) count_in_pool(q, POOL_cluster_waits);
	e->has_paused = true;
	e->target = 0;
	if (io_timer_armed(&q->pause)) return;
	q->pause_us = q->pause_us == 0 ? PAUSE_MIN_US : 2 * q->pause_us;
	if (q->pause_us > PAUSE_MAX_US) q->pause_us = PAUSE_MAX_US;
	io_timer_set(&q->pause, q->pause_us);
}

/* True: the request goes to the node that was named, without a pause. */
static bool entry_follow(struct slot_entry *e, const struct redirection *r)
{
	const struct slot_queue *q = e->queue;
	if (r->kind > REDIRECTION_ASK) return false;
	count_in_pool(q, r->kind == REDIRECTION_ASK ? POOL_cluster_asked : POOL_cluster_moved);
	const struct dest *teller = queue_find_dest(q, q->open_at);
	const struct pool_server *target =
	    redirection_target(r, q->pool, teller != NULL ? teller->server : q->pool->servers);
	if (target == NULL || ++e->hops > HOPS_MAX) {
		e->hops = 0;
		return false;
	}
	e->target = target->id;
	e->target_us = core_now(q->core);
	e->asks = r->kind == REDIRECTION_ASK;
	return true;
}

enum err slot_queues_refusal(const struct request *req, struct slice reply)
{
	if (req->view == NULL) return ERR_NONE;
	const enum err e = outcome_of_refusal(req, reply, req->view->core->scripts);
	/* A replica redirects only requests with keys. */
	return e == ERR_LOADING || e == ERR_READONLY ? e : ERR_NONE;
}

/* Why the try has not run, if it may be sent again; else ERR_NONE. */
static enum err trouble_of(const struct request *try, const struct answer *a,
			   struct redirection *r_out)
{
	if (a->err != ERR_NONE) return err_is_not_run(a->err) ? a->err : ERR_NONE;
	if (a->kind != REPLY_ERROR) return ERR_NONE;
	*r_out = redirection_of_request(try, a->bytes);
	if (r_out->kind != REDIRECTION_NONE) return redirection_error(r_out->kind);
	return slot_queues_refusal(try, a->bytes);
}

static void queue_note_refusal(const struct slot_queue *q, bool is_refusing)
{
	struct dest *d = queue_find_dest(q, q->open_at);
	if (d != NULL) d->is_refusing = is_refusing;
}

/* The node has really refused a try. So the waiting scripts need no check. */
static void queue_believe_node(struct slot_queue *q)
{
	q->refuser = q->open_at;
	for (struct slot_entry *e = TAILQ_FIRST(&q->entries); e != NULL && q->doubt_count > 0;
	     e = TAILQ_NEXT(e, link))
		if (e->try == NULL) doubt_free(entry_take_doubt(e));
}

static void entry_on_trouble(struct slot_entry *e, enum err trouble, const struct redirection *r,
			     const char *server)
{
	struct slot_queue *q = e->queue;
	queue_believe_node(q);
	/* A node that begins to serve in the middle of a batch would run only its later requests.
	 */
	q->probes = true;
	if (trouble == ERR_CLUSTER_DOWN || trouble == ERR_LOADING) queue_note_refusal(q, true);
	/* A write that only this primary may get: redis/blocking/put_back.c. */
	const bool stays = e->req->patience == PATIENCE_NONE && e->req->info->access == OP_WRITE &&
			   r->kind == REDIRECTION_MOVED;
	const bool is_wanted =
	    q->pool != NULL && !stays && (e->writes || (e->req->flags & REQ_AWAITED));
	const bool is_followed = is_wanted && r->kind != REDIRECTION_NONE && entry_follow(e, r);
	/* Nodes that name each other for ever are stopped by the time, too. */
	if (!is_followed && (!is_wanted || !entry_may_wait(e, trouble))) {
		if (trouble == ERR_SLOT_UNSERVED) server = NULL;
		entry_answer(
		    e, &(struct answer){ .kind = REPLY_ERROR, .err = trouble, .server = server });
		return;
	}
	entry_set_trouble(e, trouble);
	if (!is_followed) entry_pause(e);
}

/* --- scripts that may have made a redirection up -------------------------------------------- */

/* A node that is known to refuse may begin to serve between a script and its check. That also holds
 * for the target of a move, and for two nodes that name each other. */
static bool queue_expects_refusal(const struct slot_queue *q, const struct redirection *r)
{
	const struct dest *d = queue_find_dest(q, q->open_at);
	if (d == NULL || d->is_refusing || q->open_asks || q->refuser == d->id) return true;
	const struct pool_server *named =
	    r->kind == REDIRECTION_MOVED ? redirection_target(r, q->pool, d->server) : NULL;
	return named != NULL && named->id == q->refuser;
}

/* True: the same node gets a check before the script is sent again. */
static bool entry_begin_doubt(struct slot_entry *e, struct slice reply, const struct redirection *r)
{
	struct slot_queue *q = e->queue;
	struct scratch check = { 0 };
	if (r->kind == REDIRECTION_NONE || queue_expects_refusal(q, r) ||
	    !redirection_put_check(e->req, reply, &check))
		return false;
	e->doubt = xmalloc(sizeof(*e->doubt));
	*e->doubt = (struct doubt){ .check = check, .node = q->open_at };
	scratch_puts(&e->doubt->reply, reply);
	q->doubt_count++;
	q->probes = true;
	entry_set_trouble(e, redirection_error(r->kind));
	return true;
}

/* The node serves the script's keys. So the script has run, and the error is its result. */
static void entry_answer_as_run(struct slot_entry *e, const char *server)
{
	struct doubt *doubt = entry_take_doubt(e);
	entry_answer(e, &(struct answer){ .kind = REPLY_ERROR,
					  .bytes = scratch_slice(&doubt->reply),
					  .server = server });
	doubt_free(doubt);
}

static void entry_on_check(struct slot_entry *e, const struct answer *a)
{
	if (a->err == ERR_NONE && a->kind != REPLY_ERROR) {
		entry_answer_as_run(e, a->server);
		return;
	}
	struct doubt *doubt = entry_take_doubt(e);
	const struct redirection r = redirection_read(scratch_slice(&doubt->reply));
	entry_on_trouble(e, redirection_error(r.kind), &r, a->server);
	doubt_free(doubt);
}

/* --- answers ------------------------------------------------------------------------------- */

/* The try has run, may have, or has failed for good. */
static void entry_on_outcome(struct slot_entry *e, const struct answer *a)
{
	struct slot_queue *q = e->queue;
	struct slot_entry *passed = NULL;
	if (a->err == ERR_NONE && !e->writes && (passed = entry_find_passed(e)) != NULL) {
		entry_set_trouble(e, passed->err);
		return;
	}
	while (e->writes && (a->err == ERR_NONE || a->in_doubt != NULL) &&
	       (passed = entry_find_passed(e)) != NULL) {
		if (passed->doubt != NULL && a->err == ERR_NONE)
			entry_answer_as_run(passed, a->server);
		else entry_fail(passed, passed->err);
	}
	if (a->err == ERR_NONE && q->probes && e == TAILQ_FIRST(&q->entries)) {
		q->probes = false;
		q->refuser = 0;
		queue_note_refusal(q, false);
	}
	/* A request that has passed others says nothing about their trouble. */
	if (a->err == ERR_NONE && q->troubled_count == 0) {
		q->served_us = core_now(q->core);
		q->pause_us = 0;
	}
	entry_answer(e, a);
}

static void try_on_answer(struct frame *f, struct request *try, const struct answer *a)
{
	struct slot_entry *e = f->owner;
	struct slot_queue *q = e->queue;
	struct core *core = q->core;
	struct redirection r = { 0 };
	const enum err trouble = trouble_of(try, a, &r);
	e->try = NULL;
	e->req->waited_us = (uint32_t)(try->start_us - e->req->start_us) + try->waited_us;
	e->req->was_down = a->was_down;
	q->waiting_count++;
	q->open_count--;
	q->several_count -= e->has_several_keys;
	if (q->open_count == 0) queue_mark_due(q);
	if (e->doubt != NULL) entry_on_check(e, a);
	else if (trouble == ERR_NONE) entry_on_outcome(e, a);
	else if (!entry_begin_doubt(e, a->bytes, &r)) entry_on_trouble(e, trouble, &r, a->server);
	/* The sender of a pop that has timed out takes the try over, for its late reply. */
	if (!try->wants_late) request_drop(core, try);
}

/* --- sending ------------------------------------------------------------------------------- */

static bool queue_has_owner(const struct slot_queue *q)
{
	return q->pool != NULL && q->pool->slots->are_known;
}

/* May `e` join the open tries at `d`, if none waits in front of it? */
static bool entry_may_go(const struct slot_entry *e, const struct dest *d)
{
	const struct slot_queue *q = e->queue;
	if (q->open_count == 0) return true;
	return !q->probes && q->open_at == d->id && q->open_asks == e->asks &&
	       !(e->writes && q->several_count > 0);
}

/* Sends the requests at the head of the queue, as far as they may go together. */
static void queue_send(struct slot_queue *q)
{
	q->unsent = TAILQ_FIRST(&q->entries);
	while (q->unsent != NULL && !q->is_due) {
		struct slot_entry *e = q->unsent;
		struct dest *d = entry_dest(e);
		if (!entry_may_go(e, d)) break;
		q->unsent = TAILQ_NEXT(e, link);
		dest_send_direct(d, try_new(e, q->core->view, d));
	}
	q->unsent = NULL;
}

/* The pool is gone, or its Cluster has not told its slots yet. */
static void queue_wait_for_owner(struct slot_queue *q)
{
	struct slot_entry *e = NULL;
	while ((e = TAILQ_FIRST(&q->entries)) != NULL && e->try == NULL) {
		if (q->pool == NULL) {
			entry_fail(e, q->core->slots.is_closing ? ERR_SHUTDOWN : ERR_NO_POOL);
		} else if (!entry_may_wait(e, ERR_SLOTS_UNKNOWN)) {
			entry_fail(e, ERR_SLOTS_UNKNOWN);
		} else {
			entry_pause(e);
			return;
		}
	}
}

static void queue_run(struct slot_queue *q)
{
	if (q->open_count > 0) return;
	if (!queue_has_owner(q)) queue_wait_for_owner(q);
	else if (!io_timer_armed(&q->pause)) queue_send(q);
	if (TAILQ_EMPTY(&q->entries) && !q->is_due) queue_free(q);
}

static void queues_on_turn_end(struct frame *f, struct request *req, const struct answer *a)
{
	(void)a;
	struct core *core = f->owner;
	struct slot_queue *due = core->slots.due;
	request_drop(core, req);
	core->slots.due = NULL;
	while (due != NULL) {
		struct slot_queue *q = due;
		due = q->next_due;
		q->is_due = false;
		queue_run(q);
	}
}

static void queue_join(struct dest *d, struct request *req)
{
	struct core *core = d->core;
	const struct slot_queue *known = queue_find(d, req);
	/* Requests for a dead shard must not take the room of those that can go at once. */
	if (known != NULL && known->troubled_count > 0 &&
	    core->slots.held_count >= d->pool->spec->inflight_max) {
		request_fail_later(core, req, ERR_QUEUE_FULL, NULL);
		return;
	}
	struct slot_queue *q = queue_of(d, req);
	request_keep_bytes(core, req);
	struct slot_entry *e = entry_new(q, req);
	TAILQ_INSERT_TAIL(&q->entries, e, link);
	struct dest *to = q->waiting_count == 1 && queue_has_owner(q) ? entry_dest(e) : NULL;
	if (to != NULL && entry_may_go(e, to)) dest_send_direct(to, try_new(e, core->view, to));
	else if (q->open_count == 0) queue_mark_due(q);
}

/* --- loose requests ------------------------------------------------------------------------ */

static bool is_for_queue(const struct dest *d, const struct request *req)
{
	return req->slot != 0 && req->view != NULL && req->via.kind == LANE_SHARED &&
	       !d->server->copy->is_replica;
}

static bool is_loose(const struct dest *d, const struct request *req)
{
	return is_for_queue(d, req) && req->bottom.reply != try_on_answer &&
	       !(req->flags & REQ_EXPIRED);
}

/* Returns the try that stands for `req` at its connection. Loose requests are older than all that a
 * queue has, so the caller takes the newest first. */
static struct request *adopt(struct dest *d, struct request *req)
{
	struct slot_queue *q = queue_of(d, req);
	struct slot_entry *e = entry_new(q, req);
	TAILQ_INSERT_HEAD(&q->entries, e, link);
	struct request *try = try_new(e, req->view, d);
	try->flags |= REQ_QUEUED;
	try->dest_next = req->dest_next;
	try->start_us = req->start_us;
	try->deadline_us = req->deadline_us;
	try->queued_at = req->queued_at;
	try->sent = req->sent;
	try->sent_buf = buf_ref(req->sent_buf);
	req->flags &= (uint8_t)~REQ_TAGGED;
	return try;
}

static void conn_adopt(struct conn *c)
{
	uint32_t count = 0;
	if (c == NULL || c->head == NULL) return;
	struct request ***links = xcalloc(c->count, sizeof(*links));
	for (struct request **link = &c->head; *link != NULL; link = &(*link)->dest_next)
		if (is_loose(c->dest, *link)) links[count++] = link;
	while (count > 0) {
		struct request **link = links[--count], *req = *link;
		*link = adopt(c->dest, req);
		if (c->cursor == req) c->cursor = *link;
		if (c->tail == &req->dest_next) c->tail = &(*link)->dest_next;
	}
	free(links);
}

/* Only the shared lanes of a node that is up have loose requests. */
void slot_queues_on_trouble(struct dest *d)
{
	if (!d->has_loose) return;
	d->has_loose = false;
	for (uint32_t i = 0; i < d->pool->lanes; i++) conn_adopt(d->lanes[i]);
}

struct request *slot_queues_on_redirection(struct dest *d, struct request *req)
{
	dest_doubt_role(d);
	slot_queues_on_trouble(d);
	return is_loose(d, req) ? adopt(d, req) : req;
}

/* False: the request needs a queue, or a new connection. */
static inline bool send_loose(struct dest *d, struct request *req, struct conn *c)
{
	if (c == NULL || d->state != DEST_READY || d->is_refusing || req->unheard_bytes > 0 ||
	    c->count >= d->pool->spec->inflight_max ||
	    (d->core->slots.queues != NULL && queue_find(d, req) != NULL))
		return false;
	d->has_loose = true;
	conn_queue_kept(c, req);
	return true;
}

void slot_queues_send(struct dest *d, struct request *req)
{
	if (!send_loose(d, req, dest_shared_conn(d, req))) queue_join(d, req);
}

/* Caches and replica reads make requests of their own, which no route has seen. */
static void find_slot(const struct dest *d, struct request *req)
{
	struct parser p = { .learnt = d->core->parser.learnt };
	struct slice rest = req->head;
	struct command cmd;
	if (req->slot != 0 || req->key_count == 0 || req->view == NULL) return;
	while (req->slot == 0 && resp_next_command(&p, &d->pool->limits, &rest, &cmd))
		if (cmd.key_count > 0) request_set_slot(req, slot_of_key(cmd.key));
	parser_fini(&p);
}

bool slot_queues_hold(const struct dest *d, struct request *req)
{
	if (d->pool->slots == NULL || d->core->slots.queues == NULL) return false;
	find_slot(d, req);
	return req->slot != 0 && queue_find(d, req) != NULL;
}

bool slot_queues_take(struct dest *d, struct request *req)
{
	const struct server_pool *pool = d->pool;
	find_slot(d, req);
	if (!is_for_queue(d, req)) {
		if (pool->slots->are_known || req->view == NULL) return false;
		request_fail_later(d->core, req, ERR_SLOTS_UNKNOWN, NULL);
		return true;
	}
	/* Reads at replicas must not pass a write, however long it takes. */
	const bool may_be_loose = !has_several_keys(req) && d->last_snapshot == NULL &&
				  pool->slots->are_known &&
				  &pool->servers[pool->slots->owners[req->slot - 1]] == d->server &&
				  (!pool->reads_replicas || req->info->access == OP_READ);
	if (may_be_loose) slot_queues_send(d, req);
	else queue_join(d, req);
	return true;
}

/* --- the worker ---------------------------------------------------------------------------- */

void slot_queues_adopt(struct core *core, const struct snapshot_view *old)
{
	for (uint32_t i = 0; i < old->pool_count; i++) {
		const struct server_pool *pool = old->pools[i];
		if (pool->slots == NULL || newest_pool(core, pool) == pool) continue;
		for (uint32_t k = 0; k < pool->spec->server_count; k++)
			slot_queues_on_trouble(old->dests[pool->dest_base + k]);
	}
	for (struct slot_queue *q = core->slots.queues; q != NULL; q = q->hh.next) {
		const struct server_pool *was = q->pool;
		if (was != NULL) q->pool = newest_pool(core, was);
		if (q->pool == was) continue;
		io_timer_stop(&q->pause);
		queue_mark_due(q);
	}
}

void slot_queues_close(struct core *core)
{
	core->slots.is_closing = true;
	for (struct slot_queue *q = core->slots.queues; q != NULL; q = q->hh.next) {
		q->pool = NULL;
		queue_mark_due(q);
	}
}
