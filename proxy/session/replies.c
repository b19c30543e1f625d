#include "proxy/session/replies.h"

#include "common/base/list.h"
#include "common/base/log.h"
#include "common/net/net.h"
#include "common/proto/memcached/codec_mc.h"
#include "common/proto/redis/resp_commands.h"
#include "proxy/core/departures.h"
#include "proxy/core/inbuf.h"
#include "proxy/core/sample.h"
#include "proxy/core/trace.h"
#include "proxy/retry/queue.h"
#include "proxy/routes/moving/flow.h"
#include "proxy/server/base/outcome.h"
#include "proxy/session/pace.h"
#include "proxy/stats/error_counts.h"
#include "proxy/stats/faults.h"
#include "proxy/stats/refusals.h"

enum {
	KEY_BYTES = 1024,	  /* a multi-key request counts at least this for each key */
	REPLY_BITS_UNSURE = 13,	  /* a larger guess is given up after a few smaller replies  */
	CLIENT_CHUNK = 4096 - 64, /* bytes of replies gathered in one piece, once there are many */
	CLIENT_BIG_CHUNK = 16384 - 64,
	SMALL_REPLY = 8192,	     /* bytes; smaller ones are let pass when memory is short */
	AHEAD_AT_ONCE = 1024 * 1024, /* bytes that are read in search of the end of a stream */
	AHEAD_SEARCHED = 64 << 20,   /* the same, once the client may have given up */
	MESSAGES_FACTOR = 4,
};

/* For how long the client has waited for its next reply. It does not wait for a request with
 * `noreply`, nor while it has replies to read. */
static uint64_t client_waited_us(const struct client_conn *c)
{
	const uint64_t now_us = core_now(&c->worker->core);
	uint64_t start_us = now_us;
	if (!c->last && (c->flags & (CLIENT_PAUSED | CLIENT_BLOCKED)) == CLIENT_PAUSED)
		return (uint32_t)now_us - c->read_us; /* its request has not even started */
	for (const struct request *req = client_oldest(c); req; req = client_next(c, req)) {
		/* A reply of the proxy's own has no start. It waits for the request before it. */
		if (req->start_us != 0) start_us = req->start_us;
		if (!req->outlives_client) return now_us - start_us;
	}
	return 0;
}

/* Its requests may wait in the proxy, and must not run after it has given up. */
static bool client_may_be_delayed(const struct client_conn *c)
{
	const struct snapshot_view *view = c->worker->core.view;
	if (c->fence_until_ms != 0) return !c->has_left;
	if (!view || !view->has_waits || c->has_left || (!c->last && !(c->flags & CLIENT_PAUSED)))
		return false;
	const struct route *entry = worker_entry(c->worker, c->listener);
	return entry && (pool_makes_wait(entry->pool) || entry->pool->failover ||
			 entry != entry->pool->root);
}

/* True if the proxy must notice when the client closes. In any pool, that moment decides whether
 * the rest of a paused pipeline runs: client_has_timed_out(). */
static bool client_end_matters(const struct client_conn *c)
{
	const bool awaits_servers =
	    c->last && (c->flags & (CLIENT_PAUSED | CLIENT_BLOCKED)) == CLIENT_PAUSED;
	return awaits_servers ? !c->has_left : client_may_be_delayed(c);
}

/* The end of a stream arrives only when the kernel has room for all that was sent before it. */
static bool client_may_hide_end(const struct client_conn *c)
{
	/* A client with much input ahead cannot move to a new process. */
	if (!client_may_be_delayed(c) || c->worker->leaving || core_is_low(&c->worker->core))
		return false;
	return !c->ahead || c->ahead->bytes < AHEAD_AT_ONCE ||
	       (c->ahead->bytes < AHEAD_SEARCHED && client_waited_us(c) >= GAVE_UP_AFTER_US);
}

bool client_is_at_input_max(const struct client_conn *c)
{
	const size_t most = worker_limits(c->worker)->client_input_max_bytes;
	return most > 0 && c->ahead && c->ahead->bytes >= most;
}

