#include "agent/move/keys/clock.h"

#include "agent/move/keys/pass.h"
#include "common/base/clock.h"

static void on_time(void *ctx, const struct server_answer *a)
{
	struct mover_key *k = ctx;
	if (!mover_key_goes_on(k, k->dst, a, "TIME")) return;
	redis_clock_learn(&k->dst->node->clock, a->bytes, k->time_asked_us, clock_now_us());
	k->read_again(k);
}

bool mover_clock_stamp(struct mover_key *k, void (*read_again)(struct mover_key *k),
		       uint64_t *read_ms_out)
{
	struct key_server *n = k->dst;
	const uint64_t now_us = clock_now_us();
	if (!redis_clock_is_due(&n->node->clock, now_us)) {
		*read_ms_out = redis_clock_ms(&n->node->clock, now_us);
		return true;
	}
	k->read_again = read_again;
	k->time_asked_us = now_us;
	if (mover_key_can_ask(k, n, n->node->sink))
		server_conn_command(n->node->sink, on_time, k, "TIME");
	return false;
}
