#include "proxy/server/conn/conn.h"

#include <errno.h>
#include <stdlib.h>

#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/net/net.h"
#include "proxy/core/inbuf.h"
#include "proxy/core/trace.h"
#include "proxy/server/base/database_lanes.h"
#include "proxy/server/base/dest_facts.h"
#include "proxy/server/base/dest_signals.h"
#include "proxy/server/base/host_name.h"
#include "proxy/server/base/open_writes.h"
#include "proxy/server/conn/conn_abandoned.h"
#include "proxy/server/conn/conn_async.h"
#include "proxy/server/conn/conn_errors.h"
#include "proxy/server/conn/conn_expiry.h"
#include "proxy/server/conn/conn_gutter.h"
#include "proxy/server/conn/conn_socket.h"
#include "proxy/server/conn/handshake.h"
#include "proxy/server/conn/late_writes.h"
#include "proxy/stats/faults.h"

enum {
	CONN_IOV = 64,
	UNREACHABLE_US = 500000, /* between two tries to reach a host in a short break */
	TURN_BYTES = 128 * 1024, /* of one server, before it is the turn of the others */
};

/* --- opening ------------------------------------------------------------------------------- */

static void conn_on_event(int fd, short what, void *owner);

/* For a connection that has sent no request yet. The new socket is opened at the end of the turn,
 * when no event of the old one can come any more. */
static void conn_retry(struct conn *c)
{
	conn_disconnect(c);
	conn_drop_server_id(c);
	reply_resume_reset(&c->resume);
	c->tag = 0;
	c->redis.label_due_us = c->deadline_us = 0;
	conn_set_state(c, CONN_RETRYING);
	conn_mark_dirty(c);
}

/* The same, from the first address on. */
static void conn_restart(struct conn *c)
{
	dial_begin(&c->dial);
	conn_retry(c);
}

/* True: the connection waits for a lookup of its server's name. */
static bool conn_await_lookup(struct conn *c)
{
	const uint64_t until_us =
	    dial_wait(&c->dial, c->dest->server, conn_connect_timeout_ms(c) * 1000ull);
	if (!until_us) return false;
	if (conn_fd(c) >= 0) conn_watch(c, IO_NONE);
	c->deadline_us = until_us;
	conn_set_state(c, CONN_RESOLVING);
	return true;
}

static void conn_on_connected(struct conn *c)
{
	struct dest *d = c->dest;
	dial_on_connected(&c->dial);
	conn_socket_on_connected(c);
	if (c->gutter) conn_report(c, CONN_HAS_CONNECTED);
	if (conn_await_lookup(c)) return;
	if (d->server->name) {
		if (!host_name_on_connected(d->server->name, &c->dial.addr)) conn_restart(c);
		d->address_skip = 0;
		conn_report(c, CONN_HAS_ADDRESS);
		if (c->state == CONN_RETRYING) return;
		conn_socket_hold_name(c);
		c->deadline_us = core_now(c->core) + conn_connect_timeout_ms(c) * 1000ull;
	}
	conn_watch(c, IO_READ);
	handshake_begin(c);
}

/* Connect to the next address that does not fail at once. Other than ERR_NONE: there is none. */
static enum err conn_dial(struct conn *c)
{
	const struct dest *d = c->dest;
	bool pending = false;
	if (c->dial.tried == 0 && conn_await_lookup(c)) return ERR_NONE;
	const enum err e = conn_socket_open(c, conn_on_event, &pending);
	if (e != ERR_NONE) return e;
	/* A silent address leaves half of the time to the next one. */
	c->deadline_us = core_now(c->core) +
			 conn_connect_timeout_ms(c) * (dial_has_more(&c->dial) ? 500ull : 1000ull);
	/* With a name the owner's state may change next, which our caller does not expect. */
	if (pending || d->server->name) {
		conn_set_state(c, CONN_CONNECTING);
		conn_watch(c, IO_WRITE);
	} else {
		conn_on_connected(c);
	}
	return ERR_NONE;
}

/* The lookup is there, or the wait for it or for the end of the turn is over. */
void conn_go_on(struct conn *c)
{
	enum err e = ERR_NONE;
	if (conn_fd(c) >= 0) conn_on_connected(c);
	else e = conn_dial(c);
	if (e != ERR_NONE) conn_close(c, e);
}