/* The client does not read its replies. It may want to send all its requests first. */
bool client_sends_ahead(const struct client_conn *c)
{
	if ((c->flags & (CLIENT_PAUSED | CLIENT_CLOSING | CLIENT_DEAD)) != CLIENT_PAUSED)
		return false;
	/* The end of a waiter's stream lies behind all that it has sent. */
	if (!c->waiter && !(c->flags & CLIENT_BLOCKED) && !client_may_hide_end(c)) return false;
	if (!c->ahead) return true;
	if (!c->waiter && client_is_at_input_max(c)) return false;
	return c->ahead->bytes < INBUF_LARGE || !core_is_nearly_full(&c->worker->core);
}

/* Watch the socket for what the flags allow. */
void client_watch(struct client_conn *c)
{
	bool read = !(c->flags & (CLIENT_PAUSED | CLIENT_CLOSING)) || (c->flags & CLIENT_LINGER) ||
		    client_sends_ahead(c) || c->waiter || client_end_matters(c); /* IO_END */
	short want = c->flags & CLIENT_BLOCKED ? IO_WRITE : IO_NONE;
	io_watch_set(&c->watch, read ? want | IO_READ | IO_EDGE : want);
}

/* --- the order of requests ----------------------------------------------------------------- */

static void client_pop(struct client_conn *c)
{
	struct request *oldest = c->last->client_next;
	if (oldest == c->last) c->last = NULL;
	else c->last->client_next = oldest->client_next;
}

/* --- replies ------------------------------------------------------------------------------- */

size_t client_chunk(const struct outq *q)
{
	return q->bytes == 0		 ? BUF_SMALL
	       : q->bytes < CLIENT_CHUNK ? CLIENT_CHUNK
					 : CLIENT_BIG_CHUNK;
}

/* Memory is short although clients are paused. A client that reads its replies may use a quarter
 * more. */
inline bool client_is_over_limit(const struct client_conn *c, size_t n)
{
	bool more = (c->flags & CLIENT_BLOCKED) && c->out.bytes + c->held > SMALL_REPLY;
	return n >= SMALL_REPLY &&
	       core_is_short(&c->worker->core, 0, more ? SHORTAGE_ALL : SHORTAGE_ALL + 1);
}

inline bool client_must_drop_reply(const struct client_conn *c, const struct request *req,
				   const struct answer *a)
{
	return client_is_over_limit(c, a->chain ? a->chain->bytes : a->bytes.n) && !a->err &&
	       req->info->access == OP_READ;
}

/* Nobody else would learn that old values are still there. */
static __attribute__((cold, noinline)) void client_log_unheard_flush(const struct request *req,
								     const struct answer *a)
{
	if (req->info != &mc_ops[MC_FLUSH_ALL]) return;
	const enum err e = a->err ? a->err : a->part_err;
	log_warn("pool %s: a flush_all with noreply has failed: %s", req->pool->spec->name,
		 e ? err_text(e) : "a server has refused it");
}

/* memcached's flag q: misses of reads and successes of writes are not sent. */
static bool client_is_quiet(const struct request *req, const struct answer *a)
{
	if (req->flags & REQ_NOREPLY) {
		if (a->kind == REPLY_ERROR || a->err) client_log_unheard_flush(req, a);
		return true;
	}
	if (req->pool->codec->protocol == PROTOCOL_REDIS) return true; /* client_mute_later() */
	bool reads = req->info->access == OP_READ;
	if (a->err) return reads && req->pool->spec->on_error == ON_ERROR_MISS;
	return a->kind == (reads ? REPLY_MISS : REPLY_HIT);
}

/* -ERR, CLIENT_ERROR, SERVER_ERROR, ERROR */
static bool is_error(const struct server_pool *pool, struct slice reply)
{
	if (pool->codec->protocol == PROTOCOL_REDIS) return slice_begins(reply, SLICE("-"));
	return (reply.n > 6 && reply.p[6] == '_') || slice_begins(reply, SLICE("ERROR"));
}

