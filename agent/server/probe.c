#include "agent/server/probe.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "agent/server/probe_run.h"
#include "agent/server/redis_needs.h"
#include "agent/server/size_settings.h"
#include "common/proto/memcached/codec_mc.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/redis_replies.h"

/* --- does it accept a connection? ------------------------------------------------------------ */

static void tcp_on_up(void *ctx)
{
	probe_finish(ctx, PROBE_GOOD, "connected");
}

static void tcp_start(struct probe *p)
{
	static const struct server_conn_events events = { tcp_on_up, probe_on_down };
	probe_connect(p, &events);
}

static const struct probe_ops tcp_ops = { true, tcp_start, probe_disconnect, NULL };

/* --- does it answer? ----------------------------------------------------------------------- */

static void alive_on_answer(void *ctx, const struct server_answer *a)
{
	struct probe *p = ctx;
	struct slice good = p->target.kind == PROBE_REDIS ? SLICE("+PONG\r\n") : SLICE("VERSION ");
	if (p->over || a->why) return;
	p->result.has_answered = true;
	/* The pool's user may not send PING. The server lives, and has accepted the login. */
	const bool forbidden = slice_begins(a->bytes, SLICE("-NOPERM "));
	/* That server still serves reads, and its writes get its own error. */
	const bool cannot_save =
	    p->target.bears_misconf && slice_begins(a->bytes, SLICE("-MISCONF "));
	if (!slice_begins(a->bytes, good) && !forbidden && !cannot_save) {
		probe_refused(p, a->bytes);
		return;
	}
	p->fit = true;
	if (p->is_kept && !p->target.asks_position) probe_finish(p, PROBE_GOOD, "well");
	else p->ops->next(p, a->bytes);
}

static void alive_on_up(void *ctx)
{
	struct probe *p = ctx;
	bool redis = p->target.kind == PROBE_REDIS;
	if (p->over) return;
	p->doing = redis ? "PING" : "version";
	if (redis) server_conn_command(p->conn, alive_on_answer, p, "PING");
	else server_conn_ask(p->conn, SERVER_META, SLICE("version\r\n"), alive_on_answer, p);
}

static void alive_start(struct probe *p)
{
	static const struct server_conn_events events = { alive_on_up, probe_on_down };
	probe_connect(p, &events);
}

/* --- incarnation --------------------------------------------------------------------------- */

/* "STAT pid 17" and so on, then END. The incarnation is the process and the second it began in. */
static void stats_on_line(void *ctx, const struct server_answer *a)
{
	struct probe *p = ctx;
	if (p->over || a->why) return;
	p->stats.found += slice_number_after(a->bytes, "STAT pid ", &p->stats.pid);
	p->stats.found += slice_number_after(a->bytes, "STAT time ", &p->stats.time_s);
	p->stats.found += slice_number_after(a->bytes, "STAT uptime ", &p->stats.uptime_s);
	if (a->more) return;
	if (p->stats.found == 3)
		snprintf(p->result.incarnation, sizeof(p->result.incarnation),
			 "pid %llu since %llu", (unsigned long long)p->stats.pid,
			 (unsigned long long)(p->stats.time_s - p->stats.uptime_s));
	probe_finish(p, PROBE_GOOD, "well");
}

static void token_on_loaded(void *ctx, const struct server_answer *a)
{
	struct probe *p = ctx;
	if (p->over || a->why) return;
	const struct slice sha = resp_text(a->bytes);
	if (sha.n > 0 && sha.n < sizeof(p->result.incarnation))
		memcpy(p->result.incarnation, sha.p, sha.n);
	probe_finish(p, PROBE_GOOD, "well");
}

static void hello_on_answer(void *ctx, const struct server_answer *a)
{
	struct probe *p = ctx;
	if (p->over || a->why) return;
	if (!resp_is_error(a->bytes))
		resp_integer(resp_member(a->bytes, SLICE("id")), &p->result.client_id);
	probe_finish(p, PROBE_GOOD, "well");
}

static void token_on_found(void *ctx, const struct server_answer *a)
{
	struct probe *p = ctx;
	struct probe_result *r = &p->result;
	if (p->over || a->why) return;
	const struct probe_line *line = p->target.line;
	r->lacks_info = true;
	r->has_old_conn = line && line->resting && server_conn_up(line->resting->conn);
	if (line && resp_is_error(a->bytes)) {
		/* Every user may send HELLO. */
		server_conn_command(p->conn, hello_on_answer, p, "HELLO", "2");
		return;
	}
	if (slice_eq(a->bytes, SLICE(RESP_SCRIPT_FOUND)))
		snprintf(r->incarnation, sizeof(r->incarnation), "%s", p->target.incarnation);
	if (r->incarnation[0] || resp_is_error(a->bytes)) probe_finish(p, PROBE_GOOD, "well");
	else redis_load_token(p->conn, token_on_loaded, p);
}

