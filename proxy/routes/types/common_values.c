#include "proxy/routes/types/common_values.h"

#include <stdlib.h>

#include "common/base/memory.h"

/* The fan's state is a struct answer, `common`: what the children that have replied so far have in
 * common. It holds a reference to its `buf`, which is NULL before the first reply. */

static void keep_first(struct fan *f, struct answer *common, const struct answer *a)
{
	*common = (struct answer){ .kind = a->kind, .hits = a->hits };
	common->buf = buf_hold(&f->core->bufs, a->buf, a->bytes, &common->bytes);
}

/* Remove the values of keys that `other` does not have. If either reply ends with an error, the
 * result ends with that error. */
static void keep_only_shared(struct fan *f, struct answer *common, struct slice other)
{
	struct slice *words = xcalloc(f->key_count + 2, sizeof(*words));
	const struct slice *keys =
	    words + mc_split_keys(f->info, f->head, f->key_count, words) - f->key_count;
	struct buf *shared = buf_get(&f->core->bufs, common->bytes.n + other.n);
	struct mc_values ours = mc_values_of(common->bytes), theirs = mc_values_of(other);
	char *end = shared->data;
	common->hits = 0;
	for (uint32_t i = 0; i < f->key_count; i++) {
		const struct slice value = mc_values_take(&ours, keys[i]);
		if (mc_values_take(&theirs, keys[i]).n == 0 || value.n == 0) continue;
		end = mempcpy(end, value.p, value.n);
		common->hits++;
	}
	const struct slice no_error = SLICE("END\r\n");
	const struct slice last_line = slice_eq(ours.rest, no_error) ? theirs.rest : ours.rest;
	end = mempcpy(end, last_line.p, last_line.n);
	if (common->hits > 0) common->kind = REPLY_HIT;
	else common->kind = slice_eq(last_line, no_error) ? REPLY_MISS : REPLY_ERROR;
	shared->len = (uint32_t)(end - shared->data);
	buf_unref(common->buf);
	common->buf = shared;
	common->bytes = (struct slice){ shared->data, shared->len };
	free(words);
}

static void add_reply(struct fan *f, struct answer *common, const struct answer *a)
{
	struct answer whole = *a;
	struct buf *joined = answer_join(f->core, &whole);
	if (!common->buf) keep_first(f, common, &whole);
	else if (!slice_eq(common->bytes, whole.bytes)) keep_only_shared(f, common, whole.bytes);
	if (joined) buf_unref(joined);
	common->server = a->server;
	if (!a->part_err || err_is_final(common->part_err)) return;
	common->part_err = a->part_err;
	common->was_down = a->was_down;
}

static void on_answer(struct fan *f, const struct answer *a)
{
	struct answer *common = fan_state(f);
	if (a->err) fan_keep(f, a); /* it stands for all keys */
	else add_reply(f, common, a);
	if (f->pending > 0) return;
	if (f->kept[CLASS_FAILED].count > 0) fan_answer_kept(f, CLASS_FAILED);
	else fan_answer(f, common);
}

static void fini(struct fan *f)
{
	const struct answer *common = fan_state(f);
	if (common->buf) buf_unref(common->buf);
}

void common_values_send(const struct tree_route *t, struct request *req)
{
	static const struct handle_type type = { .on_answer = on_answer, .fan_fini = fini };
	struct fan *f = fan_new_sized(t, req, sizeof(struct answer));
	f->type = &type;
	fan_ask_all(f);
}
