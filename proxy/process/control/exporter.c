#include "proxy/process/control/exporter.h"

#include <errno.h>
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>
#include <event2/listener.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/list.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/model/status/server_list.h"
#include "common/net/ctlmsg.h"
#include "common/net/http_pages.h"
#include "common/net/net.h"
#include "proxy/stats/history.h"
#include "proxy/stats/json.h"
#include "proxy/stats/prometheus.h"

struct exporter_env {
	const struct stats *stats;
	exporter_process_fn process;
	exporter_describe_fn describe;
	void *ctx;
	/* The web page's document, made at most once a second. NULL: nobody has looked lately. */
	json_t *described, *stats_then; /* the statistics that it was made of */
	uint64_t described_us;
	struct share_cache shares;
};
/* Their ctx is a struct exporter_env. */
extern const struct http_page_row exporter_pages[];

static void exporter_json(const struct exporter_env *env, struct scratch *out);

/* One reader of the JSON port. Freed when its deadline event fires: at the latest then. */
struct json_conn {
	struct bufferevent *bev;
	struct event *deadline;
	struct exporter *server;
	bool sent; /* all of it, and the end of the stream behind it */
	TAILQ_ENTRY(json_conn) link;
};

struct exporter {
	struct event_base *base;
	struct exporter_env env;
	struct http_pages *http;
	struct event *again;	 /* accept again after an error                          */
	struct listen_spec spec; /* of the JSON port, own copy; text NULL: off           */
	int fd;			 /* the same's                                           */
	struct evconnlistener *listener;
	TAILQ_HEAD(, json_conn) conns; /* oldest first */
	unsigned conn_count;
};

/* --- readers of the JSON port -------------------------------------------------------------- */

static void json_conn_free(struct json_conn *c)
{
	TAILQ_REMOVE(&c->server->conns, c, link);
	c->server->conn_count--;
	event_free(c->deadline);
	bufferevent_free(c->bev);
	free(c);
}

static void json_conn_on_deadline(evutil_socket_t fd, short what, void *arg)
{
	(void)fd, (void)what;
	json_conn_free(arg);
}

/* What they say is of no interest: but unread, it would turn our close into a reset that may take
 * the object with it. */
static void json_conn_on_read(struct bufferevent *bev, void *arg)
{
	(void)arg;
	struct evbuffer *in = bufferevent_get_input(bev);
	evbuffer_drain(in, evbuffer_get_length(in));
}

static void json_conn_on_write(struct bufferevent *bev, void *arg)
{
	struct json_conn *c = arg;
	static const struct timeval linger = { .tv_sec = 1 };
	if (c->sent) return;
	c->sent = true;
	if (!(bufferevent_get_enabled(bev) & EV_READ)) { /* their end is closed already */
		json_conn_free(c);
		return;
	}
	shutdown(bufferevent_getfd(bev), SHUT_WR);
	event_add(c->deadline, &linger);
}

static void json_conn_on_event(struct bufferevent *bev, short what, void *arg)
{
	struct json_conn *c = arg;
	bool half_closed = (what & BEV_EVENT_EOF) && !c->sent;
	/* `nc </dev/null` closes its end first and still wants to read. */
	if (half_closed) bufferevent_disable(bev, EV_READ);
	else json_conn_free(c);
}

static void exporter_on_accept(struct evconnlistener *l, evutil_socket_t fd, struct sockaddr *from,
			       int n, void *arg)
{
	(void)l, (void)from, (void)n;
	static const struct timeval limit = { .tv_sec = EXPORTER_JSON_DEADLINE_MS / 1000 };
	struct exporter *s = arg;
	struct scratch text = { 0 };
	struct json_conn *c = xcalloc(1, sizeof(*c));
	if (s->conn_count >= EXPORTER_JSON_CONNECTIONS) json_conn_free(TAILQ_FIRST(&s->conns));
	c->server = s;
	c->bev = bufferevent_socket_new(s->base, fd, BEV_OPT_CLOSE_ON_FREE);
	c->deadline = evtimer_new(s->base, json_conn_on_deadline, c);
	if (!c->bev || !c->deadline) abort();
	TAILQ_INSERT_TAIL(&s->conns, c, link);
	s->conn_count++;
	exporter_json(&s->env, &text);
	bufferevent_setcb(c->bev, json_conn_on_read, json_conn_on_write, json_conn_on_event, c);
	bufferevent_enable(c->bev, EV_READ | EV_WRITE);
	bufferevent_write(c->bev, text.p, text.n);
	event_add(c->deadline, &limit);
	scratch_fini(&text);
}

