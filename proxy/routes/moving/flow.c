#include "proxy/routes/moving/flow.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "common/base/log.h"
#include "common/proto/redis/codec_resp.h"
#include "proxy/core/departures.h"
#include "proxy/routes/fan.h"
#include "proxy/routes/multi.h"
#include "common/base/memory.h"
#include "proxy/server/base/gutter_hooks.h"
#include "proxy/server/base/outcome.h"

enum { FLOW_BUCKETS = 1024, LANE_BITS = 4096 };

enum {
	STALL_US = 1000000,	 /* a call that takes so long has met a stalled server */
	NO_TIMEOUT_MS = 3600000, /* ends a flow that loops, in a pool without a timeout */
};

/* For writes that no client waits for. */
enum {
	UNHEARD_PARK_US = 60000000, /* far longer than HOLD lasts */
	UNHEARD_LOOK_US = 100000,   /* how often their limits are checked */
	UNHEARD_LOG_US = 10000000,
};

LIST_HEAD(flow_bucket, flow);

/* All flows of one worker: made with its first. */
struct flows {
	struct core *core;
	uint32_t live;
	uint64_t unheard_bytes;	 /* the sum of flow.unheard_bytes */
	uint64_t unheard_log_us; /* no warning before that time */
	uint64_t stall_end_us;	 /* when the last call of STALL_US was answered */
	bool closing;
	bool is_starting;     /* flows_run() starts flows */
	struct flow *waiting; /* for the others to start; linked by ready_next */
	struct flow **ready_tail;
	TAILQ_HEAD(flow_parking, flow) parked;
	struct io_timer timer;		    /* the next parked flow's */
	uint64_t timer_us;		    /* when `timer` is due */
	uint8_t older_lanes[LANE_BITS / 8]; /* by lane: it may have flows of earlier snapshots */
	uint8_t
	    pinning_lanes[LANE_BITS / 8]; /* by lane: a route above keeps an earlier one in use */
	uint64_t pinning_until_us;	  /* their flows are parked until then at most */
	struct flow_bucket buckets[FLOW_BUCKETS]; /* heads of chains: the others wait behind them */
};

static void flows_on_timer(int fd, short what, void *owner);

static struct flows *flows_get(struct core *core)
{
	if (core->flows.all) return core->flows.all;
	struct flows *all = xcalloc(1, sizeof(*all));
	all->core = core;
	all->ready_tail = &core->flows.ready;
	TAILQ_INIT(&all->parked);
	io_timer_init(&all->timer, &core->loop, flows_on_timer, all);
	return core->flows.all = all;
}

uint32_t flows_live(const struct core *core)
{
	return core->flows.all ? core->flows.all->live : 0;
}

/* --- order --------------------------------------------------------------------------------- */

static uint64_t flow_hash(uint32_t lane, struct slice key)
{
	return XXH3_64bits_withSeed(key.p, key.n, lane);
}

static struct flow_bucket *flow_bucket(struct flows *all, uint64_t hash)
{
	return &all->buckets[hash % FLOW_BUCKETS];
}

/* What tells the chains of one client apart. */
static struct slice chain_name(const struct request *req, struct slice key)
{
	return req->pool->codec->protocol == PROTOCOL_REDIS ? SLICE("") : key;
}

static struct flow *flow_find(struct flows *all, uint32_t lane, struct slice name, uint64_t hash)
{
	struct flow *f;
	LIST_FOREACH (f, flow_bucket(all, hash), bucket) {
		if (f->hash == hash && f->parent->lane == lane &&
		    slice_eq(chain_name(f->parent, f->key), name))
			return f;
	}
	return NULL;
}

struct flow *flow_head(const struct flow *f)
{
	return flow_find(f->core->flows.all, f->parent->lane, chain_name(f->parent, f->key),
			 f->hash);
}

static struct flow *chain_head(struct core *core, uint32_t lane, struct slice name)
{
	struct flows *all = core->flows.all;
	return all && all->live > 0 ? flow_find(all, lane, name, flow_hash(lane, name)) : NULL;
}

bool flow_is_ahead(struct core *core, const struct request *req)
{
	return chain_head(core, req->lane, chain_name(req, req->key)) != NULL;
}

struct flow *flow_last_ahead(struct core *core, const struct request *req)
{
	const struct flow *head = chain_head(core, req->lane, chain_name(req, req->key));
	return head ? head->last : NULL;
}

bool flow_holds_client(struct core *core, uint32_t lane)
{
	return chain_head(core, lane, SLICE("")) != NULL;
}

