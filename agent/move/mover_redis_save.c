#include "agent/move/mover_redis_save.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/move/mover_impl.h"
#include "agent/move/mover_nodes.h"
#include "agent/move/mover_outcome.h"
#include "agent/move/mover_pass.h"
#include "agent/move/mover_redis.h"
#include "agent/move/mover_replicas.h"
#include "agent/move/mover_requests.h"
#include "agent/move/mover_script.h"
#include "agent/server/redis_needs.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/proto/redis/lua/scripts.h"
#include "common/proto/redis/redis_replies.h"
#include "common/proto/redis/redis_tags.h"

/* The sources of a store keep a copy of each moved key (common/proto/redis/redis_import.h) until
 * the targets have written it to disk. Then each source is scanned once more. The scan finds these
 * copies, which are deleted, and any moving key that has stayed, for which the job fails. It relies
 * on nothing that the move has relied on: also a source that gives no keys away is scanned.
 *
 * A target that writes an AOF has its data on disk after two seconds at most. One that writes only
 * snapshots is told to write one. One that writes neither is left alone: its operator has chosen
 * so. One that refuses both INFO and BGSAVE gets the two seconds, as it may write an AOF.
 *
 * After an abort there may be copies of keys that have not come back, because the target has lost
 * them. These copies take the place of the keys.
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

static void save_step(struct mover_node *n, enum save_step step, uint64_t wait_us)
{
	n->save = step;
	n->save_at_us = clock_now_us() + wait_us;
}

static bool says(struct slice text, const char *word)
{
	return text.n && memmem(text.p, text.n, word, strlen(word));
}

/* --- which process it is ------------------------------------------------------------------- */

static void run_ask(struct mover_node *n, struct slice run);

static struct slice run_of(const struct mover_node *n)
{
	return slice_of(n->history[0] ? n->history : n->identity);
}

/* False: the answer is an error, or there is none. */
static bool run_goes_on(struct mover_node *n, const struct server_answer *a)
{
	n->save_asked = false;
	if (a->why || !mover_awake(n->m)) return false;
	if (!resp_is_error(a->bytes)) return true;
	const struct slice text = mover_text(a->bytes);
	if (says(text, "-EPOCH ")) mover_mark_gone(n);
	else mover_refused(n, "its run id cannot be written", text);
	return false;
}

static void run_judge(struct mover_node *n, bool same)
{
	if (!same) mover_mark_gone(n);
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
	struct mover_node *n = ctx;
	if (!run_goes_on(n, a)) return;
	const struct slice run = resp_text(a->bytes);
	if (n->run_known) {
		run_judge(n, slice_eq(run, run_of(n)));
		return;
	}
	n->save_asked = true;
	if (run.n > 0) redis_find_token(n->conn, run, token_on_found, n);
	else redis_load_token(n->conn, token_on_loaded, n);
}

static void run_ask(struct mover_node *n, struct slice run)
{
	struct redis_import im = mover_import(n->m);
	struct scratch name = { 0 };
	redis_import_put_run_name(&name, &im);
	server_conn_ask_words(n->conn, run_on_answer, n,
			      RESP_WORDS(SLICE("EVAL"), slice_of(lua_note_run_id), SLICE("2"),
					 SLICE(REDIS_EPOCH_KEY), scratch_slice(&name),
					 slice_of(im.mark), run));
	n->save_asked = true;
	scratch_fini(&name);
}

void mover_save_check_run(struct mover_node *n)
{
	run_ask(n, n->run_known ? run_of(n) : SLICE(""));
}

/* --- saving -------------------------------------------------------------------------------- */

static void save_on_got(struct mover_node *n, struct slice answer)
{
	int64_t keys;
	if (!resp_integer(answer, &keys)) {
		mover_refused(n, "HLEN", answer);
		save_step(n, SAVE_GOT, SECOND_US);
	} else {
		n->copies.must_prove = keys > 0 && n->copies.rule == REPLICA_RULE_BY_KEY;
		save_step(n, keys > 0 ? SAVE_HOW : SAVE_DONE, 0);
	}
}

static void save_await_aof(struct mover_node *n)
{
	const bool changed = n->m->kind == MOVER_MOVE || n->m->tally.deleted;
	save_step(n, changed ? SAVE_SYNC : SAVE_DONE, AOF_SYNC_US);
}

/* A source without save points may have a snapshot, say from a backup job, which a restart loads.
 */
