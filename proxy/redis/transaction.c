/* transaction.c - MULTI and WATCH: the commands between MULTI and EXEC leave together; and
 * WAIT, which needs connections of its own as well.
 */

#include "common/proto/redis/codec_resp.h"
#include "proxy/worker/client.h"
#include "proxy/redis/all_servers.h"
#include "proxy/server/conn.h"
#include "proxy/redis/local.h"
#include "proxy/routes/multi.h"
#include "proxy/routes/multi_all.h"
#include "proxy/routes/moving/dual.h"
#include "proxy/stats/scripts.h"

/* --- transactions -------------------------------------------------------------------------- */

/* The commands wait here until EXEC, and then leave as one request: MULTI, all of them, EXEC. So
 * the connection to the server can be shared, and nothing is sent of a transaction that is given
 * up. */

struct transaction {
	struct buf *text; /* MULTI, and the commands as the server gets them */
	uint32_t commands, keys;
	bool spoiled;	       /* a command was refused: nothing of it may run */
	bool for_all;	       /* a command is for all servers of the pool     */
	bool splits;	       /* a command is MSET or its like, with several keys */
	struct scratch spread; /* at EXEC: see client_spread_transaction(); or empty */
};

static void add_text(struct transaction *t, struct slice s)
{
	if (buf_room(t->text) < s.n) t->text = buf_grow(t->text, 2 * (t->text->len + s.n));
	memcpy(t->text->data + t->text->len, s.p, s.n);
	t->text->len += (uint32_t)s.n;
}

static struct transaction *transaction_of(struct client_conn *c)
{
	if (c->transaction) return c->transaction;
	c->transaction = xcalloc(1, sizeof(*c->transaction));
	c->transaction->text = buf_get(&c->worker->core.bufs, BUF_SMALL);
	add_text(c->transaction, resp_multi);
	return c->transaction;
}

void client_end_transaction(struct client_conn *c)
{
	struct transaction *t = c->transaction;
	c->session.in_transaction = false;
	if (!t) return;
	buf_unref(t->text);
	scratch_fini(&t->spread);
	free(t);
	c->transaction = NULL;
}

void client_spoil_transaction(struct client_conn *c)
{
	if (!c->session.in_transaction) return;
	struct transaction *t = transaction_of(c);
	t->spoiled = true;
	/* None of it is needed any more. */
	buf_unref(t->text);
	t->text = buf_get(&c->worker->core.bufs, BUF_SMALL);
}

static bool has_one_server(const struct route *entry)
{
	return entry == entry->pool->root && entry->pool->spec->server_count == 1 &&
	       !entry->pool->in_transition && !entry->pool->failover;
}

/* Those that change or ask for the state of a connection would do so with one that is shared. */
static bool may_queue(const struct route *entry, const struct command *cmd)
{
	const struct op_info *info = cmd->info;
	if (info->shape == REPLY_T_FENCED) return false;
	switch ((enum op_route)info->route) {
	case OP_KEY:
	case OP_SAME:
	case OP_SPLIT: return true;
	case OP_ALL: return has_one_server(entry);
	case OP_LOCAL:
		return info->id == RESP_PING || info->id == RESP_ECHO || info->id == RESP_TIME ||
		       info->id == RESP_UNWATCH || info->local == LOCAL_PUBLISH;
	case OP_REFUSED: break;
	}
	return false;
}

static void say(struct client_conn *c, const struct command *cmd, struct slice text)
{
	client_say(c, cmd->info, text);
}

static void refuse(struct client_conn *c, const struct command *cmd, const char *why)
{
	struct scratch text = { 0 };
	scratch_printf(&text,
		       "-ERR '%s' cannot be part of a transaction through this proxy: %s\r\n",
		       cmd->info->name, why);
	client_spoil_transaction(c);
	say(c, cmd, scratch_slice(&text));
	scratch_fini(&text);
}

static void queue(struct client_conn *c, const struct route *entry, const struct command *cmd)
{
	const struct codec_limits *limits = &entry->pool->limits;
	struct transaction *t = transaction_of(c);
	if (cmd->info->route == OP_REFUSED && resp_is(cmd->argv[0], "exec")) {
		say(c, cmd,
		    SLICE("-EXECABORT Transaction discarded because of: wrong number of arguments "
			  "for 'exec' command\r\n"));
		client_end_transaction(c);
	} else if (cmd->info->route == OP_REFUSED) {
		client_spoil_transaction(c);
		say(c, cmd, cmd->error);
	} else if (!may_queue(entry, cmd) ||
		   (cmd->info->local == LOCAL_PUBLISH &&
		    (c->home != c->listener || entry != entry->pool->root))) {
		refuse(c, cmd, "it concerns the connection, waits, or needs more than one server");
	} else if (c->session.prefix_bytes &&
		   (cmd->info->id == RESP_DBSIZE || cmd->info->id == RESP_FLUSHDB)) {
		refuse(c, cmd, "this database is a key prefix, of which servers know nothing");
	} else if (cmd->info->route == OP_ALL && client_all_refuse_queued(c, entry, cmd)) {
		client_spoil_transaction(c);
	} else if (t->text->len + cmd->head.n > limits->request_max_bytes ||
		   t->keys + cmd->key_count > limits->args_max) {
		refuse(c, cmd, "the transaction would be larger than a request may be");
	} else if (core_is_short(&c->worker->core, cmd->head.n, SHORTAGE_ALL)) {
		refuse(c, cmd, "memory_max is reached");
	} else {
		t->for_all |= cmd->info->route == OP_ALL;
		t->splits |= cmd->info->route == OP_SPLIT && cmd->key_count > 1;
		t->commands++;
		t->keys += cmd->key_count;
		if (!t->spoiled) add_text(t, cmd->head);
		if (cmd->info->scripts) scripts_expect(c->worker->core.scripts);
		say(c, cmd, SLICE("+QUEUED\r\n"));
	}
}

