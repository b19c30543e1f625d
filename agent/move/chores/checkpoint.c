/* checkpoint.c - frees memory during a move. */
#include "agent/move/chores/checkpoint.h"

#include <math.h>
#include <stdlib.h>

#include "agent/move/servers/protection.h"
#include "agent/move/servers/requests.h"
#include "agent/move/servers/script.h"
#include "agent/server/redis_memory.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/proto/redis/redis_checkpoint.h"
#include "common/proto/redis/redis_tags.h"

enum {
	CHECK_US = 250000,
	CHECK_WITHOUT_LIMIT_US = 5000000,
	RETRY_US = 5000000,
	/* The number of keys in one request. It is small because the request itself takes memory,
	 * and the server is nearly full. */
	REQUEST_KEYS = 200,
	/* One checkpoint collects at most this many bytes of key names. The remaining records are
	 * left for the next checkpoint. */
	NAMES_MAX_BYTES = 64 << 20,
	RECORD_BYTES = REDIS_RECORD_BYTES + 20, /* one record, with a key name of typical length */
};

/* The steps of a checkpoint, in order. */
enum checkpoint_step {
	STEP_NO_CHECKPOINT,
	STEP_LIST,	     /* the targets list their records */
	STEP_REPLICATE_KEYS, /* wait until the targets' replicas have the keys */
	STEP_SAVE_TARGETS,
	STEP_DROP,	      /* the sources delete the kept copies */
	STEP_REPLICATE_DROPS, /* wait until the sources' replicas have these deletes */
	STEP_SAVE_SOURCES,
	STEP_FLAG_SAVED, /* the sources store the flag that they have saved */
	STEP_FREE,	 /* the targets delete the records */
};

struct name_queue {
	struct scratch bytes; /* key names as RESP bulk strings */
	size_t taken;
};

struct checkpoint_server {
	struct mover_checkpoint *chore;
	struct mover_job *m;
	struct mover_node *node;
	struct redis_memory memory;
	/* `record_count` counts all records on the server. `lasting_count` counts those that the
	 * last checkpoint listed but could not delete. */
	int64_t record_count, lasting_count;
	/* How many keys have moved away from this server, according to its counter under
	 * REDIS_ROOM_PREFIX. `given_before` is the value at the last checkpoint. */
	int64_t given_count, given_before;
	uint64_t checked_us;
	/* Both are estimates. `added_bytes` is the memory added since the last check, at
	 * `looked_us`. `key_bytes` is the size of the last key that began to move to this
	 * server. */
	double added_bytes, key_bytes;
	bool is_checking;
	/* `has_work`: the current step has more requests to send. `is_asked`: a request is in
	 * flight. */
	bool has_work, is_asked;
	char cursor[REDIS_CURSOR_MAX];
	/* key names: kept copies to delete (source), records to free (target) */
	struct name_queue to_drop, to_free;
};

struct mover_checkpoint {
	struct mover_job *m;
	struct mover_saving *saving;
	struct mover_replicating *replicating;
	enum checkpoint_step step;
	bool only_flags_saved; /* this is the short checkpoint at the start of the job */
	bool has_failed;       /* a connection has broken, or a step has failed */
	size_t name_bytes;
	/* The new id for the targets' records. Each target stores such an id, and each transfer of
	 * a key carries the id that the sender last saw. When a checkpoint deletes records, it also
	 * changes the target's id to `records_id`. A transfer that began before the checkpoint then
	 * carries an outdated id, and the target refuses that transfer. */
	uint64_t records_id;
	uint64_t retry_us;
	uint32_t count;			    /* checkpoints that the job has begun */
	struct checkpoint_server servers[]; /* indexed by mover_node.index */
};

static bool is_source(const struct checkpoint_server *n)
{
	return n->node->conn && mover_node_is_listed(n->node) && mover_node_may_have_keys(n->node);
}

/* True if this source may store the flag which says that it has saved. The flag is a promise: if
 * the source does not have a key, then no stale value of that key exists anywhere. Because of this
 * promise, the target needs no record when a client creates that key. A source that evicts keys
 * cannot make this promise, because an evicted key can still be in the source's snapshot, or in
 * flight to the target. */
static bool may_flag_saved(const struct checkpoint_server *n)
{
	const struct redis_memory *memory = &n->memory;
	return is_source(n) && memory->is_known && !memory->evicts &&
	       !mover_saving_progress(n->chore->saving, n->node).is_refused;
}

