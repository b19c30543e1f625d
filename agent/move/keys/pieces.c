#include "agent/move/keys/pieces.h"

#include "agent/move/keys/clock.h"
#include "agent/move/keys/key_errors.h"
#include "agent/move/keys/pass.h"
#include "agent/move/servers/import.h"
#include "agent/move/servers/latency.h"
#include "agent/move/servers/script.h"
#include "common/base/clock.h"
#include "common/proto/redis/redis_pieces.h"

enum { LARGE_AT_ONCE = 2 };

static void ask(struct mover_key *k, struct key_server *at, struct server_conn *c,
		struct scratch *request, server_answer_fn fn)
{
	if (c && server_conn_up(c)) mover_script_ask(at->node, c, request, fn, k);
	else mover_key_failed(k, at, "copy", SLICE("not connected"));
	scratch_fini(request);
}

static void fail(struct mover_key *k, enum redis_piece_result result, struct key_server *asked,
		 struct slice answer)
{
	if (result == PIECE_FAILED) {
		mover_key_failed(k, asked, "copy", answer);
		return;
	}
	if (result == PIECE_REFUSED) mover_mark_gone(asked->node);
	else mover_big(k, mover_text(answer));
	mover_key_done(k);
}

static void on_written(void *ctx, const struct server_answer *a);

static void write_piece(struct mover_key *k, const struct redis_texts *piece, uint64_t read_ms)
{
	struct redis_import im = mover_import(k->src->m);
	struct scratch request = { 0 };
	im.records_id = k->records_id;
	im.read_ms = read_ms;
	redis_pieces_put_write(&request, mover_key_slice(k), &im, piece);
	scratch_puts(&request, piece->bytes);
	ask(k, k->dst, k->dst->node->sink, &request, on_written);
}

static void ask_cursor(struct mover_key *k)
{
	write_piece(k, &(struct redis_texts){ 0 }, 0);
}

static void on_read(void *ctx, const struct server_answer *a)
{
	struct mover_key *k = ctx;
	struct redis_texts piece;
	if (!mover_key_goes_on(k, k->src, a, "copy")) return;
	const enum redis_piece_result result = redis_pieces_on_read(a->bytes, &piece);
	if (result == PIECE_MORE) {
		uint64_t read_ms = 0;
		if (redis_pieces_has_ttl(&piece) && !mover_clock_stamp(k, ask_cursor, &read_ms))
			return;
		mover_key_hold(k, piece.bytes.n);
		k->pieces.bytes += piece.bytes.n;
		write_piece(k, &piece, read_ms);
	} else if (result == PIECE_OVER) {
		/* The source no longer has the key: a proxy has moved it, or it has expired.
		 * Restart the move anyway, because the first step of a move tells the target that
		 * the key is gone. The target must know this if keys are moving back after an
		 * abort. The target is then the key's original server, and would otherwise restore
		 * the key from a backup copy. */
		mover_key_again(k);
	} else {
		fail(k, result, k->src, a->bytes);
	}
}

static void read_piece(struct mover_key *k)
{
	const struct mover_job *m = k->src->m;
	const struct redis_import im = mover_import(m);
	struct scratch request = { 0 };
	k->pieces.state = PIECES_RUN;
	redis_pieces_put_read(&request, mover_key_slice(k), &im, slice_of(k->pieces.cursor),
			      m->move_max_bytes);
	ask(k, k->src, k->src->node->conn, &request, on_read);
}

static bool may_go_on(const struct mover_key *k)
{
	struct mover_job *m = k->src->m;
	const uint64_t now_us = clock_now_us();
	return !m->over && !m->paused && mover_bytes_allow(k->src->pipeline, now_us) &&
	       mover_node_has_time(k->src->node, now_us) &&
	       mover_node_has_time(k->dst->node, now_us);
}

void mover_pieces_turn(struct key_server *n)
{
	struct mover_key *k, *next;
	uint32_t large = 0;
	if (!n->has_pieces) return;
	n->has_pieces = false;
	LIST_FOREACH (k, &n->busy, link) {
		n->has_pieces |= k->pieces.copied != NULL;
		large += k->pieces.large && k->pieces.state == PIECES_RUN;
	}
	LIST_FOREACH_SAFE (k, &n->busy, link, next) {
		if (k->pieces.state != PIECES_WAIT) continue;
		if (k->pieces.large && large >= LARGE_AT_ONCE) continue;
		if (!may_go_on(k)) return;
		large += k->pieces.large;
		read_piece(k);
	}
}

static void on_written(void *ctx, const struct server_answer *a)
{
	struct mover_key *k = ctx;
	struct key_server *n = k->src;
	struct slice cursor;
	mover_key_release(k);
	if (!mover_key_goes_on(k, k->dst, a, "copy")) return;
	if (redis_import_read_records_id(a->bytes, &k->dst->records_id)) {
		k->records_id = k->dst->records_id;
		ask_cursor(k); /* the piece was refused, so read it again */
		return;
	}
	enum redis_piece_result result = redis_pieces_on_write(a->bytes, &cursor);
	if (result == PIECE_MORE && cursor.n >= sizeof(k->pieces.cursor)) result = PIECE_FAILED;
	if (result == PIECE_MORE) {
		memcpy(k->pieces.cursor, cursor.p, cursor.n);
		k->pieces.cursor[cursor.n] = '\0';
		n->m->tally.checked += cursor.n > 0;
		if (k->pieces.state == PIECES_RUN && may_go_on(k)) read_piece(k);
		else k->pieces.state = PIECES_WAIT;
	} else if (result == PIECE_OVER) {
		k->pieces.state = PIECES_OFF;
		k->pieces.copied(k);
	} else {
		fail(k, result, k->dst, a->bytes);
	}
	mover_pieces_turn(n);
}

void mover_pieces_begin(struct mover_key *k, enum redis_import_result why,
			void (*copied)(struct mover_key *k))
{
	k->pieces = (struct mover_pieces){ .large = why == IMPORT_BIG, .copied = copied };
	k->src->has_pieces = true;
	ask_cursor(k);
}
