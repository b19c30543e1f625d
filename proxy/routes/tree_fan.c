/* tree_fan.c - routes that have to see a request: they change it, or ask several children, one
 * after the other or all at once. */
#include <stdlib.h>
#include <string.h>

#include "common/base/log.h"
#include "common/base/memory.h"
#include "proxy/core/trace.h"
#include "proxy/routes/multi.h"
#include "proxy/routes/tree_fan.h"
#include "proxy/spool/spool.h"

void fan_say_error(struct request *req, const char *text)
{
	const bool redis = req->pool->codec->protocol == PROTOCOL_REDIS;
	struct scratch line = { 0 };
	scratch_printf(&line, "%s %s\r\n", redis ? "-ERR" : "SERVER_ERROR", text);
	request_say_later(req->view->core, req, REPLY_ERROR, scratch_slice(&line));
	scratch_fini(&line);
}

void fan_say_empty(struct request *req)
{
	struct scratch text = { 0 };
	if (req->pool->codec->put_empty(req->info, req->head, req->key_count, &text))
		request_say_later(req->view->core, req, REPLY_MISS, scratch_slice(&text));
	else fan_say_error(req, "not done, as the route leads nowhere or is at its limit");
	scratch_fini(&text);
}

/* --- a request to several children --------------------------------------------------------- */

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

