#include "common/client/server_round.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/memory.h"

struct server_round {
	struct io_loop loop;
	LIST_HEAD(, round_call) calls;
};

static void call_on_up(void *ctx)
{
	const struct round_call *call = ctx;
	if (!call->is_over) call->ask(call->ctx);
}

/* If the host name is still being resolved, the first attempt to connect fails. In that case the
 * call is not over: wait for the next attempt. */
static void call_on_down(void *ctx, const char *why)
{
	struct round_call *call = ctx;
	if (call->is_over) return;
	snprintf(call->why, sizeof(call->why), "%s", why);
	call->is_over = server_conn_addr(call->conn) != NULL;
}

struct server_round *server_round_new(void)
{
	struct server_round *r = xcalloc(1, sizeof(*r));
	if (!io_loop_init(&r->loop)) abort();
	return r;
}

void server_round_add(struct server_round *r, struct round_call *call,
		      const struct server_peer *peer, void (*ask)(void *ctx), void *ctx)
{
	static const struct server_conn_events events = { call_on_up, call_on_down };
	*call = (struct round_call){ .why = "no answer in time", .ask = ask, .ctx = ctx };
	call->conn = server_conn_new(&r->loop, peer, &events, call);
	LIST_INSERT_HEAD(&r->calls, call, link);
}

struct io_loop *server_round_loop(struct server_round *r)
{
	return &r->loop;
}

static void on_deadline(int fd, short what, void *is_late)
{
	(void)fd, (void)what;
	*(bool *)is_late = true;
}

void server_round_wait_for(struct server_round *r, uint32_t timeout_ms,
			   bool (*is_done)(const void *ctx), const void *ctx)
{
	struct io_timer deadline;
	bool is_late = false;
	io_timer_init(&deadline, &r->loop, on_deadline, &is_late);
	io_timer_set(&deadline, timeout_ms * 1000ULL);
	while (!is_late && !is_done(ctx)) io_loop_turn(&r->loop);
	io_timer_stop(&deadline);
}

static bool all_are_over(const void *ctx)
{
	const struct server_round *r = ctx;
	const struct round_call *call = NULL;
	LIST_FOREACH (call, &r->calls, link)
		if (!call->is_over) return false;
	return true;
}

void server_round_wait(struct server_round *r, uint32_t timeout_ms)
{
	server_round_wait_for(r, timeout_ms, all_are_over, r);
}

void server_round_free(struct server_round **r)
{
	struct round_call *call = NULL;
	if (*r == NULL) return;
	LIST_FOREACH (call, &(*r)->calls, link) server_conn_free(&call->conn);
	io_loop_fini(&(*r)->loop);
	free(*r);
	*r = NULL;
}