/* True if the connection goes on trying to open in a short break. Reads count too: else they would
 * mark the server down for the writes that follow. conn_is_too_late() ends the tries. */
static bool conn_is_patient(const struct conn *c)
{
	return dest_write_extra_us(c->dest) > 0 && c->head != NULL && c->dest->probe != c;
}

/* The network says at once that the host is out of reach. That counts as a connect timeout, after a
 * pause. */
static void conn_await_route(struct conn *c)
{
	conn_socket_close(c);
	c->deadline_us = core_now(c->core) + UNREACHABLE_US;
}

void conn_on_connect_error(struct conn *c, enum err e)
{
	const bool has_more = dial_has_more(&c->dial);
	conn_count(c, SERVER_connect_err, 1);
	dial_on_failure(&c->dial, e);
	if (has_more) {
		conn_retry(c);
	} else if ((e == ERR_CONNECT_TIMEOUT || e == ERR_TIMEOUT) && conn_is_patient(c)) {
		conn_restart(c);
		conn_report_failure(c->dest, SIGN_COUNTED, ERR_TIMEOUT, 1);
	} else {
		conn_close(c, c->dial.error);
	}
}

struct conn *conn_open(struct dest *d, uint32_t lane, enum err *err_out)
{
	struct conn *c = xcalloc(1, sizeof(*c));
	c->dest = d;
	c->core = d->core;
	conn_socket_init(c);
	c->lane = lane;
	c->redis.database = database_of_lane(d, lane);
	c->tail = &c->head;
	c->inspects_requests = d->pool->has_local_cache || d->pool->slots;
	c->handshake = handshake_new();
	c->gutter = conn_gutter_new(d);
	dial_begin(&c->dial);
	const enum err e = conn_dial(c);
	if (e != ERR_NONE) {
		*err_out = e;
		conn_free(&c->garbage);
		return NULL;
	}
	conn_count(c, SERVER_server_connections, 1);
	conn_confirm_begin(c, conn_deliver_at);
	return c;
}

void conn_follow_name(struct conn *c, const struct address_list *addresses)
{
	const bool is_listed = address_list_has(addresses, &c->dial.addr);
	if (conn_fd(c) < 0 || (is_listed && net_addr_equal(&addresses->items[0], &c->dial.addr)))
		return;
	if (c->state == CONN_READY && addresses->count == 0) return;
	if (c->state == CONN_READY) conn_retire(c, CONN_OWED_US);
	else if (c->state == CONN_GREETING || !is_listed) conn_restart(c);
}

/* --- breaking ------------------------------------------------------------------------------ */

/* A server may close an idle connection at the moment when it is needed again. If no byte of the
 * waiting requests has been sent, another connection can carry them. */
static bool conn_move_queue(struct conn *c)
{
	if (c->state != CONN_READY || !c->carried || !c->head ||
	    dest_lane_is_own(c->dest, c->lane) || c->head->queued_at != c->sent_bytes)
		return false;
	struct conn *fresh = c->core->conns.events->reopen(c);
	if (!fresh) return false;
	if (c->tag) conn_tag_queue(c);
	fresh->head = c->head;
	fresh->tail = c->tail;
	fresh->cursor = c->cursor;
	fresh->was_late = c->was_late;
	fresh->has_direct = c->has_direct;
	late_writes_move(c, fresh);
	fresh->count = c->count;
	fresh->unsent = c->unsent;
	fresh->out = c->out;
	fresh->queued_bytes = c->queued_bytes;
	fresh->sent_bytes = c->sent_bytes;
	fresh->writes = c->writes;
	c->writes = NULL;
	if (c->confirm) conn_confirm_move(c, fresh);
	c->out = (struct outq){ 0 };
	c->head = c->cursor = NULL;
	c->tail = &c->head;
	c->count = c->unsent = 0;
	conn_set_active(fresh, true);
	conn_mark_dirty(fresh);
	return true;
}

