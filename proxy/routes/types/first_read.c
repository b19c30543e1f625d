#include "proxy/routes/types/first_read.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/proto/redis/codec_resp.h"

struct first_read {
	struct first_read_rule rule;
	bool is_sorted; /* the first child has answered, and some keys need more work */
	uint32_t hits;	/* how many of the keys that need no more work were hits */
};

/* The first child's answer for one key. */
struct key_answer {
	struct slice value; /* the key's part of the reply; may be empty */
	bool is_hit, needs_more;
};

/* A temporary route tree, used after the first child has answered. We route the request through
 * this tree in order to reuse the ordinary code that splits multi-key requests and merges their
 * replies. The tree asks no server; it replays the first child's answer. It has three routes:
 * - `root` passes each key to `done` or to `more`.
 * - `done` gets all keys that need no more work, in one request, and replies with their values.
 * - `more` gets each remaining key separately. It creates a fan (../fan.h) for the key, and gives
 *   that fan the first child's answer. */
struct sorter {
	struct route root, done, more;
	struct fan *fan;
	const struct answer *answer;
	struct key_answer *keys; /* [fan->key_count] */
	uint32_t next;		 /* where send_more() looks for the next key that needs more work */
};

#define SORTER_OF(r, member) \
	((struct sorter *)(void *)((char *)(uintptr_t)(r)-offsetof(struct sorter, member)))

/* --- the answer for each key ----------------------------------------------------------------- */

static void read_elements(const struct fan *f, struct slice reply, struct key_answer *keys)
{
	struct resp_cursor rest;
	if (!resp_enter(reply, &rest) || rest.left != f->key_count) return;
	for (uint32_t i = 0; i < f->key_count; i++) {
		keys[i].value = resp_next(&rest);
		keys[i].is_hit = !resp_is_nil(keys[i].value);
	}
}

static void read_values(const struct fan *f, struct slice reply, uint32_t flags,
			struct key_answer *keys)
{
	struct slice *words = xcalloc(f->key_count + 2, sizeof(*words));
	const struct slice *names =
	    words + mc_split_keys(f->info, f->head, f->key_count, words) - f->key_count;
	struct mc_values values = mc_values_of(reply);
	for (uint32_t i = 0; i < f->key_count && values.has_next; i++) {
		const bool is_special = (values.next.flags & flags) != 0;
		const struct slice value = mc_values_take(&values, names[i]);
		if (value.n > 0) keys[i] = (struct key_answer){ value, true, is_special };
	}
	free(words);
}

/* Fill `keys`, an array of f->key_count elements. Returns how many keys need more work. */
static uint32_t read_keys(struct fan *f, const struct answer *a, struct key_answer *keys)
{
	struct first_read *read = fan_state(f);
	uint32_t more = 0;
	if (class_of(a) != CLASS_FAILED && tree_is_redis(f->by)) read_elements(f, a->bytes, keys);
	else if (class_of(a) != CLASS_FAILED)
		read_values(f, a->bytes, read->rule.value_flags, keys);
	for (uint32_t i = 0; i < f->key_count; i++) {
		keys[i].needs_more |= !keys[i].is_hit && read->rule.after_miss;
		more += keys[i].needs_more;
		read->hits += keys[i].is_hit && !keys[i].needs_more;
	}
	return more;
}

/* --- the sorter ------------------------------------------------------------------------------ */

/* Answer `req` with the values of those `keys` whose field `needs_more` equals the argument
 * `needs_more`. */
static void say_keys(struct request *req, const struct key_answer *keys, uint32_t count,
		     bool needs_more)
{
	const bool is_redis = req->pool->codec->protocol == PROTOCOL_REDIS;
	enum reply_kind kind = REPLY_MISS;
	struct scratch text = { 0 };
	if (is_redis) resp_put_head(&text, '*', req->key_count);
	for (uint32_t i = 0; i < count; i++) {
		if (keys[i].needs_more != needs_more) continue;
		if (keys[i].is_hit) kind = REPLY_HIT;
		if (keys[i].value.n > 0) scratch_puts(&text, keys[i].value);
		else if (is_redis) scratch_puts(&text, SLICE("$-1\r\n"));
	}
	if (!is_redis) scratch_puts(&text, SLICE("END\r\n"));
	request_say_later(req->view->core, req, kind, scratch_slice(&text));
	scratch_fini(&text);
}

static void send_done(const struct route *r, struct request *req)
{
	const struct sorter *s = SORTER_OF(r, done);
	say_keys(req, s->keys, s->fan->key_count, false);
}

