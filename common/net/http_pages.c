#include "common/net/http_pages.h"

#include <arpa/inet.h>
#include <errno.h>
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>
#include <event2/http.h>
#include <event2/listener.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/base/utf8.h"
#include "common/net/net.h"

struct http_pages {
	const struct http_page_row *rows;
	void *ctx;
	http_other_fn other; /* or NULL */
	void *other_ctx;
	struct evhttp *http;
	struct listen_spec spec; /* own copy; text NULL: off */
	int fd;
	struct evhttp_bound_socket *bound;
	struct event *again; /* accept again after an error */
};

/* --- answering ----------------------------------------------------------------------------- */

void http_page_unavailable(struct http_page *page, struct slice text)
{
	page->code = HTTP_SERVUNAVAIL;
	page->reason = "Service Unavailable";
	scratch_clear(&page->body);
	scratch_puts(&page->body, text);
}

/* --- the web page -------------------------------------------------------------------------- */

static const unsigned char page_html[] = {
#embed "page/index.html"
};
static const unsigned char page_css[] = {
#embed "page/page.css"
};
static const unsigned char page_js[] = {
#embed "page/page.js"
};

static const struct {
	const char *path, *type;
	const void *bytes;
	size_t size;
} files[] = {
	{ "/", "text/html; charset=utf-8", page_html, sizeof(page_html) },
	{ "/page.css", "text/css; charset=utf-8", page_css, sizeof(page_css) },
	{ "/page.js", "text/javascript; charset=utf-8", page_js, sizeof(page_js) },
};

/* False: there is no such file. */
static bool pages_put_file(const char *path, struct http_page *page)
{
	for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
		if (strcmp(path, files[i].path) != 0) continue;
		page->type = files[i].type;
		scratch_put(&page->body, files[i].bytes, files[i].size);
		return true;
	}
	return false;
}

/* An attacker can let a name of his own lead to our address, and his script then reads what we
 * answer. He cannot do that with an address, with a name without dots, or with this host's name. */
static bool host_is_ours(const char *host)
{
	char name[256] = "";
	struct in_addr ignored;
	if (!host || host[0] == '[' || !strchr(host, '.')) return true;
	gethostname(name, sizeof(name) - 1);
	return inet_pton(AF_INET, host, &ignored) == 1 || strcasecmp(host, name) == 0;
}

/* --- any page ------------------------------------------------------------------------------ */

static void pages_missing(const struct http_pages *h, struct http_page *page)
{
	page->code = HTTP_NOTFOUND;
	page->reason = "Not Found";
	scratch_puts(&page->body, SLICE("try /"));
	for (const struct http_page_row *row = h->rows; row->path; row++)
		scratch_printf(&page->body, " %s", row->path);
	scratch_puts(&page->body, SLICE("\n"));
}

static void pages_make(const struct http_pages *h, const struct http_question *question,
		       struct http_page *page)
{
	const char *path = question->path, *host = question->host;
	const struct http_page_row *row = h->rows;
	if (path && pages_put_file(path, page)) return;
	while (row->path && (!path || strcmp(path, row->path) != 0)) row++;
	if (!row->path) {
		if (!path || !h->other || !h->other(h->other_ctx, question, page))
			pages_missing(h, page);
	} else if (row->readers == HTTP_FOR_OUR_PAGE && !host_is_ours(host)) {
		page->code = 403;
		page->reason = "Forbidden";
		scratch_puts(&page->body, SLICE("use the address of this host, or its own name\n"));
	} else row->make(h->ctx, page);
}

static const struct {
	const char *name, *value;
} fixed_headers[] = {
	{ "Cache-Control", "no-store" },
	{ "Content-Security-Policy",
	  "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; "
	  "img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'" },
	{ "Cross-Origin-Resource-Policy", "same-origin" },
	{ "Referrer-Policy", "no-referrer" },
	{ "X-Content-Type-Options", "nosniff" },
};

/* Browsers tell who has caused a request; "none" is the user. */
static bool may_change(struct evhttp_request *req)
{
	const struct evkeyvalq *headers = evhttp_request_get_input_headers(req);
	const char *site = evhttp_find_header(headers, "Sec-Fetch-Site");
	if (evhttp_request_get_command(req) != EVHTTP_REQ_GET) return false;
	return site ? strcmp(site, "none") == 0 : !evhttp_find_header(headers, "Referer");
}

static void pages_on_request(struct evhttp_request *req, void *arg)
{
	const struct evhttp_uri *uri = evhttp_request_get_evhttp_uri(req);
	struct http_page page = { .code = HTTP_OK, .reason = "OK", .type = HTTP_TEXT };
	struct evkeyvalq *headers = evhttp_request_get_output_headers(req);
	char length[24];
	const struct http_question question = { uri ? evhttp_uri_get_path(uri) : NULL,
						evhttp_request_get_host(req), may_change(req) };
	pages_make(arg, &question, &page);
	snprintf(length, sizeof(length), "%zu", page.body.n);
	evhttp_add_header(headers, "Content-Type", page.type);
	evhttp_add_header(headers, "Content-Length", length);
	for (size_t i = 0; i < sizeof(fixed_headers) / sizeof(fixed_headers[0]); i++)
		evhttp_add_header(headers, fixed_headers[i].name, fixed_headers[i].value);
	/* libevent would send the body of a HEAD as well */
	if (evhttp_request_get_command(req) != EVHTTP_REQ_HEAD)
		evbuffer_add(evhttp_request_get_output_buffer(req), page.body.p, page.body.n);
	evhttp_send_reply(req, page.code, page.reason, NULL);
	scratch_fini(&page.body);
}

/* --- listening ----------------------------------------------------------------------------- */

