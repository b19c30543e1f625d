#include "proxy/worker/memory.h"

#include "common/base/log.h"
#include "proxy/core/inbuf.h"
#include "proxy/session/replies.h"

enum {
	LOOK_US = 10000,
	SILENT_S = 2,	    /* then a client is not about to send or to read */
	UNREAD_S = 3,	    /* a client that has read nothing for so long may be closed */
	CLOSE_AFTER_S = 4,  /* of a shortage; by then all workers have found those clients */
	HOLDS_MUCH = 65536, /* bytes of requests and replies                 */
	HOLDS_LITTLE = 8192,
	TELL_AGAIN_S = 10,
};

/* At least so many bytes of its current request are missing; 0: no request has begun. */
static uint64_t client_missing_bytes(const struct client_conn *c)
{
	if (!c->in) return 0;
	size_t need = client_resume(c).need;
	return need > c->in->len ? need - c->in->len : 1;
}

bool client_lacks_memory(const struct client_conn *c)
{
	if (c->flags & CLIENT_GRANTED) return false;
	size_t need = c->in ? client_resume(c).need : 0;
	if (need > INBUF_LARGE)
		return core_is_short(&c->worker->core, inbuf_growth(c->in, need),
				     SHORTAGE_QUARTERS);
	/* Who asks for little, and reads it, does not wait for those who hold much: up to a quarter
	 * more than all may be in use. */
	bool modest = c->in_flight == 0 && c->out.bytes + c->held <= HOLDS_LITTLE;
	return core_is_short(&c->worker->core, 0, modest ? SHORTAGE_ALL + 1 : SHORTAGE_ALL);
}

static size_t client_held_bytes(const struct client_conn *c)
{
	return c->out.bytes + c->held + (c->ahead ? c->ahead->bytes : 0);
}

bool client_holds_pipeline(const struct client_conn *c)
{
	const bool cannot_go_on = (c->flags & CLIENT_BLOCKED) || c->waiter;
	return cannot_go_on && (c->flags & CLIENT_PAUSED) && (c->in || c->ahead) &&
	       client_held_bytes(c) > HOLDS_MUCH;
}

/* What one check of all clients finds. */
struct look {
	struct worker *w;
	uint32_t now_s;
	uint64_t promised;	      /* bytes still to come of requests that may go on      */
	uint32_t waiting;	      /* clients                                             */
	struct client_conn *shortest; /* of those that wait in a request, the first to end ... */
	uint64_t missing;	      /* ... by so many bytes                                */
	struct client_conn *largest;  /* of the pipelines that are not read                  */
	size_t largest_bytes;
};

static bool client_is_silent(const struct client_conn *c, uint32_t now_s)
{
	return now_s >= c->active_s + SILENT_S;
}

/* First round: which clients were allowed to go on, and which do not read their replies. */
static void look_at_holders(struct look *l, struct client_conn *c)
{
	if ((c->flags & CLIENT_GRANTED) && client_is_silent(c, l->now_s))
		c->flags &= (uint8_t)~CLIENT_GRANTED;
	if (c->flags & CLIENT_GRANTED) l->promised += client_missing_bytes(c);
	if (!client_holds_pipeline(c) || client_held_bytes(c) <= l->largest_bytes ||
	    l->now_s < c->active_s + UNREAD_S)
		return;
	l->largest = c;
	l->largest_bytes = client_held_bytes(c);
}

static void client_grant(struct look *l, struct client_conn *c, uint64_t missing)
{
	c->flags |= CLIENT_GRANTED;
	c->active_s = l->now_s; /* it could not send */
	l->promised += missing;
	client_look_again(c);
}

/* Second round: which clients can go on now. */
static void look_at_waiting(struct look *l, struct client_conn *c, uint64_t room)
{
	if (!(c->flags & CLIENT_PAUSED)) return;
	if (!(c->watch.want & IO_READ) && client_sends_ahead(c)) client_watch(c);
	if (!client_lacks_memory(c)) {
		client_look_again(c);
		return;
	}
	uint64_t missing = client_missing_bytes(c);
	l->waiting++;
	if (missing == 0) return; /* it has not begun */
	if (l->promised + missing < room) {
		client_grant(l, c, missing);
	} else if (!l->shortest || missing < l->missing) {
		l->shortest = c;
		l->missing = missing;
	}
}

static void look_tell(const struct look *l)
{
	struct worker *w = l->w;
	metric_set(&w->core.stats->m[WORKER_memory_waiting], l->waiting);
	if (l->waiting == 0 || (w->shortage.told_s && l->now_s < w->shortage.told_s + TELL_AGAIN_S))
		return;
	w->shortage.told_s = l->now_s;
	log_warn("memory_max is reached: %u clients of this worker wait to be read", l->waiting);
}

static bool has_larger_peer(const struct worker *w, size_t bytes)
{
	for (uint32_t i = 0; i < w->shared->threads; i++) {
		const struct worker *peer = w->shared->workers[i];
		if (peer != w &&
		    __atomic_load_n(&peer->shortage.largest_bytes, __ATOMIC_RELAXED) > bytes)
			return true;
	}
	return false;
}

/* Closes the largest unread pipeline of all workers, if memory has been short for some seconds.
 * Returns true if memory is short. */
static bool look_at_largest(const struct look *l)
{
	struct worker *w = l->w;
	const bool is_short = core_is_nearly_full(&w->core);
	__atomic_store_n(&w->shortage.largest_bytes, is_short ? l->largest_bytes : 0,
			 __ATOMIC_RELAXED);
	if (!is_short) w->shortage.close_from_s = 0;
	else if (!w->shortage.close_from_s) w->shortage.close_from_s = l->now_s + CLOSE_AFTER_S;
	if (!is_short || !l->largest || l->now_s < w->shortage.close_from_s ||
	    has_larger_peer(w, l->largest_bytes))
		return is_short;
	log_warn(
	    "client %u closed: it holds %zu bytes, and sends requests without reading replies; "
	    "memory_max (%llu bytes) allows no more",
	    l->largest->id, l->largest_bytes, (unsigned long long)w->core.limit.max);
	client_count(l->largest, POOL_client_err, 1);
	client_close(l->largest);
	return true;
}

static void shortage_on_look(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	struct worker *w = owner;
	struct core *core = &w->core;
	struct look l = { .w = w, .now_s = (uint32_t)(core_now(core) / 1000000) };
	uint64_t room = core_buffer_room(core, SHORTAGE_ALL, core->limit.max);
	struct client_conn *c, *next;
	LIST_FOREACH (c, &w->clients, all) look_at_holders(&l, c);
	LIST_FOREACH_SAFE (c, &w->clients, all, next) {
		look_at_waiting(&l, c, room);
	}
	if (l.shortest && l.promised == 0) client_grant(&l, l.shortest, l.missing);
	const bool is_short = look_at_largest(&l);
	look_tell(&l);
	if (l.waiting > 0 || is_short) io_timer_set(&w->shortage.timer, LOOK_US);
}

void shortage_watch(struct worker *w)
{
	if (w->core.limit.max && !io_timer_armed(&w->shortage.timer))
		io_timer_set(&w->shortage.timer, LOOK_US);
}

void shortage_init(struct worker *w)
{
	io_timer_init(&w->shortage.timer, &w->core.loop, shortage_on_look, w);
}

void shortage_fini(struct worker *w)
{
	io_timer_stop(&w->shortage.timer);
}
