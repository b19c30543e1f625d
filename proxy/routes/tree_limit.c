/* tree_limit.c - routes that hold requests back: so many a second, so many at a time, or for so
 * long; and one that spares servers which are cold. */
#include <stdlib.h>

#include "common/base/memory.h"
#include "proxy/routes/tree_fan.h"

/* --- so many a second ---------------------------------------------------------------------- */

enum route_kind route_kind_of(const struct tree_route *t, const struct op_info *info)
{
	switch (t->base.pool->codec->group(info)) {
	case OP_GET_LIKE: return ROUTE_GETS;
	case OP_UPDATE_LIKE: return ROUTE_SETS;
	case OP_DELETE_LIKE: return ROUTE_DELETES;
	case OP_ARITHMETIC_LIKE:
	case OP_NO_GROUP: break;
	}
	return ROUTE_OTHERS;
}

/* Each request takes its share of a second, `step`. In `shared` is until when all shares so far
 * last: at most a burst ahead of now. */
bool route_rate_allows(const struct tree_route *t, const struct op_info *info, uint64_t now_us)
{
	const enum route_kind kind = route_kind_of(t, info);
	const struct route_rate *rate = &t->spec->rates[kind];
	const uint64_t step = (uint64_t)(1e9 / rate->per_s), now = now_us * 1000;
	const uint64_t ahead = (uint64_t)((rate->burst - 1) * (double)step);
	uint64_t taken = __atomic_load_n(&t->shared[kind], __ATOMIC_RELAXED), from;
	do {
		from = taken > now ? taken : now;
		if (from - now > ahead) return false;
	} while (!__atomic_compare_exchange_n(&t->shared[kind], &taken, from + step, true,
					      __ATOMIC_RELAXED, __ATOMIC_RELAXED));
	return true;
}

/* --- so many at a time --------------------------------------------------------------------- */

/* Clients have so many queues, of which each gets its turn: who sends much waits behind himself. */
enum { QUEUES = 64 };

struct turns_of {
	const struct tree_route *by;
	uint64_t server;
};

/* Requests of one worker to one server. It exists as long as there are any. */
struct turns {
	UT_hash_handle hh;
	struct turns_of of;
	uint32_t running;
	uint32_t last;	  /* queue that had its turn   */
	uint64_t waiting; /* bit i: queue i is not empty */
	struct {
		struct fan *first, **end;
	} queues[QUEUES];
};

static struct turns *turns_get(struct fan *f)
{
	struct core *core = f->core;
	const struct turns_of of = { f->by, f->server };
	struct turns *t;
	HASH_FIND(hh, core->routes.turns, &of, sizeof(of), t);
	if (t) return t;
	t = xcalloc(1, sizeof(*t));
	t->of = of;
	HASH_ADD(hh, core->routes.turns, of, sizeof(of), t);
	return t;
}

static void turns_wait(struct turns *t, struct fan *f)
{
	const uint32_t i = f->parent->lane % QUEUES;
	if (!(t->waiting >> i & 1)) t->queues[i].end = &t->queues[i].first;
	t->waiting |= 1ull << i;
	f->next_waiting = NULL;
	*t->queues[i].end = f;
	t->queues[i].end = &f->next_waiting;
}

/* The next that waits; there is one. */
static struct fan *turns_next(struct turns *t)
{
	uint32_t i = t->last;
	do i = (i + 1) % QUEUES;
	while (!(t->waiting >> i & 1));
	struct fan *f = t->queues[i].first;
	t->queues[i].first = f->next_waiting;
	if (!f->next_waiting) t->waiting &= ~(1ull << i);
	t->last = i;
	return f;
}

void turns_begin(struct fan *f)
{
	const struct ask ask = fan_question(f);
	f->server = tree_server(f->by->to[0], &ask);
	struct turns *t = turns_get(f);
	if (t->running == f->by->spec->numbers[0]) {
		/* After a reload there is a new queue, where a later request could be faster. */
		fan_hold_client(f);
		turns_wait(t, f);
		return;
	}
	t->running++;
	fan_ask(f, 0, FAN_AWAITED);
}

/* One is ready: the next may go, if its client still waits for it. */
void turns_on_answer(struct fan *f, const struct answer *a)
{
	struct core *core = f->core;
	const struct server_pool *pool = tree_pool_below(f->by->to[0])->pool;
	const uint64_t timeout_us = pool->spec->timeout_ms * 1000ull;
	struct turns *t = turns_get(f);
	const enum err late = a->err == ERR_SHUTDOWN ? ERR_SHUTDOWN : ERR_TIMEOUT;
	fan_answer(f, a);
	t->running--;
	while (t->waiting && t->running < f->by->spec->numbers[0]) {
		struct fan *next = turns_next(t);
		const uint64_t waited_us = core_now(core) - next->parent->start_us;
		if (late != ERR_SHUTDOWN && (timeout_us == 0 || waited_us < timeout_us)) {
			t->running++;
			fan_ask(next, 0, FAN_AWAITED);
			continue;
		}
		const struct answer none = { .kind = REPLY_ERROR, .err = late };
		fan_answer(next, &none);
		fan_free(next);
	}
	if (t->running > 0) return;
	HASH_DEL(core->routes.turns, t);
	free(t);
}

