#include "agent/move/chores/saving.h"

#include "agent/server/redis_needs.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/proto/redis/lua/scripts.h"
#include "common/proto/redis/redis_replies.h"

/* A target that writes an AOF has its data on disk after two seconds at most. One that writes only
 * snapshots is told to write one. One that writes neither is left alone: its operator has chosen
 * so. If one refuses BGSAVE while a source saves, a store's move waits for `accept_worse`. Else one
 * that refuses both INFO and BGSAVE gets the two seconds, as it may write an AOF.
 *
 * Before the first key moves targets save, too, unless nothing has changed since they did: a crash
 * must not bring back old copies of the keys that they are about to get.
 *
 * A target that was restarted meanwhile may have lost keys. Its run id, which was written to it
 * together with the mark (epoch_mark.h), shows that. The job then fails as if the mark were gone,
 * the transition goes on under a new mark, and the copies are moved again where the target lacks
 * them. Without INFO a token (agent/server/redis_needs.h) takes the place of the run id. Where the
 * coordinator promotes replicas, the server's history (agent/server/primary_watch.h) does. */

enum {
	SECOND_US = 1000000,
	AOF_SYNC_US = 2 * SECOND_US, /* appendfsync everysec may be late by a second */
	POLL_US = 200000,
	RETRY_US = 5 * SECOND_US, /* a snapshot has failed: the disk may be full */
};

enum save_step {
	SAVE_RUN,	 /* ask: is it the process that took the first keys under this mark? */
	SAVE_GOT,	 /* ask: did it get any keys?                                   */
	SAVE_HOW,	 /* ask: does it write an AOF?                                  */
	SAVE_SYNC,	 /* it does: wait until the AOF is on the disk                  */
	SAVE_CONFIG,	 /* it does not; ask: does it write snapshots?                  */
	SAVE_SNAPSHOT,	 /* tell it to write one                                        */
	SAVE_WAIT,	 /* wait until the snapshot is written                          */
	SAVE_BLIND,	 /* no INFO: tell it to write one ...                           */
	SAVE_BLIND_WAIT, /* ... which is written when it accepts BGSAVE again         */
	SAVE_DONE,
};

struct saving_server {
	struct mover_saving *chore;
	struct mover_job *m;
	struct mover_node *node;
	enum saving_task task;
	enum save_step save;
	bool save_asked; /* a question of that step is not answered */
	uint64_t save_at_us;
	bool refuses_to_save;
	enum { DISK_UNKNOWN, DISK_ASKED, DISK_UNUSED, DISK_USED } disk; /* of a source */
	bool has_no_save_points;
};

struct mover_saving {
	struct mover_job *m;
	bool has_trouble;
	struct saving_server servers[]; /* by mover_node.index */
};

static void save_step(struct saving_server *n, enum save_step step, uint64_t wait_us)
{
	n->save = step;
	n->save_at_us = clock_now_us() + wait_us;
}

static bool says(struct slice text, const char *word)
{
	return text.n && memmem(text.p, text.n, word, strlen(word));
}

/* --- which process it is ------------------------------------------------------------------- */

static void run_ask(struct saving_server *n, struct slice run);

static struct slice run_of(const struct saving_server *n)
{
	return slice_of(n->node->history[0] ? n->node->history : n->node->identity);
}

/* False: the answer is an error, or there is none. */
static bool run_goes_on(struct saving_server *n, const struct server_answer *a)
{
	n->save_asked = false;
	if (a->why || !mover_awake(n->m)) return false;
	if (!resp_is_error(a->bytes)) return true;
	const struct slice text = mover_text(a->bytes);
	if (says(text, "-EPOCH ")) mover_mark_gone(n->node);
	else mover_refused(n->node, "its run id cannot be written", text);
	return false;
}

static void run_judge(struct saving_server *n, bool same)
{
	if (!same) mover_mark_gone(n->node);
	else if (n->save == SAVE_RUN) save_step(n, SAVE_GOT, 0);
}

