#include "proxy/core/request.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>

#include "common/base/log.h"
#include "common/model/pool/replication.h"
#include "proxy/core/departures.h"

void requests_init(struct core *core)
{
	freelist_init(&core->requests, sizeof(struct request));
	core->deferred.tail = &core->deferred.first;
}

void requests_fini(struct core *core)
{
	freelist_fini(&core->requests);
}

struct request *request_new_own(struct core *core, const struct op_info *info, struct frame bottom,
				struct slice head)
{
	struct request *req = request_new(core, info);
	req->bottom = bottom;
	req->start_us = core_now(core);
	req->head = head;
	req->via = lane_shared(2);
	req->outlives_client = true;
	return req;
}

static void request_on_unheeded(struct frame *f, struct request *req, const struct answer *a)
{
	(void)a;
	request_drop(f->owner, req);
}

struct frame request_unheeded(struct core *core)
{
	return (struct frame){ .reply = request_on_unheeded, .owner = core };
}

void request_leave_view(struct request *req)
{
	struct snapshot_view *view = req->view;
	req->view = NULL;
	if (view) view_unref(view);
}

void *request_new_state(struct request *req, size_t size, void (*fini)(struct request_state *))
{
	assert(!req->state);
	req->state = xcalloc(1, size);
	req->state->fini = fini;
	return req->state;
}

static __attribute__((cold, noinline)) void request_free_state(struct request_state *state)
{
	if (state->fini) state->fini(state);
	free(state);
}

static void request_free(struct core *core, struct request *req)
{
	if (req->sent_buf) buf_unref(req->sent_buf);
	if (req->state) request_free_state(req->state);
	if (req->out.head) outq_clear(&core->bufs, &req->out);
	struct snapshot_view *view = req->view;
	freelist_put(&core->requests, req);
	if (view) view_unref(view);
}

void request_keep_bytes(struct core *core, struct request *req)
{
	struct buf *before = req->sent_buf;
	if (req->body.n == 0) {
		const struct buf *in = req->head.n >= BUF_REF_MIN ? req->in : NULL;
		const bool is_inside =
		    in && req->head.p >= in->data && req->head.p < in->data + in->cap;
		req->sent_buf =
		    buf_hold(&core->bufs, is_inside ? req->in : NULL, req->head, &req->sent);
	} else {
		struct buf *b = req->sent_buf = buf_get(&core->bufs, req->head.n + req->body.n);
		memcpy(mempcpy(b->data, req->head.p, req->head.n), req->body.p, req->body.n);
		b->len = (uint32_t)(req->head.n + req->body.n);
		req->sent = (struct slice){ b->data, b->len };
	}
	req->head = req->sent;
	req->body = (struct slice){ 0 };
	req->in = req->sent_buf;
	if (before) buf_unref(before);
}

/* In doubt it is a store: a late delete would lose data there. */
static bool pool_is_known_cache(const struct server_pool *pool)
{
	const struct transition *t = pool->label_spec->transition;
	if (t != NULL) return !t->rules.storage;
	return pool->checks_labels && !pool->is_labelled && !pool_is_coordinated(pool->spec);
}

bool request_outlives_client(const struct request *req)
{
	if (req->outlives_client || req->unheard_bytes > 0 || req->retry_mode == RETRY_MODE_NONE)
		return true;
	return req->pool->codec->group(req->info) == OP_DELETE_LIKE &&
	       pool_is_known_cache(req->pool);
}

void request_drop(struct core *core, struct request *req)
{
	assert(req->flags & REQ_AWAITED);
	req->flags &= (uint8_t)~REQ_AWAITED;
	req->ends = NULL;
	if (!(req->flags & REQ_QUEUED)) {
		request_free(core, req);
		return;
	}
	/* Only the connection holds it now: what the client was to get is not needed. */
	if (req->out.head) outq_clear(&core->bufs, &req->out);
	if (req->watch) buf_unref(req->watch);
	req->watch = NULL;
}

void request_unqueue(struct core *core, struct request *req)
{
	assert(req->flags & REQ_QUEUED);
	req->flags &= (uint8_t)~REQ_QUEUED;
	if (req->flags & REQ_AWAITED) return;
	if (req->holds_departure) departure_unref(core, req->lane);
	request_free(core, req);
}