/* For the client's user, and for Redis' INFO. `info` may be NULL. */
static void client_count_error(struct client_conn *c, const struct server_pool *pool,
			       const struct op_info *info, struct slice text)
{
	client_count_for_user(c, USER_errors, 1);
	if (info && pool->codec->protocol == PROTOCOL_REDIS && is_error(pool, text))
		error_counts_add(pool->stats, c->worker->core.index, info->id, text);
}

static __attribute__((noinline)) void client_on_failure(struct client_conn *c,
							const struct request *req, enum err e)
{
	metric_add(&client_pool_slot(c, req->pool)->m[POOL_forward_error], 1);
	faults_count_pool(req->pool->stats, c->worker->core.index, fault_of_error(e));
	refusals_record_error(req->pool->stats->refusals, e);
	/* The server was down or not in the pool when HELLO 3 was accepted. On its next connection
	 * the client is refused, and can use RESP2. */
	if (e == ERR_NO_RESP3) client_stop_reading(c);
}

/* A command for all servers has its failure in `part_err`, and EXEC after WATCH only as a text. */
static bool is_outage(const struct answer *a)
{
	const enum err e = a->err ? a->err : a->part_err;
	if (e) return err_is_unconfirmed(e) || err_is_not_run(outcome_of_unsent(e));
	return !a->server && (slice_begins(a->bytes, SLICE("-TRYAGAIN ")) ||
			      slice_begins(a->bytes, SLICE("-UNCONFIRMED ")));
}

/* True if a later pop has its element already. */
static bool has_later_element(const struct client_conn *c, const struct request *req)
{
	while (req != c->last) {
		req = req->client_next;
		const bool has_reply = req->short_reply_n > 0 || req->out.bytes > 0;
		const bool pops = outcome_is_pop(req->info) || req->info->local == LOCAL_WAIT;
		if ((req->flags & REQ_DONE) && has_reply && pops) return true;
	}
	return false;
}

/* The requests behind `req` get no reply. As for a client that has given up, those that wait are
 * dropped, and popped elements go back. */
static void client_mute_later(struct client_conn *c, struct request *req)
{
	if (req == c->last) return;
	while (req != c->last) {
		req = req->client_next;
		req->flags |= REQ_QUIET;
		if (!(req->flags & REQ_DONE)) continue;
		c->held -= req->out.bytes;
		req->short_reply_n = 0;
		outq_clear(&c->worker->core.bufs, &req->out);
	}
	client_depart(c);
	if (c->has_left) departure_give_up(&c->worker->core, c->id);
}

/* `on_error: close`. True: the client gets the end of its connection in place of this error. */
static __attribute__((cold, noinline)) bool
client_ends_on_error(struct client_conn *c, struct request *req, const struct answer *a)
{
	if (req->pool->spec->on_error != ON_ERROR_CLOSE || (req->flags & REQ_QUIET) ||
	    !is_outage(a) || has_later_element(c, req))
		return false;
	client_mute_later(c, req);
	client_stop_reading(c);
	return true;
}

/* Write the reply into `q`: the client's output if it is this request's turn, else the request's
 * own. */