/* Can each command go to the server of its first key, whatever the others do? One with several keys
 * that are moving cannot. */
static bool may_part(struct core *core, const struct route *entry, struct slice text)
{
	struct parser p = { .learnt = core->parser.learnt };
	struct command cmd;
	bool good = true;
	while (good && resp_next_command(&p, &entry->pool->limits, &text, &cmd)) {
		if (cmd.key_count < 2) continue;
		const struct route *first = route_locate(entry, cmd.key, &core->rng);
		good = !first->per_key;
		for (uint32_t i = 1; i < cmd.key_count && good; i++)
			good = route_locate(entry, command_key(&cmd, i), &core->rng) == first;
	}
	parser_fini(&p);
	return good;
}

/* Each part is a transaction of its own, and while keys move so is each command. If all keys belong
 * to one server, they are brought there first, and it runs the whole. */
static bool must_part(struct core *core, const struct route *entry, struct slice text)
{
	struct command cmd;
	/* A pool that is fenced has another root, and refuses it in any case. */
	if (!entry->pool->in_transition || core->view->snapshot->fenced) return true;
	return resp_read_transaction(&core->parser, &entry->pool->limits, text, RESP_TRANSACTION,
				     &cmd) &&
	       !dual_redis_have_one_owner(entry, core->view, &cmd);
}

static bool runs_per_server(const struct route *entry)
{
	return entry->pool->spec->transactions == TRANSACTIONS_PER_SERVER &&
	       entry == entry->pool->root;
}

/* What servers get for the queued commands. They are spread if the keys of one command are on
 * several servers, or are moving. */
static struct slice text_to_run(struct core *core, const struct route *entry, struct transaction *t)
{
	const struct slice text = { t->text->data, t->text->len };
	if (t->splits && runs_per_server(entry) && !may_part(core, entry, text))
		client_spread_transaction(core, &entry->pool->limits, text, &t->spread);
	return t->spread.n > 0 ? scratch_slice(&t->spread) : text;
}

static void expect_results(struct request *req, const struct transaction *t)
{
	client_expect_results(req, (struct slice){ t->text->data, t->text->len }, t->spread.n > 0);
}

static struct slice cross_slot(const struct server_pool *pool)
{
	if (pool->spec->transactions == TRANSACTIONS_PER_SERVER)
		return SLICE("-CROSSSLOT a command of this transaction has keys on different "
			     "servers\r\n");
	return SLICE("-CROSSSLOT the keys of this transaction are on different servers; with the "
		     "pool's option 'transactions: per_server' each server runs its part\r\n");
}

/* The server has answered every command, and EXEC last: that is what the client waits for. */
static void on_result(struct frame *f, struct request *req, const struct answer *a)
{
	struct core *core = &((struct client_conn *)f->owner)->worker->core;
	struct answer result = *a;
	if (!a->err && !a->chain) result.bytes = resp_exec_result(req->sent, a->bytes);
	/* With others behind it, this is the answer to MULTI itself. */
	if (!a->err && resp_is_error(a->bytes) && result.bytes.n < a->bytes.n) {
		scratch_clear(&core->text);
		scratch_printf(
		    &core->text,
		    "-EXECABORT the server refuses MULTI, so it ran these commands one by "
		    "one: %.*s",
		    (int)result.bytes.n - 1, result.bytes.p + 1);
		result.bytes = scratch_slice(&core->text);
		result.buf = NULL;
	}
	if (a->err == ERR_CROSS_SLOT)
		result = (struct answer){ .kind = REPLY_ERROR, .bytes = cross_slot(req->pool) };
	client_tell_results(req, &result);
}

