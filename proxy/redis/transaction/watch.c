#include "proxy/redis/transaction/watch.h"

#include "common/proto/redis/codec_resp.h"
#include "proxy/core/split_pools.h"
#include "proxy/retry/replica_readers.h"
#include "proxy/routes/moving/dual.h"
#include "proxy/routes/multi.h"
#include "proxy/server/base/database_lanes.h"
#include "proxy/server/base/redirection.h"
#include "proxy/server/conn/conn_close.h"
#include "proxy/session/replies.h"

const struct slice guard_denied =
    SLICE("-ERR too many clients use WATCH or WAIT at the same time; the proxy's option "
	  "'watch_max' allows more\r\n");

void guard_leave(struct guard *g)
{
	struct core *core = &g->worker->core;
	for (uint32_t i = 0; i < g->count; i++) {
		struct dest *d = g->servers[i].dest;
		struct conn *conn = dest_own_conn(d, g->via);
		scratch_fini(&g->servers[i].keys);
		if (!conn || conn != g->servers[i].conn || g->servers[i].has_ended) continue;
		struct request *req =
		    request_new_own(core, &resp_command_at(RESP_UNWATCH)->op,
				    request_unheeded(core), SLICE(RESP_REQUEST_UNWATCH));
		req->via = g->via;
		dest_send(d, req);
	}
	if (g->lane != NO_LANE) own_lanes_give_back(g->worker, g->lane);
	g->lane = NO_LANE;
	g->count = 0;
	g->broken = true;
}

void guard_free(struct guard *g)
{
	guard_leave(g);
	scratch_fini(&g->fetch.error);
	free(g->servers);
	free(g);
}

void client_end_guard(struct client_conn *c)
{
	struct guard *g = c->guard;
	if (!g) return;
	c->guard = NULL;
	replica_readers_record_watch(&c->worker->core, c->id, false);
	c->holds &= (uint8_t)~HOLD_GUARDED;
	if (g->fetch.pending > 0) guard_leave(g);
	if (g->exec || g->fetch.pending > 0) g->client = NULL; /* it is freed when that is over */
	else guard_free(g);
}

static bool guard_is_served(const struct guarded_server *s, const struct snapshot_view *view,
			    const struct route *leaf)
{
	const struct server_pool *pool = leaf->pool;
	/* The target of a move refuses the transaction if the slot does not come to it after all.
	 */
	for (uint32_t i = 0; s->asked_slot && pool->slots && i < pool->spec->server_count; i++)
		if (view->dests[pool->dest_base + i] == s->dest) return true;
	return view->dests[leaf->leaf] == s->dest;
}

static uint64_t database_bit(uint64_t number)
{
	return UINT64_C(1) << number % 64;
}

/* The keys of such a database may change in another pool. */
static bool has_closed_database(const struct guarded_server *s, const struct pool_spec *pool)
{
	uint64_t closed = pool_has_fence(pool) ? database_bit(pool->fenced_database) : 0;
	for (uint32_t i = 0; pool_is_single(pool) && i < pool->database_count; i++)
		closed |= database_bit(pool->databases[i].number);
	return (s->databases & closed) != 0;
}

/* Finds the leaf of `s` in the new topology. False: not all of its keys have stayed there. */
static bool guard_follow(struct worker *w, struct guarded_server *s)
{
	const struct route *entry = worker_entry(w, s->listener), *leaf = NULL;
	if (!entry || entry != entry->pool->root || has_closed_database(s, entry->pool->spec))
		return false;
	for (struct slice rest = scratch_slice(&s->keys); rest.n > 0;) {
		leaf = dual_locate_owner(entry, resp_text(resp_next_value(&rest)), &w->core.rng);
		if (leaf == entry || !guard_is_served(s, w->core.view, leaf)) return false;
	}
	if (leaf) s->leaf = leaf;
	return leaf != NULL;
}

void guards_adopt(struct worker *w)
{
	for (uint32_t lane = 0; lane < w->watches.count; lane++) {
		struct guard *g = w->watches.guards[lane];
		if (!g || g->exec || g->carries_wait) continue;
		bool stays = !g->lacks_keys;
		for (uint32_t i = 0; stays && i < g->count; i++)
			stays = guard_follow(w, &g->servers[i]);
		if (!stays) guard_leave(g);
	}
}

