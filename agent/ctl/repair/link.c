#include "agent/ctl/repair/link.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/client/dump_drain.h"
#include "common/proto/store_access.h"

enum {
	OPEN_US = 10000000,
	SILENCE_MS = 30000,	/* a server may take long for a large value */
	ANSWER_BYTES = 1 << 30, /* twice Redis' limit on the size of a string */
	PAUSE_MAX_US = 1000000,
	BURST_US = 100000,
	QUOTED_MAX = 160,
};

void links_init(struct links *set)
{
	*set = (struct links){ 0 };
	if (!io_loop_init(&set->loop)) abort();
}

void link_close(struct store_link *l)
{
	LIST_REMOVE(l, next);
	server_conn_free(&l->conn);
	free(l->name);
	free(l);
}

void links_fini(struct links *set)
{
	struct store_link *l, *next;
	LIST_FOREACH_SAFE (l, &set->all, next, next) link_close(l);
	dump_drains_finish(&set->loop);
	io_loop_fini(&set->loop);
}

void links_fail(struct links *set, const char *format, ...)
{
	va_list args;
	if (links_failed(set)) return;
	va_start(args, format);
	vsnprintf(set->why, sizeof(set->why), format, args);
	va_end(args);
	text_make_printable(set->why);
}

void link_refused(struct store_link *l, const char *command, struct slice answer)
{
	const struct slice text = slice_trim_newline(answer);
	links_fail(l->set, "%s refuses %s: %.*s", l->name, command,
		   (int)(text.n < QUOTED_MAX ? text.n : QUOTED_MAX), text.p);
}

/* --- opening ------------------------------------------------------------------------------- */

static void on_down(void *ctx, const char *why)
{
	struct store_link *l = ctx;
	if (l->is_open) links_fail(l->set, "%s: %s", l->name, why);
	/* Ignore a failure as long as the host name has no address. The connection tries again, and
	 * on_late() reports a name that does not resolve in time. */
	else if (server_conn_addr(l->conn) != NULL) snprintf(l->why, sizeof(l->why), "%s", why);
}

static void on_late(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct store_link *l = owner;
	snprintf(l->why, sizeof(l->why), "%s",
		 server_conn_addr(l->conn) != NULL ? "no answer in time"
						   : "its name does not resolve");
}

static void on_words(void *ctx, const struct server_answer *a)
{
	struct store_link *l = ctx;
	if (a->why != NULL) return;
	l->is_filling = slice_eq(a->bytes, SLICE(STORE_ACCESS_FILLING));
	l->is_proxy = l->is_filling || slice_eq(a->bytes, SLICE(STORE_ACCESS_SERVING));
}

static void on_login(void *ctx, const struct server_answer *a)
{
	struct store_link *l = ctx;
	if (a->why == NULL && resp_is_error(a->bytes))
		snprintf(l->why, sizeof(l->why), "it refuses the password");
}

/* Authenticate with the server behind a proxy. The connection's first AUTH reached only the proxy,
 * so send the same password again. */
static void log_in(struct store_link *l, const struct server_login *login)
{
	if (login->user == NULL) server_conn_command(l->conn, on_login, l, "AUTH", login->password);
	else server_conn_command(l->conn, on_login, l, "AUTH", login->user, login->password);
}

static void on_up(void *ctx)
{
	(void)ctx;
}

struct store_link *link_open(struct links *set, const char *name, const struct server_peer *peer,
			     const char *words)
{
	static const struct server_conn_events events = { on_up, on_down };
	struct store_link *l = xcalloc(1, sizeof(*l));
	struct server_peer patient = *peer;
	struct io_timer late;
	patient.timeout_ms = SILENCE_MS;
	patient.answer_max = ANSWER_BYTES;
	l->set = set;
	l->name = xstrdup(name);
	l->conn = server_conn_new(&set->loop, &patient, &events, l);
	LIST_INSERT_HEAD(&set->all, l, next);
	io_timer_init(&late, &set->loop, on_late, l);
	io_timer_set(&late, OPEN_US);
	while (l->why[0] == '\0' && !server_conn_up(l->conn)) io_loop_turn(&set->loop);
	if (l->why[0] == '\0' && words != NULL)
		server_conn_ask(l->conn,
				peer->protocol == PROTOCOL_REDIS ? SERVER_RESP : SERVER_META,
				slice_of(words), on_words, l);
	while (l->why[0] == '\0' && server_conn_asked(l->conn) > 0) io_loop_turn(&set->loop);
	if (l->why[0] == '\0' && l->is_proxy && peer->login.password != NULL)
		log_in(l, &peer->login);
	while (l->why[0] == '\0' && server_conn_asked(l->conn) > 0) io_loop_turn(&set->loop);
	io_timer_stop(&late);
	l->is_open = l->why[0] == '\0';
	if (!l->is_open) server_conn_free(&l->conn);
	return l;
}

/* --- asking -------------------------------------------------------------------------------- */

static void links_charge(struct links *set, size_t bytes)
{
	if (set->bytes_per_s == 0) return;
	const uint64_t now = clock_now_us();
	if (set->paid_until_us + BURST_US < now) set->paid_until_us = now - BURST_US;
	set->paid_until_us += ((uint64_t)bytes * 1000000 + set->bytes_per_s / 2) / set->bytes_per_s;
}

void link_ask(struct store_link *l, enum server_answer_kind kind, struct slice request,
	      server_answer_fn fn, void *ctx)
{
	if (links_failed(l->set)) return;
	links_charge(l->set, request.n);
	server_conn_ask(l->conn, kind, request, fn, ctx);
}

void link_ask_dump(struct store_link *l, struct slice request, server_answer_fn fn, void *ctx)
{
	if (links_failed(l->set)) return;
	link_ask(l, SERVER_LINES, request, fn, ctx);
	server_conn_expect_dump(l->conn, 0);
}

void link_ask_redis(struct store_link *l, const struct slice *words, size_t count,
		    server_answer_fn fn, void *ctx)
{
	struct scratch request = { 0 };
	resp_put_command(&request, words, count);
	link_ask(l, SERVER_RESP, scratch_slice(&request), fn, ctx);
	scratch_fini(&request);
}

bool link_got(struct store_link *l, const struct server_answer *a)
{
	if (a->why != NULL) links_fail(l->set, "%s: %s", l->name, a->why);
	else links_charge(l->set, a->bytes.n);
	return !links_failed(l->set);
}

static bool links_are_busy(const struct links *set)
{
	const struct store_link *l;
	LIST_FOREACH (l, &set->all, next)
		if (l->conn != NULL && server_conn_asked(l->conn) > 0) return true;
	return false;
}

bool links_wait(struct links *set)
{
	while (!links_failed(set) && links_are_busy(set)) {
		const uint64_t now = clock_now_us();
		const uint64_t owed = set->paid_until_us > now ? set->paid_until_us - now : 0;
		if (owed > 0) clock_sleep_us(owed < PAUSE_MAX_US ? owed : PAUSE_MAX_US);
		io_loop_turn(&set->loop);
		if (set->on_turn != NULL) set->on_turn(set->ctx);
	}
	return !links_failed(set);
}
