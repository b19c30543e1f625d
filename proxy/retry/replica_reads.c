/* Sends reads to replicas; replica_reads.h has the rules. Each read tries the instances in a fixed
 * order (dest_at()), and a "place" is an index into that order. To "pin" a read means to allow only
 * the primary to answer it. */
#include "proxy/retry/replica_reads.h"

#include "common/proto/redis/resp_commands.h"
#include "proxy/retry/queue.h"
#include "proxy/retry/replica_readers.h"

enum { NO_PLACE = INT32_MAX };

struct read_entry {
	struct retry_entry base;
	const struct server_copy *instances; /* the server's replicas in the request's snapshot */
	struct dest *primary;		     /* the server's primary in the same snapshot */
	uint32_t place;			     /* the place of the current try */
	uint32_t preferred;		     /* how many replicas are tried before the primary */
	bool is_pinned;
	/* Called if a replica answers a client that uses CLIENT TRACKING. May be NULL. */
	replica_answer_fn *on_fallback;
};

/* Each client has one read_queue, which holds its reads for all servers. */
struct read_queue {
	struct retry_queue base;
	uint32_t unpinned_count;
};

/* --- which requests ------------------------------------------------------------------------ */

/* In a Cluster, a replica does not know that a key has moved to another shard, and wrongly reports
 * a miss. A read that misses must therefore be repeated at the primary. So a replica gets a read
 * only if the proxy can recognize a miss in the reply. */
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
	/* The cursor of a command such as HSCAN is valid only on the instance that issued it. TOUCH
	 * and the two OBJECT commands update or read a key's LRU or LFU data. That data matters
	 * only at the primary, because only the primary evicts keys. */
	return !info->has_cursor && info->id != RESP_TOUCH && info->id != RESP_OBJECT_IDLETIME &&
	       info->id != RESP_OBJECT_FREQ;
}

/* --- where a try goes ---------------------------------------------------------------------- */

static struct retry_key key_of(const struct request *req)
{
	return (struct retry_key){ .client = req->lane, .stage = STAGE_REPLICAS };
}

static struct read_queue *queue_of(const struct read_entry *e)
{
	return (struct read_queue *)e->base.queue;
}

/* Returns the instance at `place`. The preferred replicas come first, then the primary, then the
 * other replicas. */
static struct dest *dest_at(const struct read_entry *e, uint32_t place)
{
	const struct request *req = e->base.req;
	if (place == e->preferred) return e->primary;
	const uint32_t index =
	    place < e->preferred ? (req->lane % e->preferred + place) % e->preferred : place - 1;
	return req->view->dests[e->instances->replica_dest_base + index];
}

/* New reads skip a replica that is down or silent. Reads already sent there keep waiting. */
static bool replica_is_fit(const struct dest *d, const struct request *req)
{
	const struct conn *c = dest_conn(d, req->lane, req->via);
	return dest_state(d) == DEST_READY &&
	       (c == NULL || c->state != CONN_READY || c->is_responsive);
}

/* Returns the first place, from `place` on, that has the primary or a usable replica. Returns
 * NO_PLACE if there is none, or if the read is pinned. */
static uint32_t find_place(const struct read_entry *e, uint32_t place)
{
	for (; !e->is_pinned && place <= e->instances->replica_count; place++)
		if (place == e->preferred || replica_is_fit(dest_at(e, place), e->base.req))
			return place;
	return NO_PLACE;
}

static void send_try(struct read_entry *e, uint32_t place)
{
	struct request *try = retry_entry_new_try(&e->base);
	e->place = place;
	try->keeps_dest = true;
	if (find_place(e, place + 1) != NO_PLACE) try->retry_mode = RETRY_MODE_ONE_TRY;
	/* `timeout_ms` includes extra time, in case the primary is busy with a slow command. A
	 * replica gets only `plain_timeout_ms`, which leaves that extra time out. */
	const uint32_t ms = e->primary->pool->plain_timeout_ms;
	if (place != e->preferred && ms < e->primary->pool->spec->timeout_ms)
		try->deadline_us = core_now(e->primary->core) + ms * UINT64_C(1000);
	dest_send(dest_at(e, place), try);
}

/* Let only the primary answer this read. If there is no primary, the read waits for one. */
static void pin_to_primary(struct read_entry *e)
{
	if (e->is_pinned) return;
	e->is_pinned = true;
	queue_of(e)->unpinned_count--;
	if (e->place == e->preferred) e->base.try->retry_mode = e->base.req->retry_mode;
	else send_try(e, e->preferred);
}

/* The client is about to write. Its reads in flight must run before the write, so move them to the
 * primary. Reads for other servers of the pool concern other keys, and can stay at their replicas.
 * In a Cluster all reads are moved, because keys migrate between servers there. */