static void client_write_answer(struct client_conn *c, struct request *req, const struct answer *a,
				struct outq *q)
{
	struct core *core = &c->worker->core;
	if ((req->flags & (REQ_NOREPLY | REQ_QUIET)) && client_is_quiet(req, a)) return;
	size_t n = a->chain ? a->chain->bytes : a->bytes.n;
	/* A long read checks the limit itself, because an error has to end it. */
	enum err e = client_must_drop_reply(c, req, a) && !c->long_read ? ERR_NOMEM : a->err;
	/* It is sent in this turn. Otherwise it waits for earlier replies, or for the client to
	 * read. */
	bool leaves = q == &c->out && !(c->flags & CLIENT_BLOCKED);
	if (e) {
		/* A good reply has turned into an error: client_count_answer() has not seen that.
		 */
		if (a->err && a->kind != REPLY_ERROR) client_on_failure(c, req, e);
		if (a->err && client_ends_on_error(c, req, a)) {
			client_count_for_user(c, USER_errors, 1);
			return;
		}
		if ((c->session.apart & APART_BINARY) &&
		    a->chain) { /* memcached/binary.c has written the error */
			client_count_for_user(c, USER_errors, 1);
			outq_move(&core->bufs, q, a->chain, client_chunk(q));
			return;
		}
		scratch_clear(&core->text);
		req->pool->codec->encode_failure(req->info, e, a->server, req->pool->on_failure,
						 req->key_count, &core->text);
		if (is_error(req->pool, scratch_slice(&core->text)))
			client_count_error(c, req->pool, req->info, scratch_slice(&core->text));
		outq_copy(&core->bufs, q, core->text.p, core->text.n, client_chunk(q));
	} else if (a->chain) {
		outq_move(&core->bufs, q, a->chain, client_chunk(q));
		if (!leaves) outq_settle(&core->bufs, q, client_chunk(q));
	} else {
		bool refer = n >= BUF_REF_MIN && a->buf && (leaves || buf_is_fair(a->buf, n));
		outq_put(&core->bufs, q, refer ? a->buf : NULL, a->bytes,
			 q == &c->out ? client_chunk(q) : n);
	}
}

/* The reply has to wait for earlier ones. */
static void client_hold_answer(struct client_conn *c, struct request *req, const struct answer *a)
{
	const bool whole = !a->err && !a->chain &&
			   (!(req->flags & (REQ_NOREPLY | REQ_QUIET)) ||
			    (!(req->flags & REQ_NOREPLY) && !client_is_quiet(req, a)));
	if (whole && a->bytes.n > 0 && a->bytes.n <= sizeof(req->short_reply)) {
		copy_short(req->short_reply, a->bytes.p, a->bytes.n);
		req->short_reply_n = (uint8_t)a->bytes.n;
	} else {
		client_write_answer(c, req, a, &req->out);
	}
}

static void client_describe(const struct client_conn *c, struct notable_client *out)
{
	const int fd = io_watch_fd(&c->watch);
	const struct session_names *names = c->session.names;
	struct ucred process;
	*out = (struct notable_client){ .address.len = sizeof(out->address.ss) };
	if (io_peer_addr(fd, (struct sockaddr *)&out->address.ss, &out->address.len) != 0)
		out->address.len = 0;
	if (out->address.ss.ss_family == AF_UNIX && io_peer_process(fd, &process) == 0)
		out->pid = process.pid;
	if (names && names->name) strlcpy(out->name, names->name, sizeof(out->name));
	if (c->session.user)
		strlcpy(out->user, redis_user_name(c->session.user), sizeof(out->user));
}

/* The request is slow, or a sample. */
static __attribute__((cold, noinline)) void
client_note_answer(const struct client_conn *c, const struct request *req, const struct answer *a)
{
	struct core *core = &c->worker->core;
	struct notable_client client;
	if (req->is_sample) request_note_server(req, a);
	if (core_now(core) - req->start_us < core->inspection.slow_us ||
	    !request_count_slow(core, req, a, c->id, &c->worker->noted_slow))
		return;
	client_describe(c, &client);
	request_note_slow(core, req, a, &client);
}

static __attribute__((cold, noinline)) void
client_note_large(const struct client_conn *c, const struct request *req, const struct answer *a)
{
	struct notable_client client;
	client_describe(c, &client);
	request_note_large_reply(&c->worker->core, req, a, &client);
}

/* Guess how large the next replies will be. The guess grows at once and shrinks slowly, as a client
 * that asked for large values may do so again. Errors of the proxy do not count. */