struct guard *guard_of(struct client_conn *c)
{
	if (c->guard) return c->guard;
	struct guard *g = c->guard = xcalloc(1, sizeof(*g));
	g->worker = c->worker;
	g->client = c;
	g->lane = own_lanes_lend(c->worker, g);
	g->broken = g->lane == NO_LANE;
	client_count(c, g->broken ? POOL_private_denied : POOL_private_lent, 1);
	if (!g->broken) g->via = dest_own_choice(g->lane, c->session.resp);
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
static void guard_keep_key(struct guard *g, const struct server_pool *pool,
			   const struct route *leaf, struct slice key)
{
	struct guarded_server *s = guard_find(g, leaf);
	g->lacks_keys |= g->key_bytes > pool->limits.request_max_bytes;
	if (!s || g->lacks_keys) return;
	s->listener = g->client->listener;
	s->databases |= database_bit(g->client->session.server_database);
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

bool guard_is_turned_away(const struct request *req, const struct answer *a)
{
	if (req->slot == 0 || a->err == ERR_SLOTS_UNKNOWN) return false;
	if (a->err || a->kind != REPLY_ERROR) return err_is_not_run(a->err);
	const enum redirection_kind kind = redirection_of_request(req, a->bytes).kind;
	return kind != REDIRECTION_NONE && kind != REDIRECTION_UNSERVED;
}

void guard_send(const struct guarded_server *s, struct request *req)
{
	if (s->asked_slot == 0) {
		route_send(s->leaf, req);
		return;
	}
	req->slot = s->asked_slot;
	req->asks = true;
	dest_send(s->dest, req);
}

/* After -ASK the keys are watched at the slot's next owner; the client's later commands still wait.
 * False: the reply is no -ASK, or other keys are watched at the old owner. */
static bool watch_follow_ask(struct guard *g, struct request *req, const struct answer *a)
{
	const struct snapshot_view *view = g->worker->core.view;
	if (g->broken || g->count != 1 || req->slot == 0 || req->asks || a->err) return false;
	struct guarded_server *s = &g->servers[0];
	const struct server_pool *pool = s->leaf->pool;
	const struct redirection r = redirection_read(a->bytes);
	if (r.kind != REDIRECTION_ASK || s->key_count != req->key_count) return false;
	const struct pool_server *target = redirection_target(&r, pool, s->dest->server);
	if (target == NULL) return false;
	s->dest = view->dests[pool->dest_base + (uint32_t)(target - pool->servers)];
	s->asked_slot = req->slot;
	req->top = &req->bottom;
	req->head = req->sent;
	req->in = req->sent_buf;
	req->deadline_us = 0;
	guard_send(s, req);
	s->conn = dest_own_conn(s->dest, g->via);
	return true;
}

static void on_watching(struct frame *f, struct request *req, const struct answer *a)
{
	struct client_conn *c = f->owner;
	if (c->guard && req->view == c->worker->core.view && watch_follow_ask(c->guard, req, a))
		return;
	if ((a->err || a->kind == REPLY_ERROR) && c->guard) c->guard->broken = true;
	/* The keys count as changed, so the client tries again, by then at their new node. */
	const struct answer ok = { .bytes = SLICE("+OK\r\n"), .kind = REPLY_HIT };
	client_on_answer(f, req, guard_is_turned_away(req, a) ? &ok : a);
}

/* All slots of a node would share one connection, where the EXEC for one slot ends the watch of the
 * others. */
static bool watches_several_slots(struct client_conn *c, const struct route *entry,
				  const struct command *cmd)
{
	const struct guard *g = c->guard;
	const struct route *slot = g && g->count > 0 ? g->servers[0].leaf : NULL;
	for (uint32_t i = 0; i < cmd->key_count; i++) {
		const struct route *at =
		    dual_locate_owner(entry, command_key(cmd, i), &c->worker->core.rng);
		if (slot && at != slot && (at->pool->slots || slot->pool->slots)) return true;
		slot = at;
	}
	return false;
}

/* Stands for `entry` while WATCH is split among the owners of its keys. */
struct owner_route {
	struct route base;
	const struct route *entry;
};

static const struct route *owner_locate(const struct route *r, struct slice key, uint64_t *rng)
{
	return dual_locate_owner(((const struct owner_route *)r)->entry, key, rng);
}

static void watch_at_owners(const struct route *entry, struct request *req,
			    const struct command *cmd)
{
	static const struct route_ops type = { .name = "OwnerRoute", .locate = owner_locate };
	const struct owner_route owners = { { .type = &type, .pool = entry->pool }, entry };
	multi_send(req->view->core, &owners.base, req, cmd);
}

/* After a refusal, the connection has stayed in another database, and watches the wrong keys. Its
 * end tells the guard. */
static void on_selected(struct frame *f, struct request *req, const struct answer *a)
{
	struct dest *d = f->owner;
	struct conn *conn = !a->err ? dest_own_conn(d, req->via) : NULL;
	/* Only the WATCH follows, so no later SELECT is in flight. */
	if (conn && conn->count <= 1 && a->kind != REPLY_ERROR)
		conn->redis.database = req->via.database;
	request_drop(d->core, req);
	if (conn && a->kind == REPLY_ERROR) conn_retire(conn, CONN_OWED_US);
	dest_unref(d);
}

bool guard_must_select(const struct guard *g, const struct dest *d)
{
	const struct conn *conn = dest_own_conn(d, g->via);
	return pool_is_single(d->pool->spec) &&
	       (conn ? conn->redis.database : 0) != g->client->session.server_database;
}

void guard_forget_database(const struct guard *g, const struct dest *d)
{
	struct conn *conn = dest_own_conn(d, g->via);
	if (conn) conn->redis.database = DATABASE_ANY;
}

static void select_on_own_lane(const struct guard *g, struct dest *d)
{
	struct scratch head = { 0 };
	const uint16_t database = g->client->session.server_database;
	const struct op_info *info = resp_put_select(&head, database);
	struct request *req =
	    request_new_own(d->core, info, (struct frame){ .reply = on_selected, .owner = d },
			    scratch_slice(&head));
	req->via = g->via;
	req->via.database = database;
	dest_ref(d);
	dest_send(d, req);
	guard_forget_database(g, d);
	scratch_fini(&head);
}

void answer_watch(struct client_conn *c, const struct route *entry, const struct command *cmd)
{
	struct core *core = &c->worker->core;
	if (core->view->has_cluster && watches_several_slots(c, entry, cmd)) {
		client_say(
		    c, cmd->info,
		    SLICE("-CROSSSLOT in a Cluster, all watched keys must be of one slot\r\n"));
		guard_of(c)->broken = true; /* a pipelined EXEC must not run */
		return;
	}
	/* A client that got no lane still has its guard, so that a pipelined EXEC does not run. */
	struct guard *g = guard_of(c);
	const bool is_denied = !g->has_answered && g->lane == NO_LANE;
	const struct slice error = is_denied ? guard_denied : scratch_slice(&g->fetch.error);
	const struct route *leaf = NULL;
	bool one = true;
	g->has_answered = true;
	g->broken = guard_is_torn(g);
	c->holds |= HOLD_GUARDED;
	replica_readers_record_watch(core, c->id, true);
	for (uint32_t i = 0; i < cmd->key_count && !g->broken; i++) {
		const struct route *at = dual_locate_owner(entry, command_key(cmd, i), &core->rng);
		one = one && (!leaf || leaf == at);
		leaf = at;
		if (at != entry) guard_add(g, at, core->view->dests[at->leaf]);
		guard_keep_key(g, entry->pool, at, command_key(cmd, i));
	}
	if (g->broken) {
		client_say(c, cmd->info, error.n > 0 ? error : SLICE("+OK\r\n"));
		return;
	}
	const struct guarded_server *last = guard_find(g, leaf);
	if (last && guard_must_select(g, last->dest)) select_on_own_lane(g, last->dest);
	struct request *req = client_request(c, entry, cmd, NULL);
	req->bottom.reply = on_watching;
	req->via = g->via;
	if (one && leaf != entry) guard_send(guard_find(g, leaf), req);
	else if (one) route_send(leaf, req);
	else watch_at_owners(entry, req, cmd);
	for (uint32_t i = 0; i < g->count; i++)
		g->servers[i].conn = dest_own_conn(g->servers[i].dest, g->via);
}

bool client_is_watching(struct core *core, uint32_t client)
{
	const struct worker_watches *watches = &worker_of(core)->watches;
	for (uint32_t i = 0; watches->lent > 0 && i < watches->count; i++) {
		const struct guard *g = watches->guards[i];
		if (g && g->client && g->client->id == client) return true;
	}
	return false;
}