static bool is_older(const struct flow *f)
{
	return f->generation != f->core->flows.generation;
}

static void lanes_add(uint8_t *lanes, uint32_t lane)
{
	lanes[lane % LANE_BITS / 8] |= (uint8_t)(1 << lane % 8);
}

static bool lanes_may_have(const uint8_t *lanes, uint32_t lane)
{
	return lanes[lane % LANE_BITS / 8] >> lane % 8 & 1;
}

static void flows_mark_lanes(struct flows *all)
{
	const struct flow *f;
	memset(all->older_lanes, 0, sizeof(all->older_lanes));
	for (uint32_t i = 0; i < FLOW_BUCKETS; i++) {
		LIST_FOREACH (f, &all->buckets[i], bucket)
			lanes_add(all->older_lanes, f->parent->lane);
	}
}

bool flow_is_of_older(const struct core *core, uint32_t lane)
{
	struct flows *all = core->flows.all;
	const struct flow *head, *f;
	if (!lanes_may_have(all->older_lanes, lane)) return false;
	for (uint32_t i = 0; i < FLOW_BUCKETS; i++) {
		LIST_FOREACH (head, &all->buckets[i], bucket) {
			if (head->parent->lane != lane) continue;
			for (f = head; f; f = f->behind)
				if (is_older(f)) return true;
		}
	}
	return false;
}

static void flow_ready(struct flows *all, struct flow *f)
{
	f->ready_next = NULL;
	*all->ready_tail = f;
	all->ready_tail = &f->ready_next;
}

/* Behind the last of its chain, or at the head of a new one. */
static void flow_enter(struct flows *all, struct flow *f)
{
	f->hash = flow_hash(f->parent->lane, chain_name(f->parent, f->key));
	struct flow *head = flow_head(f);
	if (head) {
		f->before = head->last;
		head->last->behind = f;
		head->last = f;
		return;
	}
	f->last = f;
	f->in_table = true;
	LIST_INSERT_HEAD(flow_bucket(all, f->hash), f, bucket);
	flow_ready(all, f);
}

void flow_enlist(struct flow *f)
{
	f->is_early = true;
	f->started_us = core_now(f->core);
	flow_head(f)->early_count++;
}

void flow_begin_early(struct flow *f)
{
	if (f->in_table) return;
	flow_enlist(f);
	flow_ready(f->core->flows.all, f);
}

static void flow_end_early(struct flow *head, struct flow *f)
{
	f->is_early = false;
	head->early_count--;
	if (head->awaits_early) flow_ready(f->core->flows.all, head);
	head->awaits_early = false;
}

/* The keys of a group that was split again remain parts of the client's request. */
static const struct request *whole_of(const struct flow *f)
{
	const struct request *whole = multi_parent(f->parent);
	return whole != NULL && whole->is_group && multi_parent(whole) ? multi_parent(whole)
								       : whole;
}

bool flow_is_sibling(const struct flow *a, const struct flow *b)
{
	const struct request *whole = whole_of(a);
	return whole != NULL && whole == whole_of(b);
}

bool flow_is_sibling_of_head(const struct flow *f)
{
	return flow_is_sibling(flow_head(f), f);
}

bool flow_has_turn(struct flow *f)
{
	struct flow *end = f->behind;
	if (!f->in_table) return false;
	if (f->is_in_step || f->early_count == 0) return true;
	for (; end && flow_is_sibling(f, end); end = end->behind)
		if (end->is_early) return false;
	for (; f != end; f = f->behind) f->is_in_step = true;
	return true;
}

void flow_await_turn(struct flow *f)
{
	assert(f->is_early || f->early_count > 0);
	if (f->is_early) flow_end_early(flow_head(f), f);
	else f->awaits_early = true;
}

static void flow_leave_behind_head(struct flow *f)
{
	struct flow *head = flow_head(f);
	if (f->is_early) flow_end_early(head, f);
	f->before->behind = f->behind;
	if (f->behind) f->behind->before = f->before;
	else head->last = f->before;
	f->before = f->behind = NULL;
}

/* If the head of a chain goes, the next one becomes its head. */
static void flow_leave(struct flows *all, struct flow *f)
{
	struct flow *next = f->behind;
	if (!f->in_table) {
		if (f->before) flow_leave_behind_head(f);
		return;
	}
	if (f->is_parked) TAILQ_REMOVE(&all->parked, f, parked);
	f->is_parked = false;
	LIST_REMOVE(f, bucket);
	f->in_table = false;
	f->behind = NULL;
	if (!next) return;
	next->before = NULL;
	next->last = f->last;
	next->early_count = f->early_count;
	next->in_table = true;
	LIST_INSERT_HEAD(flow_bucket(all, next->hash), next, bucket);
	if (next->is_early) flow_end_early(next, next); /* it goes on by itself */
	else flow_ready(all, next);
}

