#include "proxy/redis/script_kill.h"

#include <stdlib.h>

#include "common/client/server_conn.h"
#include "common/proto/redis/codec_resp.h"
#include "proxy/server/base/host_name.h"
#include "proxy/session/replies.h"

enum {
	AT_ONCE = 32, /* the most connections that are open at once */
	/* While a script runs, Redis reads no request for the first 5 s (the default of
	 * `busy-reply-threshold`). This timeout must be longer. */
	ANSWER_MS = 7000,
	ANSWER_BYTES_MAX = 4096,
};

/* What a server has answered, from the least to the most important. The client gets the most
 * important reply. VERDICT_GOES_ON means that a script is running and cannot be killed. */
enum kill_verdict {
	VERDICT_NONE,
	VERDICT_NOT_BUSY,
	VERDICT_SILENT,
	VERDICT_KILLED,
	VERDICT_GOES_ON
};

struct kill_target {
	struct kill_search *search;
	const struct server_pool *pool;
	const struct pool_server *server;
	struct server_conn *conn;
	bool is_done;
};

struct kill_search {
	struct request_state base;
	struct request *req;
	/* Runs on_step() from the event loop. on_step() frees connections, and a connection must
	 * not be freed inside its own callback. */
	struct io_timer step;
	struct kill_target *targets;
	uint32_t count, asked, done;
	enum kill_verdict verdict;
	struct scratch reply;
};

static void search_fini(struct request_state *state)
{
	struct kill_search *s = (struct kill_search *)state;
	io_timer_stop(&s->step);
	for (uint32_t i = 0; i < s->asked; i++) server_conn_free(&s->targets[i].conn);
	free(s->targets);
	scratch_fini(&s->reply);
}

static void add_target(struct kill_search *s, const struct server_pool *pool,
		       const struct pool_server *server)
{
	for (uint32_t i = 0; i < s->count; i++)
		if (server_spec_same_address(s->targets[i].server->spec, server->spec)) return;
	s->targets = xreallocarray(s->targets, s->count + 1, sizeof(*s->targets));
	s->targets[s->count++] =
	    (struct kill_target){ .search = s, .pool = pool, .server = server };
}

/* Adds the servers of the pool, of its next ring in a transition, and of its failover pool. */
static void add_pool(const struct server_pool *pool, void *ctx)
{
	for (; pool; pool = pool->failover ? pool->failover->pool : NULL)
		for (const struct server_pool *ring = pool; ring; ring = ring->next)
			for (uint32_t i = 0; i < ring->spec->server_count; i++)
				add_target(ctx, ring, &ring->servers[i]);
}

static void target_end(struct kill_target *t, enum kill_verdict verdict, struct slice reply)
{
	struct kill_search *s = t->search;
	if (t->is_done) return;
	t->is_done = true;
	s->done++;
	io_timer_set(&s->step, 0);
	if (verdict <= s->verdict) return;
	s->verdict = verdict;
	scratch_clear(&s->reply);
	scratch_puts(&s->reply, reply);
}

static void on_down(void *ctx, const char *why)
{
	struct kill_target *t = ctx;
	struct scratch reply = { 0 };
	scratch_printf(&reply, "-ERR %s cannot be asked (%s), and no other server runs a script",
		       t->server->spec->ring_name, why);
	for (size_t i = 0; i < reply.n; i++)
		if ((unsigned char)reply.p[i] < ' ') reply.p[i] = ' ';
	scratch_puts(&reply, SLICE("\r\n"));
	target_end(t, VERDICT_SILENT, scratch_slice(&reply));
	scratch_fini(&reply);
}

static void on_answer(void *ctx, const struct server_answer *a)
{
	if (a->why) on_down(ctx, a->why);
	else if (!resp_is_error(a->bytes)) target_end(ctx, VERDICT_KILLED, a->bytes);
	else if (slice_begins(a->bytes, SLICE("-NOTBUSY ")))
		target_end(ctx, VERDICT_NOT_BUSY, a->bytes);
	else if (slice_begins(a->bytes, SLICE("-UNKILLABLE ")) ||
		 slice_begins(a->bytes, SLICE("-BUSY ")))
		target_end(ctx, VERDICT_GOES_ON, a->bytes);
	else target_end(ctx, VERDICT_SILENT, a->bytes);
}

static void on_up(void *ctx)
{
	struct kill_target *t = ctx;
	const bool is_script = t->search->req->info->id == RESP_SCRIPT_KILL;
	server_conn_command(t->conn, on_answer, t, is_script ? "SCRIPT" : "FUNCTION", "KILL");
}

static void target_ask(struct kill_target *t, struct io_loop *loop)
{
	static const struct server_conn_events events = { .on_up = on_up, .on_down = on_down };
	const struct pool_server *server = t->server;
	struct address_list addresses = { .items = { server->addr },
					  .count = server->addr.len > 0 };
	if (server->name) host_name_read(server->name, &addresses);
	struct server_peer peer = { .addresses = &addresses,
				    .endpoint = server->spec->endpoint,
				    .unreachable = addresses.count ? NULL : "it has no address",
				    .protocol = PROTOCOL_REDIS,
				    .login = server_login_of(t->pool->spec, server->spec),
				    .timeout_ms = ANSWER_MS,
				    .answer_max = ANSWER_BYTES_MAX };
	if (server->copy && server->copy->host) peer.endpoint.host = server->copy->host;
	peer.login.db = 0; /* a busy server refuses SELECT */
	t->conn = server_conn_new(loop, &peer, &events, t);
}

static void on_step(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	struct kill_search *s = owner;
	for (uint32_t i = 0; i < s->asked; i++)
		if (s->targets[i].is_done) server_conn_free(&s->targets[i].conn);
	while (s->asked < s->count && s->asked < s->done + AT_ONCE)
		target_ask(&s->targets[s->asked++], &s->req->view->core->loop);
	if (s->done < s->count) return;
	const struct answer a = { .bytes = scratch_slice(&s->reply),
				  .kind = s->verdict == VERDICT_KILLED ? REPLY_HIT : REPLY_ERROR,
				  .err = s->count == 0 ? ERR_NO_SERVER : ERR_NONE };
	client_on_answer(&s->req->bottom, s->req, &a);
}

void client_kill_script(struct client_conn *c, const struct route *entry, const struct command *cmd)
{
	struct request *req = client_request(c, entry, cmd, NULL);
	struct kill_search *s = request_new_state(req, sizeof(*s), search_fini);
	/* Pause the client. Otherwise its next script could reach a server before the kill command,
	 * and be killed by it. */
	c->holds |= HOLD_STEPS;
	s->req = req;
	if (entry->type->each_pool) entry->type->each_pool(entry, add_pool, s);
	else add_pool(entry->pool, s);
	io_timer_init(&s->step, &c->worker->core.loop, on_step, s);
	io_timer_set(&s->step, 0);
}
