#include "proxy/memcached/long_read.h"

#include "common/proto/memcached/codec_mc.h"
#include "proxy/routes/multi.h"
#include "proxy/session/replies.h"

enum {
	LONG_READ_KEYS = 1000, /* the most that servers are asked for at a time */
	FIRST_KEYS = 32,       /* until a reply shows how large the values are */
	GROWTH = 8,	       /* a batch has at most so many times the keys of the one before */
	BATCH_BYTES = 4 * 1024 * 1024,
};

struct long_read {
	struct buf *memory; /* this struct, and the request's line behind it */
	const struct op_info *info;
	struct slice words[2]; /* before the keys: the verb, and the lifetime of `gat` */
	uint32_t word_count;
	struct slice keys; /* still to be asked for, each with a blank in front */
	uint32_t batch_keys;
	size_t value_bytes; /* on average, in the last batch that found any */
	size_t line_bytes;  /* a batch with so many bytes of keys gets no more */
};

void client_end_long_read(struct client_conn *c)
{
	if (c->long_read) buf_unref(c->long_read->memory);
	c->long_read = NULL;
}

/* Assume that all keys of the next batch are found, with values as large as these. */
static void size_next_batch(struct long_read *r, const struct answer *a)
{
	uint64_t keys = r->batch_keys * GROWTH;
	if (a->hits > 0) r->value_bytes = a->bytes.n / a->hits;
	if (keys * r->value_bytes > BATCH_BYTES) keys = BATCH_BYTES / r->value_bytes + 1;
	if (a->err == ERR_NOMEM || a->err == ERR_REPLY_TOO_LARGE) keys = r->batch_keys / GROWTH + 1;
	r->batch_keys = keys < LONG_READ_KEYS ? (uint32_t)keys : LONG_READ_KEYS;
}

/* An error takes the place of END, and ends the read. */
static void batch_on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	struct client_conn *c = f->owner;
	struct answer told = *a;
	if (client_must_drop_reply(c, req, a))
		told = (struct answer){ .kind = REPLY_ERROR, .err = ERR_NOMEM };
	struct buf *joined = answer_join(&c->worker->core, &told);
	const bool failed = told.err ? !mc_failure_is_miss(told.err, req->pool->spec->on_error)
				     : told.kind == REPLY_ERROR;
	size_next_batch(c->long_read, &told);
	if (failed || c->long_read->keys.n == 0) client_end_long_read(c);
	else if (told.err) req->flags |= REQ_NOREPLY; /* all are misses */
	else told.bytes.n -= strlen("END\r\n");
	client_on_answer(f, req, &told);
	if (joined) buf_unref(joined);
}

/* `rest` begins with a blank. */
static struct slice take_word(struct slice *rest)
{
	const char *word = rest->p + 1, *end = rest->p + rest->n;
	const char *next = memchr(word, ' ', rest->n - 1);
	if (!next) next = end;
	*rest = (struct slice){ next, (size_t)(end - next) };
	return (struct slice){ word, (size_t)(next - word) };
}

static void send_batch(struct client_conn *c, const struct route *entry)
{
	struct long_read *r = c->long_read;
	struct slice argv[2 + LONG_READ_KEYS] = { r->words[0], r->words[1] };
	struct command cmd = {
		.info = r->info, .argv = argv, .first_key = r->word_count, .key_step = 1
	};
	const size_t before = r->keys.n;
	while (cmd.key_count < r->batch_keys && r->keys.n > 0 && before - r->keys.n < r->line_bytes)
		argv[cmd.first_key + cmd.key_count++] = take_word(&r->keys);
	r->batch_keys = cmd.key_count;
	cmd.argc = cmd.first_key + cmd.key_count;
	cmd.key = command_key(&cmd, 0);

	struct scratch head = { 0 };
	for (uint32_t i = 0; i < cmd.argc; i++) {
		scratch_puts(&head, argv[i]);
		scratch_puts(&head, i + 1 < cmd.argc ? SLICE(" ") : SLICE("\r\n"));
	}
	cmd.head = scratch_slice(&head);
	struct request *req = client_request(c, entry, &cmd, NULL);
	req->bottom.reply = batch_on_answer;
	multi_send(&c->worker->core, entry, req, &cmd);
	scratch_fini(&head);
}

bool client_begin_long_read(struct client_conn *c, const struct route *entry,
			    const struct command *cmd)
{
	const bool is_gat = cmd->first_key == 2;
	if (cmd->info->merge != MERGE_VALUES || (cmd->key_count <= LONG_READ_KEYS && !is_gat))
		return false;
	struct buf *memory = buf_get(&c->worker->core.bufs, sizeof(struct long_read) + cmd->head.n);
	struct long_read *r = (struct long_read *)memory->data;
	char *line = memory->data + sizeof(*r);
	const size_t n = cmd->head.n - strlen("\r\n");
	line[0] = ' ';
	memcpy(line + 1, cmd->head.p, n);
	*r = (struct long_read){ .memory = memory,
				 .info = cmd->info,
				 .keys = { line, n + 1 },
				 .batch_keys = FIRST_KEYS };
	while (r->word_count < cmd->first_key) r->words[r->word_count++] = take_word(&r->keys);
	c->long_read = r;
	r->line_bytes = is_gat ? LONG_READ_BYTES - MC_KEY_MAX : SIZE_MAX;
	client_pause(c);
	send_batch(c, entry);
	return true;
}

void client_continue_long_read(struct client_conn *c)
{
	if (c->last || c->out.bytes > 0) return;
	const struct route *entry = worker_entry(c->worker, c->listener);
	if (entry && entry->pool->codec->protocol == PROTOCOL_MEMCACHED) {
		send_batch(c, entry);
		return;
	}
	client_say(c, c->long_read->info, SLICE("SERVER_ERROR the pool was removed\r\n"));
	client_end_long_read(c);
}