/* --- life ---------------------------------------------------------------------------------- */

/* No key (NULL) stays none: "" is one. */
static struct slice flow_copy(char **to, struct slice s)
{
	struct slice copy = { s.p ? *to : NULL, s.n };
	if (s.p) *to = mempcpy(*to, s.p, s.n);
	return copy;
}

struct flow *flow_new(const struct flow_type *type, const struct server_pool *pool,
		      struct dest *owner, struct dest *source, struct request *req)
{
	struct core *core = req->view->core;
	struct flows *all = flows_get(core);
	bool together = req->body.n < BUF_REF_MIN;
	size_t copied = req->key.n + req->head.n + (together ? req->body.n : 0);
	struct buf *memory = buf_get(&core->bufs, type->size + copied);
	struct flow *f = (struct flow *)memory->data;
	memset(f, 0, type->size);
	f->type = type;
	f->core = core;
	f->parent = req;
	f->pool = pool;
	f->owner = owner;
	f->source = source;
	f->memory = memory;
	f->made_us = core_now(core);
	char *p = memory->data + type->size;
	f->key = flow_copy(&p, req->key);
	f->head = flow_copy(&p, req->head);
	if (together) f->body = flow_copy(&p, req->body);
	else f->in = buf_hold(&core->bufs, req->in, req->body, &f->body);
	request_hold(req);
	all->live++;
	if (req->unheard_bytes > 0) f->unheard_bytes = (uint64_t)req->unheard_bytes + memory->cap;
	else if (req->flags & REQ_NOREPLY) f->unheard_bytes = req->body.n + memory->cap;
	all->unheard_bytes += f->unheard_bytes;
	f->generation = core->flows.generation;
	flow_enter(all, f);
	return f;
}

static void flow_free(struct flow *f)
{
	f->core->flows.all->live--;
	f->core->flows.all->unheard_bytes -= f->unheard_bytes;
	if (is_older(f)) f->core->flows.older_count--;
	if (f->type->fini) f->type->fini(f);
	if (f->in) buf_unref(f->in);
	buf_unref(f->memory);
}

void flow_answer(struct flow *f, const struct answer *a)
{
	struct request *parent = f->parent;
	struct core *core = f->core;
	flow_leave(core->flows.all, f);
	if (a->err) gutter_on_missed(f->pool, parent, f->head, a->err);
	/* The answer may lie in what the flow keeps, and the parent's view keeps its servers. */
	if (parent->flags & REQ_AWAITED) {
		struct snapshot_view *view = parent->view;
		view->refs++;
		request_release(core, parent);
		parent->waited_us = (uint32_t)(core_now(core) - parent->start_us - f->server_us);
		if (parent->info->keep_sent && !parent->sent_buf) {
			parent->sent = f->head;
			parent->sent_buf = buf_ref(f->memory);
		}
		request_reply(parent, a);
		flow_free(f);
		view_unref(view);
	} else {
		flow_free(f);
		request_unqueue(core, parent);
	}
}

void flow_say(struct flow *f, enum reply_kind kind, struct slice text)
{
	struct answer a = { .bytes = text, .kind = kind, .hits = kind == REPLY_HIT };
	flow_answer(f, &a);
}

void flow_fail(struct flow *f, enum err e, const char *server)
{
	struct answer a = { .kind = REPLY_ERROR, .err = e, .server = server };
	flow_answer(f, &a);
}

/* --- calling ------------------------------------------------------------------------------- */

static void flow_on_answer(struct frame *frame, struct request *req, const struct answer *a)
{
	struct flow *f = frame->owner;
	struct core *core = f->core;
	flow_answer_fn fn = f->on_answer;
	f->on_answer = NULL;
	f->server_us += core_now(core) - req->start_us - req->waited_us;
	if (core_now(core) - req->start_us >= STALL_US)
		core->flows.all->stall_end_us = core_now(core);
	/* The answer may lie in what the request keeps. */
	fn(f, a);
	/* The parent's owner may have taken the request over, to get its late reply. */
	if (!req->wants_late) request_drop(core, req);
}

