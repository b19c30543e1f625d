/* outstanding_limit.c - OutstandingLimitRoute: so many requests at a time for each server. */
#include <stdlib.h>

#include "common/base/memory.h"
#include "proxy/routes/fan.h"

struct turn_request {
	uint32_t server;	  /* that has the key, or UINT32_MAX */
	uint32_t turns;		  /* that it uses: one for each key of a memcached read */
	struct fan *next_waiting; /* for a turn at the same server */
};

static struct turn_request *request_of(struct fan *f)
{
	return fan_state(f);
}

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

static struct turns *turns_find(const struct core *core, struct turns_of of)
{
	struct turns *t;
	HASH_FIND(hh, core->routes.turns, &of, sizeof(of), t);
	return t;
}

static struct turns *turns_get(struct fan *f)
{
	struct core *core = f->core;
	const struct turns_of of = { f->by, request_of(f)->server };
	struct turns *t = turns_find(core, of);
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
	request_of(f)->next_waiting = NULL;
	*t->queues[i].end = f;
	t->queues[i].end = &request_of(f)->next_waiting;
}

/* The next that waits; there is one. */
static struct fan *turns_next(struct turns *t)
{
	uint32_t i = t->last;
	do i = (i + 1) % QUEUES;
	while (!(t->waiting >> i & 1));
	struct fan *f = t->queues[i].first;
	t->queues[i].first = request_of(f)->next_waiting;
	if (!request_of(f)->next_waiting) t->waiting &= ~(1ull << i);
	t->last = i;
	return f;
}

static void turns_begin(struct fan *f)
{
	const struct ask ask = fan_question(f);
	*request_of(f) = (struct turn_request){ tree_server(f->by->to[0], &ask), .turns = 1 };
	struct turns *t = turns_get(f);
	if (t->running == f->by->spec->options.outstanding_limit.max) {
		/* After a reload there is a new queue, where a later request could be faster. */
		fan_hold_client(f);
		turns_wait(t, f);
		return;
	}
	t->running++;
	fan_ask(f, 0, FAN_AWAITED);
}

/* The keys of one server travel together if the limit has room for all of them. */
static void turns_send_leg(const struct tree_route *t, struct request *req, uint32_t child,
			   const struct route *to)
{
	const struct ask ask = { .info = req->info, .key = req->key, .view = req->view };
	const uint32_t server = tree_server(t->to[0], &ask);
	const struct turns *turns = turns_find(req->view->core, (struct turns_of){ t, server });
	if (req->key_count >
	    t->spec->options.outstanding_limit.max - (turns ? turns->running : 0)) {
		fan_send_singly(t, req);
		return;
	}
	struct fan *f = fan_new(t, req);
	*request_of(f) = (struct turn_request){ server, .turns = req->key_count };
	turns_get(f)->running += req->key_count;
	fan_ask_leg(f, child, to, f->head);
}

/* One is ready: the next may go, if its client still waits for it. */
static void turns_on_answer(struct fan *f, const struct answer *a)
{
	struct core *core = f->core;
	const struct server_pool *pool = tree_pool_below(f->by->to[0])->pool;
	const uint64_t timeout_us = pool->spec->timeout_ms * 1000ull;
	struct turns *t = turns_get(f);
	const enum err late = a->err == ERR_SHUTDOWN ? ERR_SHUTDOWN : ERR_TIMEOUT;
	fan_answer(f, a);
	t->running -= request_of(f)->turns;
	while (t->waiting && t->running < f->by->spec->options.outstanding_limit.max) {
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

const struct handle_type outstanding_limit_handle = {
	.is_up = tree_first_is_up,
	.fan_state_bytes = sizeof(struct turn_request),
	.begin = turns_begin,
	.on_answer = turns_on_answer,
	.sees_shutdown = true,
	.key_use = KEY_USE_NONE,
	.leg_child = tree_mc_read_leg_child,
	.send_leg = turns_send_leg,
};
