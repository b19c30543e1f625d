#include "proxy/routes/moving/foreign_leases.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/proto/memcached/codec_mc.h"

struct lease_check {
	struct core *core;
	struct request *req;
	struct answer answer; /* `bytes` is the part that is not in `kept` or dropped yet */
	struct scratch kept;
	uint32_t pending;
};

static bool may_be_lease(const struct mc_value *v)
{
	return v->flags == 0 && v->body.n == strlen("\r\n");
}

/* Cuts the next value, with its line, off *rest. The result is empty if there is none. */
static struct slice take_value(struct slice *rest, struct mc_value *out)
{
	if (!mc_read_value(*rest, out)) return (struct slice){ 0 };
	const struct slice whole = { rest->p, (size_t)(out->body.p + out->body.n - rest->p) };
	*rest = (struct slice){ rest->p + whole.n, rest->n - whole.n };
	return whole;
}

static void check_end(struct lease_check *k)
{
	struct request *req = k->req;
	struct answer a = k->answer;
	scratch_puts(&k->kept, a.bytes);
	a.bytes = scratch_slice(&k->kept);
	a.buf = NULL;
	a.kind = a.hits > 0 ? REPLY_HIT : REPLY_MISS;
	if (request_release(k->core, req)) {
		if (req->ends != NULL) req->ends->known = false;
		if (a.err != ERR_NONE) request_fail(req, a.err, a.server);
		else request_reply(req, &a);
	}
	buf_unref(k->answer.buf);
	scratch_fini(&k->kept);
	free(k);
}

/* The answers come in the order of the empty values. An item that has changed meanwhile may have
 * been a lease. A server that refuses `mg` has no leases. */
static void check_on_answer(struct frame *f, struct request *question, const struct answer *a)
{
	struct lease_check *k = f->owner;
	struct mc_value v = { 0 };
	struct mc_item item = { 0 };
	struct slice value = take_value(&k->answer.bytes, &v);
	for (; !may_be_lease(&v); value = take_value(&k->answer.bytes, &v))
		scratch_puts(&k->kept, value);
	if (a->err != ERR_NONE) k->answer.err = a->err;
	else mc_item_parse(a->bytes, &item);
	if (a->kind == REPLY_ERROR || (mc_item_is_hit(&item) && item.size == 0))
		scratch_puts(&k->kept, value);
	else k->answer.hits--;
	request_drop(k->core, question);
	if (--k->pending == 0) check_end(k);
}

static void check_ask(struct lease_check *k, struct dest *d, struct slice key)
{
	struct scratch line = { 0 };
	struct request *question = request_new_child(
	    k->req, &mc_ops[MC_MG], (struct frame){ .reply = check_on_answer, .owner = k });
	scratch_printf(&line, "mg %.*s s\r\n", (int)key.n, key.p);
	question->key = key;
	question->key_count = 1;
	question->head = scratch_slice(&line);
	question->skips_gutter = true;
	k->pending++;
	dest_send(d, question);
	scratch_fini(&line);
}

/* False: no value of the reply can be a lease. */
static bool check_begin(struct dest *d, struct request *req, const struct answer *a)
{
	struct lease_check *k = xcalloc(1, sizeof(*k));
	struct mc_value v = { 0 };
	*k = (struct lease_check){ .core = d->core, .req = req, .answer = *a };
	for (struct slice rest = a->bytes; take_value(&rest, &v).n > 0;)
		if (may_be_lease(&v)) check_ask(k, d, v.key);
	if (k->pending == 0) {
		free(k);
		return false;
	}
	k->answer.buf = buf_hold(&d->core->bufs, a->buf, a->bytes, &k->answer.bytes);
	request_hold(req);
	return true;
}

/* The reply to `mg` marks a placeholder, but only a client that sends the flag N looks at that
 * mark. A proxy that follows a transition also sends `mg` itself, and needs those replies whole.
 * False: the reply can be passed on. */
static bool hide_placeholder(struct request *req, const struct answer *a)
{
	struct mc_item item = { 0 };
	mc_item_parse(a->bytes, &item);
	if (!item.leased || !mc_item_is_placeholder(&item) || req->wants_placeholder ||
	    (req->cmd == NULL && req->pool->in_transition))
		return false;
	struct scratch miss = { 0 };
	scratch_puts(&miss, SLICE("EN"));
	for (struct slice flag; (flag = mc_next_word(&item.flags)).n > 0;)
		if (memchr("kOb", flag.p[0], 3) != NULL)
			scratch_printf(&miss, " %.*s", (int)flag.n, flag.p);
	scratch_puts(&miss, SLICE("\r\n"));
	request_reply(req, &(struct answer){ .bytes = scratch_slice(&miss),
					     .kind = REPLY_MISS,
					     .server = a->server });
	scratch_fini(&miss);
	return true;
}

void foreign_leases_answer(struct dest *d, struct request *req, const struct answer *a)
{
	const bool may_meet_leases = req->view != NULL && a->kind == REPLY_HIT &&
				     d->pool->cluster[0] != 0 && core_is_out_of_touch(d->core);
	const bool is_taken = may_meet_leases && (req->info->id == MC_MG ? hide_placeholder(req, a)
									 : check_begin(d, req, a));
	if (!is_taken) request_reply(req, a);
}