/* The connection is broken, by them or on the way. */
static void conn_break(struct conn *c, bool eof)
{
	const bool has_hung_up = eof || errno == ECONNRESET || errno == EPIPE;
	if (c->confirm) conn_confirm_settle(c);
	if (c->state == CONN_CLOSED) return;
	const bool was_dead =
	    !eof && c->state == CONN_READY && c->head && !c->in && c->read_us <= c->head->start_us;
	if (was_dead) dest_on_dead_conn(c->dest);
	if (!eof) conn_socket_recheck_name(c);
	if (has_hung_up) abandoned_remove(c->dest, conn_server_id(c));
	conn_count(c, eof ? SERVER_server_eof : SERVER_server_err, 1);
	enum err e = ERR_NONE;
	if (has_hung_up && !c->carried && handshake_on_hangup(c, &e)) {
		if (e != ERR_NONE) conn_close(c, e);
		else conn_restart(c);
		return;
	}
	dest_recheck_address(c->dest);
	bool idle = c->count == 0 && c->state != CONN_GREETING;
	if (eof) conn_report(c, CONN_GOT_EOF);
	if (c->carried) conn_report(c, CONN_HAS_BROKEN);
	conn_record_failure(c);
	const bool is_empty = idle || conn_move_queue(c);
	if (has_hung_up) late_writes_rule_out(c);
	conn_close(c, is_empty ? ERR_NONE : ERR_CLOSED);
}

/* --- sending ------------------------------------------------------------------------------- */

/* Tell the requests that have just left how long they had to wait. */
static __attribute__((cold, noinline)) void conn_end_stall(struct conn *c)
{
	uint32_t earlier = c->count - c->unsent;
	uint64_t now = core_now(c->core);
	c->stalled = false;
	for (struct request *req = c->head; req; req = req->dest_next) {
		if (earlier > 0) earlier--;
		else req->waited_us = (uint32_t)(now - req->start_us);
	}
}

/* Everything queued has left. */
static void conn_all_sent(struct conn *c)
{
	if (c->stalled) conn_end_stall(c);
	metric_sub(&c->dest->stats->m[SERVER_in_queue], c->unsent);
	conn_count(c, SERVER_out_queue, c->unsent);
	c->unsent = 0;
}

/* Also what hash_send() and dest_send() did in this turn: one look here costs less than one for
 * each request there. */
static __attribute__((cold, noinline)) void conn_trace_flush(const struct conn *c)
{
	const char *server = c->dest->server->spec->ring_name;
	for (const struct request *req = c->head; req; req = req->dest_next) {
		if (!(req->flags & REQ_TRACED) || req->queued_at < c->sent_bytes) continue;
		if (req->cmd) trace_line(req, "hash_send", "to server %s", server);
		trace_line(req, "dest_send", "%u requests wait for server %s", c->count, server);
		trace_line(req, "conn_flush", "%u requests leave together", c->unsent);
	}
}

static void conn_close_if_drained(struct conn *c)
{
	if (c->state != CONN_QUARANTINE || c->count > 0) return;
	abandoned_remove(c->dest, conn_server_id(c));
	conn_close(c, ERR_NONE);
	conn_report(c, CONN_HAS_DRAINED);
}

static __attribute__((noinline)) void conn_flush_confirmations(struct conn *c)
{
	conn_confirm_settle(c);
	conn_close_if_drained(c);
	if (c->state != CONN_CLOSED) conn_confirm_on_flush(c);
}

static void conn_flush(struct conn *c)
{
	if (c->confirm && c->state != CONN_CLOSED) conn_flush_confirmations(c);
	if (c->state == CONN_CLOSED) return;
	if (c->core->inspection.traces && c->state == CONN_READY) conn_trace_flush(c);
	if (c->state != CONN_READY && c->state != CONN_QUARANTINE) {
		const bool is_greeting = c->state == CONN_GREETING;
		conn_settle(c);
		c->stalled = true;
		if (c->state == CONN_RETRYING) conn_go_on(c);
		if (!is_greeting) return;
	}
	struct outq *q = c->state == CONN_GREETING ? handshake_output(c) : &c->out;
	while (q->bytes > 0) {
		struct iovec iov[CONN_IOV];
		int n = outq_iov(q, iov, CONN_IOV);
		ssize_t sent = io_writev(conn_fd(c), iov, n);
		if (sent < 0) {
			if (errno == EINTR) continue;
			if (errno == EAGAIN) {
				conn_settle(c);
				c->stalled = true;
				conn_watch(c, IO_READ | IO_WRITE);
				return;
			}
			/* First read the last replies, which may tell what has not run. */
			if (dest_can_fail_over(c->dest) && q == &c->out && c->count > c->unsent &&
			    (errno == EPIPE || errno == ECONNRESET)) {
				conn_watch(c, IO_READ);
				return;
			}
			conn_break(c, false);
			return;
		}
		if (q == &c->out) { /* a greeting is nobody's request */
			conn_count(c, SERVER_request_bytes, (uint64_t)sent);
			c->sent_bytes += (uint64_t)sent;
		}
		if (c->gutter && q == &c->out) conn_keep_sent(c, (size_t)sent);
		else outq_consume(&c->core->bufs, q, (size_t)sent);
	}
	conn_watch(c, IO_READ);
	if (c->state != CONN_GREETING) conn_all_sent(c);
}

