#include "proxy/worker/memory.h"

#include "common/base/log.h"
#include "proxy/core/inbuf.h"
#include "proxy/session/replies.h"

enum {
	LOOK_US = 10000,
	SILENT_S = 2,	    /* then a client is not about to send or to read */
	HOLDS_MUCH = 65536, /* bytes of replies                              */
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

/* What one check of all clients finds. */
struct look {
	struct worker *w;
	uint32_t now_s;
	uint64_t promised;	      /* bytes still to come of requests that may go on      */
	uint32_t waiting;	      /* clients                                             */
	struct client_conn *shortest; /* of those that wait in a request, the first to end ... */
	uint64_t missing;	      /* ... by so many bytes                                */
	struct client_conn *largest;  /* holds the most replies and does not read            */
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
	size_t holds = c->out.bytes + c->held + (c->ahead ? c->ahead->bytes : 0);
	const bool waits_with_much = c->waiter && c->ahead && c->ahead->bytes > INBUF_LARGE;
	if (!((c->flags & CLIENT_BLOCKED) || waits_with_much) || holds <= l->largest_bytes ||
	    !client_is_silent(c, l->now_s))
		return;
	l->largest = c;
	l->largest_bytes = holds;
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

static void shortage_on_look(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	struct worker *w = owner;
	struct core *core = &w->core;
	struct look l = { .w = w,
			  .now_s = (uint32_t)(core_now(core) / 1000000),
			  .largest_bytes = HOLDS_MUCH };
	uint64_t room = core_buffer_room(core, SHORTAGE_ALL, core->limit.max);
	struct client_conn *c, *next;
	LIST_FOREACH (c, &w->clients, all) look_at_holders(&l, c);
	LIST_FOREACH_SAFE (c, &w->clients, all, next) {
		look_at_waiting(&l, c, room);
	}
	if (l.shortest && l.promised == 0) client_grant(&l, l.shortest, l.missing);
	if (l.waiting > 0 && room == 0 && l.largest) {
		log_warn("memory_max is reached: client %u, which does not read %zu bytes of "
			 "replies, is closed",
			 l.largest->id, l.largest_bytes);
		client_close(l.largest);
	}
	look_tell(&l);
	if (l.waiting > 0) io_timer_set(&w->shortage.timer, LOOK_US);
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
