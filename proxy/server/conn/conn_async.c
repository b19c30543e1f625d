#include "proxy/server/conn/conn_async.h"

#include "common/base/log.h"
#include "proxy/server/conn/conn_abandoned.h"
#include "proxy/server/conn/conn_queue.h"

enum {
	/* To allow bursts, asynchronous requests are not dropped until the oldest request in the
	 * queue has waited this long. */
	ASYNC_BURST_US = 10000,
	/* A connection may hold this many bytes of asynchronous requests even when memory is
	 * short. */
	ASYNC_SPARED = 1024 * 1024,
	/* In a pool that is a Dynomite rack, a slow server that still answers may have a backlog of
	 * this many times `unheard_max`. */
	ASYNC_SLOW_FACTOR = 8,
	ASYNC_LOG_US = 10000000,
	/* After reading this many bytes of unwanted replies, the proxy closes the connection.
	 * LATE_MAX applies if the current request has timed out, and UNWANTED_MAX otherwise. */
	LATE_MAX = 4 * 1024 * 1024,
	UNWANTED_MAX = 64 * 1024 * 1024,
};

/* The limit is more lenient in a Dynomite rack, because a dropped write leaves the server
 * inconsistent with the other racks. A rack has two limits. The first catches a hung server:
 * `unheard_max` applies to the requests queued since the server's last reply. The largest of those
 * requests is not counted, because even a healthy server needs a while to answer it. The second
 * catches a slow server that still answers: its whole backlog is limited to ASYNC_SLOW_FACTOR times
 * `unheard_max`. */
static bool conn_is_at_async_max(const struct conn *c)
{
	const struct server_pool *pool = c->dest->pool;
	const uint64_t most = pool->unheard_max_bytes;
	if (pool->spec->distribution != RING_DYNOMITE) return c->unheard.bytes >= most;
	return c->unheard.sum - c->unheard.largest >= most ||
	       c->unheard.bytes / ASYNC_SLOW_FACTOR >= most;
}

/* Returns NULL if there is room for `more` bytes, or else the name of the limit that is reached. */
static const char *conn_async_limit(const struct conn *c, uint32_t more)
{
	if (conn_is_at_async_max(c)) return "unheard_max";
	/* Many servers may stall at once. So asynchronous requests may use only half of
	 * `memory_max`, and the rest is left for clients that wait. */
	return c->unheard.bytes >= ASYNC_SPARED && core_is_short(c->core, more, 2)
		   ? "half of memory_max"
		   : NULL;
}

static void conn_drop_async(struct conn *c, const char *limit)
{
	struct dest *d = c->dest;
	conn_count(c, SERVER_unheard_dropped, 1);
	if (core_now(c->core) < d->unheard_log_us) return;
	d->unheard_log_us = core_now(c->core) + ASYNC_LOG_US;
	log_warn("pool %s: server %s is %u requests behind, and %s is reached: requests that no "
		 "client waits for are dropped",
		 d->pool->spec->name, d->server->spec->ring_name, c->count, limit);
}

bool conn_takes_async(struct conn *c, const struct request *req)
{
	const uint64_t oldest_at = c->head ? c->head->queued_at : c->queued_bytes;
	if (c->unheard.oldest_at != oldest_at) {
		c->unheard.oldest_at = oldest_at;
		c->unheard.sum = c->unheard.largest = 0;
	}
	const char *limit = conn_async_limit(c, req->unheard_bytes);
	/* unheard.bytes is only an upper bound. It is not decremented for each reply, because that
	 * would slow down every request. So when the bound reaches a limit, recompute the exact
	 * value from the queue. If no reply has come since the last recomputation, the bound is
	 * still exact, so skip this step. */
	if (limit && c->unheard.from != oldest_at) {
		c->unheard.from = oldest_at;
		c->unheard.bytes = 0;
		for (const struct request *r = c->head; r; r = r->dest_next)
			c->unheard.bytes += r->unheard_bytes;
		limit = conn_async_limit(c, req->unheard_bytes);
	}
	if (limit && c->head && core_now(c->core) < c->head->start_us + ASYNC_BURST_US)
		limit = NULL;
	if (c->count >= c->dest->pool->spec->inflight_max) limit = "inflight_max";
	if (limit && c->head) {
		conn_drop_async(c, limit);
		return false;
	}
	c->unheard.bytes += req->unheard_bytes;
	c->unheard.sum += req->unheard_bytes;
	if (req->unheard_bytes > c->unheard.largest) c->unheard.largest = req->unheard_bytes;
	return true;
}

/* A connection with unanswered writes normally stays open, because those writes could otherwise run
 * after newer writes on the next connection. But if its CLIENT ID is known, the connection may be
 * closed, because the next connection then begins with a CLIENT KILL of that id. */
bool conn_should_give_up(const struct conn *c, const struct request *req, size_t n)
{
	/* A key dump has a connection of its own, and memcached may crash if that closes. */
	if (conn_is_awaited(req) || req->info->slow) return false;
	uint32_t most = req->flags & REQ_EXPIRED ? LATE_MAX : UNWANTED_MAX;
	if (c->unheard.reply_bytes + n <= most || conn_must_wait(c)) return false;
	return conn_server_id(c) || !conn_has_writes(c);
}
