/* mover_redis.c - how a job lists the keys of a Redis server, and what it does with each. */
#include "agent/move/mover_redis.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/move/mover_batch.h"
#include "agent/move/mover_clock.h"
#include "agent/move/mover_impl.h"
#include "agent/move/mover_latency.h"
#include "agent/move/mover_nodes.h"
#include "agent/move/mover_outcome.h"
#include "agent/move/mover_pass.h"
#include "agent/move/mover_pieces.h"
#include "agent/move/mover_redis_save.h"
#include "agent/move/mover_replicas.h"
#include "agent/move/mover_requests.h"
#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/base/mutation.h"
#include "common/proto/redis/redis_pieces.h"
#include "common/proto/redis/redis_replies.h"
#include "common/proto/redis/redis_tags.h"

/* A key is imported as a proxy does it, or deleted. common/proto/redis/redis_import.h says what
 * each script does, and why nothing can come twice or too late.
 *
 * SCAN returns every key that is there from its beginning to its end, and no new moving key comes
 * to a source while its keys are moved; so none is left after one whole SCAN whose keys were all
 * moved. A server that was restarted may have other cursors: with a new connection the scan begins
 * again. */

static void ask(struct server_conn *c, const struct scratch *request, server_answer_fn fn,
		void *ctx)
{
	server_conn_ask(c, SERVER_RESP, scratch_slice(request), fn, ctx);
}

struct redis_import mover_import(const struct mover *m)
{
	return (struct redis_import){ .mark = m->mark,
				      .back = m->back,
				      .keep = m->storage && m->kind == MOVER_MOVE };
}

uint64_t mover_next_at(const struct mover_node *n, uint64_t last_us, double keys)
{
	/* A request that had to wait for a turn does not put off the next one. */
	const uint64_t now_us = clock_now_us();
	if (last_us + MOVER_TURN_US < now_us) last_us = now_us - MOVER_TURN_US;
	return last_us + (uint64_t)(keys * 1e6 / mover_node_pace(n));
}

void mover_mark_gone(struct mover_node *n)
{
	mover_fail_by(n->m,
		      failure_of(FAILURE_MARK_GONE, n->name,
				 "mark %s is not in force there: it was restarted, or another "
				 "transition has begun",
				 n->m->mark));
}

/* --- which server is it? ------------------------------------------------------------------- */

static void info_on_answer(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	if (n->m->over || server_conn_will_ask_again(n->conn, a)) return;
	const struct slice id = redis_info_field(resp_text(a->bytes), SLICE("run_id"));
	n->run_known = id.n > 0 && id.n < MOVER_IDENTITY_MAX;
	/* Without the right to ask, its address tells it apart from others. */
	if (n->run_known) snprintf(n->identity, sizeof(n->identity), "%.*s", (int)id.n, id.p);
	else snprintf(n->identity, sizeof(n->identity), "unknown at %p", (void *)n);
	mover_node_check(n);
	if (n->m->kind == MOVER_MOVE && n->m->storage && n->names[!n->m->back])
		mover_save_check_run(n);
}

static void forget_on_answer(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	if (!server_conn_will_ask_again(n->conn, a) &&
	    redis_import_read(IMPORT_UNLINK, a->bytes, NULL) == IMPORT_REFUSED)
		mover_mark_gone(n);
}

/* Before a transition moves its first key, delete what servers have under its marks: a tree from a
 * backup uses the same epochs again. */
