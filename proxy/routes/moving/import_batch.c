/* Imports keys in batches: dump, restore, unlink. */
#include "proxy/routes/moving/import_batch.h"

#include "common/proto/redis/redis_batch.h"
#include "common/proto/redis/redis_text_read.h"
#include "proxy/routes/moving/import_clock.h"
#include "proxy/routes/moving/import_script.h"
#include "proxy/routes/moving/imports.h"

enum { BATCH_KEYS_MAX = 64 };

struct flow_list {
	struct redis_flow *first, **last;
	uint32_t count;
};

/* The flows of a batch, grouped by what they do after an answer: take the batch's next step, leave
 * the batch and import their key alone, or end.
 *
 * If the source does not have a key, a write of that key normally still needs a record at the
 * owner. The source could crash and load an old snapshot that has the key, and the record keeps the
 * owner from accepting that stale value. But the source may report that none of its snapshots has
 * the key either. Such a key needs no record. Its flow goes into `unknown`, and ends as if the key
 * had a record. */
struct batch_parts {
	struct flow_list next_step, alone, ended, unknown;
};

static void list_add(struct flow_list *list, struct redis_flow *f)
{
	*(list->count++ == 0 ? &list->first : list->last) = f;
	list->last = &f->batch_next;
	f->batch_next = NULL;
}

/* Remove and return the first flow. Returns NULL if the list is empty. */
static struct redis_flow *list_take(struct redis_flow **list)
{
	struct redis_flow *f = *list;
	if (f != NULL) *list = f->batch_next;
	return f;
}

static const struct redis_key *key_of(const struct redis_flow *f)
{
	return f->key.turn.key;
}

static uint64_t max_bytes_of(const struct redis_flow *f)
{
	return f->transition->rules.move_max_bytes;
}

static void go_alone(struct redis_flow *flows)
{
	for (struct redis_flow *f; (f = list_take(&flows)) != NULL;) f->record.done(f, RECORD_NONE);
}

static void end_all(struct redis_flow *flows, struct import_end end)
{
	for (struct redis_flow *f; (f = list_take(&flows)) != NULL;) {
		if (end.brought) {
			redis_flow_count(f, POOL_imported);
			imports_record_again(f);
		}
		imports_end(&f->key.turn, &end);
	}
}

static void fail_all(struct redis_flow *flows, const struct answer *a)
{
	for (struct redis_flow *f; (f = list_take(&flows)) != NULL;) imports_fail(&f->key.turn, a);
}

/* If the answer is an array with a result for at least the first key, points `*results_out` at the
 * first result and returns true. Otherwise the batch is dissolved: its flows fail, or continue
 * alone. */
static bool has_results(struct redis_flow *flows, const struct answer *a,
			struct resp_cursor *results_out)
{
	if (!a->err && resp_enter(a->bytes, results_out) && results_out->left > 0) return true;
	if (a->err) fail_all(flows, a);
	else go_alone(flows);
	return false;
}

static bool is_done(struct resp_cursor *results, enum redis_import_step step)
{
	return results->left > 0 && redis_import_read(step, resp_next(results), NULL) == IMPORT_OK;
}

/* Write the start of a script call for `count` keys into the worker's buffer core.text. */
static void put_head(const struct redis_flow *first, enum redis_batch_step step, uint32_t count)
{
	const struct redis_import im = redis_flow_import(first, key_of(first));
	scratch_clear(&first->base.core->text);
	redis_batch_put_head(&first->base.core->text, step, &im, max_bytes_of(first), count);
}

static void ask_source(struct redis_flow *first, enum redis_batch_step step, flow_answer_fn fn)
{
	uint32_t count = 0;
	for (const struct redis_flow *f = first; f != NULL; f = f->batch_next) count++;
	put_head(first, step, count);
	for (const struct redis_flow *f = first; f != NULL; f = f->batch_next)
		resp_put_bulk(&first->base.core->text, key_of(f)->name);
	import_script_run(first, key_of(first)->source,
			  step == BATCH_DUMP ? IMPORT_DUMP : IMPORT_UNLINK, (struct slice){ 0 },
			  NULL, fn);
}

/* --- the steps, from the last to the first --------------------------------------------------- */

static void dump(struct redis_flow *flows);

