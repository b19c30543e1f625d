#include "proxy/worker/timeouts.h"

#include "common/base/log.h"
#include "proxy/core/inbuf.h"
#include "proxy/session/pace.h"
#include "proxy/session/replies.h"

enum {
	LINGER_S = 2,
	SLOWEST_BYTES_PER_MS = 16, /* a client that sends faster than this is not stuck */
	STUCK_MS = 2000,	   /* it reads nothing, and client_input_max is reached */
};

/* The rest of a request does not come in time. A large request gets more time. */
static bool client_request_timed_out(const struct client_conn *c, uint32_t now_s,
				     uint32_t partial_ms)
{
	if (!c->in || (c->flags & CLIENT_PAUSED) || now_s <= c->in->since_s) return false;
	uint64_t allowed_ms = partial_ms + (uint64_t)c->in->len / SLOWEST_BYTES_PER_MS;
	return (now_s - c->in->since_s) * 1000ull >= allowed_ms;
}

/* Both sides wait for the other to read, and neither can go on. */
static bool client_is_stuck(const struct client_conn *c, uint64_t quiet_ms)
{
	if (!client_is_at_input_max(c) || !(c->flags & CLIENT_BLOCKED)) return false;
	if (quiet_ms < STUCK_MS) return false;
	log_warn("client %u closed: it has sent %zu bytes of requests without reading replies; "
		 "client_input_max allows no more",
		 c->id, c->ahead->bytes);
	return true;
}

bool client_is_overdue(struct client_conn *c, uint32_t now_s)
{
	const struct proxy_spec *limits = worker_limits(c->worker);
	uint64_t quiet_ms = now_s > c->active_s ? (now_s - c->active_s) * 1000ull : 0;
	uint32_t partial = limits->client_partial_timeout_ms, idle = limits->client_idle_timeout_ms;
	bool quiet = !c->last && c->out.bytes == 0 && !client_is_paced(c) && c->fence_until_ms == 0;
	/* It waits for memory, and holds much of it itself. */
	bool holds_large_buffer = c->in && quiet && c->in->len > INBUF_LARGE;
	bool stuck = holds_large_buffer || c->skip > 0 ||
		     ((c->flags & CLIENT_BLOCKED) && core_is_nearly_full(&c->worker->core));
	if (client_is_stuck(c, quiet_ms)) {
		client_count(c, POOL_client_err, 1);
		return true;
	}
	bool overdue =
	    ((c->flags & CLIENT_LINGER) && quiet_ms >= LINGER_S * 1000) ||
	    (partial && stuck && quiet_ms >= partial) ||
	    (partial && client_request_timed_out(c, now_s, partial)) ||
	    (quiet && idle && quiet_ms >= idle && !c->session.subscribed && !c->is_monitor);
	if (overdue)
		log_info("client %u closed: it was idle for %llu ms", c->id,
			 (unsigned long long)quiet_ms);
	return overdue;
}
