/* Checks and copies keys in batches. heal_batch.h has the steps. */
#include "proxy/routes/heal/heal_batch.h"

#include <stdlib.h>

#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/lua/scripts.h"
#include "proxy/routes/heal/heal_call.h"
#include "proxy/routes/heal/heal_missed.h"

enum {
	/* The wait between two checks of a key. It must be long enough for workers to tell the
	 * servers about writes in flight. Workers do that within 500 ms. */
	REST_US = 1000000,
	/* Normally one batch runs at a time. If the round trip to some server takes longer than
	 * DISTANT_US, up to RUNNING_MAX batches run. */
	RUNNING_MAX = 4,
	DISTANT_US = 2000,
	/* After a request, healing pauses for as long as the server has worked on it. For a
	 * comparison, the pause is multiplied by COMPARE_PAUSES. A comparison repairs nothing, so
	 * it is less urgent. Also, all proxies may be running a comparison at the same time. */
	COMPARE_PAUSES = 4,
	/* Scripts must stay short: clients wait while one runs, and the work of a script that times
	 * out is lost. So if a step takes longer than SLOW_STEP_US, the limit on keys per request
	 * is halved. After each faster step, the limit grows by CALL_KEYS_MIN. */
	SLOW_STEP_US = 250000,
	CALL_KEYS_MIN = 16,
	CALL_KEYS_MAX = 2 * HEAL_BATCH_KEYS, /* a scan may return more keys than it was asked for */
	/* After we have written a key to the target, we store this placeholder instead of the key's
	 * state on the target. The next check then does not mistake our own write for a client's
	 * change. */
	OUR_STATE = '!',
	/* Keys are also checked when a quorum read finds that they differ (batches_suspect()). At
	 * most this many such keys are queued per rack and second. */
	SUSPECTS_MAX = 64,
};

/* One request. `keys` are indexes into the keys of the batch. */
struct batch_call {
	struct heal_batch *batch;
	uint32_t count;
	uint32_t keys[];
};

struct heal_batch {
	TAILQ_ENTRY(heal_batch) entry;
	struct healer *healer;
	struct batch_task task;
	/* `era` is the value that healer.era had when the batch was made. If healer.era has changed
	 * since, keys may have new servers, and the batch is abandoned. `pending` counts the
	 * requests in flight. */
	uint32_t era, pending;
	enum key_step step; /* the step that the requests in flight belong to */
	bool is_due;	    /* the batch has work, and waits until it may run */
	uint32_t rests;	    /* how often the batch has waited between two checks */
	/* When the requests in flight were sent, and how long all earlier requests took. */
	uint64_t asked_us, busy_us;
	uint64_t rest_us; /* when the last wait between checks began; 0: there was none */
	struct io_timer timer, pause_timer;
	batch_done_fn *done;
	void *ctx;
	struct checked_key *keys;
	uint32_t count;
};

#define KEYS_FOREACH(k, b) for (struct checked_key *k = (b)->keys; k < (b)->keys + (b)->count; k++)

static void go_on(struct heal_batch *b);

/* --- memory ---------------------------------------------------------------------------------- */

static uint32_t running_max(const struct healer *h)
{
	for (const struct heal_server *s = h->servers; s != NULL; s = s->next)
		if (s->dest != NULL && s->fastest_poll_us > DISTANT_US) return RUNNING_MAX;
	return 1;
}

static void start_due_batches(struct healer *h)
{
	const uint32_t most = running_max(h);
	for (struct heal_batch *b = TAILQ_FIRST(&h->batches); b != NULL && h->running < most;) {
		if (!b->is_due) {
			b = TAILQ_NEXT(b, entry);
			continue;
		}
		b->is_due = false;
		h->running++;
		go_on(b);
		b = TAILQ_FIRST(&h->batches); /* start again: go_on() may have freed batches */
	}
}

static void begin_check(const struct heal_batch *b, struct checked_key *k)
{
	const struct batch_task *task = &b->task;
	k->step = STEP_CHECK;
	k->due = b->healer->all;
	k->changed = 0;
	/* Filling normally copies a key first, and checks it afterwards. That check skips the
	 * source, which was read a moment ago for the copy. A client may have changed the key since
	 * the copy, but the check detects that without the source: the value in a third rack then
	 * differs from the source's earlier answer. If there is no third rack, the source is not
	 * skipped. */
	if (task->source != HEAL_NO_SOURCE && b->healer->rack_count > 2 && k->checks == 0 &&
	    k->waits == 0 && k->is_written)
		k->due &= ~rack_bit(task->source);
	k->unasked = b->healer->all & ~k->due;
}

