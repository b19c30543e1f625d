#include "proxy/retry/replica_reads.h"

#include <stdlib.h>

#include "common/base/list.h"
#include "common/base/memory.h"
#include "common/proto/redis/resp_commands.h"
#include "proxy/server/outcome.h"

enum { AFTER_WRITE_US = 1000000, AFTER_TRACKED_READ_US = 1000000 };

/* One client. */
struct reading_client {
	uint32_t id;
	uint64_t primary_until_us;
	bool is_watching;
	uint64_t tracked_until_us;
	replica_answer_fn *on_fallback; /* NULL: it does not track keys */
	TAILQ_HEAD(, open_read) reads;	/* that may still go to a replica, oldest first */
	UT_hash_handle hh;
};

struct replica_readers {
	struct reading_client *by_id;
};

/* A client's read. Each try is a request of its own, so that it can be given up. */
struct open_read {
	struct buf *memory; /* this struct lies in it */
	struct core *core;
	struct request *parent, *try;
	struct reading_client *reader; /* NULL: it has gone to the primary for good */
	TAILQ_ENTRY(open_read) link;
	const struct server_copy *copies; /* in the parent's snapshot */
	struct dest *primary;		  /* in the parent's view */
	uint32_t place;			  /* of the present try: dest_at() */
	uint32_t preferred;		  /* replicas that are tried before the primary */
	replica_answer_fn *on_fallback;	  /* or NULL */
	size_t bytes;
	char text[];
};

/* --- clients ------------------------------------------------------------------------------- */

void replica_reads_begin(struct core *core)
{
	if (core->servers.readers == NULL)
		core->servers.readers = xcalloc(1, sizeof(*core->servers.readers));
}

static struct reading_client *reader_of(const struct core *core, uint32_t id)
{
	struct reading_client *r = NULL;
	HASH_FIND(hh, core->servers.readers->by_id, &id, sizeof(id), r);
	if (r != NULL) return r;
	r = xcalloc(1, sizeof(*r));
	r->id = id;
	TAILQ_INIT(&r->reads);
	HASH_ADD(hh, core->servers.readers->by_id, id, sizeof(r->id), r);
	return r;
}

static void forget_readers(struct core *core, bool all)
{
	struct reading_client *r = NULL, *next = NULL;
	if (core->servers.readers == NULL) return;
	HASH_ITER (hh, core->servers.readers->by_id, r, next) {
		const bool is_needed = r->is_watching || r->on_fallback != NULL ||
				       !TAILQ_EMPTY(&r->reads) ||
				       r->primary_until_us > core_now(core);
		if (is_needed && !all) continue;
		HASH_DEL(core->servers.readers->by_id, r);
		free(r);
	}
}

void replica_reads_sweep(struct core *core)
{
	forget_readers(core, false);
}

void replica_reads_fini(struct core *core)
{
	forget_readers(core, true);
	free(core->servers.readers);
	core->servers.readers = NULL;
}

void replica_reads_note_write(struct core *core, uint32_t client)
{
	if (core->servers.readers != NULL)
		reader_of(core, client)->primary_until_us = core_now(core) + AFTER_WRITE_US;
}

void replica_reads_note_watch(struct core *core, uint32_t client, bool is_watching)
{
	if (core->servers.readers != NULL) reader_of(core, client)->is_watching = is_watching;
}

void replica_reads_note_tracking(struct core *core, uint32_t client, replica_answer_fn *fn)
{
	if (core->servers.readers == NULL) return;
	struct reading_client *reader = reader_of(core, client);
	reader->on_fallback = fn;
	reader->tracked_until_us = fn != NULL ? core_now(core) + AFTER_TRACKED_READ_US : 0;
}

/* --- which requests ------------------------------------------------------------------------ */

static bool is_write(const struct request *req)
{
	if (req->view == NULL || req->info->access == OP_READ) return false;
	if (req->info->access == OP_WRITE) return true;
	return req->info->id == RESP_FLUSHALL || req->info->id == RESP_FLUSHDB ||
	       outcome_effect(req) == EFFECT_WRITE;
}

/* A replica in a Cluster does not know that a key has moved to another shard, and says that there
 * is none. So it gets only reads whose reply shows that, and the primary confirms a miss. */
