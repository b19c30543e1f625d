#include "proxy/cache/held_reads.h"

#include "proxy/retry/intake.h"
#include "proxy/shared/write_stamps.h"

struct held_read {
	STAILQ_ENTRY(held_read) in_queue;
	struct held_queue *queue; /* NULL: the client gets the answer as soon as it comes */
	struct core *core;
	uint64_t *metrics; /* of the request's pool, which its view keeps */
	struct request *req;
	struct request *question; /* under way to the server; or NULL */
	struct partial_read split;
	struct answer answer; /* once there is no question; it owns `buf` */
	uint64_t ping;	      /* this read's cached part, and all later ones, wait for it */
	uint64_t cached_bytes;
	uint64_t stamp_of_all; /* in a Cluster: when the read came */
	uint32_t entry_count;
	struct entry_name entries[];
};

/* The held reads of one client for one server, oldest first. It is never empty. */
struct held_queue {
	struct report_wait wait; /* must be first */
	LIST_ENTRY(held_queue) by_client;
	const struct held_server *server;
	uint32_t lane;
	STAILQ_HEAD(, held_read) reads;
	struct io_timer patience;
};

/* --- one read ------------------------------------------------------------------------------ */

static void count(const struct held_read *r, enum pool_metric m, uint64_t n)
{
	metric_add(&r->metrics[m], n);
}

/* Frees `r`. Returns its request, or NULL if nobody awaits that any more. */
static struct request *read_free(struct held_read *r)
{
	struct request *req = r->req;
	if (r->question) r->question->bottom = request_unheeded(r->core);
	if (r->answer.buf) buf_unref(r->answer.buf);
	partial_read_fini(&r->split);
	const bool is_awaited = request_release(r->core, req);
	free(r);
	return is_awaited ? req : NULL;
}

static void read_reply(struct held_read *r, struct answer a)
{
	struct buf *kept = r->answer.buf;
	r->answer.buf = NULL;
	count(r, POOL_local_cache_hits, r->entry_count);
	if (r->entry_count > 0) count(r, POOL_local_cache_saved_bytes, r->cached_bytes);
	struct request *req = read_free(r);
	if (req) request_reply(req, &a);
	if (kept) buf_unref(kept);
}

static void read_keep_answer(struct held_read *r, const struct answer *a)
{
	r->answer = *a;
	r->answer.buf =
	    a->bytes.n > 0 ? buf_hold(&r->core->bufs, a->buf, a->bytes, &r->answer.bytes) : NULL;
}

static void read_forget_entries(struct held_read *r)
{
	count(r, POOL_local_cache_misses, r->entry_count);
	r->entry_count = 0;
}

static bool read_is_current(const struct held_read *r, const struct cache_table *table)
{
	for (uint32_t i = 0; i < r->entry_count; i++)
		if (!cache_table_has(table, r->entries[i])) return false;
	return true;
}

/* A Cluster may have sent an earlier script of the client to a node whose reports do not come here.
 * That script still waits in the queue of its slot, or has changed STAMP_OF_ALL. */
static bool read_may_pass_script(const struct held_read *r, const struct dest *d)
{
	return r->entry_count > 0 && (r->stamp_of_all != stamp_read(STAMP_OF_ALL) ||
				      (d->pool->slots && retry_holds_client(d, r->req)));
}

/* --- a queue ------------------------------------------------------------------------------- */

static struct held_queue *queue_find(const struct held_server *s, uint32_t lane)
{
	struct held_queue *q = NULL;
	LIST_FOREACH (q, &s->all->by_client[lane % HELD_LISTS], by_client)
		if (q->lane == lane && q->server == s) break;
	return q;
}

static void queue_stop_waiting(struct held_queue *q)
{
	report_wait_cancel(&q->wait);
	io_timer_stop(&q->patience);
}

/* The server's replies to the first reads are good, if nothing before them is asked again. */
static void queue_release(struct held_queue *q)
{
	bool asks_again = false;
	LIST_REMOVE(q, by_client);
	queue_stop_waiting(q);
	for (struct held_read *r; (r = STAILQ_FIRST(&q->reads));) {
		STAILQ_REMOVE_HEAD(&q->reads, in_queue);
		r->queue = NULL;
		asks_again |= r->entry_count > 0 || !r->question;
		if (!asks_again) continue;
		read_forget_entries(r);
		struct request *req = read_free(r);
		if (req) kept_read_send(q->server->dest, req);
	}
	free(q);
}

/* Takes out the oldest read. The queue goes with its last read. */
static void queue_pop(struct held_queue *q)
{
	const struct held_read *r = STAILQ_FIRST(&q->reads);
	STAILQ_REMOVE_HEAD(&q->reads, in_queue);
	queue_stop_waiting(q);
	struct held_read *next = STAILQ_FIRST(&q->reads);
	if (next) {
		if (r->ping > next->ping) next->ping = r->ping;
		return;
	}
	LIST_REMOVE(q, by_client);
	free(q);
}

static void queue_await_reports(struct held_queue *q, uint64_t ping)
{
	if (q->wait.ping > 0) return;
	report_link_await(q->server->link, &q->wait, ping);
	io_timer_set(&q->patience, report_link_patience_us(q->server->dest->pool));
}

/* Answers the reads whose turn has come. A reply may lead to new requests, which change the queue.
 */
