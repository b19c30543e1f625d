/* Imports one key. redis_flow.h defines the terms. */
#include "proxy/routes/moving/import_key.h"

#include "common/proto/redis/redis_batch.h"
#include "common/proto/redis/redis_pieces.h"
#include "common/proto/redis/redis_text_read.h"
#include "proxy/routes/moving/import_clock.h"
#include "proxy/routes/moving/import_record.h"
#include "proxy/routes/moving/import_script.h"
#include "proxy/routes/moving/imports.h"

static const struct redis_key *key_of(const struct redis_flow *f)
{
	return f->key.turn.key;
}

/* The buffer for the next request, empty. */
static struct scratch *request_text(const struct redis_flow *f)
{
	scratch_clear(&f->base.core->text);
	return &f->base.core->text;
}

static void ask_source(struct redis_flow *f, enum redis_import_step step, flow_answer_fn fn)
{
	import_script_run(f, key_of(f)->source, step, (struct slice){ 0 }, NULL, fn);
}

static bool is_delete(const struct redis_flow *f)
{
	return (f->info->id == RESP_DEL || f->info->id == RESP_UNLINK) && f->key_count == 1;
}

/* --- unlink -------------------------------------------------------------------------------- */

static void on_unlink(struct flow *flow, const struct answer *a)
{
	struct redis_flow *f = (struct redis_flow *)flow;
	if (a->err) {
		imports_fail(&f->key.turn, a);
	} else if (redis_import_read(IMPORT_UNLINK, a->bytes, NULL) != IMPORT_OK) {
		imports_fail_by_server(&f->key.turn, a);
	} else {
		redis_flow_count(f,
				 f->key.drops && !is_delete(f) ? POOL_import_drops : POOL_imported);
		imports_record_again(f);
		imports_end(&f->key.turn,
			    &(struct import_end){ .how = IMPORT_MOVED, .brought = true });
	}
}

static void unlink_key(struct redis_flow *f)
{
	const struct redis_import im = redis_flow_import(f, key_of(f));
	redis_import_put_unlink(request_text(f), key_of(f)->name, &im);
	ask_source(f, IMPORT_UNLINK, on_unlink);
}

/* --- a key that is not moved --------------------------------------------------------------- */

static void restore(struct redis_flow *f, const struct redis_dump *dump, struct buf *from);

/* Discard the value: run the steps of an import, but send the owner no value. */
static void drop(struct redis_flow *f)
{
	struct redis_dump none = redis_dump_none();
	none.given = key_of(f)->back;
	none.dropped = f->key.drops = f->has_dropped = true;
	restore(f, &none, NULL);
}

/* Other clients can see that a value is discarded. So a flow that has begun early must wait for its
 * turn to do that. */
static void drop_in_turn(struct redis_flow *f)
{
	if (f->base.is_early)
		imports_end(&f->key.turn, &(struct import_end){ .how = IMPORT_UNFINISHED });
	else drop(f);
}

/* The owner has no record of the key, and cannot store it. `a` has the reason. */
static void leave_at_source(struct redis_flow *f, const struct answer *a)
{
	const bool cache_write = !f->transition->rules.storage && f->info->access != OP_READ;
	if (cache_write || is_delete(f)) drop_in_turn(f);
	else imports_refuse(&f->key.turn, IMPORT_STAYS, "the key cannot be moved", a);
}

/* True if the script itself failed with OOM. Only such an error proves that the owner has no record
 * of the key. */
static bool is_full(const struct answer *a)
{
	return resp_is_error(a->bytes) && memmem(a->bytes.p, a->bytes.n, "OOM ", 4);
}

/* --- pieces -------------------------------------------------------------------------------- */

static void dump(struct redis_flow *f);
static void on_piece_written(struct flow *flow, const struct answer *a);

/* `from` is the buffer that contains the piece, or NULL. */
static void write_piece(struct redis_flow *f, const struct redis_texts *piece, struct buf *from)
{
	const struct redis_import im = redis_flow_import_value(f, key_of(f));
	struct scratch *out = request_text(f);
	redis_pieces_put_write(out, key_of(f)->name, &im, piece);
	import_script_run(f, f->base.owner, IMPORT_PIECE, piece->bytes, from, on_piece_written);
}

static void ask_cursor(struct redis_flow *f)
{
	write_piece(f, &(struct redis_texts){ 0 }, NULL);
}