static inline __attribute__((always_inline)) void client_learn_size(struct client_conn *c, size_t n,
								    size_t keys)
{
	if (keys > 1 && n < keys * KEY_BYTES) n = keys * KEY_BYTES;
	uint8_t bits = (uint8_t)(64 - __builtin_clzll(n | 1));
	if (bits == c->reply_bits) return;
	if (bits > c->reply_bits) {
		uint8_t *large = &c->worker->large_bits[c->listener];
		c->reply_bits = bits;
		if (bits > FIRST_BITS && bits > *large) *large = bits;
	} else if (c->reply_bits > REPLY_BITS_UNSURE) {
		c->reply_bits = (uint8_t)((c->reply_bits + 3 * REPLY_BITS_UNSURE) / 4);
	} else if ((core_random(&c->worker->core) & 7) == 0) {
		c->reply_bits--;
	}
}

static __attribute__((cold, noinline)) void
client_on_error(struct client_conn *c, struct request *req, const struct answer *a)
{
	if (!a->err && client_ends_on_error(c, req, a)) req->flags |= REQ_NOREPLY;
	if (req->info->access == OP_READ)
		metric_add(&client_pool_slot(c, req->pool)->m[POOL_failed_reads], req->key_count);
	if (c->tracking && req->info->access == OP_WRITE) c->worker->hooks->on_failed_write(c);
	if (a->err) {
		client_on_failure(c, req, a->err);
		return;
	}
	const struct seg *first = a->chain ? a->chain->head : NULL;
	const struct slice text =
	    first ? (struct slice){ first->buf->data + first->off, first->len } : a->bytes;
	/* The proxy words this error itself when a key cannot be moved. */
	const bool is_stuck = req->pool->in_transition && slice_begins(text, SLICE("-TRYAGAIN "));
	const enum fault f = is_stuck ? FAULT_MOVING : fault_of_reply(text);
	faults_count_pool(req->pool->stats, c->worker->core.index,
			  f != FAULT_NONE ? f : fault_of_error(a->part_err));
	client_count_error(c, req->pool, req->info, text);
	if (!a->server) refusals_record_reply(req->pool->stats->refusals, text);
	client_learn_size(c, a->chain ? a->chain->bytes : a->bytes.n, req->key_count);
}

/* A read of several keys, of which the reply lacks some. */
static __attribute__((noinline)) void
client_count_gaps(struct client_conn *c, const struct request *req, const struct answer *a)
{
	const uint32_t counted = a->hits ? a->hits : 1;
	const enum pool_metric gaps = a->part_err ? POOL_failed_reads : POOL_batch_misses;
	if (a->part_err) client_on_failure(c, req, a->part_err); /* `on_error: miss` hides it */
	if (req->info->merge == MERGE_VALUES || req->info->merge == MERGE_ARRAY)
		metric_add(&client_pool_slot(c, req->pool)->m[gaps], req->key_count - counted);
}

static void client_count_answer(struct client_conn *c, struct request *req, const struct answer *a)
{
	struct pool_slot *slot = client_pool_slot(c, req->pool);
	uint64_t took_us = core_now(&c->worker->core) - req->start_us;
	if (took_us >= c->worker->core.inspection.slow_us || req->is_sample)
		client_note_answer(c, req, a);
	hist_record(&slot->latency, took_us);
	metric_add(&slot->command_us[req->info->id], took_us);
	if (a->kind == REPLY_ERROR) {
		client_on_error(c, req, a);
		return;
	}
	const size_t bytes = a->chain ? a->chain->bytes : a->bytes.n;
	if (bytes >= c->worker->core.inspection.large_bytes) client_note_large(c, req, a);
	client_learn_size(c, bytes, req->key_count);
	if (req->info->access != OP_READ) return;
	if (a->kind == REPLY_MISS) metric_add(&slot->m[POOL_misses], 1);
	else metric_add(&slot->m[POOL_hits], a->hits ? a->hits : 1);
	if (req->key_count > 1 && a->hits < req->key_count) client_count_gaps(c, req, a);
}

