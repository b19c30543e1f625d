/* answers.c - what the proxy answers itself, or after it has asked servers: SCAN, KEYS,
 * INFO, CONFIG GET; and what it asks them about: commands that it does not know.
 */

#include <xxhash.h>

#include "common/base/daemon.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/resp_learnt.h"
#include "common/proto/redis/resp_prefix.h"
#include "proxy/worker/client.h"
#include "proxy/redis/hello.h"
#include "proxy/redis/local.h"
#include "proxy/routes/multi_all.h"
#include "proxy/redis/pubsub.h"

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

/* --- what `stats` and INFO show ------------------------------------------------------------ */

static void client_figures(void *ctx, struct local_figures *out)
{
	struct client_conn *c = ctx;
	struct worker *w = c->worker;
	const struct route *entry = worker_entry(w, c->listener);
	const struct server_pool *pool = entry->pool;
	const struct stats_pool *s = pool->stats;
	*out = (struct local_figures){
		.time_s = clock_wall_us() / 1000000,
		.uptime_s = (clock_wall_us() - w->shared->started_us) / 1000000,
		.clients = stats_pool_sum(s, POOL_client_connections),
		.clients_total = stats_pool_sum(s, POOL_client_accepted),
		.requests = stats_pool_sum(s, POOL_client_requests),
		.reads = stats_pool_sum(s, POOL_reads),
		.writes = stats_pool_sum(s, POOL_writes),
		.hits = stats_pool_sum(s, POOL_hits),
		.misses = stats_pool_sum(s, POOL_misses),
		.client_bytes_in = stats_pool_sum(s, POOL_client_request_bytes),
		.client_bytes_out = stats_pool_sum(s, POOL_client_response_bytes),
		.threads = w->shared->threads,
		.server_count = pool->spec->server_count,
	};
	struct usage usage;
	usage_read(&usage);
	out->rusage_user_us = usage.user_us;
	out->rusage_system_us = usage.system_us;
	out->rss_bytes = usage.resident_bytes;
	for (uint32_t i = 0; i < pool->spec->server_count; i++) {
		const struct stats_server *server = pool->servers[i].stats;
		out->server_connections += stats_server_sum(server, SERVER_server_connections);
		if (stats_server_sum(server, SERVER_tko_workers) > 0) out->servers_down++;
	}
}

/* --- SCAN ---------------------------------------------------------------------------------- */

/* One server after the other. The cursor that a client gets has four parts: the server's own
 * cursor, the number of the server, the round, and a digest of the servers and their ring. When
 * that digest no longer fits, keys may have changed places, and the scan begins anew: clients may
 * get a key twice, but miss none that was there all the time. While keys are moving a key may go
 * from a server that is still to come to one that is done, so there are two rounds. */

enum { SCAN_DIGEST_BITS = 10 };

struct scan {
	uint64_t cursor; /* the server's */
	uint32_t server, server_count;
	uint32_t round, rounds;
	uint32_t digest; /* never 0 */
};

struct scan_leaves {
	const struct route *wanted;
	XXH64_hash_t digest;
	uint32_t at, count;
	const struct snapshot_view *view;
};

static void scan_leaf(const struct route *leaf, void *ctx)
{
	struct scan_leaves *l = ctx;
	const struct server_spec *s = l->view->dests[leaf->leaf]->server->spec;
	l->digest = XXH3_64bits_withSeed(s->endpoint.host, strlen(s->endpoint.host),
					 l->digest + s->endpoint.port);
	if (l->count++ == l->at) l->wanted = leaf;
}

static uint32_t scan_digest(const struct server_pool *pool, const struct scan_leaves *l)
{
	const struct transition *t = pool->spec->transition;
	uint64_t moving = t ? 1 + phase_is_forward(t->rules.phases[0]) : 0;
	uint64_t digest =
	    XXH3_64bits_withSeed(pool->ring_label, strlen(pool->ring_label), l->digest + moving);
	return 1 + (uint32_t)(digest % ((1u << SCAN_DIGEST_BITS) - 1));
}

/* Where to go on; NULL: there is no server. */
static const struct route *scan_find(struct client_conn *c, const struct route *entry,
				     uint64_t cursor, struct scan *s)
{
	struct scan_leaves l = { .view = c->worker->core.view, .at = UINT32_MAX };
	entry->type->each(entry, scan_leaf, &l);
	if (l.count == 0) return NULL;
	*s = (struct scan){ .server_count = l.count,
			    .rounds = 1 + entry->pool->in_transition,
			    .digest = scan_digest(entry->pool, &l) };
	if ((cursor & ((1u << SCAN_DIGEST_BITS) - 1)) == s->digest) {
		cursor >>= SCAN_DIGEST_BITS;
		s->round = (uint32_t)(cursor % s->rounds);
		cursor /= s->rounds;
		s->server = (uint32_t)(cursor % l.count);
		s->cursor = cursor / l.count;
	}
	l.at = s->server;
	l.count = 0;
	entry->type->each(entry, scan_leaf, &l);
	return l.wanted;
}