static void on_rested(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct heal_batch *b = owner;
	KEYS_FOREACH(k, b)
	if (k->step == STEP_REST) begin_check(b, k);
	b->is_due = true;
	start_due_batches(b->healer);
}

static void on_paused(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct heal_batch *b = owner;
	struct healer *h = b->healer;
	go_on(b);
	start_due_batches(h);
}

struct heal_batch *heal_batch_new(struct healer *h, struct batch_task task)
{
	struct heal_batch *b = xcalloc(1, sizeof(*b));
	b->healer = h;
	b->task = task;
	b->era = h->era;
	io_timer_init(&b->timer, &h->core->loop, on_rested, b);
	io_timer_init(&b->pause_timer, &h->core->loop, on_paused, b);
	TAILQ_INSERT_TAIL(&h->batches, b, entry);
	return b;
}

static void batch_free(struct heal_batch *b)
{
	TAILQ_REMOVE(&b->healer->batches, b, entry);
	io_timer_stop(&b->timer);
	io_timer_stop(&b->pause_timer);
	KEYS_FOREACH(k, b)
	{
		RACKS_FOREACH (rack, b->healer->all) scratch_fini(&k->replicas[rack].hints);
		scratch_fini(&k->name);
		scratch_fini(&k->dump);
		free(k->replicas);
	}
	free(b->keys);
	free(b);
}

void batches_free(struct healer *h)
{
	struct heal_batch *b, *next;
	TAILQ_FOREACH_SAFE (b, &h->batches, entry, next) batch_free(b);
}

/* True if filling must check the key in all racks before it copies the key. The early check is
 * needed if some rack other than the target may have a wrong value, or if the source is being
 * filled too. */
static bool is_disputed(const struct heal_batch *b, const struct checked_key *k)
{
	struct key_missed missed = { 0 };
	missed_of_key(b->healer, scratch_slice(&k->name), &missed);
	const uint32_t unsure = missed.lacking | missed.unverified | missed.restarted |
				(missed.filling & rack_bit(b->task.source));
	return (unsure & ~rack_bit(b->task.target)) != 0;
}

static void begin_key(const struct heal_batch *b, struct checked_key *k)
{
	k->source = b->task.source;
	if (k->source == HEAL_NO_SOURCE || is_disputed(b, k)) begin_check(b, k);
	else k->step = STEP_READ;
}

void heal_batch_add(struct heal_batch *b, struct slice key)
{
	const struct healer *h = b->healer;
	if (b->count % 64 == 0) b->keys = xreallocarray(b->keys, b->count + 64, sizeof(*b->keys));
	struct checked_key *k = &b->keys[b->count++];
	*k = (struct checked_key){ .replicas = xcalloc(h->rack_count, sizeof(*k->replicas)) };
	scratch_puts(&k->name, key);
	RACKS_FOREACH (rack, h->all) k->replicas[rack].server = heal_owner(h, rack, key);
	begin_key(b, k);
	if (b->task.known == HEAL_NO_SOURCE) return;
	k->step = STEP_FILTER;
	k->due = rack_bit(b->task.known) | rack_bit(b->task.target);
}

/* --- what the servers answer ----------------------------------------------------------------- */

static void end_copy(struct checked_key *k)
{
	k->step = STEP_REST;
	scratch_fini(&k->dump);
}

/* Store one rack's answer about the key `k`. `answer` has the elements that heal_check.lua returned
 * for this key. `store` has the facts about the server itself, from the start of the same reply. */
static void take_replica(struct checked_key *k, uint32_t rack, const struct checked_replica *store,
			 struct slice answer, enum key_step step)
{
	struct checked_replica *c = &k->replicas[rack];
	const struct slice state = heal_next_text(&answer), extra = heal_next_text(&answer);
	const struct slice ttl = heal_next_text(&answer);
	const bool is_same = k->seen & rack_bit(rack) &&
			     (c->state[0] == OUR_STATE || slice_eq(state, slice_of(c->state)));
	if (step == STEP_READ) {
		scratch_puts(&k->dump, extra);
		heal_keep_text(k->ttl, sizeof(k->ttl), ttl);
		k->step = STEP_PUT;
		const bool is_first = k->checks == 0;
		if ((state.n > 0 && extra.n == 0) ||
		    (is_first ? state.n == 0 : !is_same && !k->is_busy))
			end_copy(k);
		if (!is_first) return;
	}
	struct scratch hints = c->hints;
	*c = *store;
	heal_keep_text(c->state, sizeof(c->state), state);
	if (step == STEP_CHECK && extra.n > 0) {
		const char *task = memchr(extra.p, '/', extra.n);
		c->contents = key_table_digest(extra);
		c->elements = key_table_digest(
		    (struct slice){ extra.p, task != NULL ? (size_t)(task - extra.p) : extra.n });
	}
	c->is_rough = step == STEP_CHECK && slice_begins(extra, SLICE("~"));
	scratch_clear(&hints);
	scratch_puts(&hints, answer);
	c->hints = hints;
	k->seen |= rack_bit(rack);
	if (!is_same) k->changed |= rack_bit(rack);
}