static void forget_moved(struct mover_node *n)
{
	/* Not the list of tags for the way forward: it is being made right now, from empty. */
	static const struct {
		const char *prefix;
		bool back;
	} names[] = { { REDIS_MOVED_PREFIX, false }, { REDIS_MOVED_PREFIX, true },
		      { REDIS_KEPT_PREFIX, false },  { REDIS_KEPT_PREFIX, true },
		      { REDIS_PARTS_PREFIX, false }, { REDIS_PARTS_PREFIX, true },
		      { REDIS_ROOM_PREFIX, false },  { REDIS_TAGS_PREFIX, true },
		      { REDIS_SAVED_PREFIX, false }, { REDIS_SAVED_PREFIX, true } };
	struct redis_import im = mover_import(n->m);
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		struct scratch name = { 0 }, request = { 0 };
		im.back = names[i].back;
		redis_import_put_name(&name, names[i].prefix, &im);
		im.back = false;
		redis_import_put_unlink(&request, scratch_slice(&name), &im);
		ask(n->conn, &request, forget_on_answer, n);
		scratch_fini(&name);
		scratch_fini(&request);
	}
}

static void mark_on_answer(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	if (n->m->over || server_conn_will_ask_again(n->conn, a)) return;
	if (!slice_eq(resp_text(a->bytes), slice_of(n->m->mark))) mover_mark_gone(n);
}

/* A source of a store that came back without its data has no keys to move: that must not look as if
 * all were moved. */
static void check_mark(struct mover_node *n)
{
	server_conn_command(n->conn, mark_on_answer, n, "GET", REDIS_EPOCH_KEY);
}

static void policy_on_answer(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	char policy[32] = "";
	if (server_conn_will_ask_again(n->conn, a)) return;
	redis_info_copy(a->bytes, "maxmemory_policy", policy, sizeof(policy));
	n->usage = strstr(policy, "-lru")   ? USAGE_IDLE_TIME
		   : strstr(policy, "-lfu") ? USAGE_FREQUENCY
					    : USAGE_NONE;
}

static void redis_identify(struct mover_node *n)
{
	if (n->m->kind == MOVER_SCRUB_TARGETS && n->m->mark[0]) forget_moved(n);
	if (n->m->kind == MOVER_MOVE && n->m->storage && mover_node_is_listed(n)) check_mark(n);
	if (n->m->kind == MOVER_MOVE && mover_node_is_listed(n))
		server_conn_command(n->conn, policy_on_answer, n, "INFO", "memory");
	server_conn_command(n->conn, info_on_answer, n, "INFO", "server");
}

/* --- listing ------------------------------------------------------------------------------- */

/* Is it a copy that was kept under an earlier mark of this transition? Then the target may have
 * lost the key since. */
static bool is_kept_before(const struct mover_node *n, struct slice name, struct slice *key_out)
{
	struct slice mark;
	if (!n->kept_marks || !redis_import_is_kept(name, &mark, key_out)) return false;
	if (slice_eq(mark, slice_of(n->m->mark))) return false;
	size_t len = strlen(n->kept_marks);
	for (const char *p = n->kept_marks; p;
	     p = memchr(p, ' ', len - (size_t)(p - n->kept_marks))) {
		p++;
		size_t word = strcspn(p, " ");
		if (slice_eq(mark, (struct slice){ p, word })) return true;
	}
	return false;
}

/* On the way back the first round lists the keys that this server was given, not those that it has:
 * a key that was deleted here since must be deleted at the other side, too, where an old snapshot
 * may have brought it back. */
static bool lists_given(const struct mover_node *n)
{
	return n->m->kind == MOVER_MOVE && n->m->back && n->rounds == 0;
}

static void scan_keys(struct mover_node *n, struct redis_texts keys)
{
	bool given = lists_given(n); /* HSCAN: every second text is a value, not a key */
	for (uint64_t i = 0; i < keys.count; i++) {
		struct slice key = resp_text(resp_next_value(&keys.bytes));
		if (given && i % 2 == 1) continue;
		if (!redis_import_is_ours(key) || is_kept_before(n, key, &key))
			mover_node_found(n, key, 0, 0);
	}
}