/* The client's next cursor; 0: all was told. */
static uint64_t scan_next(struct scan *s)
{
	if (s->cursor == 0 && ++s->server == s->server_count) {
		s->server = 0;
		if (++s->round == s->rounds) return 0;
	}
	uint64_t cursor = (s->cursor * s->server_count + s->server) * s->rounds + s->round;
	return cursor << SCAN_DIGEST_BITS | s->digest;
}

/* What a server has answered. False: it is no such reply. */
static bool scan_read(struct slice reply, uint64_t *cursor_out, struct slice *keys_out,
		      uint64_t *count_out)
{
	size_t head;
	if (!resp_array(reply, &head, count_out) || *count_out != 2) return false;
	struct slice rest = { reply.p + head, reply.n - head };
	if (!slice_number(resp_text(resp_next_value(&rest)), cursor_out) ||
	    !resp_array(rest, &head, count_out))
		return false;
	*keys_out = (struct slice){ rest.p + head, rest.n - head };
	return true;
}

/* The server's reply with our cursor, and without our own keys. False: it is no such reply. */
static bool scan_put_reply(struct scan *s, struct slice reply, size_t prefix_bytes,
			   struct scratch *out)
{
	struct scratch keys = { 0 }, digits = { 0 };
	struct slice rest;
	uint64_t count, told = 0;
	if (!scan_read(reply, &s->cursor, &rest, &count)) return false;
	for (; count > 0; count--) {
		struct slice key = resp_next_value(&rest);
		if (resp_key_is_ours(resp_text(key))) continue;
		if (prefix_bytes) resp_put_short_key(&keys, key, prefix_bytes);
		else scratch_puts(&keys, key);
		told++;
	}
	scratch_put_u64(&digits, scan_next(s));
	resp_put_head(out, '*', 2);
	resp_put_bulk(out, scratch_slice(&digits));
	resp_put_head(out, '*', told);
	scratch_puts(out, scratch_slice(&keys));
	scratch_fini(&keys);
	scratch_fini(&digits);
	return true;
}

static void scan_on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	struct client_conn *c = f->owner;
	struct core *core = &c->worker->core;
	const struct seg *seg = req->out.head;
	struct scan s;
	struct answer told = *a;
	memcpy(&s, seg->buf->data + seg->off, sizeof(s));
	outq_clear(&core->bufs, &req->out);
	scratch_clear(&core->text);
	if (!a->err && a->kind != REPLY_ERROR) {
		bool good = scan_put_reply(&s, a->bytes, req->prefix_bytes, &core->text);
		told = (struct answer){ .bytes = scratch_slice(&core->text),
					.kind = REPLY_HIT,
					.err = good ? ERR_NONE : ERR_DESYNC };
	}
	client_on_answer(f, req, &told);
	/* phpredis 5.3 leaves an error to SCAN half read, and would take each later reply for that
	 * of the next request. On a new connection it is right again. */
	if (told.err || told.kind == REPLY_ERROR) client_stop_reading(c);
}

/* The options of SCAN. Each has one argument, and of several patterns the last counts: so ours
 * comes first. */
static void scan_put_options(const struct command *cmd, struct slice prefix, struct scratch *out)
{
	if (prefix.n > 0) {
		resp_put_bulk(out, SLICE("MATCH"));
		resp_put_pattern(out, prefix, SLICE("*"));
	}
	for (uint32_t i = 2; i < cmd->argc; i++) {
		bool pattern = prefix.n > 0 && i % 2 == 1 && resp_is(cmd->argv[i - 1], "match");
		if (pattern) resp_put_pattern(out, prefix, cmd->argv[i]);
		else resp_put_bulk(out, cmd->argv[i]);
	}
}

static void answer_scan(struct client_conn *c, const struct route *entry, const struct command *cmd)
{
	struct core *core = &c->worker->core;
	struct scan s;
	struct scratch digits = { 0 };
	uint64_t cursor;
	if (!slice_number(cmd->argv[1], &cursor)) {
		client_say(c, cmd->info, SLICE("-ERR invalid cursor\r\n"));
		return;
	}
	const struct route *leaf = scan_find(c, entry, cursor, &s);
	const char *missing = all_unlisted_server(entry->pool);
	struct request *req = client_request(c, entry, cmd, NULL);
	req->bottom.reply = scan_on_answer;
	req->prefix_bytes = c->session.prefix_bytes;
	outq_copy(&core->bufs, &req->out, &s, sizeof(s), sizeof(s));
	if (!leaf || missing) {
		request_fail_later(core, req, leaf ? ERR_TKO : ERR_NO_SERVER, missing);
		return;
	}
	scratch_put_u64(&digits, s.cursor);
	scratch_clear(&core->text);
	resp_put_head(&core->text, '*', cmd->argc + (req->prefix_bytes ? 2 : 0));
	resp_put_bulk(&core->text, SLICE("SCAN"));
	resp_put_bulk(&core->text, scratch_slice(&digits));
	scan_put_options(cmd, client_prefix(c), &core->text);
	scratch_fini(&digits);
	req->head = scratch_slice(&core->text);
	req->body = (struct slice){ 0 };
	route_send(leaf, req);
}

