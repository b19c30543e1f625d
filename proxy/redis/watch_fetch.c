#include "proxy/redis/watch_fetch.h"

#include "common/proto/redis/codec_resp.h"
#include "proxy/redis/gather.h"
#include "proxy/redis/queued.h"
#include "proxy/redis/users.h"
#include "proxy/redis/watch.h"
#include "proxy/routes/moving/dual.h"
#include "proxy/routes/moving/dual_redis.h"
#include "proxy/session/replies.h"

struct watch_fetch {
	struct core *core;
	struct client_conn *client; /* NULL: its guard has gone */
	uint64_t serial;	    /* of the snapshot under which the requests were sent */
	uint32_t pending;	    /* requests */
	bool is_used;		    /* its command has been started */
	struct scratch error;
};

void watch_fetch_free(struct watch_fetch **fetch)
{
	struct watch_fetch *f = *fetch;
	if (f == NULL) return;
	*fetch = NULL;
	f->client = NULL;
	if (f->pending > 0) return;
	scratch_fini(&f->error);
	free(f);
}

struct slice watch_fetch_error(const struct watch_fetch *f)
{
	return f != NULL ? scratch_slice(&f->error) : (struct slice){ 0 };
}

/* Libraries repeat a transaction after nil, but not after an error. So a hand-over that takes too
 * long only counts as a change of the key. */
static void note_failure(struct watch_fetch *f, const struct request *req, const struct answer *a)
{
	f->client->guard->broken = true;
	if (a->err == ERR_MOVING || f->error.n > 0) return;
	/* Whatever became of the import, the client's command has not run. */
	const enum err e = err_is_unconfirmed(a->err) ? ERR_MOVING : a->err;
	if (e == ERR_NONE) scratch_puts(&f->error, a->bytes);
	else codec_resp.encode_failure(req->info, e, a->server, ON_ERROR_ERROR, 0, &f->error);
}

static void on_fetched(struct frame *frame, struct request *req, const struct answer *a)
{
	struct watch_fetch *f = frame->owner;
	if (f->client != NULL && (a->err || a->kind == REPLY_ERROR)) note_failure(f, req, a);
	request_drop(f->core, req);
	if (--f->pending > 0) return;
	if (f->client != NULL) client_look_again(f->client);
	else watch_fetch_free(&f);
}

/* NULL: the client has no lane, and cannot watch anything. */
static struct watch_fetch *fetch_of(struct client_conn *c)
{
	struct guard *g = guard_of(c);
	if (g->fetch != NULL || g->broken) return g->fetch;
	g->fetch = xcalloc(1, sizeof(*g->fetch));
	g->fetch->core = &c->worker->core;
	g->fetch->client = c;
	g->fetch->serial = c->worker->core.view->snapshot->serial;
	return g->fetch;
}

/* `id`: RESP_FETCH or RESP_FETCH_TAG. The route imports the key before it sends the request. */
static void fetch_key(struct client_conn *c, const struct route *entry, struct slice key,
		      enum resp_id id)
{
	struct core *core = &c->worker->core;
	const struct route *at = route_locate(entry, key, &core->rng);
	struct dual_way way;
	if (!dual_way_at(at, core->view, key, &way) ||
	    dual_redis_has_arrived(core, &way, key, id == RESP_FETCH_TAG))
		return;
	struct watch_fetch *f = fetch_of(c);
	if (f == NULL) return;
	struct scratch head = { 0 };
	resp_put_head(&head, '*', 2);
	resp_put_bulk(&head, SLICE("EXISTS"));
	resp_put_bulk(&head, key);
	const struct frame bottom = { .reply = on_fetched, .owner = f };
	struct request *req =
	    request_new_own(core, &resp_command_at(id)->op, bottom, scratch_slice(&head));
	request_enter_view(req, entry->pool, core->view);
	req->key = key;
	req->key_count = 1;
	req->lane = c->id;
	f->pending++;
	route_send(at, req);
	scratch_fini(&head);
}

static void fetch_for_exec(struct client_conn *c, const struct route *entry)
{
	const struct guard *g = c->guard;
	/* This proxy may have missed steps in which a watched key went away and came back. */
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

/* The keys of an ejected server are in the failover pool. */
static bool has_moving_keys(const struct server_pool *pool)
{
	while (!pool->in_transition && pool->failover != NULL) pool = pool->failover->pool;
	return pool->in_transition;
}

/* A command that is going to be refused moves no key. */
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
	struct watch_fetch *f = c->guard != NULL ? c->guard->fetch : NULL;
	if (f != NULL && f->pending > 0) return true;
	if (f != NULL && !f->is_used &&
	    (c->guard->broken || f->serial == c->worker->core.view->snapshot->serial)) {
		f->is_used = true;
		return false;
	}
	if (f != NULL) watch_fetch_free(&c->guard->fetch);
	if (entry == NULL || !has_moving_keys(entry->pool) || !will_run(c, entry, cmd))
		return false;
	if (cmd->info->id == RESP_EXEC) fetch_for_exec(c, entry);
	for (uint32_t i = 0; i < cmd->key_count; i++)
		fetch_key(c, entry, command_key(cmd, i), RESP_FETCH);
	return c->guard != NULL && c->guard->fetch != NULL;
}