/* True if the flow has to fail, because nobody waits for it and its client may have written anew.
 * That holds at once for a flow that waits for a phase. */
static bool flow_is_abandoned(const struct flow *f)
{
	const struct request *req = f->parent;
	if (!departure_exists(f->core, req->lane) || request_outlives_client(req)) return false;
	if (req->via.is_poll) return true;
	/* A client that has closed right after sending will not repeat its write. */
	if (departure_was_at_once(f->core, req->lane) && !outcome_is_pop(req->info)) return false;
	if (!f->is_parked || f->sleeps)
		return req->info->access != OP_READ && departure_has_given_up(f->core, req->lane);
	departure_give_up(f->core, req->lane);
	return true;
}

static uint64_t timeout_us_of(const struct flow *f)
{
	return (f->pool->spec->timeout_ms ? f->pool->spec->timeout_ms : NO_TIMEOUT_MS) * 1000ull;
}

/* A lease that has run out begins anew only when no request of an older snapshot is left
 * (process/lease.h). So a lease proves that no coordinator has gone on without this flow. */
static bool flow_is_overdue(const struct flow *f, uint64_t now_us)
{
	const struct transition *t = f->pool->spec->transition;
	const uint64_t age_us = now_us - f->started_us;
	return age_us > FLOW_MAX_US &&
	       (age_us > timeout_us_of(f) || (t && core_is_fenced(f->core, t)));
}

bool flow_may_wait(const struct flow *f, uint64_t max_us)
{
	const uint64_t now = core_now(f->core);
	return now - f->made_us < max_us || (now - f->core->flows.all->stall_end_us < max_us &&
					     now - f->made_us < timeout_us_of(f));
}

/* `req` has its bytes. */
static void flow_send(struct flow *f, struct dest *d, struct request *req)
{
	const bool is_redis = f->pool->codec->protocol == PROTOCOL_REDIS;
	req->key = f->key;
	req->key_count = 1;
	req->outlives_client |= req->info != f->parent->info; /* a step of moving the key */
	req->stands_for_client = req->info == f->parent->info;
	req->skips_gutter = f->parent->skips_gutter;
	request_trace(req, "flow_call", "%s to server %s, a step of %p", req->info->name,
		      d->server->spec->ring_name, (const void *)f->parent);
	if (f->core->flows.all->closing) request_fail_later(f->core, req, ERR_SHUTDOWN, NULL);
	else if (flow_is_overdue(f, req->start_us))
		request_fail_later(f->core, req, is_redis ? ERR_NO_ANSWER : ERR_TIMEOUT,
				   d->server->spec->ring_name);
	/* The client may have given up while its key was moved. memcached's writes have several
	 * steps, which belong together. */
	else if (!req->outlives_client && is_redis && flow_is_abandoned(f))
		request_fail_later(f->core, req, ERR_MOVING, NULL);
	else dest_send(d, req);
}

void flow_call(struct flow *f, struct dest *d, const struct op_info *info, struct slice head,
	       struct slice body, struct buf *in, flow_answer_fn fn)
{
	struct request *parent = f->parent;
	const struct frame bottom = { .reply = flow_on_answer, .owner = f };
	struct request *req = request_new_child_in(parent->view, f->pool, parent, info, bottom);
	assert(!f->on_answer && (f->in_table || f->is_early));
	f->on_answer = fn;
	req->head = head;
	req->body = body;
	req->in = in;
	req->keeps_dest = parent->keeps_dest;
	flow_send(f, d, req);
}

void flow_ask(struct flow *f, struct dest *d, const struct op_info *info, struct slice head,
	      struct frame bottom)
{
	struct request *req =
	    request_new_child_in(f->parent->view, f->pool, f->parent, info, bottom);
	req->head = head;
	req->keeps_dest = true;
	flow_send(f, d, req);
}

void flow_add_server_time(struct flow *f, uint64_t us)
{
	f->server_us += us;
}

void flow_after_others(struct flow *f, void (*fn)(struct flow *f))
{
	struct flows *all = f->core->flows.all;
	if (!all->is_starting) {
		fn(f);
		return;
	}
	f->after_others = fn;
	f->ready_next = all->waiting;
	all->waiting = f;
}

void flow_pass(struct flow *f)
{
	flow_leave(f->core->flows.all, f);
}

/* --- parking, and the next snapshot -------------------------------------------------------- */

static void flows_wake_by(struct flows *all, uint64_t at_us)
{
	const uint64_t now = core_now(all->core);
	if (io_timer_armed(&all->timer) && all->timer_us <= at_us) return;
	all->timer_us = at_us;
	io_timer_set(&all->timer, at_us > now ? at_us - now : 0);
}

