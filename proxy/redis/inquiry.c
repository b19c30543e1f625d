#include "proxy/redis/inquiry.h"

#include "common/proto/redis/redis_replies.h"
#include "common/proto/redis/resp_commands.h"
#include "proxy/redis/gather.h"
#include "proxy/redis/info.h"
#include "proxy/redis/leaves.h"
#include "proxy/routes/multi_all.h"
#include "proxy/session/holds.h"
#include "proxy/session/replies.h"
#include "proxy/stats/faults.h"

enum {
	INQUIRY_MS = 1000,	     /* after that, servers that were not asked yet are left out */
	INFO_BYTES_MAX = 256 * 1024, /* of one server; a longer reply is left out */
	CONFIG_BYTES_MAX = 32 * 1024,
};

/* The proxy has made its part of the answer, and asks one server after the other for theirs. Those
 * that are down are left out. */
struct inquiry {
	struct request_state base;
	const struct route *entry;
	uint32_t server;	  /* which one comes next */
	const struct route *leaf; /* the one that was asked last */
	bool counts_keys;	  /* it has answered INFO, and is asked for its keys now */
	struct buf *command, *own, *replies;
};

static void inquiry_fini(struct request_state *state)
{
	struct inquiry *s = (struct inquiry *)state;
	buf_unref(s->command);
	buf_unref(s->own);
	buf_unref(s->replies);
}

static struct inquiry *inquiry_of(const struct request *req)
{
	return (struct inquiry *)req->state;
}

/* A server that loads its data cannot tell its label, so it gets no request, not even INFO. If all
 * servers have refused us for that reason, correct the proxy's own part of the reply. */
static void note_loading(const struct server_pool *pool, struct scratch *reply)
{
	const struct slice loading = redis_info_field(scratch_slice(reply), SLICE("loading"));
	if (loading.n != 1 || pool->spec->server_count == 0) return;
	for (uint32_t i = 0; i < pool->spec->server_count; i++)
		if (faults_last_refusal(pool->servers[i].stats) != FAULT_LOADING) return;
	reply->p[loading.p - reply->p] = '1';
}

static void inquiry_end(struct request *req)
{
	const struct client_conn *c = req->bottom.owner;
	const struct inquiry *s = inquiry_of(req);
	struct scratch text = { 0 };
	struct local_told told = {
		.info = req->info,
		.pool = req->pool->spec,
		.own = buf_slice(s->own),
		.replies = buf_slice(s->replies),
		.resp = req->via.dialect,
		/* Servers count the keys of all databases that are prefixes together. */
		.database = c->session.prefix_bytes ? 0 : c->session.database,
	};
	local_redis_complete(&told, &text);
	if (told.replies.n == 0) note_loading(req->pool, &text);
	client_end_walk(req, &(struct answer){ .bytes = scratch_slice(&text), .kind = REPLY_HIT });
	scratch_fini(&text);
}

static void inquiry_send(struct request *req, struct slice head)
{
	req->top = &req->bottom;
	req->head = head;
	req->deadline_us = 0; /* the pool's: another one would hold up, or blame, the server */
	route_send(inquiry_of(req)->leaf, req);
}

static void inquiry_ask(struct request *req, const struct route *leaf)
{
	struct inquiry *s = inquiry_of(req);
	s->leaf = leaf;
	s->counts_keys = false;
	inquiry_send(req, buf_slice(s->command));
}

/* The section Keyspace counts our own keys, too. DBSIZE does not. False: nothing was asked. */
static bool inquiry_count_keys(struct request *req, struct slice reply)
{
	struct inquiry *s = inquiry_of(req);
	struct info_database db;
	if (s->counts_keys || req->info->local != LOCAL_INFO || !all_has_own_keys(s->leaf->pool) ||
	    !redis_info_next_database(&reply, &db))
		return false;
	struct scratch head = { 0 };
	all_put_command(s->leaf->pool, &resp_command_at(RESP_DBSIZE)->op, SLICE(""), &head);
	s->counts_keys = true;
	inquiry_send(req, scratch_slice(&head));
	scratch_fini(&head);
	return true;
}

static void inquiry_on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	struct core *core = &((struct client_conn *)f->owner)->worker->core;
	size_t most = req->info->local == LOCAL_INFO ? INFO_BYTES_MAX : CONFIG_BYTES_MAX;
	if (!a->err && a->kind != REPLY_ERROR && a->bytes.n <= most) {
		buf_append(&inquiry_of(req)->replies, a->bytes);
		if (inquiry_count_keys(req, a->bytes)) return;
	}
	/* After a timeout it still stands in the queue of a connection, and can go nowhere else. */
	bool over =
	    req->flags & REQ_QUEUED || core_now(core) >= req->start_us + INQUIRY_MS * 1000ull;
	const struct route *next =
	    over ? NULL : leaf_next_up(inquiry_of(req)->entry, req->view, &inquiry_of(req)->server);
	if (next) inquiry_ask(req, next);
	else inquiry_end(req);
}

bool inquiry_begin(struct client_conn *c, const struct route *entry, const struct command *cmd,
		   struct scratch *own)
{
	struct core *core = &c->worker->core;
	uint32_t next = 0;
	const struct route *first = leaf_next_up(entry, core->view, &next);
	if (!first) {
		note_loading(entry->pool, own);
		return false;
	}
	struct request *req = client_request(c, entry, cmd, NULL);
	c->holds |= HOLD_WALK; /* CONFIG SET must not overtake it */
	req->bottom.reply = inquiry_on_answer;
	req->retry_mode = RETRY_MODE_ONE_TRY;
	req->body = (struct slice){ 0 };
	struct inquiry *s = request_new_state(req, sizeof(*s), inquiry_fini);
	s->entry = entry;
	s->server = next;
	s->command = buf_of(&core->bufs, cmd->head);
	s->own = buf_of(&core->bufs, scratch_slice(own));
	s->replies = buf_get(&core->bufs, BUF_SMALL);
	inquiry_ask(req, first);
	return true;
}
