#include "agent/move/mover_clock.h"

#include "agent/move/mover_outcome.h"
#include "agent/move/mover_pass.h"
#include "common/base/clock.h"

static void on_time(void *ctx, const struct server_answer *a)
{
	struct mover_key *k = ctx;
	if (a->why) {
		mover_key_failed(k, k->dst, "TIME", slice_of(a->why));
	} else if (!mover_awake(k->src->m)) {
		mover_key_done(k);
	} else {
		redis_clock_learn(&k->dst->clock, a->bytes, k->time_asked_us, clock_now_us());
		k->read_again(k);
	}
}

bool mover_clock_stamp(struct mover_key *k, void (*read_again)(struct mover_key *k),
		       uint64_t *read_ms_out)
{
	struct mover_node *n = k->dst;
	const uint64_t now_us = clock_now_us();
	if (!redis_clock_is_due(&n->clock, now_us)) {
		*read_ms_out = redis_clock_ms(&n->clock, now_us);
		return true;
	}
	k->read_again = read_again;
	k->time_asked_us = now_us;
	if (n->sink && server_conn_up(n->sink)) server_conn_command(n->sink, on_time, k, "TIME");
	else mover_key_failed(k, n, "connection", SLICE("not connected"));
	return false;
}