static void pin_before_write(const struct dest *d, const struct request *write)
{
	const struct retry_queue *q = retry_queue_find(d->core, key_of(write));
	struct retry_entry *base = NULL;
	if (q == NULL || ((const struct read_queue *)q)->unpinned_count == 0) return;
	TAILQ_FOREACH (base, &q->entries, link) {
		struct read_entry *e = (struct read_entry *)base;
		if (d->pool->slots != NULL ||
		    strcmp(e->primary->server->spec->ring_name, d->server->spec->ring_name) == 0)
			pin_to_primary(e);
	}
}

/* Pin the read `first`. Also pin the client's later reads of the same slot, so that they do not
 * overtake `first`. */
static void pin_slot(struct retry_entry *first)
{
	for (struct retry_entry *e = first; e != NULL; e = TAILQ_NEXT(e, link))
		if (e->req->slot == first->req->slot) pin_to_primary((struct read_entry *)e);
}

/* --- the answer to a try ------------------------------------------------------------------- */

static void count(const struct read_entry *e, enum pool_metric m)
{
	metric_add(&e->primary->pool->stats->slots[e->primary->core->index].m[m], 1);
}

static bool instance_has_failed(const struct answer *a)
{
	if (a->err != ERR_NONE) return !err_is_final(a->err) && a->err != ERR_SHUTDOWN;
	return a->kind == REPLY_ERROR && slice_begins(a->bytes, SLICE("-BUSY "));
}

/* True if a read that was tried at a replica must be pinned to the primary. That happens only in a
 * Cluster. There are two cases:
 * - The replica has reported a miss. The miss may be false: see reply_shows_misses().
 * - The replica is unreachable, and no other instance is left to try. The read then waits for a
 *   primary, as it would in a pool without replica reads. */
static bool needs_primary(const struct read_entry *e, const struct request *try,
			  const struct answer *a)
{
	if (e->primary->pool->slots == NULL || e->place == e->preferred) return false;
	if (a->err != ERR_NONE)
		return instance_has_failed(a) && a->err != ERR_NO_ANSWER &&
		       find_place(e, e->place + 1) == NO_PLACE;
	return a->kind != REPLY_HIT || (try->info->route == OP_SPLIT && a->hits < try->key_count);
}

static void finish(struct read_entry *e, const struct request *try, const struct answer *a)
{
	struct answer answer = *a;
	answer.in_doubt = NULL; /* a read changes nothing, so its outcome is never in doubt */
	if (a->err == ERR_NONE && e->place != e->preferred) {
		count(e, POOL_replica_reads);
		if (e->on_fallback != NULL)
			e->on_fallback(e->primary->core, try->lane, try->pool, e->base.req->sent);
	}
	queue_of(e)->unpinned_count -= !e->is_pinned;
	retry_entry_end(&e->base, &answer);
}

static void judge(struct retry_entry *base, struct request *try, const struct answer *a)
{
	struct read_entry *e = (struct read_entry *)base;
	const bool is_awaited = (base->req->flags & REQ_AWAITED) != 0;
	const uint32_t next = instance_has_failed(a) ? find_place(e, e->place + 1) : NO_PLACE;
	if (is_awaited && needs_primary(e, try, a)) {
		pin_slot(base);
	} else if (is_awaited && next != NO_PLACE) {
		count(e, POOL_read_failovers);
		send_try(e, next);
	} else {
		finish(e, try, a);
	}
}

static const struct retry_policy replica_policy = { .queue_size = sizeof(struct read_queue),
						    .entry_size = sizeof(struct read_entry),
						    .judge = judge };

/* --- new requests -------------------------------------------------------------------------- */

/* `reader` may be NULL. */
static void begin_read(struct dest *d, struct request *req, const struct reading_client *reader)
{
	const bool prefers_primary =
	    req->prefers_primary ||
	    (reader != NULL && core_now(d->core) < reader->tracked_until_us);
	struct read_entry *e =
	    (struct read_entry *)retry_queue_add(&replica_policy, key_of(req), d, req);
	e->instances = d->server->copy;
	e->primary = d;
	e->preferred = prefers_primary ? 0 : e->instances->preferred_count;
	e->on_fallback = prefers_primary && reader != NULL ? reader->on_fallback : NULL;
	queue_of(e)->unpinned_count++;
	send_try(e, find_place(e, 0));
}

bool replica_reads_take(struct dest *d, struct request *req)
{
	struct core *core = d->core;
	if (req->keeps_dest && req->info->access == OP_READ) return false;
	if (replica_readers_must_see(req)) {
		replica_readers_record_write(core, req->lane);
		pin_before_write(d, req);
		return false;
	}
	/* The list of replicas in `d` is valid only for the worker's newest snapshot (core->view).
	 * A request that was routed with an older snapshot goes to the primary. */
	if (req->view != core->view || d->last_snapshot != NULL || d->server->copy == NULL ||
	    d->server->copy->replica_count == 0 || !replica_can_answer(d, req))
		return false;
	const struct reading_client *reader = replica_readers_find(core, req->lane);
	if (reader != NULL && (reader->is_watching || core_now(core) < reader->primary_until_us))
		return false;
	begin_read(d, req, reader);
	return true;
}
