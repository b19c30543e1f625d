#include "agent/move/marks/mark_keeper.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/client/foreign_client.h"
#include "common/client/server_conn.h"
#include "common/proto/redis/lua/scripts.h"
#include "common/proto/redis/redis_import.h"

enum { ASK_EVERY_US = 100000, TIMEOUT_MS = 2000, RETRY_MS = 200, ANSWER_MAX = 4096 };

struct kept_server {
	struct mark_keeper *keeper;
	struct server_conn *conn;
};

struct mark_keeper {
	struct io_timer timer;
	uint64_t epoch, primary_changes;
	uint32_t step;
	char *mark;
	bool (*may_write)(void *ctx);
	void *ctx;
	uint32_t server_count;
	struct kept_server servers[];
};

/* The next check shows whether the write has worked. */
static void on_written(void *ctx, const struct server_answer *a)
{
	(void)ctx, (void)a;
}

static void on_mark(void *ctx, const struct server_answer *a)
{
	struct kept_server *s = ctx;
	const struct mark_keeper *k = s->keeper;
	if (a->why || !resp_is_nil(a->bytes) || !k->may_write(k->ctx)) return;
	/* The script that writes the mark can also check the label, a key that ties a server to a
	 * storage pool. The last argument, "0", turns that check off, because this pool is a
	 * cache. */
	server_conn_ask_words(s->conn, on_written, s,
			      RESP_WORDS(SLICE("EVAL"), slice_of(lua_mark_write), SLICE("2"),
					 SLICE(REDIS_EPOCH_KEY), SLICE(REDIS_LABEL_KEY),
					 slice_of(k->mark), SLICE("0")));
}

static void on_timer(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct mark_keeper *k = owner;
	for (uint32_t i = 0; i < k->server_count; i++) {
		struct kept_server *s = &k->servers[i];
		if (server_conn_up(s->conn) && server_conn_asked(s->conn) == 0)
			server_conn_ask(s->conn, SERVER_RESP, SLICE("GET " REDIS_EPOCH_KEY "\r\n"),
					on_mark, s);
	}
	io_timer_set(&k->timer, ASK_EVERY_US);
}

static void on_up(void *ctx)
{
	(void)ctx;
}

static void on_down(void *ctx, const char *why)
{
	(void)ctx, (void)why;
}

static bool takes_part(const struct mark_keeper_plan *plan, const struct server_spec *s)
{
	return !s->ejected &&
	       !transition_is_lost_box(&plan->state->transition->rules, plan->ring, s);
}

static bool is_in_old_ring(const struct mark_keeper_plan *plan, const struct server_spec *s)
{
	for (uint32_t i = 0; i < plan->ring->server_count; i++) {
		const struct server_spec *old = &plan->ring->servers[i];
		if (endpoint_equal(&old->endpoint, &s->endpoint) && takes_part(plan, old))
			return true;
	}
	return false;
}

static void add_ring(struct mark_keeper *k, struct io_loop *l, const struct mark_keeper_plan *plan,
		     const struct pool_spec *pool)
{
	static const struct server_conn_events events = { on_up, on_down };
	for (uint32_t i = 0; i < pool->server_count; i++) {
		const struct server_spec *spec = &pool->servers[i];
		if (!takes_part(plan, spec) || (pool == plan->next && is_in_old_ring(plan, spec)))
			continue;
		struct kept_server *s = &k->servers[k->server_count++];
		struct server_peer peer = { .protocol = PROTOCOL_REDIS,
					    .login = server_login_of(pool, spec),
					    .client_name = foreign_client_own_name(spec),
					    .timeout_ms = TIMEOUT_MS,
					    .answer_max = ANSWER_MAX,
					    .retry_ms = RETRY_MS };
		primary_watch_aim(plan->primaries, pool, spec, &peer);
		s->keeper = k;
		s->conn = server_conn_new(l, &peer, &events, s);
	}
}

void mark_keeper_follow(struct mark_keeper **keeper, struct io_loop *l,
			const struct mark_keeper_plan *plan)
{
	struct mark_keeper *k = *keeper;
	const uint64_t primary_changes = primary_watch_changes(plan->primaries);
	if (k && k->epoch == plan->state->epoch && k->step == plan->state->step &&
	    k->primary_changes == primary_changes)
		return;
	mark_keeper_free(keeper);
	const size_t most = (size_t)plan->ring->server_count + plan->next->server_count;
	k = *keeper = xcalloc(1, sizeof(*k) + most * sizeof(k->servers[0]));
	k->epoch = plan->state->epoch;
	k->step = plan->state->step;
	k->primary_changes = primary_changes;
	k->mark = xstrdup(plan->state->transition->rules.mark);
	k->may_write = plan->may_write;
	k->ctx = plan->ctx;
	add_ring(k, l, plan, plan->ring);
	add_ring(k, l, plan, plan->next);
	io_timer_init(&k->timer, l, on_timer, k);
	io_timer_set(&k->timer, ASK_EVERY_US);
}

void mark_keeper_free(struct mark_keeper **keeper)
{
	struct mark_keeper *k = *keeper;
	if (!k) return;
	*keeper = NULL;
	io_timer_stop(&k->timer);
	for (uint32_t i = 0; i < k->server_count; i++) server_conn_free(&k->servers[i].conn);
	free(k->mark);
	free(k);
}
