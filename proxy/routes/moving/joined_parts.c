#include "proxy/routes/moving/joined_parts.h"

#include "common/proto/redis/codec_resp.h"

/* Returns the answer for the part `f`: an array of its own elements, which are taken from the front
 * of `*rest`. `out` provides the memory for that answer. */
static struct answer share_of_array(const struct redis_flow *f, const struct answer *a,
				    struct slice *rest, struct scratch *out)
{
	struct answer share = { .kind = REPLY_MISS, .server = a->server, .tag = a->tag };
	scratch_clear(out);
	resp_put_head(out, '*', f->base.parent->key_count);
	for (uint32_t i = 0; i < f->base.parent->key_count; i++) {
		const struct slice value = resp_next_value(rest);
		scratch_puts(out, value);
		share.hits += !resp_is_nil(value);
	}
	if (share.hits > 0) share.kind = REPLY_HIT;
	share.bytes = scratch_slice(out);
	return share;
}

static uint64_t key_count_of(const struct redis_flow *first)
{
	uint64_t count = 0;
	for (const struct redis_flow *f = first; f != NULL; f = f->joined.next)
		count += f->base.parent->key_count;
	return count;
}

static void on_reply(struct flow *flow, const struct answer *a)
{
	struct redis_flow *first = (struct redis_flow *)flow, *next = NULL;
	const flow_answer_fn done = first->joined.done;
	struct answer whole = *a;
	struct scratch out = { 0 };
	struct resp_cursor values = { 0 };
	int64_t sum = 0;
	if (!a->err && resp_enter(a->bytes, &values) && values.left != key_count_of(first))
		whole =
		    (struct answer){ .kind = REPLY_ERROR, .err = ERR_DESYNC, .server = a->server };
	const bool is_array = !whole.err && values.left > 0;
	const bool is_sum = !whole.err && resp_integer(a->bytes, &sum);
	for (struct redis_flow *f = first; f != NULL; f = next) {
		const struct answer share =
		    is_array ? share_of_array(f, a, &values.bytes, &out) : whole;
		next = f->joined.next; /* `done` frees `f` */
		done(&f->base, &share);
		/* If the reply is a count, as for DEL, the first part has got the whole count. The
		 * other parts get 0, so that the sum for the client is right. */
		if (is_sum)
			whole = (struct answer){ .bytes = SLICE(":0\r\n"),
						 .kind = REPLY_MISS,
						 .server = a->server };
	}
	scratch_fini(&out);
}

/* Appends the arguments of `f`, without the command's name, and returns how many they are. */
static uint64_t put_arguments(struct scratch *out, const struct redis_flow *f)
{
	struct resp_cursor rest;
	resp_enter(f->base.head, &rest);
	resp_next(&rest);
	scratch_puts(out, rest.bytes);
	return rest.left;
}

/* Find the later parts that have the same owner as `first`, and append them to the list that starts
 * at `first`. Stop at the first part that is not ready. A later part may name the same key, and so
 * must not overtake that part. */
static void gather(struct redis_flow *first, bool (*is_ready)(const struct redis_flow *f))
{
	struct redis_flow *last = first;
	struct flow *next = first->base.behind;
	while (next != NULL && flow_is_sibling(&first->base, next)) {
		struct redis_flow *f = (struct redis_flow *)next;
		next = next->behind;
		if (f->base.owner != first->base.owner || f->base.pool != first->base.pool)
			continue;
		if (!is_ready(f)) return;
		flow_pass(&f->base);
		last->joined.next = f;
		last = f;
	}
}

bool joined_parts_send(struct redis_flow *f, bool (*is_ready)(const struct redis_flow *f),
		       flow_answer_fn done)
{
	/* A transaction and MSETEX cannot be joined by appending arguments, because their arguments
	 * are not just a list of keys and values. */
	if (f->info->route != OP_SPLIT || f->info->id == RESP_TRANSACTION_PARTS ||
	    f->info->id == RESP_MSETEX)
		return false;
	gather(f, is_ready);
	if (f->joined.next == NULL) return false;
	struct scratch arguments = { 0 }, *out = &f->base.core->text;
	uint64_t count = 0;
	for (const struct redis_flow *part = f; part != NULL; part = part->joined.next)
		count += put_arguments(&arguments, part);
	scratch_clear(out);
	resp_put_head(out, '*', 1 + count);
	scratch_puts(out, resp_element(f->base.head, 0));
	scratch_puts(out, scratch_slice(&arguments));
	scratch_fini(&arguments);
	f->joined.done = done;
	flow_call(&f->base, f->base.owner, f->info, scratch_slice(out), (struct slice){ 0 }, NULL,
		  on_reply);
	return true;
}