static bool is_target(const struct checkpoint_server *n)
{
	return n->node->conn && n->node->names[!n->m->back];
}

/* --- when a checkpoint is due -------------------------------------------------------------- */

/* How many bytes the job may add to a server between two readings of the server's memory use. The
 * job may use only half of the free memory, because requests in flight and growing hash tables take
 * memory too. */
static double allowed_bytes(const struct checkpoint_server *n)
{
	const double limit = (double)n->memory.limit_bytes;
	const double room = limit * CHECKPOINT_FULL_PERCENT / 100 - (double)n->memory.used_bytes;
	return fmax(room / 2, (double)redis_checkpoint_due_bytes(n->memory.limit_bytes));
}

static bool has_room(const struct checkpoint_server *n)
{
	return n->memory.limit_bytes == 0 || n->added_bytes < allowed_bytes(n);
}

bool mover_checkpoint_admits(struct mover_checkpoint *c, const struct mover_node *source,
			     const struct mover_node *target, size_t name_bytes)
{
	const struct mover_job *m = c->m;
	struct checkpoint_server *src = &c->servers[source->index],
				 *dst = &c->servers[target->index];
	if (mover_checkpoint_runs(c)) return false;
	if (!m->limits.may_checkpoint) return true;
	if (!has_room(src) || !has_room(dst)) return false;
	/* On the target, a key takes memory for three things: its value, its record, and its name
	 * with Redis's overhead for a key. For the value, assume the average size. For the name and
	 * the overhead, assume the size of another record. */
	dst->key_bytes = m->tally.byte_guess + 2.0 * (double)(REDIS_RECORD_BYTES + name_bytes);
	dst->added_bytes += dst->key_bytes;
	src->added_bytes += REDIS_KEPT_BYTES;
	return true;
}

static void check_on_info(void *ctx, const struct server_answer *a)
{
	struct checkpoint_server *n = ctx;
	if (a->why) return;
	redis_memory_read(&n->memory, a->bytes);
	/* The memory use in INFO does not include the keys that are still in flight to this server,
	 * so start the estimate with the size of those keys. Limit this initial estimate to half of
	 * allowed_bytes(). Otherwise a few keys that move slowly, such as large ones, could block
	 * all other keys. */
	n->added_bytes = fmin(n->key_bytes * n->node->incoming, allowed_bytes(n) / 2);
}

static void check_on_records(void *ctx, const struct server_answer *a)
{
	struct checkpoint_server *n = ctx;
	int64_t count;
	if (!a->why && resp_integer(a->bytes, &count)) n->record_count = count;
}

static void check_on_given(void *ctx, const struct server_answer *a)
{
	struct checkpoint_server *n = ctx;
	uint64_t count;
	n->is_checking = false;
	if (!a->why && slice_number(resp_text(a->bytes), &count)) n->given_count = (int64_t)count;
}

static void check_server(struct checkpoint_server *n, uint64_t now_us)
{
	const uint64_t every_us = n->memory.limit_bytes == 0		  ? CHECK_WITHOUT_LIMIT_US
				  : n->added_bytes > allowed_bytes(n) / 2 ? 0
									  : CHECK_US;
	if (now_us < n->checked_us + every_us || n->is_checking || !n->node->run_known ||
	    !server_conn_up(n->node->conn))
		return;
	n->is_checking = true;
	n->checked_us = now_us;
	server_conn_command(n->node->conn, check_on_info, n, "INFO", "memory");
	mover_ask_about(n->node, "HLEN", REDIS_MOVED_PREFIX, n->m->back, check_on_records, n);
	mover_ask_about(n->node, "GET", REDIS_ROOM_PREFIX, false, check_on_given, n);
}

/* The memory to count for one kept copy. In a pool with hash tags, the result includes a reserve in
 * case the change is aborted. After an abort, the old server must store a list of the keys that
 * move back, so that proxies can move all keys of a tag together (tag_list.h). No checkpoint can
 * run to make room for that list. A reserve of RECORD_BYTES for each key is enough, because a list
 * entry is smaller than a record. */
static int64_t copy_bytes(const struct mover_job *m)
{
	const bool has_tags = redis_tags_cut(&m->pools->pools[0], &m->pools->pools[1]) != NULL;
	return REDIS_KEPT_BYTES + (has_tags && !m->back ? RECORD_BYTES : 0);
}

