#include "proxy/redis/transaction/transaction.h"

#include "common/proto/redis/codec_resp.h"
#include "proxy/redis/all_servers.h"
#include "proxy/redis/built_names.h"
#include "proxy/redis/server_database.h"
#include "proxy/redis/transaction/key_tags.h"
#include "proxy/redis/transaction/queued.h"
#include "proxy/redis/transaction/queued_forms.h"
#include "proxy/redis/transaction/results.h"
#include "proxy/redis/transaction/watch.h"
#include "proxy/redis/transaction/watched_exec.h"
#include "proxy/redis/used_databases.h"
#include "proxy/routes/late_parts.h"
#include "proxy/routes/moving/dual.h"
#include "proxy/routes/moving/dual_redis.h"
#include "proxy/routes/multi.h"
#include "proxy/session/holds.h"
#include "proxy/session/replies.h"
#include "proxy/shared/scripts.h"

static void refuse(struct client_conn *c, const struct command *cmd, const char *why)
{
	struct scratch text = { 0 };
	scratch_printf(&text,
		       "-ERR '%s' cannot be part of a transaction through this proxy: %s\r\n",
		       cmd->info->name, why);
	client_spoil_transaction(c);
	client_say(c, cmd->info, scratch_slice(&text));
	scratch_fini(&text);
}

/* `exec` is a refused EXEC. */
static void abort_exec(struct client_conn *c, const struct command *exec)
{
	const size_t code_bytes = strlen("-ERR ");
	struct scratch text = { 0 };
	scratch_puts(&text, SLICE("-EXECABORT Transaction discarded because of: "));
	scratch_put(&text, exec->error.p + code_bytes, exec->error.n - code_bytes);
	client_say(c, exec->info, scratch_slice(&text));
	scratch_fini(&text);
	client_end_transaction(c);
	client_end_guard(c);
}

static void note_slot(struct transaction *t, struct slice key)
{
	const uint16_t slot = (uint16_t)(1 + slot_of_key(key));
	if (t->slot == 0) t->slot = slot;
	t->has_other_slot |= slot != t->slot;
}

static void note_slots(struct transaction *t, const struct command *cmd)
{
	t->has_shard_channel |= cmd->info->id == RESP_SPUBLISH;
	if (cmd->info->id == RESP_SPUBLISH) note_slot(t, cmd->argv[1]);
	for (uint32_t i = 0; i < cmd->key_count; i++) note_slot(t, command_key(cmd, i));
}

/* No part of a transaction goes where its shard channel is, unless all its keys are there. */
static bool publishes_elsewhere(const struct client_conn *c)
{
	struct transaction *t = c->transaction;
	if (!t || !t->has_shard_channel) return false;
	for (uint32_t i = 0; c->guard && i < c->guard->count; i++) {
		struct slice keys = scratch_slice(&c->guard->servers[i].keys);
		if (keys.n > 0) note_slot(t, resp_text(resp_next_value(&keys)));
	}
	return t->has_other_slot;
}

static void queue(struct client_conn *c, const struct route *entry, const struct command *cmd)
{
	const struct codec_limits *limits = &entry->pool->limits;
	struct transaction *t = transaction_of(c);
	if (cmd->info->route == OP_REFUSED && resp_is(cmd->argv[0], "exec")) {
		abort_exec(c, cmd);
	} else if (cmd->info->route == OP_REFUSED) {
		client_spoil_transaction(c);
		client_say(c, cmd->info, cmd->error);
	} else if (cmd->info->id == RESP_CLIENT_TRACKING && resp_is(cmd->argv[2], "on")) {
		refuse(c, cmd, "it changes the connection");
	} else if (queued_refusal(c, entry, cmd->info)) {
		refuse(c, cmd, queued_refusal(c, entry, cmd->info));
	} else if (cmd->info->route == OP_ALL && client_all_refuse_queued(c, entry, cmd)) {
		client_spoil_transaction(c);
	} else if (t->text->len + cmd->head.n > limits->request_max_bytes ||
		   t->keys + cmd->key_count > limits->args_max) {
		refuse(c, cmd, "the transaction would be larger than a request may be");
	} else if (core_is_short(&c->worker->core, cmd->head.n, SHORTAGE_ALL)) {
		refuse(c, cmd, "memory_max is reached");
	} else {
		t->for_all |= queued_needs_one_server(cmd->info);
		t->has_forms |= queued_form_of(entry, cmd->info) != QUEUED_PLAIN;
		t->splits |= cmd->info->route == OP_SPLIT && cmd->key_count > 1;
		t->selects |= cmd->info->id == RESP_SELECT;
		t->names_databases |= command_names_database(cmd);
		t->announces |= late_parts_announces(cmd->info);
		if (entry->pool->slots) note_slots(t, cmd);
		t->commands++;
		t->keys += cmd->key_count;
		if (!t->spoiled) transaction_add_text(t, cmd->head);
		if (cmd->info->scripts) {
			scripts_expect(c->worker->core.scripts);
			built_names_count(c, cmd);
		}
		client_say(c, cmd->info, SLICE("+QUEUED\r\n"));
	}
}

/* Each part is a transaction of its own. If both rings have all keys at one server, there are no
 * parts. */
