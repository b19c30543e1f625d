#include "agent/server/probe.h"

#include <assert.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

#include "agent/notify/external.h"
#include "agent/server/redis_needs.h"
#include "common/client/server_conn.h"
#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/base/mutation.h"
#include "common/base/scratch.h"
#include "common/model/pool/label.h"
#include "common/net/resolver.h"
#include "common/proto/memcached/codec_mc.h"
#include "common/proto/redis/lua/scripts.h"
#include "common/proto/redis/redis_replies.h"

enum { ANSWER_MAX = 256 * 1024 };

struct probe_ops {
	bool wants_addr;		/* p->addresses must be known first */
	void (*start)(struct probe *p); /* begin; may call probe_finish()     */
	void (*stop)(struct probe *p);	/* after start; frees p->own          */
	/* memcached and Redis: what to ask once the server has answered version or PING. */
	void (*next)(struct probe *p, struct slice answer);
};

struct probe {
	struct io_loop *loop;
	const struct probe_ops *ops;
	struct probe_target target; /* with texts of its own */
	struct address_list addresses;
	struct resolver *resolver; /* while a name is looked up */
	struct io_timer timer;	   /* the deadline; then, at once, the delivery */
	uint64_t start_us;
	const char *doing; /* static: what a timeout interrupts        */
	bool fit;	   /* what comes now cannot make it bad        */
	bool started;
	bool over;
	void *own;		  /* of HTTP and scripts              */
	struct probe_conn *link;  /* of the other kinds ...           */
	struct server_conn *conn; /* ... and its connection           */
	bool is_kept;		  /* that comes from target.line      */
	bool starts_anew;	  /* it has broken: the timer makes a new one */
	struct {
		uint64_t pid, time_s, uptime_s;
		int found; /* of these three */
		bool cas;
	} stats; /* memcached's */
	struct probe_result result;
	probe_done_fn done;
	void *ctx;
};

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

static void probe_free(struct probe *p)
{
	io_timer_stop(&p->timer);
	if (p->started) p->ops->stop(p);
	resolver_free(&p->resolver);
	free_target(&p->target);
	free(p);
}

