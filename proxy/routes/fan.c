#include "proxy/routes/fan.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/model/routes/route_types.h"
#include "proxy/core/trace.h"
#include "proxy/routes/multi.h"

enum answer_class class_of(const struct answer *a)
{
	if (a->err || a->kind == REPLY_ERROR) return CLASS_FAILED;
	return a->kind == REPLY_HIT ? CLASS_HIT : CLASS_MISS;
}

static struct slice copy_to(char **to, struct slice s)
{
	struct slice copy = { *to, s.n };
	if (s.n > 0) *to = mempcpy(*to, s.p, s.n);
	return copy;
}

static void fan_on_answer(struct frame *frame, struct request *req, const struct answer *a);
static void fan_on_ignored(struct frame *frame, struct request *req, const struct answer *a);

bool fan_is_child(const struct request *req)
{
	return req->bottom.reply == fan_on_answer || req->bottom.reply == fan_on_ignored;
}

/* The fan that has made `req`, or the request that it is a part of; NULL: a client has. */
static const struct fan *fan_above(const struct request *req)
{
	while (multi_parent(req)) req = multi_parent(req);
	return fan_is_child(req) ? req->bottom.owner : NULL;
}

/* The client's request that `req` was made for; NULL: there is none, or it has its answer. */
static struct request *request_of_client(struct request *req)
{
	while (req && req->bottom.reply != fan_on_ignored) {
		struct request *whole = multi_parent(req);
		if (req->bottom.reply == fan_on_answer)
			req = ((struct fan *)req->bottom.owner)->parent;
		else if (whole) req = whole;
		else return req;
	}
	return NULL;
}

struct request *fan_parent(const struct request *child)
{
	const struct fan *f = child->bottom.owner;
	return child->bottom.reply == fan_on_answer ? f->parent : NULL;
}

bool fan_client_waits(struct request *req)
{
	return request_of_client(req) != NULL;
}

bool fan_only_waits(const struct request *child)
{
	const struct handle_type *type = ((const struct fan *)child->bottom.owner)->type;
	return type->on_answer == fan_answer || type->on_answer == fan_answer_renamed;
}

void fan_hold_client(struct fan *f)
{
	struct request *req = request_of_client(f->parent);
	if (req) f->core->routes.hold_client(req);
}

struct fan *fan_new_sized(const struct tree_route *by, struct request *req, size_t state_bytes)
{
	struct core *core = req->view->core;
	const bool together = req->body.n < BUF_REF_MIN;
	const struct fan *above = fan_above(req);
	const struct slice prefix = above ? above->prefix : (struct slice){ 0 };
	const size_t copied = prefix.n + req->key.n + req->head.n + (together ? req->body.n : 0);
	struct buf *memory = buf_get(&core->bufs, sizeof(struct fan) + state_bytes + copied);
	struct fan *f = (struct fan *)memory->data;
	*f = (struct fan){ .memory = memory,
			   .core = core,
			   .by = by,
			   .type = by->type,
			   .parent = req,
			   .info = req->info };
	memset(f->state, 0, state_bytes);
	f->is_unheard = req->unheard_bytes > 0;
	f->is_copy = above && above->is_copy;
	f->key_count = req->key_count;
	char *p = memory->data + sizeof(*f) + state_bytes;
	f->prefix = copy_to(&p, prefix);
	f->key = copy_to(&p, req->key);
	f->head = copy_to(&p, req->head);
	if (together) f->body = copy_to(&p, req->body);
	else f->in = buf_hold(&core->bufs, req->in, req->body, &f->body);
	request_hold(req);
	return f;
}

struct fan *fan_new(const struct tree_route *by, struct request *req)
{
	return fan_new_sized(by, req, by->type->fan_state_bytes);
}

void fan_free(struct fan *f)
{
	if (f->type->fan_fini) f->type->fan_fini(f);
	for (unsigned i = 0; i < CLASS_COUNT; i++)
		if (f->kept[i].buf) buf_unref(f->kept[i].buf);
	if (f->in) buf_unref(f->in);
	buf_unref(f->memory);
}

/* What a child's request counts for `unheard_max`: the memory that it keeps until it is answered.
 * A request to a copy counts its own bytes, so that small writes have the same room as large ones;
 * `inflight_max` and `memory_max` limit the rest. */