/* The error line at the end of a memcached reply. The server may have sent values before it. */
static struct slice last_line(struct slice reply)
{
	const char *newline = reply.n > 2 ? memrchr(reply.p, '\n', reply.n - 1) : NULL;
	return newline ? (struct slice){ newline + 1, (size_t)(reply.p + reply.n - newline - 1) }
		       : reply;
}

static void send_more(const struct route *r, struct request *req)
{
	struct sorter *s = SORTER_OF(r, more);
	const struct answer *a = s->answer;
	struct fan *f = fan_new(s->fan->by, req);
	struct request *first = fan_request(f, FAN_AWAITED, f->info, f->head, f->body, f->in);
	while (!s->keys[s->next].needs_more) s->next++;
	first->was_down = a->was_down;
	/* If a Redis request was split over several servers, a failure arrives as an error text,
	 * with its cause in `part_err`. Pass that cause on, because the route's on_answer() needs
	 * it to decide whether to ask another child. */
	const bool is_merged_error = a->kind == REPLY_ERROR && !a->err && tree_is_redis(f->by);
	const enum err err = is_merged_error ? a->part_err : a->err;
	if (err) request_fail_later(f->core, first, err, NULL);
	else if (a->kind != REPLY_ERROR) say_keys(first, &s->keys[s->next], 1, true);
	else
		request_say_later(f->core, first, REPLY_ERROR,
				  tree_is_redis(f->by) ? a->bytes : last_line(a->bytes));
	s->next++;
}

static void sort_keys(const struct route *r, const struct command *cmd,
		      const struct snapshot_view *view, const struct route **out)
{
	const struct sorter *s = SORTER_OF(r, root);
	(void)view;
	for (uint32_t i = 0; i < cmd->key_count; i++)
		out[i] = s->keys[i].needs_more ? &s->more : &s->done;
}

static void go_on_by_keys(struct fan *f, const struct answer *a, struct key_answer *keys)
{
	static const struct route_ops root_ops = { .name = "Sorter", .locate_keys = sort_keys },
				      done_ops = { .name = "Done", .send = send_done },
				      more_ops = { .name = "More", .send = send_more };
	const struct server_pool *pool = f->by->base.pool;
	struct sorter s = { .root = { .type = &root_ops, .pool = pool },
			    .done = { .type = &done_ops, .pool = pool },
			    .more = { .type = &more_ops, .pool = pool, .per_key = true },
			    .fan = f,
			    .answer = a,
			    .keys = keys };
	fan_route(&s.root, fan_request(f, FAN_AWAITED, f->info, f->head, f->body, f->in));
}

/* --- the fan --------------------------------------------------------------------------------- */

static void on_first_answer(struct fan *f, const struct answer *a)
{
	struct answer whole = *a;
	struct buf *joined = answer_join(f->core, &whole);
	struct key_answer *keys = xcalloc(f->key_count, sizeof(*keys));
	if (read_keys(f, &whole, keys) > 0) go_on_by_keys(f, &whole, keys);
	else fan_answer(f, &whole);
	free(keys);
	if (joined) buf_unref(joined);
}

static void first_read_on_answer(struct fan *f, const struct answer *a)
{
	struct first_read *read = fan_state(f);
	if (read->is_sorted) {
		struct answer all = *a;
		all.hits += read->hits;
		fan_answer(f, &all);
	} else if (a->kind == REPLY_HIT && a->hits == f->key_count && read->rule.value_flags == 0) {
		fan_answer(f, a);
	} else {
		read->is_sorted = true;
		on_first_answer(f, a);
	}
}

uint32_t first_read_leg_child(const struct tree_route *t, const struct ask *ask,
			      struct slice *key_out)
{
	*key_out = ask->key;
	/* The command's reply must have a separate value for each key. A sum, such as the reply to
	 * EXISTS, does not say which keys are missing. */
	return ask->info->merge == MERGE_VALUES || ask->info->merge == MERGE_ARRAY ? 0 : t->count;
}

void first_read_send(const struct tree_route *t, struct request *req, const struct route *to,
		     struct first_read_rule rule)
{
	static const struct handle_type together = { .on_answer = first_read_on_answer };
	if (req->key_count == 1) {
		struct fan *one = fan_new(t, req);
		one->has_other_way = rule.after_miss && t->count > 1;
		fan_ask_leg(one, 0, to, req->head);
		return;
	}
	struct fan *f = fan_new_sized(t, req, sizeof(struct first_read));
	f->type = &together;
	((struct first_read *)fan_state(f))->rule = rule;
	f->has_other_way = rule.after_miss && t->count > 1;
	fan_ask_leg(f, 0, to, f->head);
}
