#include "proxy/redis/blocking.h"

#include <math.h>
#include <stdlib.h>
#include <xxhash.h>

#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/proto/redis/codec_resp.h"
#include "proxy/redis/prefix.h"
#include "proxy/routes/multi.h"
#include "proxy/session/replies.h"
#include "proxy/stats/owed_pops.h"

enum {
	PAUSE_MIN_US = 5000,
	PAUSE_MAX_US = 100000,
	TIMEOUT_TEXT_MAX = 64,
	PUT_BACK_US = 100000,
	PUT_BACK_TRIES = 600, /* a minute */
	STREAM_ID_MAX = 41,   /* two numbers of 64 bits, and a '-' */
	KEY_SHOWN_MAX = 100,  /* bytes of a key in the log */
};

enum wait_form {
	WAIT_POP, /* BLPOP key ... seconds: LPOP key for each key, one after the other            */
	WAIT_MPOP,    /* BLMPOP seconds keys key ... LEFT: LMPOP 1 key LEFT for each, as above    */
	WAIT_MOVE,    /* BLMOVE from to LEFT LEFT seconds: the same without the seconds    */
	WAIT_STREAMS, /* XREAD BLOCK ms STREAMS key ... id ...: the same without BLOCK ms */
};

struct wait_kind {
	uint16_t id;	/* the client's command ...                                        */
	uint16_t takes; /* ... what servers are asked instead ...                          */
	uint16_t gives; /* ... and what puts an element back; RESP_COUNT: none was taken    */
	uint8_t form;	/* enum wait_form */
};

/* clang-format off */
static const struct wait_kind kinds[] = {
	{ RESP_BLPOP,            RESP_LPOP,       RESP_LPUSH, WAIT_POP },
	{ RESP_BRPOP,            RESP_RPOP,       RESP_RPUSH, WAIT_POP },
	{ RESP_BZPOPMIN,         RESP_ZPOPMIN,    RESP_ZADD,  WAIT_POP },
	{ RESP_BZPOPMAX,         RESP_ZPOPMAX,    RESP_ZADD,  WAIT_POP },
	{ RESP_BLMPOP,           RESP_LMPOP,      RESP_LPUSH, WAIT_MPOP }, /* RIGHT: RPUSH */
	{ RESP_BZMPOP,           RESP_ZMPOP,      RESP_ZADD,  WAIT_MPOP },
	{ RESP_BLMOVE,           RESP_LMOVE,      RESP_COUNT, WAIT_MOVE },
	{ RESP_BRPOPLPUSH,       RESP_RPOPLPUSH,  RESP_COUNT, WAIT_MOVE },
	{ RESP_XREAD_BLOCK,      RESP_XREAD,      RESP_COUNT, WAIT_STREAMS },
	{ RESP_XREADGROUP_BLOCK, RESP_XREADGROUP, RESP_COUNT, WAIT_STREAMS },
};
/* clang-format on */

/* A client's command that waits. Its name and what says how long are not among its arguments. */
struct wait_order {
	const struct wait_kind *kind;
	const struct command *cmd;
	uint32_t timeout_at,
	    timeout_args; /* where cmd->argv says how long, and in how many words */
	uint32_t argc;
};

static struct slice order_arg(const struct wait_order *o, uint32_t i)
{
	i++;
	return o->cmd->argv[i < o->timeout_at ? i : i + o->timeout_args];
}

struct waiter {
	TAILQ_ENTRY(waiter) entry;
	struct wait_line *line;
	struct client_conn *client;
	struct request *req; /* its place among the client's replies; without a view */
	uint64_t until_us;   /* 0: for ever */
	bool has_waited;     /* servers have been asked for it, and had nothing */
	bool joined_late;    /* in the middle of a round */
};

struct wait_line {
	LIST_ENTRY(wait_line) entry;
	struct worker *worker;
	const struct wait_kind *kind;
	TAILQ_HEAD(, waiter) waiters;
	struct io_timer timer; /* between two rounds */
	uint32_t pause_us;
	uint32_t at;	 /* the key that is asked about, if they are asked one by one */
	uint32_t latest; /* ids that are still '$': their newest entries are asked for first  */
	uint32_t failed; /* how many could not be asked, in this round                */
	uint32_t owed;	 /* answers that did not come in time, and may bring elements */
	bool asking;
	/* Why some keys could not be looked at in this round: they move, or their primary changes.
	 * ERR_NONE: all could. */
	enum err delay;
	uint8_t resp;
	uint16_t listener;
	uint32_t first_key, key_count; /* argv[first_key] and those behind it */
	uint32_t argc;
	struct slice argv[]; /* order_arg() */
};

/* Are all keys asked about at once? */
static bool is_whole(const struct wait_line *l)
{
	return l->kind->gives == RESP_COUNT;
}

static uint32_t rounds(const struct wait_line *l)
{
	return is_whole(l) ? 1 : l->key_count;
}

static struct slice line_key(const struct wait_line *l)
{
	return l->argv[l->first_key + l->at];
}

