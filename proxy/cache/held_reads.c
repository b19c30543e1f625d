/* Delays cache hits to keep Redis' ordering. held_reads.h explains "held" and "released". */
#include "proxy/cache/held_reads.h"

#include "proxy/cache/waiting_reads.h"
#include "proxy/retry/intake.h"
#include "proxy/retry/queue.h"
#include "proxy/shared/write_stamps.h"

struct held_read {
	struct retry_entry base;
	uint64_t *metrics; /* the pool's metrics; valid as long as the request exists */
	struct partial_read split;
	/* This read and all later ones may use cached values only after this PING is answered. */
	uint64_t ping;
	uint64_t cached_bytes;
	/* Redis Cluster: the write stamp of the key's slot when the read arrived. This counter
	 * changes when the proxy sends a script for the slot to a node other than the slot's known
	 * owner. See read_may_pass_script(). */
	uint64_t slot_stamp;
	struct entry_name *entries;
	uint32_t entry_count;
	/* The read is no longer held: the client gets the server's reply at once. */
	bool is_released;
};

/* The reads of one client for one server. The released ones come first. */
struct held_queue {
	struct retry_queue base;
	struct report_wait wait;
	const struct held_server *server; /* valid while `first` is not NULL */
	struct held_read *first;	  /* the first read that is not released; or NULL */
	bool is_asking;			  /* true while this queue is inside dest_send() */
};

/* --- one read ------------------------------------------------------------------------------ */

static struct held_queue *queue_of(const struct held_read *r)
{
	return (struct held_queue *)r->base.queue;
}

static struct held_read *read_after(const struct held_read *r)
{
	return (struct held_read *)TAILQ_NEXT(&r->base, link);
}

static void fini_entry(struct retry_entry *e)
{
	struct held_read *r = (struct held_read *)e;
	partial_read_fini(&r->split);
	free(r->entries);
}

static void read_reply(struct held_read *r, const struct answer *a)
{
	metric_add(&r->metrics[POOL_local_cache_hits], r->entry_count);
	if (r->entry_count > 0)
		metric_add(&r->metrics[POOL_local_cache_saved_bytes], r->cached_bytes);
	retry_entry_end(&r->base, a);
}

static void read_forget_entries(struct held_read *r)
{
	metric_add(&r->metrics[POOL_local_cache_misses], r->entry_count);
	r->entry_count = 0;
}

static bool read_is_current(const struct held_read *r, const struct cache_table *table)
{
	for (uint32_t i = 0; i < r->entry_count; i++)
		if (!cache_table_has(table, r->entries[i])) return false;
	return true;
}

/* True if the read's cached values might be older than the writes of a script that the client sent
 * earlier. In a Redis Cluster, the script may have been redirected to another node, and this queue
 * does not wait for that node's invalidations. In that case the script is either still in the retry
 * queue of its slot, or has changed the slot's write stamp. */
static bool read_may_pass_script(const struct held_read *r, const struct dest *d)
{
	return r->entry_count > 0 &&
	       (r->slot_stamp != stamp_read(stamp_of_slot(r->base.req->slot)) ||
		(d->pool->slots && retry_holds_client(d, r->base.req)));
}

/* --- a queue ------------------------------------------------------------------------------- */

static struct retry_key key_of(const struct held_server *s, uint32_t lane)
{
	return (struct retry_key){ .server = s->dest->id, .client = lane, .stage = STAGE_CACHE };
}

/* Release all held reads: send them to the server again. But the queue may begin with reads that
 * are still in flight and use no cached value. The first loop does not resend those, because they
 * will run before the resent reads anyway. */
static void queue_release(struct held_queue *q)
{
	struct held_read *r = q->first;
	q->first = NULL;
	report_wait_cancel(&q->wait);
	for (; r && r->entry_count == 0 && r->base.try; r = read_after(r)) r->is_released = true;
	for (struct held_read *next; r; r = next) {
		next = read_after(r);
		read_forget_entries(r);
		struct request *req = retry_entry_take(&r->base);
		if (req) kept_read_send(q->server->dest, req);
	}
}

static void queue_await_reports(struct held_queue *q)
{
	const struct held_server *s = q->server;
	if (q->wait.ping > 0) return;
	report_link_await(s->link, &q->wait, q->first->ping);
	q->first->base.until_us = core_now(q->base.core) + report_link_wait_us(s->dest->pool);
	retry_queue_wake(&q->base);
}

static void queue_answer_first(struct held_queue *q)
{
	struct held_read *r = q->first;
	const struct answer a = r->base.err != ERR_NONE ? retry_entry_failure(&r->base, r->base.err)
							: retry_entry_early_answer(&r->base);
	report_wait_cancel(&q->wait);
	q->first = read_after(r);
	if (!q->first) retry_queue_wake(&q->base);
	else if (r->ping > q->first->ping) q->first->ping = r->ping;
	read_reply(r, &a);
}

/* Answer the held reads in order, until one is not ready. Answering a read can start new requests,
 * which may change the queue. */
static void advance(struct held_queue *q)
{
	for (const struct held_read *r; (r = q->first) && !r->base.try;) {
		const struct held_server *s = q->server;
		const bool is_current = read_is_current(r, s->table);
		if (is_current && r->entry_count > 0 && s->link->pong_count < r->ping) {
			queue_await_reports(q);
			return;
		}
		if (!is_current || (s->table->pool->slots && read_may_pass_script(r, s->dest)))
			queue_release(q);
		else queue_answer_first(q);
	}
}

static void on_reports(struct report_wait *wait)
{
	advance((struct held_queue *)(void *)((char *)wait - offsetof(struct held_queue, wait)));
}