static bool has_snapshot_to_replace(const struct mover_node *n, struct slice info)
{
	static const char *const counts[] = { "rdb_saves", "rdb_last_load_keys_loaded" };
	char count[24];
	for (size_t i = 0; n->m->checkpoint.step == STEP_SAVE_SOURCES && i < 2; i++)
		if (redis_info_copy(info, counts[i], count, sizeof(count)) && count[0] != '0')
			return true;
	return false;
}

static void save_on_how(struct mover_node *n, struct slice answer)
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
static void save_on_config(struct mover_node *n, struct slice answer)
{
	const struct slice points = resp_text(resp_element(answer, 1));
	const bool none = points.p != NULL && points.n == 0;
	save_step(n, none ? SAVE_DONE : SAVE_SNAPSHOT, 0);
}

static void save_on_snapshot(struct mover_node *n, struct slice answer)
{
	struct slice text = mover_text(answer);
	if (text.n && text.p[0] == '+') {
		save_step(n, SAVE_WAIT, POLL_US);
	} else if (redis_refuses_command(answer)) {
		log_warn("%s: it cannot be told to save the keys that it got: %.*s", n->name,
			 (int)text.n, text.p);
		n->refuses_to_save = true;
		save_step(n, SAVE_DONE, 0);
	} else { /* another snapshot is under way, or there is no memory to begin one */
		n->m->checkpoint.has_failed |= !says(text, "in progress");
		mover_refused(n, "BGSAVE", text);
		save_step(n, SAVE_SNAPSHOT, SECOND_US);
	}
}

static void save_on_blind(struct mover_node *n, struct slice answer)
{
	if (redis_refuses_command(answer)) {
		save_await_aof(n);
	} else if (!resp_is_error(answer)) {
		save_step(n, n->save == SAVE_BLIND ? SAVE_BLIND_WAIT : SAVE_DONE, POLL_US);
	} else {
		if (n->save == SAVE_BLIND) mover_refused(n, "BGSAVE", answer);
		save_step(n, n->save, SECOND_US);
	}
}

static void save_on_wait(struct mover_node *n, struct slice answer)
{
	if (redis_info_is(answer, "rdb_bgsave_in_progress", "1")) {
		save_step(n, SAVE_WAIT, POLL_US);
	} else if (redis_info_is(answer, "rdb_last_bgsave_status", "ok")) {
		save_step(n, SAVE_DONE, 0);
	} else {
		n->m->checkpoint.has_failed = true;
		mover_error(n, "its snapshot could not be written");
		save_step(n, SAVE_SNAPSHOT, RETRY_US);
	}
}

/* --- deleting the copies that were kept ---------------------------------------------------- */

static void drop_on_any(struct mover_node *n, struct slice answer)
{
	int64_t sets;
	n->cursor = n->drop_scanned = n->stayed = 0;
	if (!resp_integer(answer, &sets)) save_step(n, DROP_ANY, SECOND_US);
	else save_step(n, sets > 0 || mover_node_is_listed(n) ? DROP_SCAN : DROP_DONE, 0);
}

static void dropped_on_answer(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	int64_t revived;
	n->dropping--;
	mover_send_soon(n->m);
	if (a->why) return; /* with the next connection it begins anew */
	if (says(a->bytes, "-EPOCH ")) {
		mover_mark_gone(n);
	} else if (!resp_integer(a->bytes, &revived)) {
		mover_refused(n, "copies", a->bytes);
		n->drop_failed = true;
	} else if (revived > 0) {
		n->m->revived = true;
	}
}

/* On the way back: does the key return to this server, and is the copy of this transition? Only
 * then may the copy take the place of a lost key. */
static bool copy_is_home(const struct mover_node *n, struct slice mark, struct slice key)
{
	struct mover_node *src, *dst;
	size_t epoch = strcspn(n->m->mark, ".") + 1;
	return n->m->back && mark.n > epoch && memcmp(mark.p, n->m->mark, epoch) == 0 &&
	       mover_key_moves(n->m, key, &src, &dst) && dst == n;
}

/* The kept copies of one page of a scan, as bulk strings. */
struct found_copies {
	struct scratch home, keys; /* those for which copy_is_home(), and their keys */
	struct scratch others;
	uint32_t count, home_count;
};