static void advance(const struct held_server *s, uint32_t lane)
{
	for (struct held_queue *q; (q = queue_find(s, lane));) {
		struct held_read *r = STAILQ_FIRST(&q->reads);
		if (r->question) return;
		if (!read_is_current(r, s->table)) {
			queue_release(q);
			return;
		}
		if (r->entry_count > 0 && s->link->pong_count < r->ping) {
			queue_await_reports(q, r->ping);
			return;
		}
		if (s->table->pool->slots && read_may_pass_script(r, s->dest)) {
			queue_release(q);
			return;
		}
		queue_pop(q);
		/* The name in the answer may have gone with its snapshot. */
		if (r->answer.server) r->answer.server = s->dest->server->spec->ring_name;
		read_reply(r, r->answer);
	}
}

static void on_reports(struct report_wait *wait)
{
	const struct held_queue *q = (struct held_queue *)wait;
	advance(q->server, q->lane);
}

/* A slow link for reports must not make reads time out. */
static void on_patience_over(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	queue_release(owner);
}

static struct held_queue *queue_of(const struct held_server *s, uint32_t lane)
{
	struct held_queue *q = queue_find(s, lane);
	if (q) return q;
	q = xmalloc(sizeof(*q));
	*q = (struct held_queue){ .wait.on_end = on_reports, .server = s, .lane = lane };
	STAILQ_INIT(&q->reads);
	io_timer_init(&q->patience, &s->dest->core->loop, on_patience_over, q);
	LIST_INSERT_HEAD(&s->all->by_client[lane % HELD_LISTS], q, by_client);
	return q;
}

bool held_reads_exist(const struct held_server *s, uint32_t lane)
{
	return queue_find(s, lane) != NULL;
}

void held_reads_release(const struct held_server *s, uint32_t lane)
{
	struct held_queue *q = queue_find(s, lane);
	if (q && q != s->all->asking) queue_release(q);
}

void held_reads_release_all(struct held_reads *all, const struct cache_table *table)
{
	for (size_t i = 0; i < HELD_LISTS; i++) {
		for (struct held_queue *q = LIST_FIRST(&all->by_client[i]); q;) {
			const bool is_of_table = q->server->table == table;
			if (is_of_table) queue_release(q);
			q = is_of_table ? LIST_FIRST(&all->by_client[i]) : LIST_NEXT(q, by_client);
		}
	}
}

/* --- the server's part --------------------------------------------------------------------- */

/* Adds the cached part to the server's answer. The result lies in `room`. */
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

static void take_answer(struct held_read *r, const struct answer *a)
{
	struct held_queue *q = r->queue;
	if (!q) {
		read_reply(r, *a);
		return;
	}
	r->ping = report_link_next_ping(q->server->link);
	read_keep_answer(r, a);
	advance(q->server, q->lane);
}

static void on_answer(struct frame *f, struct request *question, const struct answer *a)
{
	struct held_read *r = f->owner;
	struct core *core = r->core;
	struct scratch room = { 0 };
	struct answer whole = *a;
	whole.in_doubt = NULL; /* a read changes nothing */
	r->question = NULL;
	if (r->queue && question->keeps_dest && a->kind == REPLY_ERROR && a->err != ERR_SHUTDOWN) {
		queue_release(r->queue); /* a replica may answer the whole read */
	} else {
		if (r->entry_count > 0) merge(r, &whole, &room);
		take_answer(r, &whole);
	}
	request_drop(core, question);
	scratch_fini(&room);
}

static void ask_server(const struct held_server *s, struct held_read *r, struct slice head,
		       uint32_t key_count)
{
	const struct request *parent = r->req;
	const struct frame bottom = { .reply = on_answer, .owner = r };
	struct request *req = request_new_child(parent, parent->info, bottom);
	req->head = head;
	req->key_count = key_count;
	req->prefers_primary = parent->prefers_primary;
	/* A replica's values do not fit those of the cache. */
	req->keeps_dest = r->entry_count > 0 && s->table->pool->reads_replicas;
	req->patience = req->keeps_dest ? PATIENCE_ONE_TRY : parent->patience;
	r->question = req;
	s->all->asking = r->queue;
	dest_send(s->dest, req);
	s->all->asking = NULL;
}

/* --- new reads ----------------------------------------------------------------------------- */

static struct held_read *read_new(const struct held_server *s, struct request *req,
				  const struct cached_part *part)
{
	struct held_read *r = xmalloc(sizeof(*r) + part->count * sizeof(r->entries[0]));
	*r = (struct held_read){ .queue = s->link ? queue_of(s, req->lane) : NULL,
				 .core = s->dest->core,
				 .metrics = s->table->metrics,
				 .req = req,
				 .ping = part->ping,
				 .cached_bytes = part->bytes,
				 .entry_count = part->count };
	for (uint32_t i = 0; i < part->count; i++) r->entries[i] = part->entries[i];
	if (s->table->pool->slots) r->stamp_of_all = stamp_read(STAMP_OF_ALL);
	if (r->queue) STAILQ_INSERT_TAIL(&r->queue->reads, r, in_queue);
	request_keep_bytes(r->core, req);
	request_hold(req);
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
	read_keep_answer(
	    r, &(struct answer){ .bytes = reply->bytes, .kind = reply->kind, .hits = reply->hits });
	if (r == STAILQ_FIRST(&r->queue->reads)) queue_await_reports(r->queue, r->ping);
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