/* XREAD only reads. All others take elements from their keys. */
static bool is_pop(const struct wait_line *l)
{
	return l->kind->takes != RESP_XREAD;
}

/* How many keys, from line_key() on, one pop takes elements from. */
static uint32_t popped_key_count(const struct wait_line *l)
{
	return l->kind->form == WAIT_STREAMS ? l->key_count : 1;
}

/* --- lines --------------------------------------------------------------------------------- */

static void line_on_timer(int fd, short what, void *owner);

static bool is_latest(struct slice id)
{
	return id.n == 1 && id.p[0] == '$';
}

/* Readers that say '$' share no line: each means the newest entry of the moment when it asked. */
static bool line_fits(const struct wait_line *l, const struct client_conn *c,
		      const struct wait_order *o)
{
	bool streams = o->kind->takes == RESP_XREAD;
	bool same = l->kind == o->kind && l->listener == c->listener &&
		    l->resp == c->session.resp && l->argc == o->argc;
	for (uint32_t i = 0; same && i < l->argc; i++)
		same = slice_eq(l->argv[i], order_arg(o, i)) && !(streams && is_latest(l->argv[i]));
	return same;
}

/* By the first key. */
static uint32_t line_bucket(struct slice key)
{
	return (uint32_t)(XXH3_64bits(key.p, key.n) % LINE_BUCKETS);
}

static struct wait_line *line_new(struct client_conn *c, const struct wait_order *o)
{
	struct worker *w = c->worker;
	size_t size = sizeof(struct wait_line) + o->argc * sizeof(struct slice);
	for (uint32_t i = 0; i < o->argc; i++) size += order_arg(o, i).n + STREAM_ID_MAX;
	struct wait_line *l = xcalloc(1, size);
	l->worker = w;
	l->kind = o->kind;
	l->listener = c->listener;
	l->resp = c->session.resp;
	l->argc = o->argc;
	l->first_key =
	    o->cmd->first_key - 1 - (o->cmd->first_key > o->timeout_at ? o->timeout_args : 0);
	l->key_count = o->cmd->key_count;
	l->pause_us = PAUSE_MIN_US;
	char *text = (char *)(l->argv + l->argc);
	for (uint32_t i = 0; i < l->argc; i++) {
		struct slice s = order_arg(o, i);
		l->argv[i] = (struct slice){ text, s.n };
		text = (char *)mempcpy(text, s.p, s.n) + STREAM_ID_MAX; /* '$' becomes an id */
		if (o->kind->takes == RESP_XREAD && i >= l->first_key + l->key_count)
			l->latest += is_latest(s);
	}
	TAILQ_INIT(&l->waiters);
	io_timer_init(&l->timer, &w->core.loop, line_on_timer, l);
	LIST_INSERT_HEAD(&w->waits.lines[line_bucket(o->cmd->key)], l, entry);
	return l;
}

/* Nobody waits any more, and no answer is to come, or only a late one. */
static bool line_is_over(struct wait_line *l)
{
	if (l->asking || !TAILQ_EMPTY(&l->waiters)) return false;
	io_timer_stop(&l->timer);
	if (l->owed > 0) return true;
	LIST_REMOVE(l, entry);
	free(l);
	return true;
}

/* --- clients ------------------------------------------------------------------------------- */

static void waiter_free(struct waiter *x)
{
	TAILQ_REMOVE(&x->line->waiters, x, entry);
	x->client->waiter = NULL;
	x->client->holds &= (uint8_t)~HOLD_BLOCKED;
	free(x);
}

/* `by`: the request that has brought the answer, or NULL. */
static void waiter_tell(struct waiter *x, const struct request *by, const struct answer *a)
{
	struct client_conn *c = x->client;
	struct core *core = &c->worker->core;
	struct request *req = x->req;
	const struct route *entry = worker_entry(c->worker, c->listener);
	waiter_free(x);
	/* The pool was removed, or its listener now has one of memcached. */
	if (!by && (!entry || entry->pool->codec->protocol != PROTOCOL_REDIS)) {
		client_close(c);
		return;
	}
	req->pool = by ? by->pool : entry->pool;
	req->view = by ? by->view : core->view;
	req->view->refs++;
	req->start_us = core_now(core); /* waiting is not slow */
	client_tell_keys(req, by ? by->info->id : req->info->id, a);
}

void client_end_wait(struct client_conn *c)
{
	struct waiter *x = c->waiter;
	if (!x) return;
	struct wait_line *l = x->line;
	struct request *req = x->req, *before = req; /* it is the newest */
	while (before->client_next != req) before = before->client_next;
	before->client_next = req->client_next;
	c->last = before == req ? NULL : before;
	c->in_flight--;
	request_drop(&c->worker->core, req);
	waiter_free(x);
	line_is_over(l);
}

/* --- asking -------------------------------------------------------------------------------- */

/* What a server is to be asked: the name, and the arguments behind it. */
struct wait_question {
	enum resp_id id;
	const struct slice *argv;
	uint32_t argc, first_key, key_count;
	uint32_t popped_count; /* it takes elements from so many of its first keys */
};

