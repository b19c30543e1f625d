#include "proxy/redis/read_only.h"
#include "proxy/redis/tracking/tracked_commands.h"

#include "common/proto/redis/resp_effects.h"
#include "proxy/redis/server_database.h"
#include "proxy/redis/tracking/foreseen_writes.h"
#include "proxy/redis/tracking/invalidations.h"
#include "proxy/redis/tracking/own_writes.h"
#include "proxy/redis/tracking/read_keys.h"
#include "proxy/redis/tracking/replica_answers.h"
#include "proxy/redis/tracking/script_reads.h"
#include "proxy/redis/transaction/queued.h"
#include "proxy/redis/users.h"

enum { LATER_COMMANDS_MAX = 1024, KEPT_BYTES = 4096 };

/* The state of a loop over the commands that begin now. That is a single command or, at EXEC, all
 * commands of the transaction. */
struct command_walk {
	struct tracking *owner;
	const struct route *entry;
	bool has_chosen; /* CLIENT CACHING applies to the command that the loop has reached */
	enum key_question question; /* the highest of all keys */
	uint64_t until_us;
};

typedef void command_fn(struct command_walk *walk, const struct command *cmd);

bool tracked_command_is_allowed(const struct client_conn *c, const struct route *entry,
				const struct command *cmd)
{
	struct scratch why = { 0 };
	const bool may = c->session.unlimited ||
			 local_redis_may(&c->session, client_home(c, entry)->pool->spec, cmd, &why);
	scratch_fini(&why);
	return may && !read_only_refusal(&c->session, cmd->info);
}

/* True if CLIENT CACHING applies to the command that follows `cmd`. As in Redis, the effect of
 * CLIENT CACHING lasts through a transaction and through other CLIENT commands. */
static bool choice_after(const struct command_walk *walk, const struct command *cmd,
			 bool in_transaction)
{
	const struct tracking_mode *mode = &walk->owner->mode;
	const uint16_t id = cmd->info->id;
	if (id == RESP_CLIENT_CACHING && ((mode->opts_in && resp_is(cmd->argv[2], "yes")) ||
					  (mode->opts_out && resp_is(cmd->argv[2], "no"))))
		return true;
	if (!walk->has_chosen || id == RESP_EXEC || id == RESP_DISCARD) return false;
	return in_transaction || id == RESP_MULTI || resp_is(cmd->argv[0], "client");
}

static bool may_read(const struct command *cmd)
{
	return cmd->info->access == OP_READ || cmd->info->id == RESP_XREAD_BLOCK ||
	       resp_runs_script(cmd->info);
}

/* How many of the command's keys are tracked individually. */
static uint32_t tracked_count(const struct command_walk *walk, const struct command *cmd)
{
	const struct tracking_mode *mode = &walk->owner->mode;
	if (mode->is_broadcast || !may_read(cmd)) return 0;
	if (walk->has_chosen ? mode->opts_out : mode->opts_in) return 0;
	return cmd->key_count;
}

static void prepare(struct command_walk *walk, const struct command *cmd)
{
	struct tracking *t = walk->owner;
	const uint32_t count = tracked_count(walk, cmd);
	for (uint32_t i = 0; i < count; i++) {
		const enum key_question q = read_keys_prepare(t, walk->entry, command_key(cmd, i));
		if (q > walk->question) walk->question = q;
	}
	if (count > 0 && script_reads_prepare(t, walk->entry, cmd))
		t->script_due_us = tracking_now(t) + report_link_wait_us(walk->entry->pool);
}

static void wait_until(struct command_walk *walk, uint64_t until_us)
{
	if (until_us > walk->until_us) walk->until_us = until_us;
}

