#include "agent/move/mover_checkpoint.h"

#include <math.h>

#include "agent/move/mover_batch.h"
#include "agent/move/mover_nodes.h"
#include "agent/move/mover_outcome.h"
#include "agent/move/mover_redis.h"
#include "agent/move/mover_redis_save.h"
#include "agent/move/mover_replicas.h"
#include "agent/move/mover_requests.h"
#include "agent/move/mover_script.h"
#include "agent/server/redis_memory.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/proto/redis/redis_checkpoint.h"

enum {
	LOOK_US = 250000,
	LOOK_WITHOUT_LIMIT_US = 5000000,
	RETRY_US = 5000000,
	REQUEST_KEYS = 200, /* a request counts against the memory of the full server, too */
	NAMES_MAX_BYTES = 64 << 20, /* of one checkpoint; the next one takes the other records */
	RECORD_BYTES = REDIS_RECORD_BYTES + 20, /* with a usual name */
};

static bool is_source(const struct mover_node *n)
{
	return n->conn && mover_node_is_listed(n) && mover_node_may_have_keys(n);
}

/* A key that a source evicts later is still on its disk, and its dump may be on the way. */
static bool may_note(const struct mover_node *n)
{
	const struct redis_memory *memory = &n->checkpoint.memory;
	return is_source(n) && memory->is_known && !memory->evicts && !n->refuses_to_save;
}

static bool is_target(const struct mover_node *n)
{
	return n->conn && n->names[!n->m->back];
}

/* --- when a checkpoint is due -------------------------------------------------------------- */

/* What the job may add to a server before it looks again. That is half of the room, as requests
 * under way and growing tables take memory too. */
static double allowed_bytes(const struct node_checkpoint *c)
{
	const double limit = (double)c->memory.limit_bytes;
	const double room = limit * CHECKPOINT_FULL_PERCENT / 100 - (double)c->memory.used_bytes;
	return fmax(room / 2, (double)redis_checkpoint_due_bytes(c->memory.limit_bytes));
}

static bool has_room(const struct node_checkpoint *c)
{
	return c->memory.limit_bytes == 0 || c->added_bytes < allowed_bytes(c);
}

bool mover_checkpoint_admits(struct mover_node *src, struct mover_node *dst, size_t name_bytes)
{
	const struct mover *m = src->m;
	if (mover_checkpoint_runs(m)) return false;
	if (!m->limits.may_checkpoint) return true;
	if (!has_room(&src->checkpoint) || !has_room(&dst->checkpoint)) return false;
	/* A key takes about as much as its record, besides its value. */
	dst->checkpoint.key_bytes = m->byte_guess + 2.0 * (double)(REDIS_RECORD_BYTES + name_bytes);
	dst->checkpoint.added_bytes += dst->checkpoint.key_bytes;
	src->checkpoint.added_bytes += REDIS_KEPT_BYTES;
	return true;
}

static void look_on_info(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	struct node_checkpoint *c = &n->checkpoint;
	if (a->why) return;
	redis_memory_read(&c->memory, a->bytes);
	/* Keys that wait for long, such as large ones, must not hold the others up. */
	c->added_bytes = fmin(c->key_bytes * n->incoming, allowed_bytes(c) / 2);
}

static void look_on_records(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	int64_t count;
	if (!a->why && resp_integer(a->bytes, &count)) n->checkpoint.record_count = count;
}

static void look_on_given(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	uint64_t count;
	n->checkpoint.is_looking = false;
	if (!a->why && slice_number(resp_text(a->bytes), &count))
		n->checkpoint.given_count = (int64_t)count;
}

static void look_at_key(struct mover_node *n, const char *command, const char *prefix, bool back,
			server_answer_fn fn)
{
	struct scratch name = { 0 };
	redis_import_put_name(&name, prefix,
			      &(struct redis_import){ .mark = n->m->mark, .back = back });
	server_conn_ask_words(n->conn, fn, n, RESP_WORDS(slice_of(command), scratch_slice(&name)));
	scratch_fini(&name);
}