/* One script, which checks the mark once more. */
static void drop_copies(struct mover_node *n, const struct found_copies *found)
{
	const struct redis_import im = mover_import(n->m);
	struct scratch request = { 0 }, records = { 0 };
	redis_import_put_name(&records, REDIS_MOVED_PREFIX, &im);
	resp_put_head(&request, '*', 6ULL + found->count + found->home_count);
	resp_put_bulk(&request, SLICE("EVAL"));
	resp_put_bulk(&request, slice_of(lua_drop_kept));
	redis_import_put_number(&request, found->count + 2);
	resp_put_bulk(&request, SLICE(REDIS_EPOCH_KEY));
	resp_put_bulk(&request, scratch_slice(&records));
	if (found->home_count > 0) scratch_puts(&request, scratch_slice(&found->home));
	if (found->others.n > 0) scratch_puts(&request, scratch_slice(&found->others));
	resp_put_bulk(&request, slice_of(n->m->mark));
	if (found->home_count > 0) scratch_puts(&request, scratch_slice(&found->keys));
	n->dropping++;
	mover_script_ask(n, n->conn, &request, dropped_on_answer, n);
	scratch_fini(&records);
}

static bool has_stayed(const struct mover_node *n, struct slice key)
{
	struct mover_node *src, *dst;
	return mover_node_is_listed(n) && !redis_import_is_ours(key) &&
	       mover_key_moves(n->m, key, &src, &dst) && src == n;
}

/* Returns the number of copies. */
static uint32_t drop_page(struct mover_node *n, struct redis_texts names)
{
	struct found_copies found = { 0 };
	struct slice mark, key;
	n->m->tally.checked += names.count;
	for (; names.count > 0; names.count--) {
		const struct slice name = resp_next_value(&names.bytes);
		if (!redis_import_is_kept(resp_text(name), &mark, &key)) {
			n->stayed += has_stayed(n, resp_text(name));
			continue;
		}
		const bool is_home = copy_is_home(n, mark, key);
		scratch_puts(is_home ? &found.home : &found.others, name);
		if (is_home) resp_put_bulk(&found.keys, key);
		found.home_count += is_home;
		found.count++;
	}
	if (found.count > 0) drop_copies(n, &found);
	scratch_fini(&found.home);
	scratch_fini(&found.keys);
	scratch_fini(&found.others);
	return found.count;
}

static void drop_more(struct mover_node *n);

static void drop_on_scan(struct mover_node *n, struct slice answer)
{
	struct redis_scan scan;
	if (!redis_tags_read_scan(answer, &scan)) {
		mover_refused(n, "SCAN", answer);
		save_step(n, DROP_ANY, SECOND_US);
		return;
	}
	n->cursor = strtoull(scan.cursor, NULL, 10);
	const uint32_t copies = drop_page(n, scan.names);
	n->drop_scanned += n->scan_count;
	n->save_at_us =
	    mover_next_at(n, n->save_at_us, (double)(n->scan_count + copies) / MOVER_DROP_PER_KEY);
	if (n->cursor == 0) n->save = DROP_MARKS;
	else drop_more(n);
}

static void drop_on_marks(struct mover_node *n, struct slice answer)
{
	(void)answer;
	save_step(n, DROP_DONE, 0);
}

/* --- one step after the other -------------------------------------------------------------- */

static void (*const on_answer[])(struct mover_node *n, struct slice answer) = {
	[SAVE_GOT] = save_on_got,	   [SAVE_HOW] = save_on_how,
	[SAVE_CONFIG] = save_on_config,	   [SAVE_SNAPSHOT] = save_on_snapshot,
	[SAVE_WAIT] = save_on_wait,	   [SAVE_BLIND] = save_on_blind,
	[SAVE_BLIND_WAIT] = save_on_blind, [DROP_ANY] = drop_on_any,
	[DROP_SCAN] = drop_on_scan,	   [DROP_MARKS] = drop_on_marks,
};

static void save_on_answer(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	n->save_asked = false;
	if (!a->why && mover_awake(n->m)) on_answer[n->save](n, a->bytes);
}

static void save_ask(struct mover_node *n, const char *command)
{
	struct scratch request = { 0 };
	scratch_printf(&request, "%s\r\n", command);
	n->save_asked = true;
	server_conn_ask(n->conn, SERVER_RESP, scratch_slice(&request), save_on_answer, n);
	scratch_fini(&request);
}

/* The sets of marks of both directions: an aborted transition leaves copies of both. And the count
 * of keys that a full server may take, which stands for the memory of these copies. */
static void save_ask_sets(struct mover_node *n, const char *verb)
{
	struct redis_import im = mover_import(n->m);
	struct scratch command = { 0 };
	scratch_puts(&command, slice_of(verb));
	for (int back = 0; back < 2; back++) {
		im.back = back;
		scratch_puts(&command, SLICE(" "));
		redis_import_put_name(&command, REDIS_KEPT_PREFIX, &im);
	}
	im.back = false;
	scratch_puts(&command, SLICE(" "));
	redis_import_put_name(&command, REDIS_ROOM_PREFIX, &im);
	scratch_put(&command, "", 1);
	save_ask(n, command.p);
	scratch_fini(&command);
}