static uint32_t fan_request_bytes(const struct fan *f, struct slice head, struct slice body,
				  const struct buf *in)
{
	if (f->is_copy) return (uint32_t)(head.n + body.n);
	/* A short head and body are also copied into the connection's output. */
	size_t n = sizeof(struct request) + sizeof(struct buf) + f->memory->cap + head.n;
	if (!in || body.n != f->body.n) n += body.n;
	else if (f->parent->unheard_bytes == 0) n += in->cap;
	if (body.n == f->body.n) n += f->parent->unheard_bytes;
	return n < UINT32_MAX ? (uint32_t)n : UINT32_MAX;
}

static inline __attribute__((always_inline)) struct request *
fan_request_like(struct fan *f, const struct request *parent, enum fan_wait wait,
		 const struct op_info *info, struct slice head, struct slice body, struct buf *in)
{
	const struct frame bottom = { .reply = wait == FAN_AWAITED ? fan_on_answer : fan_on_ignored,
				      .owner = f };
	struct request *req = request_new_child(parent, info, bottom);
	req->key = f->key;
	req->key_count = f->key_count;
	req->is_extra |= f->is_extra;
	if (f->has_other_way && req->retry_mode == RETRY_MODE_WAIT)
		req->retry_mode = RETRY_MODE_ONE_TRY;
	req->head = head;
	req->body = body;
	req->in = in;
	if (wait == FAN_IGNORED || (wait == FAN_AWAITED && f->is_unheard))
		req->unheard_bytes = fan_request_bytes(f, head, body, in);
	f->pending++;
	f->may_have_run += info == f->info;
	return req;
}

struct request *fan_request(struct fan *f, enum fan_wait wait, const struct op_info *info,
			    struct slice head, struct slice body, struct buf *in)
{
	return fan_request_like(f, f->parent, wait, info, head, body, in);
}

struct request *fan_afterthought(struct fan *f, const struct request *like,
				 const struct op_info *info, struct slice head)
{
	return fan_request_like(f, like, FAN_IGNORED, info, head, (struct slice){ 0 }, NULL);
}

void fan_send(struct fan *f, uint32_t child, enum fan_wait wait, const struct op_info *info,
	      struct slice head, struct slice body, struct buf *in)
{
	struct request *req = fan_request(f, wait, info, head, body, in);
	request_trace(req, "fan_send", "child %u of %s for %p", child,
		      route_type_name(f->by->spec->type), (const void *)f->parent);
	fan_route(f->by->to[child], req);
}

/* `req` is a memcached read. */
static void route_mc_keys(const struct route *to, struct request *req)
{
	struct slice *words = xcalloc(req->key_count + 2, sizeof(*words));
	const uint32_t count = mc_split_keys(req->info, req->head, req->key_count, words);
	const struct command cmd = { .info = req->info,
				     .key = req->key,
				     .head = req->head,
				     .argv = words,
				     .argc = count,
				     .first_key = count - req->key_count,
				     .key_step = 1,
				     .key_count = req->key_count };
	multi_send(req->view->core, to, req, &cmd);
	free(words);
}

void fan_route(const struct route *to, struct request *req)
{
	if (req->key_count < 2) route_send(to, req);
	else if (req->pool->codec->protocol == PROTOCOL_REDIS)
		multi_send_again(req->view->core, to, req);
	else route_mc_keys(to, req);
}

void fan_ask_keys(struct fan *f, uint32_t child, enum fan_wait wait)
{
	struct request *req = fan_request(f, wait, f->info, f->head, (struct slice){ 0 }, NULL);
	request_trace(req, "fan_ask_keys", "child %u of %s for %p", child,
		      route_type_name(f->by->spec->type), (const void *)f->parent);
	fan_route(f->by->to[child], req);
}

void fan_ask(struct fan *f, uint32_t child, enum fan_wait wait)
{
	fan_send(f, child, wait, f->info, f->head, f->body, f->in);
}

void fan_ask_first(struct fan *f)
{
	fan_ask(f, 0, FAN_AWAITED);
}

void fan_ask_all(struct fan *f)
{
	for (uint32_t i = 0; i < f->by->count; i++) fan_ask(f, i, FAN_AWAITED);
}

void fan_ask_leg(struct fan *f, uint32_t child, const struct route *to, struct slice head)
{
	struct request *req = fan_request(f, FAN_AWAITED, f->info, head, f->body, f->in);
	/* The reply is likely to be passed on as it is. Then the merge need not read it again. */
	req->ends = f->parent->ends;
	request_trace(req, "fan_begin_keys", "child %u of %s for %p", child,
		      route_type_name(f->by->spec->type), (const void *)f->parent);
	route_send(to, req);
}

/* A route that gives all keys to one handle. multi.c splits them, as the handle is `per_key`. */
struct splitter {
	struct route base;
	const struct route *handle;
};