static void find_wait(struct command_walk *walk, const struct command *cmd)
{
	struct tracking *t = walk->owner;
	const uint32_t count = tracked_count(walk, cmd);
	const bool may_wait = t->is_waiting || walk->question != QUESTION_NONE;
	/* One key that must wait is enough. After that wait, all keys are checked again. */
	for (uint32_t i = 0; may_wait && i < count && walk->until_us <= tracking_now(t); i++)
		wait_until(walk, read_keys_awaited_until(t, command_key(cmd, i)));
	if (count > 0 && tracking_now(t) < t->script_due_us &&
	    script_reads_prepare(t, walk->entry, cmd))
		wait_until(walk, tracking_now(t) + TRACKING_RECHECK_US);
}

/* True if the client may have `key` in its cache.
 *
 * A script can read keys that it does not declare, and the proxy does not learn their names. After
 * running such a script, the client may have cached any key of the script's server
 * (script_reads.h). For a client without BCAST, a non-empty t->listenings means that it has run
 * such a script. */
static bool may_have_cached(const struct tracking *t, const struct command *cmd, struct slice key)
{
	if (t->mode.is_broadcast)
		return key_prefixes_match(&t->prefixes,
					  key_behind(key, t->client->session.prefix_bytes));
	if (resp_runs_script(cmd->info)) return read_keys_has(t, key, true);
	return !LIST_EMPTY(&t->listenings) || read_keys_has(t, key, false);
}

/* Invalidate a key that the client itself writes. The proxy does not wait for the server's report,
 * which could arrive after the write's reply. Between the reply and the report, the client could
 * read the stale value from its cache. */
static void invalidate_written(struct tracking *t, const struct command *cmd, uint32_t i)
{
	const struct slice key = command_key(cmd, i);
	const struct slice name = key_behind(key, t->client->session.prefix_bytes);
	/* NOLOOP is ignored in a transaction. NOLOOP is safe only if tracking_on_failed_write() is
	 * called for each failed write. But a queued write can fail or be skipped while EXEC itself
	 * succeeds, and then there is no such call. */
	const bool may_skip =
	    t->mode.skips_own && !t->client->session.in_transaction && !t->has_changed_database;
	if (!may_have_cached(t, cmd, key) ||
	    (may_skip && (own_writes_record(t, cmd, i) || foreseen_writes_begin(t, cmd))))
		return;
	own_writes_forget(t, key);
	/* For a blocking command, send the invalidation when the wait ends. Keep tracking the key
	 * until then, because other clients may change it during the wait. */
	const bool waits = cmd->info->local == LOCAL_WAIT;
	invalidate_key(t, name, waits ? INVALIDATION_OF_WAIT : INVALIDATION_OF_COMMAND);
	if (!waits) read_keys_forget(t, key);
}

static void begin(struct command_walk *walk, const struct command *cmd)
{
	struct tracking *t = walk->owner;
	const struct op_info *info = cmd->info;
	/* Treat a script that has no keys and runs on all servers as a flush, because it may read
	 * or delete any key. resp_is_broadcast() tests for such a script. Despite its name, that
	 * function has nothing to do with BCAST. */
	const bool flushes =
	    info->id == RESP_FLUSHALL || info->id == RESP_FLUSHDB || resp_is_broadcast(info);
	if (info->id == RESP_SELECT && client_has_databases(t->client)) {
		t->has_changed_database = true;
		own_writes_clear(t);
	}
	if (info->route == OP_REFUSED || (cmd->key_count == 0 && !flushes)) return;
	t->used_us = tracking_now(t);
	t->knows_whole_keys |= t->client->session.prefix_bytes == 0;
	if (flushes) read_keys_on_flush(t, INVALIDATION_OF_COMMAND);
	const uint32_t tracked = tracked_count(walk, cmd);
	for (uint32_t i = 0; i < cmd->key_count; i++) {
		if (may_read(cmd)) own_writes_forget(t, command_key(cmd, i));
		/* Redis reports only the first change of a tracked key. For XREAD BLOCK, the write
		 * that unblocks the command uses up that one report, before the client has its
		 * reply. If the client cached the reply, it would not hear of later changes. The
		 * proxy therefore invalidates the key right after the reply. */
		if (i < tracked && info->id == RESP_XREAD_BLOCK)
			invalidate_key(
			    t, key_behind(command_key(cmd, i), t->client->session.prefix_bytes),
			    INVALIDATION_OF_WAIT);
		else if (i < tracked)
			read_keys_on_read(t, command_key(cmd, i), resp_runs_script(info));
		if (info->access == OP_WRITE && info->id != RESP_XREAD_BLOCK)
			invalidate_written(t, cmd, i);
	}
	if (tracked > 0) script_reads_begin(t, walk->entry, cmd);
	if (tracked > 0 || t->mode.is_broadcast) replica_answers_watch(t);
}

