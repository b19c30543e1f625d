#include "agent/view/peak_query.h"

#include <stdlib.h>

#include "agent/server/primary_topology.h"
#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/client/server_round.h"

enum { CPU_SAMPLE_US = 250000, IDLE_COMMANDS_PER_S = 20 };
enum { QUERY_MS = 1500, QUERY_SERVERS = 250, ANSWER_MAX = 262144 };

struct memory_call {
	struct round_call call;
	struct redis_memory memory;
};

/* Each array has one call for each server of its ring. */
struct memory_calls {
	const struct peak_question *question;
	const json_t *filled;
	struct memory_call *sources, *targets;
};

static void call_on_end(void *ctx, const struct server_answer *a)
{
	(void)a;
	((struct memory_call *)ctx)->call.is_over = true;
}

static void call_ask(void *ctx)
{
	struct memory_call *c = ctx;
	redis_memory_ask(&c->memory, c->call.conn);
	server_conn_command(c->call.conn, call_on_end, c, "PING");
}

/* Start a call to each server of `pool`. The call goes to the server's `endpoint`. For a server
 * with replicas, that must be the address of the current primary, so take `pool` from
 * primary_topology_look_up(). */
static struct memory_call *ask_ring(struct server_round *round, const struct peak_question *q,
				    const struct pool_spec *pool)
{
	struct memory_call *calls = xcalloc(pool->server_count + 1, sizeof(*calls));
	for (uint32_t i = 0; i < pool->server_count; i++) {
		const struct server_spec *s = &pool->servers[i];
		const struct server_peer peer = { .endpoint = s->endpoint,
						  .protocol = PROTOCOL_REDIS,
						  .login = server_login_of(pool, s),
						  .timeout_ms = QUERY_MS,
						  .answer_max = ANSWER_MAX };
		redis_memory_init(&calls[i].memory, q->from, q->to);
		if (s->endpoint.host[0])
			server_round_add(round, &calls[i].call, &peer, call_ask, &calls[i]);
	}
	return calls;
}

/* Ask the busy servers for INFO a second time, to measure their CPU use. */
static void sample_cpu(struct server_round *round, struct memory_call *calls, uint32_t count)
{
	bool has_slept = false;
	for (struct memory_call *c = calls; c < calls + count; c++) {
		if (c->memory.commands_per_s <= IDLE_COMMANDS_PER_S ||
		    !server_conn_up(c->call.conn))
			continue;
		if (!has_slept) clock_sleep_us(CPU_SAMPLE_US);
		has_slept = true;
		c->call.is_over = false;
		redis_memory_ask_again(&c->memory, c->call.conn);
		server_conn_command(c->call.conn, call_on_end, c, "PING");
	}
	if (has_slept) server_round_wait(round, QUERY_MS);
}

static const struct redis_memory *memory_of(void *ctx, const struct server_spec *s, bool is_source)
{
	const struct memory_calls *c = ctx;
	if (!is_source) return &c->targets[s - c->question->to->servers].memory;
	if (json_object_get(c->filled, s->ring_name)) return NULL;
	return &c->sources[s - c->question->from->servers].memory;
}

void peak_query(struct peak_question q, const json_t *filled, struct peaks *out)
{
	*out = (struct peaks){ 0 };
	if (q.from->protocol != PROTOCOL_REDIS || q.from->server_count > QUERY_SERVERS ||
	    q.to->server_count > QUERY_SERVERS)
		return;
	struct topology *from = primary_topology_look_up(q.from, QUERY_MS);
	struct topology *to = primary_topology_look_up(q.to, QUERY_MS);
	struct server_round *round = server_round_new();
	struct memory_calls calls = { &q, filled, ask_ring(round, &q, from->pools),
				      ask_ring(round, &q, to->pools) };
	server_round_wait(round, QUERY_MS);
	sample_cpu(round, calls.sources, q.from->server_count);
	server_round_free(&round);
	topology_free(&from);
	topology_free(&to);
	q.memory_of = memory_of;
	q.ctx = &calls;
	peaks_find(&q, out);
	free(calls.sources);
	free(calls.targets);
}
