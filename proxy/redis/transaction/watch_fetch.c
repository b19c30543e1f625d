#include "proxy/redis/transaction/watch_fetch.h"

#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/redis_tags.h"
#include "proxy/redis/gather.h"
#include "proxy/redis/transaction/queued.h"
#include "proxy/redis/transaction/watch.h"
#include "proxy/redis/users.h"
#include "proxy/routes/moving/dual.h"
#include "proxy/routes/moving/dual_redis.h"
#include "proxy/session/replies.h"

/* Client libraries retry a transaction when EXEC returns nil, but not after an error. So a move
 * that takes too long (ERR_MOVING) is not reported as an error. It counts as a change of the key,
 * so that EXEC returns nil. */
static void record_failure(struct guard *g, const struct request *req, const struct answer *a)
{
	struct scratch *error = &g->fetch.error;
	g->broken = true;
	if (a->err == ERR_MOVING || error->n > 0) return;
	/* Do not answer -UNCONFIRMED. Only the outcome of the move is unknown; the client's command
	 * has certainly not run. */
	const enum err e = err_is_unconfirmed(a->err) ? ERR_MOVING : a->err;
	if (e == ERR_NONE) scratch_puts(error, a->bytes);
	else codec_resp.encode_failure(req->info, e, a->server, ON_ERROR_ERROR, 0, error);
}

static void on_fetched(struct frame *frame, struct request *req, const struct answer *a)
{
	struct guard *g = frame->owner;
	if (a->err || a->kind == REPLY_ERROR) record_failure(g, req, a);
	request_drop(&g->worker->core, req);
	if (--g->fetch.pending > 0) return;
	if (g->client != NULL) client_look_again(g->client);
	else guard_free(g);
}

/* Fetches `key` by sending an EXISTS for it. The reply's value does not matter: the pool's route
 * moves the key to its new server before it forwards this request. `id` is RESP_FETCH for the key
 * alone, or RESP_FETCH_TAG for all keys with its hash tag. */
static void fetch_key(struct client_conn *c, const struct route *entry, struct slice key,
		      enum resp_id id)
{
	struct core *core = &c->worker->core;
	const struct route *at = route_locate(entry, key, &core->rng);
	struct dual_way way;
	const struct server_pool *pool = at->pool;
	if (id == RESP_FETCH_TAG && pool != NULL && pool->in_transition &&
	    redis_tags_change(pool->spec, pool->next->spec))
		/* Even if this key keeps its server, other keys with its hash tag may move. */
		at = pool->root;
	else if (!dual_way_at(at, core->view, key, &way) ||
		 dual_redis_has_arrived(core, &way, key, id == RESP_FETCH_TAG))
		return;
	struct guard *g = guard_of(c);
	if (g->broken) return; /* no lane was free */
	struct scratch head = { 0 };
	resp_put_command(&head, RESP_WORDS(SLICE("EXISTS"), key));
	const struct frame bottom = { .reply = on_fetched, .owner = g };
	struct request *req =
	    request_new_own(core, &resp_command_at(id)->op, bottom, scratch_slice(&head));
	request_enter_view(req, entry->pool, core->view);
	req->key = key;
	req->key_count = 1;
	req->lane = c->id;
	g->fetch.serial = core->view->snapshot->serial;
	g->fetch.is_awaited = true;
	g->fetch.pending++;
	route_send(at, req);
	scratch_fini(&head);
}

static void fetch_for_exec(struct client_conn *c, const struct route *entry)
{
	const struct guard *g = c->guard;
	/* Fetch the watched keys too. This proxy may have missed some phases of a transition.
	 * During those phases, a watched key may have belonged to another server, and may have been
	 * written there. The fetch moves the key back to the server on which it is watched, so that
	 * EXEC notices the change. */
	for (uint32_t i = 0; i < g->count; i++)
		for (struct slice rest = scratch_slice(&g->servers[i].keys); rest.n > 0;)
			fetch_key(c, entry, resp_text(resp_next_value(&rest)), RESP_FETCH);
	if (c->transaction == NULL) return;
	struct parser p = { .learnt = c->worker->core.parser.learnt };
	struct slice text = buf_slice(c->transaction->text);
	struct command cmd;
	const enum resp_id id = dual_redis_has_script(text) ? RESP_FETCH_TAG : RESP_FETCH;
	while (resp_next_command(&p, &entry->pool->limits, &text, &cmd))
		for (uint32_t i = 0; i < cmd.key_count; i++)
			fetch_key(c, entry, command_key(&cmd, i), id);
	parser_fini(&p);
}

/* True if the pool or one of its failover pools is in a transition. A failover pool matters because
 * it takes over the keys of ejected servers. */
static bool has_moving_keys(const struct server_pool *pool)
{
	while (!pool->in_transition && pool->failover != NULL) pool = pool->failover->pool;
	return pool->in_transition;
}

/* Returns false if the command is going to be refused, so that no key is moved in vain. */
static bool will_run(struct client_conn *c, const struct route *entry, const struct command *cmd)
{
	const struct pool_spec *home = client_home(c, entry)->pool->spec;
	struct scratch refusal = { 0 };
	if (entry != entry->pool->root || c->session.in_transaction != (cmd->info->id == RESP_EXEC))
		return false;
	if (c->session.subscribed && c->session.resp == 2) return false;
	if (c->guard != NULL && guard_is_torn(c->guard)) return false;
	if (c->transaction != NULL && c->transaction->spoiled) return false;
	if (c->session.user == NULL && !c->session.unlimited) session_begin(&c->session, home);
	const bool may = c->session.unlimited || local_redis_may(&c->session, home, cmd, &refusal);
	scratch_fini(&refusal);
	return may;
}

bool watch_fetch_must_wait(struct client_conn *c, const struct command *cmd)
{
	const struct route *entry = worker_entry(c->worker, c->listener);
	if (c->guard != NULL) {
		struct guard_fetch *f = &c->guard->fetch;
		if (f->pending > 0) return true;
		const bool is_current = f->serial == c->worker->core.view->snapshot->serial;
		const bool has_ended = f->is_awaited && (is_current || c->guard->broken);
		f->is_awaited = false;
		if (has_ended) return false;
		scratch_clear(&f->error);
	}
	if (entry == NULL || !has_moving_keys(entry->pool) || !will_run(c, entry, cmd))
		return false;
	if (cmd->info->id == RESP_EXEC && c->guard != NULL) fetch_for_exec(c, entry);
	for (uint32_t i = 0; i < cmd->key_count; i++)
		fetch_key(c, entry, command_key(cmd, i), RESP_FETCH);
	return c->guard != NULL && c->guard->fetch.pending > 0;
}
