#include "proxy/server/base/outcome.h"

#include <string.h>

#include "common/proto/redis/codec_resp.h"
#include "proxy/shared/scripts.h"

/* --- what a request can change ------------------------------------------------------------- */

static bool is_transaction(const struct op_info *info)
{
	return info->shape == REPLY_T_EXEC;
}

/* RESP_LEARNT stands for a command of a Redis module. If the server flags such a command as neither
 * "readonly" nor "write", its `access` is OP_ADMIN, and we assume that it may run a script. */
static bool may_run_script(const struct op_info *info)
{
	if (info->id == RESP_LEARNT) return info->access == OP_ADMIN;
	return resp_command_of(info)->rule == RULE_SCRIPT;
}

static enum effect effect_of_command(const struct op_info *info)
{
	if (info->access == OP_READ) return EFFECT_NONE;
	if (info->access == OP_WRITE || may_run_script(info)) return EFFECT_WRITE;
	const enum resp_group group = resp_command_of(info)->group;
	return group == GROUP_TRANSACTIONS || group == GROUP_CONNECTION ? EFFECT_NONE
									: EFFECT_OTHER;
}

/* Look up the command of one RESP request. Returns NULL if it is not in the proxy's command
 * table. */
static const struct resp_command *command_of_text(struct slice request)
{
	struct resp_cursor words;
	if (!resp_enter(request, &words)) return NULL;
	const struct resp_command *row = resp_command_find(resp_text(resp_next(&words)));
	if (row && (row->flags & RESP_CONTAINER))
		row = resp_subcommand_find(row, resp_text(resp_next(&words)));
	return row;
}

/* A command that is not in the table counts as a write. */
static enum effect effect_of_text(struct slice request)
{
	const struct resp_command *row = command_of_text(request);
	return row ? effect_of_command(&row->op) : EFFECT_WRITE;
}

enum effect outcome_effect_in_full(const struct request *req)
{
	if (req->slot != 0 && req->info->id == RESP_DBSIZE) return EFFECT_NONE;
	if (!is_transaction(req->info)) return effect_of_command(req->info);
	enum effect strongest = EFFECT_NONE;
	struct slice rest = req->sent.n > 0 ? req->sent : req->head;
	while (rest.n > 0 && strongest != EFFECT_WRITE) {
		const enum effect effect = effect_of_text(resp_next_value(&rest));
		if (effect > strongest) strongest = effect;
	}
	return strongest;
}

bool outcome_has_pop(const struct request *req)
{
	if (!is_transaction(req->info)) return outcome_is_pop(req->info);
	for (struct slice rest = req->sent.n > 0 ? req->sent : req->head; rest.n > 0;) {
		const struct resp_command *row = command_of_text(resp_next_value(&rest));
		if (row != NULL && outcome_is_pop(&row->op)) return true;
	}
	return false;
}

static bool may_name_database(const struct op_info *info)
{
	return info->id == RESP_SELECT || info->id == RESP_MOVE || info->id == RESP_COPY;
}

bool outcome_may_change_database(const struct request *req)
{
	if (!is_transaction(req->info)) return may_name_database(req->info);
	for (struct slice rest = req->sent.n > 0 ? req->sent : req->head; rest.n > 0;) {
		const struct resp_command *row = command_of_text(resp_next_value(&rest));
		if (row != NULL && may_name_database(&row->op)) return true;
	}
	return false;
}

/* --- requests without a reply -------------------------------------------------------------- */

/* Failures of the network all become ERR_UNREACHABLE. An error that points to a wrong setting, such
 * as a wrong password, is passed on unchanged. */
enum err outcome_of_unsent(enum err cause)
{
	if (cause == ERR_TIMEOUT) return ERR_NO_ANSWER;
	const bool is_unreachable = cause == ERR_REFUSED || cause == ERR_CLOSED ||
				    cause == ERR_CONNECT || cause == ERR_CONNECT_TIMEOUT ||
				    cause == ERR_UNRESOLVED || cause == ERR_TKO ||
				    cause == ERR_LATE;
	return is_unreachable ? ERR_UNREACHABLE : cause;
}

enum err outcome_of_unanswered(const struct request *req, enum err cause)
{
	if (outcome_effect(req) == EFFECT_NONE) return outcome_of_unsent(cause);
	return cause == ERR_TIMEOUT ? ERR_UNCONFIRMED_TIMEOUT : ERR_UNCONFIRMED_LOST;
}

/* --- replies ------------------------------------------------------------------------------- */

/* `text` is an error reply without its leading '-'. */
static enum err refusal_in(struct slice text)
{
	if (slice_begins(text, SLICE("READONLY "))) return ERR_READONLY;
	if (slice_begins(text, SLICE("NOREPLICAS "))) return ERR_NO_REPLICAS;
	if (slice_begins(text, SLICE("LOADING ")) || slice_begins(text, SLICE("MASTERDOWN ")))
		return ERR_LOADING;
	return ERR_NONE;
}

static enum err refusal_of_command(struct slice reply)
{
	const struct slice discarded = SLICE("-EXECABORT Transaction discarded because of: ");
	if (!slice_begins(reply, SLICE("-"))) return ERR_NONE;
	const size_t skip = slice_begins(reply, discarded) ? discarded.n : 1;
	return refusal_in((struct slice){ reply.p + skip, reply.n - skip });
}