static void take_failure(const struct heal_batch *b, struct checked_key *k, uint32_t rack)
{
	k->due &= ~rack_bit(rack);
	if (b->step == STEP_CHECK) k->seen &= ~rack_bit(rack);
	else if (b->step == STEP_FILTER) k->changed = rack_bit(rack);
	else end_copy(k);
}

/* Read the start of a reply, which describes the server, into `*out`. Returns false if the server
 * has restarted since its last poll. Such a server cannot be trusted: it may have lost data, and no
 * poll has marked it for filling or comparison yet. */
static bool take_server(struct heal_server *s, struct slice *reply, struct checked_replica *out)
{
	if (!slice_eq(heal_next_text(reply), slice_of(s->facts.run_id))) {
		board_alarm(s->healer->core->heal.board);
		return false;
	}
	const struct slice mark = heal_next_text(reply);
	*out = (struct checked_replica){ .server = s };
	out->is_filling = heal_mark_is_of_empty(mark) || heal_server_is_filling(s);
	out->has_restarted = mark.n > 0 || s->wanted_mark != WANT_NONE;
	out->evicts = (uint8_t)heal_next_number(reply);
	out->flagged = (uint32_t)heal_next_number(reply);
	out->awaited = (uint32_t)heal_next_number(reply);
	return true;
}

/* Process a reply of heal_check.lua. The script stops after a certain amount of work, so the reply
 * may cover only the first keys of the request. The other keys are requested again. */
static void take_check(const struct batch_call *call, struct heal_server *s, struct slice reply)
{
	const struct heal_batch *b = call->batch;
	struct checked_replica store;
	const bool is_good = reply.n > 0 && take_server(s, &reply, &store) && reply.n > 0;
	for (uint32_t i = 0; i < call->count && (reply.n > 0 || !is_good); i++) {
		struct checked_key *k = &b->keys[call->keys[i]];
		struct slice answer = heal_next_elements(&reply);
		k->due &= ~rack_bit(s->rack);
		if (is_good && b->step != STEP_FILTER)
			take_replica(k, s->rack, &store, answer, b->step);
		else if (!is_good || heal_next_text(&answer).n == 0) take_failure(b, k, s->rack);
	}
}

static void take_put(const struct batch_call *call, const struct heal_server *s, struct slice reply)
{
	for (uint32_t i = 0; i < call->count; i++) {
		struct checked_key *k = &call->batch->keys[call->keys[i]];
		const struct slice result = reply.n > 0 ? resp_next_value(&reply) : SLICE(":0\r\n");
		if (resp_text(result).p != NULL)
			heal_warn(s, "refuses to store a key", resp_text(result));
		k->is_written = slice_eq(result, SLICE(":1\r\n"));
		k->is_ours |= k->is_written;
		if (k->is_written) strcpy(k->replicas[s->rack].state, (char[]){ OUR_STATE, '\0' });
		heal_count(s->healer, s->rack, POOL_healed_keys, k->is_written);
		end_copy(k);
	}
}

static uint32_t call_keys_max(const struct healer *h)
{
	return h->call_keys_max != 0 ? h->call_keys_max : CALL_KEYS_MAX;
}

static void adapt_call_size(struct healer *h, uint64_t step_us)
{
	const uint32_t keys =
	    step_us > SLOW_STEP_US ? call_keys_max(h) / 2 : call_keys_max(h) + CALL_KEYS_MIN;
	h->call_keys_max = keys < CALL_KEYS_MIN ? CALL_KEYS_MIN : keys < CALL_KEYS_MAX ? keys : 0;
}

static uint64_t later(uint64_t a_us, uint64_t b_us)
{
	return a_us > b_us ? a_us : b_us;
}

/* Healing pauses between its requests to a server. Extend that pause by the time that `s` has spent
 * working on our request. Time on the network does not count as work, and neither does time spent
 * queued behind our previous request. */
