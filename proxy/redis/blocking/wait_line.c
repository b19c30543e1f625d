/* Decides when a key's server is asked again. */
#include "proxy/redis/blocking/wait_line.h"

#include <stdlib.h>
#include <sys/param.h>

#include "common/base/memory.h"
#include "proxy/routes/moving/dual_redis.h"

enum {
	POLL_MIN_US = 5000,
	POLL_MAX_US = 100000,
	CHECK_ROUND_US = 1000000, /* each quiet line is polled at most once in this time */
	CHECK_STEP_US = 10000, /* all workers together poll at most one quiet line in this time */
	/* When the server's tracking table is full, the server evicts a key from the table for each
	 * key that is added, and reports the evicted key as changed. Tracking those keys again
	 * would cause more evictions, in an endless loop. The sign of such an eviction is a report
	 * after which no pop finds an element. So each worker renews the tracking of at most 500
	 * such keys a second, and polls the others. */
	VAIN_STEP_US = 2000,
	VAIN_BURST_US = 1000000,
	YIELD_US = 2000,
	YIELDS_MAX = 1023,
	LONE_WINS = 16, /* a line without known rivals yields once in so many races */
	RIVALRY = 4,	/* after so many wins in a row, a line's rivals count as gone */
	UNUSED_US = 1000000,
	UNUSED_MAX = 4096,
	UNUSED_KEY_MAX_BYTES = 1024,
};

/* A count in flight. */
struct line_count {
	struct wait_line *line;
	uint64_t sent_at;
};

static struct core *core_of(const struct wait_line *l)
{
	return &l->all->worker->core;
}

static void line_add_metric(const struct wait_line *l, enum pool_metric m)
{
	struct pool_slot *slot = l->all->worker->slots[l->sender.listener];
	if (slot) metric_add(&slot->m[m], 1);
}

/* --- the end of the loop iteration --------------------------------------------------------- */

static void lines_on_turn_end(struct frame *f, struct request *req, const struct answer *a)
{
	struct wait_lines *all = f->owner;
	(void)a;
	request_drop(&all->worker->core, req);
	all->is_scheduled = false;
	all->is_running = true;
	all->run(all);
	all->is_running = false;
}

/* To get a callback at the end of the loop iteration, create a dummy request and fail it with
 * request_fail_later(). The event loop already delivers such failures at the end of each iteration,
 * so the loop needs no extra code for waiting clients. */
void wait_lines_schedule(struct wait_lines *all)
{
	struct core *core = &all->worker->core;
	const struct frame bottom = { .reply = lines_on_turn_end, .owner = all };
	if (all->is_scheduled) return;
	all->is_scheduled = true;
	request_fail_later(
	    core, request_new_own(core, &resp_command_at(RESP_PING)->op, bottom, SLICE("")),
	    ERR_NO_SERVER, NULL);
}

void wait_line_mark_due(struct wait_line *l)
{
	if (l->is_due || TAILQ_EMPTY(&l->places)) return;
	l->is_due = true;
	l->refs++;
	TAILQ_INSERT_TAIL(&l->all->due, l, due);
	if (!l->all->is_running) wait_lines_schedule(l->all);
}

struct wait_line *wait_lines_next_due(struct wait_lines *all)
{
	struct wait_line *l = TAILQ_FIRST(&all->due);
	if (!l) return NULL;
	TAILQ_REMOVE(&all->due, l, due);
	l->is_due = false;
	return l;
}

/* --- what is known ------------------------------------------------------------------------- */

static void line_on_change(struct wait_line *l, uint64_t at)
{
	if (!wait_line_may_have(l)) l->filled_at = at;
	if (at > l->changed_at) l->changed_at = at;
	wait_line_mark_due(l);
}

static void line_on_change_now(struct wait_line *l)
{
	line_on_change(l, wait_lines_tick(l->all));
}

static void line_begin_race(struct wait_line *l)
{
	l->is_racing = true;
	l->is_yielding = l->yields_left > 0;
	/* The time is random, or else the same line would win whenever several yield. */
	if (l->is_yielding)
		io_timer_set(&l->poll, YIELD_US - core_random(core_of(l)) % (YIELD_US / 2));
}