/* True if the server has discarded the whole transaction. `reply` has the replies to all commands
 * from MULTI to EXEC. If MULTI itself was refused, the transaction was not discarded: the server
 * then runs the commands one by one. */
static bool was_discarded(const struct request *req, struct slice reply)
{
	if (resp_is_error(reply)) return false;
	const struct slice result = resp_exec_result(req->sent, reply);
	return resp_is_nil(result) || slice_begins(result, SLICE("-EXECABORT "));
}

static bool contains(struct slice text, const char *part)
{
	return memmem(text.p, text.n, part, strlen(part)) != NULL;
}

/* True if the server has stopped a script by refusing one of its writes. The refusal's text may be
 * anywhere in `error`, because Redis 6 adds a prefix. */
static bool has_stopped_script(struct slice error)
{
	return contains(error, "READONLY You can't write") ||
	       contains(error, "NOREPLICAS Not enough good");
}

/* Since Redis 7, the server can refuse a script's write only if the script has not written anything
 * yet. The server appends "script: " and the script's name to such an error, so this suffix proves
 * that the script has changed nothing. Without the suffix, the script may have written: the error
 * may come from an older Redis, or be a text that the script itself returns. */
static enum err refusal_of_script(struct slice error)
{
	if (slice_begins(
		error, SLICE("-READONLY You can't write against a read only replica. script: ")) ||
	    slice_begins(error, SLICE("-READONLY Can not run script with write flag")))
		return ERR_READONLY;
	if (slice_begins(error, SLICE("-NOREPLICAS Not enough good replicas to write. script: ")))
		return ERR_NO_REPLICAS;
	return has_stopped_script(error) ? ERR_UNCONFIRMED_SCRIPT : ERR_NONE;
}

/* True for FCALL, and for a script that begins with "#!". These declare whether they write. So if
 * Redis refuses one, it does so before the script starts to run. */
static bool declares_flags(const struct request *req, struct scripts *scripts)
{
	struct script_digest digest;
	struct scratch known = { 0 };
	if (req->info->id == RESP_FCALL) return true;
	struct slice text = resp_text(resp_element(req->sent, 1));
	if (req->info->id == RESP_EVALSHA && script_digest_read(text, &digest) &&
	    scripts_find(scripts, &digest, &known))
		text = scratch_slice(&known);
	const bool declares = slice_begins(text, SLICE("#!"));
	scratch_fini(&known);
	return declares;
}

static bool is_bare_refusal(struct slice error)
{
	return slice_eq(error,
			SLICE("-READONLY You can't write against a read only replica.\r\n")) ||
	       slice_eq(error, SLICE("-NOREPLICAS Not enough good replicas to write.\r\n"));
}

/* A refusal normally shows in the reply to a queued command, or in the reply to EXEC. Scripts are
 * different. The server queues a script even while it refuses writes, so the refusal appears later,
 * as an element of the EXEC array. Such a transaction has run, but has changed nothing: if the
 * script could not write, then no other command of the transaction could write either. */
static enum err refusal_of_transaction(const struct request *req, struct slice reply)
{
	enum err e = ERR_NONE;
	struct resp_cursor results;
	if (was_discarded(req, reply)) {
		while (reply.n > 0 && e == ERR_NONE)
			e = refusal_of_command(resp_next_value(&reply));
		return e;
	}
	if (!resp_enter(resp_exec_result(req->sent, reply), &results)) return ERR_NONE;
	while (results.left > 0 && !err_is_not_run(e)) {
		const struct slice result = resp_next(&results);
		if (!resp_is_error(result)) continue;
		e = is_bare_refusal(result) ? refusal_of_command(result)
					    : refusal_of_script(result);
	}
	return err_is_not_run(e) ? e : ERR_NONE;
}

bool outcome_has_error(struct slice reply)
{
	return contains(reply, "\n-");
}

enum err outcome_of_refusal(const struct request *req, struct slice reply, struct scripts *scripts)
{
	if (is_transaction(req->info)) return refusal_of_transaction(req, reply);
	if (!may_run_script(req->info) || req->info->access == OP_READ ||
	    (is_bare_refusal(reply) && declares_flags(req, scripts)))
		return refusal_of_command(reply);
	return refusal_of_script(reply);
}

enum err outcome_of_node_refusal(const struct request *req, struct slice reply)
{
	if (req->view == NULL) return ERR_NONE;
	const enum err e = outcome_of_refusal(req, reply, req->view->core->scripts);
	/* A node normally redirects what it cannot serve, so only LOADING and READONLY count here.
	 * A replica answers READONLY to a write without keys, because it cannot redirect such a
	 * write. */
	return e == ERR_LOADING || e == ERR_READONLY ? e : ERR_NONE;
}

bool outcome_is_unchanged(const struct request *req, struct slice reply, enum reply_kind kind)
{
	if (is_transaction(req->info)) return was_discarded(req, reply);
	return kind == REPLY_ERROR && !may_run_script(req->info);
}
