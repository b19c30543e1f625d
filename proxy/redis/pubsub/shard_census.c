#include "proxy/redis/pubsub/shard_census.h"

#include <stdlib.h>

#include "common/proto/redis/codec_resp.h"
#include "proxy/server/destination.h"

struct shard_census {
	struct request *req;
	uint32_t pending;
	struct scratch elements; /* the elements of the merged reply so far */
	uint64_t count;
	struct scratch error;
};

/* Add one node's subscriber counts. All nodes list the same channels in the same order, and each
 * channel's name is followed by its count. */
static void add_counts(struct shard_census *c, struct slice pairs)
{
	struct scratch sums = { 0 };
	for (struct slice known = scratch_slice(&c->elements); known.n > 0 && pairs.n > 0;) {
		int64_t here = 0, there = 0;
		scratch_puts(&sums, resp_next_value(&known));
		resp_next_value(&pairs);
		resp_integer(resp_next_value(&known), &here);
		resp_integer(resp_next_value(&pairs), &there);
		resp_put_head(&sums, ':', (uint64_t)here + (uint64_t)there);
	}
	scratch_fini(&c->elements);
	c->elements = sums;
}

static void census_add(struct shard_census *c, const struct answer *a)
{
	struct resp_cursor told = { 0 };
	if (c->error.n > 0) return;
	if (a->err != ERR_NONE) {
		resp_encode_failure(c->req->info, a->err, a->server, ON_ERROR_ERROR, 0, &c->error);
	} else if (!resp_enter(a->bytes, &told)) {
		scratch_puts(&c->error, a->bytes);
	} else if (c->req->info->id == RESP_PUBSUB_SHARDNUMSUB && c->count > 0) {
		add_counts(c, told.bytes);
	} else {
		scratch_puts(&c->elements, told.bytes);
		c->count += told.left;
	}
}

static void census_end(struct shard_census *c, struct core *core)
{
	struct request *req = c->req;
	struct scratch reply = { 0 };
	resp_put_head(&reply, '*', c->count);
	scratch_puts(&reply, scratch_slice(&c->elements));
	const struct answer a = { .bytes = scratch_slice(c->error.n > 0 ? &c->error : &reply),
				  .kind = c->error.n > 0 ? REPLY_ERROR : REPLY_HIT };
	if (request_release(core, req)) request_reply(req, &a);
	scratch_fini(&reply);
	scratch_fini(&c->elements);
	scratch_fini(&c->error);
	free(c);
}

static void on_answer(struct frame *f, struct request *part, const struct answer *a)
{
	struct shard_census *c = f->owner;
	struct core *core = part->view->core;
	census_add(c, a);
	request_drop(core, part);
	if (--c->pending == 0) census_end(c, core);
}

void shard_census_send(struct request *req)
{
	const struct server_pool *pool = req->pool;
	struct shard_census *c = xcalloc(1, sizeof(*c));
	c->req = req;
	c->pending = pool->spec->server_count;
	request_hold(req);
	for (uint32_t i = 0; i < pool->spec->server_count; i++) {
		const struct frame bottom = { .reply = on_answer, .owner = c };
		struct request *part = request_new_child(req, req->info, bottom);
		part->head = req->head;
		part->via = lane_shared(2);
		dest_send(req->view->dests[pool->dest_base + i], part);
	}
}