/* --- servers that are cold ----------------------------------------------------------------- */

static const double SHARE_MIN = 0.01; /* else nobody would learn that a server is warm */

/* What is known of the server that has the key; NULL: of none, as keys are moving. */
static uint64_t *warmth_of(const struct fan *f)
{
	if (f->server >= f->by->fixed) return NULL;
	return f->by->shared + (size_t)f->server * WARMTH_FIELDS;
}

/* Only the last reads count, so that a restart shows. Workers that write at the same time lose a
 * few of them, which does not matter. */
static void warmth_add(const struct fan *f, uint64_t *w, bool is_hit)
{
	const uint64_t reads = __atomic_add_fetch(&w[WARMTH_READS], 1, __ATOMIC_RELAXED);
	const uint64_t hits = __atomic_add_fetch(&w[WARMTH_HITS], is_hit, __ATOMIC_RELAXED);
	if ((double)reads < 2 * f->by->spec->warmth.reads + 2) return;
	__atomic_store_n(&w[WARMTH_READS], reads / 2, __ATOMIC_RELAXED);
	__atomic_store_n(&w[WARMTH_HITS], hits / 2, __ATOMIC_RELAXED);
}

/* Is the server cold, and does this read not belong to those that it gets meanwhile? */
static bool is_spared(const struct fan *f, uint64_t *w)
{
	const struct route_warmth *s = &f->by->spec->warmth;
	const double reads = (double)__atomic_load_n(&w[WARMTH_READS], __ATOMIC_RELAXED),
		     hits = (double)__atomic_load_n(&w[WARMTH_HITS], __ATOMIC_RELAXED);
	if (reads < s->reads || reads == 0) return false;
	const bool was_cold = __atomic_load_n(&w[WARMTH_IS_COLD], __ATOMIC_RELAXED);
	const bool is_cold = hits / reads < (was_cold ? s->warm_from : s->cold_below);
	if (is_cold != was_cold) __atomic_store_n(&w[WARMTH_IS_COLD], is_cold, __ATOMIC_RELAXED);
	const double share = s->least + s->step * hits / reads;
	return is_cold && (double)core_random(f->core) / (double)UINT64_MAX >=
			      (share > SHARE_MIN ? share : SHARE_MIN);
}

void slow_start_begin(struct fan *f)
{
	const struct ask ask = fan_question(f);
	f->server = tree_server(f->by->to[0], &ask);
	uint64_t *w = warmth_of(f);
	f->next = w && is_spared(f, w) ? 1 : 0;
	fan_ask(f, f->next, FAN_AWAITED);
}

void slow_start_on_answer(struct fan *f, const struct answer *a)
{
	uint64_t *w = f->next == 0 ? warmth_of(f) : NULL;
	if (w && class_of(a) != CLASS_FAILED) warmth_add(f, w, class_of(a) == CLASS_HIT);
	fan_answer(f, a);
}

/* --- for so long --------------------------------------------------------------------------- */

/* An answer that has come, and has to wait. */
struct delay {
	LIST_ENTRY(delay) all;
	struct io_timer timer;
	struct fan *fan;
};

static void delay_end(struct delay *d)
{
	struct fan *f = d->fan;
	io_timer_stop(&d->timer);
	LIST_REMOVE(d, all);
	free(d);
	fan_answer_worst(f); /* there is only one */
	fan_free(f);
}

static void delay_on_time(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	delay_end(owner);
}

/* The client cannot tell whether its request or the answer was late. If requests waited, those that
 * it sends later could come first. */
void latency_on_answer(struct fan *f, const struct answer *a)
{
	const uint32_t *ms = f->by->spec->numbers;
	const uint64_t took_us = core_now(f->core) - f->parent->start_us,
		       total_us = ms[LATENCY_TOTAL_MS] * 1000ull;
	uint64_t wait_us = (ms[LATENCY_BEFORE_MS] + ms[LATENCY_AFTER_MS]) * 1000ull;
	if (total_us > took_us + wait_us) wait_us = total_us - took_us;
	if (wait_us == 0 || f->core->routes.hurries) {
		fan_answer(f, a);
		return;
	}
	struct delay *d = xcalloc(1, sizeof(*d));
	d->fan = f;
	fan_keep(f, a);
	f->pending++; /* as if there were one more answer to come: so the fan stays */
	LIST_INSERT_HEAD(&f->core->routes.delays, d, all);
	io_timer_init(&d->timer, &f->core->loop, delay_on_time, d);
	io_timer_set(&d->timer, wait_us);
}

void route_trees_close(struct core *core)
{
	core->routes.hurries = true;
	while (!LIST_EMPTY(&core->routes.delays)) delay_end(LIST_FIRST(&core->routes.delays));
}
