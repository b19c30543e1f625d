#include "proxy/redis/clients/pause.h"

#include "common/base/list.h"
#include "common/proto/redis/resp_commands.h"
#include "proxy/session/replies.h"

/* The clients of one pool are not served, or may only read, until the time is over. They wait with
 * all that they have sent, and notice nothing but the delay. */
struct pause {
	LIST_ENTRY(pause) list;
	struct worker *worker;
	char *pool;
	bool for_all;
	uint64_t end_us;
	struct io_timer end;
};

bool client_pause_stops(const struct command *cmd)
{
	switch (cmd->info->id) {
	case RESP_EVAL:
	case RESP_EVALSHA:
	case RESP_EXEC:
	case RESP_FCALL:
	case RESP_PFCOUNT: /* it may note its result */
	case RESP_PUBLISH:
	case RESP_SPUBLISH: return true;
	default: return cmd->info->access == OP_WRITE;
	}
}

bool client_is_of_pool(const struct client_conn *c, const char *pool)
{
	const struct route *home = worker_entry(c->worker, c->home);
	return home && strcmp(home->pool->spec->name, pool) == 0;
}

static struct pause *pause_of(struct worker *w, const char *pool)
{
	struct pause *p;
	LIST_FOREACH (p, &w->pauses.list, list) {
		if (strcmp(p->pool, pool) == 0) break;
	}
	return p;
}

void client_join_pause(struct client_conn *c)
{
	const struct route *home = worker_entry(c->worker, c->home);
	const struct pause *p = home ? pause_of(c->worker, home->pool->spec->name) : NULL;
	if (p) c->holds |= p->for_all ? HOLD_STOPPED : HOLD_WRITES;
}

/* A listener may have got another pool since: so look at every client that is held. */
static void pause_end(struct pause *p)
{
	struct client_conn *c;
	LIST_REMOVE(p, list);
	LIST_FOREACH (c, &p->worker->clients, all) {
		if (!(c->holds & (HOLD_STOPPED | HOLD_WRITES))) continue;
		c->holds &= (uint8_t) ~(HOLD_STOPPED | HOLD_WRITES);
		client_join_pause(c);
		client_look_again(c);
	}
	io_timer_stop(&p->end);
	free(p->pool);
	free(p);
}

static void pause_on_end(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	pause_end(owner);
}

void pause_cancel(struct worker *w, const char *pool)
{
	struct pause *p = pause_of(w, pool);
	if (p) pause_end(p);
}

void pauses_free(struct worker *w)
{
	while (!LIST_EMPTY(&w->pauses.list)) pause_end(LIST_FIRST(&w->pauses.list));
}

/* A second one never makes the first shorter, nor lets more through. */
void pause_begin(struct worker *w, const char *pool, bool for_all, uint64_t end_us)
{
	struct pause *p = pause_of(w, pool);
	uint64_t now_us = core_now(&w->core);
	if (!p) {
		p = xcalloc(1, sizeof(*p));
		p->worker = w;
		p->pool = xstrdup(pool);
		io_timer_init(&p->end, &w->core.loop, pause_on_end, p);
		LIST_INSERT_HEAD(&w->pauses.list, p, list);
	}
	p->for_all |= for_all;
	if (end_us > p->end_us) p->end_us = end_us;
	io_timer_set(&p->end, p->end_us > now_us ? p->end_us - now_us : 0);
	struct client_conn *c;
	LIST_FOREACH (c, &w->clients, all) {
		if (client_is_of_pool(c, p->pool)) client_join_pause(c);
	}
}