/* On whose behalf servers are asked. */
struct wait_sender {
	struct worker *worker;
	uint16_t listener;
	uint8_t resp;
	uint32_t lane;
};

/* The server of this pool that owes the answer to an earlier pop of these keys, or NULL. A server
 * that has left the pool does not count: it gets no further pop in any case. */
static const char *server_owing_pop(const struct server_pool *pool, const struct slice *keys,
				    uint32_t key_count)
{
	if (key_count == 0 || !owed_pops_exist()) return NULL;
	for (; pool; pool = pool->failover ? pool->failover->pool : NULL)
		for (const struct server_pool *p = pool; p; p = p->next)
			for (uint32_t i = 0; i < p->spec->server_count; i++)
				if (owed_pops_include(p->servers[i].id, keys, key_count))
					return p->servers[i].spec->ring_name;
	return NULL;
}

/* A request of our own. False: the pool was removed. */
static bool wait_send(const struct wait_sender *by, const struct wait_question *q,
		      struct frame bottom)
{
	struct core *core = &by->worker->core;
	const struct route *entry = worker_entry(by->worker, by->listener);
	const struct op_info *info = &resp_command_at(q->id)->op;
	if (!entry || entry != entry->pool->root || entry->pool->codec->protocol != PROTOCOL_REDIS)
		return false;
	scratch_clear(&core->text);
	resp_put_head(&core->text, '*', 1 + q->argc);
	resp_put_bulk(&core->text, slice_of(info->name));
	for (uint32_t i = 0; i < q->argc; i++) resp_put_bulk(&core->text, q->argv[i]);
	struct command cmd = { .info = info,
			       .head = scratch_slice(&core->text),
			       .key = q->argv[q->first_key],
			       .argv = q->argv,
			       .argc = q->argc,
			       .first_key = q->first_key,
			       .key_step = 1,
			       .key_count = q->key_count };
	struct request *req = request_new_own(core, info, bottom, cmd.head);
	request_enter_view(req, entry->pool, core->view);
	req->key = cmd.key;
	req->cmd = &cmd;
	req->key_count = q->key_count;
	req->lane = by->lane;
	req->keeps_dest = true;
	req->via.dialect = by->resp;
	req->via.is_poll = q->popped_count > 0;
	request_keep_key(req);
	by->worker->waits.takes++;
	const char *owing = server_owing_pop(entry->pool, &q->argv[q->first_key], q->popped_count);
	const enum err late = entry->pool->has_replicas ? ERR_NO_ANSWER : ERR_TIMEOUT;
	if (owing) request_fail_later(core, req, late, owing);
	else multi_send(core, entry, req, &cmd);
	return true;
}

static struct wait_sender line_sender(const struct wait_line *l)
{
	const struct waiter *first = TAILQ_FIRST(&l->waiters);
	return (struct wait_sender){ l->worker, l->listener, l->resp,
				     first ? first->client->id : 0 };
}

static bool line_send(struct wait_line *l, const struct wait_question *q, struct frame bottom)
{
	const struct wait_sender by = line_sender(l);
	return wait_send(&by, q, bottom);
}

static void line_on_answer(struct frame *f, struct request *req, const struct answer *a);
static void line_on_latest(struct frame *f, struct request *req, const struct answer *a);

static bool line_ask_latest(struct wait_line *l)
{
	uint32_t i = 0;
	while (!is_latest(l->argv[l->first_key + l->key_count + i])) i++;
	l->at = i;
	struct slice argv[] = { line_key(l), SLICE("+"), SLICE("-"), SLICE("COUNT"), SLICE("1") };
	struct wait_question q = { .id = RESP_XREVRANGE, .argv = argv, .argc = 5, .key_count = 1 };
	return line_send(l, &q, (struct frame){ .reply = line_on_latest, .owner = l });
}

static bool line_ask_next(struct wait_line *l)
{
	struct slice *argv = NULL;
	struct wait_question q = { .id = (enum resp_id)l->kind->takes,
				   .argv = l->argv,
				   .key_count = 1,
				   .popped_count = is_pop(l) ? popped_key_count(l) : 0 };
	switch ((enum wait_form)l->kind->form) {
	case WAIT_POP:
		q.argv = &l->argv[l->first_key + l->at];
		q.argc = 1;
		break;
	case WAIT_MPOP:
		q.argv = argv = xcalloc(1 + l->argc - l->key_count, sizeof(*argv));
		argv[0] = SLICE("1");
		argv[1] = line_key(l);
		q.argc = 2;
		q.first_key = 1;
		for (uint32_t i = l->first_key + l->key_count; i < l->argc; i++)
			argv[q.argc++] = l->argv[i];
		break;
	case WAIT_MOVE:
	case WAIT_STREAMS:
		q.argc = l->argc;
		q.first_key = l->first_key;
		q.key_count = l->key_count;
	}
	const bool sent = line_send(l, &q, (struct frame){ .reply = line_on_answer, .owner = l });
	free(argv);
	return sent;
}