/* --- listeners ----------------------------------------------------------------------------- */

/* Out of descriptors, most likely: the listener stays readable, so do not ask again at once. */
static void exporter_on_error(struct evconnlistener *l, void *arg)
{
	(void)arg;
	log_warn("accept: %s", strerror(errno));
	evconnlistener_disable(l);
}

static void exporter_on_again(evutil_socket_t fd, short what, void *arg)
{
	(void)fd, (void)what;
	struct exporter *s = arg;
	if (s->listener) evconnlistener_enable(s->listener);
}

static void exporter_json_close(struct exporter *s)
{
	if (!s->spec.text) return;
	net_unlisten(s->fd, &s->spec);
	evconnlistener_free(s->listener);
	listen_spec_fini(&s->spec);
	s->listener = NULL;
	s->fd = -1;
}

static enum err exporter_json_listen(struct exporter *s, const struct listen_spec *spec,
				     struct err_at *where_out)
{
	struct listen_spec copy;
	const char *why;
	int fd;
	if (!spec || !spec->text) {
		exporter_json_close(s);
		return ERR_NONE;
	}
	if (s->spec.text && strcmp(s->spec.text, spec->text) == 0) return ERR_NONE;
	enum err e = net_listen(spec, 128, false, &fd, where_out);
	if (e != ERR_NONE) return e;
	if (!listen_spec_parse(spec->text, &copy, &why)) abort(); /* it was parsed before */
	exporter_json_close(s);
	s->fd = fd;
	s->spec = copy;
	s->listener = evconnlistener_new(s->base, exporter_on_accept, s,
					 LEV_OPT_CLOSE_ON_FREE | LEV_OPT_CLOSE_ON_EXEC, 0, fd);
	if (!s->listener) abort();
	evconnlistener_set_error_cb(s->listener, exporter_on_error);
	return ERR_NONE;
}

enum err exporter_listen(struct exporter *s, enum exporter_port which,
			 const struct listen_spec *spec, struct err_at *where_out)
{
	if (which == EXPORTER_HTTP) return http_pages_listen(s->http, spec, where_out);
	return exporter_json_listen(s, spec, where_out);
}

int exporter_fd(const struct exporter *s, enum exporter_port which)
{
	return which == EXPORTER_HTTP ? http_pages_fd(s->http) : s->fd;
}

/* --- life ---------------------------------------------------------------------------------- */

struct exporter *exporter_new(struct event_base *base, const struct stats *stats,
			      exporter_process_fn process, exporter_describe_fn describe,
			      http_other_fn other, void *ctx)
{
	static const struct timeval second = { .tv_sec = 1 };
	struct exporter *s = xcalloc(1, sizeof(*s));
	s->base = base;
	s->env = (struct exporter_env){
		.stats = stats, .process = process, .describe = describe, .ctx = ctx
	};
	TAILQ_INIT(&s->conns);
	s->fd = -1;
	s->http = http_pages_new(base, exporter_pages, &s->env);
	http_pages_set_other(s->http, other, ctx);
	s->again = event_new(base, -1, EV_PERSIST, exporter_on_again, s);
	if (!s->again) abort();
	event_add(s->again, &second);
	return s;
}

void exporter_free(struct exporter **s)
{
	if (!*s) return;
	exporter_json_close(*s);
	while (!TAILQ_EMPTY(&(*s)->conns)) json_conn_free(TAILQ_FIRST(&(*s)->conns));
	http_pages_free(&(*s)->http);
	json_decref((*s)->env.described);
	share_cache_fini(&(*s)->env.shares);
	json_decref((*s)->env.stats_then);
	event_free((*s)->again);
	free(*s);
	*s = NULL;
}

static void exporter_ask(const struct exporter_env *env, struct stats_process *out)
{
	*out = (struct stats_process){ 0 };
	env->process(env->ctx, out);
}

/* The JSON object of this moment. */
static void exporter_json(const struct exporter_env *env, struct scratch *out)
{
	struct stats_process p;
	exporter_ask(env, &p);
	if (p.nutcracker) stats_render_twemproxy(env->stats, &p, out);
	else stats_render_json(env->stats, &p, out);
}