/* --- KEYS and RANDOMKEY -------------------------------------------------------------------- */

/* They ask one server after the other, too. While keys are moving, KEYS asks each twice for the
 * same reason, and leaves out what it was told twice. RANDOMKEY begins with any server and ends
 * with the first key. */

enum {
	RANDOM_TRIES = 20, /* of one server: it may tell keys of ours */
	KEYS_STARTS = 10,  /* of one KEYS, while the topology changes under it */
	KEYS_BYTES_MAX = 512 << 20,
};

/* The request holds it as its sent_buf. Behind it lie the command for the servers, and the keys
 * that they have told. */
struct keys_walk {
	const struct route *entry;
	uint32_t server, server_count;
	uint32_t left; /* how many are still to be asked */
	uint32_t tries, starts;
	uint32_t command_bytes;
	uint32_t key_count;
	bool twice;
	/* For pages_ask(): */
	const struct op_info *info; /* the client's command; NULL: servers get it as it is */
	uint64_t cursor;	    /* the server's                                        */
	uint32_t slots;		    /* places for digests of keys: see count_key()         */
};

static struct keys_walk *keys_walk_of(const struct request *req)
{
	return (struct keys_walk *)req->sent_buf->data;
}

/* FLUSHDB also walks through the failover pools: they may have keys from an earlier ejection. */
static void keys_find_leaves(const struct keys_walk *w, struct scan_leaves *l)
{
	const bool deletes = w->info && w->info->id == RESP_FLUSHDB;
	for (const struct route *r = w->entry; r; r = deletes ? r->pool->failover : NULL)
		r->type->each(r, scan_leaf, l);
}

/* To the server whose turn it is. */
static void keys_send(struct request *req, struct slice head)
{
	const struct keys_walk *w = keys_walk_of(req);
	struct scan_leaves l = { .view = req->view, .at = w->server };
	keys_find_leaves(w, &l);
	req->top = &req->bottom;
	req->deadline_us = 0; /* each server has its own time */
	req->head = head;
	route_send(l.wanted, req);
}

static void keys_ask(struct request *req)
{
	const struct keys_walk *w = keys_walk_of(req);
	keys_send(req, (struct slice){ (const char *)(w + 1), w->command_bytes });
}

static int compare_slices(const void *a, const void *b)
{
	const struct slice *x = a, *y = b;
	if (x->n != y->n) return x->n < y->n ? -1 : 1;
	return memcmp(x->p, y->p, x->n);
}

/* An array of them, each once. */
static void keys_put_reply(const struct keys_walk *w, struct slice told, struct scratch *out)
{
	struct slice *keys = xcalloc(w->key_count + 1, sizeof(*keys));
	uint32_t n = 0;
	for (uint32_t i = 0; i < w->key_count; i++) keys[i] = resp_next_value(&told);
	if (w->twice) qsort(keys, w->key_count, sizeof(*keys), compare_slices);
	for (uint32_t i = 0; i < w->key_count; i++)
		if (!w->twice || n == 0 || compare_slices(&keys[i], &keys[n - 1]) != 0)
			keys[n++] = keys[i];
	resp_put_head(out, '*', n);
	for (uint32_t i = 0; i < n; i++) scratch_puts(out, keys[i]);
	free(keys);
}

static void keys_end(struct request *req, const struct answer *a)
{
	struct client_conn *c = req->bottom.owner;
	c->holds &= (uint8_t)~HOLD_KEYS;
	client_on_answer(&req->bottom, req, a);
}

static void keys_on_refusal(struct frame *f, struct request *req, const struct answer *a)
{
	(void)f;
	keys_end(req, a);
}

static void keys_finish(struct request *req)
{
	const struct keys_walk *w = keys_walk_of(req);
	size_t begin = sizeof(*w) + w->command_bytes;
	struct slice told = { req->sent_buf->data + begin, req->sent_buf->len - begin };
	struct scratch reply = { 0 };
	if (req->info->id == RESP_KEYS) keys_put_reply(w, told, &reply);
	else if (w->key_count > 0) scratch_puts(&reply, told);
	else scratch_puts(&reply, req->via.dialect == 3 ? SLICE("_\r\n") : SLICE("$-1\r\n"));
	keys_end(req, &(struct answer){ .bytes = scratch_slice(&reply), .kind = REPLY_HIT });
	scratch_fini(&reply);
}

static void pages_ask(struct request *req);

/* True: FLUSHDB cannot reach all servers, or must not, and the request has its answer. */
static bool keys_refuse_flush(struct request *req, const struct route *entry)
{
	struct all_plan plan;
	req->head = SLICE("*1\r\n$7\r\nFLUSHDB\r\n");
	all_plan_init(&plan, entry, req->view, req->info, req->head);
	if (!plan.err && plan.ejected) plan.err = ERR_TKO;
	const bool is_refused = plan.err || plan.refusal.n > 0;
	if (is_refused) {
		/* The walk is over: the answer goes straight to the client. */
		buf_unref(req->sent_buf);
		req->sent_buf = NULL;
		req->bottom.reply = keys_on_refusal;
		req->top = &req->bottom;
		all_plan_refuses(&plan, req);
	}
	all_plan_fini(&plan);
	return is_refused;
}