static void look(struct mover_node *n, uint64_t now_us)
{
	struct node_checkpoint *c = &n->checkpoint;
	const uint64_t every_us = c->memory.limit_bytes == 0		  ? LOOK_WITHOUT_LIMIT_US
				  : c->added_bytes > allowed_bytes(c) / 2 ? 0
									  : LOOK_US;
	if (now_us < c->looked_us + every_us || c->is_looking || !n->run_known ||
	    !server_conn_up(n->conn))
		return;
	c->is_looking = true;
	c->looked_us = now_us;
	server_conn_command(n->conn, look_on_info, n, "INFO", "memory");
	look_at_key(n, "HLEN", REDIS_MOVED_PREFIX, n->m->back, look_on_records);
	look_at_key(n, "GET", REDIS_ROOM_PREFIX, false, look_on_given);
}

/* An abort lists each moved key by its tag at the old server, and there is no checkpoint meanwhile.
 * So a kept copy counts with its entry, which is smaller than a record. */
static int64_t copy_bytes(const struct mover *m)
{
	const bool has_tags = redis_tags_cut(&m->pools->pools[0], &m->pools->pools[1]) != NULL;
	return REDIS_KEPT_BYTES + (has_tags && !m->back ? RECORD_BYTES : 0);
}

static bool needs_checkpoint(const struct mover_node *n)
{
	const struct node_checkpoint *c = &n->checkpoint;
	const uint64_t limit = c->memory.limit_bytes;
	const int64_t records = c->record_count - c->lasting_count;
	const int64_t copies = c->given_count - c->given_before;
	const int64_t bytes = records * RECORD_BYTES + (copies > 0 ? copies * copy_bytes(n->m) : 0);
	const uint64_t used = c->memory.used_bytes;
	if (limit == 0 || bytes <= (int64_t)redis_checkpoint_due_bytes(limit)) return false;
	/* Clients add records during a checkpoint, and a large one takes long. So it begins while
	 * the server still has as much room as it is going to free. */
	return used + (uint64_t)bytes > limit || used > limit / 100 * CHECKPOINT_FULL_PERCENT;
}

/* --- requests ------------------------------------------------------------------------------ */

/* False: the checkpoint has failed. */
static bool has_answer(struct mover_node *n, const struct server_answer *a)
{
	n->checkpoint.is_asked = false;
	mover_send_soon(n->m);
	if (!a->why && !resp_is_error(a->bytes)) return true;
	n->m->checkpoint.has_failed = true;
	if (a->why) return false;
	const struct slice text = mover_text(a->bytes);
	if (slice_begins(text, SLICE("-EPOCH "))) mover_mark_gone(n);
	else mover_refused(n, "checkpoint", text);
	return false;
}

static void on_listed(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx, *src, *dst;
	struct mover *m = n->m;
	struct redis_scan scan;
	if (!has_answer(n, a)) return;
	if (!redis_tags_read_scan(a->bytes, &scan)) {
		m->checkpoint.has_failed = true;
		return;
	}
	while (scan.names.bytes.n > 0) {
		const struct slice name = resp_next_value(&scan.names.bytes), key = resp_text(name);
		resp_next_value(&scan.names.bytes); /* its value */
		n->checkpoint.lasting_count++;
		m->tally.checked++;
		if (redis_import_is_ours(key) || !mover_key_moves(m, key, &src, &dst) || dst != n ||
		    !is_source(src))
			continue;
		scratch_puts(&src->checkpoint.to_drop.bytes, name);
		m->checkpoint.name_bytes += name.n;
	}
	memcpy(n->checkpoint.cursor, scan.cursor, sizeof(scan.cursor));
	if (strcmp(scan.cursor, "0") == 0 || m->checkpoint.name_bytes > NAMES_MAX_BYTES)
		n->checkpoint.has_work = false;
}

static void list_records(struct mover_node *n)
{
	const struct redis_import im = mover_import(n->m);
	struct scratch request = { 0 };
	scratch_puts(&request, SLICE("HSCAN "));
	redis_import_put_name(&request, REDIS_MOVED_PREFIX, &im);
	scratch_printf(&request, " %s COUNT %d\r\n", n->checkpoint.cursor, REQUEST_KEYS);
	server_conn_ask(n->conn, SERVER_RESP, scratch_slice(&request), on_listed, n);
	scratch_fini(&request);
}

