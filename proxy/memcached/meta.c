/* meta.c - what memcached's meta commands need beside the usual way of a request. */
#include "common/proto/memcached/codec_mc.h"
#include "proxy/worker/client.h"

void client_await_meta(struct client_conn *c)
{
	/* When it is known at once, the client goes on at the end of this turn. */
	if (meta_find_out(c->worker, c->listener)) client_look_again(c);
	client_pause(c);
}

/* The bottom frame of a request whose `out` holds the miss that is to stand for a failure. */
static void miss_on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	struct client_conn *c = f->owner;
	struct core *core = &c->worker->core;
	struct outq miss = req->out;
	const struct answer missed = { .chain = &miss, .kind = REPLY_MISS, .server = a->server };
	const bool is_miss = a->err && mc_failure_is_miss(a->err, req->pool->spec->on_error);
	req->out = (struct outq){ 0 };
	if (is_miss) metric_add(&client_pool_slot(c, req->pool)->m[POOL_forward_error], 1);
	client_on_answer(f, req, is_miss ? &missed : a);
	outq_clear(&core->bufs, &miss);
}

void client_keep_miss(struct client_conn *c, struct request *req)
{
	struct core *core = &c->worker->core;
	if (c->session.apart & APART_BINARY) return; /* its replies repeat the key by themselves */
	scratch_clear(&core->text);
	mc_put_empty(req->info, req->head, 1, &core->text);
	outq_copy(&core->bufs, &req->out, core->text.p, core->text.n, core->text.n);
	req->bottom.reply = miss_on_answer;
}
