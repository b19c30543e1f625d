#include "proxy/sentinel/ping.h"

#include <stdio.h>
#include <sys/param.h>

#include "common/base/clock.h"

enum { REPLY_MAX_BYTES = 4096, RETRY_MAX_MS = 250 };

static void ping_fail(struct address_ping *p, struct slice why)
{
	p->healthy_since_us = 0;
	snprintf(p->why, sizeof(p->why), "%.*s", (int)why.n, why.p);
	text_make_printable(p->why);
}

/* We know no password of a pool that has only `redis_users`. A proxy that refuses us is alive. */
static bool is_good_reply(struct slice reply)
{
	return slice_eq(reply, SLICE("+PONG\r\n")) || slice_begins(reply, SLICE("-NOAUTH")) ||
	       slice_begins(reply, SLICE("-NOPERM"));
}

static void on_reply(void *ctx, const struct server_answer *a)
{
	struct address_ping *p = ctx;
	p->sent_us = 0;
	if (a->why != NULL) return;
	p->replied_us = clock_now_us();
	if (!is_good_reply(a->bytes)) {
		ping_fail(p, slice_trim_newline(a->bytes));
		return;
	}
	p->silent_ticks = 0;
	p->succeeded_us = p->replied_us;
	if (p->healthy_since_us == 0) p->healthy_since_us = p->replied_us;
}

static void ping_send(struct address_ping *p)
{
	if (!server_conn_up(p->conn) || p->sent_us != 0) return;
	p->sent_us = clock_now_us();
	server_conn_command(p->conn, on_reply, p, "PING");
}

/* A wrong password must not make a proxy look dead: PING then gets NOAUTH. */
static void ignore_reply(void *, const struct server_answer *)
{
}

static void on_up(void *ctx)
{
	struct address_ping *p = ctx;
	const struct credentials c = p->hooks->login(p);
	if (c.password != NULL)
		server_conn_command(p->conn, ignore_reply, p, "AUTH",
				    c.user != NULL ? c.user : "default", c.password);
	if (p->hooks->on_connected != NULL) p->hooks->on_connected(p);
	ping_send(p);
}

static void on_down(void *ctx, const char *why)
{
	ping_fail(ctx, slice_of(why));
}

void ping_init(struct address_ping *p, struct io_loop *loop, const struct sentinel_spec *spec,
	       const struct endpoint *endpoint, const struct ping_hooks *hooks, void *owner)
{
	static const struct server_conn_events events = { .on_up = on_up, .on_down = on_down };
	const struct server_peer peer = { .endpoint = *endpoint,
					  .protocol = PROTOCOL_REDIS,
					  .login = { .tls = &spec->ping_tls },
					  .timeout_ms = spec->down_after_ms,
					  .retry_ms =
					      MIN(spec->down_after_ms / PING_TICKS, RETRY_MAX_MS),
					  .answer_max = REPLY_MAX_BYTES };
	*p = (struct address_ping){ .endpoint = endpoint, .hooks = hooks, .owner = owner };
	p->replied_us = p->succeeded_us = clock_now_us();
	p->conn = server_conn_new(loop, &peer, &events, p);
}

void ping_fini(struct address_ping *p)
{
	server_conn_free(&p->conn);
}

bool ping_answers(const struct address_ping *p)
{
	return p->healthy_since_us != 0 && p->silent_ticks <= PING_TICKS / 2;
}

bool ping_is_disconnected(const struct address_ping *p)
{
	return !server_conn_up(p->conn) && p->why[0] != '\0';
}

bool ping_tick(struct address_ping *p)
{
	const enum ping_state before = p->state;
	if (p->silent_ticks == PING_TICKS) {
		p->state = PING_DOWN;
		if (before != PING_DOWN) p->down_since_us = clock_now_us();
		if (p->healthy_since_us != 0 || p->why[0] == '\0') ping_fail(p, SLICE("no reply"));
	} else {
		p->silent_ticks++;
		if (p->healthy_since_us != 0) p->state = PING_UP;
	}
	ping_send(p);
	return p->state != before;
}
