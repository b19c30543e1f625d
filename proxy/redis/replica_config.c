#include "proxy/redis/replica_config.h"

#include <stdlib.h>

#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/client/server_conn.h"
#include "common/model/pool/replication.h"
#include "common/proto/redis/codec_resp.h"
#include "proxy/redis/inquiry.h"
#include "proxy/routes/multi.h"
#include "proxy/session/replies.h"

enum { AT_ONCE = 32, ANSWER_MS = 1000, ANSWER_BYTES_MAX = 4096, REFUSAL_SHOWN_BYTES = 300 };

struct config_target {
	struct config_change *change;
	const struct pool_spec *pool;
	const struct server_spec *server;
	struct endpoint endpoint;
	struct server_conn *conn;
	bool is_done;
};

struct target_list {
	struct config_target *items;
	uint32_t count;
};

struct config_change {
	struct request_state base;
	struct request *req;
	struct frame frame;
	/* Runs on_step() from the event loop. on_step() frees connections, and a connection must
	 * not be freed inside its own callback. */
	struct io_timer step;
	struct target_list targets;
	uint32_t asked, done;
	struct scratch command, refusal;
};

static void change_fini(struct request_state *state)
{
	struct config_change *change = (struct config_change *)state;
	io_timer_stop(&change->step);
	for (uint32_t i = 0; i < change->asked; i++)
		server_conn_free(&change->targets.items[i].conn);
	free(change->targets.items);
	scratch_fini(&change->command);
	scratch_fini(&change->refusal);
}

/* --- which replicas ------------------------------------------------------------------------ */

static bool list_has(const struct target_list *list, const struct endpoint *endpoint)
{
	for (uint32_t i = 0; i < list->count; i++)
		if (list->items[i].endpoint.port == endpoint->port &&
		    strcmp(list->items[i].endpoint.host, endpoint->host) == 0)
			return true;
	return false;
}

static void list_add(struct target_list *list, const struct pool_spec *pool,
		     const struct server_spec *server, struct endpoint endpoint)
{
	if (list_has(list, &endpoint)) return;
	list->items = xreallocarray(list->items, list->count + 1, sizeof(*list->items));
	list->items[list->count++] =
	    (struct config_target){ .pool = pool, .server = server, .endpoint = endpoint };
}

/* If the server has replicas, add them and also its primary. A failover during the command could
 * turn the primary into a replica, which must still get the command. Without a failover the primary
 * gets the command twice, which does no harm. */
static void add_instances(struct target_list *list, const struct pool_spec *pool,
			  const struct server_spec *server)
{
	const uint32_t count = server_instance_count(server);
	for (uint32_t i = 0; i < count && count > 1; i++)
		list_add(list, pool, server, server_instance_at(server, i).endpoint);
}

static void add_ring(struct target_list *list, const struct server_pool *ring)
{
	for (uint32_t i = 0; i < ring->spec->server_count; i++)
		add_instances(list, ring->spec, &ring->spec->servers[i]);
	for (uint32_t i = 0; ring->slots != NULL && i < ring->slots->replicas.count; i++) {
		const struct server_spec *replica = &ring->slots->replicas.items[i];
		list_add(list, ring->spec, replica, replica->endpoint);
	}
}

/* Adds the replicas of the pool, of its next ring in a transition, and of its failover pool. */
static void add_pool(const struct server_pool *pool, void *ctx)
{
	for (; pool != NULL; pool = pool->failover != NULL ? pool->failover->pool : NULL)
		for (const struct server_pool *ring = pool; ring != NULL; ring = ring->next)
			add_ring(ctx, ring);
}

/* --- asking them --------------------------------------------------------------------------- */

static void target_end(struct config_target *t)
{
	t->is_done = true;
	t->change->done++;
	io_timer_set(&t->change->step, 0);
}

static void on_down(void *ctx, const char *why)
{
	struct config_target *t = ctx;
	if (t->is_done) return;
	log_warn("pool %s: instance %s:%u of server %s has missed a client's %s: %s", t->pool->name,
		 t->endpoint.host, t->endpoint.port, t->server->ring_name,
		 t->change->req->info->name, why);
	target_end(t);
}

