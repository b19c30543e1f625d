#include "agent/server/reach_round.h"

#include <stdlib.h>

#include "agent/server/probe.h"
#include "common/base/memory.h"
#include "common/model/pool/replication.h"

enum { TIMEOUT_MS = 1000, SERVERS_AT_ONCE = 64 };

struct asked_instance {
	struct reached_server *server;
	struct probe *probe; /* NULL once the probe has ended */
};

struct reached_server {
	struct reach_round *round;
	const struct pool_spec *pool;
	const struct server_spec *spec;
	struct asked_instance instances[INSTANCES_MAX];
	uint32_t open_count;
	bool is_named;
};

struct reach_round {
	struct io_loop *loop;
	struct topology *topology;
	struct reached_server *servers;
	uint32_t count, begun_count, ended_count;
	struct reach_result result;
	struct io_timer next;
	void (*done)(void *ctx, const struct reach_result *r);
	void *ctx;
};

static void cancel_probes(struct reached_server *s)
{
	for (uint32_t i = 0; i < INSTANCES_MAX; i++) probe_cancel(&s->instances[i].probe);
}

static void record_missed(json_t *missed, const struct reached_server *s)
{
	if (!json_object_get(missed, s->pool->name))
		json_object_set_new(missed, s->pool->name, json_object());
	json_object_set_new(json_object_get(missed, s->pool->name), s->spec->ring_name,
			    json_true());
}

static void on_probe(void *ctx, const struct probe_result *r)
{
	struct asked_instance *instance = ctx;
	struct reached_server *s = instance->server;
	struct reach_round *round = s->round;
	instance->probe = NULL;
	if (--s->open_count > 0 && !r->has_answered) return;
	cancel_probes(s);
	round->result.reached_count += r->has_answered;
	round->result.named_reached_count += r->has_answered && s->is_named;
	if (!r->has_answered && s->is_named) record_missed(round->result.missed, s);
	round->ended_count++;
	io_timer_set(&round->next, 0);
}

static void ask_server(struct reached_server *s)
{
	s->open_count = server_instance_count(s->spec);
	for (uint32_t i = 0; i < s->open_count; i++) {
		const struct probe_target target = {
			.kind = s->pool->protocol == PROTOCOL_REDIS ? PROBE_REDIS : PROBE_MEMCACHED,
			.endpoint = server_instance_at(s->spec, i).endpoint,
			.login = server_login_of(s->pool, s->spec),
			.timeout_ms = s->pool->connect_timeout_ms > TIMEOUT_MS
					  ? s->pool->connect_timeout_ms
					  : TIMEOUT_MS,
		};
		s->instances[i].server = s;
		s->instances[i].probe =
		    probe_start(s->round->loop, &target, on_probe, &s->instances[i]);
	}
}

static void on_next(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct reach_round *round = owner;
	while (round->begun_count < round->count &&
	       round->begun_count - round->ended_count < SERVERS_AT_ONCE)
		ask_server(&round->servers[round->begun_count++]);
	if (round->ended_count == round->count) round->done(round->ctx, &round->result);
}

static void list_servers(struct reach_round *round, const struct pool_spec *pool,
			 const json_t *named)
{
	const bool has_replicas = pool_is_coordinated(pool) && pool_is_replicated(pool);
	for (uint32_t i = 0; (has_replicas || named) && i < pool->server_count; i++) {
		const struct server_spec *spec = &pool->servers[i];
		const bool is_named = json_object_get(named, spec->ring_name) != NULL;
		if ((has_replicas && spec->replicas.count == 0) ||
		    (!is_named && round->result.scope == REACH_NAMED))
			continue;
		round->servers[round->count++] = (struct reached_server){
			.round = round, .pool = pool, .spec = spec, .is_named = is_named
		};
	}
}

struct reach_round *reach_round_start(struct io_loop *loop, const struct topology *t,
				      const json_t *named, enum reach_scope scope,
				      void (*done)(void *ctx, const struct reach_result *r),
				      void *ctx)
{
	struct reach_round *round = xcalloc(1, sizeof(*round));
	size_t room = 1;
	*round = (struct reach_round){ .loop = loop,
				       .topology = topology_share(t),
				       .result = { .scope = scope, .missed = json_object() },
				       .done = done,
				       .ctx = ctx };
	for (uint32_t i = 0; i < t->pool_count; i++) room += t->pools[i].server_count;
	round->servers = xcalloc(room, sizeof(*round->servers));
	for (uint32_t i = 0; i < t->pool_count; i++)
		list_servers(round, &round->topology->pools[i],
			     json_object_get(named, t->pools[i].name));
	io_timer_init(&round->next, loop, on_next, round);
	io_timer_set(&round->next, 0);
	return round;
}

void reach_round_free(struct reach_round **round)
{
	struct reach_round *r = *round;
	if (!r) return;
	for (uint32_t i = 0; i < r->begun_count; i++) cancel_probes(&r->servers[i]);
	io_timer_stop(&r->next);
	json_decref(r->result.missed);
	topology_free(&r->topology);
	free(r->servers);
	free(r);
	*round = NULL;
}