static bool needs_checkpoint(const struct checkpoint_server *n)
{
	const uint64_t limit = n->memory.limit_bytes;
	const int64_t records = n->record_count - n->lasting_count;
	const int64_t copies = n->given_count - n->given_before;
	const int64_t bytes = records * RECORD_BYTES + (copies > 0 ? copies * copy_bytes(n->m) : 0);
	const uint64_t used = n->memory.used_bytes;
	if (limit == 0 || bytes <= (int64_t)redis_checkpoint_due_bytes(limit)) return false;
	/* A large checkpoint takes a long time, and clients' requests keep adding records
	 * meanwhile. So begin early: as soon as the server has less free memory than the checkpoint
	 * would release. */
	return used + (uint64_t)bytes > limit || used > limit / 100 * CHECKPOINT_FULL_PERCENT;
}

/* --- requests ------------------------------------------------------------------------------ */

/* Handle the end of a request. Returns false, and fails the checkpoint, if the request has
 * failed. */
static bool has_answer(struct checkpoint_server *n, const struct server_answer *a)
{
	n->is_asked = false;
	n->node->requests.under_way--;
	mover_send_soon(n->m);
	if (!a->why && !resp_is_error(a->bytes)) return true;
	n->chore->has_failed = true;
	if (a->why) return false;
	const struct slice text = mover_text(a->bytes);
	if (slice_begins(text, SLICE("-EPOCH "))) mover_mark_gone(n->node);
	else mover_refused(n->node, "checkpoint", text);
	return false;
}

static void on_listed(void *ctx, const struct server_answer *a)
{
	struct checkpoint_server *n = ctx;
	struct mover_node *src, *dst;
	struct mover_job *m = n->m;
	struct redis_scan scan;
	if (!has_answer(n, a)) return;
	if (!redis_tags_read_scan(a->bytes, &scan)) {
		n->chore->has_failed = true;
		return;
	}
	while (scan.names.bytes.n > 0) {
		const struct slice name = resp_next_value(&scan.names.bytes), key = resp_text(name);
		resp_next_value(&scan.names.bytes); /* skip the record's value */
		n->lasting_count++;
		m->tally.checked++;
		if (redis_import_is_ours(key) || !mover_key_moves(m, key, &src, &dst) ||
		    dst != n->node || !is_source(&n->chore->servers[src->index]))
			continue;
		scratch_puts(&n->chore->servers[src->index].to_drop.bytes, name);
		n->chore->name_bytes += name.n;
	}
	memcpy(n->cursor, scan.cursor, sizeof(scan.cursor));
	if (strcmp(scan.cursor, "0") == 0 || n->chore->name_bytes > NAMES_MAX_BYTES)
		n->has_work = false;
}

static void list_records(struct checkpoint_server *n)
{
	const struct redis_import im = mover_import(n->m);
	struct scratch request = { 0 };
	scratch_puts(&request, SLICE("HSCAN "));
	redis_import_put_name(&request, REDIS_MOVED_PREFIX, &im);
	scratch_printf(&request, " %s COUNT %d\r\n", n->cursor, REQUEST_KEYS);
	server_conn_ask(n->node->conn, SERVER_RESP, scratch_slice(&request), on_listed, n);
	scratch_fini(&request);
}

static void on_dropped(void *ctx, const struct server_answer *a)
{
	struct checkpoint_server *n = ctx;
	struct mover_node *src, *dst;
	struct redis_texts gone;
	if (!has_answer(n, a) || !redis_import_read_texts(a->bytes, &gone)) return;
	n->m->tally.checked += gone.count;
	while (gone.bytes.n > 0) {
		const struct slice name = resp_next_value(&gone.bytes);
		if (mover_key_moves(n->m, resp_text(name), &src, &dst))
			scratch_puts(&n->chore->servers[dst->index].to_free.bytes, name);
	}
}

static void on_freed(void *ctx, const struct server_answer *a)
{
	struct checkpoint_server *n = ctx;
	int64_t count;
	if (!has_answer(n, a) || !resp_integer(a->bytes, &count)) return;
	n->lasting_count -= count;
	n->m->tally.checked += (uint64_t)count;
}

static void on_flagged_saved(void *ctx, const struct server_answer *a)
{
	has_answer(ctx, a);
}

