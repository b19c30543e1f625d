#include "proxy/cache/partial_read.h"

#include "common/proto/memcached/codec_mc.h"
#include "common/proto/redis/codec_resp.h"

struct partial_read {
	struct core *core;
	struct request *parent;
	enum protocol protocol;
	struct scratch cached; /* the reply without the values that the cache lacks */
	struct scratch gaps;   /* size_t: where in `cached` each of those belongs */
	struct scratch asked;  /* their keys, in the form of a request */
	uint32_t hits;
};

static struct slice next_key(enum protocol protocol, struct slice *rest)
{
	return protocol == PROTOCOL_REDIS ? resp_text(resp_next_value(rest)) : mc_next_word(rest);
}

static struct slice keys_of(enum protocol protocol, const struct request *req)
{
	struct slice rest =
	    protocol == PROTOCOL_REDIS ? resp_elements(req->head) : slice_trim_newline(req->head);
	next_key(protocol, &rest); /* the verb */
	return rest;
}

bool partial_read_is_covered(const struct pool_spec *spec, const struct request *req)
{
	struct slice rest = keys_of(spec->protocol, req);
	for (uint32_t i = 0; i < req->key_count; i++)
		if (local_cache_covers(&spec->local_cache, next_key(spec->protocol, &rest)))
			return true;
	return false;
}

static void partial_fini(struct partial_read *p)
{
	scratch_fini(&p->cached);
	scratch_fini(&p->gaps);
	scratch_fini(&p->asked);
}

/* Cuts the value of `key` off the reply. Empty: memcached has left it out, as a miss. */
static struct slice next_value(enum protocol protocol, struct slice key, struct slice *rest)
{
	struct mc_value v;
	if (protocol == PROTOCOL_REDIS) return resp_next_value(rest);
	if (!mc_read_value(*rest, &v) || !slice_eq(v.key, key)) return SLICE("");
	const struct slice value = { rest->p, (size_t)(v.body.p + v.body.n - rest->p) };
	*rest = (struct slice){ rest->p + value.n, rest->n - value.n };
	return value;
}

/* False: the server has sent too few values. */
static bool merge(const struct partial_read *p, struct slice reply, struct scratch *out)
{
	const size_t *gaps = (const size_t *)p->gaps.p;
	struct slice keys = scratch_slice(&p->asked);
	size_t done = 0;
	if (p->protocol == PROTOCOL_REDIS) reply = resp_elements(reply);
	for (size_t i = 0; i < p->gaps.n / sizeof(*gaps); i++) {
		if (reply.n == 0) return false;
		scratch_put(out, p->cached.p + done, gaps[i] - done);
		scratch_puts(out, next_value(p->protocol, next_key(p->protocol, &keys), &reply));
		done = gaps[i];
	}
	scratch_put(out, p->cached.p + done, p->cached.n - done);
	return true;
}

static void on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	struct partial_read *p = f->owner;
	struct scratch text = { 0 };
	struct answer whole = *a;
	whole.in_doubt = NULL; /* a read changes nothing */
	if (a->kind != REPLY_ERROR && merge(p, a->bytes, &text)) {
		whole.bytes = scratch_slice(&text);
		whole.buf = NULL;
		whole.hits += p->hits;
		if (p->hits > 0) whole.kind = REPLY_HIT;
	} else if (a->kind != REPLY_ERROR) {
		whole =
		    (struct answer){ .kind = REPLY_ERROR, .err = ERR_DESYNC, .server = a->server };
	}
	const bool is_awaited = p->parent->flags & REQ_AWAITED;
	request_unqueue(p->core, p->parent);
	if (is_awaited) request_reply(p->parent, &whole);
	request_drop(p->core, req);
	scratch_fini(&text);
	partial_fini(p);
	free(p);
}

static void ask_server(struct dest *d, const struct partial_read *begun, uint32_t key_count)
{
	struct partial_read *p = xmalloc(sizeof(*p));
	struct request *parent = begun->parent;
	struct scratch head = { 0 };
	*p = *begun;
	if (p->protocol == PROTOCOL_REDIS) {
		resp_put_head(&head, '*', 1 + key_count);
		resp_put_bulk(&head, SLICE("MGET"));
		scratch_puts(&head, scratch_slice(&p->asked));
	} else {
		scratch_printf(&head, "get%.*s\r\n", (int)p->asked.n, p->asked.p);
	}
	struct request *req =
	    request_new_own(p->core, parent->info, (struct frame){ .reply = on_answer, .owner = p },
			    scratch_slice(&head));
	request_enter_view(req, parent->pool, parent->view);
	req->key_count = key_count;
	req->lane = parent->lane;
	req->via = parent->via;
	req->patience = parent->patience;
	req->prefers_primary = true;
	req->is_extra = parent->is_extra;
	if (parent->info->keep_sent) request_keep_bytes(p->core, parent);
	parent->flags |= REQ_QUEUED;
	dest_send(d, req);
	scratch_fini(&head);
}

bool partial_read_take(struct dest *d, struct request *req, cache_lookup_fn *lookup, void *ctx)
{
	struct partial_read p = { .core = d->core,
				  .parent = req,
				  .protocol = d->pool->spec->protocol };
	const bool is_redis = p.protocol == PROTOCOL_REDIS;
	struct slice rest = keys_of(p.protocol, req);
	uint32_t lacking = 0;
	if (is_redis) resp_put_head(&p.cached, '*', req->key_count);
	for (uint32_t i = 0; i < req->key_count; i++) {
		const char *begin = rest.p;
		const struct slice key = next_key(p.protocol, &rest);
		const struct cached_reply *reply = lookup(ctx, key);
		if (reply) {
			cached_read_put_value(p.protocol, key, reply, &p.cached);
			p.hits += reply->kind == REPLY_HIT;
		} else {
			scratch_put(&p.gaps, &p.cached.n, sizeof(p.cached.n));
			scratch_put(&p.asked, begin, (size_t)(rest.p - begin));
			lacking++;
		}
	}
	if (!is_redis) scratch_puts(&p.cached, SLICE("END\r\n"));
	if (lacking > 0 && lacking < req->key_count) {
		ask_server(d, &p, lacking);
		return true;
	}
	if (lacking == 0) {
		request_say_later(p.core, req, p.hits > 0 ? REPLY_HIT : REPLY_MISS,
				  scratch_slice(&p.cached));
		req->said_hits = p.hits;
	}
	partial_fini(&p);
	return lacking == 0;
}