void flows_on_departure(struct core *core)
{
	struct flows *all = core->flows.all;
	if (all && !TAILQ_EMPTY(&all->parked)) flows_wake_by(all, core_now(core));
}

static bool flow_may_pin(const struct flows *all, const struct flow *f)
{
	return lanes_may_have(all->pinning_lanes, f->parent->lane) &&
	       f->made_us < all->pinning_until_us;
}

/* The time of a parked flow is over. Nobody would repeat a write that no client waits for, and
 * the old value would stay. So such a write waits on. */
static bool flow_waits_on(struct flows *all, const struct flow *f, uint64_t now)
{
	if (f->sleeps || f->unheard_bytes == 0) return false;
	if (!(f->parent->flags & REQ_NOREPLY) && fan_client_waits(f->parent)) return false;
	const char *why = NULL;
	if (flow_may_pin(all, f)) why = "they delay it";
	else if (now - f->made_us >= UNHEARD_PARK_US) why = "it takes too long";
	else if (all->unheard_bytes > f->pool->unheard_max_bytes) why = "unheard_max is reached";
	else if (core_is_short(f->core, 0, 2)) why = "half of memory_max is reached";
	if (why && now >= all->unheard_log_us) {
		all->unheard_log_us = now + UNHEARD_LOG_US;
		log_warn("pool %s: writes that no client waits for are dropped in the hand-over of "
			 "a ring change, because %s",
			 f->pool->spec->name, why);
	}
	return why == NULL;
}

void flow_park(struct flow *f, uint32_t ms)
{
	struct flows *all = f->core->flows.all;
	assert(f->in_table && !f->is_parked && !f->on_answer);
	/* The snapshot that it would wait for has come during its last call. */
	if (all->closing || f->core->view != f->parent->view) {
		flow_ready(all, f);
		return;
	}
	f->started_us = 0;
	f->is_parked = true;
	metric_add(&f->pool->stats->slots[f->core->index].m[POOL_parked], 1);
	f->until_us = f->made_us + ms * 1000ull;
	if (flow_may_pin(all, f) && all->pinning_until_us < f->until_us)
		f->until_us = all->pinning_until_us;
	TAILQ_INSERT_TAIL(&all->parked, f, parked);
	flows_wake_by(all, flow_is_abandoned(f) ? 0 : f->until_us);
}

void flow_sleep(struct flow *f, uint32_t ms)
{
	struct flows *all = f->core->flows.all;
	assert(f->in_table && !f->is_parked && !f->on_answer);
	if (ms == 0 || all->closing) {
		flow_ready(all, f);
		return;
	}
	f->is_parked = f->sleeps = true;
	f->until_us = core_now(f->core) + ms * 1000ull;
	TAILQ_INSERT_TAIL(&all->parked, f, parked);
	flows_wake_by(all, f->until_us);
}

static void flows_on_timer(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	struct flows *all = owner;
	struct flow *f, *next;
	uint64_t now = core_now(all->core);
	TAILQ_FOREACH_SAFE (f, &all->parked, parked, next) {
		if (flow_is_abandoned(f)) {
			flow_fail(f, ERR_MOVING, NULL);
			continue;
		}
		if (f->until_us <= now && flow_waits_on(all, f, now))
			f->until_us = now + UNHEARD_LOOK_US;
		if (f->until_us > now) {
			flows_wake_by(all, f->until_us);
			continue;
		}
		TAILQ_REMOVE(&all->parked, f, parked);
		f->is_parked = false;
		f->started_us = now;
		if (f->sleeps) flow_ready(all, f);
		else f->type->on_unpark(f);
	}
}

/* Take the requests that `req` was made for along to the newest snapshot. False: one of them may
 * still be routed by its own snapshot, and keeps that in use. */
static bool flow_take_parents_along(struct core *core, struct request *req)
{
	for (;;) {
		struct request *whole = multi_parent(req);
		struct request *parent = whole ? whole : fan_parent(req);
		if (!parent) return true;
		if (!whole && !fan_only_waits(req)) return false;
		struct snapshot_view *old = parent->view;
		const struct route *entry = view_pool_root(core->view, parent->pool->spec->name);
		if (!entry || entry->pool->codec != parent->pool->codec) return false;
		request_enter_view(parent, entry->pool, core->view);
		view_unref(old);
		req = parent;
	}
}

