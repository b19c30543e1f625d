#include "proxy/server/conn/conn_close.h"

#include <stdlib.h>

#include "proxy/server/base/dest_results.h"
#include "proxy/server/base/open_writes.h"
#include "proxy/server/base/outcome.h"
#include "proxy/server/conn/conn_abandoned.h"
#include "proxy/server/conn/conn_confirm.h"
#include "proxy/server/conn/conn_expiry.h"
#include "proxy/server/conn/conn_gutter.h"
#include "proxy/server/conn/conn_progress.h"
#include "proxy/server/conn/conn_queue.h"
#include "proxy/server/conn/conn_socket.h"
#include "proxy/server/conn/handshake.h"
#include "proxy/server/conn/late_writes.h"
#include "proxy/stats/faults.h"

void conn_free(struct garbage *g)
{
	struct conn *c = (struct conn *)((char *)g - offsetof(struct conn, garbage));
	free(c->handshake);
	free(c->gutter);
	free(c->scripts);
	conn_confirm_free(c->confirm);
	dial_fini(&c->dial);
	free(c);
}

void conn_disconnect(struct conn *c)
{
	conn_progress_end(c);
	conn_socket_close(c);
	handshake_reset(c);
	if (c->in) buf_unref(c->in);
	c->in = NULL;
}

void conn_fail(const struct conn *c, struct request *req, enum err e)
{
	const char *server = c->dest->server->spec->ring_name;
	const bool was_sent = req->queued_at < c->sent_bytes;
	req->met_close = was_sent && e == ERR_CLOSED;
	req->met_silence = was_sent && !c->is_responsive;
	if (!was_sent) req->waited_us = (uint32_t)(core_now(c->core) - req->start_us);
	dest_count_error(c->dest, req, mcrouter_result_of_error(e));
	if (req->view) faults_count_unanswered(c->dest->server->stats, c->core->index, e);
	/* An open connection still sends a request that has timed out. */
	const bool in_doubt = was_sent || c->state != CONN_CLOSED;
	if (pool_tells_outcome(c->dest->pool) && req->view) {
		e = in_doubt ? outcome_of_unanswered(req, e) : outcome_of_unsent(e);
		/* A request that wants its late reply was counted when it timed out. */
		if (err_is_unconfirmed(e) && !req->wants_late && !req->is_retry)
			metric_add(&c->dest->stats->m[SERVER_unconfirmed], 1);
	}
	if (in_doubt) request_fail_in_doubt(req, e, server);
	else request_fail(req, e, server);
}

/* Answer the requests of a closed connection with the reason. */
static void conn_fail_queue(struct conn *c, struct request *req, enum err e)
{
	struct sent_reader reader = sent_reader_of(c);
	while (req) {
		struct request *next = req->dest_next;
		if (req->flags & REQ_EXPIRED) conn_count_resolved(c);
		else c->core->conns.in_flight--;
		if (sent_reader_restore(&reader, c, req) && conn_offer(c, req, e)) {
			req->flags &= (uint8_t)~REQ_QUEUED;
			conn_give_back(c, req, e);
		} else if ((req->flags & REQ_AWAITED) &&
			   (!(req->flags & REQ_EXPIRED) || req->wants_late)) {
			req->flags &= (uint8_t)~REQ_QUEUED;
			conn_fail(c, req, e);
		} else {
			request_unqueue(c->core, req);
		}
		req = next;
	}
	sent_reader_fini(&reader);
}

/* True if the server has hung up on a further connection, as at `maxclients`, but keeps others. */
static bool conn_is_one_too_many(const struct conn *c, enum err e)
{
	const struct dest *d = c->dest;
	if (e != ERR_CLOSED || c->state != CONN_GREETING || c->gutter) return false;
	for (uint32_t i = 0; i < d->lane_count; i++)
		if (d->lanes[i] && d->lanes[i]->state == CONN_READY) return true;
	return false;
}