static const struct route *splitter_locate(const struct route *r, struct slice key, uint64_t *rng)
{
	(void)key, (void)rng;
	return ((const struct splitter *)r)->handle;
}

void fan_send_singly(const struct tree_route *t, struct request *req)
{
	static const struct route_ops ops = { .name = "Splitter", .locate = splitter_locate };
	static const struct handle_type type = { .on_answer = fan_answer };
	if (req->key_count == 1) {
		route_send(&t->base, req);
		return;
	}
	const struct splitter s = { { .type = &ops, .pool = t->base.pool }, &t->base };
	struct fan *f = fan_new_sized(t, req, 0);
	f->type = &type;
	route_mc_keys(&s.base, fan_request(f, FAN_AWAITED, f->info, f->head, f->body, f->in));
}

bool fan_ask_renamed(struct fan *f, uint32_t child, struct slice key, fan_ask_fn *ask)
{
	const struct slice own_key = f->key, own_head = f->head;
	struct scratch head = { 0 };
	const bool fits =
	    key.n > 0 && key.n <= MC_KEY_MAX && mc_put_key(f->info, own_head, own_key, key, &head);
	if (fits) {
		f->added = MC_WHOLE_KEY;
		f->region = own_key;
		f->key = key;
		f->head = scratch_slice(&head);
		ask(f, child, FAN_AWAITED);
		f->key = own_key;
		f->head = own_head;
	}
	scratch_fini(&head);
	return fits;
}

/* -TRYAGAIN, from a pool with replicas or one whose ring changes. */
static bool has_not_run(const struct request *req, const struct answer *a)
{
	if (a->kind != REPLY_ERROR) return false;
	const enum err e = a->err ? a->err : a->part_err;
	return req->pool->codec->protocol == PROTOCOL_REDIS && answer_says_try_again(e, a->bytes);
}

void fan_answer(struct fan *f, const struct answer *a)
{
	struct request *parent = f->parent;
	f->parent = NULL;
	if (!request_release(f->core, parent)) return;
	if (parent->ends && (a->chain || a->bytes.p != f->measured)) parent->ends->known = false;
	if (parent->info->keep_sent && !parent->sent_buf) {
		parent->sent = f->head;
		parent->sent_buf = buf_ref(f->memory);
	}
	/* -TRYAGAIN would promise that no child has run the request. */
	if (has_not_run(parent, a) && f->may_have_run > 0 && f->info->access != OP_READ)
		request_fail(parent, ERR_UNCONFIRMED_PART, a->server);
	else request_reply(parent, a);
}

void fan_answer_empty(struct fan *f, bool is_kept)
{
	struct scratch text = { 0 };
	mc_put_empty(f->info, f->head, 1, &text);
	const struct answer a = { .bytes = scratch_slice(&text),
				  .kind = REPLY_MISS,
				  .is_kept = is_kept };
	fan_answer(f, &a);
	scratch_fini(&text);
}

void fan_keep(struct fan *f, const struct answer *a)
{
	struct fan_kept *k = &f->kept[class_of(a)];
	k->is_kept |= a->is_kept;
	if (k->count++ > 0) return;
	k->kind = a->kind;
	k->err = a->err;
	k->tag = a->tag;
	k->was_down = a->was_down;
	k->part_err = a->part_err;
	if (a->chain) {
		k->buf = outq_join(&f->core->bufs, a->chain, &k->bytes);
	} else if (!a->err) {
		k->buf = buf_hold(&f->core->bufs, a->buf, a->bytes, &k->bytes);
	} else if (a->server) {
		/* The name may be a newer snapshot's. */
		struct slice name = { a->server, strlen(a->server) + 1 };
		k->buf = buf_hold(&f->core->bufs, NULL, name, &name);
		k->server = name.p;
	}
}

void fan_answer_kept(struct fan *f, enum answer_class class)
{
	const struct fan_kept *k = &f->kept[class];
	const struct answer a = { .bytes = k->bytes,
				  .buf = k->buf,
				  .kind = k->kind,
				  .hits = k->kind == REPLY_HIT,
				  .err = k->err,
				  .tag = k->tag,
				  .is_kept = k->is_kept,
				  .was_down = k->was_down,
				  .part_err = k->part_err,
				  .server = k->server };
	fan_answer(f, &a);
}

void fan_answer_worst(struct fan *f)
{
	enum answer_class class = CLASS_FAILED;
	while (f->kept[class].count == 0) class --;
	fan_answer_kept(f, class);
}

