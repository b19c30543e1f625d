/* redis_keys.c - the steps that move or delete one Redis key, as a proxy does it.
 * common/proto/redis/redis_import.h says why nothing can come twice or too late. */
#include <stdlib.h>

#include "agent/move/keys/batch.h"
#include "agent/move/keys/clock.h"
#include "agent/move/keys/key_replicas.h"
#include "agent/move/keys/pass.h"
#include "agent/move/keys/pieces.h"
#include "agent/move/keys/redis_list.h"
#include "agent/move/servers/import.h"
#include "common/base/mutation.h"
#include "common/model/usage/key_mention.h"
#include "common/proto/redis/lua/scripts.h"
#include "common/proto/redis/redis_pieces.h"
#include "common/proto/redis/redis_replies.h"

/* --- answers about one key ----------------------------------------------------------------- */

static void on_copied(struct mover_key *k);

/* True: the next step may follow. Else `k` is gone, or goes in pieces. */
static bool redis_key_goes_on(struct mover_key *k, const struct server_answer *a,
			      enum redis_import_step step, struct key_server *asked,
			      struct redis_dump *dump_out)
{
	static const char *const doing[] = { "dump", "restore", "unlink" };
	if (!mover_key_goes_on(k, asked, a, doing[step])) return false;
	const enum redis_import_result result = step == IMPORT_DUMP
						    ? redis_batch_read_dump(a->bytes, dump_out)
						    : redis_import_read(step, a->bytes, NULL);
	switch (result) {
	case IMPORT_OK: return true;
	case IMPORT_ABSENT:
		if (dump_out->given) return true; /* it was deleted: delete it at the target, too */
		mover_key_end(k);
		return false;
	case IMPORT_BIG:
	case IMPORT_UNREADABLE: mover_pieces_begin(k, result, on_copied); return false;
	case IMPORT_REFUSED:
		mover_mark_gone(asked->node);
		mover_key_done(k);
		return false;
	case IMPORT_FAILED: break;
	}
	mover_key_failed(k, asked, doing[step], a->bytes);
	return false;
}

/* --- moving, deleting ---------------------------------------------------------------------- */

/* A key that is not released only costs a proxy one more step, so a failure does not matter. */
static void on_released(void *ctx, const struct server_answer *a)
{
	(void)a;
	mover_key_end(ctx);
}

static void on_gone(struct mover_key *k)
{
	mover_batch_add(k, BATCH_RELEASE, on_released);
}

static void on_unlinked(void *ctx, const struct server_answer *a)
{
	struct mover_key *k = ctx;
	struct mover_job *m = k->src->m;
	if (!redis_key_goes_on(k, a, IMPORT_UNLINK, k->src, NULL)) return;
	const bool did = redis_import_did(a->bytes);
	if (m->kind == MOVER_MOVE) {
		m->tally.moved += did;
		k->dst->received += did;
		mover_replicas_await(k, k->src, on_gone);
	} else {
		m->tally.deleted += did;
		mover_key_end(k);
	}
}

static void unlink_key(struct mover_key *k)
{
	mover_batch_add(k, BATCH_UNLINK, on_unlinked);
}

static void on_safe(struct mover_key *k)
{
	if (mover_key_can_ask(k, k->src, k->src->node->conn)) unlink_key(k);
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
	if (!mover_key_can_ask(k, k->dst, k->dst->node->sink)) return;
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
	struct key_server *n = k->src;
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
		if (mover_key_can_ask(k, n, n->node->conn)) unlink_key(k);
		return;
	}
	if (k->dst != n) {
		/* No server will need this key here, so it may stay: perhaps another application's.
		 */
		n->round.others++;
	} else if (n->round.leftover++ == 0) {
		struct scratch name = { 0 };
		key_mention_put(&name, mover_key_slice(k), 80);
		scratch_put(&name, "", 1);
		free(n->leftover);
		n->leftover = name.p;
	}
	mover_key_end(k);
}

static void ask_owner(struct mover_key *k)
{
	if (!mover_key_can_ask(k, k->owner, k->owner->node->conn)) return;
	server_conn_ask_words(k->owner->node->conn, owner_on_answer, k,
			      RESP_WORDS(SLICE("EXISTS"), mover_key_slice(k)));
}

/* The transition is over, and its marks are gone: an old copy at a cache is deleted without one.
 * Should the request arrive after the server has become the key's owner again, that costs a miss.
 */
static void stray_on_unlinked(void *ctx, const struct server_answer *a)
{
	struct mover_key *k = ctx;
	struct key_server *n = k->src;
	int64_t deleted;
	if (a->why || !resp_integer(a->bytes, &deleted)) {
		mover_key_failed(k, n, "UNLINK", a->why ? slice_of(a->why) : a->bytes);
		return;
	}
	n->m->tally.deleted += deleted > 0;
	mover_key_done(k);
	if (mover_awake(n->m)) mover_node_refill(n);
}

/* The script only hides the deletion from subscribers, so a server without scripts can do without.
 */
static void stray_on_script(void *ctx, const struct server_answer *a)
{
	struct mover_key *k = ctx;
	if (a->why || !redis_refuses_command(a->bytes) || !mover_awake(k->src->m))
		stray_on_unlinked(k, a);
	else
		server_conn_ask_words(k->src->node->conn, stray_on_unlinked, k,
				      RESP_WORDS(SLICE("UNLINK"), mover_key_slice(k)));
}

static void stray_unlink(struct mover_key *k)
{
	server_conn_ask_words(
	    k->src->node->conn, stray_on_script, k,
	    RESP_WORDS(SLICE("EVAL"), slice_of(lua_stray_unlink), SLICE("1"), mover_key_slice(k)));
}

static void redis_work(struct mover_key *k)
{
	struct mover_job *m = k->src->m;
	if (m->strays) {
		stray_unlink(k);
		return;
	}
	if (m->kind == MOVER_SCRUB_TARGETS && m->storage && !MUTATED(SCRUBBLIND)) {
		ask_owner(k);
		return;
	}
	if (m->kind != MOVER_MOVE) {
		unlink_key(k);
		return;
	}
	k->records_id = redis_import_records_id(m->storage, k->dst->records_id);
	if (!mover_replicas_park(k, redis_work) && mover_key_can_ask(k, k->dst, k->dst->node->sink))
		mover_batch_add(k, BATCH_DUMP, on_dumped);
}

const struct mover_ops mover_redis_ops = {
	.list = redis_list,
	.more = redis_more,
	.work = redis_work,
	.turn = mover_pieces_turn,
	.again = redis_again,
};
