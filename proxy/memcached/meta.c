#include "proxy/memcached/meta.h"

#include "common/base/log.h"
#include "common/proto/memcached/codec_mc.h"
#include "proxy/session/replies.h"
#include "proxy/stats/faults.h"

struct meta_count {
	const struct snapshot_view *view;
	const struct server_pool *last; /* that was asked */
	uint32_t asked;
	const char *lacking; /* a server that does not know them; NULL: none */
};

static void meta_ask_pool(const struct server_pool *pool, struct meta_count *count)
{
	for (uint32_t i = 0; i < pool->spec->server_count; i++) {
		struct dest *d = count->view->dests[pool->dest_base + i];
		dest_ask_meta(d);
		if (d->meta == DEST_META_ASKED) count->asked++;
		if (d->meta == DEST_META_LACKING) count->lacking = d->server->spec->ring_name;
	}
}

/* Keys may also go to the servers that the pool is changing to, or that stand in for it. */
static void meta_ask_all(const struct server_pool *pool, struct meta_count *count)
{
	for (; pool; pool = pool->failover ? pool->failover->pool : NULL) {
		meta_ask_pool(pool, count);
		if (pool->next) meta_ask_pool(pool->next, count);
	}
}

static void meta_ask_leaf(const struct route *leaf, void *ctx)
{
	struct meta_count *count = ctx;
	if (leaf->pool != count->last) meta_ask_all(leaf->pool, count);
	count->last = leaf->pool;
}

/* The codec was unsure about a request from this listener. true: worker.limits say now whether it
 * is allowed. false: servers have been asked; the client has to wait, and is looked at again. */
static bool meta_find_out(struct worker *w, uint16_t listener)
{
	const struct route *entry = worker_entry(w, listener);
	struct meta_count count = { .view = w->core.view };
	if (entry) meta_ask_all(entry->pool, &count);
	/* A tree of routes has more pools. */
	if (entry && entry != entry->pool->root) entry->type->each(entry, meta_ask_leaf, &count);
	if (count.asked > 0 && !count.lacking) {
		w->meta_waits = true;
		return false;
	}
	if (count.lacking)
		log_notice("pool %s: meta commands are refused, as server %s is not memcached "
			   "1.6.10 or later",
			   entry->pool->spec->name, count.lacking);
	w->limits[listener].meta_unsure = false;
	w->limits[listener].meta_commands = !count.lacking;
	return true;
}

/* For core.servers.on_meta. */
void meta_on_change(struct core *core)
{
	struct worker *w = worker_of(core);
	if (!w->core.view) return;
	worker_set_codecs(w, w->core.view->snapshot);
	if (!w->meta_waits) return;
	w->meta_waits = false;
	worker_look_at_paused(w);
}

void client_await_meta(struct client_conn *c)
{
	/* When it is known at once, the client goes on at the end of this turn. */
	if (meta_find_out(c->worker, c->listener)) client_look_again(c);
	client_pause(c);
}

/* The bottom frame of a request whose `out` holds a copy of its line. */
static void miss_on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	struct client_conn *c = f->owner;
	struct core *core = &c->worker->core;
	if (!a->err || !mc_failure_is_miss(a->err, req->pool->spec->on_error)) {
		outq_clear(&core->bufs, &req->out);
		client_on_answer(f, req, a);
		return;
	}
	struct slice line;
	struct scratch miss = { 0 };
	struct buf *joined = outq_join(&core->bufs, &req->out, &line);
	mc_put_empty(req->info, line, 1, &miss);
	buf_unref(joined);
	outq_clear(&core->bufs, &req->out);
	metric_add(&client_pool_slot(c, req->pool)->m[POOL_forward_error], 1);
	faults_count_pool(req->pool->stats, core->index, fault_of_error(a->err));
	client_on_answer(f, req,
			 &(struct answer){ .bytes = scratch_slice(&miss),
					   .kind = REPLY_MISS,
					   .server = a->server });
	scratch_fini(&miss);
}

void client_keep_miss(struct client_conn *c, struct request *req)
{
	struct core *core = &c->worker->core;
	if (c->session.apart & APART_BINARY) return; /* its replies repeat the key by themselves */
	outq_copy(&core->bufs, &req->out, req->head.p, req->head.n, req->head.n);
	req->bottom.reply = miss_on_answer;
}