static bool reply_shows_misses(const struct request *req)
{
	const enum resp_miss miss = resp_command_of(req->info)->miss;
	return miss != MISS_NO && (req->key_count == 1 || req->info->route == OP_SPLIT);
}

static bool replica_can_answer(const struct dest *d, const struct request *req)
{
	const struct op_info *info = req->info;
	if (info->access != OP_READ || req->key_count == 0 || req->via.kind != LANE_SHARED ||
	    info->id >= RESP_NOT_KNOWN || resp_command_of(info)->rule == RULE_SCRIPT)
		return false;
	if (d->pool->slots != NULL && !reply_shows_misses(req)) return false;
	/* A cursor fits one process only, and only the primary evicts keys by their last use. */
	return !info->has_cursor && info->id != RESP_TOUCH && info->id != RESP_OBJECT_IDLETIME &&
	       info->id != RESP_OBJECT_FREQ;
}

void replica_reads_on_reply(struct core *core, const struct request *req)
{
	if (is_write(req)) replica_reads_note_write(core, req->lane);
}

/* --- one read ------------------------------------------------------------------------------ */

/* The order of tries: the preferred replicas, the primary, the other replicas. */
static struct dest *dest_at(const struct open_read *read, uint32_t place)
{
	const uint32_t preferred = read->preferred;
	if (place == preferred) return read->primary;
	const uint32_t index =
	    place < preferred ? (read->parent->lane % preferred + place) % preferred : place - 1;
	return read->parent->view->dests[read->copies->replica_dest_base + index];
}

/* Move on to the first place from `place` that is worth a try. False: there is none. */
static bool find_place(struct open_read *read, uint32_t place)
{
	for (; place <= read->copies->replica_count; place++) {
		const struct dest *d = dest_at(read, place);
		if (d != read->primary && d->state != DEST_READY) continue;
		read->place = place;
		return true;
	}
	return false;
}

static bool has_later_place(const struct open_read *read)
{
	struct open_read next = *read;
	return read->reader != NULL && find_place(&next, read->place + 1);
}

static void leave_reader(struct open_read *read)
{
	if (read->reader != NULL) TAILQ_REMOVE(&read->reader->reads, read, link);
	read->reader = NULL;
}

static void count(const struct open_read *read, enum pool_metric m)
{
	metric_add(&read->primary->pool->stats->slots[read->core->index].m[m], 1);
}

static void on_answer(struct frame *f, struct request *try, const struct answer *a);

static void send_try(struct open_read *read)
{
	const struct request *parent = read->parent;
	const struct frame bottom = { .reply = on_answer, .owner = read };
	struct request *try = request_new_child(parent, parent->info, bottom);
	try->head = (struct slice){ read->text, read->bytes };
	try->key_count = parent->key_count;
	try->slot = parent->slot;
	try->unheard_bytes = parent->unheard_bytes;
	try->keeps_dest = true;
	try->patience = has_later_place(read) ? PATIENCE_ONE_TRY : parent->patience;
	read->try = try;
	dest_send(dest_at(read, read->place), try);
}

static bool copy_has_failed(const struct answer *a)
{
	if (a->err != ERR_NONE) return !err_is_final(a->err) && a->err != ERR_SHUTDOWN;
	return a->kind == REPLY_ERROR && slice_begins(a->bytes, SLICE("-BUSY "));
}

static void finish(struct open_read *read, struct request *try, const struct answer *a)
{
	struct request *parent = read->parent;
	struct core *core = read->core;
	struct answer answer = *a;
	answer.in_doubt = NULL; /* a read changes nothing */
	if (a->err == ERR_NONE && read->place != read->preferred) {
		count(read, POOL_replica_reads);
		if (read->on_fallback != NULL)
			read->on_fallback(core, try->lane, try->pool,
					  (struct slice){ read->text, read->bytes });
	}
	leave_reader(read);
	buf_unref(read->memory);
	if (request_release(core, parent)) {
		if (parent->sent_buf != NULL) buf_unref(parent->sent_buf);
		parent->sent = try->sent;
		parent->sent_buf = try->sent_buf != NULL ? buf_ref(try->sent_buf) : NULL;
		parent->waited_us = try->waited_us;
		request_reply(parent, &answer);
	}
	request_drop(core, try);
}

/* In a Cluster a replica's miss does not count. If the last replica cannot be reached, the read
 * waits for a primary, as it would without replicas. */