static void record_refusal(const struct config_target *t, struct slice reply)
{
	struct scratch *out = &t->change->refusal;
	const size_t n = reply.n - strlen("-\r\n");
	scratch_printf(out,
		       "-ERR the primaries have run this command, but %s:%u, a replica of %s, "
		       "refused it: %.*s",
		       t->endpoint.host, t->endpoint.port, t->server->ring_name,
		       n < REFUSAL_SHOWN_BYTES ? (int)n : REFUSAL_SHOWN_BYTES, reply.p + 1);
	for (size_t i = 0; i < out->n; i++)
		if ((unsigned char)out->p[i] < ' ') out->p[i] = ' ';
	scratch_puts(out, SLICE("\r\n"));
}

static void on_answer(void *ctx, const struct server_answer *a)
{
	struct config_target *t = ctx;
	if (a->why != NULL) {
		on_down(t, a->why);
		return;
	}
	if (resp_is_error(a->bytes) && t->change->refusal.n == 0) record_refusal(t, a->bytes);
	target_end(t);
}

static void on_up(void *ctx)
{
	struct config_target *t = ctx;
	if (t->is_done) return;
	server_conn_ask(t->conn, SERVER_RESP, scratch_slice(&t->change->command), on_answer, t);
}

static void target_ask(struct config_change *change, struct config_target *t)
{
	static const struct server_conn_events events = { .on_up = on_up, .on_down = on_down };
	struct server_peer peer = { .endpoint = t->endpoint,
				    .protocol = PROTOCOL_REDIS,
				    .login = server_login_of(t->pool, t->server),
				    .timeout_ms = ANSWER_MS,
				    .answer_max = ANSWER_BYTES_MAX };
	peer.login.db = 0;
	t->change = change;
	t->conn = server_conn_new(&change->req->view->core->loop, &peer, &events, t);
}

static void on_step(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct config_change *change = owner;
	struct target_list *targets = &change->targets;
	for (uint32_t i = 0; i < change->asked; i++)
		if (targets->items[i].is_done) server_conn_free(&targets->items[i].conn);
	while (change->asked < targets->count && change->asked < change->done + AT_ONCE)
		target_ask(change, &targets->items[change->asked++]);
	if (change->done < targets->count) return;
	const bool is_refused = change->refusal.n > 0;
	const struct answer a = { .bytes = is_refused ? scratch_slice(&change->refusal)
						      : SLICE("+OK\r\n"),
				  .kind = is_refused ? REPLY_ERROR : REPLY_HIT };
	request_reply(change->req, &a);
}

static void on_primaries(struct frame *f, struct request *req, const struct answer *a)
{
	struct config_change *change = f->owner;
	inquiries_forget(req->view->core);
	if (a->err != ERR_NONE || a->kind == REPLY_ERROR) request_reply(req, a);
	else io_timer_set(&change->step, 0);
}

bool client_configure_replicas(struct client_conn *c, const struct route *entry,
			       const struct command *cmd)
{
	struct target_list targets = { 0 };
	if (cmd->info->id != RESP_CONFIG_SET && cmd->info->id != RESP_CONFIG_REWRITE) return false;
	if (entry->type->each_pool != NULL) entry->type->each_pool(entry, add_pool, &targets);
	else add_pool(entry->pool, &targets);
	if (targets.count == 0) return false;
	struct request *req = client_request(c, entry, cmd, NULL);
	struct config_change *change = request_new_state(req, sizeof(*change), change_fini);
	/* Pause the client, so that its next CONFIG SET cannot reach a replica before this one. */
	c->holds |= HOLD_STEPS;
	change->req = req;
	change->targets = targets;
	change->frame = (struct frame){ .next = req->top, .reply = on_primaries, .owner = change };
	req->top = &change->frame;
	scratch_puts(&change->command, cmd->head);
	scratch_puts(&change->command, cmd->body);
	io_timer_init(&change->step, &c->worker->core.loop, on_step, change);
	multi_send(&c->worker->core, entry, req, cmd);
	return true;
}
