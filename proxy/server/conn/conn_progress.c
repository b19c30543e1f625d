#include "proxy/server/conn/conn_progress.h"

#include <sys/param.h>

#include "proxy/server/conn/conn_activity.h"
#include "proxy/server/conn/conn_confirm.h"
#include "proxy/server/conn/conn_socket.h"

enum { CHECKS_PER_TIMEOUT = 4, CHECK_MAX_US = 250000 };

static uint64_t timeout_us_of(const struct conn *c)
{
	return c->dest->pool->spec->timeout_ms * UINT64_C(1000);
}

/* How many bytes of requests the server's kernel has acknowledged. With TLS the result is a little
 * too low. */
static uint64_t delivered_bytes(const struct conn *c)
{
	const uint64_t open = io_unacknowledged(conn_fd(c));
	return open < c->sent_bytes ? c->sent_bytes - open : 0;
}

/* --- the witness: a second connection, which only tests whether the server is reachable ---- */

void conn_progress_end(struct conn *c)
{
	if (!c->progress.has_witness) return;
	const int fd = io_watch_fd(&c->progress.witness);
	c->progress.has_witness = false;
	io_watch_stop(&c->progress.witness);
	io_close(fd);
}

static void witness_on_event(int fd, short what, void *owner)
{
	(void)what;
	struct conn *c = owner;
	if (!c->progress.has_witness) return;
	if (io_connect_result(fd) == 0) c->progress.reached_us = core_now(c->core);
	conn_progress_end(c);
}

static void witness_open(struct conn *c)
{
	const struct net_addr *to = &c->dial.addr;
	bool is_pending = false;
	if (c->progress.has_witness || c->progress.reached_us > c->head->start_us) return;
	const int fd = io_connect((const struct sockaddr *)&to->ss, to->len, false, &is_pending);
	if (fd < 0) return;
	c->progress.has_witness = true;
	io_watch_init(&c->progress.witness, &c->core->loop, fd, witness_on_event, c);
	io_watch_set(&c->progress.witness, IO_WRITE);
}

/* --- what the kernel knows ------------------------------------------------------------------ */

/* True if the proxy may close the connection when it turns out to be dead. If `write_extra_ms`
 * applies, the connection must stay open, because that option lets writes wait for the end of a
 * network outage. The connection must also stay open during a ring change, because the change waits
 * for the replies to all requests that were sent. */
static bool may_be_given_up(const struct conn *c)
{
	return c->state == CONN_READY && c->head->deadline_us != 0 &&
	       !(c->head->flags & REQ_EXPIRED) && dest_write_extra_us(c->dest) == 0 &&
	       !c->dest->pool->in_transition;
}

/* True if the server's kernel has acknowledged no byte of the oldest request.
 *
 * Without TLS, that is so exactly if the count of unacknowledged bytes equals the size of all
 * unanswered requests. With TLS the count includes overhead, so it can exceed that size even if
 * some bytes were acknowledged. That happens when a live server stops reading, and its receive
 * window fills up. So if the count is larger, we also require that the server's kernel has left a
 * packet unanswered (io_awaits_ack()). */
static bool has_lost_oldest(const struct conn *c)
{
	if (c->sent_bytes <= c->head->queued_at) return false;
	const uint64_t open = c->sent_bytes - c->head->queued_at,
		       lost = io_unacknowledged(conn_fd(c));
	return lost == open || (lost > open && io_awaits_ack(conn_fd(c)));
}

/* Record whether the server is still reading the request that it will answer next. Even a stalled
 * server accepts the first bytes of a request, until its socket buffer is full. So the call that
 * first finds part of this request delivered records no progress. Progress is recorded when a later
 * call finds that more bytes were delivered. */
static void follow_request(struct conn *c, uint64_t delivered, uint64_t now_us)
{
	const struct request *req = conn_next_answered(c);
	const uint64_t before = c->progress.delivered;
	c->progress.delivered = delivered;
	if (!req || before <= req->queued_at || delivered <= before ||
	    before >= (req->dest_next ? req->dest_next->queued_at : c->queued_bytes))
		return;
	c->progress.taken_at = req->queued_at;
	c->progress.taken_us = now_us;
	conn_record_progress(c, now_us);
}

void conn_progress_check(struct conn *c, uint64_t now_us)
{
	const uint64_t timeout_us = timeout_us_of(c);
	if (c->state < CONN_READY || !c->head || c->dial.addr.ss.ss_family == AF_UNIX) return;
	const uint64_t pause_us =
	    timeout_us ? MIN(timeout_us / CHECKS_PER_TIMEOUT, CHECK_MAX_US) : CHECK_MAX_US;
	if (now_us < MAX(c->head->start_us, c->progress.looked_us) + pause_us) return;
	c->progress.looked_us = now_us;
	if (c->progress.delivered == c->queued_bytes) return;
	const uint64_t delivered = delivered_bytes(c);
	conn_outlast_full_window(c, c->cursor || !(c->head->flags & REQ_EXPIRED));
	follow_request(c, delivered, now_us);
	if (may_be_given_up(c) && has_lost_oldest(c) &&
	    now_us >= c->head->start_us + timeout_us / 2)
		witness_open(c);
}

const struct request *conn_moving_request(const struct conn *c, uint64_t now_us, uint64_t pause_us)
{
	const struct request *req = c->state >= CONN_READY ? conn_next_answered(c) : NULL;
	if (!req || (req->flags & (REQ_AWAITED | REQ_EXPIRED)) != REQ_AWAITED || !req->view ||
	    req->unheard_bytes > 0)
		return NULL;
	/* Ejections and ring changes wait for all requests that were routed with an old topology.
	 * So such a request may overrun its deadline by at most CONN_OWED_US, even if it is still
	 * being transferred. */
	if (req->view != c->core->view && now_us >= req->deadline_us + CONN_OWED_US) return NULL;
	const bool is_taken = c->progress.taken_us && c->progress.taken_at == req->queued_at;
	if (!c->in && !is_taken) return NULL;
	return now_us < (c->in ? c->read_us : c->progress.taken_us) + pause_us ? req : NULL;
}

bool conn_is_dead(const struct conn *c, uint64_t now_us)
{
	return c->head && c->progress.reached_us > c->head->start_us && may_be_given_up(c) &&
	       c->head->deadline_us <= now_us && has_lost_oldest(c);
}
