/* Imports all keys of a hash tag. */
#include "proxy/routes/moving/import_tag.h"

#include "common/proto/redis/redis_tags.h"
#include "proxy/routes/moving/import_clock.h"
#include "proxy/routes/moving/import_key.h"
#include "proxy/routes/moving/import_script.h"
#include "proxy/routes/moving/imports.h"

static const struct redis_key *tag_of(const struct redis_flow *f)
{
	return f->tag.turn.key;
}

static void end(struct redis_flow *f, enum import_how how)
{
	imports_end(&f->tag.turn, &(struct import_end){ .how = how });
}

static void on_step(struct flow *flow, const struct answer *a);

/* Run one step for a batch. `last` is the result of the previous step, which becomes this step's
 * arguments. `from` is the buffer that contains `last`, or NULL. */
static void run_step(struct redis_flow *f, enum redis_tags_step step,
		     const struct redis_texts *last, struct buf *from)
{
	const struct redis_key *key = tag_of(f);
	const struct redis_tag tag = { key->name, key->source->server->spec, key->slice };
	const struct redis_import im = redis_flow_import_value(f, key);
	const bool at_source = step == TAGS_DUMP || step == TAGS_UNLINK;
	struct scratch *out = &f->base.core->text;
	scratch_clear(out);
	redis_tags_put_step(out, step, &im, &tag, f->transition->rules.move_max_bytes, last);
	f->tag.step = (uint8_t)step;
	import_script_run(f, at_source ? key->source : f->base.owner, IMPORT_TAG, last->bytes, from,
			  on_step);
}

/* --- key by key ---------------------------------------------------------------------------- */

static void scan(struct redis_flow *f);
static void next_key(struct redis_flow *f);

static void on_key(struct redis_flow *f, const struct import_end *key_end)
{
	if (key_end->how != IMPORT_MOVED) {
		imports_end(&f->tag.turn, key_end);
		return;
	}
	f->tag.names_done += resp_whole_argument(f->tag.one.name).n;
	if (!imports_yield(&f->tag.turn)) next_key(f);
}

static void next_key(struct redis_flow *f)
{
	struct tag_import *t = &f->tag;
	t->one_by_one = t->names_done < t->names.n;
	if (t->one_by_one) {
		const struct slice name =
		    resp_text(resp_value(t->names.p + t->names_done, t->names.n - t->names_done));
		t->one = (struct redis_key){ .name = name,
					     .source = tag_of(f)->source,
					     .lost = tag_of(f)->lost,
					     .back = tag_of(f)->back };
		import_key(f, &t->one, on_key);
	} else if (strcmp(t->cursor, "0") == 0 && tag_of(f)->back && !t->scans_records) {
		t->scans_records = true;
		t->cursor[0] = '\0';
		scan(f);
	} else if (strcmp(t->cursor, "0") == 0) {
		end(f, IMPORT_MOVED);
	} else if (t->cursor[0]) {
		scan(f);
	} else {
		const struct redis_texts done = { scratch_slice(&t->names), t->name_count };
		run_step(f, TAGS_TAKE, &done, NULL);
	}
}

/* --- without a list ------------------------------------------------------------------------ */

static void keep_scanned(struct redis_flow *f, struct slice names)
{
	scratch_clear(&f->tag.names);
	f->tag.names_done = 0;
	while (names.n > 0) {
		struct slice key = resp_text(resp_next_value(&names)), mark;
		/* HSCAN also returns each record's value. */
		if (f->tag.scans_records) resp_next_value(&names);
		if (redis_import_is_ours(key) && !redis_import_is_kept(key, &mark, &key)) continue;
		if (slice_eq(hash_cut_apply(key, &f->base.pool->spec->cut), tag_of(f)->name))
			resp_put_bulk(&f->tag.names, key);
	}
}

static void on_scan(struct flow *flow, const struct answer *a)
{
	struct redis_flow *f = (struct redis_flow *)flow;
	struct redis_scan found;
	if (a->err) {
		imports_fail(&f->tag.turn, a);
	} else if (!redis_tags_read_scan(a->bytes, &found)) {
		imports_fail_by_server(&f->tag.turn, a);
	} else {
		memcpy(f->tag.cursor, found.cursor, sizeof(f->tag.cursor));
		keep_scanned(f, found.names.bytes);
		f->tag.one_by_one = true;
		if (!imports_yield(&f->tag.turn)) next_key(f);
	}
}

static void scan(struct redis_flow *f)
{
	struct scratch *out = &f->base.core->text;
	scratch_clear(out);
	redis_tags_put_scan(out, tag_of(f)->name, f->tag.cursor[0] ? f->tag.cursor : "0",
			    f->tag.scans_records ? redis_flow_import(f, tag_of(f)).mark : NULL);
	flow_call(&f->base, tag_of(f)->source, redis_import_op(IMPORT_TAG), scratch_slice(out),
		  (struct slice){ 0 }, NULL, on_scan);
}

/* A scan works only if the pool's hash tag setting is the same in the old ring and the new one.
 * Otherwise the source's keys with this tag may have different owners. */
static bool may_scan(const struct redis_flow *f)
{
	const struct server_pool *pool = f->base.pool;
	return !tag_of(f)->lost && hash_cut_equal(&pool->spec->cut, &pool->next->spec->cut);
}

/* --- batches ------------------------------------------------------------------------------- */

static void take(struct redis_flow *f)
{
	run_step(f, TAGS_TAKE, &(struct redis_texts){ 0 }, NULL);
}

static void on_taken(struct redis_flow *f, const struct redis_texts *names, struct buf *from)
{
	if (names->count == 0) {
		end(f, IMPORT_MOVED);
		return;
	}
	if (imports_yield(&f->tag.turn)) return;
	scratch_clear(&f->tag.names);
	scratch_puts(&f->tag.names, names->bytes);
	f->tag.name_count = names->count;
	f->tag.names_done = 0;
	if (tag_of(f)->lost) next_key(f);
	else run_step(f, TAGS_DUMP, names, from);
}

static void on_step(struct flow *flow, const struct answer *a)
{
	struct redis_flow *f = (struct redis_flow *)flow;
	const enum redis_tags_step step = f->tag.step;
	struct redis_texts texts;
	int64_t no_keys;
	if (a->err) {
		imports_fail(&f->tag.turn, a);
	} else if (step == TAGS_TAKE && resp_integer(a->bytes, &no_keys)) {
		if (no_keys == TAGS_NO_LIST && may_scan(f)) scan(f);
		else end(f, IMPORT_UNLISTED);
	} else if (!redis_import_read_texts(a->bytes, &texts)) {
		imports_fail_by_server(&f->tag.turn, a);
	} else if (step == TAGS_TAKE) {
		on_taken(f, &texts, a->buf);
	} else if (texts.count == 0) {
		/* No key of the batch has passed this step, so move the keys one by one. */
		next_key(f);
	} else if (step != TAGS_DUMP || !redis_tags_have_ttl(&texts) ||
		   import_clock_stamp(&f->tag.turn, take)) {
		run_step(f, step == TAGS_UNLINK ? TAGS_TAKE : step + 1, &texts, a->buf);
	}
}

void import_tag(struct redis_flow *f, const struct redis_key *tag, import_done_fn done)
{
	if (!imports_join(&f->tag.turn, f, tag, done)) return;
	if (f->tag.one_by_one) next_key(f);
	else take(f);
}

void import_tag_forget(struct redis_flow *f)
{
	scratch_fini(&f->tag.names);
	f->tag.one_by_one = f->tag.scans_records = false;
	f->tag.cursor[0] = '\0';
}