/* Replies whose turn has come, because the one before was just written. */
static void client_write_ready(struct client_conn *c)
{
	struct request *req;
	while ((req = client_oldest(c)) && (req->flags & REQ_DONE)) {
		client_pop(c);
		c->held -= req->out.bytes + sizeof(*req);
		if (req->short_reply_n > 0)
			outq_copy(&c->worker->core.bufs, &c->out, req->short_reply,
				  req->short_reply_n, client_chunk(&c->out));
		else outq_move(&c->worker->core.bufs, &c->out, &req->out, client_chunk(&c->out));
		request_drop(&c->worker->core, req);
	}
}

/* The bottom frame of every request of a client. */
void client_on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	struct client_conn *c = f->owner;
	c->in_flight--;
	client_count_answer(c, req, a);
	if (client_oldest(c) == req) {
		client_write_answer(c, req, a, &c->out);
		client_pop(c);
		request_drop(&c->worker->core, req);
		client_write_ready(c);
	} else {
		client_hold_answer(c, req, a);
		req->flags |= REQ_DONE;
		/* The reply may wait long for its turn. Until then the request must not keep an old
		 * topology in use. */
		if (!(req->flags & REQ_QUEUED)) request_leave_view(req);
		c->held += req->out.bytes + sizeof(*req);
	}
	client_mark_dirty(c);
}

void client_say(struct client_conn *c, const struct op_info *info, struct slice text)
{
	const struct route *entry = worker_entry(c->worker, c->listener);
	if (entry && is_error(entry->pool, text)) {
		client_count_error(c, entry->pool, info, text);
		refusals_record_reply(entry->pool->stats->refusals, text);
	}
	if (!(c->session.muted & MUTED)) client_push_text(c, info, text);
}

void client_push_text(struct client_conn *c, const struct op_info *info, struct slice text)
{
	struct core *core = &c->worker->core;
	if (text.n == 0) return;
	if (!c->last) {
		outq_copy(&core->bufs, &c->out, text.p, text.n, client_chunk(&c->out));
	} else {
		struct request *req = request_new(core, info);
		req->flags |= REQ_DONE;
		outq_copy(&core->bufs, &req->out, text.p, text.n, text.n);
		c->held += text.n + sizeof(*req);
		client_push(c, req);
	}
	client_mark_dirty(c);
}

/* True if the request is not answered yet, and may have published a message. */
static bool may_be_publishing(const struct request *req)
{
	return !(req->flags & REQ_DONE) && (req->info->scripts || req->info->id == RESP_EXEC ||
					    req->info->local == LOCAL_PUBLISH);
}

/* Where a message goes with RESP3, which may come between any two replies. But it never comes
 * before the reply that confirms the subscription, nor before the reply to the request that
 * published it. */
static struct outq *client_message_queue(struct client_conn *c)
{
	struct request *before = NULL, *req = client_oldest(c);
	for (; req; req = client_next(c, req))
		if (req->info->local == LOCAL_SUBSCRIBE || may_be_publishing(req)) before = req;
	if (!before) return &c->out;
	if (before->info->local == LOCAL_SUBSCRIBE) return &before->out;
	req = request_new(&c->worker->core, &resp_command_at(RESP_SUBSCRIBE)->op);
	req->flags |= REQ_DONE;
	req->client_next = before->client_next;
	before->client_next = req;
	if (c->last == before) c->last = req;
	c->held += sizeof(*req);
	return &req->out;
}

static void client_put_message(struct client_conn *c, struct outq *q, struct slice message,
			       struct buf *in)
{
	bool leaves = q == &c->out && !(c->flags & CLIENT_BLOCKED);
	bool refer = leaves || buf_is_fair(in, message.n);
	outq_put(&c->worker->core.bufs, q, refer ? in : NULL, message, client_chunk(q));
}

/* One Redis lets 32 MB wait for a subscriber. The default gives that much. */
static uint64_t client_messages_max_bytes(const struct client_conn *c)
{
	return MESSAGES_FACTOR * (uint64_t)worker_limits(c->worker)->client_output_max_bytes;
}