/* Its first key alone does not say where it goes. */
static bool needs_all_keys(const struct request *req)
{
	const struct op_info *info = req->info;
	if (req->pool->codec->protocol != PROTOCOL_REDIS) return false;
	if (info->id == RESP_TRANSACTION_PARTS) return true;
	return req->key_count > 1 && (info->route != OP_KEY || info->access != OP_READ);
}

/* Hand the request to the newest snapshot's route, as if it came now, and end the flow. It must
 * not be in the table. */
static void flow_reroute(struct flow *f)
{
	struct core *core = f->core;
	struct request *req = f->parent;
	struct snapshot_view *view = core->view, *old = req->view;
	const struct route *entry = view_pool_root(view, req->pool->spec->name);
	const struct route *way = view_pool_root(view, f->pool->spec->name);
	const bool has_pool = entry && way && entry->pool->codec == req->pool->codec;
	if (!has_pool || flow_is_abandoned(f)) {
		request_fail_later(core, req, has_pool ? ERR_MOVING : ERR_NO_POOL, NULL);
		flow_free(f);
		return;
	}
	if (!flow_take_parents_along(core, req)) {
		lanes_add(core->flows.all->pinning_lanes, req->lane);
		core->flows.all->pinning_until_us = core_now(core) + HOLD_PARK_SHORT_MS * 1000ull;
	}
	request_release_to_send(req);
	req->view = view;
	view->refs++;
	req->pool = entry->pool;
	req->key = f->key;
	req->head = f->head;
	req->body = f->body;
	req->in = f->in;
	if (needs_all_keys(req)) multi_send_again(core, way, req);
	else route_send(way, req);
	flow_free(f);
	view_unref(old);
}

/* Route the chain of `head` again, in its order, once none of its flows has a call under way. */
static void flows_reroute(struct flow *head)
{
	head->is_parked = false;
	if (head->is_early || head->early_count > 0) {
		flow_await_turn(head);
		return;
	}
	LIST_REMOVE(head, bucket);
	for (struct flow *f = head; f; f = head) {
		head = f->behind;
		flow_reroute(f);
	}
}

void flows_adopt(struct core *core)
{
	struct flows *all = core->flows.all;
	if (!all) return;
	struct flow_parking heads = TAILQ_HEAD_INITIALIZER(heads);
	core->flows.generation++;
	core->flows.older_count = all->live;
	if (core_now(core) >= all->pinning_until_us)
		memset(all->pinning_lanes, 0, sizeof(all->pinning_lanes));
	/* A parked flow's request may be parked again by the snapshot it is sent to now. */
	TAILQ_CONCAT(&heads, &all->parked, parked);
	struct flow *f = core->flows.ready, *next;
	core->flows.ready = NULL;
	all->ready_tail = &core->flows.ready;
	for (; f; f = next) {
		next = f->ready_next;
		if (f->is_early) flow_await_turn(f);
		else TAILQ_INSERT_TAIL(&heads, f, parked);
	}
	TAILQ_FOREACH_SAFE (f, &heads, parked, next) flows_reroute(f);
	flows_mark_lanes(all);
}

void flows_run(struct core *core)
{
	struct flows *all = core->flows.all;
	if (!core->flows.ready) return;
	all->is_starting = true;
	while (core->flows.ready) {
		struct flow *f = core->flows.ready;
		core->flows.ready = f->ready_next;
		if (!core->flows.ready) all->ready_tail = &core->flows.ready;
		if (all->closing) {
			flow_fail(f, ERR_SHUTDOWN, NULL);
		} else if (core->view && (core->view != f->parent->view || f->routes_again)) {
			flows_reroute(f);
		} else if (!f->is_early && flow_is_abandoned(f)) {
			flow_fail(f, ERR_MOVING, NULL);
		} else {
			f->started_us = core_now(core);
			f->type->start(f);
		}
	}
	all->is_starting = false;
	while (all->waiting) {
		struct flow *f = all->waiting;
		all->waiting = f->ready_next;
		f->after_others(f);
	}
}

void flows_close(struct core *core)
{
	struct flows *all = core->flows.all;
	if (!all) return;
	all->closing = true;
	struct flow *f;
	while ((f = TAILQ_FIRST(&all->parked))) flow_fail(f, ERR_SHUTDOWN, NULL);
	flows_run(core);
}

void flows_free(struct core *core)
{
	if (!core->flows.all) return;
	assert(core->flows.all->live == 0);
	io_timer_stop(&core->flows.all->timer);
	free(core->flows.all);
	core->flows.all = NULL;
}
