#include "proxy/redis/keys.h"

#include <xxhash.h>

#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/redis_replies.h"
#include "common/proto/redis/resp_prefix.h"
#include "proxy/redis/gather.h"
#include "proxy/redis/inquiry.h"
#include "proxy/redis/leaves.h"
#include "proxy/redis/scan.h"
#include "proxy/redis/slot_check.h"
#include "proxy/routes/multi.h"
#include "proxy/routes/multi_all.h"
#include "proxy/session/holds.h"
#include "proxy/session/replies.h"

/* --- KEYS and RANDOMKEY -------------------------------------------------------------------- */

/* They ask one server after the other, too. While keys are moving, KEYS asks each twice for the
 * same reason, and leaves out what it was told twice. RANDOMKEY begins with any server and ends
 * with the first key. If servers tell it only keys of ours, it scans them. */

enum {
	RANDOM_TRIES = 20, /* of one server: it may tell keys of ours */
	KEYS_STARTS = 10,  /* of one KEYS, while the topology changes under it */
	KEYS_BYTES_MAX = 512 << 20,
	SLOTS_LOOK_US = 10000, /* for a snapshot with a Cluster's new slots */
	SLOTS_LOOKS = 100,
};

struct keys_walk {
	struct request_state base;
	struct buf *command; /* for the servers */
	struct buf *keys;    /* that they have told */
	const struct route *entry;
	const struct route *leaf; /* that was asked last */
	uint32_t server, server_count;
	uint32_t left; /* how many are still to be asked */
	uint32_t tries, starts;
	uint32_t key_count;
	bool twice;
	bool must_scan; /* RANDOMKEY: our keys may hide those of clients */
	/* In a Cluster: */
	uint64_t layout; /* keys_layout() at the beginning; 0: the walk must begin again */
	struct io_timer look;
	uint32_t looks;
	/* For pages_ask(): */
	const struct op_info *info; /* the client's command; NULL: servers get it as it is */
	uint64_t cursor;	    /* the server's                                        */
	struct buf *digests;	    /* of the keys that were counted; or NULL */
	uint32_t slots;		    /* places for digests of keys: see count_key()         */
	bool has_deleted;	    /* FLUSHDB: some keys are gone */
};

static struct keys_walk *keys_walk_of(const struct request *req)
{
	return (struct keys_walk *)req->state;
}

static void keys_walk_fini(struct request_state *state)
{
	struct keys_walk *w = (struct keys_walk *)state;
	io_timer_stop(&w->look);
	buf_unref(w->command);
	buf_unref(w->keys);
	if (w->digests) buf_unref(w->digests);
}

/* FLUSHDB also walks through the failover pools: they may have keys from an earlier ejection. */
static void keys_find_leaves(const struct keys_walk *w, struct scan_leaves *l)
{
	const bool deletes = w->info && w->info->id == RESP_FLUSHDB;
	for (const struct route *r = w->entry; r; r = deletes ? r->pool->failover : NULL)
		r->type->each(r, scan_leaf, l);
}

/* A rebalance brings many snapshots. A walk goes on in those that have the same layout. 0: the pool
 * is no Cluster. */
static uint64_t keys_layout(const struct request *req, const struct route *entry)
{
	const struct pool_slots *slots = entry->pool->slots;
	struct scan_leaves l = { .view = req->view, .at = UINT32_MAX };
	if (!slots) return 0;
	entry->type->each(entry, scan_leaf, &l);
	return l.digest + slots->calm_digest + slots->is_rebalancing;
}

/* To the server whose turn it is. */
static void keys_send(struct request *req, struct slice head)
{
	struct keys_walk *w = keys_walk_of(req);
	struct scan_leaves l = { .view = req->view, .at = w->server };
	keys_find_leaves(w, &l);
	w->leaf = l.wanted;
	req->top = &req->bottom;
	req->deadline_us = 0; /* each server has its own time */
	req->head = head;
	req->key_count = 0;
	route_send(l.wanted, req);
}