static void line_ask(struct wait_line *l)
{
	io_timer_stop(&l->timer);
	l->asking = true;
	if (l->latest > 0 ? line_ask_latest(l) : line_ask_next(l)) return;
	l->asking = false;
	while (!TAILQ_EMPTY(&l->waiters))
		waiter_tell(TAILQ_FIRST(&l->waiters), NULL, &(struct answer){ .err = ERR_NO_POOL });
	line_is_over(l);
}

static void line_begin(struct wait_line *l)
{
	l->at = l->failed = 0;
	l->delay = ERR_NONE;
	line_ask(l);
}

static void waiter_give_up(struct waiter *x)
{
	struct slice nil = x->line->resp == 3 ? SLICE("_\r\n") : SLICE("*-1\r\n");
	waiter_tell(x, NULL, &(struct answer){ .bytes = nil, .kind = REPLY_MISS });
}

bool client_unblock(struct client_conn *c, bool with_error)
{
	const struct slice error = SLICE("-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n");
	struct waiter *x = c->waiter;
	if (!x) return false;
	struct wait_line *l = x->line;
	if (with_error)
		waiter_tell(x, NULL, &(struct answer){ .bytes = error, .kind = REPLY_ERROR });
	else waiter_give_up(x);
	line_is_over(l);
	return true;
}

/* Tell those whose time is over, and pause until somebody's is, or until servers are asked again.
 */
static void line_pause(struct wait_line *l)
{
	uint64_t now = core_now(&l->worker->core), us = l->pause_us;
	struct waiter *x, *next;
	TAILQ_FOREACH_SAFE (x, &l->waiters, entry, next) {
		x->has_waited |= !l->delay && l->failed == 0 && !x->joined_late;
		x->joined_late = false;
		if (x->until_us == 0) continue;
		/* There may be elements among the keys that could not be looked at. */
		if (x->until_us <= now && l->delay)
			waiter_tell(x, NULL, &(struct answer){ .err = l->delay });
		else if (x->until_us <= now) waiter_give_up(x);
		else if (x->until_us - now < us) us = x->until_us - now;
	}
	if (!line_is_over(l)) io_timer_set(&l->timer, us);
}

static void line_on_timer(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	struct wait_line *l = owner;
	l->pause_us = l->pause_us * 2 < PAUSE_MAX_US ? l->pause_us * 2 : PAUSE_MAX_US;
	line_begin(l);
}

/* --- answers ------------------------------------------------------------------------------- */

/* The ring or a primary is changing: later there will be an answer. */
static bool must_try_again(const struct answer *a)
{
	return answer_says_try_again(a->err, a->bytes);
}

static bool found_nothing(const struct answer *a)
{
	return resp_is_nil(a->bytes) || slice_eq(a->bytes, SLICE("*0\r\n"));
}

static void line_drop(struct core *core, struct request *req)
{
	worker_of(core)->waits.takes--;
	request_drop(core, req);
}

/* The request for the server, if the server may have run it without an answer; else NULL. While
 * keys move it is a flow's copy of `req`. A failure to move the key leaves nothing in doubt. */
static struct request *request_in_doubt(const struct request *req, const struct answer *a)
{
	return a->in_doubt && a->in_doubt->info == req->info ? a->in_doubt : NULL;
}

static bool may_come_late(const struct request *req)
{
	const int both = REQ_QUEUED | REQ_EXPIRED;
	return req && (req->flags & both) == both;
}

/* `late`, the request_in_doubt() of `req`, has timed out. `frame` gets its reply, or an error when
 * its connection closes, and calls line_drop(). Ends the caller's hold on `req`. */
static void await_late(struct core *core, struct request *req, struct request *late,
		       struct frame frame)
{
	late->wants_late = true;
	late->bottom = frame;
	late->top = &late->bottom;
	if (late != req) request_drop(core, req);
}

static void pool_count(const struct core *core, const struct server_pool *pool, enum pool_metric m)
{
	metric_add(&pool->stats->slots[core->index].m[m], 1);
}

static int key_shown(struct slice key)
{
	return key.n < KEY_SHOWN_MAX ? (int)key.n : KEY_SHOWN_MAX;
}

/* Elements on their way back. While keys move, or the server is away, it is tried again. */
struct put_back {
	LIST_ENTRY(put_back) entry;
	struct wait_sender by;
	struct io_timer timer;
	struct wait_question q;
	const char *pool; /* its listener may lead to another one later */
	/* Only this server (pool_server.id) may get the elements; 0: any may. Its replica may have
	 * missed the pop, and would have the elements twice. */
	uint64_t primary_id;
	uint32_t tries;
	struct slice argv[];
};

static void put_back_free(struct put_back *b)
{
	io_timer_stop(&b->timer);
	LIST_REMOVE(b, entry);
	free(b);
}

static void put_back_lose(struct put_back *b, const char *why)
{
	const struct core *core = &b->by.worker->core;
	const struct route *root = core->view ? view_pool_root(core->view, b->pool) : NULL;
	if (root) pool_count(core, root->pool, POOL_pops_lost);
	log_warn("an element of '%.*s' %s, and %s", key_shown(b->q.argv[0]), b->q.argv[0].p,
		 b->primary_id ? "may be lost: no replica confirmed its pop"
			       : "is lost: the client that it was taken for has gone",
		 why);
	put_back_free(b);
}