/* The fan that has made `req`, or the request that it is a part of; NULL: a client has. */
static const struct fan *fan_above(const struct request *req)
{
	while (multi_parent(req)) req = multi_parent(req);
	const bool is_child =
	    req->bottom.reply == fan_on_answer || req->bottom.reply == fan_on_ignored;
	return is_child ? req->bottom.owner : NULL;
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

void fan_hold_client(struct fan *f)
{
	struct request *req = request_of_client(f->parent);
	if (req) f->core->routes.hold_client(req);
}

static struct fan *fan_new(const struct tree_route *by, struct request *req)
{
	struct core *core = req->view->core;
	const bool together = req->body.n < BUF_REF_MIN;
	const struct fan *above = fan_above(req);
	const struct slice prefix = above ? above->prefix : (struct slice){ 0 };
	const size_t copied = prefix.n + req->key.n + req->head.n + (together ? req->body.n : 0);
	struct buf *memory = buf_get(&core->bufs, sizeof(struct fan) + copied);
	struct fan *f = (struct fan *)memory->data;
	*f = (struct fan){
		.memory = memory, .core = core, .by = by, .parent = req, .info = req->info
	};
	/* These answer before all children have. */
	f->is_unheard = req->unheard_bytes > 0 || by->spec->type == ROUTE_ALL_FASTEST ||
			by->spec->type == ROUTE_ALL_MAJORITY;
	f->key_count = req->key_count;
	char *p = memory->data + sizeof(*f);
	f->prefix = copy_to(&p, prefix);
	f->key = copy_to(&p, req->key);
	f->head = copy_to(&p, req->head);
	if (together) f->body = copy_to(&p, req->body);
	else f->in = buf_hold(&core->bufs, req->in, req->body, &f->body);
	req->flags |= REQ_QUEUED; /* as if it were in a connection's queue, until it is answered */
	return f;
}

void fan_free(struct fan *f)
{
	if (f->big) big_free(&f->big);
	if (f->order) free(f->order);
	for (unsigned i = 0; i < CLASS_COUNT; i++)
		if (f->kept[i].buf) buf_unref(f->kept[i].buf);
	if (f->in) buf_unref(f->in);
	buf_unref(f->memory);
}

/* The memory that a child's request keeps until it is answered. */
static uint32_t fan_request_bytes(const struct fan *f, struct slice head, struct slice body,
				  const struct buf *in)
{
	/* A short head and body are also copied into the connection's output. */
	size_t n = sizeof(struct request) + sizeof(struct buf) + f->memory->cap + head.n;
	if (!in || body.n != f->body.n) n += body.n;
	else if (f->parent->unheard_bytes == 0) n += in->cap;
	if (body.n == f->body.n) n += f->parent->unheard_bytes;
	return n < UINT32_MAX ? (uint32_t)n : UINT32_MAX;
}

/* A request like the parent's, with this head and body. */
static struct request *fan_request(struct fan *f, enum fan_wait wait, const struct op_info *info,
				   struct slice head, struct slice body, struct buf *in)
{
	const struct request *parent = f->parent;
	struct request *req = request_new(f->core, info);
	req->bottom.reply = wait == FAN_AWAITED ? fan_on_answer : fan_on_ignored;
	req->bottom.owner = f;
	req->pool = parent->pool;
	req->view = parent->view;
	req->view->refs++;
	req->start_us = core_now(f->core);
	req->lane = parent->lane;
	req->via = parent->via;
	req->flags |= parent->flags & REQ_TRACED;
	req->key = f->key;
	req->key_count = f->key_count;
	req->is_extra = parent->is_extra || (f->next > 1 && route_fails_over(f->by->spec->type)) ||
			(wait == FAN_IGNORED && f->by->spec->type == ROUTE_SHADOW);
	req->head = head;
	req->body = body;
	req->in = in;
	if (wait == FAN_IGNORED || (wait == FAN_AWAITED && f->is_unheard))
		req->unheard_bytes = fan_request_bytes(f, head, body, in);
	f->pending++;
	return req;
}

void fan_send(struct fan *f, uint32_t child, enum fan_wait wait, const struct op_info *info,
	      struct slice head, struct slice body, struct buf *in)
{
	struct request *req = fan_request(f, wait, info, head, body, in);
	request_trace(req, "fan_send", "child %u of %s for %p", child,
		      route_type_name(f->by->spec->type), (const void *)f->parent);
	tree_pass(f->by, child, req);
}

void fan_ask_keys(struct fan *f, uint32_t child, enum fan_wait wait)
{
	struct request *req = fan_request(f, wait, f->info, f->head, (struct slice){ 0 }, NULL);
	struct slice *words = xcalloc(f->key_count + 2, sizeof(*words));
	const uint32_t count = mc_split_keys(f->info, f->head, f->key_count, words);
	const struct command cmd = { .info = f->info,
				     .key = f->key,
				     .head = f->head,
				     .argv = words,
				     .argc = count,
				     .first_key = count - f->key_count,
				     .key_step = 1,
				     .key_count = f->key_count };
	request_trace(req, "fan_ask_keys", "child %u of %s for %p", child,
		      route_type_name(f->by->spec->type), (const void *)f->parent);
	multi_send(f->core, f->by->to[child], req, &cmd);
	free(words);
}

struct slice fan_put_exptime(const struct route_spec *s, const struct op_info *info,
			     struct slice head, struct scratch *out)
{
	mc_put_exptime(info, head, route_exptime(s), route_only_shortens(s),
		       clock_wall_us() / 1000000, out);
	return scratch_slice(out);
}

void fan_ask(struct fan *f, uint32_t child, enum fan_wait wait)
{
	const struct route_spec *s = f->by->spec;
	struct scratch changed = { 0 };
	struct slice head = f->head;
	const bool is_limited =
	    (s->type == ROUTE_EXPTIME || (s->type == ROUTE_FAILOVER_EXPTIME && child > 0)) &&
	    tree_sets_lifetime(f->by, f->info);
	if (is_limited && !tree_is_redis(f->by)) head = fan_put_exptime(s, f->info, head, &changed);
	fan_send(f, child, wait, f->info, head, f->body, f->in);
	if (is_limited && tree_is_redis(f->by)) redis_limit_lifetimes(f, child);
	scratch_fini(&changed);
}

bool fan_ask_renamed(struct fan *f, uint32_t child, struct slice key)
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
		fan_ask(f, child, FAN_AWAITED);
		f->key = own_key;
		f->head = own_head;
	}
	scratch_fini(&head);
	return fits;
}