void conns_flush(struct core *core)
{
	for (struct conn *c; (c = conns_take_dirty(core));) conn_flush(c);
}

/* --- receiving ----------------------------------------------------------------------------- */

static inline __attribute__((always_inline)) void conn_pop(struct conn *c, struct request *req)
{
	c->head = req->dest_next;
	if (!c->head) c->tail = &c->head;
	if (c->cursor == req) c->cursor = req->dest_next;
	c->count--;
	/* A server may answer before the last byte of what it refuses has left. */
	if (c->count < c->unsent) {
		c->unsent--;
		metric_sub(&c->dest->stats->m[SERVER_in_queue], 1);
	} else {
		metric_sub(&c->dest->stats->m[SERVER_out_queue], 1);
	}
	if (c->count > 0) return;
	conn_async_on_empty_queue(c);
	if (c->state == CONN_READY) conn_set_active(c, false);
}

static void conn_tag_answer(struct conn *c, const struct request *req, struct answer *a)
{
	struct scratch *out = &c->core->aside;
	a->tag = c->dest->pool->codec->protocol == PROTOCOL_REDIS ? dest_scan_tag(c->dest) : c->tag;
	if (!c->tag || a->kind != REPLY_HIT || !(req->info->tags & OP_TAGS_REPLY)) return;
	scratch_clear(out);
	c->dest->pool->codec->tag_reply(req->info, a->bytes, c->tag, out);
	a->bytes = scratch_slice(out);
	a->buf = NULL;
	if (req->ends) req->ends->known = false;
}

static __attribute__((cold, noinline)) void
conn_trace_reply(struct conn *c, struct request *req, size_t bytes, const struct reply *reply)
{
	static const char *const kinds[] = {
		[REPLY_HIT] = "hit", [REPLY_MISS] = "miss", [REPLY_ERROR] = "error"
	};
	request_trace(req, "conn_on_read", "from server %s", c->dest->server->spec->ring_name);
	request_trace(req, "codec->parse_reply", "%zu bytes: %s", bytes, kinds[reply->kind]);
	request_trace(req, "request_reply", "after %llu us%s",
		      (unsigned long long)(core_now(c->core) - req->start_us),
		      req->flags & REQ_EXPIRED	 ? ", too late"
		      : req->flags & REQ_AWAITED ? ""
						 : ", and the client is gone");
}

/* True: it came too late, and is dropped, but for requests that want it. */
static __attribute__((cold, noinline)) bool conn_deliver_rare(struct conn *c, struct request *req,
							      struct slice bytes,
							      const struct reply *reply)
{
	if (req->flags & REQ_TRACED) conn_trace_reply(c, req, bytes.n, reply);
	if (!(req->flags & REQ_EXPIRED)) return false;
	conn_count(c, SERVER_late_replies, 1);
	if (c->gutter && reply->kind != REPLY_ERROR) conn_record_late(c, req, bytes);
	late_writes_on_reply(c, req);
	conn_count_resolved(c);
	if (!(req->flags & REQ_AWAITED) || !req->wants_late) {
		request_unqueue(c->core, req);
		return true;
	}
	req->flags &= (uint8_t)~REQ_QUEUED;
	request_reply(req, &(struct answer){ .bytes = bytes,
					     .kind = reply->kind,
					     .server = c->dest->server->spec->ring_name });
	return true;
}