static void on_dropped(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx, *src, *dst;
	struct redis_texts gone;
	if (!has_answer(n, a) || !redis_import_read_texts(a->bytes, &gone)) return;
	n->m->tally.checked += gone.count;
	while (gone.bytes.n > 0) {
		const struct slice name = resp_next_value(&gone.bytes);
		if (mover_key_moves(n->m, resp_text(name), &src, &dst))
			scratch_puts(&dst->checkpoint.to_free.bytes, name);
	}
}

static void on_freed(void *ctx, const struct server_answer *a)
{
	struct mover_node *n = ctx;
	int64_t count;
	if (!has_answer(n, a) || !resp_integer(a->bytes, &count)) return;
	n->checkpoint.lasting_count -= count;
	n->m->tally.checked += (uint64_t)count;
}

static void on_noted(void *ctx, const struct server_answer *a)
{
	has_answer(ctx, a);
}

static struct redis_texts take_names(struct mover_node *n, struct name_queue *q)
{
	struct slice rest = { q->bytes.p + q->taken, q->bytes.n - q->taken };
	struct redis_texts names = { rest, 0 };
	for (; rest.n > 0 && names.count < REQUEST_KEYS; names.count++) resp_next_value(&rest);
	names.bytes.n -= rest.n;
	q->taken += names.bytes.n;
	n->checkpoint.has_work = rest.n > 0;
	return names;
}

static void run_script(struct mover_node *n, enum redis_checkpoint_script script,
		       struct redis_texts keys, server_answer_fn fn)
{
	struct redis_import im = mover_import(n->m);
	struct scratch request = { 0 };
	im.records_id = n->m->checkpoint.records_id;
	redis_checkpoint_put(&request, script, &im, &keys);
	mover_script_ask(n, n->conn, &request, fn, n);
}

void mover_checkpoint_more(struct mover_node *n)
{
	const struct mover *m = n->m;
	struct node_checkpoint *c = &n->checkpoint;
	if (!c->has_work || c->is_asked || m->checkpoint.has_failed || m->over) return;
	const uint64_t now_us = clock_now_us();
	if (!server_conn_up(n->conn) || !mover_may_send(n, now_us)) return;
	c->is_asked = true;
	if (m->checkpoint.step == STEP_LIST) {
		list_records(n);
	} else if (m->checkpoint.step == STEP_DROP) {
		run_script(n, CHECKPOINT_DROP, take_names(n, &c->to_drop), on_dropped);
	} else if (m->checkpoint.step == STEP_NOTE) {
		c->has_work = false;
		run_script(n, CHECKPOINT_NOTE, (struct redis_texts){ 0 }, on_noted);
	} else {
		const struct redis_texts keys = take_names(n, &c->to_free);
		mover_unlist_keys(n, keys);
		run_script(n, CHECKPOINT_FREE, keys, on_freed);
	}
}

/* --- one step after the other -------------------------------------------------------------- */

static void node_begin_step(struct mover_node *n, enum checkpoint_step step)
{
	struct node_checkpoint *c = &n->checkpoint;
	switch (step) {
	case STEP_LIST:
		c->has_work = is_target(n);
		c->lasting_count = 0;
		c->given_before = c->given_count;
		strcpy(c->cursor, "0");
		break;
	case STEP_SAVE_TARGETS: n->save = c->lasting_count > 0 ? SAVE_RUN : SAVE_DONE; break;
	case STEP_DROP: c->has_work = c->to_drop.bytes.n > 0; break;
	case STEP_SAVE_SOURCES:
		n->save = (n->m->checkpoint.only_notes ? may_note(n) : is_source(n)) ? SAVE_HOW
										     : SAVE_DONE;
		break;
	case STEP_NOTE: c->has_work = may_note(n); break;
	case STEP_FREE: c->has_work = c->to_free.bytes.n > 0; break;
	case STEP_COPY_KEYS:
	case STEP_COPY_DROPS: break;
	case STEP_NO_CHECKPOINT:
		mover_checkpoint_fini(n);
		n->save = SAVE_RUN;
		c->record_count = c->given_count = 0; /* until the next look */
		c->looked_us = 0;
		if (n->m->checkpoint.has_failed) c->lasting_count = c->given_before = 0;
		break;
	}
}