/* Has it not been done, and can a later try succeed? With `was_down` it may have left right behind
 * a probe, and be done twice: better than not at all. */
static bool was_not_done(const struct request *req, const struct answer *a)
{
	if (slice_begins(a->bytes, SLICE("-WRONGTYPE ")) ||
	    slice_begins(a->bytes, SLICE("-NOPERM ")))
		return false;
	if (err_is_unconfirmed(a->err) && a->err != ERR_UNCONFIRMED_READ) return false;
	return a->was_down || !request_in_doubt(req, a);
}

static void on_put_back(struct frame *f, struct request *req, const struct answer *a)
{
	struct put_back *b = f->owner;
	struct core *core = &b->by.worker->core;
	struct request *doubt = request_in_doubt(req, a);
	if (may_come_late(doubt)) {
		await_late(core, req, doubt, *f);
		return;
	}
	if (a->err == ERR_UNCONFIRMED && !b->primary_id)
		log_warn("an element of '%.*s' was put back, but no replica confirmed that",
			 key_shown(b->q.argv[0]), b->q.argv[0].p);
	if (a->err == ERR_UNCONFIRMED || (!a->err && a->kind != REPLY_ERROR)) {
		pool_count(core, req->pool, POOL_put_back);
		put_back_free(b);
	} else if (was_not_done(req, a) && ++b->tries < PUT_BACK_TRIES) {
		b->by.worker->waits.takes++; /* until it is sent again */
		io_timer_set(&b->timer, PUT_BACK_US);
	} else {
		put_back_lose(b, doubt ? "its server did not confirm that it took it back"
				       : "its server did not take it back");
	}
	line_drop(core, req);
}

static bool pool_has_primary(const struct server_pool *pool, uint64_t id)
{
	for (uint32_t i = 0; i < pool->spec->server_count; i++)
		if (pool->servers[i].id == id) return true;
	return (pool->next && pool_has_primary(pool->next, id)) ||
	       (pool->failover && pool_has_primary(pool->failover->pool, id));
}

static void put_back_send(struct put_back *b)
{
	const struct route *entry = worker_entry(b->by.worker, b->by.listener);
	if (entry && b->primary_id && !pool_has_primary(entry->pool, b->primary_id))
		put_back_lose(b, "its server has another primary");
	else if (!entry || strcmp(entry->pool->spec->name, b->pool) != 0 ||
		 !wait_send(&b->by, &b->q, (struct frame){ .reply = on_put_back, .owner = b }))
		put_back_lose(b, b->primary_id ? "its pool is gone" : "so has its pool");
}

static void put_back_on_timer(int fd, short what, void *owner)
{
	struct put_back *b = owner;
	struct worker *w = b->by.worker;
	(void)fd, (void)what;
	put_back_send(b);
	w->waits.takes--;
}

void waits_close(struct worker *w)
{
	while (!LIST_EMPTY(&w->waits.put_backs)) {
		w->waits.takes--;
		put_back_lose(LIST_FIRST(&w->waits.put_backs), "the proxy ends");
	}
}

/* `q` and what it points to are copied. */
static void put_back_new(const struct wait_line *l, const char *pool, const struct wait_question *q,
			 uint64_t primary_id)
{
	size_t bytes = strlen(pool) + 1;
	for (uint32_t i = 0; i < q->argc; i++) bytes += q->argv[i].n;
	struct put_back *b = xcalloc(1, sizeof(*b) + q->argc * sizeof(b->argv[0]) + bytes);
	char *text = (char *)(b->argv + q->argc);
	b->by = line_sender(l);
	b->q = *q;
	b->primary_id = primary_id;
	b->q.argv = b->argv;
	for (uint32_t i = 0; i < q->argc; i++) {
		b->argv[i] = (struct slice){ text, q->argv[i].n };
		text = mempcpy(text, q->argv[i].p, q->argv[i].n);
	}
	b->pool = strcpy(text, pool);
	io_timer_init(&b->timer, &l->worker->core.loop, put_back_on_timer, b);
	LIST_INSERT_HEAD(&l->worker->waits.put_backs, b, entry);
	put_back_send(b);
}

/* The array that `s` begins with, without its head. Returns how many values it has. */
static uint64_t enter_array(struct slice *s)
{
	size_t head = 0;
	uint64_t count = 0;
	resp_array(*s, &head, &count);
	*s = (struct slice){ s->p + head, s->n - head };
	return count;
}

/* Of a bulk or, with RESP3, a double. */
static struct slice text_of(struct slice value)
{
	return value.n > 0 && value.p[0] == ',' ? (struct slice){ value.p + 1, value.n - 3 }
						: resp_text(value);
}

/* Nobody is left whom it could be given to. Elements go back in the reverse order.
 * `primary_id`: see struct put_back. */
