#include "proxy/redis/tracking/foreseen_writes.h"

#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/lua/scripts.h"
#include "proxy/redis/tracking/broadcast.h"
#include "proxy/redis/tracking/invalidations.h"
#include "proxy/redis/tracking/key_servers.h"
#include "proxy/redis/tracking/own_writes.h"
#include "proxy/redis/tracking/read_keys.h"
#include "proxy/session/replies.h"

enum { WORDS_MAX = 64, COMMAND_MAX_BYTES = 4096, WORDS_BEFORE_VERB = 4 };

struct foresight_question {
	struct worker *worker;
	uint32_t client;
	uint64_t number;
};

/* True for the writes that foresee_write.lua can predict. */
static bool can_be_foreseen(const struct command *cmd)
{
	static const uint16_t ids[] = { RESP_INCR,    RESP_INCRBY, RESP_DECR,  RESP_DECRBY,
					RESP_APPEND,  RESP_HSET,   RESP_HMSET, RESP_HDEL,
					RESP_HINCRBY, RESP_LPUSH,  RESP_RPUSH, RESP_LPOP,
					RESP_RPOP,    RESP_SADD,   RESP_SREM,  RESP_ZADD,
					RESP_ZREM };
	for (size_t i = 0; i < sizeof(ids) / sizeof(ids[0]); i++)
		if (cmd->info->id == ids[i])
			return cmd->info->route == OP_KEY && cmd->argc <= WORDS_MAX &&
			       cmd->consumed <= COMMAND_MAX_BYTES;
	return false;
}

/* Returns the link that will report the write. Returns NULL if the client does not have the key
 * cached, or if more than one server would report the write. */
static struct report_link *reporting_link(const struct tracking *t, const struct route *entry,
					  struct slice key)
{
	struct worker *w = t->client->worker;
	struct dest *dests[KEY_SERVERS_MAX];
	if (key_servers_find(w->core.view, entry, key, dests) != 1) return NULL;
	if (!t->mode.is_broadcast)
		return read_keys_has(t, key, false) ? trackers_link(&w->trackers, dests[0]) : NULL;
	const struct server_copy *instance = dests[0]->server->copy;
	if ((instance && instance->replica_count > 0) ||
	    !key_prefixes_match(&t->prefixes, key_behind(key, t->client->session.prefix_bytes)))
		return NULL;
	return broadcast_link_to(t, dests[0]);
}

static void on_foresight(void *ctx, const struct server_answer *a)
{
	const struct foresight_question question = *(struct foresight_question *)ctx;
	struct tracking *t = tracking_find(question.worker, question.client);
	struct resp_cursor parts;
	free(ctx);
	if (!t || t->foresight.step != FORESIGHT_ASKED || t->foresight.number != question.number)
		return;
	t->foresight.step = FORESIGHT_NONE;
	client_look_again(t->client);
	if (a->why || !resp_enter(a->bytes, &parts) || parts.left != 2) return;
	t->foresight.state = own_writes_digest(resp_text(resp_next(&parts)));
	t->foresight.reply = own_writes_digest(resp_text(resp_next(&parts)));
	t->foresight.step = FORESIGHT_KNOWN;
}

static void ask(struct tracking *t, const struct report_link *l, const struct command *cmd)
{
	struct slice words[WORDS_BEFORE_VERB + WORDS_MAX] = { SLICE("EVAL_RO"),
							      slice_of(lua_foresee_write),
							      SLICE("1"), command_key(cmd, 0),
							      slice_of(cmd->info->name) };
	struct foresight_question *question = xmalloc(sizeof(*question));
	size_t count = WORDS_BEFORE_VERB + 1;
	for (uint32_t i = 2; i < cmd->argc; i++) words[count++] = cmd->argv[i];
	*question = (struct foresight_question){ t->client->worker, t->id, ++t->foresight.number };
	t->foresight.step = FORESIGHT_ASKED;
	t->foresight.due_us = tracking_now(t) + report_link_wait_us(l->dest->pool);
	server_conn_ask_words(l->conn, on_foresight, question, words, count);
}

void foreseen_writes_prepare(struct tracking *t, const struct route *entry,
			     const struct command *cmd)
{
	t->foresight.step = FORESIGHT_NONE;
	if (!t->mode.skips_own || t->client->last || t->client->session.in_transaction ||
	    t->client->session.server_database != 0 || !can_be_foreseen(cmd))
		return;
	const struct report_link *l = reporting_link(t, entry, command_key(cmd, 0));
	if (l && l->is_ready) ask(t, l, cmd);
}

/* The write also waits until own_writes.c has finished checking earlier writes. Such a check reads
 * the key to find out whether another client has changed the key. If this write ran before that
 * read, it could hide the other client's change. */
uint64_t foreseen_writes_awaited_until(const struct tracking *t)
{
	const struct foresight *f = &t->foresight;
	const bool waits =
	    f->step == FORESIGHT_ASKED || (f->step == FORESIGHT_KNOWN && t->open_checks > 0);
	return waits ? f->due_us : 0;
}

bool foreseen_writes_begin(struct tracking *t, const struct command *cmd)
{
	struct foresight *f = &t->foresight;
	if (f->step != FORESIGHT_KNOWN || t->open_checks > 0) return false;
	f->step = FORESIGHT_BEGUN;
	f->prefix_bytes = t->client->session.prefix_bytes;
	scratch_clear(&f->key);
	scratch_puts(&f->key, command_key(cmd, 0));
	own_writes_record_state(t, command_key(cmd, 0), f->state);
	tracking_mark_due(t);
	return true;
}

static void invalidate(struct tracking *t)
{
	const struct slice key = scratch_slice(&t->foresight.key);
	own_writes_forget(t, key);
	if (t->mode.is_on)
		invalidate_key(t, key_behind(key, t->foresight.prefix_bytes),
			       INVALIDATION_REPORTED);
}

static void on_reply(struct frame *f, struct request *req, const struct answer *a)
{
	struct tracking *t = tracking_of(f->owner);
	if (t && (a->err || own_writes_digest(a->bytes) != t->foresight.reply)) invalidate(t);
	client_on_answer(f, req, a);
}

/* The client had no request in flight before the write, so the write is its oldest request. */
void foreseen_writes_watch_reply(struct tracking *t)
{
	if (t->foresight.step != FORESIGHT_BEGUN) return;
	struct request *req = t->client->last ? t->client->last->client_next : NULL;
	t->foresight.step = FORESIGHT_NONE;
	if (req && req->bottom.reply == client_on_answer) req->bottom.reply = on_reply;
	else invalidate(t);
}
