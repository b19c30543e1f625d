#include "agent/move/servers/requests.h"

#include "agent/move/servers/latency.h"

enum {
	DISTANT_US = 1000, /* a server is distant if even its fastest PING takes this long */
	/* After a request, the job pauses in proportion to the time that the request took (pace.h).
	 * For this purpose, no request counts as longer than REQUEST_MAX_US. A longer request has
	 * spent the extra time waiting behind clients' requests, not keeping the server busy. */
	REQUEST_MAX_US = 10 * BATCH_US,
};

static bool is_one_at_a_time(const struct mover_node *n, uint64_t now_us)
{
	return mover_node_is_shared(n, now_us) && n->latency.fastest_ping_us < DISTANT_US;
}

const struct request_sizes *mover_request_sizes(const struct mover_node *n, uint64_t now_us)
{
	/* The sizes in `one_at_a_time` are chosen so that, with small keys, the server needs about
	 * BATCH_US for each request. */
	static const struct request_sizes one_at_a_time = { 48, 96, 250, 200, 512 };
	static const struct request_sizes with_clients = { 64, 64, 500, 1000, 1024 };
	static const struct request_sizes fixed_pace = { 256, 256, 500, 1000, 1024 };
	static const struct request_sizes full_speed = { 512, 512, 4000, 4000, 2048 };
	if (is_one_at_a_time(n, now_us)) return &one_at_a_time;
	if (mover_node_has_clients(n, now_us)) return &with_clients;
	return n->m->limits.keys_per_s > 0 ? &fixed_pace : &full_speed;
}

static uint32_t most_keys(const struct mover_batch_pace *b, uint64_t now_us)
{
	const struct request_sizes *sizes = mover_request_sizes(b->node, now_us);
	return b->step == BATCH_RELEASE ? sizes->release_keys : sizes->batch_keys;
}

uint32_t mover_request_keys(const struct mover_batch_pace *b, uint64_t now_us)
{
	const uint32_t most = most_keys(b, now_us);
	return is_one_at_a_time(b->node, now_us) ? batch_size_get(&b->size, most) : most;
}

/* To get the time that the batch itself took, subtract the time of a PING. A PING measures the
 * network delay and the wait behind clients. Take the faster of the last two PINGs, because the
 * other may have waited behind one of our own batches. */
void mover_request_done(struct mover_batch_pace *b, uint32_t keys, uint64_t now_us)
{
	if (!is_one_at_a_time(b->node, now_us)) return;
	const uint64_t *pings_us = b->node->latency.last_ping_us;
	const uint64_t ping_us = pings_us[0] < pings_us[1] ? pings_us[0] : pings_us[1];
	const uint64_t took_us = now_us - b->sent_us;
	batch_size_record(&b->size, keys, took_us > ping_us ? took_us - ping_us : 0,
			  most_keys(b, now_us));
}

bool mover_may_send(struct mover_node *n, uint64_t now_us)
{
	if (!is_one_at_a_time(n, now_us)) return mover_node_has_time(n, now_us);
	if (n->requests.under_way > 0) return false;
	if (mover_node_has_time(n, now_us)) return true;
	if (n->latency.share.credit_us < -REQUEST_MAX_US)
		n->latency.share.credit_us = -REQUEST_MAX_US;
	/* Set a timer for the end of the pause. If the job waited for its next tick instead, its
	 * unused share of the server's time would pile up, and the job would then send a burst of
	 * requests. */
	struct io_timer *timer = &n->m->share_timer;
	const uint64_t wait_us = share_wait_us(&n->latency.share);
	if (!io_timer_armed(timer) || now_us + wait_us < timer->due_us)
		io_timer_set(timer, wait_us);
	return false;
}

bool mover_may_list(struct mover_node *n, uint64_t now_us)
{
	const bool gives_way = n->requests.has_listed_last && is_one_at_a_time(n, now_us);
	if (gives_way && n->requests.keys_waiting > 0) return false;
	return mover_may_send(n, now_us);
}