static struct redis_texts take_names(struct checkpoint_server *n, struct name_queue *q)
{
	struct slice rest = { q->bytes.p + q->taken, q->bytes.n - q->taken };
	struct redis_texts names = { rest, 0 };
	for (; rest.n > 0 && names.count < REQUEST_KEYS; names.count++) resp_next_value(&rest);
	names.bytes.n -= rest.n;
	q->taken += names.bytes.n;
	n->has_work = rest.n > 0;
	return names;
}

static void run_script(struct checkpoint_server *n, enum redis_checkpoint_script script,
		       struct redis_texts keys, server_answer_fn fn)
{
	struct redis_import im = mover_import(n->m);
	struct scratch request = { 0 };
	im.records_id = n->chore->records_id;
	redis_checkpoint_put(&request, script, &im, &keys);
	mover_script_ask(n->node, n->node->conn, &request, fn, n);
}

static void send_more(struct checkpoint_server *n)
{
	const struct mover_job *m = n->m;
	if (!n->has_work || n->is_asked || n->chore->has_failed || m->over) return;
	const uint64_t now_us = clock_now_us();
	if (!server_conn_up(n->node->conn) || !mover_may_send(n->node, now_us)) return;
	n->is_asked = true;
	n->node->requests.under_way++;
	if (n->chore->step == STEP_LIST) {
		list_records(n);
	} else if (n->chore->step == STEP_DROP) {
		run_script(n, CHECKPOINT_DROP, take_names(n, &n->to_drop), on_dropped);
	} else if (n->chore->step == STEP_FLAG_SAVED) {
		n->has_work = false;
		run_script(n, CHECKPOINT_SAVED, (struct redis_texts){ 0 }, on_flagged_saved);
	} else {
		const struct redis_texts keys = take_names(n, &n->to_free);
		mover_unlist_keys(n->node, keys);
		run_script(n, CHECKPOINT_FREE, keys, on_freed);
	}
}

/* --- one step after the other -------------------------------------------------------------- */

static void forget_names(struct checkpoint_server *n)
{
	scratch_fini(&n->to_drop.bytes);
	scratch_fini(&n->to_free.bytes);
	n->to_drop = n->to_free = (struct name_queue){ 0 };
	n->has_work = false;
}

static void node_begin_step(struct checkpoint_server *n, enum checkpoint_step step)
{
	struct mover_saving *saving = n->chore->saving;
	switch (step) {
	case STEP_LIST:
		n->has_work = is_target(n);
		n->lasting_count = 0;
		n->given_before = n->given_count;
		strcpy(n->cursor, "0");
		break;
	case STEP_SAVE_TARGETS:
		mover_saving_begin(saving, n->node,
				   n->lasting_count > 0 ? SAVING_IMPORTS : SAVING_NOTHING);
		break;
	case STEP_DROP: n->has_work = n->to_drop.bytes.n > 0; break;
	case STEP_SAVE_SOURCES: {
		const bool saves = n->chore->only_flags_saved ? may_flag_saved(n) : is_source(n);
		mover_saving_begin(saving, n->node, saves ? SAVING_ANEW : SAVING_NOTHING);
		break;
	}
	case STEP_FLAG_SAVED: n->has_work = may_flag_saved(n); break;
	case STEP_FREE: n->has_work = n->to_free.bytes.n > 0; break;
	case STEP_REPLICATE_KEYS:
	case STEP_REPLICATE_DROPS: break;
	case STEP_NO_CHECKPOINT:
		forget_names(n);
		/* Despite its name, mover_saving_begin() does not start a save. It only sets what
		 * the server must save next (saving.h). The checkpoint has changed that setting, so
		 * restore SAVING_IMPORTS, which the job's final save (STAGE_SAVE) expects. */
		mover_saving_begin(saving, n->node, SAVING_IMPORTS);
		n->record_count = n->given_count = 0; /* unknown until the next memory check */
		n->checked_us = 0;
		if (n->chore->has_failed) n->lasting_count = n->given_before = 0;
		break;
	}
}

static void begin_step(struct mover_checkpoint *c, enum checkpoint_step step)
{
	c->step = step;
	if (step == STEP_REPLICATE_KEYS || step == STEP_REPLICATE_DROPS)
		mover_replicating_begin(c->replicating);
	if (step == STEP_FREE) c->records_id = clock_wall_us();
	for (uint32_t i = 0; i < c->m->node_count; i++) node_begin_step(&c->servers[i], step);
}