static void put_back(struct wait_line *l, const struct request *req, struct slice reply,
		     uint64_t primary_id)
{
	uint64_t count = 1;
	if (is_whole(l)) {
		/* The element stays in BLMOVE's destination, or among the group's pending entries.
		 */
		if (is_pop(l)) pool_count(&l->worker->core, req->pool, POOL_pops_lost);
		return;
	}
	struct wait_question q = { .id = (enum resp_id)l->kind->gives, .key_count = 1 };
	bool scores = q.id == RESP_ZADD;
	if (l->kind->form == WAIT_MPOP) {
		enter_array(&reply);
		resp_next_value(&reply); /* the key */
		count = enter_array(&reply);
		if (!scores && resp_is(l->argv[l->first_key + l->key_count], "right"))
			q.id = RESP_RPUSH;
	}
	struct slice *argv = xcalloc(1 + 2 * count, sizeof(*argv));
	argv[0] = req->key;
	for (uint64_t i = count; i-- > 0;) {
		struct slice element = resp_next_value(&reply);
		if (!scores) {
			argv[1 + i] = resp_text(element);
			continue;
		}
		enter_array(&element); /* ZADD wants the score first */
		argv[2 + 2 * i] = resp_text(resp_next_value(&element));
		argv[1 + 2 * i] = text_of(element);
	}
	q.argv = argv;
	q.argc = (uint32_t)(1 + count * (1 + scores));
	put_back_new(l, req->pool->spec->name, &q, primary_id);
	free(argv);
}

/* As the command that waits has it: with the key in front. */
static void give(struct wait_line *l, struct waiter *x, const struct request *by,
		 const struct answer *a)
{
	struct core *core = &l->worker->core;
	struct slice rest = a->bytes;
	struct outq reply = { 0 };
	size_t head;
	uint64_t count = 1;
	if (l->kind->form != WAIT_POP) {
		waiter_tell(x, by, a);
		return;
	}
	if (resp_array(rest, &head, &count)) rest = (struct slice){ rest.p + head, rest.n - head };
	scratch_clear(&core->text);
	resp_put_head(&core->text, '*', 1 + count);
	const size_t prefix_bytes = x->req->prefix_bytes;
	resp_put_bulk(&core->text,
		      (struct slice){ by->key.p + prefix_bytes, by->key.n - prefix_bytes });
	outq_put(&core->bufs, &reply, NULL, scratch_slice(&core->text), core->text.n);
	outq_put(&core->bufs, &reply, a->buf, rest, rest.n);
	waiter_tell(x, by,
		    &(struct answer){ .chain = &reply, .kind = REPLY_HIT, .server = a->server });
	outq_clear(&core->bufs, &reply);
}

/* An element that was taken. */
static void hand_over(struct wait_line *l, const struct request *req, const struct answer *a)
{
	struct waiter *first = TAILQ_FIRST(&l->waiters);
	if (first) give(l, first, req, a);
	else put_back(l, req, a->bytes, 0);
}

static void count_lost_pop(const struct wait_line *l, const struct request *req,
			   const struct answer *a)
{
	pool_count(&l->worker->core, req->pool, POOL_pops_lost);
	log_warn("an element of '%.*s' may be lost: server %s did not answer a pop: %s",
		 key_shown(req->key), req->key.p, a->server, err_text(a->err));
}

/* The pool_server.id of the server that gave an answer, or 0. The pointers are compared: servers of
 * other pools may have the same name. */
static uint64_t server_id_of(const struct snapshot_view *view, const char *server)
{
	for (uint32_t i = 0; i < view->dest_count; i++)
		if (view->dests[i]->server->spec->ring_name == server) return view->dests[i]->id;
	return 0;
}

/* No client gets the result of this pop. If its element is known, it goes back to its primary. */
static void undo_pop(struct wait_line *l, const struct request *req, const struct answer *a)
{
	const uint64_t primary_id = a->bytes.n > 0 ? server_id_of(req->view, a->server) : 0;
	if (primary_id) put_back(l, req, a->bytes, primary_id);
	else count_lost_pop(l, req, a);
}

/* A pop that has timed out. */
struct late_pop {
	struct wait_line *line;
	struct slice key; /* lies in the line */
	struct owed_pop *owed;
};

/* The server has stood still, and may have found an element since. */
static void line_on_late(struct frame *f, struct request *req, const struct answer *a)
{
	struct late_pop *pop = f->owner;
	struct wait_line *l = pop->line;
	req->key = pop->key;
	owed_pop_free(pop->owed);
	free(pop);
	l->owed--;
	if (a->in_doubt) undo_pop(l, req, a);
	if (!a->err && a->kind != REPLY_ERROR && !found_nothing(a)) hand_over(l, req, a);
	line_drop(&l->worker->core, req);
	line_is_over(l);
}

/* Stop further pops of the line's current key. `server`: answer.server of the timeout. Returns the
 * frame for the late answer. */
