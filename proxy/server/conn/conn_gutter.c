#include "proxy/server/conn/conn_gutter.h"

#include <assert.h>

#include "common/base/memory.h"
#include "proxy/core/departures.h"
#include "proxy/server/base/dest_results.h"
#include "proxy/server/base/gutter_hooks.h"
#include "proxy/server/conn/conn_activity.h"
#include "proxy/server/conn/conn_expiry.h"
#include "proxy/server/conn/conn_progress.h"
#include "proxy/server/conn/handshake.h"
#include "proxy/server/conn/late_writes.h"
#include "proxy/stats/faults.h"

struct conn_gutter {
	struct outq sent;	   /* the bytes that were sent, until they are answered */
	uint64_t given_back_bytes; /* conn.queued_bytes at the last conn_give_back_open() */
};

struct conn_gutter *conn_gutter_new(const struct dest *d)
{
	return dest_policy(d)->has_gutter ? xcalloc(1, sizeof(struct conn_gutter)) : NULL;
}

void conn_gutter_end(struct conn *c)
{
	if (c->gutter) outq_clear(&c->core->bufs, &c->gutter->sent);
}

/* --- what was sent ------------------------------------------------------------------------- */

void conn_keep_sent(struct conn *c, size_t bytes)
{
	outq_shift(&c->core->bufs, &c->gutter->sent, &c->out, bytes);
}

void conn_forget_answered(struct conn *c)
{
	const uint64_t open_from = c->head ? c->head->queued_at : c->sent_bytes;
	const uint64_t open_bytes = open_from < c->sent_bytes ? c->sent_bytes - open_from : 0;
	outq_consume(&c->core->bufs, &c->gutter->sent, c->gutter->sent.bytes - open_bytes);
}

struct sent_reader sent_reader_of(const struct conn *c)
{
	if (!c->gutter) return (struct sent_reader){ 0 };
	const struct outq *sent = &c->gutter->sent;
	return (struct sent_reader){ .seg = sent->head ? sent->head : c->out.head,
				     .unsent = sent->head ? c->out.head : NULL,
				     .seg_at = c->sent_bytes - sent->bytes,
				     .end = c->queued_bytes };
}

void sent_reader_fini(struct sent_reader *r)
{
	if (r->joined) buf_unref(r->joined);
	r->joined = NULL;
}

static void reader_advance(struct sent_reader *r)
{
	r->seg_at += r->seg->len;
	r->seg = r->seg->next;
	if (r->seg) return;
	assert(r->unsent); /* holds because all bytes of an unanswered request are kept */
	r->seg = r->unsent;
	r->unsent = NULL;
}

/* Returns the bytes from stream offset `at` to the end of their segment, up to a limit of `most`
 * bytes. */
static struct slice reader_piece(struct sent_reader *r, uint64_t at, size_t most)
{
	while (r->seg_at + r->seg->len <= at) reader_advance(r);
	const size_t skip = at - r->seg_at, left = r->seg->len - skip;
	return (struct slice){ r->seg->buf->data + r->seg->off + skip, left < most ? left : most };
}

bool sent_reader_restore(struct sent_reader *r, const struct conn *c, struct request *req)
{
	if (!c->gutter || !req->view || (req->flags & REQ_EXPIRED)) return false;
	const size_t bytes = (req->dest_next ? req->dest_next->queued_at : r->end) - req->queued_at;
	if (bytes == 0) return false;
	sent_reader_fini(r);
	req->head = reader_piece(r, req->queued_at, bytes);
	req->body = (struct slice){ 0 };
	req->in = NULL;
	if (req->head.n == bytes) return true;
	struct buf *b = r->joined = buf_get(&c->core->bufs, bytes);
	while (b->len < bytes) {
		const struct slice piece = reader_piece(r, req->queued_at + b->len, bytes - b->len);
		memcpy(b->data + b->len, piece.p, piece.n);
		b->len += (uint32_t)piece.n;
	}
	req->head = (struct slice){ b->data, bytes };
	return true;
}

/* --- giving requests back ------------------------------------------------------------------ */

bool conn_offer(const struct conn *c, const struct request *req, enum err e)
{
	const struct gutter_hooks *hooks = c->core->routes.gutter;
	if (hooks->ends_early(c->dest, req)) return true;
	hooks->on_missed(c->dest->pool, c->dest->server, req, e, SLICE(""));
	return false;
}

/* The failure is counted for the server, even if the gutter hides it from the client. */
void conn_give_back(const struct conn *c, struct request *req, enum err e)
{
	dest_count_error(c->dest, req, mcrouter_result_of_error(e));
	faults_count_unanswered(c->dest->server->stats, c->core->index, e);
	if (!c->core->routes.gutter->on_failure(c->dest, req, e))
		request_fail_later(c->core, req, e, c->dest->server->spec->ring_name);
}