static void line_end_race(struct wait_line *l, bool has_won)
{
	if (!l->is_racing) return;
	l->is_racing = l->is_yielding = false;
	if (!has_won) {
		l->yields_left -= l->yields_left > 0;
		return;
	}
	if (l->yields_left > 0) l->yield_count /= 2;
	else if (l->yield_count > 0 || l->rivalry > 0 || ++l->lone_wins % LONE_WINS == 0)
		l->yield_count = MIN(2 * l->yield_count + 1, YIELDS_MAX);
	l->yields_left = l->yield_count;
	l->rivalry -= l->rivalry > 0;
}

void wait_line_on_own_push(struct wait_line *l, bool has_won)
{
	if (!has_won) l->rivalry = RIVALRY;
	else if (l->rivalry > 0) l->rivalry--;
}

void wait_line_on_element(struct wait_line *l, uint64_t sent_at)
{
	line_end_race(l, true);
	line_on_change(l, sent_at);
	l->has_served = true;
	l->poll_us = POLL_MIN_US;
	if (!wait_line_may_have(l)) return;
	l->last_pop_hit = true;
	/* If the key cannot be counted, assume two more elements for each one found. The number of
	 * pops then doubles with each round trip. */
	if (!l->can_count) l->backlog += 2;
}

/* True if the server is running a slow script. Redis keeps its blocked clients waiting meanwhile,
 * and so does the proxy. */
static bool is_busy(const struct answer *a)
{
	return !a->err && slice_begins(a->bytes, SLICE("-BUSY "));
}

static bool must_try_again(const struct answer *a)
{
	return answer_says_try_again(a->err, a->bytes) || a->err == ERR_QUEUE_FULL || is_busy(a);
}

static bool is_other_type(const struct answer *a)
{
	return !a->err && slice_begins(a->bytes, SLICE("-WRONGTYPE "));
}

bool wait_answer_is_nothing(const struct answer *a)
{
	return a->err || must_try_again(a) || resp_is_nil(a->bytes) ||
	       slice_eq(a->bytes, SLICE(RESP_EMPTY_ARRAY));
}

/* Learn the key's server from an answer. The server that has answered "empty" will also get the
 * next push to the key, so it is the right server to track the key. That holds even while the key
 * is moving. */
static void line_learn_dest(struct wait_line *l, const struct request *req, const struct answer *a)
{
	if (!req || req->view != core_of(l)->view || req->pool->spec->distribution == RING_RANDOM)
		return;
	l->route = req->pool->root;
	if (!l->dest || l->dest->server->spec->ring_name != a->server)
		l->dest = wait_request_server(req, a);
}

void wait_line_on_nothing(struct wait_line *l, uint64_t sent_at, const struct request *req,
			  const struct answer *a)
{
	wait_line_mark_due(l);
	if (sent_at < l->checked_at) return;
	l->checked_at = sent_at;
	if (!wait_line_may_have(l)) line_end_race(l, false);
	l->backlog = 0;
	l->last_pop_hit = false;
	free(l->server);
	l->server = NULL;
	const bool is_large =
	    !a->err && slice_begins(a->bytes, SLICE("-TRYAGAIN " REDIS_STILL_MOVING));
	/* In `BLPOP a b 0`, the key `a` has priority. So while `a` has elements but is still
	 * moving, the client must not pop from `b`. Once an answer neither says that `a` is still
	 * moving nor brings an element, the client may go on to `b`. So the line's clients must be
	 * reviewed. Setting `has_new_failure` triggers that review, even if nothing has failed. */
	l->has_new_failure |= l->is_large && !is_large;
	l->is_large = is_large;
	if (must_try_again(a)) {
		l->finding = LINE_DELAYED;
		l->err = err_is_not_run(a->err) || a->err == ERR_QUEUE_FULL ? a->err : ERR_MOVING;
		if (is_busy(a)) l->err = ERR_NO_ANSWER;
	} else if (a->err) {
		l->finding = LINE_FAILED;
		l->err = a->err;
		l->server = a->server ? xstrdup(a->server) : NULL;
		l->has_new_failure = true;
	} else {
		l->finding = is_other_type(a) ? LINE_OTHER_TYPE : LINE_EMPTY;
		line_learn_dest(l, req, a);
	}
}