static void scan_on_answer(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	n->scan_asked = false;
	mover_send_soon(n->m);
	if (a->why || n->scan != SCAN_ASKED || !mover_awake(n->m)) return;
	struct redis_scan scan;
	if (!redis_tags_read_scan(a->bytes, &scan)) {
		mover_refused(n, "SCAN", a->bytes);
		mover_node_restart(n);
		return;
	}
	n->cursor = strtoull(scan.cursor, NULL, 10);
	const double key_s = (double)(clock_now_us() - n->scan_sent_us) / 1e6 / n->scan_count;
	if (n->cursor != 0 && (n->fastest_scan_s == 0 || key_s < n->fastest_scan_s))
		n->fastest_scan_s = key_s;
	scan_keys(n, scan.names);
	if (n->cursor == 0) mover_node_listed(n);
	mover_node_refill(n);
}

static void redis_more(struct mover_node *n)
{
	uint64_t now = clock_now_us();
	if (n->scan_asked || now < n->scan_at_us || !mover_may_list(n, now)) return;
	struct redis_import forward = { .mark = n->m->mark };
	struct scratch request = { 0 };
	if (lists_given(n)) {
		scratch_puts(&request, SLICE("HSCAN "));
		redis_import_put_name(&request, REDIS_MOVED_PREFIX, &forward);
	} else {
		scratch_puts(&request, SLICE("SCAN"));
	}
	n->scan_count = mover_request_sizes(n, now)->list_count;
	scratch_printf(&request, " %llu COUNT %u\r\n", (unsigned long long)n->cursor,
		       n->scan_count);
	n->scan_at_us = mover_next_at(n, n->scan_at_us, (double)n->scan_count / MOVER_SCAN_PER_KEY);
	n->scan_sent_us = now;
	n->scan_asked = n->has_listed_last = true;
	ask(n->conn, &request, scan_on_answer, n);
	scratch_fini(&request);
}

static void size_on_answer(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	int64_t total;
	if (!a->why && resp_integer(a->bytes, &total)) n->total = (uint64_t)total;
}

static void kept_on_answer(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	struct scratch marks = { 0 };
	struct resp_cursor rest;
	free(n->kept_marks);
	n->kept_marks = NULL;
	if (a->why || !resp_enter(a->bytes, &rest) || rest.left == 0) return;
	while (rest.left > 0) {
		scratch_puts(&marks, SLICE(" "));
		scratch_puts(&marks, resp_text(resp_next(&rest)));
	}
	n->kept_marks = xstrndup(marks.p, marks.n);
	scratch_fini(&marks);
}

/* Ask under which marks it keeps copies. The answer comes before that to the first SCAN. */
static void ask_kept(struct mover_node *n)
{
	struct redis_import im = mover_import(n->m);
	struct scratch name = { 0 };
	redis_import_put_name(&name, REDIS_KEPT_PREFIX, &im);
	server_conn_ask_words(n->conn, kept_on_answer, n,
			      RESP_WORDS(SLICE("SMEMBERS"), scratch_slice(&name)));
	scratch_fini(&name);
}

static void redis_list(struct mover_node *n)
{
	server_conn_command(n->conn, size_on_answer, n, "DBSIZE");
	if (mover_import(n->m).keep) ask_kept(n);
	redis_more(n);
}

/* --- answers about one key ----------------------------------------------------------------- */

static void on_copied(struct mover_key *k);

/* True: the next step may follow. Else `k` is gone, or goes in pieces. */
static bool redis_key_goes_on(struct mover_key *k, const struct server_answer *a,
			      enum redis_import_step step, struct mover_node *asked,
			      struct redis_dump *dump_out)
{
	static const char *const doing[] = { "dump", "restore", "unlink" };
	struct mover *m = k->src->m;
	if (a->why) {
		mover_key_failed(k, asked, doing[step], slice_of(a->why));
		return false;
	}
	if (!mover_awake(m)) {
		mover_key_done(k);
		return false;
	}
	const enum redis_import_result result = step == IMPORT_DUMP
						    ? redis_batch_read_dump(a->bytes, dump_out)
						    : redis_import_read(step, a->bytes, NULL);
	switch (result) {
	case IMPORT_OK: return true;
	case IMPORT_ABSENT: {
		if (dump_out->given) return true; /* it was deleted: delete it at the target, too */
		struct mover_node *n = k->src;
		mover_key_done(k);
		mover_node_refill(n);
		return false;
	}
	case IMPORT_BIG:
	case IMPORT_UNREADABLE: mover_pieces_begin(k, result, on_copied); return false;
	case IMPORT_REFUSED:
		mover_mark_gone(asked);
		mover_key_done(k);
		return false;
	case IMPORT_FAILED: break;
	}
	mover_key_failed(k, asked, doing[step], a->bytes);
	return false;
}

