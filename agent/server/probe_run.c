#include "agent/server/probe_run.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/net/resolver.h"

enum { ANSWER_MAX = 256 * 1024 };

/* --- texts --------------------------------------------------------------------------------- */

static void copy_target(struct probe *p, const struct probe_target *t)
{
	struct probe_target *to = &p->target;
	*to = *t;
	to->addresses = NULL;
	if (t->kind != PROBE_MEMCACHED && t->kind != PROBE_REDIS) to->line = NULL;
	to->endpoint = endpoint_copy(&t->endpoint);
	to->pool = xstrdup(t->pool);
	to->server = xstrdup(t->server);
	to->login = (struct server_login){ 0 };
	server_login_copy(&to->login, &t->login);
	to->http_path = xstrdup(t->http_path);
	to->script = xstrdup(t->script);
	to->incarnation = xstrdup(t->incarnation);
}

static void free_target(struct probe_target *t)
{
	endpoint_fini(&t->endpoint);
	free((char *)t->pool);
	free((char *)t->server);
	server_login_copy(&t->login, NULL);
	free((char *)t->http_path);
	free((char *)t->script);
	free((char *)t->incarnation);
}

/* --- life ---------------------------------------------------------------------------------- */

void probe_free(struct probe *p)
{
	io_timer_stop(&p->timer);
	if (p->started) p->ops->stop(p);
	resolver_free(&p->resolver);
	free_target(&p->target);
	free(p);
}

static void finish(struct probe *p, enum probe_outcome outcome)
{
	if (p->over) return;
	p->over = true;
	p->result.outcome = p->fit ? PROBE_GOOD : outcome;
	if (p->result.outcome == PROBE_GOOD) p->result.why[0] = '\0';
	text_make_printable(p->result.why);
	text_make_printable(p->result.incarnation);
	if (p->conn && server_conn_addr(p->conn)) p->result.addr = *server_conn_addr(p->conn);
	p->result.took_us = clock_now_us() - p->start_us;
	io_timer_set(&p->timer, 0);
}

void probe_finish(struct probe *p, enum probe_outcome outcome, const char *format, ...)
{
	if (p->over) return;
	va_list args;
	va_start(args, format);
	vsnprintf(p->result.why, sizeof(p->result.why), format, args);
	va_end(args);
	finish(p, outcome);
}

/* This host lacks something, such as descriptors or a password: that says nothing about the server.
 */
static bool errno_is_ours(int e)
{
	return e == EMFILE || e == ENFILE || e == ENOBUFS || e == ENOMEM || e == EADDRNOTAVAIL ||
	       e == EAFNOSUPPORT || e == EAGAIN || e == ENOKEY;
}

static void probe_start_anew(struct probe *p);

static void probe_on_timer(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct probe *p = owner;
	if (p->starts_anew) {
		probe_start_anew(p);
		return;
	}
	if (!p->over) {
		/* That a name is not known is not its server's fault, and proxies go on with the
		 * address they have. */
		p->result.is_silent = p->started && !p->fit;
		probe_finish(p, p->started ? PROBE_ILL : PROBE_UNKNOWN,
			     "%s: no answer within %u ms", p->doing, p->target.timeout_ms);
		return;
	}
	if (p->link && p->target.line && p->result.outcome == PROBE_GOOD)
		probe_line_keep(p->target.line, &p->link);
	p->done(p->ctx, &p->result);
	probe_free(p);
}

static void probe_go(struct probe *p)
{
	p->started = true;
	p->ops->start(p);
}

/* The server may have closed a kept connection just now, and be well. The deadline stays. */
static void probe_start_anew(struct probe *p)
{
	const uint64_t took_us = clock_now_us() - p->start_us;
	const uint64_t timeout_us = p->target.timeout_ms * 1000ull;
	p->starts_anew = p->fit = false;
	p->ops->stop(p);
	io_timer_set(&p->timer, timeout_us > took_us ? timeout_us - took_us : 0);
	p->ops->start(p);
}

/* --- names --------------------------------------------------------------------------------- */