void fan_answer(struct fan *f, const struct answer *a)
{
	struct request *parent = f->parent;
	f->parent = NULL;
	if (!(parent->flags & REQ_AWAITED)) {
		request_unqueue(f->core, parent);
		return;
	}
	parent->flags &= (uint8_t)~REQ_QUEUED;
	if (parent->info->keep_sent && !parent->sent_buf) {
		parent->sent = f->head;
		parent->sent_buf = buf_ref(f->memory);
	}
	request_reply(parent, a);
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

/* --- one after the other ------------------------------------------------------------------- */

static bool err_is_of_connection(enum err e)
{
	return e == ERR_REFUSED || e == ERR_CONNECT || e == ERR_CLOSED || e == ERR_UNRESOLVED ||
	       e == ERR_TLS || e == ERR_DESYNC || e == ERR_LATE || e == ERR_NOAUTH ||
	       e == ERR_WRONGPASS || e == ERR_CONNECT_TIMEOUT;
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
	if (err == ERR_TKO || err == ERR_NO_SERVER || a->was_down) return ROUTE_ERROR_TKO;
	if (err == ERR_TIMEOUT) return ROUTE_ERROR_TIMEOUT;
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

/* --- deletes that are kept ----------------------------------------------------------------- */

/* The delete of the fan's key, for the server `named`, or else for the key's own. Returns the pool
 * below; NULL: there is none. */
static const struct server_pool *spool_describe(const struct fan *f, const char *named,
						struct kept_delete *out)
{
	const struct route *below = tree_pool_below(f->by->to[0]);
	if (tree_of(below) || f->key.n == 0 || f->key.n > MC_KEY_MAX) return NULL;
	const struct server_pool *pool = below->pool;
	const struct server_spec *server = spool_find_server(pool, named);
	const uint32_t i = server ? 0 : ring_lookup(pool->ring, f->key, &f->core->rng);
	if (!server) server = &pool->spec->servers[i != RING_NONE ? i : 0];
	kept_delete_init(out, pool->spec->name, server, f->key);
	return pool;
}

/* The client may get its answer before the server's comes, so a kill must not lose the request. */
static void spool_begin(struct fan *f)
{
	struct kept_delete d;
	if (f->is_unheard && spool_describe(f, NULL, &d)) f->note = spool_note(f->core, &d);
	fan_ask(f, 0, FAN_AWAITED);
}

/* The client may forget a delete that is kept: it will be done. Of another write only the old value
 * is deleted, and whoever waits for the answer has to know that it failed. */
static void spool_on_answer(struct fan *f, const struct answer *a)
{
	struct kept_delete d;
	const bool is_held = a->err == ERR_MOVING || a->err == ERR_FENCED || a->err == ERR_STALE;
	const struct server_pool *pool = is_held || fan_error_of(f, a) != ROUTE_ERROR_MAX
					     ? spool_describe(f, a->server, &d)
					     : NULL;
	const bool is_kept = pool && spool_keep(f->core->spool, &d);
	spool_forget(f->core, f->note);
	if (pool)
		metric_add(&pool->stats->slots[f->core->index]
				.m[is_kept ? POOL_kept_deletes : POOL_lost_deletes],
			   1);
	/* Otherwise a server that is up may have the key, and serve it until the delete is done. */
	const bool is_hidden =
	    is_kept && !pool->in_transition && spool_find_server(pool, a->server);
	if (is_hidden && mc_group(f->info) == OP_DELETE_LIKE)
		fan_answer_empty(f, !f->by->spec->is_second);
	else fan_answer(f, a);
}

/* --- until the key is found ---------------------------------------------------------------- */

static void miss_failover_begin(struct fan *f)
{
	fan_ask(f, f->next++, FAN_AWAITED);
}

static void miss_failover_on_answer(struct fan *f, const struct answer *a)
{
	const bool wants_best = f->by->spec->numbers[0];
	if (wants_best && class_of(a) == CLASS_MISS) fan_keep(f, a);
	if (class_of(a) != CLASS_HIT && f->next < f->by->count) fan_ask(f, f->next++, FAN_AWAITED);
	else if (class_of(a) == CLASS_FAILED && f->kept[CLASS_MISS].count > 0)
		fan_answer_kept(f, CLASS_MISS);
	else fan_answer(f, a);
}

/* --- all at once --------------------------------------------------------------------------- */

static void all_begin(struct fan *f)
{
	for (uint32_t i = 0; i < f->by->count; i++) fan_ask(f, i, FAN_AWAITED);
}

/* Only the first one's answer matters. */
static void initial_begin(struct fan *f)
{
	for (uint32_t i = 0; i < f->by->count; i++)
		fan_ask(f, i, i == 0 ? FAN_AWAITED : FAN_IGNORED);
}

static void shadow_begin(struct fan *f)
{
	const double fraction = f->by->spec->fraction;
	fan_ask(f, 0, FAN_AWAITED);
	if (fraction >= 1 || (double)core_random(f->core) / (double)UINT64_MAX < fraction)
		fan_ask(f, 1, FAN_IGNORED);
}

static void async_begin(struct fan *f)
{
	struct request *parent = f->parent;
	for (uint32_t i = 0; i < f->by->count; i++) fan_ask(f, i, FAN_IGNORED);
	f->parent = NULL;
	fan_say_empty(parent);
}

static void majority_on_answer(struct fan *f, const struct answer *a)
{
	const enum answer_class class = class_of(a);
	fan_keep(f, a);
	if (f->kept[class].count > f->by->count / 2) fan_answer_kept(f, class);
	else if (f->pending == 0) {
		enum answer_class most = CLASS_FAILED;
		for (enum answer_class i = CLASS_FAILED; i-- > CLASS_HIT;)
			if (f->kept[i].count > f->kept[most].count) most = i;
		fan_answer_kept(f, most);
	}
}

static void fastest_on_answer(struct fan *f, const struct answer *a)
{
	if (class_of(a) != CLASS_FAILED || f->pending == 0) fan_answer(f, a);
}

static void sync_on_answer(struct fan *f, const struct answer *a)
{
	fan_keep(f, a);
	if (f->pending == 0) fan_answer_worst(f);
}

/* --- regions ------------------------------------------------------------------------------- */

uint32_t region_nearest(const struct tree_route *t, struct slice prefix)
{
	const char *own = t->spec->children[t->fixed].when;
	const size_t region_bytes = strcspn(own + 1, "/") + 2;
	uint32_t first = t->count;
	if (region_fits(prefix, own)) return t->fixed;
	for (uint32_t i = 0; i < t->count; i++) {
		const char *name = t->spec->children[i].when;
		if (!region_fits(prefix, name)) continue;
		if (strncmp(name, own, region_bytes) == 0) return i;
		if (first == t->count) first = i;
	}
	return first;
}

static void region_begin(struct fan *f)
{
	const struct tree_route *t = f->by;
	struct scratch head = { 0 }, asked = { 0 };
	enum fan_wait wait = FAN_AWAITED;
	const struct slice region = hash_routing_prefix(f->key);
	const struct slice key = { f->key.p + region.n, f->key.n - region.n };
	if (!mc_put_key(f->info, f->head, f->key, key, &head)) {
		fan_ask(f, t->fixed, wait);
		return;
	}
	f->region = f->prefix = region;
	f->key = key;
	const bool has_star = memchr(region.p, '*', region.n) != NULL;
	/* A failover may hide from the client that a server of the nearest site missed a purge. */
	f->is_unheard |= has_star && mc_group(f->info) == OP_UPDATE_LIKE;
	const uint32_t nearest = region_nearest(t, region);
	for (uint32_t i = 0; nearest < t->count && i <= t->count; i++) {
		const uint32_t child = i == 0 ? nearest : i - 1;
		if ((i > 0 && child == nearest) ||
		    !region_fits(f->region, t->spec->children[child].when) ||
		    (has_star && !region_is_new(t->to[child], key, &asked)))
			continue;
		fan_send(f, child, wait, f->info, scratch_slice(&head), f->body, f->in);
		wait = FAN_IGNORED;
	}
	const uint32_t child = f->pending == 0 ? region_instead(t, f->region) : t->count;
	if (child < t->count)
		fan_send(f, child, wait, f->info, scratch_slice(&head), f->body, f->in);
	scratch_fini(&head);
	scratch_fini(&asked);
	if (f->pending > 0) return;
	fan_say_error(f->parent, TREE_NO_PREFIX);
	fan_free(f);
}

/* ModifyKeyRoute, KeepPrefixRoute: only servers see the new name. */
static void key_begin(struct fan *f)
{
	const struct route_spec *s = f->by->spec;
	struct scratch key = { 0 };
	if (tree_is_redis(f->by)) {
		redis_key_begin(f);
		return;
	}
	if (s->region) f->prefix = slice_of(s->region);
	if (s->type == ROUTE_KEEP_PREFIX) scratch_puts(&key, f->prefix);
	route_modify_key(s, f->key, &key);
	if (slice_eq(scratch_slice(&key), f->key)) {
		fan_ask(f, 0, FAN_AWAITED);
	} else if (!fan_ask_renamed(f, 0, scratch_slice(&key))) {
		fan_say_error(f->parent, s->type == ROUTE_KEY ? "ModifyKeyRoute: invalid key"
							      : "KeepPrefixRoute: invalid key");
		fan_free(f);
	}
	scratch_fini(&key);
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

static void renamed_on_answer(struct fan *f, const struct answer *a)
{
	fan_rename_answer(f, a, fan_answer);
}

/* --- copies of a key ----------------------------------------------------------------------- */

void name_copy(struct slice key, uint32_t copy, struct scratch *out)
{
	scratch_puts(out, key);
	if (copy > 0) scratch_printf(out, "::%u", copy);
}

static void copy_ask(struct fan *f, uint32_t copy)
{
	struct scratch key = { 0 };
	name_copy(f->key, copy, &key);
	fan_ask_renamed(f, 0, scratch_slice(&key));
	scratch_fini(&key);
}

static void copies_begin(struct fan *f)
{
	const struct route_spec *s = f->by->spec;
	for (uint32_t i = 0; i < s->numbers[SPLIT_COPIES]; i++)
		if (i == f->by->fixed || asks_all_copies(s, f->info, f->head)) copy_ask(f, i);
	if (f->pending > 0) return;
	fan_say_error(f->parent, "KeySplitRoute: a key in base64 is not supported");
	fan_free(f);
}

/* A value from any of them is good. Else all have to be told, and some may not have had the key. */
static void copy_on_answer(struct fan *f, const struct answer *a)
{
	fan_keep(f, a);
	if (class_of(a) == CLASS_HIT && mc_group(f->info) == OP_GET_LIKE) fan_answer(f, a);
	else if (f->pending > 0) return;
	else if (f->kept[CLASS_FAILED].count > 0) fan_answer_kept(f, CLASS_FAILED);
	else fan_answer_kept(f, f->kept[CLASS_HIT].count > 0 ? CLASS_HIT : CLASS_MISS);
}

static void copies_on_answer(struct fan *f, const struct answer *a)
{
	fan_rename_answer(f, a, copy_on_answer);
}

/* --- a line for each ----------------------------------------------------------------------- */

static void logging_on_answer(struct fan *f, const struct answer *a)
{
	/* At this level there is no limit to how many a second are written. */
	static struct log_site here = { .file = "request", .level = LOG_LEVEL_VERB };
	static const char *const words[] = { "found or done", "not found or not done", "failed" };
	const uint64_t took_us = core_now(f->core) - f->parent->start_us;
	log_write(&here, "%s %.*s: %s, %zu bytes, %llu us%s%s", f->info->name, (int)f->key.n,
		  f->key.p, words[class_of(a)], a->chain ? a->chain->bytes : a->bytes.n,
		  (unsigned long long)took_us, a->err ? ": " : "", a->err ? err_text(a->err) : "");
	fan_answer(f, a);
}

/* --- the way back -------------------------------------------------------------------------- */

static void fan_on_ignored(struct frame *frame, struct request *req, const struct answer *a)
{
	struct fan *f = frame->owner;
	struct core *core = f->core;
	if (req->unheard_bytes == 0) redis_check_lifetime(f, req, a); /* FAN_FOLLOWS */
	const bool is_last = --f->pending == 0;
	request_drop(core, req);
	if (is_last) fan_free(f);
}

static const struct fan_rule {
	void (*begin)(struct fan *f);
	void (*on_answer)(struct fan *f, const struct answer *a); /* while the client has none */
	bool sees_the_end;					  /* also of a proxy that ends */
} fan_rules[ROUTE_TYPE_MAX] = {
	[ROUTE_FAILOVER] = { failover_begin, failover_on_answer },
	[ROUTE_FAILOVER_EXPTIME] = { failover_begin, failover_on_answer },
	[ROUTE_LATEST] = { failover_begin, failover_on_answer },
	[ROUTE_SPOOL] = { spool_begin, spool_on_answer, true },
	[ROUTE_MISS_FAILOVER] = { miss_failover_begin, miss_failover_on_answer },
	[ROUTE_WARM_UP] = { warm_up_begin, warm_up_on_answer },
	[ROUTE_LEVELS] = { warm_up_begin, warm_up_on_answer },
	[ROUTE_EXPTIME] = { miss_failover_begin, fan_answer }, /* only Redis needs a fan */
	[ROUTE_KEY] = { key_begin, renamed_on_answer },
	[ROUTE_KEEP_PREFIX] = { key_begin, renamed_on_answer },
	[ROUTE_KEY_SPLIT] = { copies_begin, copies_on_answer },
	[ROUTE_BIG_VALUE] = { big_begin, big_on_answer },
	[ROUTE_BY_SIZE] = { big_begin, big_on_answer },
	[ROUTE_MIGRATE] = { all_begin, sync_on_answer },
	[ROUTE_SHADOW] = { shadow_begin, fan_answer },
	[ROUTE_TURNS] = { turns_begin, turns_on_answer, true },
	[ROUTE_SLOW_START] = { slow_start_begin, slow_start_on_answer },
	[ROUTE_LATENCY] = { miss_failover_begin, latency_on_answer },
	[ROUTE_LOGGING] = { miss_failover_begin, logging_on_answer },
	[ROUTE_REGION] = { region_begin, renamed_on_answer },
	[ROUTE_ALL_SYNC] = { all_begin, sync_on_answer },
	[ROUTE_ALL_ASYNC] = { async_begin, NULL },
	[ROUTE_ALL_INITIAL] = { initial_begin, fan_answer },
	[ROUTE_ALL_FASTEST] = { all_begin, fastest_on_answer },
	[ROUTE_ALL_MAJORITY] = { all_begin, majority_on_answer },
};

static void fan_on_answer(struct frame *frame, struct request *req, const struct answer *a)
{
	struct fan *f = frame->owner;
	struct core *core = f->core;
	f->pending--;
	if (f->parent) {
		f->parent->waited_us = req->waited_us;
		/* When the proxy ends, nobody else can be asked. */
		if (a->err == ERR_SHUTDOWN && !fan_rules[f->by->spec->type].sees_the_end)
			fan_answer(f, a);
		else fan_rules[f->by->spec->type].on_answer(f, a);
	}
	/* The answer may lie in what the request keeps. */
	const bool is_last = f->pending == 0;
	request_drop(core, req);
	if (is_last) fan_free(f);
}

/* --- the way down -------------------------------------------------------------------------- */

void fan_begin(const struct tree_route *t, struct request *req)
{
	struct fan *f = fan_new(t, req);
	/* Before later requests are read: this one may still come to the steps below. */
	if (t->has_steps && route_kind_of(t, f->info) != ROUTE_GETS) fan_hold_client(f);
	fan_rules[t->spec->type].begin(f);
}

void fan_resume(const struct tree_route *t, struct request *req, const struct answer *a)
{
	struct fan *f = fan_new(t, req);
	failover_begin_at(f, 0);
	failover_on_answer(f, a);
	if (f->pending == 0) fan_free(f);
}

void fan_begin_keys(const struct tree_route *t, struct request *req, uint32_t child,
		    const struct route *to)
{
	struct fan *f = fan_new(t, req);
	struct scratch changed = { 0 };
	struct slice head = f->head;
	if (route_fails_over(t->spec->type)) failover_begin_at(f, child);
	if (t->spec->type == ROUTE_REGION) {
		f->region = f->prefix = hash_routing_prefix(f->key);
		f->key.p += f->region.n;
		f->key.n -= f->region.n;
		mc_cut_keys(f->info, f->head, f->region.n, &changed);
		head = scratch_slice(&changed);
	}
	struct request *first = fan_request(f, FAN_AWAITED, f->info, head, f->body, f->in);
	request_trace(first, "fan_begin_keys", "child %u of %s for %p", child,
		      route_type_name(t->spec->type), (const void *)req);
	route_send(to, first);
	if (t->spec->type == ROUTE_SHADOW) fan_ask_keys(f, 1, FAN_IGNORED);
	scratch_fini(&changed);
}