void client_pass_message(struct client_conn *c, struct slice message, struct buf *in)
{
	struct core *core = &c->worker->core;
	if (c->flags & CLIENT_CLOSING) return;
	client_count(c, POOL_messages, 1);
	size_t unread = c->out.bytes + c->held; /* without this one, which may be large */
	if (c->session.resp == 3) {
		struct outq *q = client_message_queue(c);
		outq_copy(&core->bufs, q, ">", 1, client_chunk(q));
		client_put_message(c, q, (struct slice){ message.p + 1, message.n - 1 }, in);
		if (q != &c->out) c->held += message.n;
	} else if (!c->last) {
		client_put_message(c, &c->out, message, in);
	} else {
		client_push_text(c, c->last->info, message);
	}
	client_mark_dirty(c);
	if (unread <= client_messages_max_bytes(c) && !client_is_over_limit(c, unread)) return;
	log_warn("client %u closed: it has subscribed, and does not read %zu bytes of messages",
		 c->id, unread);
	client_count(c, POOL_subscribers_closed, 1);
	client_close(c);
}

/* --- closing ------------------------------------------------------------------------------- */

static void client_free(struct garbage *g)
{
	struct client_conn *c =
	    (struct client_conn *)((char *)g - offsetof(struct client_conn, garbage));
	freelist_put(&c->worker->client_pool, c);
}

static void client_forget_requests(struct client_conn *c)
{
	while (c->last) {
		struct request *req = client_oldest(c);
		client_pop(c);
		req->holds_departure = c->has_left && (req->flags & REQ_QUEUED);
		if (req->holds_departure) departure_ref(&c->worker->core, c->id);
		request_drop(&c->worker->core, req);
	}
	if (c->has_left) departure_unref(&c->worker->core, c->id);
}

static void client_forget_input(struct client_conn *c)
{
	if (c->in) buf_unref(c->in);
	c->in = NULL;
	ahead_drop(&c->worker->core, &c->ahead);
}

void client_depart(struct client_conn *c)
{
	struct core *core = &c->worker->core;
	if (!client_end_matters(c)) return;
	departure_begin(core, c->id, client_waited_us(c));
	c->has_left = true;
	retry_queues_on_departure(core);
	flows_on_departure(core);
}

bool client_has_timed_out(const struct client_conn *c)
{
	struct core *core = &c->worker->core;
	return c->has_left && departure_has_given_up(core, c->id) &&
	       !departure_was_at_once(core, c->id);
}

bool client_awaits_write(const struct client_conn *c)
{
	for (const struct request *req = client_oldest(c); req; req = client_next(c, req))
		if (!(req->flags & REQ_DONE) && req->info->access != OP_READ &&
		    !outcome_is_pop(req->info))
			return true;
	return false;
}

void client_close(struct client_conn *c)
{
	if (c->flags & CLIENT_DEAD) return;
	struct worker *w = c->worker;
	client_depart(c);
	c->flags |= CLIENT_DEAD;
	LIST_REMOVE(c, all);
	io_watch_stop(&c->watch);
	io_close(io_watch_fd(&c->watch));
	w->hooks->end_commands(c);
	client_forget_requests(c);
	outq_clear(&c->worker->core.bufs, &c->out);
	client_forget_input(c);
	session_fini(&c->session);
	const struct route *entry = worker_entry(w, c->listener);
	if (entry) metric_sub(&client_pool_slot(c, entry->pool)->m[POOL_client_connections], 1);
	w->entry_clients[c->listener]--;
	__atomic_sub_fetch(&w->shared->listener_clients[c->home], 1, __ATOMIC_RELAXED);
	__atomic_sub_fetch(&w->client_count, 1, __ATOMIC_RELAXED);
	/* It may stand in a list of this turn; clients_flush() passes it over. */
	core_discard(&c->worker->core, &c->garbage, client_free);
}

