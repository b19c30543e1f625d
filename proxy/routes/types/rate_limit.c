/* rate_limit.c - RateLimitRoute: limits the requests per second, for all workers together. */
#include "proxy/routes/fan.h"

struct rate_state {
	uint64_t taken_until_ns[ROUTE_KINDS]; /* atomic */
};

/* Each allowed request reserves the next free time slot. A slot lasts 1/rate seconds (`step`), and
 * `taken_until_ns` is the end of the last reserved slot. If a request's slot would end more than
 * `burst` slots from now, the request is refused. `count` requests are allowed or refused together.
 */
static bool rate_allows(const struct tree_route *t, const struct op_info *info, uint32_t count,
			uint64_t now_us)
{
	struct rate_state *state = t->state;
	const enum route_kind kind = route_kind_of(t, info);
	const struct route_rate *rate = &t->spec->options.rate_limit.rates[kind];
	if (count > 1 && count > rate->burst) return false;
	const uint64_t step = (uint64_t)(1e9 / rate->per_s), now = now_us * 1000;
	const uint64_t ahead = (uint64_t)((rate->burst - count) * (double)step);
	uint64_t taken = __atomic_load_n(&state->taken_until_ns[kind], __ATOMIC_RELAXED), from;
	do {
		from = taken > now ? taken : now;
		if (from - now > ahead) return false;
	} while (!__atomic_compare_exchange_n(&state->taken_until_ns[kind], &taken,
					      from + count * step, true, __ATOMIC_RELAXED,
					      __ATOMIC_RELAXED));
	return true;
}

static uint32_t rate_choose(const struct tree_route *t, const struct ask *ask)
{
	return t->spec->options.rate_limit.rates[route_kind_of(t, ask->info)].per_s > 0
		   ? SEES_ITSELF
		   : 0;
}

static void rate_send(const struct tree_route *t, struct request *req)
{
	if (rate_allows(t, req->info, 1, core_now(req->view->core))) tree_pass(t, 0, req);
	else tree_say_empty(t, req);
}

/* Each key counts as a request. The keys of one server travel together if all are allowed. */
static void rate_send_leg(const struct tree_route *t, struct request *req, uint32_t child,
			  const struct route *to)
{
	(void)child;
	if (rate_allows(t, req->info, req->key_count, core_now(req->view->core)))
		route_send(to, req);
	else fan_send_singly(t, req);
}

const struct handle_type rate_limit_handle = {
	.state_bytes = sizeof(struct rate_state),
	.choose = rate_choose,
	.key_use = KEY_USE_NONE,
	.send = rate_send,
	.leg_child = tree_mc_read_leg_child,
	.send_leg = rate_send_leg,
	.is_up = tree_first_is_up,
	.reasons = { "within the rate limit" },
};
