/* slow_warm_up.c - SlowWarmUpRoute: while a server's hit rate is low, the server is "cold", and
 * most of its reads go to the route's second child instead. */
#include <stdlib.h>

#include "common/base/memory.h"
#include "proxy/routes/fan.h"

/* The hit rate of one server. All workers share it, and access it atomically. */
struct server_warmth {
	uint64_t reads, hits;
	bool is_cold;
};

struct slow_state {
	struct server_warmth *servers; /* one for each server of the pool */
	uint32_t count;
};

struct slow_read {
	/* The server that was asked; NULL: the answer is not counted. */
	struct server_warmth *server;
	bool is_diverted;
};

/* A cold server gets at least this share of its reads. If the server got no reads, we could not see
 * its hit rate recover. */
static const double SHARE_MIN = 0.01;

/* Count a read. The counts are halved regularly, so that old reads lose their weight. The hit rate
 * then falls quickly after a server has restarted empty. Concurrent workers may lose a few counts,
 * which does not matter. */
static void warmth_add(const struct fan *f, struct server_warmth *w, bool is_hit)
{
	const uint64_t reads = __atomic_add_fetch(&w->reads, 1, __ATOMIC_RELAXED);
	const uint64_t hits = __atomic_add_fetch(&w->hits, is_hit, __ATOMIC_RELAXED);
	if ((double)reads < 2 * f->by->spec->options.slow_warm_up.warmth.reads + 2) return;
	__atomic_store_n(&w->reads, reads / 2, __ATOMIC_RELAXED);
	__atomic_store_n(&w->hits, hits / 2, __ATOMIC_RELAXED);
}

/* True if this read should skip the server. A cold server still gets a random share of its reads.
 * That share grows with the server's hit rate. */
static bool is_spared(const struct fan *f, struct server_warmth *w)
{
	const struct route_warmth *s = &f->by->spec->options.slow_warm_up.warmth;
	const double reads = (double)__atomic_load_n(&w->reads, __ATOMIC_RELAXED),
		     hits = (double)__atomic_load_n(&w->hits, __ATOMIC_RELAXED);
	if (reads < s->reads || reads == 0) return false;
	const bool was_cold = __atomic_load_n(&w->is_cold, __ATOMIC_RELAXED);
	const bool is_cold = hits / reads < (was_cold ? s->warm_from : s->cold_below);
	if (is_cold != was_cold) __atomic_store_n(&w->is_cold, is_cold, __ATOMIC_RELAXED);
	const double share = s->least + s->step * hits / reads;
	return is_cold && (double)core_random(f->core) / (double)UINT64_MAX >=
			      (share > SHARE_MIN ? share : SHARE_MIN);
}

/* A read that returns a cas token always goes to the first child. The client's `cas` will go to
 * that child, and can succeed only with a token from the same server. */
static bool may_read_elsewhere(const struct tree_route *t, const struct op_info *info)
{
	if (tree_is_redis(t)) return route_kind_of(t, info) == ROUTE_GETS;
	return info->id == MC_GET || info->id == MC_GAT;
}

static uint32_t slow_choose(const struct tree_route *t, const struct ask *ask)
{
	return may_read_elsewhere(t, ask->info) ? SEES_ITSELF : 0;
}

static void slow_begin(struct fan *f)
{
	const struct slow_state *state = f->by->state;
	struct slow_read *request = fan_state(f);
	const struct ask ask = fan_question(f);
	/* While the pool's keys move, tree_server() cannot name the key's server. The read then
	 * goes to the first child, and is not counted. */
	const uint32_t server = tree_server(f->by->to[0], &ask);
	struct server_warmth *w = server < state->count ? &state->servers[server] : NULL;
	const bool spares = w && is_spared(f, w);
	request->server = spares ? NULL : w;
	request->is_diverted = spares;
	fan_ask(f, spares ? 1 : 0, FAN_AWAITED);
}

static void slow_on_answer(struct fan *f, const struct answer *a)
{
	struct slow_read *request = fan_state(f);
	/* Only a storage pool itself can say that it does not have a key. */
	if (request->is_diverted && class_of(a) == CLASS_MISS && tree_has_storage(f->by->to[0])) {
		request->is_diverted = false;
		fan_ask(f, 0, FAN_AWAITED);
		return;
	}
	if (request->server && class_of(a) != CLASS_FAILED)
		warmth_add(f, request->server, class_of(a) == CLASS_HIT);
	fan_answer(f, a);
}

static void slow_init(struct tree_route *t)
{
	const struct route *pool = tree_pool_below(t->to[0]);
	struct slow_state *state = t->state;
	state->count = tree_of(pool) ? 0 : pool->pool->spec->server_count;
	state->servers = xcalloc(state->count + 1, sizeof(*state->servers));
}

static void slow_fini(struct tree_route *t)
{
	const struct slow_state *state = t->state;
	free(state->servers);
}

const struct handle_type slow_warm_up_handle = {
	.state_bytes = sizeof(struct slow_state),
	.init = slow_init,
	.fini = slow_fini,
	.choose = slow_choose,
	.key_use = KEY_USE_NONE,
	.fan_state_bytes = sizeof(struct slow_read),
	.begin = slow_begin,
	.on_answer = slow_on_answer,
	.takes_redis_keys_singly = true,
	.asks_several = true,
	.reasons = { NULL, "while the first server is cold" },
};