static inline __attribute__((always_inline)) void
conn_deliver(struct conn *c, struct slice bytes, struct buf *buf, const struct reply *reply)
{
	struct request *req = c->head;
	struct core *core = c->core;
	conn_pop(c, req);
	conn_count(c, SERVER_responses, 1);
	if (!conn_is_awaited(req)) conn_async_on_reply(c, bytes.n);
	if (reply->kind == REPLY_ERROR) {
		struct slice error = bytes;
		req = conn_on_error_reply(c, req, &error);
		if (error.p != bytes.p) buf = NULL;
		bytes = error;
	}
	/* One look for what is rare. */
	if (req->flags & (REQ_EXPIRED | REQ_TRACED) && conn_deliver_rare(c, req, bytes, reply))
		return;
	/* A server that loads its data answers with errors that clients understand. It counts as
	 * down only where the pool can go on without it. */
	if (reply->unhealthy && dest_policy(c->dest)->ejects)
		conn_report_failure(c->dest, SIGN_COUNTED, ERR_UNFIT, 1);
	else if (c->dest->sees_replies)
		core->conns.events->on_reply(c->dest, req, bytes, reply->hits);
	c->carried = true;
	core->conns.in_flight--;
	core->turn.replies++;
	hist_record(&c->dest->stats->latency, core_now(core) - req->start_us);
	if (!(req->flags & REQ_AWAITED)) {
		request_unqueue(core, req);
		return;
	}
	req->flags &= (uint8_t)~REQ_QUEUED;
	struct answer a = { .bytes = bytes,
			    .buf = buf,
			    .kind = reply->kind,
			    .hits = reply->hits,
			    .server = c->dest->server->spec->ring_name };
	if (req->flags & REQ_TAGGED) conn_tag_answer(c, req, &a);
	if (reply->has_empty) core->routes.on_empty_value(c->dest, req, &a);
	else request_reply(req, &a);
}

void conn_deliver_at(struct conn *c, struct request **link, struct slice bytes, struct buf *buf,
		     const struct reply *reply)
{
	struct request *req = *link;
	if (link != &c->head) { /* it becomes the oldest */
		*link = req->dest_next;
		if (c->cursor == req) c->cursor = req->dest_next;
		if (c->tail == &req->dest_next) c->tail = link;
		req->dest_next = c->head;
		c->head = req;
	}
	conn_deliver(c, bytes, buf, reply);
	if (c->writes) open_writes_settle(c->writes, c->head);
}

/* Cut one reply off data[0..n). Returns its length, or 0 when it is incomplete or when the
 * connection was closed because it cannot be trusted. `confirms` is a constant, so that connections
 * without conn.confirm test nothing for each reply. */
static inline __attribute__((always_inline)) size_t
conn_parse_one(struct conn *c, struct buf *b, const char *data, size_t n, bool confirms)
{
	bool greeting = c->state == CONN_GREETING;
	struct request *req = confirms ? conn_next_answered(c) : c->head;
	const struct op_info *info = greeting ? handshake_awaited(c) : req ? req->info : NULL;
	/* A reply cannot come before its request was sent. */
	if (!info || (!greeting && req->queued_at >= c->sent_bytes)) {
		log_warn("server %s sent %zu bytes that answer no request",
			 c->dest->server->spec->ring_name, n);
		faults_record_reply(c->dest->server->stats, (struct slice){ data, n });
		conn_close(c, ERR_DESYNC);
		return 0;
	}
	struct reply reply = { 0 };
	const struct slice sent = greeting ? SLICE("") : req->sent;
	c->resume.ends = greeting ? NULL : req->ends;
	enum parse_result r =
	    c->dest->pool->codec->parse_reply(info, sent, data, n, &c->resume, &reply);
	if (r == PARSE_NEED) {
		if (!greeting && conn_should_give_up(c, req, n)) {
			log_warn("server %s: connection closed, as clients do not wait for its "
				 "large replies",
				 c->dest->server->spec->ring_name);
			conn_close(c, ERR_LATE);
			return 0;
		}
		size_t least = c->resume.base.need > n ? c->resume.base.need : n + 1;
		if (least <= c->core->reply_max) return 0;
		log_warn("server %s: a reply of %zu bytes or more is over the limit",
			 c->dest->server->spec->ring_name, least);
		conn_close(c, ERR_REPLY_TOO_LARGE);
		return 0;
	}
	if (r != PARSE_OK) {
		log_warn("server %s sent an invalid reply to %s", c->dest->server->spec->ring_name,
			 info->name);
		conn_close(c, ERR_DESYNC);
		return 0;
	}
	reply_resume_reset(&c->resume);
	struct slice bytes = { data, reply.n };
	if (!greeting) {
		if (confirms) conn_confirm_on_reply(c, req, bytes, b, &reply);
		else conn_deliver(c, bytes, b, &reply);
		if (reply.close) conn_close(c, c->count > 0 ? ERR_CLOSED : ERR_NONE);
	} else {
		enum err e = handshake_on_reply(c, bytes, &reply);
		if (e != ERR_NONE) conn_close(c, e);
		if (e != ERR_NONE) return 0;
	}
	return reply.n;
}

