#include "proxy/redis/results.h"

#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/resp_prefix.h"
#include "proxy/session/replies.h"

/* One for each queued command. They lie in the request's `out`, which has no other use until the
 * answer comes. */
struct expected {
	uint32_t pieces; /* commands that servers run for it */
	uint16_t id;
	uint16_t merge; /* enum op_merge */
};

static const struct slice too_few = SLICE("-ERR the server sent too few results\r\n");

static uint32_t pieces_of(const struct command *cmd)
{
	return cmd->info->route == OP_SPLIT ? cmd->key_count : 1;
}

void client_spread_transaction(struct core *core, const struct codec_limits *limits,
			       struct slice text, struct scratch *out)
{
	struct parser p = { .learnt = core->parser.learnt };
	struct command cmd;
	while (resp_next_command(&p, limits, &text, &cmd) && cmd.info->route != OP_REFUSED) {
		if (pieces_of(&cmd) == 1) scratch_puts(out, cmd.head);
		else
			for (uint32_t i = 0; i < cmd.key_count; i++)
				resp_encode_part(&cmd, &i, 1, out);
	}
	if (text.n > 0 || cmd.info->route == OP_REFUSED) scratch_clear(out);
	parser_fini(&p);
}

void client_expect_results(struct request *req, struct slice text, bool is_spread)
{
	const struct client_conn *c = req->bottom.owner;
	if (c->session.prefix_bytes == 0 && !is_spread) return;
	struct core *core = &c->worker->core;
	struct parser p = { .learnt = core->parser.learnt };
	struct command cmd;
	req->prefix_bytes = c->session.prefix_bytes;
	resp_next_command(&p, &req->pool->limits, &text, &cmd); /* MULTI */
	while (resp_next_command(&p, &req->pool->limits, &text, &cmd) &&
	       cmd.info->id != RESP_EXEC) {
		const struct expected e = { is_spread ? pieces_of(&cmd) : 1, cmd.info->id,
					    cmd.info->merge };
		outq_copy(&core->bufs, &req->out, &e, sizeof(e), BUF_SMALL);
	}
	parser_fini(&p);
}

/* Take the results of a command's pieces from *rest. If a piece has failed, so has the command. */
static void put_joined(struct scratch *out, const struct expected *e, struct slice *rest)
{
	const size_t begin = out->n;
	struct slice error = { 0 };
	int64_t sum = 0, number;
	size_t head;
	uint64_t count;
	if (e->merge == MERGE_ARRAY) resp_put_head(out, '*', e->pieces);
	for (uint32_t i = 0; i < e->pieces; i++) {
		const struct slice result = resp_next_value(rest);
		if (resp_is_error(result)) error = result.n > 0 ? result : too_few;
		else if (resp_integer(result, &number)) sum += number;
		else if (resp_array(result, &head, &count))
			scratch_put(out, result.p + head, result.n - head);
	}
	if (error.n > 0) {
		out->n = begin;
		scratch_puts(out, error);
	} else if (e->merge == MERGE_SUM) {
		resp_put_head(out, ':', (uint64_t)sum);
	} else if (e->merge == MERGE_OK) {
		scratch_puts(out, SLICE("+OK\r\n"));
	}
}

/* `rest`: the elements of the array that EXEC has returned. */
static void put_results(struct scratch *out, struct slice expected, struct slice rest,
			size_t prefix_bytes)
{
	struct expected e;
	resp_put_head(out, '*', expected.n / sizeof(e));
	for (size_t at = 0; at < expected.n; at += sizeof(e)) {
		memcpy(&e, expected.p + at, sizeof(e));
		if (rest.n == 0) scratch_puts(out, too_few);
		else if (e.pieces > 1) put_joined(out, &e, &rest);
		else resp_put_without_prefix(out, e.id, resp_next_value(&rest), prefix_bytes);
	}
}

void client_tell_results(struct request *req, const struct answer *a)
{
	if (req->out.bytes == 0) {
		client_on_answer(&req->bottom, req, a);
		return;
	}
	struct core *core = &((struct client_conn *)req->bottom.owner)->worker->core;
	struct answer told = *a;
	struct scratch text = { 0 };
	struct slice expected;
	size_t head;
	uint64_t count;
	struct buf *held = outq_join(&core->bufs, &req->out, &expected);
	struct buf *joined = answer_join(core, &told);
	outq_clear(&core->bufs, &req->out);
	if (!told.err && !resp_is_nil(told.bytes) && resp_array(told.bytes, &head, &count)) {
		put_results(&text, expected,
			    (struct slice){ told.bytes.p + head, told.bytes.n - head },
			    req->prefix_bytes);
		told.bytes = scratch_slice(&text);
		told.buf = NULL;
	}
	client_on_answer(&req->bottom, req, &told);
	scratch_fini(&text);
	if (joined) buf_unref(joined);
	buf_unref(held);
}