void probe_cancel(struct probe **p)
{
	if (!*p) return;
	(*p)->over = true;
	probe_free(*p);
	*p = NULL;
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

/* The first call counts. `done` is called in the next turn of the loop. */
static void probe_finish(struct probe *p, enum probe_outcome outcome, const char *format, ...)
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

static struct probe *probe_begin(struct io_loop *l, const struct probe_ops *ops,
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

static void conn_on_down(void *ctx, const char *why)
{
	struct probe *p = ctx;
	int e = server_conn_errno(p->conn);
	if (p->is_kept && !p->over &&
	    clock_now_us() - p->start_us < p->target.timeout_ms * 1000ull) {
		p->starts_anew = true;
		io_timer_set(&p->timer, 0);
		return;
	}
	probe_finish(p, errno_is_ours(e) ? PROBE_UNKNOWN : PROBE_ILL, "%s", why);
}

static void conn_start(struct probe *p, const struct server_conn_events *events)
{
	const struct probe_target *t = &p->target;
	bool redis = t->kind == PROBE_REDIS;
	struct server_peer peer = { .addresses = &p->addresses,
				    .endpoint = t->endpoint,
				    .protocol = redis ? PROTOCOL_REDIS : PROTOCOL_MEMCACHED,
				    .login = t->login,
				    .timeout_ms = t->timeout_ms,
				    .answer_max = ANSWER_MAX };
	p->doing = redis ? "connect or greeting" : "connect";
	if (t->line) p->link = probe_line_take(t->line, &peer, events, p);
	p->is_kept = p->link != NULL;
	if (!p->link) p->link = probe_conn_new(p->loop, &peer, events, p);
	p->conn = p->link->conn;
	if (p->is_kept) events->on_up(p);
}

static void conn_stop(struct probe *p)
{
	probe_conn_free(&p->link);
	p->conn = NULL;
}

/* PROBE_ILL, with what the server answered instead. */
static void conn_refused(struct probe *p, struct slice answer)
{
	answer = slice_trim_newline(answer);
	probe_finish(p, PROBE_ILL, "%s: %.*s", p->doing, (int)answer.n, answer.p);
}

static void tcp_on_up(void *ctx)
{
	probe_finish(ctx, PROBE_GOOD, "connected");
}

static void tcp_start(struct probe *p)
{
	static const struct server_conn_events events = { tcp_on_up, conn_on_down };
	conn_start(p, &events);
}

static const struct probe_ops tcp_ops = { true, tcp_start, conn_stop, NULL };

/* --- does it answer? ----------------------------------------------------------------------- */

static void alive_on_answer(void *ctx, const struct server_answer *a)
{
	struct probe *p = ctx;
	struct slice good = p->target.kind == PROBE_REDIS ? SLICE("+PONG\r\n") : SLICE("VERSION ");
	if (p->over || a->why) return;
	p->result.has_answered = true;
	/* The pool's user may not send PING. The server lives, and has accepted the login. */
	const bool forbidden = slice_begins(a->bytes, SLICE("-NOPERM "));
	if (!slice_begins(a->bytes, good) && !forbidden) {
		conn_refused(p, a->bytes);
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
	static const struct server_conn_events events = { alive_on_up, conn_on_down };
	conn_start(p, &events);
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

static void token_on_found(void *ctx, const struct server_answer *a)
{
	struct probe *p = ctx;
	struct probe_result *r = &p->result;
	if (p->over || a->why) return;
	if (slice_eq(a->bytes, SLICE(RESP_SCRIPT_FOUND)))
		snprintf(r->incarnation, sizeof(r->incarnation), "%s", p->target.incarnation);
	if (r->incarnation[0] || resp_is_error(a->bytes)) probe_finish(p, PROBE_GOOD, "well");
	else redis_load_token(p->conn, token_on_loaded, p);
}

static void info_on_answer(void *ctx, const struct server_answer *a)
{
	struct probe *p = ctx;
	struct probe_result *r = &p->result;
	char offset[24];
	if (p->over || a->why) return;
	if (p->target.incarnation && redis_refuses_command(a->bytes)) {
		redis_find_token(p->conn, slice_of(p->target.incarnation), token_on_found, p);
		return;
	}
	redis_info_copy(a->bytes, "run_id", r->incarnation, sizeof(r->incarnation));
	redis_info_copy(a->bytes, "master_replid", r->written.id, sizeof(r->written.id));
	if (redis_info_copy(a->bytes, "master_repl_offset", offset, sizeof(offset)))
		r->written.offset = strtoll(offset, NULL, 10);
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

static const struct probe_ops alive_ops = { true, alive_start, conn_stop, incarnation_ask };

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
	static const struct probe_ops ops = { true, alive_start, conn_stop, caps_ask };
	assert(t->kind == PROBE_MEMCACHED || t->kind == PROBE_REDIS);
	return probe_begin(l, &ops, t, done, ctx);
}

/* --- empty a cache ------------------------------------------------------------------------- */

static void flush_redis(struct probe *p, struct slice cursor);

static void flush_on_answer(void *ctx, const struct server_answer *a)
{
	struct probe *p = ctx;
	if (p->over || a->why) return;
	if (p->target.kind == PROBE_REDIS && resp_text(a->bytes).n > 0) {
		io_timer_set(&p->timer, p->target.timeout_ms * 1000ull);
		flush_redis(p, resp_text(a->bytes));
		return;
	}
	if (slice_begins(a->bytes, p->target.kind == PROBE_REDIS ? SLICE("+OK") : SLICE("OK")))
		probe_finish(p, PROBE_GOOD, "flushed");
	else conn_refused(p, a->bytes);
}

static void flush_on_up(void *ctx)
{
	struct probe *p = ctx;
	if (p->over) return;
	p->doing = "flush";
	if (p->target.kind == PROBE_MEMCACHED) {
		server_conn_ask(p->conn, SERVER_META, SLICE("flush_all\r\n"), flush_on_answer, p);
		return;
	}
	flush_redis(p, SLICE("0"));
}

static void flush_redis(struct probe *p, struct slice cursor)
{
	/* The label alone would keep the data, and hide that these rules are off. */
	const char *label = MUTATED(FLUSHSTORE) || MUTATED(ASSUMECACHE) ? "none" : REDIS_LABEL_KEY;
	server_conn_ask_words(p->conn, flush_on_answer, p,
			      RESP_WORDS(SLICE("EVAL"), slice_of(lua_empty_cache), SLICE("1"),
					 slice_of(label), cursor));
}

static void flush_start(struct probe *p)
{
	static const struct server_conn_events events = { flush_on_up, conn_on_down };
	conn_start(p, &events);
}

struct probe *rejoin_flush(struct io_loop *l, const struct probe_target *t, probe_done_fn done,
			   void *ctx)
{
	static const struct probe_ops ops = { true, flush_start, conn_stop, NULL };
	assert(t->kind == PROBE_MEMCACHED || t->kind == PROBE_REDIS);
	return probe_begin(l, &ops, t, done, ctx);
}

/* --- HTTP ---------------------------------------------------------------------------------- */

enum { HTTP_BODY_MAX = 65536 }; /* the status has long been said by then */

struct http {
	struct probe *probe;
	struct curl_loop curl;
	CURL *easy;
	struct curl_slist *addresses;
	size_t got;
	bool added;
	char error[CURL_ERROR_SIZE];
};

static void http_on_done(void *ctx, CURL *easy, CURLcode code)
{
	struct http *h = ctx;
	long status = 0;
	curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &status);
	bool enough = code == CURLE_WRITE_ERROR && h->got > HTTP_BODY_MAX;
	if (code == CURLE_OK || enough)
		probe_finish(h->probe, status >= 200 && status < 400 ? PROBE_GOOD : PROBE_ILL,
			     "HTTP status %ld", status);
	else if (code == CURLE_OUT_OF_MEMORY || code == CURLE_URL_MALFORMAT)
		probe_finish(h->probe, PROBE_UNKNOWN, "%s", curl_easy_strerror(code));
	else
		probe_finish(h->probe, PROBE_ILL, "%s",
			     h->error[0] ? h->error : curl_easy_strerror(code));
}

static size_t http_on_body(char *data, size_t size, size_t n, void *ctx)
{
	(void)data;
	struct http *h = ctx;
	h->got += size * n;
	return h->got > HTTP_BODY_MAX ? 0 : size * n;
}

/* Gives curl the addresses of the name, as "HOST:PORT:ADDRESS,ADDRESS". It tries them all. */
static void http_set_addresses(struct http *h)
{
	const struct probe *p = h->probe;
	struct scratch text = { 0 };
	scratch_printf(&text, "%s:%u", p->target.endpoint.host, p->target.endpoint.port);
	for (uint32_t i = 0; i < p->addresses.count; i++) {
		char name[NET_NAME_MAX];
		net_addr_name(&p->addresses.items[i], name);
		scratch_printf(&text, "%c%.*s", i ? ',' : ':', (int)(strrchr(name, ':') - name),
			       name);
	}
	scratch_put(&text, "", 1);
	h->addresses = curl_slist_append(NULL, text.p);
	curl_easy_setopt(h->easy, CURLOPT_RESOLVE, h->addresses);
	scratch_fini(&text);
}

/* The connection goes to one of the server's addresses: curl looks nothing up. */
static void http_set_target(struct http *h)
{
	const struct probe *p = h->probe;
	const struct probe_target *t = &p->target;
	char url[1024], name[NET_NAME_MAX];
	struct net_addr numeric;
	net_addr_name(&p->addresses.items[0], name);
	if (p->addresses.items[0].ss.ss_family == AF_UNIX) {
		bool abstract = t->endpoint.host[0] == '@';
		curl_easy_setopt(h->easy,
				 abstract ? CURLOPT_ABSTRACT_UNIX_SOCKET : CURLOPT_UNIX_SOCKET_PATH,
				 t->endpoint.host + abstract);
		snprintf(url, sizeof(url), "http://localhost%s", t->http_path);
	} else {
		bool is_name = !net_addr_numeric(t->endpoint.host, t->endpoint.port, &numeric);
		if (is_name)
			snprintf(url, sizeof(url), "http://%s:%u%s", t->endpoint.host,
				 t->endpoint.port, t->http_path);
		else snprintf(url, sizeof(url), "http://%s%s", name, t->http_path);
		if (is_name) http_set_addresses(h);
	}
	curl_easy_setopt(h->easy, CURLOPT_URL, url);
}

static void http_start(struct probe *p)
{
	struct http *h = xcalloc(1, sizeof(*h));
	p->own = h;
	p->doing = "HTTP";
	h->probe = p;
	h->easy = curl_loop_easy();
	bool good = curl_loop_init(&h->curl, p->loop, http_on_done, h) && h->easy;
	if (!good) {
		probe_finish(p, PROBE_UNKNOWN, "no more memory or descriptors");
		return;
	}
	if (p->target.http_path[0] != '/') {
		probe_finish(p, PROBE_UNKNOWN, "http_path does not begin with '/'");
		return;
	}
	curl_easy_setopt(h->easy, CURLOPT_FORBID_REUSE, 1L);
	curl_easy_setopt(h->easy, CURLOPT_ERRORBUFFER, h->error);
	curl_easy_setopt(h->easy, CURLOPT_WRITEFUNCTION, http_on_body);
	curl_easy_setopt(h->easy, CURLOPT_WRITEDATA, h);
	http_set_target(h);
	h->added = curl_loop_add(&h->curl, h->easy);
	if (!h->added) probe_finish(p, PROBE_UNKNOWN, "no more memory");
}

static void http_stop(struct probe *p)
{
	struct http *h = p->own;
	if (h->added) curl_loop_remove(&h->curl, h->easy);
	if (h->easy) curl_easy_cleanup(h->easy);
	curl_loop_fini(&h->curl);
	curl_slist_free_all(h->addresses);
	free(h);
}

static const struct probe_ops http_ops = { true, http_start, http_stop, NULL };

/* --- scripts ------------------------------------------------------------------------------- */

struct script {
	struct probe *probe;
	struct child *child;
	char line[PROBE_WHY_MAX]; /* the first that it prints */
	size_t n;
	bool line_ended;
};

static void script_on_output(void *ctx, const char *data, size_t n)
{
	struct script *s = ctx;
	for (size_t i = 0; i < n && !s->line_ended; i++) {
		s->line_ended = data[i] == '\n';
		if (!s->line_ended && s->n < sizeof(s->line) - 1) s->line[s->n++] = data[i];
	}
}

static void script_on_exit(void *ctx, int status)
{
	struct script *s = ctx;
	char *how = s->line;
	char code[48];
	s->child = NULL;
	if (s->n == 0) {
		how = code;
		if (WIFSIGNALED(status))
			snprintf(code, sizeof(code), "the script died of signal %d",
				 WTERMSIG(status));
		else snprintf(code, sizeof(code), "the script exited with %d", WEXITSTATUS(status));
	}
	bool good = WIFEXITED(status) && WEXITSTATUS(status) == 0;
	probe_finish(s->probe, good ? PROBE_GOOD : PROBE_ILL, "%s", how);
}

static void script_start(struct probe *p)
{
	const struct probe_target *t = &p->target;
	char port[8];
	snprintf(port, sizeof(port), "%u", t->endpoint.port);
	char *argv[] = { (char *)t->script,
			 t->endpoint.host,
			 port,
			 (char *)(t->pool ? t->pool : ""),
			 (char *)(t->server ? t->server : ""),
			 NULL };
	struct script *s = xcalloc(1, sizeof(*s));
	p->doing = "script";
	p->own = s;
	s->probe = p;
	struct child_events events = { script_on_output, script_on_exit, s };
	int e = child_start(p->loop, argv, &events, &s->child);
	if (e) probe_finish(p, PROBE_UNKNOWN, "%s: %s", t->script, strerror(e));
}

static void script_stop(struct probe *p)
{
	struct script *s = p->own;
	child_forget(&s->child);
	free(s);
}

static const struct probe_ops script_ops = { false, script_start, script_stop, NULL };

struct probe *probe_start(struct io_loop *l, const struct probe_target *t, probe_done_fn done,
			  void *ctx)
{
	static const struct probe_ops *const kinds[PROBE_KIND_MAX] = {
		[PROBE_MEMCACHED] = &alive_ops, [PROBE_REDIS] = &alive_ops,
		[PROBE_TCP] = &tcp_ops,		[PROBE_HTTP] = &http_ops,
		[PROBE_SCRIPT] = &script_ops,
	};
	assert(kinds[t->kind]);
	return probe_begin(l, kinds[t->kind], t, done, ctx);
}
