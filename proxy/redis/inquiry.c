#include "proxy/redis/inquiry.h"

#include "proxy/redis/gather.h"
#include "proxy/redis/info.h"
#include "proxy/redis/leaves.h"
#include "proxy/session/holds.h"
#include "proxy/session/replies.h"

enum {
	INQUIRY_MS = 1000,	     /* after that, servers that were not asked yet are left out */
	INFO_BYTES_MAX = 256 * 1024, /* of one server; a longer reply is left out */
	CONFIG_BYTES_MAX = 32 * 1024,
};

/* The proxy has made its part of the answer, and asks one server after the other for theirs. Those
 * that are down are left out. */
struct inquiry {
	struct request_state base;
	const struct route *entry;
	uint32_t server; /* which one comes next */
	struct buf *command, *own, *replies;
};

static void inquiry_fini(struct request_state *state)
{
	struct inquiry *s = (struct inquiry *)state;
	buf_unref(s->command);
	buf_unref(s->own);
	buf_unref(s->replies);
}

static struct inquiry *inquiry_of(const struct request *req)
{
	return (struct inquiry *)req->state;
}

static void inquiry_end(struct request *req)
{
	const struct client_conn *c = req->bottom.owner;
	const struct inquiry *s = inquiry_of(req);
	struct scratch text = { 0 };
	struct local_told told = {
		.info = req->info,
		.pool = req->pool->spec,
		.own = buf_slice(s->own),
		.replies = buf_slice(s->replies),
		.resp = req->via.dialect,
		/* Servers count the keys of all databases that are prefixes together. */
		.database = c->session.prefix_bytes ? 0 : c->session.database,
	};
	local_redis_complete(&told, &text);
	client_end_walk(req, &(struct answer){ .bytes = scratch_slice(&text), .kind = REPLY_HIT });
	scratch_fini(&text);
}

static void inquiry_ask(struct request *req, const struct route *leaf)
{
	struct inquiry *s = inquiry_of(req);
	req->top = &req->bottom;
	req->head = buf_slice(s->command);
	req->deadline_us = 0; /* the pool's: another one would hold up, or blame, the server */
	route_send(leaf, req);
}

static void inquiry_on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	struct core *core = &((struct client_conn *)f->owner)->worker->core;
	size_t most = req->info->local == LOCAL_INFO ? INFO_BYTES_MAX : CONFIG_BYTES_MAX;
	if (!a->err && a->kind != REPLY_ERROR && a->bytes.n <= most)
		buf_append(&inquiry_of(req)->replies, a->bytes);
	/* After a timeout it still stands in the queue of a connection, and can go nowhere else. */
	bool over =
	    req->flags & REQ_QUEUED || core_now(core) >= req->start_us + INQUIRY_MS * 1000ull;
	const struct route *next =
	    over ? NULL : leaf_next_up(inquiry_of(req)->entry, req->view, &inquiry_of(req)->server);
	if (next) inquiry_ask(req, next);
	else inquiry_end(req);
}

bool inquiry_begin(struct client_conn *c, const struct route *entry, const struct command *cmd,
		   struct slice own)
{
	struct core *core = &c->worker->core;
	uint32_t next = 0;
	const struct route *first = leaf_next_up(entry, core->view, &next);
	if (!first) return false;
	struct request *req = client_request(c, entry, cmd, NULL);
	c->holds |= HOLD_WALK; /* CONFIG SET must not overtake it */
	req->bottom.reply = inquiry_on_answer;
	req->patience = PATIENCE_NONE;
	req->body = (struct slice){ 0 };
	struct inquiry *s = request_new_state(req, sizeof(*s), inquiry_fini);
	s->entry = entry;
	s->server = next;
	s->command = buf_of(&core->bufs, cmd->head);
	s->own = buf_of(&core->bufs, own);
	s->replies = buf_get(&core->bufs, BUF_SMALL);
	inquiry_ask(req, first);
	return true;
}