/* Ask the first server. */
static void keys_begin(struct request *req, const struct route *entry)
{
	if (req->info->id == RESP_FLUSHDB && keys_refuse_flush(req, entry)) return;
	struct client_conn *c = req->bottom.owner;
	struct keys_walk *w = keys_walk_of(req);
	struct scan_leaves l = { .view = req->view, .at = UINT32_MAX };
	const char *missing = all_unlisted_server(entry->pool);
	enum err e = missing ? ERR_TKO : ERR_NONE;
	w->entry = entry;
	keys_find_leaves(w, &l);
	if (l.count == 0) e = ERR_NO_SERVER;
	else if (w->starts++ == KEYS_STARTS) e = ERR_MOVING;
	if (e) {
		req->top = &req->bottom;
		request_fail_later(&c->worker->core, req, e, missing);
		return;
	}
	req->sent_buf->len = (uint32_t)sizeof(*w) + w->command_bytes;
	w->key_count = w->tries = w->server = w->slots = 0;
	w->cursor = 0;
	w->twice = entry->pool->in_transition;
	w->server_count = l.count;
	w->left = w->twice ? 2 * l.count : l.count;
	if (req->info->id == RESP_RANDOMKEY)
		w->server = (uint32_t)(core_random(&c->worker->core) % l.count);
	if (w->info && req->info->id == RESP_RANDOMKEY) {
		/* From anywhere to the end, and later the whole server. */
		w->cursor = core_random(&c->worker->core) >> 1;
		w->left++;
	}
	if (w->info) pages_ask(req);
	else keys_ask(req);
}

static void keep_short(struct request *req, struct slice key)
{
	struct scratch text = { 0 };
	resp_put_short_key(&text, key, req->prefix_bytes);
	keep(req, text.p, text.n);
	scratch_fini(&text);
}

/* Keep what a server has told. False: there is no memory for it. */
static bool keys_take(struct request *req, struct slice told)
{
	uint64_t count = 1;
	size_t head;
	if (req->sent_buf->len + told.n > KEYS_BYTES_MAX ||
	    core_is_short(req->view->core, told.n, SHORTAGE_ALL))
		return false;
	if (req->info->id == RESP_KEYS && resp_array(told, &head, &count))
		told = (struct slice){ told.p + head, told.n - head };
	for (; count > 0; count--) {
		struct slice key = resp_next_value(&told);
		if (resp_is_nil(key) || resp_key_is_ours(resp_text(key))) continue;
		if (req->prefix_bytes) keep_short(req, key);
		else keep(req, key.p, key.n);
		keys_walk_of(req)->key_count++;
	}
	return true;
}

/* The topology has changed: the old one must not stay in use as long as this may take. */
static void keys_begin_again(struct request *req)
{
	const struct client_conn *c = req->bottom.owner;
	const struct route *entry = worker_entry(c->worker, c->listener);
	struct snapshot_view *old = req->view;
	if (!entry || entry->pool->codec->protocol != PROTOCOL_REDIS) {
		keys_end(req, &(struct answer){ .err = ERR_NO_POOL });
		return;
	}
	req->pool = entry->pool;
	req->view = c->worker->core.view;
	req->view->refs++;
	view_unref(old);
	keys_begin(req, entry);
}

static void keys_on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	const struct client_conn *c = f->owner;
	const bool all = req->info->id == RESP_KEYS;
	if (a->err || a->kind == REPLY_ERROR || !keys_take(req, a->bytes)) {
		struct answer failure = *a;
		if (!a->err && a->kind != REPLY_ERROR) failure.err = ERR_NOMEM;
		keys_end(req, &failure);
		return;
	}
	struct keys_walk *w = keys_walk_of(req);
	bool again = !all && !resp_is_nil(a->bytes) && ++w->tries < RANDOM_TRIES;
	if (!again) {
		w->server = (w->server + 1) % w->server_count;
		w->tries = 0;
		w->left--;
	}
	if (w->left == 0 || (!all && w->key_count > 0)) keys_finish(req);
	else if (req->view != c->worker->core.view) keys_begin_again(req);
	else keys_ask(req);
}

/* --- RANDOMKEY, DBSIZE and FLUSHDB of a database that is a key prefix ----------------------- */

/* Servers know no such database, so they are asked for its keys, a page at a time: KEYS would hold
 * them up. They may tell a key twice, so DBSIZE counts each digest once. While keys move, DBSIZE
 * counts a whole pool in the same way. */

enum { SLOTS_MIN = 1024 };

static uint64_t *slots_of(const struct request *req)
{
	size_t begin = sizeof(struct keys_walk) + keys_walk_of(req)->command_bytes;
	return (uint64_t *)(req->sent_buf->data + (begin + 7) / 8 * 8);
}

static void add_digest(struct request *req, uint64_t digest)
{
	struct keys_walk *w = keys_walk_of(req);
	uint64_t *slots = slots_of(req), at = digest & (w->slots - 1);
	while (slots[at] && slots[at] != digest) at = (at + 1) & (w->slots - 1);
	w->key_count += !slots[at];
	slots[at] = digest;
}