/* Does the end of this connection count as a failure of the server? */
static bool conn_end_is_failure(const struct conn *c, enum err e)
{
	const struct dest *d = c->dest;
	if (e == ERR_NONE || e == ERR_SHUTDOWN) return false;
	/* Clients cause these: they ask for a reply over our limit, for RESP3 from an old server,
	 * or for a database that it refuses. */
	if (e == ERR_REPLY_TOO_LARGE || e == ERR_LATE || e == ERR_NO_META || e == ERR_NO_RESP3 ||
	    e == ERR_DB_RANGE || e == ERR_DB_DENIED)
		return false;
	/* Our topology is at fault. */
	if (e == ERR_OLD_RING || e == ERR_STALE || e == ERR_FENCED || e == ERR_NO_PRIMARY)
		return false;
	if (e == ERR_CONNECT && c->state == CONN_GREETING && conn_dialect(c) == 3) return false;
	if (dest_state(d) == DEST_READY && conn_is_one_too_many(c, e)) return false;
	/* Once a server is marked down, only its probe can add to its failures. */
	return dest_state(d) == DEST_READY || d->probe == c;
}

/* With a gutter one such end is enough. A refused handshake counts only if it is a hang-up. */
static bool conn_end_is_silence(const struct conn *c, enum err e)
{
	return c->gutter && !c->carried &&
	       (c->state < CONN_GREETING || e == ERR_CLOSED || e == ERR_CONNECT_TIMEOUT);
}

void conn_record_failure(struct conn *c)
{
	c->dest->breaks++;
	c->dest->broken_us = core_now(c->core);
	c->core->heal.is_wary |= c->core->heal.route_count > 0;
}

void conn_close(struct conn *c, enum err e)
{
	if (c->state == CONN_CLOSED) return;
	struct dest *d = c->dest;
	struct core *core = c->core;
	bool quarantined = c->state == CONN_QUARANTINE;
	bool blame = !quarantined && conn_end_is_failure(c, e);
	const bool is_silence = blame && conn_end_is_silence(c, e);
	if (e == ERR_DESYNC || e == ERR_REPLY_TOO_LARGE) conn_count(c, SERVER_desync, 1);
	/* The next one begins at another address, or silent ones might use up all its time. */
	if (c->state == CONN_CONNECTING && (c->dial.has_timed_out || e == ERR_TIMEOUT))
		d->address_skip++;
	if (blame && !c->carried) handshake_on_failure(c);
	if (e != ERR_NONE) conn_record_failure(c);
	faults_record_close(d->server->stats, e);
	conn_on_trouble(c);
	abandoned_add(c);
	const bool has_lost_write = late_writes_on_close(c, e);
	conn_set_state(c, CONN_CLOSED);
	if (quarantined) LIST_REMOVE(c, quarantine);
	conn_disconnect(c);
	metric_sub(&d->stats->m[SERVER_server_connections], 1);
	metric_sub(&d->stats->m[SERVER_in_queue], c->unsent);
	metric_sub(&d->stats->m[SERVER_out_queue], c->count - c->unsent);
	if (c->confirm) conn_confirm_end(c, e);
	open_writes_free(&c->writes);
	struct request *orphans = c->head;
	c->head = c->cursor = NULL;
	c->count = c->unsent = 0;
	dest_ref(d); /* the last request may be what keeps it */
	conn_report(c, CONN_IS_GONE);
	if (blame) conn_report_failure(d, is_silence ? SIGN_SILENCE : SIGN_COUNTED, e, 1);
	if (has_lost_write) conn_report_failure(d, SIGN_LOST_WRITE, ERR_TIMEOUT, 0);
	conn_fail_queue(c, orphans, e == ERR_NONE ? ERR_CLOSED : e);
	outq_clear(&core->bufs, &c->out);
	conn_gutter_end(c);
	core_discard(core, &c->garbage, conn_free);
	core->conns.events->release(d);
}

void conn_retire(struct conn *c, uint64_t grace_us)
{
	if (c->state != CONN_READY || c->count == 0) {
		conn_close(c, c->count ? ERR_TIMEOUT : ERR_NONE);
		return;
	}
	conn_on_trouble(c);
	abandoned_add(c);
	conn_set_state(c, CONN_QUARANTINE);
	if (c->was_late) c->cursor = c->head; /* its writes wait no longer than reads now */
	c->deadline_us = core_now(c->core) + grace_us;
	LIST_INSERT_HEAD(&c->dest->quarantine, c, quarantine);
	conn_report(c, CONN_IS_GONE);
}