/* If the PING is slow, release the reads before they time out. */
static void tend(struct retry_queue *base)
{
	struct held_queue *q = (struct held_queue *)base;
	if (q->wait.ping > 0 && q->first->base.until_us <= core_now(base->core)) queue_release(q);
}

bool held_reads_exist(const struct held_server *s, uint32_t lane)
{
	const struct retry_queue *q = retry_queue_find(s->dest->core, key_of(s, lane));
	return q && ((const struct held_queue *)q)->first;
}

void held_reads_release(const struct held_server *s, uint32_t lane)
{
	struct held_queue *q =
	    (struct held_queue *)retry_queue_find(s->dest->core, key_of(s, lane));
	if (q && !q->is_asking) queue_release(q);
}

void held_reads_release_all(const struct cache_table *table)
{
	for (struct retry_queue *base = table->core->retry.queues; base; base = base->hh.next) {
		struct held_queue *q = (struct held_queue *)base;
		if (base->key.stage == STAGE_CACHE && q->first && q->server->table == table)
			queue_release(q);
	}
}

/* --- the server's part --------------------------------------------------------------------- */

/* Merge the cached values into the server's answer. The result is stored in `room`. */
static void merge(struct held_read *r, struct answer *a, struct scratch *room)
{
	if (a->kind != REPLY_ERROR && !partial_read_merge(&r->split, a->bytes, room))
		*a = (struct answer){ .kind = REPLY_ERROR, .err = ERR_DESYNC, .server = a->server };
	if (a->kind == REPLY_ERROR) {
		read_forget_entries(r);
		return;
	}
	a->bytes = scratch_slice(room);
	a->buf = NULL;
	a->hits += r->split.hits;
	if (r->split.hits > 0) a->kind = REPLY_HIT;
}

static void judge(struct retry_entry *e, struct request *try, const struct answer *a)
{
	struct held_read *r = (struct held_read *)e;
	struct held_queue *q = queue_of(r);
	struct scratch room = { 0 };
	struct answer whole = *a;
	if (!r->is_released && try->keeps_dest && a->kind == REPLY_ERROR &&
	    a->err != ERR_SHUTDOWN) {
		/* The request for the uncached keys has failed. It was restricted to the primary
		 * (see ask_server()). Send the whole read again without that restriction, because a
		 * replica may be able to answer it. */
		queue_release(q);
		return;
	}
	whole.in_doubt = NULL; /* only a write can have an unknown outcome */
	if (r->entry_count > 0) merge(r, &whole, &room);
	if (r->is_released) {
		read_reply(r, &whole);
	} else {
		r->ping = report_link_next_ping(q->server->link);
		retry_entry_hold(e, &whole);
		advance(q);
	}
	scratch_fini(&room);
}

static const struct retry_policy cache_policy = { .queue_size = sizeof(struct held_queue),
						  .entry_size = sizeof(struct held_read),
						  .fini_entry = fini_entry,
						  .judge = judge,
						  .tend = tend };

static void ask_server(const struct held_server *s, struct held_read *r, struct slice head,
		       uint32_t key_count)
{
	struct request *try = retry_entry_new_try(&r->base);
	try->head = head;
	try->key_count = key_count;
	try->prefers_primary = r->base.req->prefers_primary;
	/* If the server's values will be merged with cached ones, ask the primary. A replica's
	 * values could be older than the cached ones. */
	try->keeps_dest = r->entry_count > 0 && s->table->pool->reads_replicas;
	if (try->keeps_dest) try->retry_mode = RETRY_MODE_ONE_TRY;
	queue_of(r)->is_asking = true;
	dest_send(s->dest, try);
	queue_of(r)->is_asking = false;
}

/* --- new reads ----------------------------------------------------------------------------- */

static struct held_read *read_new(const struct held_server *s, struct request *req,
				  const struct cached_part *part)
{
	struct held_read *r =
	    (struct held_read *)retry_queue_add(&cache_policy, key_of(s, req->lane), s->dest, req);
	struct held_queue *q = queue_of(r);
	const size_t bytes = part->count * sizeof(*part->entries);
	r->metrics = s->table->metrics;
	r->ping = part->ping;
	r->cached_bytes = part->bytes;
	r->entry_count = part->count;
	if (bytes > 0) r->entries = memcpy(xmalloc(bytes), part->entries, bytes);
	if (s->table->pool->slots) r->slot_stamp = stamp_read(stamp_of_slot(req->slot));
	r->is_released = !s->link;
	q->server = s;
	q->wait.on_end = on_reports;
	if (!q->first && !r->is_released) q->first = r;
	return r;
}

void held_read_ask(const struct held_server *s, struct request *req)
{
	struct held_read *r = read_new(s, req, &(struct cached_part){ 0 });
	ask_server(s, r, req->head, req->key_count);
}

void held_read_add(const struct held_server *s, struct request *req, const struct cached_part *part,
		   const struct cached_reply *reply)
{
	struct held_read *r = read_new(s, req, part);
	retry_entry_hold(
	    &r->base,
	    &(struct answer){ .bytes = reply->bytes, .kind = reply->kind, .hits = reply->hits });
	if (r == queue_of(r)->first) queue_await_reports(queue_of(r));
}

void held_read_ask_rest(const struct held_server *s, struct request *req,
			const struct cached_part *part, struct partial_read *split)
{
	struct held_read *r = read_new(s, req, part);
	struct scratch head = { 0 };
	r->split = *split;
	*split = (struct partial_read){ 0 };
	partial_read_put_request(&r->split, &head);
	ask_server(s, r, scratch_slice(&head), r->split.lacking_count);
	scratch_fini(&head);
}