static bool must_part(struct core *core, const struct route *entry, struct slice text)
{
	struct command cmd;
	/* A pool that is fenced has another root, and refuses it in any case. */
	if (!entry->pool->in_transition || core->view->snapshot->fenced) return true;
	return resp_read_transaction(&core->parser, &entry->pool->limits, text, RESP_TRANSACTION,
				     &cmd) &&
	       !dual_redis_have_one_owner(entry, core->view, &cmd);
}

/* The server has answered every command, and EXEC last: that is what the client waits for. */
static void on_result(struct frame *f, struct request *req, const struct answer *a)
{
	struct core *core = &((struct client_conn *)f->owner)->worker->core;
	struct answer result = *a;
	if (!a->err && !a->chain) result.bytes = resp_exec_result(req->sent, a->bytes);
	/* With others behind it, this is the answer to MULTI itself. */
	if (!a->err && resp_is_error(a->bytes) && result.bytes.n < a->bytes.n) {
		scratch_clear(&core->text);
		scratch_printf(
		    &core->text,
		    "-EXECABORT the server refuses MULTI, so it ran these commands one by "
		    "one: %.*s",
		    (int)result.bytes.n - 1, result.bytes.p + 1);
		result.bytes = scratch_slice(&core->text);
		result.buf = NULL;
	}
	if (a->err == ERR_CROSS_SLOT)
		result = (struct answer){ .kind = REPLY_ERROR,
					  .bytes = transaction_cross_slot(req->pool) };
	client_tell_results(req, &result);
}

static void run(struct client_conn *c, const struct route *entry, const struct command *exec)
{
	struct core *core = &c->worker->core;
	struct transaction *t = c->transaction;
	struct command cmd;
	transaction_add_text(t, resp_exec);
	const struct slice text = transaction_text_to_run(c, entry);
	bool parts = transaction_runs_per_server(c, entry) &&
		     (t->commands > 1 || t->spread.n > 0) &&
		     transaction_may_part(core, entry, text) && must_part(core, entry, text);
	if (!resp_read_transaction(&core->parser, &entry->pool->limits, text,
				   parts ? RESP_TRANSACTION_PARTS : RESP_TRANSACTION, &cmd)) {
		client_say(
		    c, exec->info,
		    SLICE(
			"-EXECABORT Transaction discarded because the pool no longer allows one of "
			"its commands\r\n"));
		return;
	}
	struct scratch for_server = { 0 };
	if (t->for_all) {
		client_all_put_transaction(core, entry->pool, text, &for_server);
		cmd.head = scratch_slice(&for_server);
	}
	struct request *req =
	    client_request(c, entry, &cmd, t->spread.n > 0 || t->for_all ? NULL : t->text);
	req->bottom.reply = on_result;
	transaction_expect_results(req, entry, t);
	request_keep_key(req);
	/* It may be split only after the hand-over, when later requests would be under way. */
	if (parts && t->announces && entry->pool->in_transition) client_hold(req);
	multi_send(core, entry, req, &cmd);
	scratch_fini(&for_server);
}

static void answer_exec(struct client_conn *c, const struct route *entry, const struct command *cmd)
{
	if (!c->transaction && !c->guard) client_say(c, cmd->info, SLICE(RESP_EMPTY_ARRAY));
	else if (c->transaction && c->transaction->spoiled)
		client_say(c, cmd->info,
			   SLICE("-EXECABORT Transaction discarded because of previous "
				 "errors.\r\n"));
	else if (c->transaction && c->transaction->for_all && !queued_has_one_server(entry))
		client_say(
		    c, cmd->info,
		    SLICE("-EXECABORT Transaction discarded because of: the pool has got more "
			  "servers\r\n"));
	else if (c->transaction && c->transaction->selects && !client_uses_databases(c))
		client_say(
		    c, cmd->info,
		    SLICE("-EXECABORT Transaction discarded because of: the pool has only one "
			  "database now\r\n"));
	else if (publishes_elsewhere(c))
		client_say(c, cmd->info, transaction_cross_slot(entry->pool));
	else if (!client_refuses_exec_apart(c, entry, cmd))
		(c->guard ? run_guarded : run)(c, entry, cmd);
	client_end_transaction(c);
	if (c->guard && !c->guard->exec) client_end_guard(c);
}

void client_answer_transaction(struct client_conn *c, const struct route *entry,
			       const struct command *cmd)
{
	bool open = c->session.in_transaction;
	switch (cmd->info->id) {
	case RESP_MULTI:
		client_say(c, cmd->info,
			   open ? SLICE("-ERR MULTI calls can not be nested\r\n")
				: SLICE("+OK\r\n"));
		c->session.in_transaction = true;
		break;
	case RESP_EXEC:
		if (open) answer_exec(c, entry, cmd);
		else client_say(c, cmd->info, SLICE("-ERR EXEC without MULTI\r\n"));
		break;
	case RESP_DISCARD:
		client_say(c, cmd->info,
			   open ? SLICE("+OK\r\n") : SLICE("-ERR DISCARD without MULTI\r\n"));
		if (!open) break;
		client_end_transaction(c);
		client_end_guard(c);
		break;
	case RESP_WATCH:
		if (open)
			client_say(c, cmd->info,
				   SLICE("-ERR WATCH inside MULTI is not allowed\r\n"));
		else answer_watch(c, entry, cmd);
		break;
	case RESP_UNWATCH:
		if (open) {
			queue(c, entry, cmd);
			break;
		}
		client_say(c, cmd->info, SLICE("+OK\r\n"));
		client_end_guard(c);
		break;
	default: queue(c, entry, cmd);
	}
}
