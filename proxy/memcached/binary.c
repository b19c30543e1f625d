#include "proxy/memcached/binary.h"

#include "common/proto/memcached/codec_mc.h"
#include "common/proto/memcached/codec_mc_binary.h"
#include "proxy/memcached/local.h"
#include "proxy/memcached/login.h"
#include "proxy/memcached/meta.h"
#include "proxy/memcached/server_sums.h"
#include "proxy/routes/multi.h"
#include "proxy/session/holds.h"
#include "proxy/session/local.h"
#include "proxy/session/pace.h"
#include "proxy/session/replies.h"

enum { REPLY_CHUNK = 4096 - 64 };

struct binary_sink {
	struct merge_sink base;
	struct core *core;
	struct buf *in; /* the text reply lies in it, or NULL */
	size_t chunk;
	struct outq out;
};

static void binary_emit(struct merge_sink *base, int part, struct slice bytes)
{
	struct binary_sink *s = (struct binary_sink *)base;
	outq_put(&s->core->bufs, &s->out, part == 0 ? s->in : NULL, bytes, s->chunk);
}

/* The replies to what was `asked`, of which the text protocol says `text`. */
static struct outq binary_write(struct core *core, struct slice asked, struct slice text,
				struct buf *in)
{
	struct binary_sink s = { .base.emit = binary_emit, .core = core, .in = in };
	s.chunk = text.n + asked.n + 64;
	if (s.chunk > REPLY_CHUNK) s.chunk = REPLY_CHUNK;
	mc_binary_reply(asked, text, &s.base);
	return s.out;
}

/* The bottom frame of requests that went to servers. */
static void binary_on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	struct client_conn *c = f->owner;
	struct core *core = &c->worker->core;
	const struct seg *kept = req->out.head;
	struct slice asked = { kept->buf->data + kept->off, kept->len }, text = a->bytes;
	struct answer told = *a;
	struct buf *joined = NULL;
	if (client_must_drop_reply(c, req, a)) told.err = ERR_NOMEM;
	if (told.err) {
		scratch_clear(&core->text);
		req->pool->codec->encode_failure(req->info, told.err, a->server,
						 req->pool->spec->on_error, req->key_count,
						 &core->text);
		text = scratch_slice(&core->text);
	} else if (a->chain) {
		joined = outq_join(&core->bufs, a->chain, &text);
	}
	struct outq out = binary_write(core, asked, text, joined ? joined : a->buf);
	outq_clear(&core->bufs, &req->out);
	told.bytes = (struct slice){ 0 };
	told.buf = NULL;
	told.chain = &out;
	client_on_answer(f, req, &told);
	outq_clear(&core->bufs, &out);
	if (joined) buf_unref(joined);
}

/* A reply that the proxy makes itself. */
static void binary_say(struct client_conn *c, const struct mc_binary *b, struct slice text)
{
	struct core *core = &c->worker->core;
	struct slice reply;
	struct outq out = binary_write(core, b->asked, text, NULL);
	struct buf *joined = outq_join(&core->bufs, &out, &reply);
	client_say(c, b->cmd.info, reply);
	outq_clear(&core->bufs, &out);
	buf_unref(joined);
}

static void binary_answer_local(struct client_conn *c, const struct route *entry,
				const struct mc_binary *b)
{
	const bool plain = b->cmd.info->id == MC_MN || b->cmd.info->id == MC_QUIT;
	if (plain) metric_add(&client_pool_slot(c, entry->pool)->m[POOL_local_requests], 1);
	else client_ask_local_mc(c, entry, &b->cmd);
	binary_say(c, b, plain ? SLICE("OK\r\n") : scratch_slice(&c->worker->core.text));
	if (b->cmd.flags & CMD_CLOSE) client_stop_reading(c);
}

/* The value and the CRLF that servers want behind it: the request's body. The caller has one
 * reference. */
static struct buf *binary_body(struct core *core, struct mc_binary *b)
{
	struct buf *body = buf_get(&core->bufs, b->value.n + 2);
	memcpy(mempcpy(body->data, b->value.p, b->value.n), "\r\n", 2);
	body->len = (uint32_t)b->value.n + 2;
	b->cmd.body = (struct slice){ body->data, body->len };
	return body;
}

static void binary_start(struct client_conn *c, const struct route *entry, struct mc_binary *b)
{
	struct core *core = &c->worker->core;
	client_count_request(c, entry->pool, b->cmd.info);
	client_use_turn(c, &b->cmd);
	if (b->cmd.info->route == OP_LOCAL) {
		binary_answer_local(c, entry, b);
		return;
	}
	struct buf *body = b->has_value ? binary_body(core, b) : NULL;
	struct request *req = client_request(c, entry, &b->cmd, body);
	req->bottom.reply = binary_on_answer;
	outq_copy(&core->bufs, &req->out, b->asked.p, b->asked.n, b->asked.n);
	if (b->cmd.info->route == OP_KEY) route_send(entry, req);
	else multi_send(core, entry, req, &b->cmd);
	if (body) buf_unref(body);
}

/* The listener's pool does not exist. */
static void binary_answer_nowhere(struct client_conn *c, const struct mc_binary *b)
{
	struct scratch *text = &c->worker->core.text;
	scratch_clear(text);
	scratch_printf(text, "SERVER_ERROR %s\r\n", client_no_pool(c));
	binary_say(c, b, scratch_slice(text));
	if (b->cmd.flags & CMD_CLOSE) client_stop_reading(c);
}

size_t client_parse_binary(struct client_conn *c, const char *data, size_t n,
			   struct parse_resume *resume)
{
	const struct route *entry = worker_entry(c->worker, c->listener);
	struct codec_limits limits = c->worker->limits[c->listener];
	struct mc_binary b;
	/* The listener may have become one of Redis. */
	if (entry && entry->pool->codec->protocol != PROTOCOL_MEMCACHED) {
		client_stop_reading(c);
		return n;
	}
	if (c->session.apart != APART_BINARY) {
		bool locked = (c->session.apart & APART_LOCKED) && entry;
		if (locked && !(mc_binary_begins(data[0]) && mc_binary_is_free(data, n)))
			return client_log_in(c, entry, data, n, resume);
		c->session.apart |= APART_BINARY;
	}
	if (!entry) /* there may never have been a pool */
		limits.value_max_bytes = limits.request_max_bytes =
		    worker_limits(c->worker)->request_max_bytes;
	enum parse_result r = mc_binary_parse(&c->worker->core.parser, &limits, data, n, &b);
	if (r == PARSE_NEED) {
		resume->need = b.need;
		return 0;
	}
	if (r == PARSE_UNSURE) {
		client_await_meta(c);
		return 0;
	}
	if (r == PARSE_OK && (client_awaits_turn(c) || client_flush_must_wait(c, &b.cmd) ||
			      server_sums_must_wait(c, entry, &b.cmd))) {
		client_pause(c);
		return 0;
	}
	/* It wants to be another user. */
	if (r == PARSE_SKIP && mc_binary_is_sasl(data, n) && c->session.user)
		return client_log_in(c, entry, data, n, resume);
	if (r != PARSE_OK) client_refuse(c, entry, r, &b.cmd, b.skip);
	else if (entry) binary_start(c, entry, &b);
	else binary_answer_nowhere(c, &b);
	/* The bytes that have come with a client's first request are still read as text. */
	size_t next = b.cmd.consumed + b.skip;
	if (next < n && !mc_binary_begins(data[next]) && !(c->flags & CLIENT_CLOSING))
		client_refuse(c, entry, PARSE_FATAL, &(struct command){ 0 }, 0);
	return b.cmd.consumed;
}
