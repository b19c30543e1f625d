#include "proxy/redis/transaction/results.h"

#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/resp_prefix.h"
#include "proxy/redis/transaction/queued_forms.h"
#include "proxy/session/replies.h"

/* One for each queued command. They lie in the request's `out`, which has no other use until the
 * answer comes. */
struct expected {
	uint32_t pieces; /* commands that servers run for it */
	uint16_t id;
	uint8_t merge;	     /* enum op_merge */
	uint8_t form;	     /* enum queued_form */
	uint32_t text_bytes; /* of the command, which follows; 0 for QUEUED_PLAIN */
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

void client_expect_results(struct request *req, const struct route *entry, struct slice text,
			   bool is_spread)
{
	struct client_conn *c = req->bottom.owner;
	struct core *core = &c->worker->core;
	struct parser p = { .learnt = core->parser.learnt };
	struct scratch form = { 0 };
	struct command cmd;
	req->prefix_bytes = c->session.prefix_bytes;
	resp_next_command(&p, &req->pool->limits, &text, &cmd); /* MULTI */
	while (resp_next_command(&p, &req->pool->limits, &text, &cmd) &&
	       cmd.info->id != RESP_EXEC) {
		struct expected e = { .pieces = is_spread ? pieces_of(&cmd) : 1,
				      .id = cmd.info->id,
				      .merge = cmd.info->merge,
				      .form = queued_form_of(entry, cmd.info) };
		scratch_clear(&form);
		if (e.form != QUEUED_PLAIN) {
			/* The result of HSCAN depends on the client's own cursor. */
			if (cmd.info->has_cursor) scratch_puts(&form, cmd.head);
			else queued_put_request(c, entry, &cmd, &form);
			c->holds |= HOLD_STEPS; /* the result may depend on the client's state */
		}
		e.text_bytes = (uint32_t)form.n;
		outq_copy(&core->bufs, &req->out, &e, sizeof(e), BUF_SMALL);
		if (form.n > 0) outq_copy(&core->bufs, &req->out, form.p, form.n, BUF_SMALL);
	}
	scratch_fini(&form);
	parser_fini(&p);
}

/* Cuts the next one off *all. Returns the text of its command. */
static struct slice next_expected(struct slice *all, struct expected *e)
{
	memcpy(e, all->p, sizeof(*e));
	const struct slice text = { all->p + sizeof(*e), e->text_bytes };
	*all = (struct slice){ text.p + text.n, all->n - sizeof(*e) - text.n };
	return text;
}

/* Take the results of a command's pieces from *rest. If a piece has failed, so has the command.
 * -TRYAGAIN promises that a write has not run, so it stands only if all pieces say it. */
static void put_joined(struct scratch *out, const struct request *req, const struct expected *e,
		       struct slice *rest)
{
	const struct op_info *info = &resp_command_at(e->id)->op;
	const size_t begin = out->n;
	bool may_have_run = false;
	struct slice error = { 0 }, result = { 0 };
	int64_t sum = 0, number;
	struct resp_cursor values;
	if (e->merge == MERGE_ARRAY) resp_put_head(out, '*', e->pieces);
	for (uint32_t i = 0; i < e->pieces; i++) {
		result = resp_next_value(rest);
		may_have_run |= !answer_says_try_again(ERR_NONE, result);
		if (resp_is_error(result)) error = result.n > 0 ? result : too_few;
		else if (resp_integer(result, &number)) sum += number;
		else if (resp_enter(result, &values)) scratch_puts(out, values.bytes);
	}
	if (error.n > 0) {
		out->n = begin;
		if (may_have_run && info->access != OP_READ &&
		    answer_says_try_again(ERR_NONE, error))
			req->pool->codec->encode_failure(info, ERR_UNCONFIRMED_PART, NULL,
							 req->pool->on_failure, 1, out);
		else scratch_puts(out, error);
	} else if (e->merge == MERGE_SUM) {
		resp_put_head(out, ':', (uint64_t)sum);
	} else if (e->merge == MERGE_OK) {
		scratch_puts(out, result);
	}
}

static void put_edited(struct scratch *out, const struct request *req, struct slice text,
		       struct slice result)
{
	struct parser p = { 0 };
	struct command cmd;
	if (resp_next_command(&p, &req->pool->limits, &text, &cmd))
		queued_put_result(req, &cmd, result, out);
	else scratch_puts(out, too_few);
	parser_fini(&p);
}

/* `rest`: the elements of the array that EXEC has returned. Appends an array with one element for
 * each command that servers have run. Returns the number of all commands. */
static uint32_t put_results(struct scratch *out, const struct request *req, struct slice expected,
			    struct slice rest)
{
	struct expected e;
	uint32_t count = 0, of_servers = 0;
	for (struct slice all = expected; all.n > 0; count++) {
		next_expected(&all, &e);
		of_servers += e.form != QUEUED_OWN;
	}
	resp_put_head(out, '*', of_servers);
	while (expected.n > 0) {
		const struct slice text = next_expected(&expected, &e);
		if (e.form == QUEUED_OWN) continue;
		if (rest.n == 0) scratch_puts(out, too_few);
		else if (e.pieces > 1) put_joined(out, req, &e, &rest);
		else if (e.form == QUEUED_EDITED)
			put_edited(out, req, text, resp_next_value(&rest));
		else resp_put_without_prefix(out, e.id, resp_next_value(&rest), req->prefix_bytes);
	}
	return count;
}

static void run_own(struct client_conn *c, const struct op_info *exec, struct slice text)
{
	const struct route *entry = worker_entry(c->worker, c->listener);
	struct parser p = { 0 };
	struct command cmd;
	if (!entry || entry->pool->codec->protocol != PROTOCOL_REDIS ||
	    !resp_next_command(&p, &entry->pool->limits, &text, &cmd))
		client_say(c, exec, SLICE("-ERR the pool of this client has changed\r\n"));
	else if (cmd.info->route == OP_REFUSED) client_say(c, cmd.info, cmd.error);
	else c->worker->hooks->answer_local(c, entry, &cmd);
	parser_fini(&p);
}

/* The client is held, so nothing comes between these replies. The request answers with the head of
 * the array, and each element follows as a reply of its own. */
static void tell_with_own(struct request *req, uint32_t count, struct slice expected,
			  struct slice results)
{
	struct client_conn *c = req->bottom.owner;
	const struct op_info *exec = &resp_command_at(RESP_EXEC)->op;
	struct scratch head = { 0 };
	struct expected e;
	resp_put_head(&head, '*', count);
	c->gets_results = true;
	client_on_answer(&req->bottom, req,
			 &(struct answer){ .bytes = scratch_slice(&head), .kind = REPLY_HIT });
	while (expected.n > 0) {
		const struct slice text = next_expected(&expected, &e);
		if (e.form == QUEUED_OWN) run_own(c, exec, text);
		else client_say(c, exec, resp_next_value(&results));
	}
	scratch_fini(&head);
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
	struct resp_cursor results = { 0 };
	uint32_t all = 0;
	struct buf *held = outq_join(&core->bufs, &req->out, &expected);
	struct buf *joined = answer_join(core, &told);
	outq_clear(&core->bufs, &req->out);
	if (!told.err && resp_enter(told.bytes, &results)) {
		all = put_results(&text, req, expected, results.bytes);
		told.bytes = scratch_slice(&text);
		told.buf = NULL;
		resp_enter(told.bytes, &results);
	}
	if (all > results.left) tell_with_own(req, all, expected, results.bytes);
	else client_on_answer(&req->bottom, req, &told);
	scratch_fini(&text);
	if (joined) buf_unref(joined);
	buf_unref(held);
}