static void info_on_answer(void *ctx, const struct server_answer *a)
{
	struct probe *p = ctx;
	struct probe_result *r = &p->result;
	char offset[24], uptime[24];
	if (p->over || a->why) return;
	if (p->target.incarnation && redis_refuses_command(a->bytes)) {
		redis_find_token(p->conn, slice_of(p->target.incarnation), token_on_found, p);
		return;
	}
	redis_info_copy(a->bytes, "run_id", r->incarnation, sizeof(r->incarnation));
	redis_info_copy(a->bytes, "master_replid", r->written.id, sizeof(r->written.id));
	if (redis_info_copy(a->bytes, "master_repl_offset", offset, sizeof(offset)))
		r->written.offset = strtoll(offset, NULL, 10);
	if (redis_info_copy(a->bytes, "uptime_in_seconds", uptime, sizeof(uptime)))
		r->uptime_s = strtoull(uptime, NULL, 10) + 1;
	probe_finish(p, PROBE_GOOD, "well");
}

static void incarnation_ask(struct probe *p, struct slice version)
{
	(void)version;
	if (p->target.kind != PROBE_REDIS)
		server_conn_ask(p->conn, SERVER_LINES, SLICE("stats\r\n"), stats_on_line, p);
	else if (p->target.asks_position) /* before version 7, INFO names one section at most */
		server_conn_command(p->conn, info_on_answer, p, "INFO");
	else server_conn_command(p->conn, info_on_answer, p, "INFO", "server");
}

static const struct probe_ops alive_ops = { true, alive_start, probe_disconnect, incarnation_ask };

/* --- can copies be promoted to it? --------------------------------------------------------- */

/* "VERSION 1.6.18\r\n" */
static bool has_meta(struct slice version)
{
	const struct slice begin = SLICE("VERSION ");
	return slice_begins(version, begin) &&
	       mc_version_has_meta((struct slice){ version.p + begin.n, version.n - begin.n });
}

static void caps_finish(struct probe *p, const char *caps)
{
	snprintf(p->result.incarnation, sizeof(p->result.incarnation), "%s", caps);
	probe_finish(p, PROBE_GOOD, "well");
}

static void settings_on_line(void *ctx, const struct server_answer *a)
{
	struct probe *p = ctx;
	if (p->over || a->why) return;
	p->stats.cas |= slice_begins(a->bytes, SLICE("STAT cas_enabled yes"));
	if (p->target.settings) size_settings_read_line(p->target.settings, a->bytes);
	if (!a->more) caps_finish(p, p->stats.cas ? PROBE_CAPS_PROMOTE : PROBE_CAPS_PLAIN);
}

static void caps_ask(struct probe *p, struct slice version)
{
	p->fit = false; /* no answer to the next question must not pass for a "no" */
	if (p->target.kind == PROBE_REDIS) caps_finish(p, PROBE_CAPS_PROMOTE);
	else if (!has_meta(version)) caps_finish(p, PROBE_CAPS_PLAIN);
	else
		server_conn_ask(p->conn, SERVER_LINES, SLICE("stats settings\r\n"),
				settings_on_line, p);
}

struct probe *probe_caps(struct io_loop *l, const struct probe_target *t, probe_done_fn done,
			 void *ctx)
{
	static const struct probe_ops ops = { true, alive_start, probe_disconnect, caps_ask };
	assert(t->kind == PROBE_MEMCACHED || t->kind == PROBE_REDIS);
	return probe_begin(l, &ops, t, done, ctx);
}

/* --- all kinds ------------------------------------------------------------------------------- */

struct probe *probe_start(struct io_loop *l, const struct probe_target *t, probe_done_fn done,
			  void *ctx)
{
	static const struct probe_ops *const kinds[PROBE_KIND_MAX] = {
		[PROBE_MEMCACHED] = &alive_ops,
		[PROBE_REDIS] = &alive_ops,
		[PROBE_TCP] = &tcp_ops,
		[PROBE_HTTP] = &probe_http_ops,
		[PROBE_SCRIPT] = &probe_script_ops,
	};
	assert(kinds[t->kind]);
	return probe_begin(l, kinds[t->kind], t, done, ctx);
}

void probe_cancel(struct probe **p)
{
	if (!*p) return;
	(*p)->over = true;
	probe_free(*p);
	*p = NULL;
}