/* --- counts -------------------------------------------------------------------------------- */

static void line_on_count(struct frame *f, struct request *req, const struct answer *a)
{
	struct line_count *count = f->owner;
	struct wait_line *l = count->line;
	int64_t elements = 0;
	l->counts--;
	if (a->err == ERR_CLOSED) {
		/* The server may have closed only this connection, so try a pop on a new one. */
		line_on_change_now(l);
	} else if (a->err || must_try_again(a) || is_other_type(a) ||
		   slice_eq(a->bytes, SLICE(":0\r\n"))) {
		wait_line_on_nothing(l, count->sent_at, req, a);
	} else if (resp_integer(a->bytes, &elements) && elements > 0) {
		if (count->sent_at > l->checked_at) l->backlog = (uint64_t)elements;
		line_on_change(l, count->sent_at);
	} else {
		/* the proxy's ACL user may not be allowed to run LLEN or ZCARD */
		l->can_count = false;
		line_on_change_now(l);
	}
	wait_request_drop(l->all->worker, req);
	free(count);
	wait_line_unref(l);
}

bool wait_line_count(struct wait_line *l, uint64_t since)
{
	if (!l->can_count) return false;
	if (l->counts > 0 && l->counted_at > since) return true;
	const struct wait_question q = { .id = (enum resp_id)l->kind->counts,
					 .argv = &l->key.name,
					 .argc = 1,
					 .key_count = 1,
					 .retry_mode = RETRY_MODE_ONE_TRY };
	struct line_count *count = xmalloc(sizeof(*count));
	*count = (struct line_count){ .line = l, .sent_at = wait_lines_tick(l->all) };
	if (wait_request_send(&l->sender, &q,
			      (struct frame){ .reply = line_on_count, .owner = count })) {
		l->counted_at = count->sent_at;
		l->counts++;
		l->refs++;
	} else {
		wait_line_on_nothing(l, count->sent_at, NULL,
				     &(struct answer){ .err = ERR_NO_POOL });
		free(count);
	}
	return true;
}

/* --- tracking and polling ------------------------------------------------------------------ */

static bool line_has_answered(const struct wait_line *l)
{
	return l->finding == LINE_EMPTY || l->finding == LINE_OTHER_TYPE;
}

bool wait_line_is_quiet(const struct wait_line *l)
{
	return !wait_line_may_have(l) && line_has_answered(l) &&
	       tracked_key_is_on(&l->key, l->dest);
}

static void line_on_track_event(struct tracked_key *key, enum track_event event)
{
	struct wait_line *l = (struct wait_line *)key;
	switch (event) {
	case TRACK_FOUND_MISSING:
	case TRACK_FOUND_PRESENT:
		l->is_polled = false;
		if (l->poll_us >= 2 * POLL_MIN_US) l->poll_us /= 2;
		/* The server tracks the key now. Check the key once more in three cases:
		 * - The key exists. It may have got an element between the last answer and the
		 *   start of tracking.
		 * - The command is XREADGROUP, whose clients must get an error if the stream is
		 *   missing.
		 * - The key is not in database 0. The tracker looks for keys only in database 0, so
		 *   its "missing" says nothing about this key. (The server still reports changes to
		 *   a key of that name in any database.) */
		if (event == TRACK_FOUND_PRESENT || l->kind->takes == RESP_XREADGROUP ||
		    l->sender.database != 0)
			line_on_change_now(l);
		break;
	case TRACK_FLUSHED:
	case TRACK_CHANGED:
		if (!TAILQ_EMPTY(&l->places)) line_add_metric(l, POOL_wait_wakeups);
		l->was_woken = true;
		if (l->kind->takes != RESP_XREAD && !wait_line_may_have(l)) line_begin_race(l);
		line_on_change_now(l);
		break;
	case TRACK_LOST:
		/* The tracking connection is lost. The shared connection that carries the pops may
		 * be broken too, although nobody has noticed yet. A pop on a broken connection has
		 * an unknown outcome, so send no pop now, and wait for the next poll. */
		l->poll_us = POLL_MIN_US;
		/* In a Redis Cluster, forget the key's server. If the key's slot is migrating away,
		 * that server would refuse each new attempt to track the key. */
		if (l->dest && l->dest->pool->slots) l->dest = NULL;
		break;
	}
	wait_line_mark_due(l);
}