static void conn_on_end(struct conn *c, ssize_t got)
{
	if (got < 0 && (errno == EAGAIN || errno == EINTR)) return;
	conn_break(c, got == 0);
}

static bool conn_read_rest(struct conn *c, struct buf *b, size_t at)
{
	if (c->state == CONN_CLOSED) return false;
	size_t got = inbuf_read_rest(c->core, conn_fd(c), b, at, c->resume.base.need);
	if (got > 0) conn_count(c, SERVER_response_bytes, got);
	return got > 0;
}

/* Returns where the incomplete rest of `b` begins. */
static inline __attribute__((always_inline)) size_t conn_parse_all(struct conn *c, struct buf *b,
								   bool confirms)
{
	size_t at = inbuf_at(c->core, b);
	while (at < b->len && c->state != CONN_CLOSED) {
		size_t n = conn_parse_one(c, b, b->data + at, b->len - at, confirms);
		if (n == 0 && !conn_read_rest(c, b, at)) break;
		at += n;
	}
	return at;
}

static __attribute__((noinline)) size_t conn_parse_all_to_confirm(struct conn *c, struct buf *b)
{
	return conn_parse_all(c, b, true);
}

/* Read once, and deliver each whole reply. Returns how many bytes were read; 0: none, or the
 * connection is closed. *full_out: there may be more to read. */
static size_t conn_read(struct conn *c, bool *full_out)
{
	ssize_t got;
	struct buf *b =
	    inbuf_read(c->core, conn_fd(c), &c->in, c->resume.base.need, &got, full_out);
	if (!b) {
		conn_on_end(c, got);
		return 0;
	}
	if (c->state != CONN_GREETING) {
		conn_count(c, SERVER_response_bytes, (uint64_t)got);
		c->read_us = core_now(c->core);
		c->is_responsive = true;
	}
	const size_t at =
	    c->confirm ? conn_parse_all_to_confirm(c, b) : conn_parse_all(c, b, false);
	if (c->state == CONN_CLOSED) {
		if (b != c->core->rbuf) buf_unref(b);
		return 0;
	}
	if (c->writes) open_writes_settle(c->writes, c->head);
	if (c->gutter) conn_forget_answered(c);
	inbuf_keep(c->core, b, at, c->resume.base.need, &c->in);
	return (size_t)got;
}

/* A read ends where a large reply ends. The next ones are read in the same turn: with one reply in
 * each turn, and pauses in between, a queue of large replies took seconds. */
void conn_on_read(struct conn *c)
{
	size_t sum = 0, got;
	bool full;
	do sum += got = conn_read(c, &full);
	while (got > 0 && full && c->count > 0 && sum < TURN_BYTES);
	if (got > 0 && full && c->count > 0) c->core->turn.left_some = true;
	conn_close_if_drained(c);
}

static void conn_on_event(int fd, short what, void *owner)
{
	struct conn *c = owner;
	if (c->state == CONN_CLOSED) return;
	if (c->state <= CONN_CONNECTING) {
		if (c->state != CONN_CONNECTING)
			return; /* an event of a socket that is closed by now */
		int why = io_connect_result(fd);
		const bool is_unreachable = why == EHOSTUNREACH || why == ENETUNREACH;
		if (is_unreachable && conn_is_patient(c) && !dial_has_more(&c->dial))
			conn_await_route(c);
		else if (why != 0) conn_on_connect_error(c, net_err(why));
		else conn_on_connected(c);
		return;
	}
	if (what & IO_WRITE) {
		conn_record_progress(c, core_now(c->core)); /* the server takes a large request */
		conn_flush(c);
	}
	if ((what & IO_READ) && conn_fd(c) >= 0) conn_on_read(c);
}