static bool has_requests_under_way(const struct mover_checkpoint *c)
{
	for (const struct checkpoint_server *n = c->servers; n < c->servers + c->m->node_count; n++)
		if (n->is_asked || n->is_checking ||
		    mover_saving_progress(c->saving, n->node).is_asked ||
		    mover_replicating_progress(c->replicating, n->node).is_asked)
			return true;
	return false;
}

/* Continue the current step. Returns true when it is done. */
static bool step_turn(struct mover_checkpoint *c, uint64_t now_us)
{
	bool has_work = false;
	if (c->step == STEP_REPLICATE_KEYS || c->step == STEP_REPLICATE_DROPS)
		return mover_replicating_turn(c->replicating, now_us) == CHORE_DONE;
	if (c->step == STEP_SAVE_TARGETS || c->step == STEP_SAVE_SOURCES)
		return mover_saving_turn(c->saving, SAVING_EVERYWHERE, now_us) == CHORE_DONE &&
		       mover_protection_prove(c->m);
	for (uint32_t i = 0; i < c->m->node_count; i++) {
		has_work |= c->servers[i].has_work;
		send_more(&c->servers[i]);
	}
	return !has_work;
}

/* Begin a checkpoint if a server is nearly full, or if the short first checkpoint is due. Without
 * the short checkpoint, every key that a client creates would need a record. Busy clients could
 * then add records faster than checkpoints delete them. */
static void begin_if_due(struct mover_checkpoint *c, uint64_t now_us)
{
	const struct mover_node *full = NULL;
	bool all_up = true, has_limit = false, all_known = true;
	for (struct checkpoint_server *n = c->servers; n < c->servers + c->m->node_count; n++) {
		if (!n->node->conn) continue;
		if (!n->is_checking && needs_checkpoint(n)) full = n->node;
		else check_server(n, now_us);
		all_up &= server_conn_up(n->node->conn);
		all_known &= n->memory.is_known || !n->is_checking;
		has_limit |= is_target(n) && n->memory.limit_bytes > 0;
	}
	const bool only_flags_saved = c->count == 0 && has_limit;
	if (!all_up || !all_known || now_us < c->retry_us || (!full && !only_flags_saved)) return;
	if (!only_flags_saved) log_info("%s is nearly full: a checkpoint frees memory", full->name);
	c->only_flags_saved = only_flags_saved;
	c->has_failed = false;
	c->name_bytes = c->records_id = 0;
	c->count++;
	begin_step(c, only_flags_saved ? STEP_REPLICATE_DROPS : STEP_LIST);
}

void mover_checkpoint_turn(struct mover_checkpoint *c, uint64_t now_us)
{
	const struct mover_job *m = c->m;
	if (!mover_checkpoint_runs(c)) {
		if (m->limits.may_checkpoint) begin_if_due(c, now_us);
		return;
	}
	c->has_failed |= !m->limits.may_checkpoint || mover_saving_has_trouble(c->saving);
	while (!c->has_failed && !m->over && step_turn(c, now_us) && !has_requests_under_way(c)) {
		begin_step(c, c->step == STEP_FREE ? STEP_NO_CHECKPOINT : c->step + 1);
		if (!mover_checkpoint_runs(c)) return;
	}
	if (!c->has_failed || has_requests_under_way(c)) return;
	c->retry_us = now_us + RETRY_US;
	begin_step(c, STEP_NO_CHECKPOINT);
}

void mover_checkpoint_more(struct mover_checkpoint *c)
{
	for (uint32_t i = 0; i < c->m->node_count; i++) send_more(&c->servers[i]);
}

void mover_checkpoint_on_down(struct mover_checkpoint *c)
{
	c->has_failed = true;
}

bool mover_checkpoint_runs(const struct mover_checkpoint *c)
{
	return c->step != STEP_NO_CHECKPOINT;
}

struct mover_checkpoint *mover_checkpoint_new(struct mover_job *m, struct mover_saving *saving,
					      struct mover_replicating *replicating)
{
	struct mover_checkpoint *c = CHORE_NEW(struct mover_checkpoint, m);
	c->saving = saving;
	c->replicating = replicating;
	return c;
}

void mover_checkpoint_free(struct mover_checkpoint *c)
{
	for (uint32_t i = 0; i < c->m->node_count; i++) forget_names(&c->servers[i]);
	free(c);
}