static bool needs_primary(const struct open_read *read, const struct request *try,
			  const struct answer *a)
{
	if (read->primary->pool->slots == NULL || read->place == read->preferred) return false;
	if (a->err != ERR_NONE)
		return copy_has_failed(a) && a->err != ERR_NO_ANSWER && !has_later_place(read);
	return a->kind != REPLY_HIT || (try->info->route == OP_SPLIT && a->hits < try->key_count);
}

/* The client's later reads of that slot must not pass this one. */
static void move_slot_to_primary(struct open_read *first)
{
	for (struct open_read *read = first, *next = NULL; read != NULL; read = next) {
		next = TAILQ_NEXT(read, link);
		if (read->parent->slot != first->parent->slot) continue;
		leave_reader(read);
		if (read->place == read->preferred) {
			read->try->patience = read->parent->patience;
			continue;
		}
		if (read != first) read->try->bottom = request_unheeded(read->core);
		read->place = read->preferred;
		send_try(read);
	}
}

static void on_answer(struct frame *f, struct request *try, const struct answer *a)
{
	struct open_read *read = f->owner;
	if (needs_primary(read, try, a) && (read->parent->flags & REQ_AWAITED)) {
		request_drop(read->core, try);
		move_slot_to_primary(read);
		return;
	}
	if (!copy_has_failed(a) || read->reader == NULL || !(read->parent->flags & REQ_AWAITED) ||
	    !find_place(read, read->place + 1)) {
		finish(read, try, a);
		return;
	}
	count(read, POOL_read_failovers);
	request_drop(read->core, try);
	send_try(read);
}

static void begin_read(struct dest *d, struct request *req, struct reading_client *reader)
{
	const size_t bytes = req->head.n + req->body.n;
	const bool prefers_primary =
	    req->prefers_primary || core_now(d->core) < reader->tracked_until_us;
	struct buf *memory = buf_get(&d->core->bufs, sizeof(struct open_read) + bytes);
	struct open_read *read = (struct open_read *)(void *)memory->data;
	*read =
	    (struct open_read){ .memory = memory,
				.core = d->core,
				.parent = req,
				.reader = reader,
				.copies = d->server->copy,
				.primary = d,
				.preferred = prefers_primary ? 0 : d->server->copy->preferred_count,
				.on_fallback = prefers_primary ? reader->on_fallback : NULL,
				.bytes = bytes };
	memcpy(read->text, req->head.p, req->head.n);
	if (req->body.n > 0) memcpy(read->text + req->head.n, req->body.p, req->body.n);
	TAILQ_INSERT_TAIL(&reader->reads, read, link);
	request_hold(req);
	find_place(read, 0);
	send_try(read);
}

/* The client writes: its open reads must run before that. Other servers have other keys, but
 * in a Cluster they may get this one. */
static void move_reads_to_primary(struct reading_client *reader, const struct dest *d)
{
	struct open_read *read = NULL, *next = NULL;
	TAILQ_FOREACH_SAFE (read, &reader->reads, link, next) {
		if (d->pool->slots == NULL &&
		    strcmp(read->primary->server->spec->ring_name, d->server->spec->ring_name) != 0)
			continue;
		leave_reader(read);
		if (read->place == read->preferred) {
			/* No replica may answer any more, so it waits for a Cluster's failover. */
			if (read->primary->pool->slots != NULL)
				read->try->patience = read->parent->patience;
			continue;
		}
		read->try->bottom = request_unheeded(read->core);
		read->place = read->preferred;
		send_try(read);
	}
}

bool replica_reads_take(struct dest *d, struct request *req)
{
	struct core *core = d->core;
	if (req->keeps_dest && req->info->access == OP_READ) return false;
	if (is_write(req)) {
		replica_reads_note_write(core, req->lane);
		move_reads_to_primary(reader_of(core, req->lane), d);
		return false;
	}
	/* An older view does not have the destinations of the replicas that `d` knows. */
	if (req->view != core->view || d->last_snapshot != NULL || d->server->copy == NULL ||
	    d->server->copy->replica_count == 0 || !replica_can_answer(d, req))
		return false;
	struct reading_client *reader = reader_of(core, req->lane);
	if (reader->is_watching || core_now(core) < reader->primary_until_us) return false;
	begin_read(d, req, reader);
	return true;
}