static void walk_commands(struct command_walk *walk, const struct command *cmd, command_fn *fn)
{
	const struct client_conn *c = walk->owner->client;
	struct command queued;
	walk->has_chosen = walk->owner->has_chosen;
	if (!c->session.in_transaction) fn(walk, cmd);
	if (!c->transaction || c->transaction->spoiled) return;
	struct slice rest = { c->transaction->text->data, c->transaction->text->len };
	while (resp_next_command(&c->worker->tracking->parser, &walk->entry->pool->limits, &rest,
				 &queued)) {
		fn(walk, &queued);
		walk->has_chosen = choice_after(walk, &queued, true);
	}
}

static void prepare_later(struct command_walk *walk, const struct command *present,
			  struct later_input later)
{
	const struct client_conn *c = walk->owner->client;
	bool in_transaction = false;
	walk->has_chosen = choice_after(walk, present, false);
	for (uint32_t i = 0; i < LATER_COMMANDS_MAX && later.bytes.n > 0; i++) {
		struct parse_resume resume = { 0 };
		struct command cmd;
		size_t skip = 0;
		if (later.codec->parse_request(&c->worker->tracking->parser, later.limits,
					       later.bytes.p, later.bytes.n, &resume, &cmd,
					       &skip) != PARSE_OK ||
		    cmd.info->id == RESP_SELECT ||
		    !tracked_command_is_allowed(c, walk->entry, &cmd))
			return;
		prepare(walk, &cmd);
		walk->has_chosen = choice_after(walk, &cmd, in_transaction);
		in_transaction =
		    cmd.info->id == RESP_MULTI || (in_transaction && cmd.info->id != RESP_EXEC);
		later.bytes =
		    (struct slice){ later.bytes.p + cmd.consumed, later.bytes.n - cmd.consumed };
	}
}

bool tracked_command_must_wait(struct client_conn *c, const struct route *entry,
			       const struct command *cmd, struct later_input later)
{
	struct tracking *t = tracking_of(c);
	struct command_walk walk = { .owner = t, .entry = entry };
	if (!t->mode.is_on || !entry) return false;
	foreseen_writes_watch_reply(t);
	invalidations_place(t);
	if (c->session.in_transaction && cmd->info->id != RESP_EXEC) {
		t->has_chosen &= cmd->info->id != RESP_DISCARD;
		return false;
	}
	if (!tracked_command_is_allowed(c, entry, cmd))
		return t->has_chosen = t->is_waiting = false;
	if (!t->is_waiting) walk_commands(&walk, cmd, prepare);
	if (walk.question == QUESTION_NEW) {
		prepare_later(&walk, cmd, later);
		trackers_send_batches(&c->worker->trackers);
	}
	if (!t->is_waiting) foreseen_writes_prepare(t, entry, cmd);
	walk_commands(&walk, cmd, find_wait);
	wait_until(&walk, foreseen_writes_awaited_until(t));
	t->is_waiting = walk.until_us > tracking_now(t);
	if (t->is_waiting) {
		io_timer_set(&t->wake, walk.until_us - tracking_now(t));
		return true;
	}
	io_timer_stop(&t->wake);
	walk_commands(&walk, cmd, begin);
	t->has_chosen = choice_after(&walk, cmd, false);
	parser_trim(&c->worker->tracking->parser);
	scratch_trim(&c->worker->tracking->name, KEPT_BYTES);
	return false;
}
