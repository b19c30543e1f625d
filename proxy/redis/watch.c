#include "proxy/redis/watch.h"

#include "common/proto/redis/codec_resp.h"
#include "proxy/redis/queued.h"
#include "proxy/routes/multi.h"
#include "proxy/server/conn.h"
#include "proxy/server/replica_reads.h"
#include "proxy/session/replies.h"

enum {
	OWN_LANES_KEPT = 4,    /* their connections stay open for the next client */
	OWN_LANE_US = 1000000, /* nobody takes it from a client sooner, or none would end */
};

/* Give the connections back. */
static void guard_leave(struct guard *g)
{
	struct core *core = &g->worker->core;
	for (uint32_t i = 0; i < g->count; i++) {
		struct dest *d = g->servers[i].dest;
		struct conn *conn = dest_own_conn(d, g->via);
		scratch_fini(&g->servers[i].keys);
		if (!conn || conn != g->servers[i].conn) continue;
		struct request *req =
		    request_new_own(core, &resp_command_at(RESP_UNWATCH)->op,
				    request_unheeded(core), SLICE("*1\r\n$7\r\nUNWATCH\r\n"));
		req->via = g->via;
		dest_send(d, req);
		if (g->lane % CLIENT_LANES >= OWN_LANES_KEPT && conn->state == CONN_READY)
			conn_retire(conn, CONN_OWED_US);
	}
	if (g->lane < OWN_LANES) g->worker->watches.guards[g->lane] = NULL;
	g->lane = OWN_LANES;
	g->count = 0;
	g->broken = true;
}

void guard_free(struct guard *g)
{
	guard_leave(g);
	free(g->servers);
	free(g);
}

void client_end_guard(struct client_conn *c)
{
	struct guard *g = c->guard;
	if (!g) return;
	c->guard = NULL;
	replica_reads_note_watch(&c->worker->core, c->id, false);
	c->holds &= (uint8_t)~HOLD_GUARDED;
	if (g->exec) g->client = NULL; /* it is freed when that is over */
	else guard_free(g);
}

void guards_break(struct worker *w)
{
	for (uint32_t i = 0; i < OWN_LANES; i++)
		if (w->watches.guards[i] && !w->watches.guards[i]->exec)
			guard_leave(w->watches.guards[i]);
}

/* One that is free; or one that a client has had for long and is quiet. OWN_LANES: there is none.
 */
static uint32_t find_lane(struct worker *w)
{
	for (uint32_t i = 0; i < CLIENT_LANES; i++)
		if (!w->watches.guards[i]) return i;
	for (uint32_t i = 0; i < CLIENT_LANES; i++) {
		uint32_t lane = w->watches.next_guard++ % CLIENT_LANES;
		const struct guard *g = w->watches.guards[lane];
		if (g->exec || g->client->in_flight > 0) continue;
		if (core_now(&w->core) < g->since_us + OWN_LANE_US) continue;
		guard_leave(w->watches.guards[lane]);
		return lane;
	}
	return OWN_LANES;
}

struct guard *guard_of(struct client_conn *c)
{
	if (c->guard) return c->guard;
	struct guard *g = c->guard = xcalloc(1, sizeof(*g));
	g->worker = c->worker;
	g->client = c;
	g->lane = find_lane(c->worker);
	g->broken = g->lane == OWN_LANES;
	client_count(c, g->broken ? POOL_private_denied : POOL_private_lent, 1);
	if (g->broken) return g;
	g->via = dest_own_choice(g->lane, c->session.resp);
	g->since_us = core_now(&c->worker->core);
	c->worker->watches.guards[g->lane] = g;
	return g;
}

struct guarded_server *guard_find(const struct guard *g, const struct route *leaf)
{
	for (uint32_t i = 0; i < g->count; i++)
		if (g->servers[i].leaf == leaf) return &g->servers[i];
	return NULL;
}

void guard_add(struct guard *g, const struct route *leaf, struct dest *dest)
{
	if (guard_find(g, leaf)) return;
	g->servers = xreallocarray(g->servers, g->count + 1, sizeof(*g->servers));
	g->servers[g->count++] = (struct guarded_server){ .leaf = leaf, .dest = dest };
}

/* A client may send WATCH again and again. The proxy keeps no more keys than fit into a request. */
bool guard_has_all_keys(const struct guard *g, const struct server_pool *pool)
{
	return g->key_bytes <= pool->limits.request_max_bytes;
}

static void guard_keep_key(struct guard *g, const struct server_pool *pool,
			   const struct route *leaf, struct slice key)
{
	struct guarded_server *s = guard_find(g, leaf);
	if (!s || !guard_has_all_keys(g, pool)) return;
	const size_t before = s->keys.n;
	resp_put_bulk(&s->keys, key);
	s->key_count++;
	g->key_bytes += s->keys.n - before;
}

/* The connection to this server was lost: nobody knows what has changed since. */
bool guard_has_lost(const struct guard *g, const struct guarded_server *s)
{
	return !s->conn || dest_own_conn(s->dest, g->via) != s->conn;
}

bool guard_is_torn(const struct guard *g)
{
	for (uint32_t i = 0; i < g->count; i++)
		if (guard_has_lost(g, &g->servers[i])) return true;
	/* After HELLO its connections speak another dialect than the client. */
	return g->broken || g->via.dialect != g->client->session.resp;
}

static void on_watching(struct frame *f, struct request *req, const struct answer *a)
{
	struct client_conn *c = f->owner;
	if ((a->err || a->kind == REPLY_ERROR) && c->guard) c->guard->broken = true;
	client_on_answer(f, req, a);
}

void answer_watch(struct client_conn *c, const struct route *entry, const struct command *cmd)
{
	struct core *core = &c->worker->core;
	struct guard *g = guard_of(c);
	const struct route *leaf = NULL;
	bool one = true;
	g->broken = guard_is_torn(g);
	c->holds |= HOLD_GUARDED;
	replica_reads_note_watch(core, c->id, true);
	for (uint32_t i = 0; i < cmd->key_count && !g->broken; i++) {
		const struct route *at = route_locate(entry, command_key(cmd, i), &core->rng);
		one = one && (!leaf || leaf == at);
		leaf = at;
		if (at->per_key) g->broken = true; /* it is being moved */
		if (!g->broken && at != entry) guard_add(g, at, core->view->dests[at->leaf]);
		if (transaction_runs_per_server(entry))
			guard_keep_key(g, entry->pool, at, command_key(cmd, i));
	}
	/* A ring that is changing takes requests for several servers in another way. */
	g->broken |= !one && entry->pool->in_transition;
	if (g->broken) {
		client_say(c, cmd->info, SLICE("+OK\r\n"));
		return;
	}
	struct request *req = client_request(c, entry, cmd, NULL);
	req->bottom.reply = on_watching;
	req->via = g->via;
	if (one) route_send(leaf, req);
	else multi_send(core, entry, req, cmd);
	for (uint32_t i = 0; i < g->count; i++)
		g->servers[i].conn = dest_own_conn(g->servers[i].dest, g->via);
}