static void token_on_loaded(void *ctx, const struct server_answer *a)
{
	if (run_goes_on(ctx, a) && resp_text(a->bytes).n > 0) run_ask(ctx, resp_text(a->bytes));
}

static void token_on_found(void *ctx, const struct server_answer *a)
{
	if (run_goes_on(ctx, a)) run_judge(ctx, slice_eq(a->bytes, SLICE(RESP_SCRIPT_FOUND)));
}

static void run_on_answer(void *ctx, const struct server_answer *a)
{
	struct saving_server *n = ctx;
	if (!run_goes_on(n, a)) return;
	const struct slice run = resp_text(a->bytes);
	if (n->node->run_known) {
		run_judge(n, slice_eq(run, run_of(n)));
		return;
	}
	n->save_asked = true;
	if (run.n > 0) redis_find_token(n->node->conn, run, token_on_found, n);
	else redis_load_token(n->node->conn, token_on_loaded, n);
}

static void run_ask(struct saving_server *n, struct slice run)
{
	struct redis_import im = mover_import(n->m);
	struct scratch name = { 0 };
	redis_import_put_run_name(&name, &im);
	server_conn_ask_words(n->node->conn, run_on_answer, n,
			      RESP_WORDS(SLICE("EVAL"), slice_of(lua_record_run_id), SLICE("2"),
					 SLICE(REDIS_EPOCH_KEY), scratch_slice(&name),
					 slice_of(im.mark), run));
	n->save_asked = true;
	scratch_fini(&name);
}

static void check_run(struct saving_server *n)
{
	run_ask(n, n->node->run_known ? run_of(n) : SLICE(""));
}

/* --- a target that refuses BGSAVE ---------------------------------------------------------- */

static void source_on_config(void *ctx, const struct server_answer *a)
{
	struct saving_server *n = ctx;
	if (a->why) return;
	const struct slice points = resp_text(resp_element(a->bytes, 1));
	n->has_no_save_points = points.p != NULL && points.n == 0;
	if (points.n > 0) n->disk = DISK_USED;
}

static void source_on_info(void *ctx, const struct server_answer *a)
{
	struct saving_server *n = ctx;
	if (n->disk == DISK_USED) return;
	if (a->why || redis_must_ask_again(a->bytes)) n->disk = DISK_UNKNOWN;
	else if (redis_info_is(a->bytes, "aof_enabled", "1")) n->disk = DISK_USED;
	else if (n->has_no_save_points) n->disk = DISK_UNUSED;
	else n->disk = redis_info_shows_snapshot(a->bytes) ? DISK_USED : DISK_UNUSED;
}

/* target_check.h has found that before the move, unless the target has lost BGSAVE since. True:
 * the target is asked again later, because a source saves, or has not answered yet. */
static bool awaits_consent(struct saving_server *target)
{
	struct mover_job *m = target->m;
	bool waits = false;
	if (!m->storage || m->back || target->task != SAVING_IMPORTS || m->kind != MOVER_MOVE ||
	    m->limits.accepts_unsaved)
		return false;
	for (uint32_t i = 0; i < m->node_count; i++) {
		struct saving_server *n = &target->chore->servers[i];
		if (n == target || !n->node->conn || !n->node->names[0] || n->disk == DISK_UNUSED)
			continue;
		waits = true;
		if (n->disk == DISK_USED) {
			target->chore->has_trouble = true;
			mover_error(
			    target->node,
			    "it refuses BGSAVE, so a crash would lose the keys that it got; "
			    "if that is meant: moving: {accept_worse: true}");
			break;
		}
		if (n->disk == DISK_ASKED) continue;
		n->disk = DISK_ASKED;
		server_conn_command(n->node->conn, source_on_config, n, "CONFIG", "GET", "save");
		server_conn_command(n->node->conn, source_on_info, n, "INFO", "persistence");
	}
	if (waits) save_step(target, SAVE_HOW, target->chore->has_trouble ? SECOND_US : POLL_US);
	return waits;
}