/* Twice as many slots. False: there is no memory for them. */
static bool add_slots(struct request *req)
{
	struct buf *old = req->sent_buf;
	const struct keys_walk *w = keys_walk_of(req);
	const uint64_t *digests = slots_of(req);
	const size_t begin = (size_t)((const char *)digests - old->data);
	const uint32_t count = w->slots, more = count ? 2 * count : SLOTS_MIN;
	const size_t bytes = more * sizeof(*digests);
	if (bytes > KEYS_BYTES_MAX || core_is_short(req->view->core, bytes, SHORTAGE_ALL))
		return false;
	req->sent_buf = buf_get(&req->view->core->bufs, begin + bytes);
	memcpy(req->sent_buf->data, old->data, begin);
	memset(req->sent_buf->data + begin, 0, bytes);
	req->sent_buf->len = (uint32_t)begin;
	keys_walk_of(req)->slots = more;
	keys_walk_of(req)->key_count = 0;
	for (uint32_t i = 0; i < count; i++)
		if (digests[i]) add_digest(req, digests[i]);
	buf_unref(old);
	return true;
}

static bool count_key(struct request *req, struct slice key)
{
	const struct keys_walk *w = keys_walk_of(req);
	uint64_t digest = XXH3_64bits(key.p, key.n);
	if (2 * w->key_count >= w->slots && !add_slots(req)) return false;
	add_digest(req, digest ? digest : 1);
	return true;
}

static void pages_ask(struct request *req)
{
	struct scratch *text = &req->view->core->text;
	struct scratch digits = { 0 };
	const struct keys_walk *w = keys_walk_of(req);
	scratch_put_u64(&digits, w->cursor);
	scratch_clear(text);
	resp_put_head(text, '*', 6);
	resp_put_bulk(text, SLICE("SCAN"));
	resp_put_bulk(text, scratch_slice(&digits));
	scratch_put(text, w + 1, w->command_bytes);
	scratch_fini(&digits);
	req->info = &resp_command_at(RESP_SCAN)->op;
	keys_send(req, scratch_slice(text));
}

static void pages_delete(struct request *req, struct slice keys, uint64_t count)
{
	struct scratch *text = &req->view->core->text;
	scratch_clear(text);
	resp_put_head(text, '*', 1 + count);
	resp_put_bulk(text, SLICE("UNLINK"));
	scratch_puts(text, keys);
	req->info = &resp_command_at(RESP_UNLINK)->op;
	keys_send(req, scratch_slice(text));
}

static void pages_finish(struct request *req)
{
	char text[32] = "+OK\r\n";
	if (req->info->id == RESP_DBSIZE)
		snprintf(text, sizeof(text), ":%u\r\n", keys_walk_of(req)->key_count);
	if (req->info->id == RESP_RANDOMKEY)
		snprintf(text, sizeof(text), "%s", req->via.dialect == 3 ? "_\r\n" : "$-1\r\n");
	keys_end(req, &(struct answer){ .bytes = slice_of(text), .kind = REPLY_HIT });
}

static void pages_tell_one(struct request *req, struct slice keys, uint64_t count)
{
	struct scratch text = { 0 };
	uint64_t skip = core_random(req->view->core) % count;
	while (skip-- > 0) resp_next_value(&keys);
	resp_put_short_key(&text, resp_next_value(&keys), req->prefix_bytes);
	keys_end(req, &(struct answer){ .bytes = scratch_slice(&text), .kind = REPLY_HIT });
	scratch_fini(&text);
}

static void pages_go_on(struct request *req)
{
	const struct client_conn *c = req->bottom.owner;
	struct keys_walk *w = keys_walk_of(req);
	if (w->cursor == 0) {
		w->server = (w->server + 1) % w->server_count;
		w->left--;
	}
	if (w->left == 0) pages_finish(req);
	else if (req->view != c->worker->core.view) keys_begin_again(req);
	else pages_ask(req);
}

static void pages_on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	(void)f;
	struct keys_walk *w = keys_walk_of(req);
	const bool deleted = req->info->id == RESP_UNLINK, counts = w->info->id == RESP_DBSIZE;
	struct slice keys = { 0 };
	struct answer failure = *a;
	uint64_t count = 0;
	/* After a timeout its connection still waits for the reply to what was asked. */
	if (!(req->flags & REQ_QUEUED)) req->info = w->info;
	if (!a->err && a->kind != REPLY_ERROR && !deleted &&
	    !scan_read(a->bytes, &w->cursor, &keys, &count))
		failure.err = ERR_DESYNC;
	for (struct slice rest = keys; rest.n > 0 && counts && !failure.err;) {
		const struct slice key = resp_text(resp_next_value(&rest));
		if (!resp_key_is_ours(key) && !count_key(req, key)) failure.err = ERR_NOMEM;
	}
	if (failure.err || a->kind == REPLY_ERROR) keys_end(req, &failure);
	else if (count > 0 && req->info->id == RESP_FLUSHDB) pages_delete(req, keys, count);
	else if (count > 0 && req->info->id == RESP_RANDOMKEY) pages_tell_one(req, keys, count);
	else pages_go_on(req);
}