static struct frame line_expect_late(struct wait_line *l, const struct snapshot_view *view,
				     const char *server)
{
	struct late_pop *pop = xcalloc(1, sizeof(*pop));
	*pop = (struct late_pop){ .line = l, .key = line_key(l) };
	const uint64_t id = server_id_of(view, server);
	if (id) pop->owed = owed_pop_new(id, &l->argv[l->first_key + l->at], popped_key_count(l));
	l->owed++;
	return (struct frame){ .reply = line_on_late, .owner = pop };
}

/* The pop may have taken an element: tell the client that would have got it. Ends the caller's
 * hold on `req`. */
static void line_on_doubt(struct wait_line *l, struct request *req, const struct answer *a)
{
	struct core *core = &l->worker->core;
	struct waiter *first = TAILQ_FIRST(&l->waiters);
	pool_count(core, req->pool, POOL_pops_unanswered);
	struct answer failure = *a;
	failure.bytes = (struct slice){ 0 };
	if (first) waiter_tell(first, req, &failure);
	if (may_come_late(a->in_doubt)) {
		await_late(core, req, a->in_doubt, line_expect_late(l, req->view, a->server));
	} else {
		undo_pop(l, req, a);
		line_drop(core, req);
	}
}

/* A client that has waited for an element goes on when its key gets another type; one that has just
 * asked learns of that. */
static bool is_only_for_new(const struct wait_line *l, const struct answer *a)
{
	return !a->err && !is_whole(l) && slice_begins(a->bytes, SLICE("-WRONGTYPE "));
}

static void tell_new(struct wait_line *l, const struct request *req, const struct answer *a)
{
	struct waiter *x, *next;
	TAILQ_FOREACH_SAFE (x, &l->waiters, entry, next)
		if (!x->has_waited) waiter_tell(x, req, a);
}

static void line_go_on(struct wait_line *l, const struct answer *a)
{
	if (++l->at < rounds(l)) {
		line_ask(l);
		return;
	}
	while (l->failed == rounds(l) && !TAILQ_EMPTY(&l->waiters))
		waiter_tell(TAILQ_FIRST(&l->waiters), NULL, a);
	l->at = 0;
	line_pause(l);
}

static void line_on_answer(struct frame *f, struct request *req, const struct answer *a)
{
	struct wait_line *l = f->owner;
	struct core *core = &l->worker->core;
	struct waiter *first = TAILQ_FIRST(&l->waiters);
	const bool only_new = is_only_for_new(l, a);
	bool nothing = must_try_again(a) || a->err || found_nothing(a) || only_new;
	l->asking = false;
	if (must_try_again(a)) l->delay = err_is_not_run(a->err) ? a->err : ERR_MOVING;
	l->failed += a->err && !must_try_again(a);
	req->key = line_key(l); /* a flow may have put its own there */
	if (is_pop(l) && request_in_doubt(req, a)) {
		/* Its view keeps the name in `a` until the other clients are told. */
		struct snapshot_view *view = req->view;
		view->refs++;
		line_on_doubt(l, req, a);
		if (!line_is_over(l)) line_go_on(l, a);
		view_unref(view);
		return;
	}
	if (only_new) tell_new(l, req, a);
	if (!nothing && a->kind != REPLY_ERROR) hand_over(l, req, a);
	else if (!nothing && first) waiter_tell(first, req, a);
	if (!line_is_over(l)) {
		if (nothing) {
			line_go_on(l, a);
		} else {
			l->pause_us = PAUSE_MIN_US;
			line_begin(l);
		}
	}
	line_drop(core, req);
}

/* The newest entry of a stream: [[id, [field, value, ...]]]. */
static void line_on_latest(struct frame *f, struct request *req, const struct answer *a)
{
	struct wait_line *l = f->owner;
	struct core *core = &l->worker->core;
	struct slice reply = a->bytes, *id = &l->argv[l->first_key + l->key_count + l->at];
	bool told = !a->err && !must_try_again(a);
	l->asking = false;
	l->failed = a->err && !must_try_again(a);
	if (told) {
		struct slice newest = SLICE("0-0"); /* none; or no stream, as XREAD will say */
		if (a->kind != REPLY_ERROR && enter_array(&reply) == 1) {
			enter_array(&reply);
			newest = resp_text(resp_next_value(&reply));
		}
		told = newest.n > 0 && newest.n <= STREAM_ID_MAX;
		if (told) {
			memcpy((char *)id->p, newest.p, newest.n);
			id->n = newest.n;
			l->latest--;
		}
	}
	if (!line_is_over(l)) {
		if (told) line_begin(l);
		else line_go_on(l, a);
	}
	line_drop(core, req);
}

/* --- the command --------------------------------------------------------------------------- */

/* How long to wait; 0: for ever. Returns NULL, or the error for the client. */
static const char *read_seconds(struct slice s, double *seconds_out)
{
	char text[TIMEOUT_TEXT_MAX] = "", *end;
	if (s.n > 0 && s.n < sizeof(text)) memcpy(text, s.p, s.n);
	*seconds_out = strtod(text, &end);
	if (s.n == 0 || end != text + s.n || resp_is_blank(text[0]) || isnan(*seconds_out))
		return "-ERR timeout is not a float or out of range\r\n";
	return NULL;
}