/* --- saving -------------------------------------------------------------------------------- */

static void save_on_got(struct saving_server *n, struct slice answer)
{
	int64_t keys;
	if (!resp_integer(answer, &keys)) {
		mover_refused(n->node, "HLEN", answer);
		save_step(n, SAVE_GOT, SECOND_US);
	} else {
		n->node->protection.must_prove = keys > 0 && n->node->rule == REPLICA_RULE_BY_KEY;
		save_step(n, keys > 0 ? SAVE_HOW : SAVE_DONE, 0);
	}
}

static void save_await_aof(struct saving_server *n)
{
	const bool changed = n->m->kind == MOVER_MOVE || n->m->tally.deleted;
	save_step(n, changed ? SAVE_SYNC : SAVE_DONE, AOF_SYNC_US);
}

/* A source without save points may have a snapshot, say from a backup job, which a restart loads.
 */
static bool has_snapshot_to_replace(const struct saving_server *n, struct slice info)
{
	return n->task == SAVING_ANEW && redis_info_shows_snapshot(info);
}

static void save_on_how(struct saving_server *n, struct slice answer)
{
	bool moves = n->m->kind == MOVER_MOVE;
	if (redis_refuses_command(answer))
		save_step(n, moves || n->m->tally.deleted ? SAVE_BLIND : SAVE_DONE, 0);
	else if (redis_info_is(answer, "aof_enabled", "1")) save_await_aof(n);
	else if (!moves && redis_info_is(answer, "rdb_changes_since_last_save", "0"))
		save_step(n, SAVE_DONE, 0);
	else save_step(n, has_snapshot_to_replace(n, answer) ? SAVE_SNAPSHOT : SAVE_CONFIG, 0);
}

/* With an empty `save` the server writes no snapshots. A server that does not say may write some.
 */
static void save_on_config(struct saving_server *n, struct slice answer)
{
	const struct slice points = resp_text(resp_element(answer, 1));
	const bool none = points.p != NULL && points.n == 0;
	save_step(n, none ? SAVE_DONE : SAVE_SNAPSHOT, 0);
}

static void save_on_snapshot(struct saving_server *n, struct slice answer)
{
	struct slice text = mover_text(answer);
	if (text.n && text.p[0] == '+') {
		save_step(n, SAVE_WAIT, POLL_US);
	} else if (redis_refuses_command(answer)) {
		if (awaits_consent(n)) return;
		log_warn("%s: it cannot be told to save the keys that it got: %.*s", n->node->name,
			 (int)text.n, text.p);
		n->refuses_to_save = true;
		save_step(n, SAVE_DONE, 0);
	} else { /* another snapshot is under way, or there is no memory to begin one */
		n->chore->has_trouble |= !says(text, "in progress");
		mover_refused(n->node, "BGSAVE", text);
		save_step(n, SAVE_SNAPSHOT, SECOND_US);
	}
}

static void save_on_blind(struct saving_server *n, struct slice answer)
{
	if (redis_refuses_command(answer)) {
		if (!awaits_consent(n)) save_await_aof(n);
	} else if (!resp_is_error(answer)) {
		save_step(n, n->save == SAVE_BLIND ? SAVE_BLIND_WAIT : SAVE_DONE, POLL_US);
	} else {
		if (n->save == SAVE_BLIND) mover_refused(n->node, "BGSAVE", answer);
		save_step(n, n->save, SECOND_US);
	}
}

static void save_on_wait(struct saving_server *n, struct slice answer)
{
	if (redis_info_is(answer, "rdb_bgsave_in_progress", "1")) {
		save_step(n, SAVE_WAIT, POLL_US);
	} else if (redis_info_is(answer, "rdb_last_bgsave_status", "ok")) {
		save_step(n, SAVE_DONE, 0);
	} else {
		n->chore->has_trouble = true;
		mover_error(n->node, "its snapshot could not be written");
		save_step(n, SAVE_SNAPSHOT, RETRY_US);
	}
}

