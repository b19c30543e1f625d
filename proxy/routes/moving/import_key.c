/* Imports one key. */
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

/* Clear and return the worker's buffer for building a request. */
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

/* Discard the key's value. This runs the steps of an import, but sends the owner no value. The key
 * ends up on neither server. */
static void drop(struct redis_flow *f)
{
	struct redis_dump none = redis_dump_none();
	none.given = key_of(f)->back;
	none.dropped = f->key.drops = f->has_dropped = true;
	restore(f, &none, NULL);
}

/* Discard the value, but only after the client's earlier commands have run. A flow is "early"
 * (`is_early`) if it has begun its import while those commands are still waiting. That is allowed
 * because moving a key does not change their results. But discarding the value would change their
 * results. So an early flow stops here, and tries again later. */
static void drop_in_turn(struct redis_flow *f)
{
	if (f->base.is_early)
		imports_end(&f->key.turn, &(struct import_end){ .how = IMPORT_UNFINISHED });
	else drop(f);
}

/* Call it when the owner cannot store the key, and has no record of the key. `a` is the owner's
 * error. */
static void leave_at_source(struct redis_flow *f, const struct answer *a)
{
	const bool cache_write = !f->transition->rules.storage && f->info->access != OP_READ;
	if (cache_write || is_delete(f)) drop_in_turn(f);
	else imports_refuse(&f->key.turn, IMPORT_STAYS, "the key cannot be moved", a);
}

/* True if the owner's script has failed because the owner is out of memory. The script looks for a
 * record of the key before it writes, and stops if there is one. So an OOM error proves that the
 * owner has no record, and that the value at the source is still valid. Other errors give no such
 * proof. */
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
	/* The source no longer has the key: it has expired, or another process has moved it. Start
	 * again. */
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

/* Begin by asking the owner where the transfer of the pieces must start or resume. Ask even if the
 * client's command is a read, which could run at the source. The answer also shows whether the
 * owner has a record of the key. If there is a record, the key has already moved. The read must
 * then not run at the source, because the source may have reloaded a stale value from a
 * snapshot. */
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
		/* A write has joined this import meanwhile, and needs a record of the key. This
		 * restore was only for reads and has made no record, so start again. */
		dump(f);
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
		/* The owner could not record that the key does not exist, probably because it is
		 * out of memory. Only reads are waiting, and they need no record. */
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

/* Call it when the source does not have the key. Returns true if the restore step must still run at
 * the owner, without a value.
 *
 * For a write, the step always runs, because it creates the key's record. The record keeps the
 * owner from accepting a stale value later. Such a value can still arrive in two ways. The source
 * may crash and load an old snapshot. Or another process may have dumped the key just before the
 * source evicted it, and may be about to restore that dump. Without the record, the stale value
 * would be restored even after a client has deleted the key at the owner.
 *
 * For a read, the step runs only in a rollback. The owner is then the key's original server, and
 * may have to remove a stale value of its own. And if the source has lost the key, the owner must
 * bring the key back from its kept copy. Outside a rollback, a read creates no record: records for
 * all the nonexistent keys that clients read would fill the owner's memory. */
static bool tells_absence(const struct redis_flow *f, const struct redis_dump *dump)
{
	return dump->given || import_key_recalls(f, key_of(f)) || imports_has_writer(&f->key.turn);
}

/* Handle the owner's reply to release(). The only benefit of a release is that later commands need
 * no import. So a read may continue even if the release has failed. But the reply may say that the
 * record is gone. The owner may then have lost both the record and the key in a crash, so the
 * import starts again. */
static void on_release(struct flow *flow, const struct answer *a)
{
	struct redis_flow *f = (struct redis_flow *)flow;
	const bool released = !a->err && redis_import_did(a->bytes);
	f->key.is_recorded = false;
	const bool has_no_record = !a->err && !released && !resp_is_error(a->bytes);
	if (has_no_record || (!released && imports_has_writer(&f->key.turn))) dump(f);
	else end_absent(f, released);
}

/* Update the key's record to say that the key is released. Call it when the owner has a record of
 * the key, and the source has just answered that it does not have the key. This happens if the key
 * was moved but not released, either by another proxy or by an agent of an older Twinring
 * version. */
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
