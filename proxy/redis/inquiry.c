#include "proxy/redis/inquiry.h"

#include "proxy/redis/info.h"
#include "proxy/redis/leaves.h"
#include "proxy/session/holds.h"
#include "proxy/session/replies.h"

enum {
	INQUIRY_MS = 1000,	     /* after that, servers that were not asked yet are left out */
	INFO_BYTES_MAX = 256 * 1024, /* of one server; a longer reply is left out */
	CONFIG_BYTES_MAX = 32 * 1024,
};

/* Append to what the request holds as its sent_buf. */
static void keep(struct request *req, const void *p, size_t n)
{
	struct buf *b = req->sent_buf;
	if (buf_room(b) < n) req->sent_buf = b = buf_grow(b, 2 * (b->len + n));
	memcpy(b->data + b->len, p, n);
	b->len += (uint32_t)n;
}

/* The proxy has made its part of the answer, and asks one server after the other for theirs. Those
 * that are down are left out. The request holds this as its sent_buf; behind it lie the command,
 * the proxy's part, and the servers' replies. */
struct inquiry {
	const struct route *entry;
	uint32_t server; /* which one comes next */
	uint32_t command_bytes, own_bytes;
};

static struct inquiry *inquiry_of(const struct request *req)
{
	return (struct inquiry *)req->sent_buf->data;
}

static void inquiry_end(struct request *req)
{
	const struct client_conn *c = req->bottom.owner;
	const struct inquiry *s = inquiry_of(req);
	const char *command = (const char *)(s + 1), *own = command + s->command_bytes;
	const char *replies = own + s->own_bytes;
	struct scratch text = { 0 };
	struct local_told told = {
		.info = req->info,
		.pool = req->pool->spec,
		.own = { own, s->own_bytes },
		.replies = { replies,
			     (size_t)(req->sent_buf->data + req->sent_buf->len - replies) },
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
	req->head = (struct slice){ (const char *)(s + 1), s->command_bytes };
	req->deadline_us = 0; /* the pool's: another one would hold up, or blame, the server */
	route_send(leaf, req);
}

static void inquiry_on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	struct core *core = &((struct client_conn *)f->owner)->worker->core;
	size_t most = req->info->local == LOCAL_INFO ? INFO_BYTES_MAX : CONFIG_BYTES_MAX;
	if (!a->err && a->kind != REPLY_ERROR && a->bytes.n <= most)
		keep(req, a->bytes.p, a->bytes.n);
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
	struct inquiry s = { .entry = entry,
			     .command_bytes = (uint32_t)cmd->head.n,
			     .own_bytes = (uint32_t)own.n };
	const struct route *first = leaf_next_up(entry, core->view, &s.server);
	if (!first) return false;
	struct request *req = client_request(c, entry, cmd, NULL);
	c->holds |= HOLD_WALK; /* CONFIG SET must not overtake it */
	req->bottom.reply = inquiry_on_answer;
	req->body = (struct slice){ 0 };
	req->sent_buf = buf_get(&core->bufs, sizeof(s) + cmd->head.n + own.n);
	keep(req, &s, sizeof(s));
	keep(req, cmd->head.p, cmd->head.n);
	keep(req, own.p, own.n);
	inquiry_ask(req, first);
	return true;
}
