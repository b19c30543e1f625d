#include "proxy/core/request.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <xxhash.h>

#include "common/base/log.h"
#include "common/proto/memcached/codec_mc.h"

void requests_init(struct core *core)
{
	freelist_init(&core->requests, sizeof(struct request));
	core->deferred_tail = &core->deferred;
}

void requests_fini(struct core *core)
{
	free(core->samples);
	freelist_fini(&core->requests);
}

void request_leave_view(struct request *req)
{
	struct snapshot_view *view = req->view;
	req->view = NULL;
	if (view) view_unref(view);
}

static void request_free(struct core *core, struct request *req)
{
	if (req->sent_buf) buf_unref(req->sent_buf);
	if (req->out.head) outq_clear(&core->bufs, &req->out);
	struct snapshot_view *view = req->view;
	freelist_put(&core->requests, req);
	if (view) view_unref(view);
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
	if (!(req->flags & REQ_AWAITED)) request_free(core, req);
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
	*core->deferred_tail = req;
	core->deferred_tail = &req->dest_next;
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
	request_fail_later(core, req, ERR_NONE, NULL);
}

/* What request_fail_later() or request_say_later() was called for. */
static void request_tell(struct request *req)
{
	struct answer a = { .bytes = req->head, .kind = (enum reply_kind)req->said };
	if (req->err) request_fail(req, req->err, req->server);
	else request_reply(req, &a);
}

void requests_tell_deferred(struct core *core)
{
	while (core->deferred) {
		struct request *req = core->deferred;
		core->deferred = req->dest_next;
		if (!core->deferred) core->deferred_tail = &core->deferred;
		if (req->flags & REQ_AWAITED) {
			req->flags &= (uint8_t)~REQ_QUEUED;
			request_tell(req);
		} else {
			request_unqueue(core, req);
		}
	}
}

const struct route *view_pool_root(const struct snapshot_view *v, const char *pool)
{
	for (uint32_t i = 0; i < v->pool_count; i++)
		if (strcmp(v->pools[i].spec->name, pool) == 0) return v->pools[i].root;
	return NULL;
}

/* --- following one request ----------------------------------------------------------------- */

void trace_set(struct core *core, struct trace *t)
{
	struct trace *old = core->trace;
	core->trace = t;
	core->traces |= t != NULL;
	if (!old || __atomic_sub_fetch(&old->refs, 1, __ATOMIC_ACQ_REL) > 0) return;
	free(old->key);
	free(old);
}

static bool trace_is_of(const struct trace *t, const char *client, const struct command *cmd)
{
	size_t n = strlen(t->client);
	struct slice key = { t->key, t->key_bytes };
	if (n > 0 && (strncmp(client, t->client, n) != 0 || (client[n] != 0 && client[n] != ':')))
		return false;
	bool found = !t->key || slice_eq(cmd->key, key);
	for (uint32_t i = 1; i < cmd->key_count && !found; i++)
		found = slice_eq(command_key(cmd, i), key);
	return found;
}

/* Is there a wish for this request? It counts if so. */
static bool trace_takes(struct core *core, const char *client, const struct command *cmd)
{
	struct trace *t = core->trace;
	if (!t || !trace_is_of(t, client, cmd)) return false;
	uint32_t left = __atomic_load_n(&t->left, __ATOMIC_RELAXED);
	while (left > 0 && !__atomic_compare_exchange_n(&t->left, &left, left - 1, true,
							__ATOMIC_RELAXED, __ATOMIC_RELAXED)) {
	}
	if (left <= 1) trace_set(core, NULL);
	return left > 0;
}