/* --- one step after the other -------------------------------------------------------------- */

static void (*const on_answer[])(struct saving_server *n, struct slice answer) = {
	[SAVE_GOT] = save_on_got,	   [SAVE_HOW] = save_on_how,
	[SAVE_CONFIG] = save_on_config,	   [SAVE_SNAPSHOT] = save_on_snapshot,
	[SAVE_WAIT] = save_on_wait,	   [SAVE_BLIND] = save_on_blind,
	[SAVE_BLIND_WAIT] = save_on_blind,
};

static void save_on_answer(void *ctx, const struct server_answer *a)
{
	struct saving_server *n = ctx;
	n->save_asked = false;
	if (!a->why && mover_awake(n->m)) on_answer[n->save](n, a->bytes);
}

static void save_ask(struct saving_server *n, const char *line)
{
	n->save_asked = true;
	server_conn_ask(n->node->conn, SERVER_RESP, slice_of(line), save_on_answer, n);
}

static void save_go_on(struct saving_server *n)
{
	switch (n->save) {
	case SAVE_RUN:
		if (n->m->kind == MOVER_MOVE) check_run(n);
		else n->save = SAVE_HOW;
		break;
	case SAVE_GOT:
		n->save_asked = true;
		mover_ask_about(n->node, "HLEN", REDIS_MOVED_PREFIX, n->m->back, save_on_answer, n);
		break;
	case SAVE_HOW:
	case SAVE_WAIT: save_ask(n, "INFO persistence\r\n"); break;
	case SAVE_SYNC: n->save = SAVE_DONE; break;
	case SAVE_CONFIG: save_ask(n, "CONFIG GET save\r\n"); break;
	case SAVE_BLIND:
	case SAVE_BLIND_WAIT:
	case SAVE_SNAPSHOT: save_ask(n, "BGSAVE\r\n"); break;
	case SAVE_DONE: break;
	}
}

void mover_saving_begin(struct mover_saving *c, const struct mover_node *node,
			enum saving_task task)
{
	struct saving_server *n = &c->servers[node->index];
	n->task = task;
	n->save = task == SAVING_IMPORTS ? SAVE_RUN : task == SAVING_NOTHING ? SAVE_DONE : SAVE_HOW;
	c->has_trouble = false;
}

enum chore_result mover_saving_turn(struct mover_saving *c, enum saving_scope scope,
				    uint64_t now_us)
{
	bool is_done = true;
	for (uint32_t i = 0; i < c->m->node_count && !c->m->over; i++) {
		struct saving_server *n = &c->servers[i];
		if (!n->node->conn) continue;
		if (!n->save_asked && now_us >= n->save_at_us && server_conn_up(n->node->conn) &&
		    n->node->identity[0]) {
			if (scope == SAVING_AT_TARGETS && !n->node->names[!c->m->back])
				n->save = SAVE_DONE;
			save_go_on(n);
		}
		is_done &= n->save == SAVE_DONE;
	}
	return chore_result_of(c->m, is_done);
}

void mover_saving_on_identified(struct mover_saving *c, const struct mover_node *node)
{
	if (c->m->kind == MOVER_MOVE && c->m->storage && node->names[!c->m->back])
		check_run(&c->servers[node->index]);
}

void mover_saving_on_down(struct mover_saving *c, const struct mover_node *node)
{
	struct saving_server *n = &c->servers[node->index];
	if (n->save != SAVE_DONE) n->save = SAVE_RUN;
}

struct saving_progress mover_saving_progress(const struct mover_saving *c,
					     const struct mover_node *node)
{
	const struct saving_server *n = &c->servers[node->index];
	return (struct saving_progress){ n->save_asked, n->refuses_to_save };
}

bool mover_saving_has_trouble(const struct mover_saving *c)
{
	return c->has_trouble;
}

struct mover_saving *mover_saving_new(struct mover_job *m)
{
	return CHORE_NEW(struct mover_saving, m);
}