static void on_unlink(struct flow *flow, const struct answer *a)
{
	struct redis_flow *flows = (struct redis_flow *)flow;
	struct batch_parts parts = { 0 };
	struct resp_cursor results;
	if (!has_results(flows, a, &results)) return;
	for (struct redis_flow *f; (f = list_take(&flows)) != NULL;)
		list_add(is_done(&results, IMPORT_UNLINK) ? &parts.ended : &parts.alone, f);
	go_alone(parts.alone.first);
	end_all(parts.ended.first, (struct import_end){ .how = IMPORT_MOVED, .brought = true });
}

static void on_restore(struct flow *flow, const struct answer *a)
{
	struct redis_flow *flows = (struct redis_flow *)flow;
	struct batch_parts parts = { 0 };
	struct resp_cursor results;
	if (!a->err && redis_import_read_records_id(a->bytes, &flow->owner->imports.records_id)) {
		dump(flows);
		return;
	}
	if (!has_results(flows, a, &results)) return;
	for (struct redis_flow *f; (f = list_take(&flows)) != NULL;)
		list_add(!is_done(&results, IMPORT_RESTORE) ? &parts.alone
			 : f->key.absent		    ? &parts.ended
							    : &parts.next_step,
			 f);
	if (parts.next_step.count > 0) ask_source(parts.next_step.first, BATCH_UNLINK, on_unlink);
	go_alone(parts.alone.first);
	end_all(parts.ended.first, (struct import_end){ .how = IMPORT_MOVED });
}

static void on_time(struct flow *flow, const struct answer *a)
{
	struct redis_flow *flows = (struct redis_flow *)flow;
	if (a->err) {
		fail_all(flows, a);
		return;
	}
	import_clock_learn(flows, a);
	dump(flows);
}

/* Restore the keys at their owner. `values` has the name and the value of each key. This function
 * frees `values`. */
static void restore(const struct flow_list *keys, struct scratch *values)
{
	if (keys->count > 0) {
		put_head(keys->first, BATCH_RESTORE, keys->count);
		import_script_run(keys->first, keys->first->base.owner, IMPORT_RESTORE,
				  scratch_slice(values), NULL, on_restore);
	}
	scratch_fini(values);
}

static void put_value(struct scratch *values, const struct redis_flow *f,
		      const struct redis_dump *value, uint64_t read_ms)
{
	resp_put_bulk(values, key_of(f)->name);
	redis_batch_put_value(values, value, value->left_ms >= 0 ? read_ms : 0);
}

static bool has_ttls(struct resp_cursor results)
{
	struct redis_dump value;
	while (results.left > 0)
		if (redis_batch_read_dump(resp_next(&results), &value) == IMPORT_OK &&
		    value.left_ms >= 0)
			return true;
	return false;
}

/* Handle the source's dumps. The source may not have a key at all. If a write is waiting for such a
 * missing key, the restore step still runs, so that the owner gets a record of the key.
 * tells_absence() in import_key.c explains why. */
static void on_dump(struct flow *flow, const struct answer *a)
{
	struct redis_flow *flows = (struct redis_flow *)flow;
	struct batch_parts parts = { 0 };
	struct resp_cursor results;
	struct scratch values = { 0 };
	if (!has_results(flows, a, &results)) return;
	if (has_ttls(results) && !import_clock_read(flows, on_time)) return;
	const uint64_t read_ms = flows->read_ms;
	flows->read_ms = 0;
	for (struct redis_flow *f; results.left > 0 && (f = list_take(&flows)) != NULL;) {
		struct redis_dump value;
		const enum redis_import_result result =
		    redis_batch_read_dump(resp_next(&results), &value);
		f->key.absent = result == IMPORT_ABSENT;
		key_of(f)->source->imports.gives_texts =
		    result == IMPORT_OK && redis_text_read_would_do(&value, max_bytes_of(f));
		if (result != IMPORT_OK && !f->key.absent) {
			list_add(&parts.alone, f);
		} else if (f->key.absent && value.unknown) {
			list_add(&parts.unknown, f);
		} else if (f->key.absent && !imports_has_writer(&f->key.turn)) {
			list_add(&parts.ended, f);
		} else {
			list_add(&parts.next_step, f);
			put_value(&values, f, &value, read_ms);
		}
	}
	restore(&parts.next_step, &values);
	/* If the dump script has returned only some of the keys, ask again for the rest. */
	if (flows != NULL) dump(flows);
	go_alone(parts.alone.first);
	end_all(parts.ended.first, (struct import_end){ .how = IMPORT_MOVED, .unrecorded = true });
	end_all(parts.unknown.first, (struct import_end){ .how = IMPORT_MOVED });
}