static const char *read_milliseconds(struct slice s, double *seconds_out)
{
	bool negative = s.n > 1 && s.p[0] == '-';
	uint64_t ms;
	if (negative) s = (struct slice){ s.p + 1, s.n - 1 };
	if (!resp_count(s, INT64_MAX, &ms))
		return "-ERR timeout is not an integer or out of range\r\n";
	*seconds_out = negative ? -1 : (double)ms / 1000;
	return NULL;
}

/* NULL: *o and *seconds_out are set. Or what is wrong. */
static const char *read_order(const struct command *cmd, struct wait_order *o, double *seconds_out)
{
	*o = (struct wait_order){ .kind = kinds, .cmd = cmd, .timeout_args = 1 };
	while (o->kind->id != cmd->info->id) o->kind++;
	const char *wrong = NULL;
	switch ((enum wait_form)o->kind->form) {
	case WAIT_POP:
	case WAIT_MOVE: o->timeout_at = cmd->argc - 1; break;
	case WAIT_MPOP: o->timeout_at = 1; break;
	case WAIT_STREAMS:
		o->timeout_at = resp_find_block(cmd);
		o->timeout_args = 2;
		wrong = read_milliseconds(cmd->argv[o->timeout_at + 1], seconds_out);
	}
	o->argc = cmd->argc - 1 - o->timeout_args;
	if (o->timeout_args == 1) wrong = read_seconds(cmd->argv[o->timeout_at], seconds_out);
	if (!wrong && (*seconds_out < 0 || *seconds_out * 1e6 > (double)INT64_MAX / 2))
		return "-ERR timeout is negative\r\n";
	return wrong;
}

void client_wait(struct client_conn *c, const struct route *entry, const struct command *cmd)
{
	struct wait_order order;
	double seconds = 0;
	const char *wrong = read_order(cmd, &order, &seconds);
	if (wrong) {
		client_say(c, cmd->info, slice_of(wrong));
		return;
	}
	struct wait_line *l = LIST_FIRST(&c->worker->waits.lines[line_bucket(cmd->key)]);
	while (l && !line_fits(l, c, &order)) l = LIST_NEXT(l, entry);
	if (!l) l = line_new(c, &order);
	struct waiter *x = xcalloc(1, sizeof(*x));
	*x = (struct waiter){ .line = l, .client = c, .joined_late = l->asking };
	if (seconds > 0) x->until_us = core_now(&c->worker->core) + (uint64_t)(seconds * 1e6) + 1;
	x->req = client_request(c, entry, cmd, NULL);
	x->req->prefix_bytes = c->session.prefix_bytes;
	/* An old topology must not stay in use as long as it waits. */
	request_leave_view(x->req);
	TAILQ_INSERT_TAIL(&l->waiters, x, entry);
	c->waiter = x;
	c->holds |= HOLD_BLOCKED;
	if (!l->asking) line_begin(l);
}

/* --- clients that go to another process ---------------------------------------------------- */

/* At the most, of the command with its name and timeout. */
static size_t line_bytes(const struct wait_line *l)
{
	size_t n = 128;
	for (uint32_t i = 0; i < l->argc; i++) n += l->argv[i].n + 16;
	return n;
}

bool client_may_stop_waiting(const struct client_conn *c)
{
	const struct waiter *x = c->waiter;
	return x && c->last == x->req && x->req->client_next == x->req &&
	       !(x->line->asking && TAILQ_FIRST(&x->line->waiters) == x) &&
	       line_bytes(x->line) + (c->in ? c->in->len : 0) <= MOVED_BYTES_MAX;
}

void client_stop_waiting(struct client_conn *c, struct scratch *out)
{
	struct waiter *x = c->waiter;
	struct wait_line *l = x->line;
	bool streams = l->kind->form == WAIT_STREAMS, first = streams || l->kind->form == WAIT_MPOP;
	uint64_t now = core_now(&c->worker->core), left_us = 0;
	char left[32];
	if (x->until_us) left_us = x->until_us > now + 1000 ? x->until_us - now : 1000;
	if (streams) snprintf(left, sizeof(left), "%llu", (unsigned long long)left_us / 1000);
	else snprintf(left, sizeof(left), "%.3f", (double)left_us / 1e6);
	resp_put_head(out, '*', 2 + streams + l->argc);
	resp_put_bulk(out,
		      slice_of(resp_command_at(streams ? l->kind->takes : l->kind->id)->op.name));
	if (streams) resp_put_bulk(out, SLICE("BLOCK"));
	if (first) resp_put_bulk(out, slice_of(left));
	for (uint32_t i = 0; i < l->argc; i++) {
		/* It is read again with the prefix of the client's database. */
		size_t less = i - l->first_key < l->key_count ? x->req->prefix_bytes : 0;
		resp_put_bulk(out, (struct slice){ l->argv[i].p + less, l->argv[i].n - less });
	}
	if (!first) resp_put_bulk(out, slice_of(left));
	client_end_wait(c);
}