static void run(struct client_conn *c, const struct route *entry, const struct command *exec)
{
	struct core *core = &c->worker->core;
	struct transaction *t = c->transaction;
	struct command cmd;
	add_text(t, resp_exec);
	const struct slice text = text_to_run(core, entry, t);
	bool parts = runs_per_server(entry) && (t->commands > 1 || t->spread.n > 0) &&
		     may_part(core, entry, text) && must_part(core, entry, text);
	if (!resp_read_transaction(&core->parser, &entry->pool->limits, text,
				   parts ? RESP_TRANSACTION_PARTS : RESP_TRANSACTION, &cmd)) {
		say(c, exec,
		    SLICE(
			"-EXECABORT Transaction discarded because the pool no longer allows one of "
			"its commands\r\n"));
		return;
	}
	struct scratch for_server = { 0 };
	if (t->for_all) {
		client_all_put_transaction(core, entry->pool, text, &for_server);
		cmd.head = scratch_slice(&for_server);
	}
	struct request *req =
	    client_request(c, entry, &cmd, t->spread.n > 0 || t->for_all ? NULL : t->text);
	req->bottom.reply = on_result;
	expect_results(req, t);
	request_keep_key(req);
	multi_send(core, entry, req, &cmd);
	scratch_fini(&for_server);
}

/* --- WATCH --------------------------------------------------------------------------------- */

/* A server remembers for a connection which keys it watches, so while a client watches some it has
 * a connection of its own to each of their servers: an own lane (destination.h). Its transaction
 * runs there. When the proxy cannot say whether a key has changed, because a connection was lost,
 * keys are moving, or others need the lane, it says that one has, and the client tries again. */

enum {
	OWN_LANES_KEPT = 4,    /* their connections stay open for the next client */
	OWN_LANE_US = 1000000, /* nobody takes it from a client sooner, or none would end */
};

struct guarded_server {
	const struct route *leaf;
	struct dest *dest;
	const struct conn *conn;
	struct scratch keys; /* as arguments of WATCH, for a spare lane: guard_keep_key() */
	uint32_t key_count;
};

struct guard {
	struct worker *worker;
	struct client_conn *client; /* NULL: it has gone while its EXEC was under way     */
	uint32_t lane;		    /* its place in worker.guards; OWN_LANES: it has none */
	struct lane_choice via;
	uint64_t since_us; /* when it got the lane                               */
	bool broken;	   /* a key may have changed                             */
	size_t key_bytes;  /* of all keys that it was to keep                    */
	uint32_t count;
	struct guarded_server *servers;
	struct guarded_exec *exec; /* under way; or NULL */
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
	if (g->lane < OWN_LANES) g->worker->guards[g->lane] = NULL;
	g->lane = OWN_LANES;
	g->count = 0;
	g->broken = true;
}

static void guard_free(struct guard *g)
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
	c->holds &= (uint8_t)~HOLD_GUARDED;
	if (g->exec) g->client = NULL; /* it is freed when that is over */
	else guard_free(g);
}

void guards_break(struct worker *w)
{
	for (uint32_t i = 0; i < OWN_LANES; i++)
		if (w->guards[i] && !w->guards[i]->exec) guard_leave(w->guards[i]);
}

/* One that is free; or one that a client has had for long and is quiet. OWN_LANES: there is none.
 */
static uint32_t find_lane(struct worker *w)
{
	for (uint32_t i = 0; i < CLIENT_LANES; i++)
		if (!w->guards[i]) return i;
	for (uint32_t i = 0; i < CLIENT_LANES; i++) {
		uint32_t lane = w->next_guard++ % CLIENT_LANES;
		const struct guard *g = w->guards[lane];
		if (g->exec || g->client->in_flight > 0) continue;
		if (core_now(&w->core) < g->since_us + OWN_LANE_US) continue;
		guard_leave(w->guards[lane]);
		return lane;
	}
	return OWN_LANES;
}

static struct guard *guard_of(struct client_conn *c)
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
	c->worker->guards[g->lane] = g;
	return g;
}

static struct guarded_server *guard_find(const struct guard *g, const struct route *leaf)
{
	for (uint32_t i = 0; i < g->count; i++)
		if (g->servers[i].leaf == leaf) return &g->servers[i];
	return NULL;
}

static void guard_add(struct guard *g, const struct route *leaf, struct dest *dest)
{
	if (guard_find(g, leaf)) return;
	g->servers = xreallocarray(g->servers, g->count + 1, sizeof(*g->servers));
	g->servers[g->count++] = (struct guarded_server){ .leaf = leaf, .dest = dest };
}

/* A client may send WATCH again and again. The proxy keeps no more keys than fit into a request. */
static bool guard_has_all_keys(const struct guard *g, const struct server_pool *pool)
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
static bool guard_has_lost(const struct guard *g, const struct guarded_server *s)
{
	return !s->conn || dest_own_conn(s->dest, g->via) != s->conn;
}

static bool guard_is_torn(const struct guard *g)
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