static void spare_server(const struct heal_batch *b, struct heal_server *s)
{
	const uint64_t now_us = core_now(b->healer->core);
	const uint64_t began_us = later(b->asked_us + s->fastest_poll_us, s->worked_us);
	uint64_t work_us = later(now_us, began_us) - began_us;
	if (work_us > SLOW_STEP_US) work_us = SLOW_STEP_US;
	s->worked_us = now_us;
	s->spared_us = later(s->spared_us, now_us) +
		       work_us * (b->task.job == JOB_COMPARE ? COMPARE_PAUSES : 1);
}

static void on_reply(void *ctx, const struct heal_reply *reply)
{
	struct batch_call *call = ctx;
	struct heal_batch *b = call->batch;
	struct healer *h = b->healer;
	const struct slice elements = reply->is_good ? resp_elements(reply->bytes) : SLICE("");
	if (b->era == h->era && b->step == STEP_PUT) take_put(call, reply->server, elements);
	else if (b->era == h->era && b->step != STEP_DONE)
		take_check(call, reply->server, elements);
	free(call);
	spare_server(b, reply->server);
	if (--b->pending > 0) return;
	const uint64_t step_us = core_now(h->core) - b->asked_us;
	b->busy_us += step_us;
	adapt_call_size(h, step_us);
	go_on(b);
	start_due_batches(h);
}

/* --- what the servers are asked -------------------------------------------------------------- */

static bool is_asked(const struct heal_batch *b, const struct checked_key *k, uint32_t rack)
{
	if (k->step != b->step) return false;
	if (b->step == STEP_PUT) return rack == b->task.target;
	if (b->step == STEP_READ) return rack == k->source;
	return b->step == STEP_DONE ? ((k->settled | k->reported) & rack_bit(rack)) != 0
				    : (k->due & rack_bit(rack)) != 0;
}

/* Append the arguments that come before the keys. Returns the script for the batch's step. */
static const char *put_first_args(const struct heal_batch *b, const struct heal_server *s,
				  struct heal_args *args)
{
	const struct healer *h = b->healer;
	if (b->step == STEP_DONE) return lua_heal_clear;
	if (b->step == STEP_PUT) {
		heal_arg(args, slice_of(s->facts.run_id));
		heal_arg(args, slice_of(b->rest_us == 0 ? "1" : ""));
		return lua_heal_put;
	}
	heal_arg(args, slice_of(b->step == STEP_FILTER				? "exists"
				: b->step == STEP_READ				? "dump"
				: b->rests > (b->task.source != HEAL_NO_SOURCE) ? "deep"
				: b->task.job == JOB_COMPARE			? "used"
										: "state"));
	heal_arg_number(args,
			b->rest_us != 0 ? (core_now(h->core) - b->rest_us) / 1000 : UINT32_MAX);
	heal_arg_number(args, h->rack_count);
	RACKS_FOREACH (rack, h->all) heal_arg(args, slice_of(h->racks[rack].name));
	return lua_heal_check;
}

static void put_key(const struct heal_batch *b, const struct checked_key *k, uint32_t rack,
		    struct heal_args *args)
{
	const struct checked_replica *c = &k->replicas[rack];
	if (b->step == STEP_DONE) {
		struct slice hints = scratch_slice(&c->hints), hint;
		for (uint32_t named; key_next_hint(b->healer, &hints, &named, &hint);)
			if (named == b->task.target)
				heal_arg_clear(args, b->healer,
					       k->settled & rack_bit(rack) ? "note" : "report",
					       named, scratch_slice(&k->name), hint);
		return;
	}
	heal_arg(args, scratch_slice(&k->name));
	heal_arg(args, b->step == STEP_PUT && k->is_busy ? SLICE("*") : slice_of(c->state));
	if (b->step != STEP_PUT) return;
	heal_arg(args, slice_of(b->healer->racks[k->source].name));
	heal_arg(args, scratch_slice(&k->dump));
	heal_arg(args, slice_of(k->ttl));
}

static void ask_server(struct heal_batch *b, struct heal_server *s)
{
	struct batch_call *call = NULL;
	struct heal_args args = { 0 };
	const char *script = NULL;
	KEYS_FOREACH(k, b)
	{
		if (k->replicas[s->rack].server != s || !is_asked(b, k, s->rack)) continue;
		if (call == NULL) {
			call = xcalloc(1, sizeof(*call) + b->count * sizeof(call->keys[0]));
			call->batch = b;
			script = put_first_args(b, s, &args);
		}
		call->keys[call->count++] = (uint32_t)(k - b->keys);
		put_key(b, k, s->rack, &args);
		/* The remaining keys go into the next request. */
		if (call->count == call_keys_max(b->healer) && b->step != STEP_DONE) break;
	}
	if (call == NULL) return;
	b->pending++;
	heal_call(s, script, &args, on_reply, call);
}