static void save_ask_got(struct mover_node *n)
{
	struct redis_import im = mover_import(n->m);
	struct scratch command = { 0 };
	scratch_puts(&command, SLICE("HLEN "));
	redis_import_put_name(&command, REDIS_MOVED_PREFIX, &im);
	scratch_put(&command, "", 1);
	save_ask(n, command.p);
	scratch_fini(&command);
}

static void drop_more(struct mover_node *n)
{
	const uint64_t now_us = clock_now_us();
	char command[64];
	if (n->m->paused || now_us < n->save_at_us || !mover_may_send(n, now_us)) return;
	n->scan_count = mover_request_sizes(n, now_us)->drop_count;
	snprintf(command, sizeof(command), "SCAN %llu COUNT %u", (unsigned long long)n->cursor,
		 n->scan_count);
	save_ask(n, command);
}

void mover_save_drop_more(struct mover_node *n)
{
	if (n->save == DROP_SCAN && !n->save_asked && server_conn_up(n->conn)) drop_more(n);
}

static void save_go_on(struct mover_node *n)
{
	switch (n->save) {
	case SAVE_RUN:
		if (n->m->kind == MOVER_MOVE) mover_save_check_run(n);
		else n->save = SAVE_HOW;
		break;
	case SAVE_GOT: save_ask_got(n); break;
	case SAVE_HOW:
	case SAVE_WAIT: save_ask(n, "INFO persistence"); break;
	case SAVE_SYNC: n->save = SAVE_DONE; break;
	case SAVE_CONFIG: save_ask(n, "CONFIG GET save"); break;
	case SAVE_BLIND:
	case SAVE_BLIND_WAIT:
	case SAVE_SNAPSHOT: save_ask(n, "BGSAVE"); break;
	case DROP_ANY: save_ask_sets(n, "EXISTS"); break;
	case DROP_SCAN: drop_more(n); break;
	case DROP_MARKS:
		if (n->dropping > 0) break;
		if (n->drop_failed) {
			n->drop_failed = false;
			save_step(n, DROP_ANY, SECOND_US);
		} else {
			save_ask_sets(n, "UNLINK");
		}
		break;
	case SAVE_DONE:
	case DROP_DONE: break;
	}
}

/* Has every server reached `step`? */
static bool all_at(const struct mover *m, enum save_step step)
{
	for (uint32_t i = 0; i < m->node_count; i++) {
		const struct mover_node *n = &m->nodes[i];
		if (n->conn && n->save != step) return false;
	}
	return true;
}

/* False: the job has failed. Its next try moves these keys. */
static bool sources_are_empty(struct mover *m)
{
	unsigned long long stayed = 0;
	for (uint32_t i = 0; i < m->node_count; i++) stayed += m->nodes[i].stayed;
	if (stayed > 0) mover_fail(m, NULL, "%llu moving keys are left at their sources", stayed);
	return stayed == 0;
}

static void all_go_on(struct mover *m, uint64_t now_us)
{
	for (uint32_t i = 0; i < m->node_count && !m->over; i++) {
		struct mover_node *n = &m->nodes[i];
		if (!n->conn || n->save_asked || now_us < n->save_at_us) continue;
		if (!server_conn_up(n->conn) || !n->identity[0]) continue;
		if (m->stage == STAGE_SAVE && !n->names[!m->back]) n->save = SAVE_DONE;
		save_go_on(n);
	}
}

bool mover_save_all(struct mover *m, uint64_t now_us)
{
	all_go_on(m, now_us);
	return all_at(m, SAVE_DONE);
}

bool mover_save_turn(struct mover *m, uint64_t now_us)
{
	all_go_on(m, now_us);
	if (m->stage == STAGE_DROP) {
		if (!all_at(m, DROP_DONE)) return false;
		if (!m->revived) return sources_are_empty(m);
		m->revived = false; /* save them, too */
		m->stage = STAGE_SAVE;
		for (uint32_t i = 0; i < m->node_count; i++) m->nodes[i].save = SAVE_HOW;
		return false;
	}
	if (!all_at(m, SAVE_DONE)) return false;
	if (m->kind != MOVER_MOVE) return true;
	if (!mover_replicas_protect_targets(m)) return false;
	m->stage = STAGE_DROP;
	for (uint32_t i = 0; i < m->node_count; i++) m->nodes[i].save = DROP_ANY;
	return false;
}