static bool key_can_ask(struct mover_key *k, struct mover_node *n, const struct server_conn *c)
{
	if (c && server_conn_up(c)) return true;
	mover_key_failed(k, n, "connection", SLICE("not connected"));
	return false;
}

/* --- moving, deleting ---------------------------------------------------------------------- */

static void key_end(struct mover_key *k)
{
	struct mover_node *n = k->src;
	mover_key_done(k);
	mover_node_refill(n);
}

/* A key that is not released only costs a proxy one more step, so a failure does not matter. */
static void on_released(void *ctx, const struct server_answer *a)
{
	(void)a;
	key_end(ctx);
}

static void on_gone(struct mover_key *k)
{
	mover_batch_add(k, BATCH_RELEASE, on_released);
}

static void on_unlinked(void *ctx, const struct server_answer *a)
{
	struct mover_key *k = ctx;
	struct mover *m = k->src->m;
	if (!redis_key_goes_on(k, a, IMPORT_UNLINK, k->src, NULL)) return;
	const bool did = redis_import_did(a->bytes);
	if (m->kind == MOVER_MOVE) {
		m->tally.moved += did;
		k->dst->received += did;
		mover_replicas_await(k, k->src, on_gone);
	} else {
		m->tally.deleted += did;
		key_end(k);
	}
}

static void unlink_key(struct mover_key *k)
{
	mover_batch_add(k, BATCH_UNLINK, on_unlinked);
}

static void on_safe(struct mover_key *k)
{
	if (key_can_ask(k, k->src, k->src->conn)) unlink_key(k);
}

static void on_copied(struct mover_key *k)
{
	mover_replicas_await(k, k->dst, on_safe);
}

static void redis_work(struct mover_key *k);

static void on_restored(void *ctx, const struct server_answer *a)
{
	struct mover_key *k = ctx;
	mover_key_release(k);
	if (!a->why && redis_import_read_records_id(a->bytes, &k->dst->records_id)) redis_work(k);
	else if (!a->why && mover_replicas_see_refusal(k->dst, a->bytes))
		mover_key_failed(k, k->dst, "restore", a->bytes);
	else if (redis_key_goes_on(k, a, IMPORT_RESTORE, k->dst, NULL)) on_copied(k);
}

/* A dump counts as a use of the key, so only the first one tells how clients have used it. */
static void keep_first_usage(struct mover_key *k, struct redis_dump *dump)
{
	if (k->usage == USAGE_NONE) {
		k->usage = dump->usage;
		k->usage_value = dump->usage_value;
	} else if (dump->usage == k->usage) {
		dump->usage_value = k->usage_value;
	}
}

static void on_dumped(void *ctx, const struct server_answer *a)
{
	struct mover_key *k = ctx;
	struct redis_dump dump = { .left_ms = -1 };
	uint64_t read_ms = 0;
	if (!redis_key_goes_on(k, a, IMPORT_DUMP, k->src, &dump)) return;
	keep_first_usage(k, &dump);
	if (!key_can_ask(k, k->dst, k->dst->sink)) return;
	if (dump.left_ms >= 0 && !mover_clock_stamp(k, redis_work, &read_ms)) return;
	mover_key_hold(k, dump.value.n);
	redis_batch_put_value(&k->value, &dump, read_ms);
	mover_batch_add(k, BATCH_RESTORE, on_restored);
}

/* A leftover at a target of a store is deleted only when its owner has the key, or an operator says
 * so. */