bool trace_begin(struct core *core, struct request *req, uint32_t id, const char *client)
{
	const struct command *cmd = req->cmd;
	if (!log_on(LOG_LEVEL_VERB) && !trace_takes(core, client, cmd)) return false;
	req->flags |= REQ_TRACED;
	trace_line(req, "client_on_read", "from client %u, %s", id, client);
	trace_line(req, "codec->parse_request", "%s, %u keys, %zu bytes, first key '%.*s'",
		   cmd->info->name, cmd->key_count, cmd->consumed,
		   cmd->key.n > 250 ? 250 : (int)cmd->key.n, cmd->key.p);
	trace_line(req, "request_start", "pool %s", req->pool->spec->name);
	trace_line(req, "route_send", "%s", req->pool->root->type->name);
	return true;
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

/* --- slow requests ------------------------------------------------------------------------- */

void request_keep_other_key(struct request *req)
{
	size_t n = req->key.n < NOTABLE_KEY_BYTES ? req->key.n : NOTABLE_KEY_BYTES;
	copy_short(req->kept_key, req->key.p, n);
}

/* The first key in what a memcached server was sent: "get KEY ...", but "gat SECONDS KEY ...". */
static struct slice request_sent_key(const struct request *req)
{
	const char *p = req->sent.p, *end = p + req->sent.n;
	for (int skip = strncmp(req->info->name, "gat", 3) == 0 ? 2 : 1; skip > 0 && p < end;
	     skip--) {
		p = memchr(p, ' ', (size_t)(end - p));
		p = p ? p + 1 : end;
	}
	return (struct slice){ p, (size_t)(mc_span(p, end) - p) };
}

static struct noted_key request_noted_key(const struct request *req)
{
	if (req->sent.n > 0 && req->pool->codec->protocol == PROTOCOL_MEMCACHED)
		return noted_key(request_sent_key(req));
	return noted_key((struct slice){ req->kept_key, req->key.n });
}

/* When a server stalls, thousands of requests are slow: no printing here. */
void request_note_slow(struct core *core, const struct request *req, const struct answer *a,
		       const struct net_addr *client, const char *name)
{
	const struct stats_pool *stats = req->pool->stats;
	uint64_t took_us = core_now(core) - req->start_us;
	struct slow_request r = { .at_ms = clock_wall_us() / 1000,
				  .took_us = took_us,
				  .server_us = took_us - req->waited_us,
				  .info = req->info,
				  .err = a->err,
				  .key_count = req->key_count,
				  .key = request_noted_key(req),
				  .client = *client };
	if (a->server) strlcpy(r.server, a->server, sizeof(r.server));
	if (name) strlcpy(r.client_name, name, sizeof(r.client_name));
	metric_add(&stats->slots[core->index].m[POOL_slow_requests], 1);
	notable_add_slow(stats->notable, &r);
}

/* --- hot keys ------------------------------------------------------------------------------ */

enum {
	SAMPLES_MAX = 128,
	SAMPLE_US = 50000, /* from one sample to the next, at least */
	/* Clients often send the same requests in the same order. So it is not always the first
	 * that has come that is looked at. */
	SAMPLE_SKIP_MAX = 16,
	SAMPLE_KEYS = 8, /* of one request */
};

/* Keys that were sampled in this second. */
struct samples {
	uint32_t count;
	struct notable *pools[SAMPLES_MAX];
	struct hot_key keys[SAMPLES_MAX];
};

void request_sample(struct core *core, const struct request *req)
{
	const struct command *cmd = req->cmd;
	if (core->now_us < core->sample_us || cmd->key_count == 0) return;
	if (core->sample_skip > 0) {
		core->sample_skip--;
		return;
	}
	core->sample_us = core->now_us + SAMPLE_US;
	core->sample_skip = (uint32_t)(core_random(core) % SAMPLE_SKIP_MAX);
	core->inspects = core->traces;
	if (!core->samples) core->samples = xcalloc(1, sizeof(*core->samples));
	struct samples *s = core->samples;
	/* Of many keys some stand for all. */
	uint32_t each = (cmd->key_count + SAMPLE_KEYS - 1) / SAMPLE_KEYS;
	for (uint32_t i = (uint32_t)(core_random(core) % each); i < cmd->key_count; i += each) {
		if (s->count == SAMPLES_MAX) return;
		struct slice key = i == 0 ? cmd->key : command_key(cmd, i);
		s->pools[s->count] = req->pool->stats->notable;
		s->keys[s->count++] = (struct hot_key){ .hash = XXH3_64bits(key.p, key.n),
							.count = each,
							.key = noted_key(key) };
	}
}

void samples_hand_over(struct core *core)
{
	struct samples *s = core->samples;
	uint32_t begin = 0;
	if (!s) return;
	for (uint32_t i = 1; i <= s->count; i++) {
		if (i < s->count && s->pools[i] == s->pools[begin]) continue;
		notable_add_hot(s->pools[begin], &s->keys[begin], i - begin, core_now(core));
		begin = i;
	}
	s->count = 0;
}