static void watch(struct client_conn *c, const struct route *entry, const struct command *cmd)
{
	struct core *core = &c->worker->core;
	struct guard *g = guard_of(c);
	const struct route *leaf = NULL;
	bool one = true;
	g->broken = guard_is_torn(g);
	c->holds |= HOLD_GUARDED;
	for (uint32_t i = 0; i < cmd->key_count && !g->broken; i++) {
		const struct route *at = route_locate(entry, command_key(cmd, i), &core->rng);
		one = one && (!leaf || leaf == at);
		leaf = at;
		if (at->per_key) g->broken = true; /* it is being moved */
		if (!g->broken && at != entry) guard_add(g, at, core->view->dests[at->leaf]);
		if (runs_per_server(entry)) guard_keep_key(g, entry->pool, at, command_key(cmd, i));
	}
	/* A ring that is changing takes requests for several servers in another way. */
	g->broken |= !one && entry->pool->in_transition;
	if (g->broken) {
		say(c, cmd, SLICE("+OK\r\n"));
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

/* EXEC of a client that watches keys. Each server runs its part as a transaction of its own, one
 * after the other, those with watched keys first: when one of them finds that a key has changed, no
 * other runs anything. */

struct exec_part {
	const struct route *leaf;
	bool watched, asked, sent;
	bool on_spare; /* the spare lane watches its keys now, and runs it */
	uint32_t commands;
	struct scratch text;  /* MULTI, the commands, EXEC             */
	struct scratch reply; /* to each command, one after the other */
};

struct guarded_exec {
	struct guard *guard;
	struct guard *spare; /* holds a spare lane; or NULL */
	struct request *req; /* the client's */
	struct snapshot_view *view;
	const struct server_pool *pool;
	uint32_t lane; /* the client's: request.lane */
	bool has_run;  /* a server has run its part  */
	uint32_t command_count, part_count, now;
	uint32_t asking;   /* the part whose server is asked whether a key has changed */
	uint32_t *part_of; /* [command_count] */
	struct exec_part *parts;
};

static uint32_t exec_find_part(struct guarded_exec *x, const struct route *leaf)
{
	for (uint32_t i = 0; i < x->part_count; i++)
		if (x->parts[i].leaf == leaf) return i;
	x->parts = xreallocarray(x->parts, x->part_count + 1, sizeof(*x->parts));
	x->parts[x->part_count] =
	    (struct exec_part){ .leaf = leaf, .watched = guard_find(x->guard, leaf) != NULL };
	scratch_puts(&x->parts[x->part_count].text, resp_multi);
	return x->part_count++;
}

static void exec_free(struct guarded_exec *x)
{
	for (uint32_t i = 0; i < x->part_count; i++) {
		scratch_fini(&x->parts[i].text);
		scratch_fini(&x->parts[i].reply);
	}
	if (x->spare) guard_free(x->spare);
	view_unref(x->view);
	free(x->parts);
	free(x->part_of);
	free(x);
}

/* `whole`: the answer to EXEC; empty: each command has its own. */
static void exec_finish(struct guarded_exec *x, struct slice whole)
{
	struct guard *g = x->guard;
	struct client_conn *c = g->client;
	struct scratch out = { 0 };
	struct slice *rest = xcalloc(x->part_count + 1, sizeof(*rest));
	for (uint32_t i = 0; i < x->part_count; i++) rest[i] = scratch_slice(&x->parts[i].reply);
	if (whole.n == 0) {
		resp_put_head(&out, '*', x->command_count);
		for (uint32_t i = 0; i < x->command_count; i++)
			scratch_puts(&out, resp_next_value(&rest[x->part_of[i]]));
		whole = scratch_slice(&out);
	}
	g->exec = NULL;
	if (c) {
		client_end_guard(c);
		client_tell_results(
		    x->req,
		    &(struct answer){ .bytes = whole,
				      .kind = resp_is_error(whole) ? REPLY_ERROR : REPLY_HIT });
	} else {
		guard_free(g);
	}
	free(rest);
	scratch_fini(&out);
	exec_free(x);
}

/* The server has not run its part: say so in place of each command's reply, if others have run
 * theirs. True: none has, and this is the answer to EXEC. */
static bool exec_fail(struct guarded_exec *x, struct slice why)
{
	struct exec_part *p = &x->parts[x->now];
	if (!x->has_run) {
		exec_finish(x, why);
		return true;
	}
	if (resp_is_nil(why))
		why = SLICE("-EXECABORT a watched key has changed, so this server has not run its "
			    "part\r\n");
	for (uint32_t i = 0; i < p->commands; i++) scratch_puts(&p->reply, why);
	return false;
}

static void exec_go_on(struct guarded_exec *x);

static void exec_on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	struct guarded_exec *x = f->owner;
	struct core *core = &x->guard->worker->core;
	struct exec_part *p = &x->parts[x->now];
	struct slice result = { 0 };
	struct scratch why = { 0 };
	size_t head;
	uint64_t count;
	if (!a->err) result = resp_exec_result(req->sent, a->bytes);
	if (a->err) {
		codec_resp.encode_failure(req->info, a->err, a->server, x->pool->spec->on_error, 0,
					  &why);
		result = scratch_slice(&why);
	}
	bool over = false;
	if (!resp_is_nil(result) && resp_array(result, &head, &count) && count == p->commands) {
		scratch_put(&p->reply, result.p + head, result.n - head);
		x->has_run |= p->commands > 0;
	} else {
		over = exec_fail(x, result);
	}
	scratch_fini(&why);
	request_drop(core, req);
	if (!over) exec_go_on(x);
}

/* First the servers that only watch, then those that watch and run, then the others. */
static bool exec_choose(struct guarded_exec *x)
{
	int least = 3;
	for (uint32_t i = 0; i < x->part_count; i++) {
		const struct exec_part *p = &x->parts[i];
		int rank = !p->watched ? 2 : p->commands > 0;
		if (p->sent || rank >= least) continue;
		least = rank;
		x->now = i;
	}
	return least < 3;
}

/* Whose connection watches the keys of this part. */
static const struct guard *exec_guard_of(const struct guarded_exec *x, const struct exec_part *p)
{
	return p->on_spare ? x->spare : x->guard;
}

/* Its connection was lost since EXEC came. A new one would watch nothing. */
static bool exec_has_lost(const struct guarded_exec *x, const struct exec_part *p)
{
	const struct guard *g = exec_guard_of(x, p);
	return p->watched && guard_has_lost(g, guard_find(g, p->leaf));
}

/* `by`: whose lane carries it, if the part has watched keys. */
static void exec_send(struct guarded_exec *x, const struct exec_part *p, const struct guard *by,
		      enum resp_id id, struct slice text,
		      void (*reply)(struct frame *, struct request *, const struct answer *))
{
	struct core *core = &x->guard->worker->core;
	const struct frame bottom = { .reply = reply, .owner = x };
	struct request *req = request_new_own(core, &resp_command_at(id)->op, bottom, text);
	const struct transition *t = p->leaf->pool->spec->transition;
	request_enter_view(req, x->pool, x->view);
	req->lane = x->lane;
	req->via = p->watched ? by->via : lane_shared(by->via.dialect);
	/* The route that would refuse it is above this one. */
	if (t && dual_is_fenced(core, t)) request_fail_later(core, req, ERR_FENCED, NULL);
	else if (x->guard->worker->stopping) request_fail_later(core, req, ERR_SHUTDOWN, NULL);
	else route_send(p->leaf, req);
}

/* A watched key has changed, or may have. No server has run anything. */
static void exec_refuse(struct guarded_exec *x)
{
	exec_finish(x, resp_no_result(x->guard->via.dialect));
}

/* A server without CLIENT INFO tells only by EXEC whether a key has changed, and EXEC ends the
 * watch. So a spare lane begins to watch the same keys, and then the client's lane runs an empty
 * transaction. If that succeeds, no key has changed so far, and the spare lane runs the part. The
 * keys are watched all the time. */

static void exec_on_empty(struct frame *f, struct request *req, const struct answer *a)
{
	struct guarded_exec *x = f->owner;
	const bool has_run =
	    !a->err && slice_eq(resp_exec_result(req->sent, a->bytes), SLICE("*0\r\n"));
	request_drop(&x->guard->worker->core, req);
	x->parts[x->asking].on_spare = true;
	if (has_run) exec_go_on(x);
	else exec_refuse(x);
}

static void exec_on_spare_watching(struct frame *f, struct request *req, const struct answer *a)
{
	struct guarded_exec *x = f->owner;
	const struct exec_part *p = &x->parts[x->asking];
	const bool watches = !a->err && a->kind != REPLY_ERROR;
	request_drop(&x->guard->worker->core, req);
	if (!watches || exec_has_lost(x, p)) exec_refuse(x);
	else
		exec_send(x, p, x->guard, RESP_TRANSACTION,
			  SLICE("*1\r\n$5\r\nMULTI\r\n*1\r\n$4\r\nEXEC\r\n"), exec_on_empty);
}

/* False: all spare lanes are in use. */
static bool exec_take_spare(struct guarded_exec *x)
{
	struct worker *w = x->guard->worker;
	for (uint32_t lane = CLIENT_LANES; lane < OWN_LANES && !x->spare; lane++) {
		if (w->guards[lane]) continue;
		struct guard *spare = xcalloc(1, sizeof(*spare));
		x->spare = w->guards[lane] = spare;
		*spare = (struct guard){ .worker = w,
					 .lane = lane,
					 .via = dest_own_choice(lane, x->guard->via.dialect),
					 .exec = x };
	}
	if (!x->spare) metric_add(&x->pool->stats->slots[w->core.index].m[POOL_private_denied], 1);
	return x->spare != NULL;
}

static void exec_watch_on_spare(struct guarded_exec *x)
{
	const struct exec_part *p = &x->parts[x->asking];
	const struct guarded_server *s = guard_find(x->guard, p->leaf);
	struct scratch text = { 0 };
	if (!guard_has_all_keys(x->guard, x->pool) || !exec_take_spare(x)) {
		exec_refuse(x);
		return;
	}
	resp_put_head(&text, '*', 1 + (uint64_t)s->key_count);
	resp_put_bulk(&text, SLICE("WATCH"));
	scratch_puts(&text, scratch_slice(&s->keys));
	guard_add(x->spare, p->leaf, s->dest);
	exec_send(x, p, x->spare, RESP_WATCH, scratch_slice(&text), exec_on_spare_watching);
	guard_find(x->spare, p->leaf)->conn = dest_own_conn(s->dest, x->spare->via);
	scratch_fini(&text);
}

static void exec_on_info(struct frame *f, struct request *req, const struct answer *a)
{
	struct guarded_exec *x = f->owner;
	const bool may_have_changed = a->err || resp_tells_change(a->bytes);
	const bool has_told = !a->err && resp_tells_flags(a->bytes);
	request_drop(&x->guard->worker->core, req);
	if (may_have_changed) exec_refuse(x);
	else if (has_told) exec_go_on(x);
	else exec_watch_on_spare(x);
}

/* Before the first server runs anything: is another one going to refuse its part, as a key has
 * changed there? False: all were asked. */
static bool exec_ask_others(struct guarded_exec *x)
{
	for (uint32_t i = 0; i < x->part_count; i++) {
		struct exec_part *p = &x->parts[i];
		if (!p->watched || p->sent || i == x->now) continue;
		if (exec_has_lost(x, p)) {
			exec_refuse(x);
			return true;
		}
		if (p->asked) continue;
		p->asked = true;
		x->asking = i;
		exec_send(x, p, x->guard, RESP_CLIENT_INFO,
			  SLICE("*2\r\n$6\r\nCLIENT\r\n$4\r\nINFO\r\n"), exec_on_info);
		return true;
	}
	return false;
}

static void exec_go_on(struct guarded_exec *x)
{
	if (!exec_choose(x)) {
		exec_finish(x, (struct slice){ 0 });
		return;
	}
	struct exec_part *p = &x->parts[x->now];
	if (p->commands > 0 && !x->has_run && exec_ask_others(x)) return;
	p->sent = true;
	if (exec_has_lost(x, p)) {
		if (!exec_fail(x, resp_no_result(x->guard->via.dialect))) exec_go_on(x);
		return;
	}
	scratch_puts(&p->text, resp_exec);
	exec_send(x, p, exec_guard_of(x, p), RESP_TRANSACTION, scratch_slice(&p->text),
		  exec_on_answer);
}

/* Give each command to the server of its keys. NULL: done; else the answer to EXEC. */
static const char *exec_assign(struct guarded_exec *x, const struct route *entry, struct slice text)
{
	struct core *core = &x->guard->worker->core;
	struct parser p = { .learnt = core->parser.learnt };
	struct command cmd;
	const char *wrong = NULL;
	for (uint32_t i = 0; i < x->guard->count; i++) exec_find_part(x, x->guard->servers[i].leaf);
	resp_next_command(&p, &entry->pool->limits, &text, &cmd); /* MULTI */
	while (!wrong && resp_next_command(&p, &entry->pool->limits, &text, &cmd)) {
		const struct route *leaf = x->parts[0].leaf;
		for (uint32_t i = 0; i < cmd.key_count && !wrong; i++) {
			const struct route *at =
			    route_locate(entry, command_key(&cmd, i), &core->rng);
			if (at->per_key) wrong = "";
			else if (i > 0 && at != leaf) wrong = cross_slot(x->pool).p;
			leaf = at;
		}
		uint32_t part = exec_find_part(x, leaf);
		x->parts[part].commands++;
		all_put_command(entry->pool, cmd.info, cmd.head, &x->parts[part].text);
		x->part_of = xreallocarray(x->part_of, x->command_count + 1, sizeof(uint32_t));
		x->part_of[x->command_count++] = part;
	}
	parser_fini(&p);
	if (!wrong && text.n > 0)
		wrong = "-EXECABORT Transaction discarded because the pool no longer allows one of "
			"its commands\r\n";
	/* Nor may a key change on one server while another runs the commands. */
	if (!wrong && x->command_count > 0 && x->part_count > 1 &&
	    x->pool->spec->transactions != TRANSACTIONS_PER_SERVER)
		wrong = cross_slot(x->pool).p;
	return wrong;
}

static void run_guarded(struct client_conn *c, const struct route *entry, const struct command *cmd)
{
	struct guard *g = c->guard;
	struct slice nil = resp_no_result(c->session.resp);
	if (guard_is_torn(g)) {
		say(c, cmd, nil);
		return;
	}
	struct guarded_exec *x = xcalloc(1, sizeof(*x));
	*x = (struct guarded_exec){
		.guard = g, .pool = entry->pool, .lane = c->id, .view = c->worker->core.view
	};
	x->view->refs++;
	struct transaction *t = transaction_of(c);
	const char *wrong = exec_assign(x, entry, text_to_run(&c->worker->core, entry, t));
	if (wrong) {
		say(c, cmd, wrong[0] ? slice_of(wrong) : nil);
		exec_free(x);
		return;
	}
	x->req = client_request(c, entry, cmd, NULL);
	expect_results(x->req, t);
	g->exec = x;
	exec_go_on(x);
}

/* --- WAIT and WAITAOF ---------------------------------------------------------------------- */

/* A server waits for its replicas to have all that it had done when the last command on the same
 * connection ran. So once the client's earlier requests are answered, each server gets a PING and a
 * WAIT on an own lane: as the client does not say where it has written, all of them are asked, one
 * after the other, and the least counts. A server is asked again and again for a short while, as a
 * connection that is silent for long would be given up. Each is asked once, also when the client's
 * time is over, as replicas need a moment to say what they have.
 *
 * WAITAOF also counts whether the server itself has written all to its disk. Of both numbers the
 * least counts. */

enum { REPLICAS_STEP_MS = 50 };

/* What a client waits for, and what a server says. */
struct replica_counts {
	int64_t local; /* WAITAOF: servers with all on their disk, 0 or 1; WAIT: 0 */
	int64_t replicas;
};

/* The request holds it as its sent_buf. */
struct replica_wait {
	const struct route *entry;
	uint32_t server;
	struct replica_counts wanted, least;
	uint32_t step_ms;  /* for one question                    */
	uint64_t until_us; /* 0: for ever                         */
	bool watches;	   /* keys: it had its lane before, and keeps it */
};

struct leaf_search {
	uint32_t left;
	const struct route *found;
};

static void find_leaf(const struct route *leaf, void *ctx)
{
	struct leaf_search *s = ctx;
	if (s->left-- == 0) s->found = leaf;
}

static struct replica_wait *replica_wait_of(const struct request *req)
{
	return (struct replica_wait *)req->sent_buf->data;
}

static void replicas_end(struct request *req, const struct answer *a)
{
	struct client_conn *c = req->bottom.owner;
	c->holds &= (uint8_t)~HOLD_KEYS;
	if (!replica_wait_of(req)->watches) client_end_guard(c);
	req->via = lane_shared(c->session.resp);
	client_on_answer(&req->bottom, req, a);
}

static void replicas_tell(struct request *req, struct replica_counts counts)
{
	char text[64];
	const bool both = req->info->id == RESP_WAITAOF;
	int n = both ? snprintf(text, sizeof(text), "*2\r\n:%lld\r\n:%lld\r\n",
				(long long)counts.local, (long long)counts.replicas)
		     : snprintf(text, sizeof(text), ":%lld\r\n", (long long)counts.replicas);
	replicas_end(req, &(struct answer){ .bytes = { text, (size_t)n }, .kind = REPLY_HIT });
}

static void replicas_ping(struct core *core, struct dest *d, struct lane_choice via)
{
	struct request *req =
	    request_new_own(core, &resp_command_at(RESP_PING)->op, request_unheeded(core),
			    SLICE("*1\r\n$4\r\nPING\r\n"));
	req->via = via;
	dest_send(d, req);
}

static void replicas_ask(struct request *req)
{
	struct client_conn *c = req->bottom.owner;
	struct core *core = &c->worker->core;
	const struct replica_wait *r = replica_wait_of(req);
	struct leaf_search s = { .left = r->server };
	r->entry->type->each(r->entry, find_leaf, &s);
	struct guard *g = c->guard;
	if (!s.found || !g || g->lane == OWN_LANES) {
		/* All were asked; or the lane is taken, or the topology has changed: nobody knows.
		 */
		static const struct replica_counts none;
		replicas_tell(req, s.found ? none : r->least);
		return;
	}
	struct dest *d = req->view->dests[s.found->leaf];
	if (!r->watches) guard_add(g, s.found, d);
	replicas_ping(core, d, g->via);
	scratch_clear(&core->text);
	if (req->info->id == RESP_WAITAOF)
		scratch_printf(&core->text, "WAITAOF %lld %lld %u\r\n", (long long)r->wanted.local,
			       (long long)r->wanted.replicas, r->step_ms);
	else
		scratch_printf(&core->text, "WAIT %lld %u\r\n", (long long)r->wanted.replicas,
			       r->step_ms);
	req->top = &req->bottom;
	req->deadline_us = 0;
	req->head = scratch_slice(&core->text);
	req->body = (struct slice){ 0 };
	req->via = g->via;
	route_send(s.found, req);
	if (!r->watches) guard_find(g, s.found)->conn = dest_own_conn(d, g->via);
}

/* What a server has said. False: it is an error. */
static bool replicas_read(struct slice reply, struct replica_counts *out)
{
	size_t head;
	uint64_t count;
	*out = (struct replica_counts){ 0 };
	if (resp_integer(reply, &out->replicas)) return true;
	if (!resp_array(reply, &head, &count) || count != 2) return false;
	struct slice rest = { reply.p + head, reply.n - head };
	return resp_integer(resp_next_value(&rest), &out->local) &&
	       resp_integer(rest, &out->replicas);
}

static void replicas_on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	struct core *core = &((struct client_conn *)f->owner)->worker->core;
	struct replica_wait *r = replica_wait_of(req);
	struct replica_counts now;
	if (a->err || !replicas_read(a->bytes, &now)) {
		replicas_end(req, a);
		return;
	}
	bool enough = now.local >= r->wanted.local && now.replicas >= r->wanted.replicas;
	if (enough || (r->until_us && core_now(core) >= r->until_us)) {
		if (r->server == 0 || now.local < r->least.local) r->least.local = now.local;
		if (r->server == 0 || now.replicas < r->least.replicas)
			r->least.replicas = now.replicas;
		r->server++;
	}
	replicas_ask(req);
}

