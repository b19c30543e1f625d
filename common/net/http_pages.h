/* http_pages.h - a few read-only pages over HTTP: for monitoring, and the web page for people.
 *
 * The web page lies in common/net/page/. It asks its program for /status.json every second, and
 * shows what is there. A site that the same browser has open elsewhere cannot read it: there are no
 * CORS headers, and whoever comes by a foreign host name (DNS rebinding) is refused.
 *
 * Threads:   runs on the base it was given; never blocks it. GET and HEAD only, small requests, and
 *            a reader that is slow is cut off after a while.
 * Ownership: borrows base, rows and ctx until http_pages_free().
 */
#ifndef TWINRING_COMMON_NET_HTTP_PAGES_H
#define TWINRING_COMMON_NET_HTTP_PAGES_H

#include "common/base/scratch.h"
#include "common/model/config.h"

enum { HTTP_PAGES_TIMEOUT_S = 30 }; /* without a byte moving */

#define HTTP_TEXT	"text/plain"
#define HTTP_JSON	"application/json"
#define HTTP_PROMETHEUS "text/plain; version=0.0.4; charset=utf-8"

struct event_base;
struct http_pages;

struct http_page {
	int code;	     /* 200 */
	const char *reason;  /* "OK" */
	const char *type;    /* HTTP_TEXT */
	struct scratch body; /* empty */
};

/* Called with the values above; changes what is to be otherwise. */
typedef void (*http_page_fn)(void *ctx, struct http_page *page);

enum http_readers {
	HTTP_FOR_ALL,
	HTTP_FOR_OUR_PAGE, /* refuses browsers that came by a foreign host name */
};

struct http_page_row {
	const char *path; /* NULL: the end of the table */
	http_page_fn make;
	enum http_readers readers;
};

struct http_question {
	const char *path;
	const char *host; /* of the request, without its port; or NULL */
	bool may_change;  /* a GET that no web site has made a browser send */
};

/* Makes pages whose paths no row has. False: it has no such page either. */
typedef bool (*http_other_fn)(void *ctx, const struct http_question *question,
			      struct http_page *page);

/* 503 with this text. */
void http_page_unavailable(struct http_page *page, struct slice text);

/* Running out of memory aborts. */
struct http_pages *http_pages_new(struct event_base *base, const struct http_page_row *rows,
				  void *ctx);

/* Borrows `ctx`. */
void http_pages_set_other(struct http_pages *h, http_other_fn other, void *ctx);

/* Listen there, and no longer where it did before. NULL, or one with text NULL: nowhere. The same
 * text as before changes nothing. On error all stays as it was. */
enum err http_pages_listen(struct http_pages *h, const struct listen_spec *spec,
			   struct err_at *where_out);
/* The listening descriptor, for its address; -1: off. Borrowed. */
int http_pages_fd(const struct http_pages *h);

/* Stops listening and drops all readers; sets *h to NULL, NULL is a no-op. */
void http_pages_free(struct http_pages **h);

/* --- lines of the Prometheus text format 0.0.4 --------------------------------------------- */

/* Threads: as the buffer's. */

/* Append `text` with what JSON or a Prometheus label must not contain escaped, without quotes.
 * Bytes that are not UTF-8 become '?'. */
void prom_put_escaped(struct scratch *out, const char *text);

/* The HELP and TYPE lines. */
void prom_head(struct scratch *out, const char *name, const char *type, const char *help);
/* Name, suffix, then labels as pairs of name and value up to a NULL, then a space. */
void prom_series(struct scratch *out, const char *name, const char *suffix, ...);
/* What comes behind it. */
void prom_value(struct scratch *out, uint64_t v);
void prom_seconds(struct scratch *out, uint64_t us);

#endif