static bool line_may_track(struct wait_line *l)
{
	if (!l->dest || l->needs_polls || !line_has_answered(l)) return false;
	if (!l->was_woken || l->has_served) return true;
	const uint64_t now_us = core_now(core_of(l));
	uint64_t *until_us = &l->all->vain_until_us;
	if (*until_us > now_us + VAIN_BURST_US) return false;
	*until_us = (*until_us > now_us ? *until_us : now_us) + VAIN_STEP_US;
	return true;
}

void wait_line_rest(struct wait_line *l)
{
	if (wait_line_is_quiet(l)) {
		io_timer_stop(&l->poll);
		return;
	}
	if (line_may_track(l)) {
		trackers_add_key(&l->all->trackers, l->dest, &l->key);
		l->was_woken = l->has_served = false;
	}
	if (l->pops + l->counts == 0 && !io_timer_armed(&l->poll))
		io_timer_set(&l->poll, l->poll_us);
}

/* Polls the key, with a count if possible. If the server stalls, a pop could lose an element, but a
 * count cannot. */
static void line_ask_again(struct wait_line *l)
{
	if (wait_line_may_have(l) || l->pops + l->counts > 0) return;
	line_add_metric(l, POOL_wait_polls);
	if (!wait_line_count(l, 0)) line_on_change_now(l);
}

static void line_on_poll(int fd, short what, void *owner)
{
	struct wait_line *l = owner;
	(void)fd, (void)what;
	if (l->is_yielding) wait_line_mark_due(l);
	l->is_yielding = false;
	if (wait_line_may_have(l)) return;
	l->poll_us = l->poll_us * 2 < POLL_MAX_US ? l->poll_us * 2 : POLL_MAX_US;
	l->is_polled = l->key.state != TRACK_ON;
	line_ask_again(l);
}

static void lines_set_check(struct wait_lines *all)
{
	const uint64_t share_us = CHECK_ROUND_US / all->awaited_count;
	const uint64_t step_us = (uint64_t)CHECK_STEP_US * all->worker->shared->threads;
	io_timer_set(&all->check, share_us > step_us ? share_us : step_us);
}

static void lines_on_check(int fd, short what, void *owner)
{
	struct wait_lines *all = owner;
	struct wait_line *l = TAILQ_FIRST(&all->awaited);
	(void)fd, (void)what;
	if (!l) return;
	TAILQ_REMOVE(&all->awaited, l, entry);
	TAILQ_INSERT_TAIL(&all->awaited, l, entry);
	lines_set_check(all);
	if (wait_line_is_quiet(l)) line_ask_again(l);
}

/* --- making and freeing -------------------------------------------------------------------- */

static struct wait_line *line_new(struct wait_lines *all, const struct wait_command *command,
				  struct slice key)
{
	const struct slice name = scratch_slice(&all->name);
	struct wait_line *l = xcalloc(1, sizeof(*l) + name.n + key.n);
	char *key_text = mempcpy(l->text, name.p, name.n);
	memcpy(key_text, key.p, key.n);
	l->key.name = (struct slice){ key_text, key.n };
	l->key.on_event = line_on_track_event;
	l->all = all;
	l->kind = command->kind;
	l->can_count = command->kind->counts != RESP_COUNT;
	l->needs_polls = wait_command_needs_polls(command);
	l->changed_at = l->filled_at = wait_lines_tick(all);
	TAILQ_INIT(&l->places);
	io_timer_init(&l->poll, &all->worker->core.loop, line_on_poll, l);
	HASH_ADD_KEYPTR(hh, all->by_name, l->text, name.n, l);
	return l;
}

static void line_free(struct wait_line *l)
{
	tracked_key_forget(&l->key);
	HASH_DELETE(hh, l->all->by_name, l);
	free(l->server);
	free(l);
}

static void lines_free_oldest_unused(struct wait_lines *all)
{
	struct wait_line *l = TAILQ_FIRST(&all->unused);
	TAILQ_REMOVE(&all->unused, l, entry);
	all->unused_count--;
	line_free(l);
}

