#include "proxy/redis/blocking/wait_request.h"

#include "proxy/core/split_pools.h"
#include "proxy/routes/multi.h"
#include "proxy/shared/owed_pops.h"

/* If a server of the pool still owes the answer to a timed-out pop of these keys, returns that
 * server's name. Otherwise returns NULL. A server that has left the pool does not count, because it
 * gets no further pop anyway. */
static const char *server_owing_pop(const struct server_pool *pool, const struct slice *keys,
				    uint32_t key_count)
{
	if (key_count == 0 || !owed_pops_exist()) return NULL;
	for (; pool; pool = pool->failover ? pool->failover->pool : NULL)
		for (const struct server_pool *p = pool; p; p = p->next)
			for (uint32_t i = 0; i < p->spec->server_count; i++)
				if (owed_pops_include(p->servers[i].id, keys, key_count))
					return p->servers[i].spec->ring_name;
	return NULL;
}

bool wait_request_send(const struct wait_sender *by, const struct wait_question *q,
		       struct frame bottom)
{
	return wait_request_send_to(by, worker_entry(by->worker, by->listener), q, bottom);
}

bool wait_request_send_to(const struct wait_sender *by, const struct route *entry,
			  const struct wait_question *q, struct frame bottom)
{
	struct core *core = &by->worker->core;
	const struct op_info *info = &resp_command_at(q->id)->op;
	if (!entry || entry != entry->pool->root || entry->pool->codec->protocol != PROTOCOL_REDIS)
		return false;
	scratch_clear(&core->text);
	resp_put_head(&core->text, '*', 1 + q->argc);
	resp_put_bulk(&core->text, slice_of(info->name));
	for (uint32_t i = 0; i < q->argc; i++) resp_put_bulk(&core->text, q->argv[i]);
	struct command cmd = { .info = info,
			       .head = scratch_slice(&core->text),
			       .key = q->argv[q->first_key],
			       .argv = q->argv,
			       .argc = q->argc,
			       .first_key = q->first_key,
			       .key_step = 1,
			       .key_count = q->key_count };
	struct request *req = request_new_own(core, info, bottom, cmd.head);
	request_enter_view(req, entry->pool, core->view);
	req->key = cmd.key;
	req->cmd = &cmd;
	req->key_count = q->key_count;
	req->lane = by->lane;
	req->keeps_dest = true;
	req->retry_mode = q->retry_mode & 3;
	req->via.dialect = by->resp;
	req->via.database = by->database;
	req->via.is_poll = q->popped_count > 0;
	req->via.expects_element = q->expects_element;
	req->outlives_client = !req->via.is_poll && !q->ends_with_client;
	request_keep_key(req);
	by->worker->waits.takes++;
	const char *owing = server_owing_pop(entry->pool, &q->argv[q->first_key], q->popped_count);
	const enum err late = entry->pool->has_replicas ? ERR_NO_ANSWER : ERR_TIMEOUT;
	if (pool_closes_database(entry->pool->spec, by->database))
		request_fail_later(core, req, ERR_SPLITTING, NULL);
	else if (owing) request_fail_later(core, req, late, owing);
	else multi_send(core, entry, req, &cmd);
	return true;
}

void wait_request_drop(struct worker *w, struct request *req)
{
	w->waits.takes--;
	request_drop(&w->core, req);
}

struct request *wait_request_in_doubt(const struct request *req, const struct answer *a)
{
	return a->in_doubt && a->in_doubt->info == req->info ? a->in_doubt : NULL;
}

bool wait_request_may_come_late(const struct request *sent)
{
	const int both = REQ_QUEUED | REQ_EXPIRED;
	return sent && (sent->flags & both) == both;
}

void wait_request_await_late(struct worker *w, struct request *req, struct request *sent,
			     struct frame frame)
{
	sent->wants_late = true;
	sent->bottom = frame;
	sent->top = &sent->bottom;
	if (sent != req) request_drop(&w->core, req);
}

/* Finds the server with the name `server`. It compares pointers, not strings, because servers of
 * other pools may have the same name. */
static struct dest *pool_find_dest(const struct snapshot_view *view, const struct server_pool *pool,
				   const char *server)
{
	for (; pool; pool = pool->failover ? pool->failover->pool : NULL)
		for (const struct server_pool *p = pool; p; p = p->next)
			for (uint32_t i = 0; i < p->spec->server_count; i++)
				if (view->dests[p->dest_base + i]->server->spec->ring_name ==
				    server)
					return view->dests[p->dest_base + i];
	return NULL;
}

struct dest *wait_request_server(const struct request *req, const struct answer *a)
{
	return pool_find_dest(req->view, req->pool, a->server);
}

void wait_count(const struct worker *w, const struct server_pool *pool, enum pool_metric m)
{
	metric_add(&pool->stats->slots[w->core.index].m[m], 1);
}