/* Out of descriptors, most likely: the listener stays readable, so do not ask again at once. */
static void pages_on_error(struct evconnlistener *l, void *arg)
{
	(void)arg;
	log_warn("accept: %s", strerror(errno));
	evconnlistener_disable(l);
}

static void pages_on_again(evutil_socket_t fd, short what, void *arg)
{
	(void)fd, (void)what;
	struct http_pages *h = arg;
	if (h->bound) evconnlistener_enable(evhttp_bound_socket_get_listener(h->bound));
}

static void pages_close(struct http_pages *h)
{
	if (!h->spec.text) return;
	net_unlisten(h->fd, &h->spec);
	evhttp_del_accept_socket(h->http, h->bound);
	listen_spec_fini(&h->spec);
	h->bound = NULL;
	h->fd = -1;
}

enum err http_pages_listen(struct http_pages *h, const struct listen_spec *spec,
			   struct err_at *where_out)
{
	struct listen_spec copy;
	const char *why;
	int fd;
	if (!spec || !spec->text) {
		pages_close(h);
		return ERR_NONE;
	}
	if (h->spec.text && strcmp(h->spec.text, spec->text) == 0) return ERR_NONE;
	enum err e = net_listen(spec, 128, false, &fd, where_out);
	if (e != ERR_NONE) return e;
	if (!listen_spec_parse(spec->text, &copy, &why)) abort(); /* it was parsed before */
	pages_close(h);
	h->fd = fd;
	h->spec = copy;
	h->bound = evhttp_accept_socket_with_handle(h->http, fd);
	if (!h->bound) abort();
	evconnlistener_set_error_cb(evhttp_bound_socket_get_listener(h->bound), pages_on_error);
	return ERR_NONE;
}

int http_pages_fd(const struct http_pages *h)
{
	return h->fd;
}

/* --- life ---------------------------------------------------------------------------------- */

/* By default libevent closes a socket before it removes it from the epoll set. Another thread may
 * have reused the file descriptor by then. */
static struct bufferevent *pages_new_connection(struct event_base *base, void *arg)
{
	(void)arg;
	return bufferevent_socket_new(base, -1, BEV_OPT_CLOSE_ON_FREE);
}

struct http_pages *http_pages_new(struct event_base *base, const struct http_page_row *rows,
				  void *ctx)
{
	static const struct timeval second = { .tv_sec = 1 };
	struct http_pages *h = xcalloc(1, sizeof(*h));
	*h = (struct http_pages){ .rows = rows, .ctx = ctx, .fd = -1 };
	h->http = evhttp_new(base);
	h->again = event_new(base, -1, EV_PERSIST, pages_on_again, h);
	if (!h->http || !h->again) abort();
	evhttp_set_allowed_methods(h->http, EVHTTP_REQ_GET | EVHTTP_REQ_HEAD);
	evhttp_set_max_headers_size(h->http, 8192);
	evhttp_set_max_body_size(h->http, 4096);
	evhttp_set_timeout(h->http, HTTP_PAGES_TIMEOUT_S);
	evhttp_set_gencb(h->http, pages_on_request, h);
	evhttp_set_bevcb(h->http, pages_new_connection, NULL);
	event_add(h->again, &second);
	return h;
}

void http_pages_set_other(struct http_pages *h, http_other_fn other, void *ctx)
{
	h->other = other;
	h->other_ctx = ctx;
}

void http_pages_free(struct http_pages **h)
{
	if (!*h) return;
	pages_close(*h);
	evhttp_free((*h)->http);
	event_free((*h)->again);
	free(*h);
	*h = NULL;
}

/* --- text ---------------------------------------------------------------------------------- */

void prom_put_escaped(struct scratch *out, const char *text)
{
	const char *end = text + strlen(text);
	for (const char *p = text; p < end;) {
		const struct utf8_char c = utf8_decode((struct slice){ p, (size_t)(end - p) });
		size_t n = c.bytes;
		if (n == 0) {
			scratch_puts(out, SLICE("?"));
			n = 1;
		} else if (*p == '"' || *p == '\\') {
			scratch_printf(out, "\\%c", *p);
		} else if (*p == '\n') {
			scratch_puts(out, SLICE("\\n"));
		} else if (c.code < 0x20) {
			scratch_puts(out, SLICE("?")); /* Prometheus has no escape for it */
		} else {
			scratch_put(out, p, n);
		}
		p += n;
	}
}

/* --- lines --------------------------------------------------------------------------------- */

void prom_series(struct scratch *out, const char *name, const char *suffix, ...)
{
	va_list args;
	const char *label, *before = "{";
	scratch_puts(out, slice_of(name));
	scratch_puts(out, slice_of(suffix));
	va_start(args, suffix);
	while ((label = va_arg(args, const char *))) {
		scratch_printf(out, "%s%s=\"", before, label);
		prom_put_escaped(out, va_arg(args, const char *));
		scratch_puts(out, SLICE("\""));
		before = ",";
	}
	va_end(args);
	scratch_puts(out, *before == ',' ? SLICE("} ") : SLICE(" "));
}

void prom_value(struct scratch *out, uint64_t v)
{
	scratch_put_u64(out, v);
	scratch_puts(out, SLICE("\n"));
}

void prom_seconds(struct scratch *out, uint64_t us)
{
	scratch_printf(out, "%lu.%06lu\n", (unsigned long)(us / 1000000),
		       (unsigned long)(us % 1000000));
}

void prom_head(struct scratch *out, const char *name, const char *type, const char *help)
{
	scratch_printf(out, "# HELP %s ", name);
	prom_put_escaped(out, help);
	scratch_printf(out, "\n# TYPE %s %s\n", name, type);
}