void conn_record_refused(const struct conn *c, struct request *req, struct slice error)
{
	struct sent_reader reader = sent_reader_of(c);
	if (req->info->access == OP_WRITE && sent_reader_restore(&reader, c, req))
		c->core->routes.gutter->on_missed(c->dest->pool, c->dest->server, req, ERR_NONE,
						  error);
	sent_reader_fini(&reader);
}

void conn_record_late(const struct conn *c, const struct request *req, struct slice reply)
{
	struct sent_reader reader = sent_reader_of(c);
	struct request whole = *req;
	whole.flags &= (uint8_t)~REQ_EXPIRED;
	whole.view = c->core->view;
	whole.pool = c->dest->pool;
	if (req->info->access == OP_WRITE && sent_reader_restore(&reader, c, &whole))
		c->core->routes.gutter->on_late_reply(c->dest, &whole, reply);
	sent_reader_fini(&reader);
}

void conn_give_back_open(struct conn *c)
{
	if (c->gutter->given_back_bytes == c->queued_bytes) return;
	c->gutter->given_back_bytes = c->queued_bytes;
	const struct request *moving =
	    conn_moving_request(c, core_now(c->core), dest_policy(c->dest)->silence_us / 2);
	struct sent_reader reader = sent_reader_of(c);
	for (struct request **link = &c->head, *req; (req = *link); link = &(*link)->dest_next) {
		if (req == moving || !sent_reader_restore(&reader, c, req) ||
		    !c->core->routes.gutter->ends_early(c->dest, req))
			continue;
		conn_time_out(c, req);
		conn_replace(c, link, request_stand_in(c->core, req));
		if ((*link)->deadline_us == 0) (*link)->deadline_us = core_now(c->core);
		conn_give_back(c, req, ERR_TIMEOUT);
	}
	while (c->cursor && (c->cursor->flags & REQ_EXPIRED)) c->cursor = c->cursor->dest_next;
	sent_reader_fini(&reader);
}

/* --- silence ------------------------------------------------------------------------------- */

/* True for a connection on which even a healthy server may take long to reply. Examples are a
 * memcached that lists its keys, and a Redis that runs a client's WAIT. */
static bool may_wait_long(const struct conn *c)
{
	const struct dest *d = c->dest;
	if (c->state != CONN_READY) return handshake_pauses(c);
	return d->pool->spec->protocol == PROTOCOL_REDIS ? dest_lane_is_own(d, c->lane)
							 : c->lane == d->pool->lanes - 1;
}

/* True if the pool has another server that can act as the gutter. Without such a server, it is
 * pointless to end a request before its timeout. */
static bool has_gutter_server(const struct pool_spec *spec)
{
	uint32_t serving = 0;
	for (uint32_t i = 0; i < spec->server_count && serving < 2; i++)
		serving += !spec->servers[i].ejected;
	return serving == 2;
}

/* True if there is a reason to stop waiting for a silent server after `hangup_silence_us`, instead
 * of the usual `silence_us`. The reasons are: a worker has marked the server down, a write to the
 * server has timed out, or a client has waited and then disconnected. A client that closes or
 * half-closes right after sending does not count, because it has not timed out. */
static bool is_given_up(const struct conn *c)
{
	if (dest_alarms(c->dest) & ALARMS_DOWN) return true;
	if (!c->core->departures) return false;
	/* While this connection to the server is still opening, any such client counts. The
	 * reason is that a client can wait for this connection without having a request in the
	 * connection's queue. For example, the proxy answers a client's HELLO 3 only after it has
	 * learned from the servers whether they speak RESP3. */
	if (c->state != CONN_READY) return departures_have_waited(c->core);
	for (const struct request *req = c->head; req; req = req->dest_next)
		if (req->view && departure_is_listed(c->core, req->lane) &&
		    !departure_was_at_once(c->core, req->lane))
			return true;
	return false;
}

bool conn_awaits_stall(const struct conn *c, uint64_t now_us)
{
	const struct dest *d = c->dest;
	if (!c->gutter || !d->server->outage || c->state != CONN_QUARANTINE ||
	    dest_state(d) != DEST_TKO || !conn_has_late_write(c) ||
	    pool_server_down_us(d->server, now_us) >= d->pool->spec->gutter_ms * UINT64_C(1000))
		return false;
	for (const struct request *req = c->head; req; req = req->dest_next)
		if (req->view && req->view != c->core->view) return false;
	return true;
}

bool conn_is_silent(const struct conn *c, uint64_t now_us)
{
	const struct failure_policy *policy = dest_policy(c->dest);
	const uint64_t us = conn_silence_us(c, now_us);
	if (dest_state(c->dest) != DEST_READY || c->state >= CONN_QUARANTINE) return false;
	const bool is_too_long =
	    us >= policy->silence_us || (us >= policy->hangup_silence_us && is_given_up(c));
	return is_too_long && !may_wait_long(c) && has_gutter_server(c->dest->pool->spec);
}