/* The arguments of WAIT or WAITAOF. NULL, or what is wrong with them. */
static const char *replicas_arguments(const struct command *cmd, struct replica_counts *wanted,
				      int64_t *ms)
{
	const bool both = cmd->info->id == RESP_WAITAOF;
	if ((both && !arg_integer(cmd->argv[1], &wanted->local)) ||
	    !arg_integer(cmd->argv[1 + both], &wanted->replicas))
		return "-ERR value is not an integer or out of range\r\n";
	if (wanted->local < 0 || wanted->local > 1)
		return "-ERR value is out of range, value must between 0 and 1\r\n";
	if (both && wanted->replicas < 0) return "-ERR value is out of range, must be positive\r\n";
	if (!arg_integer(cmd->argv[2 + both], ms) || *ms > INT32_MAX)
		return "-ERR timeout is not an integer or out of range\r\n";
	return *ms < 0 ? "-ERR timeout is negative\r\n" : NULL;
}

void client_await_replicas(struct client_conn *c, const struct route *entry,
			   const struct command *cmd)
{
	struct core *core = &c->worker->core;
	struct replica_wait r = { .entry = entry,
				  .step_ms = REPLICAS_STEP_MS,
				  .watches = c->guard != NULL };
	uint32_t timeout_ms = entry->pool->spec->timeout_ms;
	int64_t ms = 0;
	const char *wrong = replicas_arguments(cmd, &r.wanted, &ms);
	if (wrong) {
		say(c, cmd, slice_of(wrong));
		return;
	}
	if (timeout_ms && timeout_ms / 2 < r.step_ms) r.step_ms = 1 + timeout_ms / 2;
	if (ms > 0 && ms < r.step_ms) r.step_ms = (uint32_t)ms;
	if (ms > 0) r.until_us = core_now(core) + (uint64_t)ms * 1000;
	guard_of(c);
	struct request *req = client_request(c, entry, cmd, NULL);
	c->holds |= HOLD_KEYS;
	req->bottom.reply = replicas_on_answer;
	req->sent_buf = buf_get(&core->bufs, sizeof(r));
	memcpy(req->sent_buf->data, &r, sizeof(r));
	/* The client may have written to this server before it was ejected, or to its stand-in. */
	const char *ejected = all_unlisted_server(entry->pool);
	if (ejected) request_fail_later(core, req, ERR_TKO, ejected);
	else replicas_ask(req);
}