static void lines_on_sweep(int fd, short what, void *owner)
{
	struct wait_lines *all = owner;
	const uint64_t now_us = core_now(&all->worker->core);
	(void)fd, (void)what;
	while (all->unused_count > 0 &&
	       TAILQ_FIRST(&all->unused)->unused_since_us + UNUSED_US <= now_us)
		lines_free_oldest_unused(all);
	if (all->unused_count > 0) io_timer_set(&all->sweep, UNUSED_US);
}

void wait_line_unref(struct wait_line *l)
{
	struct wait_lines *all = l->all;
	if (--l->refs > 0) return;
	/* Normally an unused line is kept for reuse. Free it at once if the key's name is long, or
	 * if an XREAD has returned entries. After such an XREAD the client waits with a newer id,
	 * which needs a different line. */
	if ((l->kind->takes == RESP_XREAD && l->last_pop_hit) ||
	    l->key.name.n > UNUSED_KEY_MAX_BYTES) {
		line_free(l);
		return;
	}
	l->unused_since_us = core_now(core_of(l));
	TAILQ_INSERT_TAIL(&all->unused, l, entry);
	if (++all->unused_count > UNUSED_MAX) lines_free_oldest_unused(all);
	if (!io_timer_armed(&all->sweep)) io_timer_set(&all->sweep, UNUSED_US);
}

void wait_line_join(struct wait_lines *all, const struct wait_sender *by,
		    const struct wait_command *command, uint32_t i, struct wait_place *place)
{
	struct wait_line *l = NULL;
	scratch_clear(&all->name);
	scratch_put(&all->name, &by->listener, sizeof(by->listener));
	scratch_put(&all->name, &by->database, sizeof(by->database));
	wait_command_put_interest(command, i, &all->name);
	HASH_FIND(hh, all->by_name, all->name.p, all->name.n, l);
	if (!l) {
		l = line_new(all, command, wait_command_key(command, i));
	} else if (l->refs == 0) {
		TAILQ_REMOVE(&all->unused, l, entry);
		all->unused_count--;
	}
	scratch_trim(&all->name, BUF_READ);
	if (TAILQ_EMPTY(&l->places)) {
		l->poll_us = POLL_MIN_US;
		TAILQ_INSERT_TAIL(&all->awaited, l, entry);
		all->awaited_count++;
		if (!io_timer_armed(&all->check)) lines_set_check(all);
	}
	l->refs++;
	l->sender = *by;
	place->line = l;
	TAILQ_INSERT_TAIL(&l->places, place, entry);
}

void wait_line_leave(struct wait_place *place)
{
	struct wait_line *l = place->line;
	TAILQ_REMOVE(&l->places, place, entry);
	if (!TAILQ_EMPTY(&l->places)) {
		/* The next clients may have been waiting for this client to be served first. */
		if (wait_line_may_have(l)) wait_line_mark_due(l);
		return;
	}
	TAILQ_REMOVE(&l->all->awaited, l, entry);
	l->all->awaited_count--;
	io_timer_stop(&l->poll);
}

void wait_lines_init(struct wait_lines *all, struct worker *w, void (*run)(struct wait_lines *all))
{
	*all = (struct wait_lines){ .worker = w, .run = run };
	TAILQ_INIT(&all->due);
	TAILQ_INIT(&all->awaited);
	TAILQ_INIT(&all->unused);
	io_timer_init(&all->check, &w->core.loop, lines_on_check, all);
	io_timer_init(&all->sweep, &w->core.loop, lines_on_sweep, all);
}

void wait_lines_fini(struct wait_lines *all)
{
	while (all->unused_count > 0) lines_free_oldest_unused(all);
	trackers_close(&all->trackers);
	io_timer_stop(&all->check);
	io_timer_stop(&all->sweep);
	scratch_fini(&all->name);
}

void wait_lines_adopt(struct wait_lines *all)
{
	trackers_adopt(&all->trackers, all->worker->core.view);
	for (struct wait_line *l = all->by_name; l; l = l->hh.next) {
		if (l->dest && l->route == worker_entry(all->worker, l->sender.listener)) continue;
		l->dest = NULL;
		l->backlog = 0;
		l->poll_us = POLL_MIN_US;
		io_timer_stop(&l->poll);
		wait_line_mark_due(l);
	}
}