static void on_piece_read(struct flow *flow, const struct answer *a)
{
	struct redis_flow *f = (struct redis_flow *)flow;
	struct redis_texts piece;
	if (a->err) {
		imports_fail(&f->key.turn, a);
		return;
	}
	const enum redis_piece_result result = redis_pieces_on_read(a->bytes, &piece);
	const bool is_timed = result == PIECE_MORE && redis_pieces_has_ttl(&piece);
	if (is_timed && !import_clock_stamp(&f->key.turn, ask_cursor)) return;
	if (result == PIECE_MORE) write_piece(f, &piece, a->buf);
	/* The key has expired, or another process has moved it. */
	else if (result == PIECE_OVER) dump(f);
	else imports_fail_by_server(&f->key.turn, a);
}

static void read_piece(struct redis_flow *f, struct slice cursor)
{
	const struct redis_import im = redis_flow_import(f, key_of(f));
	if (f->key.large && f->may_read_at_source) {
		imports_end(&f->key.turn, &(struct import_end){ .how = IMPORT_STAYS });
	} else if (is_delete(f)) {
		drop_in_turn(f);
	} else if (!imports_yield(&f->key.turn)) {
		redis_pieces_put_read(request_text(f), key_of(f)->name, &im, cursor,
				      f->transition->rules.move_max_bytes);
		ask_source(f, IMPORT_PIECE, on_piece_read);
	}
}

static void on_piece_written(struct flow *flow, const struct answer *a)
{
	struct redis_flow *f = (struct redis_flow *)flow;
	struct slice cursor;
	if (a->err) {
		imports_fail(&f->key.turn, a);
		return;
	}
	const enum redis_piece_result result = redis_pieces_on_write(a->bytes, &cursor);
	if (result == PIECE_MORE) read_piece(f, cursor);
	else if (result == PIECE_OVER) unlink_key(f);
	else if (result == PIECE_CANNOT || is_full(a)) leave_at_source(f, a);
	else imports_fail_by_server(&f->key.turn, a);
}

/* First ask the owner how far the copy has got. Even a read must ask: if the owner has a record of
 * the key, the value at the source is from an old snapshot. */
static void begin_pieces(struct redis_flow *f, enum redis_import_result why)
{
	f->key.large = why == IMPORT_BIG;
	ask_cursor(f);
}

/* --- dump and restore ---------------------------------------------------------------------- */

static void end_absent(struct redis_flow *f, bool recorded)
{
	imports_end(&f->key.turn,
		    &(struct import_end){ .how = IMPORT_MOVED, .unrecorded = !recorded });
}

static void on_restore(struct flow *flow, const struct answer *a)
{
	struct redis_flow *f = (struct redis_flow *)flow;
	const bool has_value = !f->key.absent && !f->key.drops;
	if (a->err) {
		imports_fail(&f->key.turn, a);
		return;
	}
	const enum redis_import_result result = redis_import_read(IMPORT_RESTORE, a->bytes, NULL);
	if (result == IMPORT_OK && f->key.only_recalls && imports_has_writer(&f->key.turn)) {
		dump(f); /* a write has joined this import meanwhile, and needs a record */
	} else if (result == IMPORT_OK && f->key.absent) {
		end_absent(f, !f->key.only_recalls);
	} else if (result == IMPORT_OK) {
		f->deleted = f->key.drops && is_delete(f) && redis_import_did(a->bytes);
		unlink_key(f);
	} else if (result == IMPORT_UNREADABLE && has_value) {
		begin_pieces(f, result);
	} else if (is_full(a) && has_value) {
		leave_at_source(f, a);
	} else if (result == IMPORT_FAILED && f->key.absent && !imports_has_writer(&f->key.turn) &&
		   !redis_import_read_records_id(a->bytes, &flow->owner->imports.records_id)) {
		/* A full owner cannot record that the key does not exist, but reads need no
		 * record. */
		end_absent(f, false);
	} else {
		imports_fail_by_server(&f->key.turn, a);
	}
}

/* Send the source's dump to the owner. `from` is the buffer that contains it, or NULL. */
static void restore(struct redis_flow *f, const struct redis_dump *dump, struct buf *from)
{
	const struct redis_import im = redis_flow_import_value(f, key_of(f));
	struct scratch *out = request_text(f);
	redis_import_put_restore(out, key_of(f)->name, &im, dump);
	import_script_run(f, f->base.owner, IMPORT_RESTORE, dump->value, from, on_restore);
}