static void answer_exec(struct client_conn *c, const struct route *entry, const struct command *cmd)
{
	if (!c->transaction && !c->guard) say(c, cmd, SLICE("*0\r\n"));
	else if (c->transaction && c->transaction->spoiled)
		say(c, cmd,
		    SLICE("-EXECABORT Transaction discarded because of previous "
			  "errors.\r\n"));
	else if (c->transaction && c->transaction->for_all && !has_one_server(entry))
		say(c, cmd,
		    SLICE("-EXECABORT Transaction discarded because of: the pool has got more "
			  "servers\r\n"));
	else if (c->guard) run_guarded(c, entry, cmd);
	else run(c, entry, cmd);
	client_end_transaction(c);
	if (c->guard && !c->guard->exec) client_end_guard(c);
}

void client_answer_transaction(struct client_conn *c, const struct route *entry,
			       const struct command *cmd)
{
	bool open = c->session.in_transaction;
	switch (cmd->info->id) {
	case RESP_MULTI:
		say(c, cmd,
		    open ? SLICE("-ERR MULTI calls can not be nested\r\n") : SLICE("+OK\r\n"));
		c->session.in_transaction = true;
		break;
	case RESP_EXEC:
		if (open) answer_exec(c, entry, cmd);
		else say(c, cmd, SLICE("-ERR EXEC without MULTI\r\n"));
		break;
	case RESP_DISCARD:
		say(c, cmd, open ? SLICE("+OK\r\n") : SLICE("-ERR DISCARD without MULTI\r\n"));
		if (!open) break;
		client_end_transaction(c);
		client_end_guard(c);
		break;
	case RESP_WATCH:
		if (open) say(c, cmd, SLICE("-ERR WATCH inside MULTI is not allowed\r\n"));
		else watch(c, entry, cmd);
		break;
	case RESP_UNWATCH:
		if (open) {
			queue(c, entry, cmd);
			break;
		}
		say(c, cmd, SLICE("+OK\r\n"));
		client_end_guard(c);
		break;
	case RESP_QUIT:
	case RESP_RESET:
		client_end_transaction(c);
		client_answer_local(c, entry, cmd);
		break;
	default: queue(c, entry, cmd);
	}
}