static void keys_ask(struct request *req)
{
	const struct keys_walk *w = keys_walk_of(req);
	keys_send(req, buf_slice(w->command));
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

static void keys_on_failure(struct frame *f, struct request *req, const struct answer *a)
{
	(void)f;
	struct answer failure = *a;
	if (keys_walk_of(req)->has_deleted && err_is_not_run(a->err))
		failure.err = ERR_UNCONFIRMED_PART;
	client_end_walk(req, &failure);
}

static void keys_finish(struct request *req)
{
	const struct keys_walk *w = keys_walk_of(req);
	struct slice told = buf_slice(w->keys);
	struct scratch reply = { 0 };
	if (req->info->id == RESP_KEYS) keys_put_reply(w, told, &reply);
	else if (w->key_count > 0) scratch_puts(&reply, told);
	else scratch_puts(&reply, req->via.dialect == 3 ? SLICE("_\r\n") : SLICE("$-1\r\n"));
	client_end_walk(req, &(struct answer){ .bytes = scratch_slice(&reply), .kind = REPLY_HIT });
	scratch_fini(&reply);
}

static void pages_ask(struct request *req);

/* True: FLUSHDB cannot reach all servers, or must not, and the request has its answer. */
static bool keys_refuse_flush(struct request *req, const struct route *entry)
{
	struct all_plan plan;
	req->head = SLICE(RESP_REQUEST_FLUSHDB);
	all_plan_init(&plan, entry, req->view, req->info, req->head);
	if (!plan.err && plan.ejected) plan.err = ERR_TKO;
	const bool is_refused = plan.err || plan.refusal.n > 0;
	if (is_refused) {
		/* The walk is over: the answer goes straight to the client. */
		req->bottom.reply = keys_on_failure;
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
	if (l.count == 0) e = entry->pool->slots ? ERR_SLOTS_UNKNOWN : ERR_NO_SERVER;
	else if (w->starts++ == KEYS_STARTS) e = entry->pool->slots ? ERR_SLOT_MOVING : ERR_MOVING;
	if (e) {
		req->top = &req->bottom;
		request_fail_later(&c->worker->core, req, e, missing);
		return;
	}
	w->keys->len = 0;
	w->key_count = w->tries = w->server = w->slots = 0;
	w->cursor = 0;
	w->twice = pool_moves_keys(entry->pool);
	w->layout = keys_layout(req, entry);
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

static bool is_hidden(const struct request *req, struct slice key)
{
	return resp_key_is_ours(key) || leaf_has_stale_copy(keys_walk_of(req)->leaf, req, key);
}

static void keep_short(struct request *req, struct slice key)
{
	struct scratch text = { 0 };
	resp_put_short_key(&text, key, req->prefix_bytes);
	buf_append(&keys_walk_of(req)->keys, scratch_slice(&text));
	scratch_fini(&text);
}

/* Keep what a server has told. False: there is no memory for it. */
static bool keys_take(struct request *req, struct slice told)
{
	struct resp_cursor keys;
	if (keys_walk_of(req)->keys->len + told.n > KEYS_BYTES_MAX ||
	    core_is_short(req->view->core, told.n, SHORTAGE_ALL))
		return false;
	if (req->info->id != RESP_KEYS || !resp_enter(told, &keys))
		keys = (struct resp_cursor){ told, 1 };
	while (keys.left > 0) {
		struct slice key = resp_next(&keys);
		if (resp_is_nil(key) || is_hidden(req, resp_text(key))) continue;
		if (req->prefix_bytes) keep_short(req, key);
		else buf_append(&keys_walk_of(req)->keys, key);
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
		client_end_walk(req, &(struct answer){ .err = ERR_NO_POOL });
		return;
	}
	if (req->via.database != c->session.server_database) {
		client_end_walk(req, &(struct answer){ .err = ERR_SPLITTING });
		return;
	}
	entry = leaves_entry(entry, req->info);
	req->pool = entry->pool;
	req->view = c->worker->core.view;
	req->view->refs++;
	view_unref(old);
	struct keys_walk *w = keys_walk_of(req);
	if (w->layout == 0 || w->layout != keys_layout(req, entry)) {
		keys_begin(req, entry);
		return;
	}
	w->entry = entry;
	if (w->info) pages_ask(req);
	else keys_ask(req);
}

static void keys_check_slots(struct request *req);
static void pages_take_over(struct request *req);

static void keys_on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	const struct client_conn *c = f->owner;
	const bool all = req->info->id == RESP_KEYS;
	if (a->err || a->kind == REPLY_ERROR || !keys_take(req, a->bytes)) {
		struct answer failure = *a;
		if (!a->err && a->kind != REPLY_ERROR) failure.err = ERR_NOMEM;
		client_end_walk(req, &failure);
		return;
	}
	struct keys_walk *w = keys_walk_of(req);
	if (all && w->layout != 0 && slot_check_is_needed(w->leaf)) {
		keys_check_slots(req);
		return;
	}
	bool again = !all && !resp_is_nil(a->bytes) && ++w->tries < RANDOM_TRIES;
	w->must_scan |= w->tries == RANDOM_TRIES;
	if (!again) {
		w->server = (w->server + 1) % w->server_count;
		w->tries = 0;
		w->left--;
	}
	if (w->left == 0 && w->key_count == 0 && w->must_scan) pages_take_over(req);
	else if (w->left == 0 || (!all && w->key_count > 0)) keys_finish(req);
	else if (req->view != c->worker->core.view) keys_begin_again(req);
	else keys_ask(req);
}

/* --- RANDOMKEY, DBSIZE and FLUSHDB of a database that is a key prefix ----------------------- */

/* Servers know no such database, so they are asked for its keys, a page at a time: KEYS would hold
 * them up. They may tell a key twice, so DBSIZE counts each digest once. While keys move, DBSIZE
 * counts a whole pool in the same way. */

enum { SLOTS_MIN = 1024 };

_Static_assert(offsetof(struct buf, data) % sizeof(uint64_t) == 0, "a buf can hold digests");

static uint64_t *slots_of(const struct buf *digests)
{
	return (uint64_t *)digests->data;
}

static void add_digest(struct request *req, uint64_t digest)
{
	struct keys_walk *w = keys_walk_of(req);
	uint64_t *slots = slots_of(w->digests), at = digest & (w->slots - 1);
	while (slots[at] && slots[at] != digest) at = (at + 1) & (w->slots - 1);
	w->key_count += !slots[at];
	slots[at] = digest;
}

/* Twice as many slots. False: there is no memory for them. */
static bool add_slots(struct request *req)
{
	struct keys_walk *w = keys_walk_of(req);
	struct buf *old = w->digests;
	const uint32_t count = w->slots, more = count ? 2 * count : SLOTS_MIN;
	const size_t bytes = more * sizeof(uint64_t);
	if (bytes > KEYS_BYTES_MAX || core_is_short(req->view->core, bytes, SHORTAGE_ALL))
		return false;
	w->digests = buf_get(&req->view->core->bufs, bytes);
	memset(w->digests->data, 0, bytes);
	w->slots = more;
	w->key_count = 0;
	for (uint32_t i = 0; i < count; i++)
		if (slots_of(old)[i]) add_digest(req, slots_of(old)[i]);
	if (old) buf_unref(old);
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
	scratch_puts(text, buf_slice(w->command));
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
	const struct server_pool *pool = keys_walk_of(req)->leaf->pool;
	if (!pool->slots) {
		keys_send(req, scratch_slice(text));
		return;
	}
	/* A node of a Cluster takes the keys of one slot at a time. */
	req->top = &req->bottom;
	req->deadline_us = 0;
	req->head = scratch_slice(text);
	req->key = resp_text(resp_next_value(&keys));
	req->key_count = (uint32_t)count;
	multi_send_again(req->view->core, pool->root, req);
}

static void pages_finish(struct request *req)
{
	char text[32] = "+OK\r\n";
	if (req->info->id == RESP_DBSIZE)
		snprintf(text, sizeof(text), ":%u\r\n", keys_walk_of(req)->key_count);
	if (req->info->id == RESP_RANDOMKEY)
		snprintf(text, sizeof(text), "%s", req->via.dialect == 3 ? "_\r\n" : "$-1\r\n");
	client_end_walk(req, &(struct answer){ .bytes = slice_of(text), .kind = REPLY_HIT });
}

/* Answer with a random key of the page. False: it has no key of a client. */
static bool pages_tell_one(struct request *req, struct slice keys, uint64_t count)
{
	struct scratch text = { 0 };
	struct slice chosen = { 0 };
	for (uint64_t seen = 0; count > 0; count--) {
		const struct slice key = resp_next_value(&keys);
		if (is_hidden(req, resp_text(key))) continue;
		if (core_random(req->view->core) % ++seen == 0) chosen = key;
	}
	if (chosen.n == 0) return false;
	resp_put_short_key(&text, chosen, req->prefix_bytes);
	client_end_walk(req, &(struct answer){ .bytes = scratch_slice(&text), .kind = REPLY_HIT });
	scratch_fini(&text);
	return true;
}

static void pages_go_on(struct request *req)
{
	const struct client_conn *c = req->bottom.owner;
	struct keys_walk *w = keys_walk_of(req);
	if (w->cursor == 0 && req->info->id != RESP_RANDOMKEY && w->layout != 0 &&
	    slot_check_is_needed(w->leaf)) {
		keys_check_slots(req);
		return;
	}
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
	struct keys_walk *w = keys_walk_of(req);
	const bool deleted = req->info->id == RESP_UNLINK, counts = w->info->id == RESP_DBSIZE;
	struct scan_page page = { 0 };
	struct answer failure = *a;
	/* After a timeout its connection still waits for the reply to what was asked. */
	if (!(req->flags & REQ_QUEUED)) req->info = w->info;
	if (!a->err && a->kind != REPLY_ERROR && !deleted) {
		if (redis_scan_read(a->bytes, &page)) w->cursor = page.cursor;
		else failure.err = ERR_DESYNC;
	}
	const struct slice keys = page.elements.bytes;
	const uint64_t count = page.elements.left;
	for (struct slice rest = keys; rest.n > 0 && counts && !failure.err;) {
		const struct slice key = resp_text(resp_next_value(&rest));
		if (!is_hidden(req, key) && !count_key(req, key)) failure.err = ERR_NOMEM;
	}
	if (failure.err || a->kind == REPLY_ERROR) {
		keys_on_failure(f, req, &failure);
		return;
	}
	w->has_deleted |= deleted;
	if (deleted) inquiries_forget(req->view->core);
	if (count > 0 && req->info->id == RESP_FLUSHDB) pages_delete(req, keys, count);
	else if (req->info->id != RESP_RANDOMKEY || !pages_tell_one(req, keys, count))
		pages_go_on(req);
}

/* The words of SCAN behind its cursor. */
static void pages_put_options(struct slice prefix, struct scratch *out)
{
	resp_put_bulk(out, SLICE("MATCH"));
	resp_put_pattern(out, prefix, SLICE("*"));
	resp_put_bulk(out, SLICE("COUNT"));
	resp_put_bulk(out, SLICE("1000"));
}

/* RANDOMKEY begins again, with SCAN: a source may have far more kept copies than other keys. */
static void pages_take_over(struct request *req)
{
	struct keys_walk *w = keys_walk_of(req);
	struct scratch text = { 0 };
	pages_put_options(SLICE(""), &text);
	buf_unref(w->command);
	w->command = buf_of(&req->view->core->bufs, scratch_slice(&text));
	scratch_fini(&text);
	w->info = req->info;
	w->layout = 0;
	req->bottom.reply = pages_on_answer;
	keys_begin_again(req);
}

/* --- a node of a Cluster has told its last keys --------------------------------------------- */

static void keys_on_look(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct request *req = owner;
	struct keys_walk *w = keys_walk_of(req);
	if (req->view == req->view->core->view && ++w->looks < SLOTS_LOOKS)
		io_timer_set(&w->look, SLOTS_LOOK_US);
	else keys_begin_again(req);
}

static void keys_on_check(struct frame *f, struct request *req, const struct answer *a)
{
	struct keys_walk *w = keys_walk_of(req);
	req->bottom.reply = w->info ? pages_on_answer : keys_on_answer;
	if (w->info && !(req->flags & REQ_QUEUED)) req->info = w->info;
	if (a->err || a->kind == REPLY_ERROR) {
		keys_on_failure(f, req, a);
	} else if (!slot_check_passes(w->leaf, req, a->bytes)) {
		w->layout = w->looks = 0;
		io_timer_set(&w->look, SLOTS_LOOK_US);
	} else if (--w->left == 0) {
		if (w->info) pages_finish(req);
		else keys_finish(req);
	} else {
		w->server++;
		keys_begin_again(req); /* it goes on, unless the layout has changed */
	}
}

static void keys_check_slots(struct request *req)
{
	const struct keys_walk *w = keys_walk_of(req);
	if (w->info) req->info = &resp_command_at(RESP_SCAN)->op;
	req->bottom.reply = keys_on_check;
	slot_check_send(w->leaf, req);
}

/* --- the client's command ------------------------------------------------------------------- */

/* What servers get of the command in a database that is a prefix: a part of SCAN, or KEYS. */
static void keys_put_command(const struct command *cmd, struct slice prefix, struct scratch *out)
{
	if (cmd->info->id == RESP_KEYS) {
		resp_put_head(out, '*', 2);
		resp_put_bulk(out, SLICE("KEYS"));
		resp_put_pattern(out, prefix, cmd->argv[1]);
		return;
	}
	pages_put_options(prefix, out);
}

void client_answer_keys(struct client_conn *c, const struct route *entry, const struct command *cmd)
{
	struct core *core = &c->worker->core;
	struct request *req = client_request(c, entry, cmd, NULL);
	struct scratch text = { 0 };
	struct keys_walk *w = request_new_state(req, sizeof(*w), keys_walk_fini);
	const bool translates = c->session.prefix_bytes || cmd->info->id == RESP_DBSIZE;
	if (translates) keys_put_command(cmd, client_prefix(c), &text);
	else scratch_puts(&text, cmd->head);
	if (translates && cmd->info->id != RESP_KEYS) w->info = cmd->info;
	io_timer_init(&w->look, &core->loop, keys_on_look, req);
	c->holds |= HOLD_WALK;
	req->bottom.reply = w->info ? pages_on_answer : keys_on_answer;
	req->prefix_bytes = c->session.prefix_bytes;
	req->body = (struct slice){ 0 };
	w->command = buf_of(&core->bufs, scratch_slice(&text));
	w->keys = buf_get(&core->bufs, BUF_SMALL);
	scratch_fini(&text);
	keys_begin(req, entry);
}