static void probe_on_address(void *ctx, uint32_t id, bool has_moved)
{
	struct probe *p = ctx;
	if (p->over || p->started || !has_moved) return;
	p->addresses = resolver_answer(p->resolver, id)->addresses;
	probe_go(p);
}

static void probe_look_up(struct probe *p)
{
	struct resolver_config config = { .on_answer = probe_on_address, .ctx = p };
	p->doing = "name lookup";
	p->resolver = resolver_new(io_loop_base(p->loop), &config);
	resolver_watch(p->resolver, p->target.endpoint.host, p->target.endpoint.port);
}

struct probe *probe_begin(struct io_loop *l, const struct probe_ops *ops,
			  const struct probe_target *t, probe_done_fn done, void *ctx)
{
	struct probe *p = xcalloc(1, sizeof(*p));
	p->loop = l;
	p->ops = ops;
	p->done = done;
	p->ctx = ctx;
	p->doing = "probe";
	p->start_us = clock_now_us();
	copy_target(p, t);
	io_timer_init(&p->timer, l, probe_on_timer, p);
	io_timer_set(&p->timer, t->timeout_ms * 1000ull);
	if (t->addresses) p->addresses = *t->addresses;
	else if (net_addr_numeric(t->endpoint.host, t->endpoint.port, &p->addresses.items[0]))
		p->addresses.count = 1;
	if (p->addresses.count > 0 || !ops->wants_addr) probe_go(p);
	else if (t->endpoint.port == 0) probe_finish(p, PROBE_UNKNOWN, "no path of a unix socket");
	else probe_look_up(p);
	return p;
}

/* --- kinds that connect to the server itself ----------------------------------------------- */

static void note_cause(struct probe *p, int e)
{
	struct probe_result *r = &p->result;
	/* The connection has the probe's timeout, and its timer may come a little sooner. */
	const bool is_late = clock_now_us() - p->start_us >= p->target.timeout_ms * 900ull;
	r->is_refused = e == ECONNREFUSED || e == ENOENT;
	r->is_hung_up = (e == EPIPE || e == ECONNRESET || server_conn_was_closed(p->conn)) &&
			!p->is_kept && !server_conn_answers(p->conn);
	r->is_silent = !r->is_refused && !r->is_hung_up &&
		       (is_late || e == EHOSTUNREACH || e == ENETUNREACH || e == EHOSTDOWN);
}

void probe_on_down(void *ctx, const char *why)
{
	struct probe *p = ctx;
	int e = server_conn_errno(p->conn);
	if (p->is_kept && !p->over &&
	    clock_now_us() - p->start_us < p->target.timeout_ms * 1000ull) {
		p->starts_anew = true;
		io_timer_set(&p->timer, 0);
		return;
	}
	if (!p->over && !p->fit) note_cause(p, e);
	probe_finish(p, errno_is_ours(e) ? PROBE_UNKNOWN : PROBE_ILL, "%s", why);
}

void probe_connect(struct probe *p, const struct server_conn_events *events)
{
	const struct probe_target *t = &p->target;
	bool redis = t->kind == PROBE_REDIS;
	struct server_peer peer = { .addresses = &p->addresses,
				    .endpoint = t->endpoint,
				    .protocol = redis ? PROTOCOL_REDIS : PROTOCOL_MEMCACHED,
				    .login = t->login,
				    .timeout_ms = t->timeout_ms,
				    .answer_max = ANSWER_MAX };
	p->doing = redis ? "connect or handshake" : "connect";
	if (t->line) p->link = probe_line_take(t->line, &peer, events, p);
	p->is_kept = p->link != NULL;
	if (!p->link) p->link = probe_conn_new(p->loop, &peer, events, p);
	p->conn = p->link->conn;
	if (p->is_kept) events->on_up(p);
}

void probe_disconnect(struct probe *p)
{
	probe_conn_free(&p->link);
	p->conn = NULL;
}

void probe_refused(struct probe *p, struct slice answer)
{
	answer = slice_trim_newline(answer);
	probe_finish(p, PROBE_ILL, "%s: %.*s", p->doing, (int)answer.n, answer.p);
}
