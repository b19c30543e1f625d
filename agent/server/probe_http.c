/* probe_http.c - the probe that asks for a page over HTTP. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/notify/external.h"
#include "agent/server/probe_run.h"
#include "common/base/memory.h"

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

const struct probe_ops probe_http_ops = { true, http_start, http_stop, NULL };