/* What servers get of the command in such a database: a part of SCAN, or KEYS. */
static void keys_put_command(const struct command *cmd, struct slice prefix, struct scratch *out)
{
	if (cmd->info->id == RESP_KEYS) {
		resp_put_head(out, '*', 2);
		resp_put_bulk(out, SLICE("KEYS"));
		resp_put_pattern(out, prefix, cmd->argv[1]);
		return;
	}
	resp_put_bulk(out, SLICE("MATCH"));
	resp_put_pattern(out, prefix, SLICE("*"));
	resp_put_bulk(out, SLICE("COUNT"));
	resp_put_bulk(out, SLICE("1000"));
}

void client_answer_keys(struct client_conn *c, const struct route *entry, const struct command *cmd)
{
	struct core *core = &c->worker->core;
	struct request *req = client_request(c, entry, cmd, NULL);
	struct scratch text = { 0 };
	struct keys_walk w = { 0 };
	const bool translates = c->session.prefix_bytes || cmd->info->id == RESP_DBSIZE;
	if (translates) keys_put_command(cmd, client_prefix(c), &text);
	else scratch_puts(&text, cmd->head);
	if (translates && cmd->info->id != RESP_KEYS) w.info = cmd->info;
	w.command_bytes = (uint32_t)text.n;
	c->holds |= HOLD_KEYS;
	req->bottom.reply = w.info ? pages_on_answer : keys_on_answer;
	req->prefix_bytes = c->session.prefix_bytes;
	req->body = (struct slice){ 0 };
	req->sent_buf = buf_get(&core->bufs, sizeof(w) + text.n);
	keep(req, &w, sizeof(w));
	keep(req, text.p, text.n);
	scratch_fini(&text);
	keys_begin(req, entry);
}

/* --- INFO and CONFIG GET ------------------------------------------------------------------- */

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

/* The next server that is up; NULL: there is none. */
static const struct route *inquiry_next(struct inquiry *s, const struct snapshot_view *view)
{
	for (;;) {
		struct scan_leaves l = { .view = view, .at = s->server++ };
		s->entry->type->each(s->entry, scan_leaf, &l);
		if (!l.wanted || view->dests[l.wanted->leaf]->state == DEST_READY) return l.wanted;
	}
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
	keys_end(req, &(struct answer){ .bytes = scratch_slice(&text), .kind = REPLY_HIT });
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
	const struct route *next = over ? NULL : inquiry_next(inquiry_of(req), req->view);
	if (next) inquiry_ask(req, next);
	else inquiry_end(req);
}

/* `own`: what the proxy knows. False: no server is up. */
static bool inquiry(struct client_conn *c, const struct route *entry, const struct command *cmd,
		    struct slice own)
{
	struct core *core = &c->worker->core;
	struct inquiry s = { .entry = entry,
			     .command_bytes = (uint32_t)cmd->head.n,
			     .own_bytes = (uint32_t)own.n };
	const struct route *first = inquiry_next(&s, core->view);
	if (!first) return false;
	struct request *req = client_request(c, entry, cmd, NULL);
	c->holds |= HOLD_KEYS; /* CONFIG SET must not overtake it */
	req->bottom.reply = inquiry_on_answer;
	req->body = (struct slice){ 0 };
	req->sent_buf = buf_get(&core->bufs, sizeof(s) + cmd->head.n + own.n);
	keep(req, &s, sizeof(s));
	keep(req, cmd->head.p, cmd->head.n);
	keep(req, own.p, own.n);
	inquiry_ask(req, first);
	return true;
}

/* --- commands that our table lacks --------------------------------------------------------- */

struct learning {
	struct worker *worker;
	struct learnt *command;
};

static void learning_on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	struct learning *l = f->owner;
	struct worker *w = l->worker;
	bool told = !a->err && a->kind != REPLY_ERROR;
	learnt_tell(l->command, told ? a->bytes : (struct slice){ 0 });
	free(l);
	request_drop(&w->core, req);
	worker_look_at_paused(w);
}

static void learning_ask(struct client_conn *c, const struct route *entry, const struct route *leaf,
			 struct learnt *command, struct slice question)
{
	struct core *core = &c->worker->core;
	struct learning *l = xcalloc(1, sizeof(*l));
	const struct frame bottom = { .reply = learning_on_answer, .owner = l };
	struct request *req =
	    request_new_own(core, &resp_command_at(RESP_COMMAND_INFO)->op, bottom, question);
	*l = (struct learning){ c->worker, command };
	request_enter_view(req, entry->pool, core->view);
	req->lane = c->id;
	if (c->worker->stopping) request_fail_later(core, req, ERR_SHUTDOWN, NULL);
	else route_send(leaf, req);
}