static void ask_servers(struct heal_batch *b, enum key_step step)
{
	b->step = step;
	b->asked_us = core_now(b->healer->core);
	KEYS_FOREACH(k, b)
	{
		RACKS_FOREACH (rack, step != STEP_DONE ? b->healer->all : 0)
			if (is_asked(b, k, rack) && !heal_server_is_ready(k->replicas[rack].server))
				take_failure(b, k, rack);
	}
	for (struct heal_server *s = b->healer->servers; s != NULL; s = s->next)
		if (s->dest != NULL) ask_server(b, s);
}

/* --- the steps ------------------------------------------------------------------------------- */

static void finish(struct heal_batch *b)
{
	struct batch_result result = { .has_gap = b->era != b->healer->era, .busy_us = b->busy_us };
	batch_done_fn *done = b->done;
	void *ctx = b->ctx;
	KEYS_FOREACH(k, b)
	{
		result.has_settled |= k->settled != 0 || k->reported != 0;
		result.has_gap |= k->is_gap;
	}
	b->healer->running--;
	batch_free(b);
	if (done != NULL) done(ctx, result);
}

static enum key_step next_step(struct heal_batch *b)
{
	enum key_step first = STEP_DONE;
	KEYS_FOREACH(k, b)
	{
		if (k->step == STEP_FILTER && k->due == 0) {
			k->step = STEP_DONE;
			if (k->changed != 0) begin_key(b, k);
		} else if (k->step == STEP_CHECK && k->due == 0) {
			if (k->is_written && k->changed & rack_bit(k->source))
				k->is_written = false;
			plan_key(b->healer, &b->task, k);
		}
		if (k->step < first) first = k->step;
	}
	return first;
}

/* If a server that `step` would use still needs a pause, start the batch's pause timer and return
 * true. A paused batch still counts as running, so no other batch starts in its place. */
static bool pauses(struct heal_batch *b, enum key_step step)
{
	const uint32_t target = rack_bit(b->task.target);
	const uint32_t asked = step == STEP_PUT ? target : step == STEP_READ ? ~target : UINT32_MAX;
	const uint64_t now_us = core_now(b->healer->core);
	uint64_t until_us = now_us;
	for (const struct heal_server *s = b->healer->servers; s != NULL; s = s->next)
		if (asked & rack_bit(s->rack)) until_us = later(until_us, s->spared_us);
	if (until_us > now_us) io_timer_set(&b->pause_timer, until_us - now_us);
	return until_us > now_us;
}

static void go_on(struct heal_batch *b)
{
	while (b->pending == 0) {
		if (b->step == STEP_DONE || b->era != b->healer->era) {
			finish(b);
			return;
		}
		const enum key_step step = next_step(b);
		if (step < STEP_REST && pauses(b, step)) return;
		if (step == STEP_REST) {
			b->healer->running--;
			b->rests++;
			b->rest_us = core_now(b->healer->core);
			io_timer_set(&b->timer, REST_US);
			return;
		}
		ask_servers(b, step);
	}
}

void heal_batch_start(struct heal_batch *b, batch_done_fn *fn, void *ctx)
{
	b->done = fn;
	b->ctx = ctx;
	b->is_due = true;
	start_due_batches(b->healer);
}

/* --- keys that a quorum has outvoted --------------------------------------------------------- */

void batches_suspect(struct healer *h, uint32_t rack, struct slice key)
{
	const struct batch_task task = { .job = JOB_SUSPECTS,
					 .target = rack,
					 .source = HEAL_NO_SOURCE,
					 .known = HEAL_NO_SOURCE };
	if (h->suspects[rack] == NULL) h->suspects[rack] = heal_batch_new(h, task);
	struct heal_batch *b = h->suspects[rack];
	KEYS_FOREACH(k, b)
	if (slice_eq(scratch_slice(&k->name), key)) return;
	if (b->count < SUSPECTS_MAX) heal_batch_add(b, key);
}

void batches_on_tick(struct healer *h)
{
	RACKS_FOREACH (rack, h->ticks % HEAL_TICKS_PER_S == 0 ? h->all : 0) {
		struct heal_batch *b = h->suspects[rack];
		h->suspects[rack] = NULL;
		if (b != NULL) heal_batch_start(b, NULL, NULL);
	}
}