static void owner_on_answer(void *ctx, const struct server_answer *a)
{
	struct mover_key *k = ctx;
	struct mover_node *n = k->src;
	int64_t there;
	if (a->why || !resp_integer(a->bytes, &there)) {
		mover_key_failed(k, k->owner, "EXISTS", a->why ? slice_of(a->why) : a->bytes);
		return;
	}
	if (!mover_awake(n->m)) {
		mover_key_done(k);
		return;
	}
	if (there || n->discard_leftovers) {
		if (key_can_ask(k, n, n->conn)) unlink_key(k);
		return;
	}
	if (k->dst != n) {
		/* No server will need this key here, so it may stay: perhaps another application's.
		 */
		n->round_others++;
		mover_key_done(k);
		mover_node_refill(n);
		return;
	}
	if (n->round_leftover++ == 0) {
		struct scratch name = { 0 };
		scratch_put_printable(&name, mover_key_slice(k), 80);
		scratch_put(&name, "", 1);
		free(n->leftover);
		n->leftover = name.p;
	}
	mover_key_done(k);
	mover_node_refill(n);
}

static void ask_owner(struct mover_key *k)
{
	if (!key_can_ask(k, k->owner, k->owner->conn)) return;
	server_conn_ask_words(k->owner->conn, owner_on_answer, k,
			      RESP_WORDS(SLICE("EXISTS"), mover_key_slice(k)));
}

static void redis_work(struct mover_key *k)
{
	struct mover *m = k->src->m;
	if (m->kind == MOVER_SCRUB_TARGETS && m->storage && !MUTATED(SCRUBBLIND)) {
		ask_owner(k);
		return;
	}
	if (m->kind != MOVER_MOVE) {
		unlink_key(k);
		return;
	}
	k->records_id = redis_import_records_id(m->storage, k->dst->records_id);
	if (!mover_replicas_park(k, redis_work) && key_can_ask(k, k->dst, k->dst->sink))
		mover_batch_add(k, BATCH_DUMP, on_dumped);
}

static void refused_on_answer(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	int64_t deleted;
	n->dumps = !a->why && resp_integer(a->bytes, &deleted) ? DUMPS_REFUSED : DUMPS_TAKEN;
}

/* A source may have evicted a key whose dump is still on its way, and a delete in DRAIN leaves no
 * record. Without their id, the records refuse that dump. */
bool mover_redis_refuse_dumps(struct mover *m)
{
	const struct redis_import im = mover_import(m);
	struct scratch name = { 0 };
	bool all = true;
	if (m->protocol != PROTOCOL_REDIS || m->kind != MOVER_MOVE || m->storage) return true;
	redis_import_put_name(&name, REDIS_MOVED_PREFIX, &im);
	for (struct mover_node *n = m->nodes; n < m->nodes + m->node_count; n++) {
		if (!n->conn || !n->in[!m->back] || n->lost) continue;
		all &= n->dumps == DUMPS_REFUSED;
		if (n->dumps != DUMPS_TAKEN || !server_conn_up(n->conn)) continue;
		n->dumps = DUMPS_ASKED;
		server_conn_ask_words(
		    n->conn, refused_on_answer, n,
		    RESP_WORDS(SLICE("HDEL"), scratch_slice(&name), SLICE(REDIS_RECORDS_ID_KEY)));
	}
	scratch_fini(&name);
	return all;
}

/* Old copies are deleted until a scan finds none. A move needs no second scan: a store scans its
 * sources for their kept copies anyway, and a cache sweeps them. */
static bool redis_again(const struct mover_node *n)
{
	if (lists_given(n)) return true;
	return n->m->kind != MOVER_MOVE &&
	       n->round_found > n->round_big + n->round_leftover + n->round_others;
}

const struct mover_ops mover_redis_ops = {
	.list = redis_list,
	.more = redis_more,
	.work = redis_work,
	.turn = mover_pieces_turn,
	.again = redis_again,
	.identify = redis_identify,
};