static void page_metrics(void *env, struct http_page *page)
{
	struct stats_process p;
	exporter_ask(env, &p);
	page->type = HTTP_PROMETHEUS;
	stats_render_prometheus(((const struct exporter_env *)env)->stats, &p, &page->body);
}

static void page_metrics_brief(void *env, struct http_page *page)
{
	struct stats_process p;
	exporter_ask(env, &p);
	page->type = HTTP_PROMETHEUS;
	stats_render_prometheus_brief(((const struct exporter_env *)env)->stats, &p, &page->body);
}

static void page_stats(void *env, struct http_page *page)
{
	struct stats_process p;
	exporter_ask(env, &p);
	page->type = HTTP_JSON;
	stats_render_json(((const struct exporter_env *)env)->stats, &p, &page->body);
}

/* Alive: the main thread answers. */
static void page_healthz(void *env, struct http_page *page)
{
	(void)env;
	scratch_puts(&page->body, SLICE("ok\n"));
}

/* Ready: worth sending clients to. */
static void page_readyz(void *env, struct http_page *page)
{
	struct stats_process p;
	exporter_ask(env, &p);
	if (p.draining) http_page_unavailable(page, SLICE("draining\n"));
	else if (!p.ready) http_page_unavailable(page, SLICE("no topology yet\n"));
	else if (p.fenced) http_page_unavailable(page, SLICE("the topology is out of date\n"));
	else if (p.lacks_store)
		http_page_unavailable(page, SLICE("the local server is unreachable\n"));
	else if (p.store_is_behind)
		http_page_unavailable(page, SLICE("the local server does not have all keys yet\n"));
	else scratch_puts(&page->body, SLICE("ready\n"));
}

enum { DESCRIBE_US = 900000, FORGET_US = 30000000 };

static void exporter_describe(struct exporter_env *env, uint64_t now_us)
{
	struct stats_process p;
	struct scratch text = { 0 };
	json_error_t ignored;
	json_t *traffic = json_object();
	uint64_t took_us = now_us - env->described_us;
	exporter_ask(env, &p);
	stats_render_json(env->stats, &p, &text);
	json_t *now = json_text_read(scratch_slice(&text), 0, &ignored);
	const bool has_rates = env->stats_then && took_us < FORGET_US;
	traffic_add(traffic, has_rates ? env->stats_then : now, now, took_us);
	traffic_finish(traffic);
	json_t *doc =
	    env->describe(env->ctx, &(struct page_traffic){ traffic, has_rates }, &env->shares);
	json_decref(env->described);
	json_decref(env->stats_then);
	json_decref(traffic);
	scratch_fini(&text);
	env->described = doc;
	env->stats_then = now;
	env->described_us = now_us;
}

bool exporter_forget_page(struct exporter *s, uint64_t now_us)
{
	if (!s || !s->env.described || now_us - s->env.described_us < FORGET_US) return false;
	json_decref(s->env.described);
	share_cache_fini(&s->env.shares);
	json_decref(s->env.stats_then);
	s->env.described = s->env.stats_then = NULL;
	return true;
}

static void page_status(void *ctx, struct http_page *page)
{
	struct exporter_env *env = ctx;
	uint64_t now_us = clock_now_us();
	if (!env->described || now_us - env->described_us >= DESCRIBE_US)
		exporter_describe(env, now_us);
	page->type = HTTP_JSON;
	json_text_write(env->described, JSON_COMPACT, &page->body);
}

static void page_history(void *env, struct http_page *page)
{
	json_t *doc = history_json(((const struct exporter_env *)env)->stats);
	page->type = HTTP_JSON;
	json_text_write(doc, JSON_COMPACT, &page->body);
	json_decref(doc);
}

const struct http_page_row exporter_pages[] = {
	{ "/metrics", page_metrics, HTTP_FOR_ALL },
	{ "/metrics/brief", page_metrics_brief, HTTP_FOR_ALL },
	{ "/healthz", page_healthz, HTTP_FOR_ALL },
	{ "/readyz", page_readyz, HTTP_FOR_ALL },
	{ "/stats", page_stats, HTTP_FOR_ALL },
	{ "/status.json", page_status, HTTP_FOR_OUR_PAGE },
	{ "/history.json", page_history, HTTP_FOR_OUR_PAGE },
	{ 0 },
};