static void begin_step(struct mover *m, enum checkpoint_step step)
{
	m->checkpoint.step = step;
	if (step == STEP_COPY_KEYS || step == STEP_COPY_DROPS) mover_replicas_begin_all(m);
	if (step == STEP_FREE) m->checkpoint.records_id = clock_wall_us();
	for (uint32_t i = 0; i < m->node_count; i++) node_begin_step(&m->nodes[i], step);
}

static bool has_requests_under_way(const struct mover *m)
{
	for (const struct mover_node *n = m->nodes; n < m->nodes + m->node_count; n++)
		if (n->checkpoint.is_asked || n->checkpoint.is_looking || n->save_asked ||
		    n->copies.all_wait.runs)
			return true;
	return false;
}

/* True: the step is done. */
static bool step_turn(struct mover *m, uint64_t now_us)
{
	const enum checkpoint_step step = m->checkpoint.step;
	bool has_work = false;
	if (step == STEP_COPY_KEYS || step == STEP_COPY_DROPS)
		return mover_replicas_have_all(m, now_us);
	if (step == STEP_SAVE_TARGETS || step == STEP_SAVE_SOURCES)
		return mover_save_all(m, now_us) && mover_replicas_protect_targets(m);
	for (uint32_t i = 0; i < m->node_count; i++) {
		has_work |= m->nodes[i].checkpoint.has_work;
		mover_checkpoint_more(&m->nodes[i]);
	}
	return !has_work;
}

/* Clients that write many short-lived keys could add records faster than checkpoints free them. So
 * a job with a limited target begins with a checkpoint that only notes. */
static void begin_if_due(struct mover *m, uint64_t now_us)
{
	const struct mover_node *full = NULL;
	bool all_up = true, has_limit = false, all_known = true;
	for (struct mover_node *n = m->nodes; n < m->nodes + m->node_count; n++) {
		if (!n->conn) continue;
		if (!n->checkpoint.is_looking && needs_checkpoint(n)) full = n;
		else look(n, now_us);
		all_up &= server_conn_up(n->conn);
		all_known &= n->checkpoint.memory.is_known || !n->checkpoint.is_looking;
		has_limit |= is_target(n) && n->checkpoint.memory.limit_bytes > 0;
	}
	const bool only_notes = m->checkpoint.count == 0 && has_limit;
	if (!all_up || !all_known || now_us < m->checkpoint.retry_us || (!full && !only_notes))
		return;
	if (!only_notes) log_info("%s is nearly full: a checkpoint frees memory", full->name);
	m->checkpoint =
	    (struct mover_checkpoint){ .only_notes = only_notes, .count = m->checkpoint.count + 1 };
	begin_step(m, only_notes ? STEP_COPY_DROPS : STEP_LIST);
}

void mover_checkpoint_turn(struct mover *m, uint64_t now_us)
{
	struct mover_checkpoint *c = &m->checkpoint;
	if (!mover_checkpoint_runs(m)) {
		if (m->limits.may_checkpoint) begin_if_due(m, now_us);
		return;
	}
	c->has_failed |= !m->limits.may_checkpoint;
	while (!c->has_failed && !m->over && step_turn(m, now_us) && !has_requests_under_way(m)) {
		begin_step(m, c->step == STEP_FREE ? STEP_NO_CHECKPOINT : c->step + 1);
		if (!mover_checkpoint_runs(m)) return;
	}
	if (!c->has_failed || has_requests_under_way(m)) return;
	c->retry_us = now_us + RETRY_US;
	begin_step(m, STEP_NO_CHECKPOINT);
}

void mover_checkpoint_fini(struct mover_node *n)
{
	struct node_checkpoint *c = &n->checkpoint;
	scratch_fini(&c->to_drop.bytes);
	scratch_fini(&c->to_free.bytes);
	c->to_drop = c->to_free = (struct name_queue){ 0 };
	c->has_work = false;
}