static void dump_by_script(struct redis_flow *flows)
{
	if (flows->batch_next == NULL) go_alone(flows);
	else ask_source(flows, BATCH_DUMP, on_dump);
}

static struct text_read text_read_of(const struct redis_flow *f)
{
	return (struct text_read){ .max_bytes = max_bytes_of(f), .asks_bless = f->asks_bless };
}

static const char *mark_of(const struct redis_flow *f)
{
	return redis_flow_import(f, key_of(f)).mark;
}

static bool texts_have_ttls(const struct redis_flow *flows, struct slice replies)
{
	struct redis_dump value;
	for (const struct redis_flow *f = flows; f != NULL; f = f->batch_next) {
		struct text_read how = text_read_of(f);
		if (redis_text_read_next(&replies, &how, &value) && value.left_ms >= 0) return true;
	}
	return false;
}

static void on_texts(struct flow *flow, const struct answer *a)
{
	struct redis_flow *flows = (struct redis_flow *)flow;
	struct flow_list texts = { 0 }, others = { 0 };
	struct scratch values = { 0 };
	struct slice replies = a->bytes;
	if (a->err) {
		fail_all(flows, a);
		return;
	}
	const bool has_mark = redis_text_read_has_mark(replies, mark_of(flows));
	if (has_mark && texts_have_ttls(flows, replies) && !import_clock_read(flows, on_time))
		return;
	const uint64_t read_ms = flows->read_ms;
	flows->read_ms = 0;
	for (struct redis_flow *f; (f = list_take(&flows)) != NULL;) {
		struct redis_dump value;
		struct text_read how = text_read_of(f);
		struct dest *source = key_of(f)->source;
		const bool is_text = has_mark && redis_text_read_next(&replies, &how, &value);
		source->imports.gives_texts = is_text;
		if (how.lacks_bless)
			strlcpy(source->imports.lacks_bless_at, mark_of(f),
				sizeof(source->imports.lacks_bless_at));
		f->key.absent = false;
		list_add(is_text ? &texts : &others, f);
		if (is_text) put_value(&values, f, &value, read_ms);
	}
	restore(&texts, &values);
	if (others.count > 0) dump_by_script(others.first);
}

static void read_texts(struct redis_flow *flows)
{
	struct scratch *out = &flows->base.core->text;
	scratch_clear(out);
	for (struct redis_flow *f = flows; f != NULL; f = f->batch_next) {
		f->asks_bless = strcmp(key_of(f)->source->imports.lacks_bless_at, mark_of(f)) != 0;
		const struct text_read how = text_read_of(f);
		redis_text_read_put_key(out, key_of(f)->name, &how);
	}
	redis_text_read_put_end(out);
	flow_call(&flows->base, key_of(flows)->source, &resp_command_at(RESP_IMPORT_TEXTS)->op,
		  scratch_slice(out), (struct slice){ 0 }, NULL, on_texts);
}

/* Read the keys at their source. If the last key from that source was a short string, the next keys
 * probably are too, so try the cheaper read without a script. */
static void dump(struct redis_flow *flows)
{
	for (struct redis_flow *f = flows; f != NULL; f = f->batch_next)
		f->records_id = redis_import_records_id(f->transition->rules.storage,
							f->base.owner->imports.records_id);
	if (key_of(flows)->source->imports.gives_texts) read_texts(flows);
	else dump_by_script(flows);
}

void import_batch(struct redis_flow *flows)
{
	while (flows != NULL) {
		const struct dest *source = key_of(flows)->source;
		struct flow_list batch = { 0 }, others = { 0 };
		for (struct redis_flow *f; (f = list_take(&flows)) != NULL;) {
			const bool fits =
			    key_of(f)->source == source && batch.count < BATCH_KEYS_MAX;
			list_add(fits ? &batch : &others, f);
		}
		flows = others.first;
		dump(batch.first);
	}
}