void fan_answer_when_all_have(struct fan *f, const struct answer *a)
{
	fan_keep(f, a);
	if (f->pending == 0) fan_answer_worst(f);
}

void fan_rename_answer(struct fan *f, const struct answer *a,
		       void (*then)(struct fan *f, const struct answer *a))
{
	struct scratch text = { 0 };
	struct answer named = *a;
	const bool is_renamed = !a->err && (f->region.n > 0 || f->added > 0);
	struct buf *joined = is_renamed ? answer_join(f->core, &named) : NULL;
	if (is_renamed && mc_rename_keys(f->info, named.bytes, f->added, f->region, &text)) {
		named.bytes = scratch_slice(&text);
		named.buf = NULL;
	}
	then(f, &named);
	scratch_fini(&text);
	if (joined) buf_unref(joined);
}

void fan_answer_renamed(struct fan *f, const struct answer *a)
{
	fan_rename_answer(f, a, fan_answer);
}

static bool err_is_of_connection(enum err e)
{
	return e == ERR_REFUSED || e == ERR_CONNECT || e == ERR_CLOSED || e == ERR_UNRESOLVED ||
	       e == ERR_TLS || e == ERR_DESYNC || e == ERR_LATE || e == ERR_NOAUTH ||
	       e == ERR_WRONGPASS || e == ERR_CONNECT_TIMEOUT || e == ERR_UNREACHABLE;
}

/* The beginning of what a server has said. */
static struct slice answer_start(const struct answer *a)
{
	const struct seg *s = a->chain ? a->chain->head : NULL;
	return s ? (struct slice){ s->buf->data + s->off, s->len } : a->bytes;
}

enum route_error fan_error_of(const struct fan *f, const struct answer *a)
{
	const enum err err = a->err ? a->err : a->part_err;
	if ((class_of(a) != CLASS_FAILED && !a->part_err) || err_is_final(err))
		return ROUTE_ERROR_MAX;
	if (err == ERR_TKO || err == ERR_NO_SERVER || err == ERR_NO_PRIMARY || a->was_down)
		return ROUTE_ERROR_TKO;
	if (err == ERR_TIMEOUT || err == ERR_NO_ANSWER) return ROUTE_ERROR_TIMEOUT;
	if (err == ERR_QUEUE_FULL) return ROUTE_ERROR_BUSY;
	if (err_is_of_connection(err)) return ROUTE_ERROR_CONNECT;
	/* Only the client can be wrong, with any server. */
	if (!err && !f->by->base.pool->codec->is_servers_fault(answer_start(a)))
		return ROUTE_ERROR_MAX;
	return ROUTE_ERROR_REMOTE;
}

struct ask fan_question(const struct fan *f)
{
	return (struct ask){ .info = f->info,
			     .key = f->key,
			     .head = f->head,
			     .view = f->parent->view,
			     .is_unheard = f->is_unheard };
}

bool fan_has_plain_key(const struct fan *f)
{
	struct scratch same = { 0 };
	const bool is_plain = mc_put_key(f->info, f->head, f->key, f->key, &same);
	scratch_fini(&same);
	return is_plain;
}

static void fan_on_ignored(struct frame *frame, struct request *req, const struct answer *a)
{
	struct fan *f = frame->owner;
	struct core *core = f->core;
	if (req->unheard_bytes == 0 && f->type->on_followed) f->type->on_followed(f, req, a);
	const bool is_last = --f->pending == 0;
	request_drop(core, req);
	if (is_last) fan_free(f);
}

static void fan_on_answer(struct frame *frame, struct request *req, const struct answer *a)
{
	struct fan *f = frame->owner;
	struct core *core = f->core;
	f->pending--;
	if (has_not_run(req, a) && req->info == f->info) f->may_have_run--;
	if (f->parent) {
		request_take_waits(f->parent, req, core_now(core));
		f->measured = req->ends ? a->bytes.p : NULL;
		/* When the proxy ends, nobody else can be asked. */
		if (a->err == ERR_SHUTDOWN && !f->type->sees_shutdown) fan_answer(f, a);
		else if (f->type->on_answer) f->type->on_answer(f, a);
		f->measured = NULL;
	}
	/* The answer may lie in what the request keeps. */
	const bool is_last = f->pending == 0;
	request_drop(core, req);
	if (is_last) fan_free(f);
}

void fan_begin(const struct tree_route *t, struct request *req)
{
	struct fan *f = fan_new(t, req);
	/* Before later requests are read: this one may still come to the steps below. */
	if (t->has_steps && route_kind_of(t, f->info) != ROUTE_GETS) fan_hold_client(f);
	t->type->begin(f);
}