/* For a key that the source does not have: true if the owner must record the key anyway.
 *
 * A write always needs the record. The source may get a stale value back, if it crashes and loads
 * an old snapshot. Or it may have evicted the key while a dump of it is still in flight. Without
 * the record, that stale value would return once the key is deleted at the owner.
 *
 * A read needs the record only in a rollback, where the owner may have a stale value, or a kept
 * copy of a key that the source has lost. Other reads get none, because records of all keys that
 * never existed would fill the owner. */
static bool tells_absence(const struct redis_flow *f, const struct redis_dump *dump)
{
	return dump->given || import_key_recalls(f, key_of(f)) || imports_has_writer(&f->key.turn);
}

/* A release only saves later commands the import, so a read may continue if it fails. But if the
 * owner has no record any more, it may have lost the record and the key in a crash, so start
 * again. */
static void on_release(struct flow *flow, const struct answer *a)
{
	struct redis_flow *f = (struct redis_flow *)flow;
	const bool released = !a->err && redis_import_did(a->bytes);
	f->key.is_recorded = false;
	const bool has_no_record = !a->err && !released && !resp_is_error(a->bytes);
	if (has_no_record || (!released && imports_has_writer(&f->key.turn))) dump(f);
	else end_absent(f, released);
}

/* Release a key that a proxy, or the mover of an earlier version, has moved without releasing
 * it. */
static void release(struct redis_flow *f)
{
	const struct redis_import im = redis_flow_import(f, key_of(f));
	struct scratch *out = request_text(f);
	redis_batch_put_head(out, BATCH_RELEASE, &im, 0, 1);
	resp_put_bulk(out, key_of(f)->name);
	import_script_run(f, f->base.owner, IMPORT_UNLINK, (struct slice){ 0 }, NULL, on_release);
}

static void on_dump(struct flow *flow, const struct answer *a)
{
	struct redis_flow *f = (struct redis_flow *)flow;
	struct redis_dump value;
	if (a->err) {
		imports_fail(&f->key.turn, a);
		return;
	}
	const enum redis_import_result result = redis_import_read(IMPORT_DUMP, a->bytes, &value);
	const bool is_timed = result == IMPORT_OK && value.left_ms >= 0;
	if (!f->key.is_recorded)
		key_of(f)->source->imports.gives_texts =
		    result == IMPORT_OK &&
		    redis_text_read_would_do(&value, f->transition->rules.move_max_bytes);
	if (is_timed && !import_clock_stamp(&f->key.turn, dump)) return;
	f->key.absent = result == IMPORT_ABSENT;
	f->key.only_recalls = f->key.absent && !value.given && !value.unknown &&
			      import_key_recalls(f, key_of(f)) && !imports_has_writer(&f->key.turn);
	if (f->key.only_recalls) value.unknown = true;
	if (f->key.absent && f->key.is_recorded) release(f);
	else if (f->key.absent && value.unknown && !key_of(f)->back) end_absent(f, true);
	else if (result == IMPORT_OK || (f->key.absent && tells_absence(f, &value)))
		restore(f, &value, a->buf);
	else if (f->key.absent) end_absent(f, false);
	else if (result == IMPORT_BIG) begin_pieces(f, result);
	else imports_fail_by_server(&f->key.turn, a);
}

static void dump(struct redis_flow *f)
{
	const struct redis_import im = redis_flow_import(f, key_of(f));
	const uint64_t max_bytes = f->transition->rules.move_max_bytes;
	if (f->key.is_recorded)
		redis_import_put_dump_recorded(request_text(f), key_of(f)->name, &im, max_bytes);
	else redis_import_put_dump(request_text(f), key_of(f)->name, &im, max_bytes);
	ask_source(f, IMPORT_DUMP, on_dump);
}

/* --- a key that has moved already ---------------------------------------------------------- */

static void on_record(struct redis_flow *f, enum redis_record record)
{
	f->key.is_recorded = record == RECORD_MOVED;
	if (record == RECORD_RELEASED) end_absent(f, true);
	else dump(f);
}

void import_key(struct redis_flow *f, const struct redis_key *key, import_done_fn done)
{
	const struct redis_dump none = redis_dump_none();
	if (!imports_join(&f->key.turn, f, key, done)) return;
	f->key.drops = f->key.only_recalls = false;
	f->key.absent = key->lost;
	if (key->lost) restore(f, &none, NULL);
	else import_record_ask(f, on_record);
}