void client_learn(struct client_conn *c, const struct route *entry,
		  const struct codec_limits *limits, const struct command *cmd)
{
	struct core *core = &c->worker->core;
	struct learnt_commands *all = core->parser.learnt;
	struct inquiry s = { .entry = entry };
	const struct resp_command *row;
	if (learnt_find(all, limits->pool, cmd, &row) == LEARNT_ASKED)
		return; /* for another client */
	const struct route *leaf = entry ? inquiry_next(&s, core->view) : NULL;
	struct scratch question = { 0 };
	struct learnt *command = learnt_ask(all, limits->pool, cmd, &question);
	if (leaf) {
		learning_ask(c, entry, leaf, command, scratch_slice(&question));
	} else {
		learnt_tell(command, (struct slice){ 0 });
		client_look_again(c);
	}
	scratch_fini(&question);
}

/* --- SELECT -------------------------------------------------------------------------------- */

/* The listener that leads to this pool of Redis; LISTENERS_MAX: there is none. */
static uint32_t find_listener(const struct snapshot *s, const char *pool)
{
	uint32_t i = 0;
	for (; i < s->entry_count; i++) {
		const struct route *entry = s->entries[i];
		if (entry && entry == entry->pool->root &&
		    entry->pool->codec->protocol == PROTOCOL_REDIS &&
		    strcmp(entry->pool->spec->name, pool) == 0)
			return i;
	}
	return LISTENERS_MAX;
}

/* NULL: there is none; or it is 0, which needs none. */
static const struct database_spec *find_database(const struct route *home, int64_t number)
{
	const struct pool_spec *p = home ? home->pool->spec : NULL;
	for (uint32_t i = 0; p && i < p->database_count; i++)
		if (p->databases[i].number == number) return &p->databases[i];
	return NULL;
}

const char *client_select(struct client_conn *c, int64_t number)
{
	const struct snapshot *s = c->worker->core.view->snapshot;
	const struct route *home = worker_entry(c->worker, c->home);
	const struct database_spec *d = find_database(home, number);
	struct slice prefix = slice_of(d && d->prefix ? d->prefix : "");
	uint32_t listener = c->home;
	if (number != 0 && !d) return "-ERR DB index is out of range\r\n";
	if (d && d->pool) listener = find_listener(s, d->pool);
	if (listener == LISTENERS_MAX)
		return "-ERR this database is another pool, for which the proxy does not "
		       "listen\r\n";
	if (d && d->pool &&
	    !client_may_enter(c, home->pool->spec, s->entries[listener]->pool->spec))
		return "-ERR this database is a pool with another password\r\n";
	bool stays = listener == c->listener && slice_eq(prefix, client_prefix(c));
	/* The configuration has changed: it waits for what is no longer in its database. */
	if (c->waiter && !stays) return "-ERR this database has become another one\r\n";
	/* What is queued has the keys of the database that it was. */
	if (!stays && c->transaction) client_spoil_transaction(c);
	c->session.database = (uint32_t)number;
	c->session.prefix = prefix.p;
	c->session.prefix_bytes = (uint8_t)prefix.n;
	if (!stays) client_enter(c, (uint16_t)listener);
	return NULL;
}

static void answer_select(struct client_conn *c, const struct command *cmd)
{
	int64_t number;
	const char *wrong = "-ERR value is not an integer or out of range\r\n";
	if (arg_integer(cmd->argv[1], &number)) wrong = client_select(c, number);
	client_say(c, cmd->info, wrong ? slice_of(wrong) : SLICE("+OK\r\n"));
}

/* Channels belong to all databases, so they are those of the pool that the client came to. */
static void answer_channels(struct client_conn *c, const struct command *cmd)
{
	const struct route *home = worker_entry(c->worker, c->home);
	if (!home) client_say(c, cmd->info, SLICE("-ERR the pool of this client was removed\r\n"));
	else if (cmd->info->local == LOCAL_SUBSCRIBE) client_subscribe(c, home, cmd);
	else client_publish(c, home, cmd);
}

const char *client_no_pool(const struct client_conn *c)
{
	const struct snapshot *s = c->worker->core.view->snapshot;
	const char *why = c->listener < s->entry_count ? s->no_pool[c->listener] : NULL;
	return why ? why : err_text(ERR_NO_POOL);
}

void client_answer_nowhere(struct client_conn *c, const struct codec *codec,
			   const struct command *cmd)
{
	struct core *core = &c->worker->core;
	const bool redis = codec->protocol == PROTOCOL_REDIS;
	client_spoil_transaction(c);
	if (redis && (cmd->info->id == RESP_EXEC || cmd->info->id == RESP_DISCARD))
		client_end_transaction(c);
	scratch_clear(&core->text);
	scratch_printf(&core->text, "%s%s\r\n", redis ? "-ERR " : "SERVER_ERROR ",
		       client_no_pool(c));
	if (!(cmd->flags & (CMD_NOREPLY | CMD_CLOSE)))
		client_say(c, cmd->info, scratch_slice(&core->text));
	if (cmd->flags & CMD_CLOSE) client_stop_reading(c);
}

uint64_t client_long_id(const struct client_conn *c)
{
	return (uint64_t)c->id << 8 | c->worker->core.index;
}