struct request *request_stand_in(struct core *core, struct request *req)
{
	struct request *other = request_new(core, req->info);
	other->flags = REQ_QUEUED | REQ_EXPIRED;
	other->dest_next = req->dest_next;
	other->pool = req->pool;
	other->view = req->view;
	other->view->refs++;
	other->start_us = req->start_us;
	other->deadline_us = req->deadline_us;
	other->queued_at = req->queued_at;
	other->unheard_bytes = req->unheard_bytes;
	other->sent = req->sent;
	if (req->sent_buf) other->sent_buf = buf_ref(req->sent_buf);
	req->flags &= (uint8_t) ~(REQ_QUEUED | REQ_EXPIRED);
	return other;
}

struct buf *answer_join(struct core *core, struct answer *a)
{
	if (!a->chain) return NULL;
	a->buf = outq_join(&core->bufs, a->chain, &a->bytes);
	a->chain = NULL;
	return a->buf;
}

static void request_fail_as(struct request *req, enum err e, const char *server,
			    struct request *in_doubt)
{
	request_trace(req, "request_fail", "%s, server %s", err_text(e), server ? server : "none");
	struct answer a = { .kind = REPLY_ERROR,
			    .err = e,
			    .server = server,
			    .was_down = req->was_down,
			    .in_doubt = in_doubt };
	struct core *core = req->view ? req->view->core : NULL;
	if (core && core->routes.on_failure_as_miss && req->info->access == OP_READ && req->pool &&
	    req->pool->limits.makes_misses)
		core->routes.on_failure_as_miss(core, req->lane);
	request_reply(req, &a);
}

void request_fail(struct request *req, enum err e, const char *server)
{
	request_fail_as(req, e, server, NULL);
}

void request_fail_in_doubt(struct request *req, enum err e, const char *server)
{
	request_fail_as(req, e, server, req);
}

void request_fail_later(struct core *core, struct request *req, enum err e, const char *server)
{
	/* While it is deferred the list holds it, as a connection would. */
	req->flags |= REQ_QUEUED;
	req->err = e;
	req->server = server;
	req->dest_next = NULL;
	*core->deferred.tail = req;
	core->deferred.tail = &req->dest_next;
}

void request_say_later(struct core *core, struct request *req, enum reply_kind kind,
		       struct slice text)
{
	/* Who merges replies compares them with what was sent. */
	struct buf *b = buf_get(&core->bufs, text.n + req->head.n);
	char *sent = mempcpy(b->data, text.p, text.n);
	memcpy(sent, req->head.p, req->head.n);
	req->sent = (struct slice){ sent, req->head.n };
	req->sent_buf = b;
	req->head = (struct slice){ b->data, text.n };
	req->said = (uint8_t)kind;
	req->said_hits = 0;
	request_fail_later(core, req, ERR_NONE, NULL);
}

/* What request_fail_later() or request_say_later() was called for. */
static void request_tell(struct request *req)
{
	struct answer a = { .bytes = req->head,
			    .kind = (enum reply_kind)req->said,
			    .hits = req->said_hits };
	if (req->err) request_fail(req, req->err, req->server);
	else request_reply(req, &a);
}

void requests_tell_deferred(struct core *core)
{
	while (core->deferred.first) {
		struct request *req = core->deferred.first;
		core->deferred.first = req->dest_next;
		if (!core->deferred.first) core->deferred.tail = &core->deferred.first;
		if (request_release(core, req)) request_tell(req);
	}
}

void request_keep_other_key(struct request *req)
{
	size_t n = req->key.n < NOTABLE_KEY_BYTES ? req->key.n : NOTABLE_KEY_BYTES;
	copy_short(req->kept_key, req->key.p, n);
}

void trace_line(const struct request *req, const char *function, const char *format, ...)
{
	static struct log_site here = { .file = __FILE_NAME__, .level = LOG_LEVEL_VERB };
	char text[512];
	va_list args;
	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	log_write(&here, "%p %s: %s", (const void *)req, function, text);
}
