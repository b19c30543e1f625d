#include "proxy/server/conn/conn_unheard.h"

#include "common/base/log.h"
#include "proxy/server/conn/conn_abandoned.h"
#include "proxy/server/conn/conn_queue.h"

enum {
	/* Requests that no client waits for are dropped only when the oldest has waited so long. */
	UNHEARD_BURST_US = 10000,
	UNHEARD_SPARED = 1024 * 1024, /* bytes of them that are kept even when memory is short */
	UNHEARD_SLOW_FACTOR = 8,      /* so many times `unheard_max` may wait for a slow replica */
	UNHEARD_LOG_US = 10000000,
	/* Bytes of replies that nobody awaits, and that are read all the same: while all replies
	 * come too late, and while they are in time. */
	LATE_MAX = 4 * 1024 * 1024,
	UNWANTED_MAX = 64 * 1024 * 1024,
};

/* In a rack a dropped write leaves the replica inconsistent. So there `unheard_max` counts what has
 * come since the server's last answer: it holds for a hung server, and spares a slow one. The
 * largest request does not count, because a good server needs a while to answer it, too. */
static bool conn_is_at_unheard_max(const struct conn *c)
{
	const struct server_pool *pool = c->dest->pool;
	const uint64_t most = pool->unheard_max_bytes;
	if (pool->spec->distribution != RING_DYNOMITE) return c->unheard.bytes >= most;
	return c->unheard.sum - c->unheard.largest >= most ||
	       c->unheard.bytes / UNHEARD_SLOW_FACTOR >= most;
}

/* NULL: there is room for `more` bytes. Else the setting that forbids them. */
static const char *conn_unheard_limit(const struct conn *c, uint32_t more)
{
	if (conn_is_at_unheard_max(c)) return "unheard_max";
	/* Many servers may stall at once. Half of the memory is left to clients that wait. */
	return c->unheard.bytes >= UNHEARD_SPARED && core_is_short(c->core, more, 2)
		   ? "half of memory_max"
		   : NULL;
}

static void conn_drop_unheard(struct conn *c, const char *limit)
{
	struct dest *d = c->dest;
	conn_count(c, SERVER_unheard_dropped, 1);
	if (core_now(c->core) < d->unheard_log_us) return;
	d->unheard_log_us = core_now(c->core) + UNHEARD_LOG_US;
	log_warn("pool %s: server %s is %u requests behind, and %s is reached: requests that no "
		 "client waits for are dropped",
		 d->pool->spec->name, d->server->spec->ring_name, c->count, limit);
}

bool conn_takes_unheard(struct conn *c, const struct request *req)
{
	const uint64_t oldest_at = c->head ? c->head->queued_at : c->queued_bytes;
	if (c->unheard.oldest_at != oldest_at) {
		c->unheard.oldest_at = oldest_at;
		c->unheard.sum = c->unheard.largest = 0;
	}
	const char *limit = conn_unheard_limit(c, req->unheard_bytes);
	/* Replies do not count down, which would cost every request something. So the sum is
	 * recomputed when it seems too large, unless the queue has not moved since the last
	 * time. */
	if (limit && c->unheard.from != oldest_at) {
		c->unheard.from = oldest_at;
		c->unheard.bytes = 0;
		for (const struct request *r = c->head; r; r = r->dest_next)
			c->unheard.bytes += r->unheard_bytes;
		limit = conn_unheard_limit(c, req->unheard_bytes);
	}
	if (limit && c->head && core_now(c->core) < c->head->start_us + UNHEARD_BURST_US)
		limit = NULL;
	if (c->count >= c->dest->pool->spec->inflight_max) limit = "inflight_max";
	if (limit && c->head) {
		conn_drop_unheard(c, limit);
		return false;
	}
	c->unheard.bytes += req->unheard_bytes;
	c->unheard.sum += req->unheard_bytes;
	if (req->unheard_bytes > c->unheard.largest) c->unheard.largest = req->unheard_bytes;
	return true;
}

/* Not if a write on it could run after later writes on the next connection. With a server id it
 * cannot: the next connection has this one closed first. */
bool conn_should_give_up(const struct conn *c, const struct request *req, size_t n)
{
	if (conn_is_awaited(req)) return false;
	uint32_t most = req->flags & REQ_EXPIRED ? LATE_MAX : UNWANTED_MAX;
	if (c->unheard.reply_bytes + n <= most || conn_must_wait(c)) return false;
	return conn_server_id(c) || !conn_has_writes(c);
}