void client_stop_reading(struct client_conn *c)
{
	c->worker->hooks->end_wait(c);
	c->flags |= CLIENT_CLOSING;
	client_forget_input(c);
	c->skip = 0;
	client_watch(c);
	client_mark_dirty(c);
}

/* --- requests ------------------------------------------------------------------------------ */

__attribute__((cold, noinline)) void client_inspect(struct client_conn *c,
						    const struct route *entry, struct request *req)
{
	char name[NET_NAME_MAX];
	struct core *core = &c->worker->core;
	const uint32_t weight = sample_weight(core);
	const bool is_large = req->cmd->consumed >= core->inspection.large_bytes;
	struct notable_client client;
	if (weight > 0 || is_large) client_describe(c, &client);
	if (weight > 0) request_sample(core, entry, req, &client, weight);
	if (is_large) request_note_large(core, entry, req, &client);
	if (!c->worker->core.inspection.traces) return;
	net_peer_name(io_watch_fd(&c->watch), name);
	c->traced |= trace_begin(&c->worker->core, req, c->id, name);
}

void client_look_again(struct client_conn *c)
{
	client_mark_dirty(c);
}

void client_pause(struct client_conn *c)
{
	c->flags |= CLIENT_PAUSED;
	client_count(c, POOL_paused, 1);
	client_watch(c);
	/* Its end, or the rest of its pipeline, may have been told already. */
	if (c->waiter || (c->flags & CLIENT_BLOCKED) || client_end_matters(c))
		io_watch_again(&c->watch);
}

void client_unread(struct client_conn *c, struct slice request)
{
	const size_t later = c->in ? c->in->len : 0;
	struct buf *in = buf_get(&c->worker->core.bufs, request.n + later);
	memcpy(in->data, request.p, request.n);
	if (c->in) {
		memcpy(in->data + request.n, c->in->data, later);
		buf_unref(c->in);
	}
	in->len = (uint32_t)(request.n + later);
	memset(in->note, 0, sizeof(in->note));
	in->since_s = client_now_s(c);
	c->in = in;
	client_pause(c);
	client_mark_dirty(c);
}

void client_enter(struct client_conn *c, uint16_t listener)
{
	struct worker *w = c->worker;
	const struct route *from = worker_entry(w, c->listener), *to = worker_entry(w, listener);
	if (from) metric_sub(&client_pool_slot(c, from->pool)->m[POOL_client_connections], 1);
	if (to) metric_add(&client_pool_slot(c, to->pool)->m[POOL_client_connections], 1);
	w->entry_clients[c->listener]--;
	w->entry_clients[listener]++;
	c->listener = listener;
	/* What it has sent already is for the new pool: parse it anew. */
	client_pause(c);
	client_mark_dirty(c);
}

__attribute__((cold)) void client_refuse(struct client_conn *c, const struct route *entry,
					 enum parse_result r, const struct command *cmd,
					 size_t skip)
{
	if (entry) {
		metric_add(&client_pool_slot(c, entry->pool)->m[POOL_client_protocol_err], 1);
		metric_add(&client_pool_slot(c, entry->pool)->m[POOL_client_err], 1);
	}
	if (!(c->session.apart & APART_BINARY))
		log_debug("client %u: %.*s", c->id, cmd->error.n > 2 ? (int)cmd->error.n - 2 : 0,
			  cmd->error.p);
	if (entry && cmd->head.n > 0) {
		struct request *req = client_request(c, entry, cmd, NULL);
		req->flags |= REQ_NOREPLY;
		req->outlives_client = true;
		route_send(entry, req);
	}
	if (!(cmd->flags & CMD_NOREPLY)) client_say(c, cmd->info, cmd->error);
	if (r == PARSE_SKIP) c->skip = (uint32_t)skip;
	if (r == PARSE_FATAL) client_stop_reading(c);
}

void worker_look_at_paused(struct worker *w)
{
	struct client_conn *c;
	LIST_FOREACH (c, &w->clients, all)
		if (c->flags & CLIENT_PAUSED) client_look_again(c);
}