struct local_env client_env(struct client_conn *c, const struct route *entry)
{
	struct local_env env = { .session = &c->session,
				 .pool = entry->pool->spec,
				 .limits = &entry->pool->limits,
				 .notable = entry->pool->stats->notable,
				 .client_id = client_long_id(c),
				 .now_us = clock_wall_us(),
				 .connected_s = client_now_s(c) - c->since_s,
				 .idle_s = client_now_s(c) - c->active_s,
				 .waits = c->waiter != NULL,
				 .figures = client_figures,
				 .put_stats = entry->pool->snapshot->about
						  ? client_put_mcrouter_stats
						  : NULL,
				 .ctx = c };
	char name[NET_NAME_MAX];
	int fd = io_watch_fd(&c->watch);
	net_peer_name(fd, name);
	snprintf(env.peer, sizeof(env.peer), "%.63s", name);
	net_local_name(fd, name);
	snprintf(env.here, sizeof(env.here), "%.63s", name);
	env.port = net_local_port(fd);
	return env;
}

bool client_answer_in_state(struct client_conn *c, const struct route *entry,
			    const struct command *cmd)
{
	struct session *s = &c->session;
	if (entry->pool->codec->protocol != PROTOCOL_REDIS) return false;
	session_count_muted(s);
	if (s->subscribed && client_answer_subscribed(c, cmd)) return true;
	if (!s->in_transaction) return client_answer_prefixed(c, entry, cmd);
	client_answer_transaction(c, entry, cmd);
	return true;
}

enum local_result client_ask_proxy(struct client_conn *c, const struct route *entry,
				   const struct command *cmd)
{
	struct core *core = &c->worker->core;
	struct local_env env = client_env(c, entry);
	scratch_clear(&core->text);
	metric_add(&client_pool_slot(c, entry->pool)->m[POOL_local_requests], 1);
	bool redis = entry->pool->codec->protocol == PROTOCOL_REDIS;
	return redis ? local_redis(&env, cmd, &core->text) : local_mc(&env, cmd, &core->text);
}

bool client_refuses_behind_route(struct client_conn *c, const struct route *entry,
				 const struct command *cmd)
{
	const unsigned l = cmd->info->local, id = cmd->info->id;
	if (entry == entry->pool->root ||
	    (l != LOCAL_WAIT && l != LOCAL_REPLICAS && l != LOCAL_SCAN && l != LOCAL_KEYS &&
	     id != RESP_WATCH && id != RESP_DBSIZE && id != RESP_FLUSHDB))
		return false;
	struct scratch text = { 0 };
	scratch_printf(
	    &text, "-ERR '%s' is not supported behind a route, but by a listener of the pool\r\n",
	    cmd->info->name);
	client_say(c, cmd->info, scratch_slice(&text));
	scratch_fini(&text);
	return true;
}

void client_answer_local(struct client_conn *c, const struct route *entry,
			 const struct command *cmd)
{
	struct core *core = &c->worker->core;
	const bool redis = entry->pool->codec->protocol == PROTOCOL_REDIS;
	if (redis && client_refuses_behind_route(c, entry, cmd)) return;
	switch (redis ? cmd->info->local : 0) {
	case LOCAL_TRANSACTION: client_answer_transaction(c, entry, cmd); return;
	case LOCAL_WAIT: client_wait(c, entry, cmd); return;
	case LOCAL_REPLICAS: client_await_replicas(c, entry, cmd); return;
	case LOCAL_SCAN: answer_scan(c, entry, cmd); return;
	case LOCAL_KEYS: client_answer_keys(c, entry, cmd); return;
	case LOCAL_SUBSCRIBE:
	case LOCAL_PUBLISH: answer_channels(c, cmd); return;
	case LOCAL_SELECT: answer_select(c, cmd); return;
	case LOCAL_CLIENT_TOUR: client_begin_tour(c, entry, cmd); return;
	case LOCAL_AUTH: entry = client_home(c, entry); break;
	case LOCAL_HELLO:
		if (client_refuses_hello(c, cmd)) return;
		entry = client_home(c, entry);
		break;
	case LOCAL_RESET:
		client_select(c, 0);
		entry = client_home(c, entry);
		client_end_subscriptions(c);
		client_end_guard(c);
		break;
	default: break; /* local_redis() or local_mc() answers */
	}
	enum local_result r = client_ask_proxy(c, entry, cmd);
	if (r == LOCAL_ASK && inquiry(c, entry, cmd, scratch_slice(&core->text))) return;
	if (r == LOCAL_WRONG_PASSWORD) {
		client_tell_wrong_password(c, entry, cmd, scratch_slice(&core->text));
		return;
	}
	/* Who logs in as somebody else may not be let into the pool that he has selected before. */
	const bool enters =
	    redis && (cmd->info->local == LOCAL_AUTH || cmd->info->local == LOCAL_HELLO);
	const char *wrong =
	    enters && c->session.database != 0 ? client_select(c, c->session.database) : NULL;
	if (wrong) client_say(c, cmd->info, slice_of(wrong));
	else if (!(cmd->flags & CMD_NOREPLY)) client_say(c, cmd->info, scratch_slice(&core->text));
	if (wrong || r == LOCAL_CLOSE) client_stop_reading(c);
}
